use super::*;
use crate::pod::Target;
use crate::restart::Owner;
use crate::test_support::mk_pod;

const FAILING: &str = "failure=refused";

fn record(table: &mut Table, name: &str, query: &str) -> Result<Answer, CallError> {
    record_at(table, name, query, Obstacle::NoOwner, 0)
}

fn record_at(
    table: &mut Table,
    name: &str,
    query: &str,
    obstacle: Obstacle,
    seconds: u64,
) -> Result<Answer, CallError> {
    let report = Report::parse(query).unwrap();
    let origin = Origin::blocked(obstacle);
    let pod = Arc::new(mk_pod("shop", name, name, Target::Missing));
    table.record(pod, None, report.outdated.then_some(origin), report, Timestamp(seconds * 1_000))
}

fn reasons(table: &mut Table, seconds: u64) -> Vec<&'static str> {
    table.set_restart_states(|_| RestartState::Due);
    table.take_announcements(Timestamp(seconds * 1_000)).iter().map(|(_, what)| what.reason()).collect()
}

#[test]
fn failure_and_recovery_are_announced_once() {
    let table = &mut Table::new(Timestamp(0));
    for expected in [&["SecretRefreshFailed", "SecretExpiring"][..], &[]] {
        record(table, "web", "failure=refused&expires-in=9").unwrap();
        assert_eq!(reasons(table, 1), expected);
    }

    record(table, "web", "recovered").unwrap();
    assert_eq!(reasons(table, 2), ["SecretRefreshRecovered"]);

    table.expire(Timestamp(2_000));
    assert!(table.is_empty());
}

#[test]
fn blocked_restart_makes_the_old_expiry_a_warning() {
    let table = &mut Table::new(Timestamp(0));
    record(table, "web", "outdated&replaced-expires-in=9").unwrap();
    assert_eq!(table.summary().into_values().next(), Some(Counts { outdated: 1, ..Counts::default() }));
    assert_eq!(reasons(table, 1), ["RestartBlocked", "SecretExpiring"]);

    let status = table.status(&"web".into(), Timestamp(0)).unwrap();
    let Some(RestartState::Blocked(obstacle)) = status.restart else { panic!("{status:?}") };
    assert!(obstacle.problem().to_string().contains("it has no Deployment"));
    assert_eq!(status.replaced_expires_in, Some(Duration::from_secs(9)));
}

#[test]
fn pod_of_a_deleted_workload_gets_no_event() {
    let table = &mut Table::new(Timestamp(0));
    record_at(table, "web", "outdated", Obstacle::OwnerGone, 0).unwrap();

    assert_eq!(reasons(table, 1), [""; 0]);
}

#[test]
fn unready_pod_counts_for_the_critical_alert() {
    let table = &mut Table::new(Timestamp(0));
    record_at(table, "web", "outdated", Obstacle::Unready, 0).unwrap();
    assert_eq!(reasons(table, 0), ["RestartBlocked"]);
    assert_eq!(table.summary().into_values().next(), Some(Counts { outdated: 1, expiring: 1, failing: 0 }));
}

#[test]
fn first_answer_says_that_restarts_are_off() {
    for query in ["outdated", "outdated&failure=refused"] {
        let answer = record_at(&mut Table::new(Timestamp(0)), "web", query, Obstacle::Disabled, 0).unwrap();
        assert_eq!(answer.restartable, Restartable::No, "{query}");
    }
}

#[test]
fn only_a_setting_rules_a_restart_out() {
    let owner = Owner { namespace: "shop".into(), kind: OwnerKind::StatefulSet, name: "web".into(), uid: "1".into() };
    let origin = Origin { owner: Ok(owner), is_ready: false, ..Origin::blocked(Obstacle::NoOwner) };
    let pod = Arc::new(mk_pod("shop", "web", "web", Target::Missing));
    let report = Report::parse("outdated").unwrap();

    for (state, expected) in [
        (RestartState::Blocked(Obstacle::Strategy("OnDelete".into())), Restartable::No),
        (RestartState::Blocked(Obstacle::Unready), Restartable::Yes),
        (RestartState::Blocked(Obstacle::TooFewReady), Restartable::Yes),
        (RestartState::Blocked(Obstacle::Partition), Restartable::Yes),
        (RestartState::Blocked(Obstacle::NotRequested), Restartable::Yes),
        (RestartState::Started, Restartable::Yes),
        (RestartState::Blocked(Obstacle::ApiServer("no answer".into())), Restartable::Unknown),
        (RestartState::Due, Restartable::Unknown),
    ] {
        let mut table = Table::new(Timestamp(0));
        let first = table.record(pod.clone(), None, Some(origin.clone()), report, Timestamp(0)).unwrap();
        assert_eq!(first.restartable, Restartable::Unknown);

        table.set_restart_states(|_| state.clone());
        let second = table.record(pod.clone(), None, None, report, Timestamp(0)).unwrap();
        assert_eq!(second.restartable, expected, "{state:?}");
    }
}

#[test]
fn each_of_many_pods_gets_its_event() {
    let table = &mut Table::new(Timestamp(0));
    assert!((0..7_000).all(|n| record(table, &n.to_string(), FAILING).is_ok()));
    let rounds = (0..1_400).step_by(20).flat_map(|seconds| table.take_announcements(Timestamp(seconds * 1_000)));
    assert_eq!(rounds.map(|(pod, _)| pod.uid).collect::<std::collections::BTreeSet<_>>().len(), 7_000);
}

#[test]
fn pods_and_their_events_are_limited() {
    let table = &mut Table::new(Timestamp(0));
    assert!((0..MAX_PODS).all(|n| record(table, &n.to_string(), FAILING).is_ok()));
    assert!(record(table, "one-more", FAILING).is_err() && record(table, "0", FAILING).is_ok());
    assert_eq!([0, 10].map(|seconds| reasons(table, seconds).len()), [200, 50]);
    table.expire(Timestamp(0).plus(FORGET_AFTER));
    assert!(table.is_empty());
}

#[test]
fn warning_is_announced_once_and_stops_no_restart() {
    let table = &mut Table::new(Timestamp(0));
    for expected in [&["SecretRolledBack", "EditNotApplied", "CertificateExpired"][..], &[]] {
        record(table, "web", "edit-refused&certificate-expired&rolled-back").unwrap();
        assert_eq!(reasons(table, 1), expected);
    }
    assert_eq!(table.summary().into_values().next(), Some(Counts::default()));
}
