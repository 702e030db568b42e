//! Events for pods that cannot be served, and no secret_ids for them.

use std::sync::Arc;

use anyhow::{Result, ensure};
use serde_json::json;
use support::installation::cluster::Cluster;
use support::installation::controller::sample;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::INIT;

testbed::cases! {
    Any: an_unknown_role_gets_an_event_and_few_retries,
    Any: a_role_that_is_created_later_is_served,
    Any: a_wrong_annotation_gets_an_event_and_no_push,
}

async fn an_unknown_role_gets_an_event_and_few_retries(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("role")).await?;
    let unknown = setup.pod("unknown").role("no-such-role").create().await?;
    let long = "r".repeat(10_000);
    let malformed = [
        ("parent", "../../token/create"),
        ("slash", "role/secret-id"),
        ("escaped", "role%2fsecret-id"),
        ("newline", "role\nX-Vault-Token: x"),
        ("long", &long),
        ("foreign", "rôle"),
    ];

    for (name, role) in malformed {
        setup.pod(name).role(role).create().await?;
    }

    let note = unknown.event("AppRoleRefused").await?;
    ensure!(note.contains("Vault issues no secret_id"), "{note}");

    for (name, _) in malformed {
        let note = cluster.event(setup.name, name, "SecretIdNotDelivered", "").await?;
        ensure!(note.len() < 1_024, "{name}: a note of {} bytes", note.len());
    }

    // Another pod is served meanwhile; only its role is in the metrics.
    setup.pod("good").create().await?.served().await?;

    let metrics = setup.controller.metrics(&cluster).await?;
    let labels: Vec<&str> = metrics.lines().filter(|line| line.contains("approle=\"")).collect();
    let known = |line: &&str| line.contains("approle=\"role\"") || line.contains("approle=\"unknown\"");
    ensure!(labels.iter().all(known), "labels that a pod's author made: {labels:#?}");
    ensure!(setup.logins().await?.len() == 1, "a pod with a wrong role has logged in");

    // Retries after 5 s, then less often. One request is enough here; ten would be too many.
    let asked = sample::<f64>(&metrics, "kubernetesvault_vault_secret_id_requests_total{approle=\"unknown\"}");
    ensure!(asked.is_some_and(|asked| (1.0..10.0).contains(&asked)), "{asked:?} requests for an unknown role");
    Ok(())
}

/// Creating the role is enough, also after a restart of the init container.
async fn a_role_that_is_created_later_is_served(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("later")).await?;
    let role = "auth/approle/role/later";
    let definition = cluster.vault.read(role).await?["data"].clone();
    cluster.vault.delete(role).await?;

    let pod = setup.pod("web").create().await?;
    pod.event("AppRoleRefused").await?;
    cluster.kill(setup.name, "web", INIT).await?;
    pod.restarted(1).await?;
    cluster.vault.write(role, &definition).await?;
    cluster.vault.write(&format!("{role}/role-id"), &json!({"role_id": setup.role_id})).await?;
    pod.served().await?;
    ensure!(setup.logins().await?.len() == 1, "one login for one pod");
    Ok(())
}

async fn a_wrong_annotation_gets_an_event_and_no_push(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("notes")).await?;
    let missing = setup.pod("missing").container("no-such-container").create().await?;
    let ordinary = setup.pod("ordinary").container("sample-app").create().await?;
    let missing_note = missing.event("SecretIdNotDelivered").await?;
    let ordinary_note = ordinary.event("SecretIdNotDelivered").await?;
    ensure!(missing_note.contains("no-such-container") || missing_note.contains("init container"), "{missing_note}");
    ensure!(ordinary_note != missing_note, "{ordinary_note}");

    // Both pods above are older than this one, and no secret_id was requested for them.
    setup.pod("good").create().await?.served().await?;

    let metrics = setup.controller.metrics(&cluster).await?;
    ensure!(metrics.contains("kubernetesvault_vault_secret_id_requests_total{approle=\"notes\"} 1"), "{metrics}");

    for name in ["missing", "ordinary"] {
        let pod = serde_json::to_value(cluster.pods(setup.name).get(name).await?)?;
        ensure!(pod["status"]["phase"] == "Pending", "{name} was served");
    }

    Ok(())
}
