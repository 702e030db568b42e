//! A real Prometheus scrapes an installation with the settings of `examples/prometheus.yml`.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use support::ports;
use testbed::{Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::pages::page;
use crate::helpers::shell::Shell;

const REPLICAS: usize = 3;

/// The shell's directory must have the certificate of the page on monitoring.
pub(crate) async fn with_the_example(bed: &Testbed, shell: &Shell) -> Result<()> {
    let directory = shell.one("cp deploy/monitoring/rules.yaml . && printf %s $PWD").await?;
    let example = page("examples/prometheus.yml")?.replace("/etc/prometheus/kubernetes-vault", &directory);
    let mut config: Value = serde_yaml::from_str(&example)?;
    config["global"] = json!({"scrape_interval": "1s"});

    // Debian's Prometheus has no discovery for Kubernetes.
    let targets = discover(bed).await?;
    for job in config["scrape_configs"].as_array_mut().context("no jobs")? {
        job.as_object_mut().and_then(|job| job.remove("kubernetes_sd_configs")).context("no discovery")?;
        job["static_configs"] = json!(targets);
    }

    let config = file(bed, "example.json", &config.to_string())?;
    let address = format!("127.0.0.1:{}", ports::unused());
    let start = format!("prometheus --config.file={config} --web.listen-address={address} --storage.tsdb.path=series");
    let prometheus = shell.start(&start)?;

    let query = format!("promtool query instant http://{address} 'kubernetesvault_build_info and on (instance) up'");
    let scraped = poll_until("scrape of each replica", LIMIT, async || {
        let series = shell.one(&query).await.unwrap_or_default();
        Ok((series.matches(r#"instance="kubernetes-vault-"#).count() == REPLICAS).then_some(()))
    })
    .await;

    let log = prometheus.terminate().await?.printed();
    scraped.context(log)
}

/// Returns each port of each endpoint, with the labels that the role `endpointslice` would give it.
async fn discover(bed: &Testbed) -> Result<Vec<Value>> {
    let slices = bed.kubectl(&["-n", "kubernetes-vault", "get", "endpointslices", "-o=json"]).await?;
    let slices: Value = serde_json::from_str(&slices)?;
    let mut targets = Vec::new();

    for slice in slices["items"].as_array().context("no EndpointSlices")? {
        for endpoint in slice["endpoints"].as_array().into_iter().flatten() {
            let address = endpoint["addresses"][0].as_str().context("no address")?;

            for port in slice["ports"].as_array().into_iter().flatten() {
                let labels = json!({
                    "__meta_kubernetes_namespace": slice["metadata"]["namespace"],
                    "__meta_kubernetes_service_name": slice["metadata"]["labels"]["kubernetes.io/service-name"],
                    "__meta_kubernetes_endpointslice_port_name": port["name"],
                    "__meta_kubernetes_pod_name": endpoint["targetRef"]["name"],
                });
                targets.push(json!({"targets": [format!("{address}:{}", port["port"])], "labels": labels}));
            }
        }
    }
    Ok(targets)
}
