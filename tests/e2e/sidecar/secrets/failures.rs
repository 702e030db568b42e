//! Secrets that cannot be delivered, with the answers of a real Vault.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use serde_json::json;
use support::installation::cluster::Cluster;
use support::installation::controller::sample;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::INIT;

use crate::helpers::commands::run;
use crate::helpers::secret_pod::{SecretPod, allow};

testbed::cases! {
    Testbed: a_pod_gets_all_of_its_secrets_or_none,
}

/// Each pod also asks for this file, which must not appear alone.
const GOOD: &str = "good=secret/bad/db#password\n";
/// A part of each value.
const CANARY: &str = "canary-value";
/// The pod, its file, and what the termination message says in addition to the reference.
const FILES: [(&str, &str, &[&str]); 11] = [
    ("path", "a=secret/bad/none#password", &["no such secret"]),
    ("path-v1", "a=bad-v1/none#password", &["no such secret"]),
    ("key", "a=secret/bad/db#pasword", &["password", "user"]),
    ("version", "a=secret/bad/db?version=9#password", &["version"]),
    ("denied", "a=secret/other/db#password", &["path \"secret/data/other/db\"", "read"]),
    ("denied-v1", "a=bad-v1/denied#password", &["path \"bad-v1/denied\"", "read"]),
    ("mount", "a=no-such-mount/db#password", &["mount"]),
    ("deleted", "a=secret/bad/one#password", &["deleted", "undelete"]),
    ("destroyed", "a=secret/bad/two#password", &["destroyed"]),
    ("escape", "a/=secret/bad/keys", &["../x"]),
    ("base64", "a=secret/bad/db#password decode=base64", &["base64"]),
];
/// Keys of `secret/bad/odd`, whose values the kubelet would change or refuse in a variable.
const VARIABLES: [&str; 5] = ["quote", "nul", "crlf", "empty", "long"];

async fn a_pod_gets_all_of_its_secrets_or_none(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { secret_id_uses: 0, ..Plan::new("bad") }).await?;
    write_secrets(&setup).await?;
    let pod = |name: &str, file: &str| SecretPod::new(&setup, name, &format!("{GOOD}{file}"));
    for (name, file) in [("malformed", "a=no-path"), ("twice", "good=secret/bad/db#user")] {
        pod(name, file)?.without_restarts().create().await?.failed(2).await?;
    }
    ensure!(setup.secret_ids().await?.is_empty(), "a malformed reference cost a secret_id");

    let files = FILES.map(async |(name, file, words)| {
        let reference = file.split(['=', '?', '#']).nth(1).context("no reference")?;
        fails(pod(name, file)?, &[&[reference], words].concat()).await
    });
    try_join_all(files).await?;
    let variables = VARIABLES.map(async |key| {
        let pod = pod(&format!("variable-{key}"), "")?.variable("ODD", &format!("secret/bad/odd#{key}"));
        fails(pod, &["secret/bad/odd", "ODD", "file"]).await
    });
    try_join_all(variables).await?;
    a_full_volume_is_named(&setup, pod("full", "a=secret/bad/odd#long")?).await?;

    let pushes = FILES.len() + VARIABLES.len() + 1;
    ensure!(setup.logins().await?.is_empty(), "a token of a failed pod is still valid");
    ensure!(setup.secret_ids().await?.len() == pushes, "expected one secret_id for each pod");
    no_push_counts_as_refused(&setup).await?;

    // The kubelet restarts the init container until the secret exists.
    let late = pod("late", "a=secret/bad/late#password")?.create().await?;
    late.init_status_when("restart", |status| status["initContainerStatuses"][0]["restartCount"].as_u64() > Some(0))
        .await?;
    cluster.vault.write_secret("bad/late", &json!({"password": "at last"})).await?;
    late.running().await?;
    ensure!(late.file("a").await? == b"at last" && setup.logins().await?.len() == 1);
    Ok(())
}

async fn write_secrets(setup: &Setup) -> Result<()> {
    let vault = &setup.cluster.vault;
    let secret = json!({"user": CANARY, "password": format!("{CANARY}!")});
    for path in ["bad/db", "bad/one", "bad/two", "other/db"] {
        vault.write_secret(path, &secret).await?;
    }

    vault.delete("secret/data/bad/one").await?;
    vault.write("secret/destroy/bad/two", &json!({"versions": [1]})).await?;
    vault.write_secret("bad/keys", &json!({"fine": CANARY, "../x": CANARY})).await?;

    let odd = json!({
        "quote": format!("{CANARY}'\nOTHER='injected"), "nul": format!("{CANARY}\0"), "crlf": format!("{CANARY}\r\n."),
        "empty": "", "long": CANARY.repeat(6000),
    });
    vault.write_secret("bad/odd", &odd).await?;
    vault.write("sys/mounts/bad-v1", &json!({"type": "kv"})).await?;
    vault.write("bad-v1/denied", &secret).await?;
    allow(setup, &[("read", "bad-v1/none")]).await
}

/// Checks that the pod exits with 10, and that its termination message has these words and no value.
async fn fails(pod: SecretPod<'_>, words: &[&str]) -> Result<()> {
    let pod = pod.without_restarts().create().await?;
    let (message, name) = (pod.failed(10).await?, &pod.name);
    let cause = message.strip_prefix("attempt=").and_then(|rest| rest.split_once("\nsecret: "));
    let (_, cause) = cause.with_context(|| format!("{name}: the message has another form: {message}"))?;
    ensure!(words.iter().all(|word| cause.contains(word)), "{name}: expected {words:?} in: {cause}");

    let printed = pod.log(INIT).await? + &message;
    ensure!(!printed.contains(CANARY), "{name} printed a value: {printed:.2000}");
    Ok(())
}

async fn a_full_volume_is_named(setup: &Setup, mut pod: SecretPod<'_>) -> Result<()> {
    const PATH: &str = "/var/lib/small-volume";

    let node = setup.cluster.bed()?.nodes().first().context("no node")?;
    node.mount_disk(PATH, 32 * 1024)?;

    let spec = &mut pod.object["spec"];
    spec["volumes"].as_array_mut().context("no volumes")?.push(json!({"name": "small", "hostPath": {"path": PATH}}));

    let mut mounts = spec["initContainers"][0]["volumeMounts"].as_array_mut().context("no mounts")?.iter_mut();
    mounts.find(|mount| mount["name"] == "secrets").context("no mount")?["name"] = json!("small");

    let message = pod.without_restarts().create().await?.failed(4).await?;
    let is_named = message.contains("/vault/secrets") && message.contains("full");
    ensure!(message.starts_with("attempt=") && is_named, "{message}");
    ensure!(std::fs::read_dir(node.host_path(PATH)?)?.count() == 0, "files are left in the full volume");
    Ok(())
}

/// The pod has used its secret_id, so there is nothing to revoke or to send again.
async fn no_push_counts_as_refused(setup: &Setup) -> Result<()> {
    for (name, ..) in FILES {
        setup.pod(name).event("SecretIdDelivered").await?;
        let events = setup.cluster.events(setup.name, name).await?;
        let reasons: Vec<String> = events.into_iter().filter_map(|event| event.reason).collect();
        let refusals = ["PushRefused", "SecretIdNotDelivered", "SecretIdDeliveredAgain"];
        ensure!(!reasons.iter().any(|reason| refusals.contains(&reason.as_str())), "{name} has the Events {reasons:?}");
    }

    let metrics = setup.controller.metrics(&setup.cluster).await?;
    let mut revoked = metrics.lines().filter(|line| line.starts_with("kubernetesvault_secret_ids_neutralised_total"));
    ensure!(revoked.all(|line| line.ends_with(" 0")), "the controller revoked a secret_id:\n{metrics}");

    let failures = sample(&metrics, "kubernetesvault_server_secret_push_failures_total{approle=\"bad\"}");
    ensure!(failures.unwrap_or(0) == 0, "pushes count as failed:\n{metrics}");

    let (code, explained) = run(setup, &["explain", "pod", "bad/denied"]).await?;
    ensure!(code == 1 && explained.to_string().contains("secret/other/db"), "exit code {code}: {explained:#}");
    Ok(())
}
