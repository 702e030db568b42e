//! docs/metrics.md matches the code.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use kubernetes_vault::metrics::catalogue::{Description, Label, Section, Values};

use super::page::metrics;
use super::tool::{path, read};

const FILE: &str = "docs/metrics.md";

/// If set, the page is written instead of compared.
const UPDATE: &str = "KV_WRITE_DOCS";

const HEAD: &str = "# Metrics

Generated from the code. To update: `KV_WRITE_DOCS=1 scripts/cargo test --workspace --test monitoring`.

Each replica serves its own `/metrics`. The leader counts the deliveries, so sum counters over all replicas, and take
the maximum of gauges that describe the cluster. Scraping, dashboard and alerts:
[operations.md](operations.md#monitoring). What to do when an alert fires: [runbooks.md](runbooks.md).

**Go** marks metrics that the Go version has, too, with the same name, type, labels and meaning.

Series with a fixed list of label values start at zero, so that an alert does not miss the first event. Others appear
with their first event. A page stays under 64 KiB: peers and AppRoles beyond that are counted together.
";

fn title(section: Section) -> (&'static str, &'static str) {
    match section {
        Section::Delivery => (
            "Are secrets delivered?",
            "Start with `oldest_waiting_pod_seconds`: near 0 on any replica, all is well. If it grows, \
             `push_outcomes_total`, `incidents_total` and the sections below show the cause.",
        ),
        Section::Vault => ("Vault", "Requests for `secret_id`s, and the controller's token."),
        Section::Cluster => ("Replicas and ledger", "Who leads, who is missing, and how full the ledger is."),
        Section::Kubernetes => ("Kubernetes", "The watch on pods, and the Events on them."),
        Section::Certificates => ("Certificates", "When they expire, and whether new ones could be loaded."),
        Section::Process => ("The process", "Version, storage, CPU and memory."),
    }
}

fn render(descriptions: &[Description]) -> String {
    let mut page = HEAD.to_owned();
    let mut sections: BTreeMap<Section, Vec<&Description>> = BTreeMap::new();
    for one in descriptions {
        sections.entry(one.section).or_default().push(one);
    }
    for (section, metrics) in sections {
        let (heading, words) = title(section);
        write!(page, "\n## {heading}\n\n{words}\n\n| metric | type | labels | meaning |\n|---|---|---|---|\n").unwrap();
        for one in &metrics {
            let labels: Vec<String> = one.labels.iter().map(|label| format!("`{}`", label.name)).collect();
            let go = if one.in_go_version { " **Go**" } else { "" };
            writeln!(page, "| `{}` | {} | {} | {}{go} |", one.name, one.kind, labels.join(", "), one.help).unwrap();
        }
        page.push_str("\n| label | of | value | meaning |\n|---|---|---|---|\n");
        for (label, of) in labels(&metrics) {
            let names: Vec<String> =
                of.iter().map(|name| format!("`{}`", name.trim_start_matches("kubernetesvault_"))).collect();
            let mut start = format!("| `{}` | {} |", label.name, names.join(", "));
            match label.values {
                Values::Open(meaning) => writeln!(page, "{start} | {meaning} |").unwrap(),
                Values::Known(values) => {
                    for (value, meaning) in values {
                        writeln!(page, "{start} `{value}` | {meaning} |").unwrap();
                        start = "| | |".to_owned();
                    }
                }
            }
        }
    }
    page
}

/// The labels of `metrics` in order of first use, each with the metrics that have it.
fn labels<'a>(metrics: &[&'a Description]) -> Vec<(Label, Vec<&'a str>)> {
    let mut found: Vec<(Label, Vec<&str>)> = Vec::new();
    for one in metrics {
        for label in one.labels {
            match found.iter_mut().find(|(known, _)| known == label) {
                Some((_, of)) => of.push(&one.name),
                None => found.push((*label, vec![&one.name])),
            }
        }
    }
    found
}

#[test]
fn the_metrics_documentation_matches_the_code() {
    let rendered = render(metrics().descriptions());
    if std::env::var_os(UPDATE).is_some() {
        std::fs::write(path(FILE), &rendered).unwrap();
    }
    assert!(
        read(FILE) == rendered,
        "{FILE} does not match the code; update it with\n\n    {UPDATE}=1 scripts/cargo test --test monitoring\n"
    );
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
