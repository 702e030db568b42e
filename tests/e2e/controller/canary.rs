//! No secret is ever shown: all output, at debug level, is searched for every secret that Vault has issued.
//!
//! Vault's unhashed audit log lists these secrets, also the short-lived ones.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::api::ListParams;
use serde_json::{Value, json};
use support::installation::cluster::Cluster;
use support::installation::setup::{Plan, Setup};
use testbed::KnownSecrets;

use crate::helpers::audit;

/// A secret in the KV store that must not be in any log.
const KV_CANARY: &str = "canary-7f3a9c51d0e84b62";
/// Where an audit log entry holds secrets.
const SECRETS: [&str; 7] = [
    "/request/client_token",
    "/request/data/secret_id",
    "/request/data/token",
    "/auth/client_token",
    "/response/auth/client_token",
    "/response/wrap_info/token",
    "/response/data/secret_id",
];

testbed::cases! {
    Testbed: no_secret_is_in_any_log_event_metric_or_status,
}

async fn no_secret_is_in_any_log_event_metric_or_status(cluster: Arc<Cluster>) -> Result<()> {
    let bed = cluster.bed()?;
    let audit = bed.directory().join("vault-audit.log");
    let device = json!({"type": "file", "options": {"file_path": audit, "log_raw": "true"}});
    cluster.vault.write("sys/audit/canary", &device).await?;
    let setup = Setup::up(&cluster, Plan::new("canary")).await?;
    cluster.vault.write("secret/data/canary/greeting", &json!({"data": {"message": KV_CANARY}})).await?;
    let known = act(&setup).await?;
    // Restart the controller, so that its shutdown and startup output is searched too.
    setup.controller.kill(&cluster).await?;
    setup.pod("last").create().await?.served().await?;

    let mut needles = KnownSecrets::default();
    needles.add(KV_CANARY);
    needles.add(&setup.token);
    known.iter().for_each(|secret| needles.add(secret));

    for entry in audit::entries(&audit)? {
        let found = SECRETS.iter().filter_map(|path| entry.pointer(path)?.as_str());
        found.filter(|secret| *secret != testbed::ROOT_TOKEN).for_each(|secret| needles.add(secret));
    }

    // At least the controller's token and, for each pod, a wrapping token, a secret_id and a client token.
    ensure!(needles.len() > 10, "only {} secrets are known", needles.len());

    let positive = format!("x{}", known.first().context("no secret was left for a pod")?);
    ensure!(needles.find(&positive).is_some(), "the search finds nothing");

    for (name, text) in everything(&cluster, &setup).await? {
        if let Some(line) = needles.line(&text) {
            anyhow::bail!("a secret is in {name}: {line}");
        }
    }

    Ok(())
}

/// Creates pods that succeed and pods that fail. Returns the files that init containers wrote for applications.
async fn act(setup: &Setup) -> Result<Vec<String>> {
    let cluster = &setup.cluster;
    setup.pod("token").create().await?;
    setup.pod("secret-id").init_env("RETRIEVE_TOKEN", "false").create().await?;

    let wrapped = setup.pod("wrapped").init_env("RETRIEVE_TOKEN", "false").init_env("UNWRAP_SECRET", "false");
    wrapped.create().await?;

    let wrong = setup.pod("wrong").role_id("11111111-2222-3333-4444-555555555555").create().await?;
    let unknown = setup.pod("unknown").role("no-such-role").create().await?;
    let lost = setup.pod("lost").init_env("VAULT_ADDR", "http://127.0.0.1:1").create().await?;
    let mut left = Vec::new();
    for (pod, file, key) in [
        ("token", "vault-token", "clientToken"),
        ("secret-id", "vault-secret-id", "secretId"),
        ("wrapped", "vault-wrapped-secret-id", "wrappedSecretId"),
    ] {
        Box::pin(setup.pod(pod).served()).await?;
        let content: Value = serde_json::from_str(&cluster.shell_file(setup.name, pod, file).await?)?;
        left.push(content[key].as_str().context("a file without its secret")?.to_owned());
    }

    wrong.restarted(1).await?;
    unknown.event("AppRoleRefused").await?;
    lost.event("SecretIdRetrying").await?;
    Ok(left)
}

/// All logs, and everything that a user with read access to pods can see.
async fn everything(cluster: &Cluster, setup: &Setup) -> Result<Vec<(String, String)>> {
    let mut found = vec![("the metrics".to_owned(), setup.controller.metrics(cluster).await?)];
    for node in cluster.bed()?.nodes() {
        for file in node.all_log_files() {
            let text = String::from_utf8_lossy(&std::fs::read(&file)?).into_owned();
            // The path shows which container wrote the log.
            found.push((file.display().to_string(), text));
        }
    }

    let events: Api<Event> = Api::all(cluster.client.clone());
    for event in events.list(&ListParams::default()).await? {
        found.push(("an Event".to_owned(), serde_json::to_string(&event)?));
    }

    let pods: Api<Pod> = Api::all(cluster.client.clone());
    for pod in pods.list(&ListParams::default()).await? {
        found.push((format!("the status of {:?}", pod.metadata.name), serde_json::to_string(&pod.status)?));
    }

    // An empty search would pass, so check that the expected logs are there.
    for line in
        ["kubernetes-vault has started", "level=debug msg=\"Listening on port 50000", "AppRoleRefused", "attempt="]
    {
        ensure!(found.iter().any(|(_, text)| text.contains(line)), "nothing that is searched contains {line:?}");
    }

    Ok(found)
}
