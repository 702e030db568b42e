//! The chart's watcher: its objects, its permissions, its alerts and its refreshes.

mod alerts;
mod gaps;
mod guard;
mod objects;
mod prometheus;
mod refresh;
mod situations;
mod unwritten;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::pages::{replaced, steps};
use crate::helpers::shell::Shell;
use crate::rotation::{NAMESPACE, STAY, template, workload};

const PAGE: &str = "docs/watcher.md";
const NAME: &str = "kubernetes-vault-watcher";

testbed::cases! {
    #[pages(PAGE)]
    #[slow] Cluster: watcher_alerts_name_each_bad_workload = alerts::name_each_workload,
    #[pages(PAGE)]
    #[slow] Cluster: watcher_refreshes_exactly_the_old_sidecars = refresh::exactly_once,
    #[pages(PAGE)]
    #[slow] Cluster: unwritten_value_alerts_and_restarts_nothing = unwritten::stops_the_restart,
    ApiServer: watcher_may_change_only_the_annotation = guard::holds,
    NoServer: watcher_shares_nothing_with_the_controller = objects::are_its_own,
    NoServer: watcher_values_get_one_clear_line = objects::bad_values,
}

/// Follows the page for an existing installation.
async fn install(shell: &Shell) -> Result<()> {
    let commands = [replaced(steps(PAGE, "install")?, "shop", NAMESPACE)?, steps(PAGE, "refresh")?].concat();

    // One case has no controller, and the file has all values.
    shell.all(&commands).await.map(drop)
}

/// Returns the address of the watcher's pod, once a rollout has left only one.
pub(crate) async fn address(bed: &Testbed) -> Result<String> {
    let selector = format!("--selector=app.kubernetes.io/name={NAME}");
    let get = ["-n", "kubernetes-vault", "get", "pods", &selector, "-o=jsonpath={.items[*].status.podIP}"];

    poll_until("one watcher", LIMIT, async || {
        let ip = bed.kubectl(&get).await?;
        Ok((!ip.is_empty() && !ip.contains(' ')).then(|| format!("{ip}:9090")))
    })
    .await
}

async fn get(address: &str, path: &str) -> Result<reqwest::Response> {
    Ok(reqwest::Client::builder().no_proxy().build()?.get(format!("http://{address}{path}")).send().await?)
}

/// Returns the sum of the series whose lines have all these texts.
async fn metric(address: &str, texts: &[&str]) -> Result<f64> {
    let page = get(address, "/metrics").await?.text().await?;
    let mut sum = 0.0;

    let has_all = |line: &str| texts.iter().all(|text| text.split('|').any(|choice| line.contains(choice)));
    for line in page.lines().filter(|line| !line.starts_with('#') && has_all(line)) {
        sum += line.rsplit(' ').next().context("no value")?.parse::<f64>()?;
    }
    Ok(sum)
}

pub(crate) async fn wait_for_metric(address: &str, texts: &[&str], expected: f64) -> Result<()> {
    let has_it = async || Ok((metric(address, texts).await? == expected).then_some(()));
    let result = poll_until("a metric", LIMIT, has_it).await;

    ensure!(result.is_ok(), "{texts:?} is not {expected}:\n{}", get(address, "/metrics").await?.text().await?);
    Ok(())
}

/// A Deployment whose variable has this reference. The names of the annotations lack our prefix.
fn deployment(name: &str, login: &str, reference: &str, annotations: &[(&str, &str)]) -> Value {
    let mut template = template(name, login, &STAY);

    template["spec"]["containers"][0]["env"] = json!([{"name": "PASSWORD", "value": format!("vault:{reference}")}]);
    template["metadata"]["annotations"] =
        annotations.iter().map(|(name, value)| (format!("pod.boostport.com/vault-{name}"), *value)).collect();
    workload("Deployment", &template, json!({}))
}
