//! The alerts name exactly the workloads with a fault, also while the watcher is blind, and after a deleted namespace.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::paths::repository;
use support::postgres::Postgres;
use testbed::{Testbed, poll_until};

use super::prometheus::{JOBS, Prometheus};
use super::situations::{Situation, faults, ordinary_life, with_own_secret};
use super::{NAME, PAGE, address, get, install, metric, wait_for_metric};
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, SECRET, apply, list, with_installation};

const HEALTHY: &[&str] = &[r#"state="current"|state="unproven""#];

/// Another team's workload has the same name as one in the tables.
const IN_PREVIEW: &str = "preview/no-label SecretUnusable";
const CANNOT_REFRESH: &str = "kubernetes-vault/ WatcherCannotRefresh";
/// This fires three minutes after the deletion, which a slow run may reach.
const DELETED_PREVIEW: &str = r#"kubernetes-vault/ WatcherBlind watched_namespace="preview""#;

const UPGRADE: &str = "helm upgrade kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --reuse-values --wait";

/// This runs after the watcher has got its policy.
const ADD_SECRETS: &str = "vault kv put secret/of-others password=first &&
    vault secrets enable -path=later kv-v2 && until vault kv put later/a password=first; do :; done &&
    openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj /CN=a -days 1 | vault kv put secret/rotation/default/tls crt=- &&
    add-application values.yaml rotation default database/creds/app short/creds/app later/a";

const REFUSING_POLICY: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-updates}
spec:
  matchConstraints:
    objectSelector: {matchLabels: {app: patch-refused}}
    resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods]}]
  validations: [{expression: 'false'}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: no-updates}
spec: {policyName: no-updates, validationActions: [Deny]}";

pub(super) async fn name_each_workload(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    let vault = bed.vault()?;
    postgres.mount(vault, "database", 3_600, 3_600).await?;
    postgres.mount(vault, "short", 2, 2).await?;

    let policy = file(bed, "no-updates.yaml", REFUSING_POLICY)?;
    bed.kubectl(&["create", "-f", &policy]).await?;

    let result = with_installation(bed, async |shell| {
        let situations = Vec::from_iter(ordinary_life().into_iter().chain(faults()));
        start(bed, shell, &situations).await?;
        let address = address(bed).await?;
        let prometheus = Prometheus::start(bed, &address).await?;

        // The others have a fault from their start, or are not ours.
        wait_for_metric(&address, HEALTHY, 15.0).await?;
        for situation in &situations {
            shell.one(&format!("own={SECRET}/{} && {}", situation.name(), situation.change)).await?;
        }

        let expected = expected_alerts(&situations);
        wait_for_alerts(&prometheus, &expected).await?;
        prometheus.check_descriptions().await?;
        check_one_restart(bed, shell).await?;
        check_metrics(&address, &prometheus).await?;
        check_remedies(shell).await?;

        outlasts_outages(bed, shell, &address).await?;
        outlasts_deleted_preview(bed, shell, &prometheus, &expected).await?;

        let mut ever = prometheus.alerts(r#"max_over_time(ALERTS{alertstate="firing"}[1h])"#).await?;
        ever.remove(DELETED_PREVIEW);
        ensure!(ever == expected, "{ever:?}");

        shell.one(&format!("vault kv undelete -versions=1 {SECRET}/deleted")).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} delete deployment -l 'app notin (deleted)'")).await?;
        // The Job and the task stay too. The upgrade has given the watcher another address.
        wait_for_metric(&super::address(bed).await?, &["kubernetesvault_workload_pods"], 3.0).await?;
        wait_for_alerts(&prometheus, &BTreeSet::from([CANNOT_REFRESH.to_owned()])).await
    });
    let result = result.await;

    bed.kubectl(&["delete", "-f", &policy]).await?;
    bed.kubectl(&["delete", "namespace", "preview", "--ignore-not-found"]).await?;
    for mount in ["database", "short", "later"] {
        vault.delete(&format!("sys/mounts/{mount}")).await?;
    }
    result
}

async fn start(bed: &Testbed, shell: &Shell, situations: &[Situation]) -> Result<()> {
    install(shell).await?;
    let namespaces = format!("--set 'watcher.namespaces={{{NAMESPACE},preview}}'");
    shell.one(&format!("kubectl create namespace preview && {UPGRADE} {namespaces} && {ADD_SECRETS}")).await?;

    let mut workloads = Vec::new();
    for situation in situations {
        shell.one(&format!("vault kv put {SECRET}/{} password=first", situation.name())).await?;

        let mut workload = on_purpose(situation.workload.clone());
        workload["metadata"]["labels"]["app"] = json!(situation.name());
        workloads.push(workload);
    }
    apply(bed, &workloads).await?;

    let preview = file(bed, "preview.json", &on_purpose(with_own_secret("no-label", "none", &[])).to_string())?;
    bed.kubectl(&["-n", "preview", "apply", "-f", &preview]).await.map(drop)
}

/// The API server would refuse some of these workloads. On a Deployment, this does not reach the pods.
fn on_purpose(mut workload: Value) -> Value {
    if workload["kind"] == "Deployment" {
        workload["metadata"]["annotations"]["pod.boostport.com/vault-unresolved-references"] = json!("ignore");
    }
    workload
}

fn expected_alerts(situations: &[Situation]) -> BTreeSet<String> {
    let mut expected = BTreeSet::from([IN_PREVIEW, CANNOT_REFRESH].map(str::to_owned));

    for situation in situations {
        expected.extend(situation.alerts.iter().map(|alert| format!("{NAMESPACE}/{} {alert}", situation.name())));
    }
    expected
}

async fn wait_for_alerts(prometheus: &Prometheus, expected: &BTreeSet<String>) -> Result<()> {
    for job in JOBS {
        let firing = async || {
            let mut alerts = prometheus.alerts(&format!(r#"ALERTS{{alertstate="firing",job="{job}"}}"#)).await?;
            alerts.remove(DELETED_PREVIEW);
            anyhow::Ok(alerts)
        };

        // A path without a sidecar is read once a minute, and its alert then waits for 30 s.
        let result =
            poll_until("the alerts", 2 * LIMIT, async || Ok((firing().await? == *expected).then_some(()))).await;
        ensure!(
            result.is_ok(),
            "{job} differs in {:?}",
            Vec::from_iter(firing().await?.symmetric_difference(expected))
        );
    }
    Ok(())
}

async fn check_remedies(shell: &Shell) -> Result<()> {
    let page = std::fs::read_to_string(repository().join(PAGE))?;
    ensure!(page.contains(r#"matchers: [evidence="version", "#), "the page has no route for such alerts");

    let log = shell.one(&format!("kubectl -n kubernetes-vault logs deployment/{NAME}")).await?;
    ensure!(log.contains("run `kubernetes-vault apply FILE --yes`") && log.contains("no-updates"), "{log}");

    let printed = shell.one(&format!("! kubernetes-vault secrets -n {NAMESPACE} -l app=misspelt-label")).await?;
    ensure!(
        printed.contains("vault-approle asks for rotation.typo") && printed.contains("installation.applications"),
        "{printed}"
    );
    Ok(())
}

/// The upgrade is the first step of a restore, and restarts the watcher.
async fn outlasts_deleted_preview(
    bed: &Testbed,
    shell: &Shell,
    prometheus: &Prometheus,
    all: &BTreeSet<String>,
) -> Result<()> {
    let expected = all.iter().filter(|alert| *alert != IN_PREVIEW).cloned().collect();
    shell.one("kubectl delete namespace preview").await?;
    wait_for_alerts(prometheus, &expected).await?;

    let notes = shell.one(&format!("{UPGRADE} --set watcher.refresh=false")).await?;
    ensure!(notes.contains("no longer exist: preview."), "{notes}");

    let address = address(bed).await?;
    prometheus.watcher.lock().clone_from(&address);
    wait_for_metric(&address, &["kubernetesvault_watcher_namespace_visible"], 1.0).await?;
    wait_for_alerts(prometheus, &expected).await
}

/// The sidecar has the default interval, so only the watcher can have caused this restart.
async fn check_one_restart(bed: &Testbed, shell: &Shell) -> Result<()> {
    shell.one(&format!("kubernetes-vault secrets -n {NAMESPACE} -l app=restarts --prove")).await?;

    let sets = list(bed, "/apis/apps/v1/{}/replicasets?labelSelector=app%3Drestarts").await?;
    ensure!(sets.len() == 2, "one change has caused {} rollouts", sets.len() - 1);
    Ok(())
}

async fn check_metrics(address: &str, prometheus: &Prometheus) -> Result<()> {
    let page = get(address, "/metrics").await?.text().await?;
    let mut series = page.lines().filter(|line| !line.starts_with('#'));
    ensure!(series.all(|line| !line.contains('/') && !line.contains("password")), "{page}");

    let dashboard = std::fs::read_to_string(repository().join("charts/kubernetes-vault/monitoring/dashboard.json"))?;
    let dashboard: Value = serde_json::from_str(&dashboard)?;

    // The first panel is the title of their row.
    for (index, rows) in [(1, 12), (2, 4), (3, 2)] {
        let query = dashboard["panels"][index]["targets"][0]["expr"].as_str().context("no query")?;
        let query = query.replace("$watcher", NAME);

        // `Gaps` lets some scrapes fail, and no series exists until the next one.
        let found = poll_until("a scrape", LIMIT, async || {
            let found = prometheus.query(&query).await?;
            Ok((!found.is_empty()).then_some(found))
        });
        let found = found.await?;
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
    wait_for_metric(address, HEALTHY, 9.0).await?;

    bed.control_plane().kill_api_server().await;
    let without_cluster = wait_until_blind(address).await;
    bed.control_plane().start_api_server().await?;
    without_cluster?;
    wait_for_metric(address, HEALTHY, 9.0).await?;

    // The role's other tokens are those of pods without leases.
    shell.one("vault token revoke -mode=path auth/kubernetes-vault-jwt/login").await?;
    let log = format!("kubectl -n kubernetes-vault logs deployment/{NAME}");
    poll_until("a new login", LIMIT, async || {
        let log = shell.one(&log).await.unwrap_or_default();
        Ok(log.split_once("403 Forbidden").is_some_and(|(_, rest)| rest.contains("Vault accepts")).then_some(()))
    })
    .await?;
    wait_for_metric(address, HEALTHY, 9.0).await?;

    let log = shell.one(&log).await?;
    ensure!(log.contains("Vault is sealed") && log.contains("cannot watch the pods") && !log.contains("hvs."), "{log}");
    ensure!(log.matches("serving the watcher's metrics").count() == 1 && super::address(bed).await? == address);
    Ok(())
}

async fn wait_until_blind(address: &str) -> Result<()> {
    wait_for_metric(address, HEALTHY, 0.0).await?;

    ensure!(get(address, "/readyz").await?.status() == 503 && get(address, "/livez").await?.status() == 200);
    ensure!(metric(address, &[r#"state="outdated""#]).await? == 4.0, "a blind watcher has forgotten a fault");
    Ok(())
}
