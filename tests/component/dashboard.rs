//! The panels of the Grafana dashboard, with a real Prometheus server that scrapes a controller.

use anyhow::{Context as _, Result, ensure};
use reqwest::StatusCode;
use serde_json::Value;
use support::paths::repository;
use support::simulated_init_container::Reaction;
use testbed::poll_until;
use tokio::process::Command;
use url::Url;

use crate::helpers::controller::Controller;
use crate::helpers::pods::Pod;
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: each_panel_of_the_dashboard_has_data,
}

/// Metrics that a single replica without TLS and without an incident does not have.
const ABSENT: [&str; 11] = [
    "certificate_expiry",
    "gossip_nodes",
    "incidents_total",
    "most_behind",
    "tls_reload",
    "secret_id_failures_total",
    "requests_failures_total",
    "push_failures_total",
    "refused_total",
    "reporting_pods",
    "kubernetesvault_restarts_total",
];

async fn each_panel_of_the_dashboard_has_data(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "dashboard").await?;
    let folder = tempfile::tempdir()?;

    let config = format!(
        "global: {{scrape_interval: 500ms}}\nscrape_configs:\n- job_name: kubernetes-vault\n  static_configs:\n  \
         - {{targets: ['{}'], labels: {{namespace: {namespace}}}}}\n",
        controller.local.metrics_address
    );
    let path = folder.path().join("prometheus.yml");
    std::fs::write(&path, config)?;

    let address = format!("{}:9090", suite.address());
    let _prometheus = Command::new("prometheus")
        .arg(format!("--config.file={}", path.display()))
        .arg(format!("--storage.tsdb.path={}", folder.path().join("data").display()))
        .arg(format!("--web.listen-address={address}"))
        .arg("--log.level=error")
        .kill_on_drop(true)
        .spawn()
        .context("cannot start prometheus; scripts/prerequisites installs it")?;

    let (_, receiver) = Pod::running(suite, &namespace, "served", &[Reaction::Accepts]).await?;
    receiver.wait_for(1).await?;

    let queries = queries()?;
    ensure!(queries.len() > 40, "only {} queries were found", queries.len());
    let http = reqwest::Client::builder().no_proxy().build()?;
    let url = format!("http://{address}/api/v1/query");
    for (panel, query) in queries {
        let last = std::cell::RefCell::new(String::new());
        let query_url = Url::parse_with_params(&url, [("query", &query)])?;
        let has_data = || async {
            let Ok(response) = http.get(query_url.clone()).send().await else { return Ok(None) };
            // Prometheus listens before it can answer.
            if response.status() == StatusCode::SERVICE_UNAVAILABLE {
                return Ok(None);
            }
            let answer: Value = response.json().await?;
            ensure!(answer["status"] == "success", "{panel}: {query}: {answer}");
            last.replace(answer.to_string());
            Ok(answer["data"]["result"].as_array().filter(|result| !result.is_empty()).map(|_| ()))
        };
        let found = poll_until("data", LIMIT, has_data).await;
        found.with_context(|| format!("{panel}: {query}: {}", last.borrow()))?;
    }
    Ok(())
}

/// The title and the query of each panel, with Grafana's variables replaced.
fn queries() -> Result<Vec<(String, String)>> {
    let path = repository().join("charts/kubernetes-vault/monitoring/dashboard.json");
    let dashboard: Value = serde_json::from_str(&std::fs::read_to_string(path)?)?;
    let mut queries = Vec::new();
    for panel in dashboard["panels"].as_array().context("no panels")? {
        for target in panel["targets"].as_array().into_iter().flatten() {
            let query = target["expr"].as_str().context("no expr")?;
            // Filters that hide zero.
            let query = query.strip_suffix(" > 0").or_else(|| query.strip_suffix(" == 1")).unwrap_or(query);
            // The case `watcher_alerts_name_each_bad_workload` has the panels of the watcher.
            if query.contains("$watcher") || ABSENT.iter().any(|metric| query.contains(metric)) {
                continue;
            }

            let replaced = [("$__rate_interval", "1m"), ("$__range", "1h"), ("$job", ".*"), ("$namespace", ".*")]
                .iter()
                .fold(query.to_owned(), |query, (variable, value)| query.replace(variable, value));
            queries.push((panel["title"].to_string(), replaced));
        }
    }

    Ok(queries)
}
