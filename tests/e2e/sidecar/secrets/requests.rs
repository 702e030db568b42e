//! The requests that Vault sees, and a Vault that stops answering halfway.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, ensure};
use serde_json::json;
use support::installation::cluster::Cluster;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::INIT;

use crate::helpers::audit;
use crate::helpers::secret_pod::{SecretPod, allow};

testbed::cases! {
    Testbed: each_path_and_each_mount_costs_one_request,
    Testbed: no_application_starts_while_vault_is_sealed,
}

const FILES: &str = "\
    user=secret/audit/db#user
    password=secret/audit/db#password
    db.json=secret/audit/db format=json
    db/=secret/audit/db
    greeting=secret/audit/greeting#message
    one=v1/issue/db#user
    two=v1/issue/db#password";

async fn each_path_and_each_mount_costs_one_request(cluster: Arc<Cluster>) -> Result<()> {
    let cluster = cluster.with_own_vault().await?;
    let (vault, secret) = (&cluster.vault, json!({"user": "shop", "password": "secret"}));
    let directory = tempfile::tempdir()?;
    let log = directory.path().join("audit.log");
    vault.write("sys/audit/file", &json!({"type": "file", "options": {"file_path": log}})).await?;

    let setup = Setup::up(&cluster, Plan::new("audit")).await?;
    vault.write_secret("audit/db", &secret).await?;
    vault.write("sys/mounts/v1", &json!({"type": "kv"})).await?;
    vault.write("v1/issue/db", &secret).await?;

    // The path looks like that of a certificate. Even with this permission, the pod must not overwrite it.
    allow(&setup, &[("read", "v1/*"), ("update", "v1/*")]).await?;

    let pod = SecretPod::new(&setup, "web", FILES)?.variable("PASSWORD", "secret/audit/db#password").create().await?;
    pod.running().await?;

    let mut of_pod = requests(&log, "audit")?;
    let mounts: usize =
        of_pod.extract_if(.., |request, _| request.contains("sys/internal/ui/mounts")).map(|(_, count)| count).sum();
    ensure!((1..=2).contains(&mounts), "{mounts} requests for two mounts");
    let once = ["read secret/data/audit/db", "read secret/data/audit/greeting", "read v1/issue/db"];
    ensure!(of_pod == once.map(|request| (request.to_owned(), 1)).into(), "the pod's requests: {of_pod:#?}");
    let of_controller = requests(&log, "kubernetes-vault-audit")?;
    let is_for_secret = |request: &String| request.contains(" secret/") || request.contains(" v1/");
    ensure!(
        of_controller.contains_key("update auth/approle/role/audit/secret-id")
            && !of_controller.keys().any(is_for_secret),
        "the controller's requests: {of_controller:#?}"
    );
    Ok(())
}

/// How often tokens with this policy sent each request, by the audit log.
fn requests(log: &Path, policy: &str) -> Result<BTreeMap<String, usize>> {
    let mut counts = BTreeMap::new();
    for entry in audit::entries(log)? {
        let has_policy = entry["auth"]["policies"].as_array().is_some_and(|all| all.contains(&json!(policy)));
        if entry["type"] == "request" && has_policy {
            let field = |name: &str| entry["request"][name].as_str().unwrap_or_default();
            *counts.entry(format!("{} {}", field("operation"), field("path"))).or_default() += 1;
        }
    }

    Ok(counts)
}

/// A rate limit of one request an hour stops the init container after its first secret. Then Vault is sealed.
async fn no_application_starts_while_vault_is_sealed(cluster: Arc<Cluster>) -> Result<()> {
    const QUOTA: &str = "sys/quotas/rate-limit/secrets";

    let cluster = cluster.with_own_vault().await?;
    let setup = Setup::up(&cluster, Plan { secret_id_uses: 0, ..Plan::new("halfway") }).await?;

    let vault = cluster.own_vault()?;
    vault.write_secret("halfway/db", &json!({"password": "secret"})).await?;
    vault.write(QUOTA, &json!({"path": "secret/", "rate": 1, "interval": "1h"})).await?;

    let files = "greeting=secret/halfway/greeting#message\npassword=secret/halfway/db#password";
    let pod = SecretPod::new(&setup, "web", files)?.create().await?;
    pod.wait_for_log(INIT, "rate limit").await?;
    vault.seal().await?;
    pod.wait_for_log(INIT, "sealed").await?;
    ensure!(pod.files_in("secrets")?.is_empty(), "the pod has half of its secrets");

    // With an open port, the controller would serve the pod again after 30 s.
    let address = cluster.bed()?.node_of(setup.name, "web")?.network(setup.name, "web")?.ip;
    ensure!(tokio::net::TcpStream::connect((address, 50_000)).await.is_err(), "the init container still listens");

    vault.unseal().await?;
    vault.delete(QUOTA).await?;
    ensure!(pod.running().await?["restartCount"] == 0, "the init container did not wait for Vault");
    ensure!(pod.file("greeting").await? == b"hello halfway" && pod.file("password").await? == b"secret");
    ensure!(setup.secret_ids().await?.len() == 1, "the pod was served again");
    Ok(())
}
