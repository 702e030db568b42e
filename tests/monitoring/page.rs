//! Checks the metrics page with Prometheus' linter.

use std::collections::BTreeSet;
use std::time::Duration;

use delivery::ports::DeliveryMetrics as _;
use domain::delivery::Answer;
use domain::ids::RoleName;
use domain::report::Counts;
use domain::vault_error::VaultError;
use kubernetes_vault::metrics::{Metrics, RaftSample, Sample, StorageSpace, TlsUse};
use tls::x509::Validity;
use vault::Meter as _;
use watcher::WatcherMetrics;
use watcher::{Name, PodState, Snapshot, Workload};

use crate::helpers::{metrics, promtool};

/// Names of the Go version that promtool complains about. Existing dashboards use them, so they stay.
const EXCEPTED: [(&str, &str); 2] = [
    ("kubernetesvault_kubernetes_discovered_nodes_total", "non-counter metrics should not have \"_total\" suffix"),
    ("kubernetesvault_raft_nodes_total", "non-counter metrics should not have \"_total\" suffix"),
];

/// A page on which every metric has a series.
fn full_page(metrics: &Metrics) -> String {
    let role = RoleName::parse("web").unwrap();
    metrics.secret_id_requested(&role, None);
    metrics.secret_id_requested(&role, Some(&VaultError::Sealed));
    metrics.pushed(&role, &Answer::incomplete("reset"));
    metrics.delivered(Duration::from_millis(20));

    for event in ["joined", "left", "failed", "reaped"] {
        metrics.gossip_changed(event, "10.0.0.7");
    }

    for used in TlsUse::ALL {
        metrics.certificate_expires(used, Some(Validity { not_before: 1_700_000_000, not_after: 1_800_000_000 }));
    }

    metrics.reports_changed(&[(("shop".into(), Some(role)), Counts { failing: 1, ..Counts::default() })].into(), 0);
    metrics.token_granted(3_600, 3_600);
    metrics.set_storage_space(Some(StorageSpace { used: 1, free: 1 }));

    let raft = RaftSample {
        cluster: "0123456789abcdef".into(),
        reachable: Some(3),
        most_behind: Some(0),
        ..RaftSample::default()
    };

    let other_secrets = [("10.0.0.7".to_owned(), 1)].into();
    String::from_utf8(metrics.encode(&Sample { raft: Some(raft), other_secrets, ..Sample::default() })).unwrap()
}

#[test]
fn promtool_accepts_all_but_the_go_versions_names() {
    let metrics = metrics();
    let page = full_page(&metrics);
    for metric in metrics.descriptions() {
        assert!(page.contains(&format!("# TYPE {} {}\n", metric.name, metric.kind)), "{} is not on it", metric.name);
    }

    let (_, output) = promtool(&["check", "metrics"], page.as_bytes());
    let found: BTreeSet<&str> = output.lines().filter(|line| !line.trim().is_empty()).collect();
    let excepted: Vec<String> = EXCEPTED.iter().map(|(name, lint)| format!("{name} {lint}")).collect();
    assert_eq!(found, excepted.iter().map(String::as_str).collect());
}

#[test]
fn watcher_has_its_own_names_and_forgets_workloads() {
    let watcher = WatcherMetrics::new().unwrap();
    let name = Name { namespace: "shop".into(), kind: "A\"\n".into(), name: "web".into() };
    let workload = Workload {
        pods: [(PodState::Outdated, 2)].into(),
        expiry_seconds: Some(1),
        has_expiry_in_lasting_pod: false,
        certificate_expiry_seconds: Some(2),
        other_version_pods: 1,
        denied_pods: [("kv".to_owned(), 1)].into(),
    };

    let page = watcher.encode(&Snapshot {
        workloads: vec![(name, workload)],
        visible_namespaces: [("blog".to_owned(), true)].into(),
        ..Snapshot::default()
    });
    assert_eq!(promtool(&["check", "metrics"], &page), (true, String::new()));

    let page = String::from_utf8(page).unwrap();
    assert!(page.contains(r#"namespace="shop",state="outdated",workload="web"} 2"#), "{page}");
    for metric in watcher.descriptions() {
        assert!(page.contains(&metric.name) && metrics().descriptions().iter().all(|other| other.name != metric.name));
    }

    assert!(!String::from_utf8(watcher.encode(&Snapshot::default())).unwrap().contains("shop"));
}

#[test]
fn promtool_finds_a_bad_name() {
    let page = b"# HELP things Things.\n# TYPE things counter\nthings 1\n";
    let (accepted, output) = promtool(&["check", "metrics"], page);
    assert!(!accepted && output.contains("should have \"_total\" suffix"), "{output}");
}
