//! A real Prometheus with the chart's ServiceMonitor and alerts. Each minute of an alert's wait takes a second.
//!
//! It scrapes the watcher twice, and does not honour its labels the second time, like the monitoring of OpenShift.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use parking_lot::Mutex;
use serde_json::{Value, json};
use support::ports;
use support::process::Process;
use testbed::{Signal, Testbed, poll_until};
use tokio::process::Command;

use super::gaps::Gaps;
use super::{NAME, get};
use crate::chart::values::objects;
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::helm::MONITORING;

pub(super) const JOBS: [&str; 2] = [NAME, "not-honoured"];

pub(super) struct Prometheus {
    pub(super) watcher: Arc<Mutex<String>>,
    _gaps: [Gaps; 2],
    address: String,
    process: Process,
}

impl Prometheus {
    /// Debian's Prometheus has no discovery for Kubernetes, so the target has the labels that the operator would add.
    pub(super) async fn start(bed: &Testbed, target: &str) -> Result<Self> {
        let all = objects(&[MONITORING, "--set=watcher.enabled=true,watcher.namespaces=a,vault.addr=https://a"])?;
        let spec = |kind: &str| {
            let found = all.iter().find(|object| object["kind"] == kind && object["metadata"]["name"] == NAME);
            found.map(|object| object["spec"].clone()).with_context(|| format!("no {kind}"))
        };

        let rules = file(bed, "watcher-rules.json", "{}")?;
        let watcher = Arc::new(Mutex::new(target.to_owned()));
        let gaps = [Gaps::start(&watcher).await?, Gaps::start(&watcher).await?];
        let honours = spec("ServiceMonitor")?["endpoints"][0]["honorLabels"] == true;

        let scrapes = [0, 1].map(|index| {
            let target = json!({"targets": [gaps[index].address], "labels": {"namespace": "kubernetes-vault"}});
            json!({"job_name": JOBS[index], "honor_labels": honours && index == 0, "static_configs": [target]})
        });
        let global = json!({"scrape_interval": "1s", "evaluation_interval": "1s"});
        let config = json!({"global": global, "rule_files": [rules], "scrape_configs": scrapes});

        let address = format!("127.0.0.1:{}", ports::unused());
        let mut command = Command::new("prometheus");
        command.arg(format!("--config.file={}", file(bed, "prometheus.json", &config.to_string())?));
        command.arg(format!("--storage.tsdb.path={}", bed.directory().join("watcher-prometheus").display()));
        command.arg(format!("--web.listen-address={address}"));
        let mut process = Process::start(command)?;

        let is_ready = async || get(&address, "/-/ready").await.is_ok_and(|reply| reply.status().is_success());
        process.wait_until("Prometheus", LIMIT, is_ready).await?;
        let this = Self { watcher, _gaps: gaps, address, process };

        // The first scrape comes after five seconds, which is as long as the shortened wait for an absent watcher.
        poll_until("the first scrape", LIMIT, async || Ok(this.query("up == 1").await?.pop())).await?;
        std::fs::write(rules, with_short_waits(spec("PrometheusRule")?)?.to_string())?;
        this.process.signal(Signal::HUP)?;

        Ok(this)
    }

    /// Returns the labels of each series.
    pub(super) async fn query(&self, query: &str) -> Result<Vec<Value>> {
        let query: String = url::form_urlencoded::byte_serialize(query.as_bytes()).collect();
        let answer: Value = get(&self.address, &format!("/api/v1/query?query={query}")).await?.json().await?;
        ensure!(answer["status"] == "success", "{answer}");

        Ok(answer["data"]["result"].as_array().into_iter().flatten().map(|series| series["metric"].clone()).collect())
    }

    /// Returns each alert of the query as `NAMESPACE/WORKLOAD ALERT`, with the labels by which a route can set it apart.
    pub(super) async fn alerts(&self, query: &str) -> Result<BTreeSet<String>> {
        let mut alerts = BTreeSet::new();

        for labels in self.query(query).await? {
            let [workload, alert] = ["workload", "alertname"].map(|name| labels[name].as_str().unwrap_or_default());
            let mut text = format!("{}/{workload} {}", namespace(&labels), alert.trim_start_matches("KubernetesVault"));

            for name in ["evidence", "mount", "watched_namespace"] {
                text.extend(labels.get(name).map(|value| format!(" {name}={value}")));
            }
            alerts.insert(text);
        }
        Ok(alerts)
    }

    pub(super) async fn check_descriptions(&self) -> Result<()> {
        let answer: Value = get(&self.address, "/api/v1/alerts").await?.json().await?;

        for alert in answer["data"]["alerts"].as_array().context("no alerts")? {
            let labels = &alert["labels"];
            let place = format!("{} in {} ", labels["workload"].as_str().unwrap_or_default(), namespace(labels));
            ensure!(alert["annotations"]["description"].to_string().contains(&place), "{alert}");
        }
        Ok(())
    }
}

fn namespace(labels: &Value) -> &str {
    labels["exported_namespace"].as_str().or(labels["namespace"].as_str()).unwrap_or_default()
}

fn with_short_waits(mut rules: Value) -> Result<Value> {
    let groups = rules["groups"].as_array_mut().context("no groups")?;

    for rule in groups.iter_mut().filter_map(|group| group["rules"].as_array_mut()).flatten() {
        let expression = rule["expr"].as_str().context("no expression")?;
        rule["expr"] = json!(expression.replace("[5m]", "[5s]").replace("offset 12m", "offset 12s"));

        for name in ["for", "keep_firing_for"] {
            if let Some(wait) = rule[name].as_str() {
                rule[name] = json!(wait.replace('m', "s").replace('h', "m"));
            }
        }
    }
    Ok(rules)
}
