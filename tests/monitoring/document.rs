//! docs/metrics.md matches the code.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use metric_catalogue::{Description, Label, Section, Values};

use crate::helpers::{descriptions, metrics, path, read};

const FILE: &str = "docs/metrics.md";

/// If set, the page is written instead of compared.
const UPDATE: &str = "KV_WRITE_DOCS";

const HEAD: &str = "<!-- Generated from src/metrics by tests/monitoring/document.rs. -->

# Metrics

Start with `oldest_waiting_pod_seconds`: near 0, no pod waits for a `secret_id`. If it grows, `push_outcomes_total` and
`incidents_total` show the cause. See also [scraping and the dashboard](monitoring.md), and [runbooks](runbooks.md).

- Each replica serves its own `/metrics`. The leader counts the deliveries, so sum counters over all replicas, and take
  the maximum of gauges that describe the Raft group.
- Series with a fixed list of label values start at zero, so that an alert does not miss the first event. Others appear
  with their first event. A response stays under 72 KiB: peers and AppRoles beyond that are counted together.
- A label's values are listed only at the first metric that has the label.
- [The watcher](watcher.md) serves only the metrics of its own section. Its response grows with the number of workloads.
";

const OF_GO: &str = "
## The metrics of the Go version

These keep their types, labels and meanings, which their `HELP` lines describe. Their label `approle` is `unknown` until Vault
has issued a `secret_id` for that AppRole, and beyond about 75 AppRoles.

";

fn title(section: Section) -> &'static str {
    match section {
        Section::Delivery => "Deliveries",
        Section::Vault => "Vault",
        Section::Cluster => "Replicas and ledger",
        Section::Kubernetes => "Kubernetes",
        Section::Certificates => "Certificates",
        Section::Process => "The process",
        Section::Watcher => "The watcher",
    }
}

fn render(descriptions: &[Description]) -> String {
    let mut page = HEAD.to_owned();
    let mut sections: BTreeMap<Section, Vec<&Description>> = BTreeMap::new();
    for one in descriptions.iter().filter(|one| !one.in_go_version) {
        sections.entry(one.section).or_default().push(one);
    }

    for (section, metrics) in sections {
        write!(page, "\n## {}\n\n", title(section)).unwrap();
        let mut explained: Vec<Label> = Vec::new();
        for one in metrics {
            let labels: Vec<String> = one.labels.iter().map(|label| format!(", `{}`", label.name)).collect();
            let values: String =
                one.labels.iter().filter(|label| !explained.contains(label)).map(value_lines).collect();
            writeln!(page, "- `{}` ({}{}): {}{values}", one.name, one.kind, labels.concat(), one.help).unwrap();
            explained.extend(one.labels);
        }
    }

    let of_go = descriptions.iter().filter(|one| one.in_go_version).map(|one| format!("`{}`", one.name));
    format!("{page}{OF_GO}{}.\n", of_go.collect::<Vec<_>>().join(", "))
}

fn value_lines(label: &Label) -> String {
    let line = |what: &str, meaning: &str| format!("\n  - `{what}`: {meaning}");
    match label.values {
        Values::Open(meaning) => line(label.name, meaning),
        Values::Known(values) => {
            values.iter().map(|(value, meaning)| line(&format!("{}={value}", label.name), meaning)).collect()
        }
    }
}

#[test]
fn the_metrics_documentation_matches_the_code() {
    let rendered = render(&descriptions());
    if std::env::var_os(UPDATE).is_some() {
        std::fs::write(path(FILE), &rendered).unwrap();
    }
    // `make generate` wraps the lines afterwards.
    let is_current = read(FILE).split_whitespace().eq(rendered.split_whitespace());
    assert!(is_current, "{FILE} does not match the code; update it with\n\n    make generate\n");
}

// Existing dashboards use these names.
#[test]
fn the_go_versions_metrics_all_exist() {
    let metrics = metrics();
    for (name, kind, label) in [
        ("kubernetes_discovered_nodes_total", "gauge", None),
        ("vault_secret_id_requests_total", "counter", Some("approle")),
        ("vault_secret_id_requests_failures_total", "counter", Some("approle")),
        ("vault_token_renewal_requests_total", "counter", None),
        ("vault_token_renewal_request_failures_total", "counter", None),
        ("vault_certificate_renewal_requests_total", "counter", None),
        ("vault_certificate_renewal_request_failures_total", "counter", None),
        ("raft_leader_changes_seen_total", "counter", None),
        ("raft_nodes_total", "gauge", None),
        ("gossip_nodes_joined_total", "counter", Some("node")),
        ("gossip_nodes_left_total", "counter", Some("node")),
        ("gossip_nodes_failed_total", "counter", Some("node")),
        ("gossip_nodes_reaped_total", "counter", Some("node")),
        ("server_secret_pushes_total", "counter", Some("approle")),
        ("server_secret_push_failures_total", "counter", Some("approle")),
    ] {
        let whole = format!("kubernetesvault_{name}");
        let one = metrics.descriptions().iter().find(|one| one.name == whole).unwrap_or_else(|| panic!("no {whole}"));
        assert_eq!(one.kind.to_string(), kind, "{whole}");
        assert!(one.labels.iter().map(|label| label.name).eq(label), "{whole}: {:?}", one.labels);
        assert!(one.in_go_version, "{whole}");
    }
}
