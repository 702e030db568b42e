//! Tests of a complete scrape: its initial content, and its maximum size.

use std::collections::BTreeSet;
use std::time::Duration;

use super::cluster::MAX_PEERS;
use super::roles::{MAX_ROLE_BYTES, SERIES_BYTES, SERIES_OF_A_ROLE, UNKNOWN_ROLE};
use super::*;
use ::delivery::ports::{DeliveryMetrics, Incident, Revocation};
use ::tls::x509::Validity;
use ::vault::Meter as _;
use domain::delivery::Answer;
use domain::ids::{RoleName, Timestamp};
use domain::limits::Limit;
use domain::report::Counts;
use domain::vault_error::VaultError;
use metric_catalogue::{Kind, Label, Values};

/// A clock that does not advance.
struct FixedClock;

impl Clock for FixedClock {
    fn now(&self) -> Timestamp {
        Timestamp(1_700_000_000_000)
    }
}

pub(super) fn metrics() -> Metrics {
    Metrics::new(Arc::new(FixedClock)).unwrap()
}

pub(super) fn scrape(metrics: &Metrics) -> String {
    scrape_with(metrics, &Sample::default())
}

fn scrape_with(metrics: &Metrics, sampled: &Sample) -> String {
    String::from_utf8(metrics.encode(sampled)).unwrap()
}

/// `series` has no prefix.
pub(super) fn value(metrics: &Metrics, series: &str) -> Option<f64> {
    read(&scrape(metrics), series)
}

fn read(scrape: &str, series: &str) -> Option<f64> {
    let start = format!("kubernetesvault_{series} ");
    scrape.lines().find_map(|line| line.strip_prefix(&start)?.parse().ok())
}

fn role(name: &str) -> RoleName {
    RoleName::parse(name).unwrap()
}

fn answer(status: u16) -> Answer {
    Answer::complete(status, &"".into(), None, false, None)
}

#[test]
fn only_roles_that_vault_knows_become_labels() {
    let metrics = metrics();
    metrics.secret_id_requested(&role("made-up"), Some(&VaultError::UnknownRole));
    assert!(!scrape(&metrics).contains("made-up"));
    assert_eq!(value(&metrics, r#"vault_secret_id_requests_total{approle="unknown"}"#), Some(1.0));
    metrics.secret_id_requested(&role("made-up"), None);
    assert_eq!(value(&metrics, r#"vault_secret_id_requests_total{approle="made-up"}"#), Some(1.0));
}

/// Sets every possible label value.
fn fill(metrics: &Metrics, name_of_role: impl Fn(usize) -> String) {
    const MANY: usize = 600;

    let refused = answer(400);
    for n in 0..MANY {
        let role = role(&name_of_role(n));
        metrics.secret_id_requested(&role, None);
        metrics.secret_id_requested(&role, Some(&VaultError::Sealed));
        metrics.pushed(&role, &refused);
    }

    for event in ["joined", "left", "failed", "reaped"] {
        for n in 0..MAX_PEERS {
            metrics.gossip_changed(event, &format!("fd00:1234:5678:9abc:def0:1234:5678:{n:04x}"));
        }
        metrics.gossip_changed(event, "other");
    }

    for used in TlsUse::ALL {
        metrics.certificate_expires(used, Some(Validity { not_before: 1_500_000_000, not_after: 2_500_000_000 }));
    }

    let counts = Counts { failing: 1, expiring: 1, outdated: 1 };
    metrics.reports_changed(
        &(0..MANY).map(|n| ((n.to_string().into(), Some(role(&name_of_role(n)))), counts)).collect(),
        1,
    );

    metrics.token_granted(86_400, 86_400);
    metrics.delivered(Duration::from_millis(1));
    metrics.set_storage_space(Some(StorageSpace { used: 1 << 40, free: 1 << 40 }));
}

fn sampled() -> Sample {
    let raft = RaftSample {
        cluster: "0123456789abcdef".into(),
        reachable: Some(5),
        most_behind: Some(9),
        ..RaftSample::default()
    };

    let other_secrets = (1..=MAX_PEERS).map(|n| (format!("2001:db8:1234:5678:9abc:def0:1234:{n:04x}"), 9)).collect();
    Sample { raft: Some(raft), other_secrets, ..Sample::default() }
}

#[test]
fn scrape_stays_below_72_kib() {
    for length in [1, 20, 63, 512] {
        let metrics = metrics();
        fill(&metrics, |n| format!("{n:03}-{}", "r".repeat(length))[..length.max(3)].to_owned());

        let scrape = scrape_with(&metrics, &sampled());
        // Count ten digits for each value.
        let bytes = |of_role: bool| -> usize {
            let lines =
                scrape.lines().filter(|line| (line.contains("{approle=") && !line.contains("condition=")) == of_role);
            lines.map(|line| line.len() + if line.starts_with('#') { 1 } else { "\n4294967296".len() }).sum()
        };
        let (roles, rest) = (bytes(true), bytes(false));
        assert!(rest <= (72 << 10) - MAX_ROLE_BYTES, "{rest} bytes beside the roles");

        // The other roles share the label `unknown`.
        let unknown = SERIES_OF_A_ROLE * (SERIES_BYTES + UNKNOWN_ROLE.len());
        assert!(roles <= MAX_ROLE_BYTES + unknown, "{length}: {roles} bytes of roles");
        assert!(roles + rest < 72 << 10, "{length}: {roles} and {rest} bytes");

        let labels = scrape.lines().filter(|line| line.starts_with("kubernetesvault_vault_secret_id_requests_total{"));
        assert!(labels.count() > 10, "{length}: hardly any role is a label");
    }
}

#[test]
fn pods_beyond_the_limit_share_a_label() {
    let metrics = metrics();
    fill(&metrics, |n| format!("role-{n}"));

    let other = r#"reporting_pods{approle="(other)",condition="outdated",pod_namespace="(other)"}"#;
    assert_eq!(value(&metrics, other), Some(600.0));
    assert_eq!(
        value(&metrics, r#"reporting_pods{approle="role-0",condition="expiring",pod_namespace="0"}"#),
        Some(1.0)
    );

    metrics.reports_changed(&BTreeMap::new(), 0);
    assert!(!scrape(&metrics).contains("reporting_pods"));
}

#[test]
fn sampled_counters_never_decrease() {
    let metrics = metrics();
    let watch = |restarts| Sample { watch: WatchSample { restarts, ..WatchSample::default() }, ..Sample::default() };
    for (counted, shown) in [(1, 1.0), (3, 3.0), (3, 3.0), (2, 3.0)] {
        assert_eq!(read(&scrape_with(&metrics, &watch(counted)), "watch_restarts_total"), Some(shown));
    }

    metrics.another_cluster_met();
    metrics.another_epoch_met();
    metrics.peer_identity_missed();

    let other_secrets = [("10.0.0.7".to_owned(), 4)].into();
    let refused = Sample { refused: vec![("stranger", 2)], other_secrets, ..Sample::default() };
    let scrape = scrape_with(&metrics, &refused);
    assert_eq!(read(&scrape, r#"peers_with_another_secret_total{node="10.0.0.7"}"#), Some(4.0));

    let counted = [("stranger", 2.0), ("another_cluster", 1.0), ("another_epoch", 1.0), ("no_identity", 1.0)];
    for (cause, times) in counted.into_iter().chain([("not_member", 0.0)]) {
        assert_eq!(read(&scrape, &format!(r#"peers_refused_total{{cause="{cause}"}}"#)), Some(times));
    }
}

#[test]
fn cluster_gauges_are_reset_without_a_cluster() {
    let metrics = metrics();
    let raft = RaftSample { leads: true, leader_known: true, voters: 3, members: 4, ..sampled().raft.unwrap() };
    let raft = RaftSample { term: 5, lag: 6, entries: 7, tombstones: 8, capacity: 9, ..raft };
    let scrape = scrape_with(&metrics, &Sample { raft: Some(raft), ..Sample::default() });

    let gauges = ["raft_leader", "raft_leader_known", "raft_voters", "raft_nodes_total", "raft_term"];
    let gauges = gauges.into_iter().chain(["raft_lag_entries", "ledger_entries", "ledger_tombstones"]);
    for gauge in gauges.clone() {
        assert!(read(&scrape, gauge) > Some(0.0), "{gauge}");
    }

    assert_eq!(read(&scrape, r#"raft_cluster_info{cluster_id="0123456789abcdef",epoch="0"}"#), Some(1.0));

    let scrape = self::scrape(&metrics);
    for gauge in gauges {
        assert_eq!(read(&scrape, gauge), Some(0.0), "{gauge}");
    }

    assert!(!scrape.contains("raft_cluster_info{") && !scrape.contains("\nkubernetesvault_raft_voters_reachable "));
}

#[test]
fn expired_token_has_no_expiry_metric() {
    let metrics = metrics();
    assert_eq!(value(&metrics, "vault_token_expiry_timestamp_seconds"), None);

    metrics.token_granted(3_600, 3_600);
    assert_eq!(value(&metrics, "vault_token_expiry_timestamp_seconds"), Some(1_700_003_600.0));
    assert_eq!(value(&metrics, "vault_token_ttl_seconds"), Some(3_600.0));

    metrics.token_gone();
    assert_eq!(value(&metrics, "vault_token_expiry_timestamp_seconds"), None);
}

// The alert compares both: close to its maximum TTL, a token is renewed for a shorter time.
#[test]
fn token_ttl_is_the_longest_one_seen() {
    let metrics = metrics();
    metrics.token_granted(600, 3_600);
    assert_eq!(value(&metrics, "vault_token_expiry_timestamp_seconds"), Some(1_700_000_600.0));
    assert_eq!(value(&metrics, "vault_token_ttl_seconds"), Some(3_600.0));
}

#[test]
fn last_delivery_is_absent_before_the_first() {
    let metrics = metrics();
    assert_eq!(value(&metrics, "last_delivery_timestamp_seconds"), None);
    metrics.delivered(Duration::from_millis(20));
    assert_eq!(value(&metrics, "last_delivery_timestamp_seconds"), Some(1_700_000_000.0));
}

/// The names and labels of all series.
fn series(scrape: &str) -> BTreeSet<String> {
    let lines = scrape.lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| Some(line.rsplit_once(' ')?.0.to_owned())).collect()
}

// An alert misses the first event of a series that did not exist before.
#[test]
fn all_counted_label_values_start_at_zero() {
    let metrics = metrics();
    let before = series(&scrape(&metrics));

    for incident in Incident::ALL {
        metrics.record_incident(incident, 1);
    }

    for how in [Revocation::Destroyed, Revocation::Unwrapped, Revocation::LeftToExpire] {
        metrics.revoked(how);
    }

    for limit in Limit::ALL {
        metrics.limited(limit);
    }

    let made_up = role("made-up");
    for status in [200, 409, 410, 421, 422, 503, 404] {
        metrics.pushed(&made_up, &answer(status));
    }

    metrics.pushed(&made_up, &Answer::incomplete("reset"));
    for error in errors() {
        metrics.secret_id_requested(&made_up, Some(&error));
    }

    let new: Vec<String> = series(&scrape(&metrics)).difference(&before).cloned().collect();
    assert!(new.iter().all(|name| name.ends_with(r#"{approle="unknown"}"#)), "{new:?}");
}

fn errors() -> [VaultError; 12] {
    [
        VaultError::UnknownRole,
        VaultError::Forbidden("".into()),
        VaultError::Rejected { status: 400, cause: "".into() },
        VaultError::WrongAnswer("".into()),
        VaultError::Sealed,
        VaultError::Standby,
        VaultError::RateLimited { retry_after: None, words: None },
        VaultError::Unavailable { status: 500, retry_after: None, words: None },
        VaultError::Redirected("".into()),
        VaultError::Unreachable("".into()),
        VaultError::TimedOut("".into()),
        VaultError::NotLoggedIn("".into()),
    ]
}

#[test]
fn descriptions_match_a_full_scrape() {
    let metrics = metrics();
    fill(&metrics, |n| format!("role-{n}"));

    let scrape = scrape_with(&metrics, &sampled());
    let types: BTreeSet<&str> = scrape.lines().filter_map(|line| line.strip_prefix("# TYPE ")).collect();
    let described: Vec<String> =
        metrics.descriptions().iter().map(|one| format!("{} {}", one.name, one.kind)).collect();
    assert_eq!(types, described.iter().map(String::as_str).collect());
}

#[test]
fn descriptions_are_complete() {
    for one in metrics().descriptions() {
        assert!(one.help.ends_with('.') && !one.help.contains('\n'), "{}: {}", one.name, one.help);
        assert!(one.kind != Kind::Counter || one.name.ends_with("_total"), "{} is a counter", one.name);

        for Label { values, .. } in one.labels {
            match values {
                Values::Known(all) => {
                    assert!(all.iter().all(|(value, meaning)| !value.is_empty() && !meaning.is_empty()));
                }
                Values::Open(meaning) => assert!(!meaning.is_empty(), "{}", one.name),
            }
        }
    }
}
