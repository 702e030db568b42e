//! One situation each.

use wire::report::Failure;

use super::application::{Change, Fault, Spec};
use super::kubernetes::Kind;
use super::{Rig, deadline};
use crate::clock::Clock as _;
use crate::tests::fixtures::token_of;
use domain::announcement::Announcement;
use domain::restart::{Obstacle, RestartLimits};

const TEN_PLACES: RestartLimits = RestartLimits { in_flight: Some(10), interval: None, allows_rollouts: false };

const THREE: Spec = Spec { replicas: 3, ..Spec::HEALTHY };

impl Rig {
    async fn with(spec: Spec) -> Self {
        Self::new([("shop", spec)]).await
    }

    /// The secret has just changed.
    pub(super) async fn changed(spec: Spec) -> Self {
        let rig = Self::with(spec).await;
        rig.change_secret(false);
        rig
    }

    /// The seconds of all restarts in this namespace, in order.
    pub(super) fn restarts(&self, namespace: &str) -> Vec<u64> {
        let applications = self.api.applications.lock();
        let own = applications.iter().filter(|(other, _)| *other == namespace);
        let mut all: Vec<u64> = own.flat_map(|(_, one)| &one.restarts).map(|at| at.0 / 1_000).collect();
        all.sort_unstable();
        all
    }

    fn ensure(&self, restarts: usize, outdated_pods: usize) {
        assert_eq!(self.violation(), None);
        assert_eq!((self.restarts("shop").len(), self.due_reports().len()), (restarts, outdated_pods));
    }

    fn ensure_blocked(&self, words: &str) {
        let notes: Vec<String> = self.env.with(|state| state.announcements.iter().map(Announcement::note).collect());
        assert!(notes.iter().any(|note| note.contains("is not restarted") && note.contains(words)), "{notes:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn fifty_replicas_cause_one_restart_and_no_loop() {
    let rig = Rig::changed(Spec { replicas: 50, start_seconds: 1, ..Spec::HEALTHY }).await;
    rig.run_for(900).await;
    rig.ensure(1, 0);
    assert_eq!(rig.env.announced("WorkloadRestarted"), 2, "one Event on the pod, and one on the workload");

    let reads = *rig.api.reads.lock();
    rig.run_for(900).await;
    assert_eq!(*rig.api.reads.lock(), reads, "healthy pods cost requests");
}

#[tokio::test(start_paused = true)]
async fn failed_release_gets_no_revision() {
    let rig = Rig::with(THREE).await;
    rig.api.with(0, |application| application.release(true, rig.env.now()));
    rig.run_for(10).await;

    rig.change_secret(false);
    rig.run_for(700).await;
    rig.ensure(0, 4);
    rig.ensure_blocked("no progress");
    rig.api.with(0, |application| application.undo(rig.env.now()));
    rig.run_for(200).await;
    rig.ensure(1, 0);
}

#[tokio::test(start_paused = true)]
async fn failed_release_without_old_pods_gets_no_revision() {
    let rig = Rig::with(Spec { kind: Kind::Parallel, ..Spec::HEALTHY }).await;
    rig.api.with(0, |application| application.release(true, rig.env.now()));
    rig.run_for(10).await;
    rig.change_secret(false);
    rig.run_for(700).await;
    rig.ensure(0, 1);
}

#[tokio::test(start_paused = true)]
async fn release_that_replaces_the_pods_needs_no_restart() {
    let rig = Rig::changed(THREE).await;
    rig.api.with(0, |application| application.release(false, rig.env.now()));
    rig.run_for(300).await;
    rig.ensure(0, 0);
}

#[tokio::test(start_paused = true)]
async fn slow_rollout_ends_before_the_next_one() {
    let rig = Rig::changed(Spec { kind: Kind::OrderedReady, start_seconds: 400, ..THREE }).await;
    rig.run_for(100).await;
    rig.change_secret(false);
    rig.run_for(2_600).await;
    rig.ensure(2, 0);
    assert_eq!(rig.env.announced("RestartBlocked"), 0);
}

#[tokio::test(start_paused = true)]
async fn rollout_with_a_wrong_value_is_repeated() {
    let rig = Rig::with(THREE).await;
    rig.change_secret(true);
    rig.run_for(100).await;
    rig.change_secret(false);
    rig.run_for(700).await;
    rig.ensure(2, 0);
}

#[tokio::test(start_paused = true)]
async fn corrected_value_needs_no_stuck_rollout() {
    for (kind, restarts) in [(Kind::Deployment, 2), (Kind::Parallel, 2), (Kind::OrderedReady, 1)] {
        let rig = Rig::with(Spec { kind, start_seconds: 5, ..Spec::HEALTHY }).await;
        rig.run_for(60).await;
        rig.change_secret(true);
        rig.run_for(30).await;
        rig.change_secret(false);
        rig.run_for(60).await;

        rig.ensure(restarts, 2 - restarts);
        if kind == Kind::OrderedReady {
            rig.ensure_blocked("delete the pod");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn secret_that_keeps_changing_causes_few_restarts() {
    let rig = Rig::with(Spec { start_seconds: 1, ..Spec::HEALTHY }).await;
    rig.keep_changing(600).await;
    rig.run_for(70).await;

    let restarts = rig.restarts("shop");
    assert!(restarts[4] - restarts[0] <= 60, "{restarts:?}");
    rig.ensure(15, 0);
}

#[tokio::test(start_paused = true)]
async fn slow_start_is_not_interrupted() {
    let rig = Rig::changed(Spec { start_seconds: 250, ..Spec::HEALTHY }).await;
    rig.run_for(60).await;
    rig.change_secret(false);
    rig.run_for(180).await;

    rig.ensure(1, 2);
}

#[tokio::test(start_paused = true)]
async fn unready_stateful_set_is_told_at_once() {
    let rig = Rig::changed(Spec { kind: Kind::OrderedReady, fault: Some(Fault::Unready), ..THREE }).await;
    rig.run_for(20).await;

    for remedy in ["delete the pod", "restarts.inPlace"] {
        rig.ensure_blocked(remedy);
    }

    for _ in 0..2 {
        rig.api.with(0, |application| application.workload.delete_oldest_pod(rig.env.now()));
        rig.run_for(60).await;
    }

    rig.ensure(1, 0);
}

#[tokio::test(start_paused = true)]
async fn operator_that_reverts_stops_the_restarts() {
    let rig = Rig::changed(Spec { kind: Kind::OrderedReady, fault: Some(Fault::Reverts), ..THREE }).await;
    rig.run_for(7_200).await;
    rig.ensure(2, 2);
    rig.ensure_blocked("Database main");
}

#[tokio::test(start_paused = true)]
async fn pending_replica_holds_up_nothing() {
    let rig = Rig::changed(Spec { fault: Some(Fault::OnePending), ..THREE }).await;
    rig.run_for(100).await;
    rig.change_secret(false);
    rig.run_for(100).await;
    rig.ensure(2, 0);
}

#[tokio::test(start_paused = true)]
async fn pod_that_is_gone_causes_nothing() {
    let rig = Rig::changed(Spec::HEALTHY).await;
    rig.env.with(|state| state.sealed = true);
    rig.run_for(60).await;
    rig.api.with(0, |application| application.workload.delete_oldest_pod(rig.env.now()));
    rig.env.with(|state| state.sealed = false);
    rig.run_for(200).await;
    rig.ensure(0, 0);
}

#[tokio::test(start_paused = true)]
async fn new_leaders_repeat_no_restart() {
    let mut rig = Rig::with(THREE).await;
    rig.change_secret(true);

    for _ in 0..3 {
        rig.run_for(100).await;
        rig.replace_leader().await;
    }

    rig.run_for(650).await;
    rig.ensure(1, 3);
    rig.ensure_blocked("no progress");
}

#[tokio::test(start_paused = true)]
async fn restart_outlasts_a_leader_without_lease() {
    let mut rig = Rig::changed(THREE).await;
    rig.env.with(|state| state.lease_lost = true);
    rig.run_for(60).await;
    rig.ensure(0, 3);
    rig.replace_leader().await;
    rig.env.with(|state| state.lease_lost = false);
    rig.run_for(120).await;
    rig.ensure(1, 0);
}

#[tokio::test(start_paused = true)]
async fn each_workload_learns_that_vault_is_down() {
    let rig = Rig::new([("shop", Spec::HEALTHY); 15]).await;
    rig.change_secret(false);
    rig.env.with(|state| state.sealed = true);
    rig.run_for(60).await;
    assert_eq!((rig.restarts("shop").len(), rig.env.announced("RestartBlocked")), (0, 15));

    rig.env.with(|state| state.sealed = false);
    rig.run_for(60).await;
    rig.ensure(15, 0);
}

#[tokio::test(start_paused = true)]
async fn no_restart_while_the_value_cannot_be_delivered() {
    let mut rig = Rig::changed(Spec::HEALTHY).await;
    rig.failure = Some(Failure::NotWritten);
    rig.run_for(120).await;
    assert_eq!((rig.restarts("shop").len(), rig.env.announced("SecretRefreshFailed")), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn paused_workload_restarts_once_resumed() {
    let rig = Rig::changed(Spec::HEALTHY).await;
    rig.api.with(0, |application| application.obstacle = Some(Obstacle::Paused));
    rig.run_for(90).await;
    rig.ensure_blocked("paused");
    rig.api.with(0, |application| application.obstacle = None);
    rig.run_for(70).await;
    rig.ensure(1, 0);
}

#[tokio::test(start_paused = true)]
async fn refused_workloads_hold_up_no_other() {
    let refused = Spec { fault: Some(Fault::Refuses), ..Spec::HEALTHY };
    let rig = Rig::new([("shop", refused); 30].into_iter().chain([("shop", Spec::HEALTHY)])).await;
    rig.change_secret(false);
    rig.run_for(300).await;
    assert_eq!((rig.restarts("shop").len(), rig.env.announced("RestartBlocked")), (1, 30));
    assert!(rig.restarts("shop")[0] < 35);

    let before = rig.api.with(0, |application| application.patches.len());
    rig.run_for(1_200).await;
    // Each has a dry run before it.
    assert!((1..=10).contains(&(rig.api.with(0, |application| application.patches.len()) - before)));
}

#[tokio::test(start_paused = true)]
async fn five_hundred_workloads_restart_once_and_at_once() {
    let mut rig = Rig::new(std::iter::repeat_n(("shop", Spec::HEALTHY), 500)).await;
    rig.change_secret(false);

    for (pod, report) in rig.due_reports() {
        rig.reports.receive(&token_of(&pod), pod.ips[0], report, deadline()).await.unwrap();
    }
    rig.env.advance(3).await;
    assert!((100..400).contains(&rig.restarts("shop").len()), "{:?}", rig.restarts("shop"));

    rig.replace_leader().await;
    rig.run_for(100).await;
    rig.ensure(500, 0);
    assert!(rig.restarts("shop")[499] <= 30 + 10, "{:?}", rig.restarts("shop"));
}

#[tokio::test(start_paused = true)]
async fn stuck_rollouts_delay_neither_their_correction_nor_others() {
    for limits in [RestartLimits::default(), TEN_PLACES] {
        let rig =
            Rig::with_limits([("shop", Spec::HEALTHY); 10].into_iter().chain([("bank", Spec::HEALTHY)]), limits).await;
        let change = |indexes: std::ops::Range<usize>, is_wrong| {
            let change = Change { at: rig.env.now(), is_wrong };
            indexes.for_each(|index| rig.api.with(index, |application| application.change_secret(change)));
        };

        change(0..10, true);
        rig.run_for(60).await;
        change(10..11, false);
        rig.run_for(10).await;
        assert_eq!(rig.restarts("bank").len(), usize::from(limits.in_flight.is_none()));

        change(0..10, false);
        rig.run_for(40).await;
        assert_eq!(rig.restarts("shop").len(), 20);
    }
}

#[tokio::test(start_paused = true)]
async fn one_change_reads_each_object_once() {
    let rig = Rig::changed(Spec { replicas: 2, start_seconds: 1, ..Spec::HEALTHY }).await;
    rig.run_for(300).await;

    rig.ensure(1, 0);
    assert_eq!(*rig.api.reads.lock(), 2 + 1);
}

#[tokio::test(start_paused = true)]
async fn release_with_a_wrong_value_recovers_without_a_revision() {
    for kind in [Kind::Deployment, Kind::OrderedReady, Kind::Parallel] {
        let rig = Rig::with(Spec { kind, in_place: true, ..THREE }).await;
        rig.change_secret(true);
        rig.api.with(0, |application| application.release(false, rig.env.now()));
        rig.run_for(60).await;

        rig.change_secret(false);
        rig.run_for(200).await;
        rig.ensure(0, 0);
        assert_eq!(rig.env.announced("RestartBlocked"), 0);
    }
}

#[tokio::test(start_paused = true)]
async fn places_limit_the_rollouts_until_one_is_too_slow() {
    for (start_seconds, waits) in [(10, 10..=20), (500, 300..=302)] {
        let rig = Rig::with_limits([("shop", Spec { start_seconds, ..Spec::HEALTHY }); 11], TEN_PLACES).await;
        rig.change_secret(false);
        rig.run_for(400).await;

        let restarts = rig.restarts("shop");
        assert!(restarts[9] == restarts[0] && waits.contains(&(restarts[10] - restarts[0])), "{restarts:?}");
    }
}
