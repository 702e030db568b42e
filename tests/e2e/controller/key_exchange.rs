//! Each connection has a post-quantum key exchange, unless a firewall in front of Vault drops its hello.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use rustls::NamedGroup;
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{APP, INIT, KEEP};
use support::programs;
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

const WARNING: &str = "have no post-quantum key exchange for the next";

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
    let vault_port = url::Url::parse(&cluster.vault.for_pods)?.port().context("no port")?;

    // The command has the address of the test's own client for Vault, so it has its own capture.
    let of_command = Capture::start()?;
    run_secrets(setup).await?;
    let of_command = of_command.agreements();

    let groups = eventually("handshake of each kind", LIMIT, || async {
        let mut groups: BTreeMap<&str, BTreeSet<u16>> = BTreeMap::new();
        for agreement in capture.agreements() {
            if let Some(kind) = kind(agreement, &replica_ips, pod_ip, vault_port) {
                groups.entry(kind).or_default().insert(agreement.group.into());
            }
        }
        for agreement in of_command.iter().filter(|one| one.server.port() == vault_port) {
            if kind(*agreement, &replica_ips, pod_ip, vault_port).is_none() {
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

fn kind(agreement: Agreement, replicas: &[Ipv4Addr], pod: Ipv4Addr, vault_port: u16) -> Option<&'static str> {
    let port = agreement.server.port();

    if replicas.contains(&agreement.client) {
        return Some(match port {
            RAFT_PORT => "a replica to a replica",
            PUSH_PORT => "a push",
            _ if port == vault_port => "a replica to Vault",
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

    let setup = Setup::up(&cluster, Plan::new(name)).await?;
    cluster.vault.write(&format!("auth/approle/role/{name}"), &json!({"token_period": "10s"})).await?;
    let pod = setup.pod("web");
    cluster.apply(&pod.with_keep()?).await?;
    pod.served_once().await?;
    eventually("renewal by the sidecar", LIMIT, || async {
        Ok(cluster.logs(name, "web", KEEP).await?.contains("Renewed the token").then_some(()))
    })
    .await?;

    let mut logs = vec![setup.controller.logs(&cluster).await?, run_secrets(&setup).await?];
    for container in [INIT, KEEP, APP] {
        logs.push(cluster.logs(name, "web", container).await?);
    }
    for log in &logs {
        ensure!(log.matches(WARNING).count() == 1, "not one warning:\n{log}");
    }

    let finding = key_exchange_finding(&setup).await?;
    let cause = finding["cause"].as_str().unwrap_or_default();
    ensure!(finding["level"] == "warning" && cause.contains("which is not post-quantum"), "{finding}");

    // The five programs above, and `check`, have each tried the hybrid. They repeat it once after a quick failure.
    let programs = logs.len() + 1;
    let most = if matches!(reaction, Reaction::Silence) { programs } else { 2 * programs };
    ensure!((programs..=most).contains(&firewall.long_hellos()), "{} long hellos", firewall.long_hellos());

    cluster.delete_pod(name, "web").await
}

async fn key_exchange_finding(setup: &Setup) -> Result<Value> {
    let (code, report) = commands::run(setup, &["check"]).await?;
    ensure!(code == 0, "{report}");

    let findings = report["findings"].as_array().context("no findings")?;
    let is_wanted = |finding: &&Value| finding["cause"].as_str().is_some_and(|cause| cause.contains("key exchange"));
    findings.iter().find(is_wanted).cloned().with_context(|| format!("{report}"))
}

/// Checks a pod whose key is missing, which only Vault can tell. Returns what the command has printed as errors.
async fn run_secrets(setup: &Setup) -> Result<String> {
    let cluster = &setup.cluster;
    let reference = format!("vault:secret/{}/greeting#absent", setup.name);
    let pod = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "web", "labels": {"pod.boostport.com/vault-approle": setup.name}},
        "spec": {"containers": [{"name": "web", "image": "web", "env": [{"name": "A", "value": reference}]}]},
    });
    let file = cluster.bed()?.directory().join(format!("{}.json", setup.name));
    std::fs::write(&file, pod.to_string())?;

    let mut command = Command::new(programs::controller()?);
    command.args(["secrets", "-f"]).arg(file).env_clear();
    command.env("VAULT_ADDR", &cluster.vault.for_pods).env("VAULT_TOKEN", ROOT_TOKEN);
    command.env("VAULT_CACERT_BYTES", cluster.vault.ca.as_deref().context("Vault has no TLS")?);

    let output = command.output().await?;
    let has_answer = output.status.code() == Some(1) && String::from_utf8_lossy(&output.stdout).contains("absent");
    ensure!(has_answer, "{output:?}");
    Ok(String::from_utf8(output.stderr)?)
}
