//! A ServiceMonitor, alerts and a dashboard, for the Prometheus operator and Grafana.
//!
//! Alerts and dashboard are compiled in from `deploy/monitoring`. The operator's kinds are defined here, because its
//! library would add a second version of many dependencies.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use serde::{Deserialize, Serialize};

use super::builders::{labelled, labels, selector};
use super::document::Document;
use super::settings::{NAME, Settings};

const DASHBOARD: &str = include_str!("../../../deploy/monitoring/dashboard.json");
const RULES: &str = include_str!("../../../deploy/monitoring/rules.yaml");
const DASHBOARD_FILE: &str = "dashboard.json";
/// Grafana's sidecar writes the keys of all ConfigMaps into one directory, so the key must be unique.
const DASHBOARD_KEY: &str = "kubernetes-vault.json";
const DASHBOARD_NAME: &str = "kubernetes-vault-dashboard";
const API: &str = "monitoring.coreos.com/v1";
/// Also the name of the file when it is a patch.
pub(super) const MONITOR_FILE: &str = "service-monitor.yaml";
/// The default label of Grafana's sidecar.
const DASHBOARD_LABEL: (&str, &str) = ("grafana_dashboard", "1");
/// The Secret with Prometheus' client certificate, in the documented case.
pub(super) const SCRAPER_SECRET: &str = "kubernetes-vault-scraper";

/// A ConfigMap that Kustomize generates from a file.
#[derive(Serialize)]
pub(super) struct Generated {
    name: &'static str,
    files: [String; 1],
    options: GeneratorOptions,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct GeneratorOptions {
    disable_name_suffix_hash: bool,
    labels: BTreeMap<&'static str, &'static str>,
}

impl Generated {
    /// Without a hash in the name, and with one label.
    pub(super) fn new(name: &'static str, file: String, label: (&'static str, &'static str)) -> Self {
        let options = GeneratorOptions { disable_name_suffix_hash: true, labels: BTreeMap::from([label]) };
        Self { name, files: [file], options }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Object<S> {
    api_version: &'static str,
    kind: &'static str,
    metadata: ObjectMeta,
    spec: S,
}

#[derive(Serialize)]
struct ServiceMonitor {
    selector: LabelSelector,
    endpoints: Vec<Endpoint>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Endpoint {
    port: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    scheme: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tls_config: Option<TlsConfig>,
    relabelings: Vec<Relabeling>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TlsConfig {
    server_name: &'static str,
    ca: SecretOrConfigMap,
    cert: SecretOrConfigMap,
    key_secret: Key,
}

#[derive(Serialize)]
struct SecretOrConfigMap {
    secret: Key,
}

#[derive(Serialize)]
struct Key {
    name: String,
    key: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Relabeling {
    source_labels: [&'static str; 1],
    target_label: &'static str,
}

/// A Prometheus rules file, which is also the spec of a `PrometheusRule`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rules {
    groups: Vec<Group>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Group {
    name: String,
    rules: Vec<Rule>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule {
    alert: String,
    expr: String,
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pending: Option<String>,
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
}

pub(super) fn service_monitor(settings: &Settings) -> Document {
    let key = |key| Key { name: settings.tls_secret.clone().unwrap_or_default(), key };
    let tls = settings.tls_secret.is_some().then(|| TlsConfig {
        server_name: NAME,
        ca: SecretOrConfigMap { secret: key("ca.crt") },
        cert: SecretOrConfigMap { secret: key("tls.crt") },
        key_secret: key("tls.key"),
    });
    let endpoint = Endpoint {
        port: "metrics",
        scheme: tls.as_ref().map(|_| "https"),
        tls_config: tls,
        relabelings: vec![Relabeling { source_labels: ["__meta_kubernetes_pod_name"], target_label: "instance" }],
    };
    let monitor = Object {
        api_version: API,
        kind: "ServiceMonitor",
        metadata: labelled(&settings.namespace, NAME),
        spec: ServiceMonitor { selector: selector(labels(NAME)), endpoints: vec![endpoint] },
    };
    let document = Document::new(MONITOR_FILE, &monitor)
        .head(
            "Each replica has a metrics page of its own, so all pods behind the headless service are scraped. If your \
             Prometheus selects monitors by a label, such as release, add it in an overlay.",
        )
        .note("/spec/endpoints/0/relabelings", "The dashboard names replicas by their pods.");
    if settings.tls_secret.is_none() {
        return document;
    }
    document
        .note(
            "/spec/endpoints/0/tlsConfig",
            "Prometheus' own certificate, its key, and the CA of the metrics page, in one Secret.",
        )
        .note("/spec/endpoints/0/tlsConfig/serverName", "The name in the certificate of each replica: the service's.")
}

pub(super) fn rules(settings: &Settings) -> Document {
    let rules: Rules = serde_yaml::from_str(RULES).expect("a test reads the rules that are compiled in");
    let rule =
        Object { api_version: API, kind: "PrometheusRule", metadata: labelled(&settings.namespace, NAME), spec: rules };
    Document::new("prometheus-rule.yaml", &rule).head(
        "The alerts of rules.yaml, which has the reasons for their thresholds. docs/runbooks.md says what to do. \
         runbook_url is a path in this repository: prefix it with the address at which your operators read it.",
    )
}

/// The dashboard in a ConfigMap, for output without Kustomize.
pub(super) fn dashboard(settings: &Settings) -> Document {
    let mut metadata = labelled(&settings.namespace, DASHBOARD_NAME);
    metadata.labels = Some(BTreeMap::from([(DASHBOARD_LABEL.0.to_owned(), DASHBOARD_LABEL.1.to_owned())]));
    let map = ConfigMap {
        metadata,
        data: Some(BTreeMap::from([(DASHBOARD_KEY.to_owned(), DASHBOARD.to_owned())])),
        ..ConfigMap::default()
    };
    Document::new("dashboard.yaml", &map).head("Grafana's sidecar loads ConfigMaps with this label.")
}

/// The dashboard as a file, from which Kustomize generates the ConfigMap.
pub(super) fn generated_dashboard() -> (Generated, (&'static str, &'static str)) {
    let generated = Generated::new(DASHBOARD_NAME, format!("{DASHBOARD_KEY}={DASHBOARD_FILE}"), DASHBOARD_LABEL);
    (generated, (DASHBOARD_FILE, DASHBOARD))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_alerts_are_copied_completely() {
        let own: serde_yaml::Value = serde_yaml::from_str(RULES).unwrap();
        let read: Rules = serde_yaml::from_str(RULES).unwrap();
        assert_eq!(serde_yaml::to_value(&read).unwrap(), own);
        assert!(read.groups.iter().map(|group| group.rules.len()).sum::<usize>() > 10);
    }
}
