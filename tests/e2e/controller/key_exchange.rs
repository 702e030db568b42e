//! Each connection has a post-quantum key exchange, unless the user chooses the classical one for Vault.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::process::{Output, Stdio};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::events::v1::Event;
use rustls::NamedGroup;
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{NAME, sample};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{APP, KEEP, Workload};
use support::{ports, programs};
use testbed::ROOT_TOKEN;
use tokio::process::Command;
use wire::limits::PORT as PUSH_PORT;
use wire::proof::CALL_PORT;

use crate::helpers::capture::{Agreement, Capture};
use crate::helpers::commands;
use crate::helpers::firewall::{Firewall, Reaction};
use crate::helpers::scraper::{self, VaultPki, scrape};

testbed::cases! {
    Testbed: programs_reach_vault_behind_a_silent_firewall,
    Testbed: programs_reach_vault_behind_a_firewall_that_resets,
    Testbed: programs_reach_vault_behind_a_firewall_that_sends_an_alert,
    Testbed: programs_reach_vault_behind_a_proxy_with_its_own_certificate,
    Testbed: programs_reach_vault_behind_a_proxy_with_a_trusted_certificate,
    Breakable: each_connection_has_a_post_quantum_key_exchange,
}

const VARIABLE: &str = "VAULT_TLS_KEY_EXCHANGE";

const HINT: &str = "set VAULT_TLS_KEY_EXCHANGE=classical";

const RAFT_PORT: u16 = 45_679;

const KINDS: [&str; 8] = [
    "a replica to Vault",
    "a replica to the API server",
    "a replica to a replica",
    "a push",
    "a call",
    "a pod to Vault",
    "a scrape",
    "`secrets` to Vault",
];

/// It needs a testbed to itself, because it captures all packets.
async fn each_connection_has_a_post_quantum_key_exchange(cluster: Arc<Cluster>) -> Result<()> {
    let pki = VaultPki::mount(&cluster.vault, "hybrid-pki".to_owned()).await?;
    pki.role(&cluster.vault, "metrics").await?;

    let mut plan = Plan { calls: true, rules: pki.rule("metrics"), ..Plan::new("hybrid") };
    let tls = json!({"vaultCertBackend": pki.mount, "vaultCertRole": "metrics"});
    plan.prometheus = json!({"address": format!(":{}", scraper::PORT), "tls": tls});

    let capture = Capture::start()?;
    let replicas = Replicas::up(&cluster, plan).await?;
    let leader = replicas.settled(3).await?;
    let setup = &replicas.setup;

    // The sidecar calls when this token ends.
    let short_token = json!({"token_period": 0, "token_ttl": "10s", "token_max_ttl": "10s"});
    cluster.vault.write("auth/approle/role/hybrid", &short_token).await?;
    let pod = setup.pod("web").authenticating();
    cluster.apply(&pod.with_keep()?).await?;
    pod.served().await?;

    scrape(replicas.network(&leader)?.ip.into(), &pki.ca(&cluster.vault).await?, None).await?;

    let mut replica_ips = Vec::new();
    for replica in replicas.pods().await? {
        replica_ips.push(replicas.network(&replica)?.ip);
    }
    let pod_ip = cluster.bed()?.node_of(setup.name, "web")?.network(setup.name, "web")?.ip;
    // The Vaults of other cases have the same port.
    let vault: SocketAddrV4 = cluster.vault.for_pods.trim_start_matches("https://").parse()?;

    // The command has the address of the test's own client for Vault, so it has its own capture.
    let of_command = Capture::start()?;
    secrets_has_an_answer(setup, "").await?;
    let of_command = of_command.agreements();

    let groups = eventually("handshake of each kind", LIMIT, || async {
        let mut groups: BTreeMap<&str, BTreeSet<u16>> = BTreeMap::new();
        for agreement in capture.agreements() {
            if let Some(kind) = kind(agreement, &replica_ips, pod_ip, vault) {
                groups.entry(kind).or_default().insert(agreement.group.into());
            }
        }
        for agreement in of_command.iter().filter(|one| one.server == vault) {
            if kind(*agreement, &replica_ips, pod_ip, vault).is_none() {
                groups.entry("`secrets` to Vault").or_default().insert(agreement.group.into());
            }
        }

        ensure!(KINDS.iter().all(|kind| groups.contains_key(kind)), "only {groups:?}");
        Ok(Some(groups))
    });
    let groups = replicas.with_logs(groups.await).await?;

    let hybrid = BTreeSet::from([NamedGroup::X25519MLKEM768.into()]);
    ensure!(groups.values().all(|found| *found == hybrid), "{groups:x?}");

    let finding = key_exchange_finding(setup).await?;
    ensure!(finding["cause"] == "the key exchange is X25519MLKEM768, which is post-quantum", "{finding}");
    cluster.delete_pod(setup.name, "web").await
}

fn kind(agreement: Agreement, replicas: &[Ipv4Addr], pod: Ipv4Addr, vault: SocketAddrV4) -> Option<&'static str> {
    let port = agreement.server.port();

    if replicas.contains(&agreement.client) {
        return Some(match port {
            RAFT_PORT => "a replica to a replica",
            PUSH_PORT => "a push",
            _ if agreement.server == vault => "a replica to Vault",
            _ => "a replica to the API server",
        });
    }

    if agreement.client == pod {
        return Some(if port == CALL_PORT { "a call" } else { "a pod to Vault" });
    }

    (port == scraper::PORT).then_some("a scrape")
}

async fn programs_reach_vault_behind_a_silent_firewall(cluster: Arc<Cluster>) -> Result<()> {
    programs_reach_vault(&cluster, "hello-silence", Reaction::Silence).await
}

async fn programs_reach_vault_behind_a_firewall_that_resets(cluster: Arc<Cluster>) -> Result<()> {
    programs_reach_vault(&cluster, "hello-reset", Reaction::Reset).await
}

async fn programs_reach_vault_behind_a_firewall_that_sends_an_alert(cluster: Arc<Cluster>) -> Result<()> {
    programs_reach_vault(&cluster, "hello-alert", Reaction::Alert).await
}

async fn programs_reach_vault_behind_a_proxy_with_its_own_certificate(cluster: Arc<Cluster>) -> Result<()> {
    programs_reach_vault(&cluster, "hello-certificate", Reaction::OwnCertificate).await
}

async fn programs_reach_vault_behind_a_proxy_with_a_trusted_certificate(cluster: Arc<Cluster>) -> Result<()> {
    programs_reach_vault(&cluster, "hello-trusted", Reaction::TrustedCertificate).await
}

async fn programs_reach_vault(cluster: &Cluster, name: &'static str, reaction: Reaction) -> Result<()> {
    let mut cluster = cluster.with_own_vault().await?;
    let firewall = Firewall::start(&cluster.vault.for_pods, reaction).await?;

    let vault = &mut Arc::get_mut(&mut cluster).context("the cluster is shared")?.vault;
    vault.for_pods = firewall.url.clone();
    if matches!(reaction, Reaction::TrustedCertificate) {
        vault.ca.as_mut().context("Vault has no TLS")?.push_str(&firewall.certificate);
    }

    let plan = Plan { env: vec![json!({"name": VARIABLE, "value": "classical"})], ..Plan::new(name) };
    let setup = Setup::up(&cluster, plan).await?;
    cluster.vault.write(&format!("auth/approle/role/{name}"), &json!({"token_period": "10s"})).await?;

    work_with_the_setting(&setup).await?;
    ensure!(firewall.long_hellos() == 0, "{} long hellos", firewall.long_hellos());

    name_the_setting(&setup).await?;
    for pod in ["pushed", "named", "init", "application"] {
        cluster.delete_pod(name, pod).await?;
    }
    Ok(())
}

async fn work_with_the_setting(setup: &Setup) -> Result<()> {
    // Our containers learn the setting from the push, or from the ConfigMap with the controller's CA.
    let renews = async |pod: Workload<'_>| {
        let mut object = pod.with_keep()?;
        let env = object["spec"]["containers"][0]["env"].as_array_mut().context("no variables")?;
        env.push(json!({"name": VARIABLE, "value": "classical"}));

        setup.cluster.apply(&object).await?;
        pod.served_once().await?;
        log_has(setup, &pod.name, KEEP, "Renewed the token").await
    };
    tokio::try_join!(renews(setup.pod("pushed")), renews(setup.pod("named").authenticating()))?;

    let finding = key_exchange_finding(setup).await?;
    let cause = "the key exchange is P-384, which is not post-quantum: VAULT_TLS_KEY_EXCHANGE is classical";
    ensure!(finding["cause"] == cause, "{finding}");

    secrets_has_an_answer(setup, "classical").await?;
    watcher_reaches_vault(setup).await
}

/// Each program fails without the setting, and none falls back.
async fn name_the_setting(setup: &Setup) -> Result<()> {
    let cluster = &setup.cluster;

    let init_container = async {
        setup.pod("init").init_env(VARIABLE, "post-quantum").create().await?;
        let has_hint = |event: &Event| event.note.as_ref().is_some_and(|note| note.contains(HINT));
        eventually("Event with the setting", LIMIT, || async {
            Ok(cluster.events(setup.name, "init").await?.iter().any(has_hint).then_some(()))
        })
        .await
    };

    let application = async {
        let mut object = setup.pod("application").object()?;
        object["spec"]["restartPolicy"] = json!("Never");
        cluster.apply(&object).await?;
        log_has(setup, "application", APP, HINT).await
    };

    let controller = async {
        let pod = setup.controller.pod(cluster).await?;
        let check =
            format!("! {VARIABLE}= kubernetes-vault check -o json --config=/kubernetes-vault/kubernetes-vault.yml");
        let report = cluster.shell(&setup.controller.namespace, &pod, NAME, &check).await?;
        ensure!(report.contains(HINT), "{report}");
        Ok(())
    };

    let command = async {
        let output = run_secrets(setup, "").await?;
        ensure!(String::from_utf8_lossy(&output.stdout).contains(HINT), "{output:?}");
        Ok(())
    };

    setup.with_logs(tokio::try_join!(init_container, application, controller, command).map(drop)).await
}

async fn log_has(setup: &Setup, pod: &str, container: &str, words: &str) -> Result<()> {
    let found = eventually(words, LIMIT, || async {
        Ok(setup.cluster.logs(setup.name, pod, container).await?.contains(words).then_some(()))
    });

    match found.await {
        Ok(()) => Ok(()),
        Err(error) => Err(error.context(setup.cluster.describe(setup.name, pod).await)),
    }
}

async fn watcher_reaches_vault(setup: &Setup) -> Result<()> {
    let address = format!("127.0.0.1:{}", ports::unused());
    let mut command = with_vault(setup, "classical")?;
    command.args(["watch", "--listen", &address, "--namespaces", setup.name]);
    let _watcher = command.env("KUBECONFIG", setup.cluster.bed()?.kubeconfig()).stderr(Stdio::null()).spawn()?;

    eventually("the watcher's success with Vault", LIMIT, || async {
        let metrics =
            reqwest::Client::builder().no_proxy().build()?.get(format!("http://{address}/metrics")).send().await?;
        let series = r#"kubernetesvault_watcher_last_success_timestamp_seconds{server="vault"}"#;
        Ok(sample::<f64>(&metrics.text().await?, series).filter(|seconds| *seconds > 0.0).map(drop))
    })
    .await
}

async fn key_exchange_finding(setup: &Setup) -> Result<Value> {
    let (code, report) = commands::run(setup, &["check"]).await?;
    ensure!(code == 0, "{report}");

    let findings = report["findings"].as_array().context("no findings")?;
    let is_wanted = |finding: &&Value| finding["cause"].as_str().is_some_and(|cause| cause.contains("key exchange"));
    findings.iter().find(is_wanted).cloned().with_context(|| format!("{report}"))
}

async fn secrets_has_an_answer(setup: &Setup, key_exchange: &str) -> Result<()> {
    let output = run_secrets(setup, key_exchange).await?;

    let has_answer = output.status.code() == Some(1) && String::from_utf8_lossy(&output.stdout).contains("absent");
    ensure!(has_answer, "{output:?}");
    Ok(())
}

/// Checks a pod whose key is missing, which only Vault can tell.
async fn run_secrets(setup: &Setup, key_exchange: &str) -> Result<Output> {
    let cluster = &setup.cluster;
    let reference = format!("vault:secret/{}/greeting#absent", setup.name);
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "web", "labels": {"pod.boostport.com/vault-approle": setup.name}},
        "spec": {"containers": [{"name": "web", "image": "web", "env": [{"name": "A", "value": reference}]}]},
    });
    let file = cluster.bed()?.directory().join(format!("{}.json", setup.name));
    std::fs::write(&file, pod.to_string())?;

    Ok(with_vault(setup, key_exchange)?.args(["secrets", "-f"]).arg(file).output().await?)
}

fn with_vault(setup: &Setup, key_exchange: &str) -> Result<Command> {
    let vault = &setup.cluster.vault;

    let mut command = Command::new(programs::controller()?);
    command.env_clear().kill_on_drop(true).env(VARIABLE, key_exchange);
    command.env("VAULT_ADDR", &vault.for_pods).env("VAULT_TOKEN", ROOT_TOKEN);
    command.env("VAULT_CACERT_BYTES", vault.ca.as_deref().context("Vault has no TLS")?);
    Ok(command)
}
