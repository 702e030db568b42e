//! Configurations of users of the Go version: files from Windows, variables in all places, and programs that read
//! `vault-token`. Their Helm chart is tested in tests/subjects.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::helpers::case::Case;
use crate::helpers::controller::{Controller, GO_RISKS, Settings, program};
use crate::helpers::go_controller::push;
use crate::helpers::pod::Pod;
use crate::helpers::simulated_pod::deliver;
use crate::helpers::tls::BOTH;
use crate::helpers::world::{PKI, World};

pub(crate) fn cases() -> Vec<Case> {
    vec![
        Case::new("users: a byte order mark, CRLF, tabs before comments, quoted numbers", Vec::new(), from_windows),
        Case::new("users: a variable in every place", Vec::new(), variables),
        Case::new("users: vault-token has vault.addr as written, with its last slash", Vec::new(), last_slash),
    ]
}

/// Starts the controller with this file and these variables, runs a pod, and returns the push.
async fn serves(world: &World, namespace: &str, yaml: &str, variables: &[(&str, &str)]) -> Result<Value> {
    let directory = tempfile::tempdir()?;
    std::fs::write(directory.path().join("kubernetes-vault.yml"), yaml)?;

    let [high, low] = world.next_number().to_be_bytes();
    let (raft, kubeconfig) = (directory.path().join("raft"), world.bed.kubeconfig());
    let more = [
        ("KUBECONFIG", kubeconfig.to_str().context("no path")?.to_owned()),
        ("RAFT_DIR", raft.display().to_string()),
        ("METRICS", format!("127.2.{high}.{low}:9099")),
        ("HEALTH", format!("127.2.{high}.{low}:9098")),
        ("TOKEN", world.token.clone()),
        (GO_RISKS.0, GO_RISKS.1.to_owned()),
        ("NAMESPACE", namespace.to_owned()),
    ];

    let all: Vec<_> =
        more.iter().map(|(name, value)| (*name, value.as_str())).chain(variables.iter().copied()).collect();
    let mut controller = program(&[], &all, directory.path())?;
    controller.wait_for_log("logged in to Vault").await?;

    let (_, received) = deliver(world, namespace, BOTH).await?;
    controller.terminate().await?.expect(0, &[])?;
    Ok(serde_json::from_str(&received.body)?)
}

async fn from_windows(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let yaml = format!(
        "\u{feff}#\tKubernetes-Vault,\tproduction\n\nraftDir: $RAFT_DIR\t# a volume\nvault:\t# local\n  addr: \"{}\"\n  \
         token: '$TOKEN'\n  skipTokenRoleNameValidation: \"false\"\n  wrappingTTL: \"90\"\t#\tseconds\n  #\ttls: none\n\
         kubernetes:\n  watchNamespace: \"$NAMESPACE\"\n  serviceNamespace: default\n  service: kubernetes\n\
         prometheus:\n  address: \"$METRICS\"\nhealth:\n  address: \"$HEALTH\"\n",
        world.vault
    );
    let pushed = serves(world, &namespace, &yaml.replace('\n', "\r\n"), &[]).await?;
    ensure!(pushed["ttl"] == 90 && pushed["vaultAddr"] == world.vault.as_str(), "{pushed}");
    Ok(())
}

async fn variables(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let (scheme, host) = world.front.address.split_once("://").context("no URL")?;
    let yaml = "raftDir: ${RAFT_DIR}\nvault:\n  addr: ${SCHEME}://$HOST\n  token: ${TOKEN}\n  wrappingTTL: ${TTL}s\n  \
                tls:\n    vaultCABackends: [\"$MOUNT\"]\nkubernetes:\n  watchNamespace: ~^${NAMESPACE}$\n  \
                serviceNamespace: $PLACE\n  service: ${SERVICE}\nprometheus: {address: $METRICS}\n\
                health: {address: $HEALTH}\n";

    let given = [
        ("SCHEME", scheme),
        ("HOST", host),
        ("TTL", "75"),
        ("MOUNT", PKI),
        ("PLACE", "default"),
        ("SERVICE", "kubernetes"),
    ];

    let pushed = serves(world, &namespace, yaml, &given).await?;
    ensure!(pushed["ttl"] == 75 && pushed["vaultAddr"] == world.front.address.as_str(), "{pushed}");
    Ok(())
}

/// Users' programs append a path to the address without a slash.
async fn last_slash(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let address = format!("{}/", world.vault);
    let settings = Settings { vault: address.clone(), ..Settings::good(world, &namespace) };
    let controller = Controller::logged_in(world, &settings).await?;
    let (_, received) = deliver(world, &namespace, BOTH).await?;
    controller.terminate().await?.expect(0, &[])?;

    let pod = Pod::new(world).await?;
    let init = pod.listening(&[]).await?;
    let reply = push(pod.address(), BOTH, &received.body).await?;
    ensure!(reply.status() == 200, "{reply:?}\n{}", init.output.printed());

    pod.expect_done(&init.wait().await?, &["vault-token"])?;
    let left: Value = serde_json::from_str(&pod.file("vault-token")?)?;
    ensure!(left["vaultAddr"] == address.as_str(), "{}", left["vaultAddr"]);

    let (Some(base), Some(token)) = (left["vaultAddr"].as_str(), left["clientToken"].as_str()) else {
        anyhow::bail!("no texts in vault-token");
    };

    let lookup = world.http.get(format!("{base}v1/auth/token/lookup-self")).header("X-Vault-Token", token);
    lookup.send().await?.error_for_status().map(drop).context("the token that was left does not work")
}
