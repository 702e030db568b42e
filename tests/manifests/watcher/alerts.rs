//! Ten workloads, of which eight have different faults. The alerts name those, also while the watcher is blind.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use support::paths::repository;
use support::postgres::Postgres;
use testbed::{Testbed, poll_until};

use super::prometheus::Prometheus;
use super::{NAME, address, deployment, get, install, metric, wait_for_metric};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, SECRET, apply, list, with_installation};

const FIRING: &str = r#"ALERTS{alertstate="firing"}"#;
const CURRENT: &[&str] = &[r#"state="current""#];

const EXPECTED: [&str; 8] = [
    "deleted SecretUnusable",
    "denied SecretFailing",
    "expired SecretUnusable",
    "expiring SecretExpiresSoon",
    "no-key SecretUnusable",
    "no-label SecretUnusable",
    "no-restart SecretOutdated",
    "no-sidecar SecretOutdated",
];

const ADD_SECRETS: &str = "for name in changed deleted no-key same; do
        vault kv put secret/rotation/default/$name password=first || exit
    done && vault kv put secret/of-others password=first &&
    sh charts/kubernetes-vault/vault/add-application.sh --apply --read database/creds/app --read short/creds/app rotation default";

const BREAK_SECRETS: &str = "vault kv put secret/rotation/default/changed password=second &&
    vault kv delete secret/rotation/default/deleted && vault kv put secret/rotation/default/no-key other=second";

pub(super) async fn name_each_workload(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    let vault = bed.vault()?;
    postgres.mount(vault, "database", 3_600, 3_600).await?;
    postgres.mount(vault, "short", 2, 2).await?;

    let result = with_installation(bed, async |shell| {
        shell.one(ADD_SECRETS).await?;
        install(shell).await?;
        let address = address(bed).await?;
        let prometheus = Prometheus::start(bed, &address).await?;

        apply(bed, &workloads()).await?;
        wait_for_metric(&address, CURRENT, 7.0).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} rollout restart deployment/same && {BREAK_SECRETS}")).await?;

        let expected = BTreeSet::from(EXPECTED.map(|alert| format!("{NAMESPACE}/{alert}")));
        wait_for_alerts(&prometheus, &expected).await?;
        check_one_restart(bed, shell).await?;
        check_metrics(&address, &prometheus).await?;

        outlasts_outages(bed, shell, &address).await?;
        let ever = prometheus.alerts(&format!("max_over_time({FIRING}[1h])")).await?;
        ensure!(ever == expected && prometheus.alerts(FIRING).await? == expected, "{ever:?}");

        shell.one(&format!("vault kv undelete -versions=1 {SECRET}/deleted")).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} delete deployment -l 'app notin (deleted)'")).await?;
        wait_for_metric(&address, &["kubernetesvault_workload_"], 1.0).await?;
        wait_for_alerts(&prometheus, &BTreeSet::new()).await
    });

    result.await.and(vault.delete("sys/mounts/database").await).and(vault.delete("sys/mounts/short").await)
}

fn workloads() -> Vec<Value> {
    let own = |name: &str| format!("{SECRET}/{name}#password");
    let mut all = vec![
        deployment("same", "role", &own("same"), &[]),
        deployment("restarts", "approle", &own("changed"), &[("on-change", "restart")]),
        deployment("no-sidecar", "role", &own("changed"), &[]),
        deployment("no-restart", "approle", &own("changed"), &[("keep", "true")]),
        deployment("deleted", "role", &own("deleted"), &[]),
        deployment("no-key", "approle", &own("no-key"), &[]),
        deployment("no-label", "none", &own("same"), &[]),
        deployment("denied", "role", "secret/of-others#password", &[]),
        deployment("expired", "approle", "short/creds/app#password", &[]),
        deployment("expiring", "approle", "database/creds/app#password", &[]),
    ];

    for workload in &mut all {
        workload["metadata"]["labels"] = workload["spec"]["selector"]["matchLabels"].clone();
    }
    all
}

async fn wait_for_alerts(prometheus: &Prometheus, expected: &BTreeSet<String>) -> Result<()> {
    // A path without a sidecar is read once a minute, and its alert then waits for 30 s.
    let result =
        poll_until("the alerts", 2 * LIMIT, async || Ok((prometheus.alerts(FIRING).await? == *expected).then_some(())))
            .await;

    ensure!(result.is_ok(), "the alerts are {:?}", prometheus.alerts(FIRING).await?);
    Ok(())
}

/// The sidecar has the default interval, so only the watcher can have caused this restart.
async fn check_one_restart(bed: &Testbed, shell: &Shell) -> Result<()> {
    shell.one(&format!("kubectl vault-secrets -n {NAMESPACE} -l app=restarts --prove")).await?;

    let sets = list(bed, "/apis/apps/v1/{}/replicasets?labelSelector=app%3Drestarts").await?;
    ensure!(sets.len() == 2, "one change has caused {} rollouts", sets.len() - 1);
    Ok(())
}

async fn check_metrics(address: &str, prometheus: &Prometheus) -> Result<()> {
    let page = get(address, "/metrics").await?.text().await?;
    let mut series = page.lines().filter(|line| !line.starts_with('#'));
    ensure!(series.all(|line| !line.contains('/') && !line.contains("password")), "{page}");

    let dashboard = std::fs::read_to_string(repository().join("deploy/monitoring/dashboard.json"))?;
    let dashboard: Value = serde_json::from_str(&dashboard)?;

    // The first panel is the title of their row.
    for (index, rows) in [(1, 7), (2, 2), (3, 2)] {
        let query = dashboard["panels"][index]["targets"][0]["expr"].as_str().context("no query")?;
        let found = prometheus.query(&query.replace("$watcher", NAME)).await?;
        ensure!(found.len() == rows, "{query}: {found:?}");
    }
    Ok(())
}

async fn outlasts_outages(bed: &Testbed, shell: &Shell, address: &str) -> Result<()> {
    let vault = bed.vault()?;
    vault.seal().await?;
    let while_sealed = wait_until_blind(address).await;
    vault.unseal().await?;
    while_sealed?;
    wait_for_metric(address, CURRENT, 3.0).await?;

    bed.control_plane().kill_api_server().await;
    let without_cluster = wait_until_blind(address).await;
    bed.control_plane().start_api_server().await?;
    without_cluster?;
    wait_for_metric(address, CURRENT, 3.0).await?;

    // The role's other tokens are those of pods without leases.
    shell.one("vault token revoke -mode=path auth/kubernetes-vault-jwt/login").await?;
    let log = format!("kubectl -n kubernetes-vault logs deployment/{NAME}");
    poll_until("a new login", LIMIT, async || {
        let log = shell.one(&log).await.unwrap_or_default();
        Ok(log.split_once("403 Forbidden").is_some_and(|(_, rest)| rest.contains("Vault accepts")).then_some(()))
    })
    .await?;
    wait_for_metric(address, CURRENT, 3.0).await?;

    let log = shell.one(&log).await?;
    ensure!(log.contains("Vault is sealed") && log.contains("cannot watch the pods") && !log.contains("hvs."), "{log}");
    ensure!(log.matches("serving the watcher's metrics").count() == 1 && super::address(bed).await? == address);
    Ok(())
}

async fn wait_until_blind(address: &str) -> Result<()> {
    wait_for_metric(address, CURRENT, 0.0).await?;

    ensure!(get(address, "/readyz").await?.status() == 503 && get(address, "/livez").await?.status() == 200);
    ensure!(metric(address, &[r#"state="outdated""#]).await? == 2.0, "a blind watcher has forgotten a fault");
    Ok(())
}
