//! The watcher with 100 real sidecars: the time of a change, and the requests to Vault. `verdicts.rs` has its memory.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::programs;
use support::shell::Shell;
use testbed::{Testbed, VaultOptions, poll_until};
use tokio::time::{sleep, sleep_until};

use crate::helpers::report::{Report, Target, quantile};

const PODS: usize = 100;
const CHANGES: u32 = 5;
/// The target is for changes that are 15 s apart or more. The fraction moves each change within the watcher's round.
const CHANGE_INTERVAL: Duration = Duration::from_millis(16_200);
/// The sidecars' default interval.
const QUIET: Duration = Duration::from_secs(300);
/// Three rounds of the pods that read every ten seconds.
const POLLING: Duration = Duration::from_secs(30);
/// For the start of all pods on two cores.
const LIMIT: Duration = Duration::from_secs(600);

const INSTALL: &str = r#"kubectl create namespace shop &&
    kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret --file values.yaml --yes --no-controller &&
    echo 'watcher: {enabled: true, namespaces: [shop], refresh: true}' | add-values values.yaml &&
    kubernetes-vault apply values.yaml --yes && vault kv put secret/shop/default password=1 &&
    helm install kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --create-namespace --values values.yaml &&
    kubectl -n kubernetes-vault rollout status deployment/kubernetes-vault-watcher"#;

struct Run<'a> {
    bed: &'a Testbed,
    shell: Shell,
    audit_log: PathBuf,
}

pub(crate) async fn measure(report: &mut Report) -> Result<()> {
    report.say("the watcher, with real sidecars");
    let vault = VaultOptions { tls: true, lasting: false };
    let bed = Box::pin(programs::testbed_with_images()?.nodes(3).vault(vault).start()).await?;

    let run = Run { bed: &bed, shell: Shell::new(&bed, true)?, audit_log: bed.directory().join("vault-audit.json") };
    let measured = run.measure(report).await;
    bed.stop().await;
    measured
}

impl Run<'_> {
    async fn measure(&self, report: &mut Report) -> Result<()> {
        self.shell.one(INSTALL).await?;
        self.shell.one(&format!("vault audit enable file file_path={}", self.audit_log.display())).await?;

        let pods = self.start_pods(None).await?;
        let mut seconds = Vec::new();
        for version in 2..2 + CHANGES {
            let begin = Instant::now();
            self.change(version, &pods).await?;
            seconds.push(begin.elapsed().as_secs_f64());
            sleep_until((begin + CHANGE_INTERVAL).into()).await;
        }
        report.row("watcher_change_max_s", quantile(&mut seconds, 1.0)?, "s", Target::AtMost(15.0), "-");
        report.note(format!(
            "watcher: a change reaches {PODS} pods after {:.1} s in the median",
            quantile(&mut seconds, 0.5)?
        ));

        let (with_watcher, of_watcher) = self.requests_per_minute(QUIET).await?;
        report.row("watcher_requests_per_minute", of_watcher, "", Target::AtMost(15.0), "-");

        self.shell.one("kubectl -n kubernetes-vault scale deployment/kubernetes-vault-watcher --replicas=0").await?;
        self.start_pods(Some("10s")).await?;
        let (polling, _) = self.requests_per_minute(POLLING).await?;
        report.row("watcher_requests_share", with_watcher / polling, "", Target::AtMost(0.125), "-");
        report.note(format!(
            "watcher: {with_watcher:.0} requests a minute with it, and {polling:.0} with reads every 10 s"
        ));
        Ok(())
    }

    /// Replaces all pods, and returns their names once each sidecar runs.
    async fn start_pods(&self, interval: Option<&str>) -> Result<Vec<String>> {
        let path = self.bed.directory().join("web.json");
        std::fs::write(&path, deployment(interval).to_string())?;
        self.shell.one(&format!("kubectl -n shop apply -f {}", path.display())).await?;

        let wanted = json!(interval);
        poll_until("the pods", LIMIT, async || {
            sleep(Duration::from_secs(2)).await;
            let list: Value =
                serde_json::from_str(&self.bed.kubectl(&["-n", "shop", "get", "pods", "-o=json"]).await?)?;
            let pods = list["items"].as_array().cloned().unwrap_or_default();

            let is_ready = |pod: &Value| {
                pod["status"]["containerStatuses"][0]["ready"] == true
                    && pod["metadata"]["annotations"]["pod.boostport.com/vault-refresh-interval"] == wanted
            };
            let names = pods.iter().filter_map(|pod| pod["metadata"]["name"].as_str().map(str::to_owned));
            Ok((pods.len() == PODS && pods.iter().all(is_ready)).then(|| names.collect()))
        })
        .await
    }

    /// Returns when each sidecar has written the new file.
    async fn change(&self, version: u32, pods: &[String]) -> Result<()> {
        self.bed.vault()?.write_secret("shop/default", &json!({"password": version.to_string()})).await?;

        let line = format!("Updated the files of secret/shop/default to version {version}.");
        for pod in pods {
            let has_it = async || Ok(self.bed.logs("shop", pod, "vault-keep")?.contains(&line).then_some(()));
            poll_until("the new file", LIMIT, has_it).await?;
        }
        Ok(())
    }

    /// Returns those of all clients, and those of the watcher.
    async fn requests_per_minute(&self, window: Duration) -> Result<(f64, f64)> {
        let before = std::fs::read_to_string(&self.audit_log)?.len();
        sleep(window).await;

        let log = std::fs::read_to_string(&self.audit_log)?;
        let requests = Vec::from_iter(log[before..].lines().filter(|line| line.contains(r#""type":"request""#)));
        let of_watcher = requests.iter().filter(|line| line.contains("kubernetes-vault-watcher")).count();
        ensure!(!requests.is_empty(), "Vault's audit log has no request");

        let minutes = window.as_secs_f64() / 60.0;
        Ok((requests.len() as f64 / minutes, of_watcher as f64 / minutes))
    }
}

fn deployment(interval: Option<&str>) -> Value {
    let mut annotations = json!({"pod.boostport.com/vault-keep": "true", "pod.boostport.com/vault-secret-files": "a=secret/shop/default#password"});
    if let Some(interval) = interval {
        annotations["pod.boostport.com/vault-refresh-interval"] = json!(interval);
    }

    let app = json!({"name": "app", "image": "busybox", "command": ["sh", "-c", "trap exit TERM; sleep 3600 & wait"]});
    let labels = json!({"app": "web", "pod.boostport.com/vault-role": "applications"});
    let template = json!({"metadata": {"labels": labels, "annotations": annotations}, "spec": {"containers": [app]}});

    json!({
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "web"},
        "spec": {"replicas": PODS, "strategy": {"type": "Recreate"}, "selector": {"matchLabels": {"app": "web"}}, "template": template},
    })
}
