//! What the model in `delivery` cannot show: clocks, deadlines, and the places of `restarts.inFlight`.

use std::sync::Arc;
use std::time::Duration;

use wire::report::Report;

use super::*;
use crate::ids::{PodRef, Timestamp};
use crate::pod::Target;
use crate::report::Table;
use crate::test_support::mk_pod;

const LIMITS: RestartLimits =
    RestartLimits { in_flight: Some(1), interval: Some(Duration::from_secs(60)), allows_rollouts: true };

fn at(seconds: u64) -> Timestamp {
    Timestamp((1_000_000 + seconds) * 1_000)
}

fn request(namespace: &str, name: &str, expires: Option<u64>) -> Request {
    Request {
        pod: PodRef { namespace: namespace.into(), name: name.into(), uid: name.into() },
        owner: Owner { namespace: namespace.into(), kind: OwnerKind::DaemonSet, name: name.into(), uid: name.into() },
        restarted_at: None,
        created: at(0),
        is_ready: true,
        start_time: None,
        in_place: None,
        expires: expires.map(at),
        since: at(0),
        reported_at: at(0),
        read_at: at(0),
        confirmed_until: Timestamp(u64::MAX),
    }
}

fn workload(request: &Request, restarted: Option<u64>, old_pods: u64) -> Workload {
    Workload {
        reference: request.owner.clone(),
        version: "1".into(),
        template: restarted.unwrap_or(0),
        restarted_at: restarted.map(|seconds| seconds.to_string().into()),
        restart_time: restarted.map(at),
        obstacle: None,
        operator: None,
        is_ordered: false,
        min_ready: Duration::ZERO,
        status: Status { is_current: true, has_completed: true, old_pods, ..Status::default() },
    }
}

/// It has read the workloads in its first second.
fn scheduler(workloads: impl IntoIterator<Item = Workload>) -> Scheduler {
    let mut scheduler = Scheduler::new(LIMITS, at(0));
    for workload in workloads {
        scheduler.on_read(&workload.reference.clone(), Ok(workload), at(0));
    }
    scheduler
}

fn next_restart(scheduler: &mut Scheduler, requests: &[Request], now: u64) -> Option<Request> {
    match scheduler.start_steps(requests, at(now)).into_iter().next()? {
        Step::Restart(request) => Some(request),
        Step::Read(_) => None,
    }
}

#[test]
fn stuck_is_the_deadline_or_ten_minutes_and_min_ready() {
    let pod = request("a", "web", None);
    let stuck = RestartState::Blocked(Obstacle::Stuck);
    let mut slow = Workload { min_ready: Duration::from_secs(100), ..workload(&pod, None, 1) };
    let states = [699, 700].map(|now| {
        let mut scheduler = scheduler([slow.clone()]);
        scheduler.on_read(&pod.owner, Ok(slow.clone()), at(now));
        scheduler.state(&pod, at(now + 29))
    });
    assert_eq!(states, [RestartState::TooSoon, stuck.clone()]);

    slow.status.is_past_deadline = true;
    assert_eq!(scheduler([slow]).state(&pod, at(0)), stuck);
}

#[test]
fn refused_reports_keep_a_place_but_start_no_restart() {
    let web = request("a", "web", None);
    let pod = Arc::new(mk_pod("a", "web", "web", Target::Missing));
    let origin = Origin { owner: Ok(web.owner.clone()), created: at(0), ..Origin::blocked(Obstacle::NoOwner) };
    let outdated = Report::parse("outdated").unwrap();
    let mut table = Table::new(at(0));
    table.record(pod.clone(), None, Some(origin.clone()), outdated, at(0)).unwrap();

    table.renew(&web.pod.uid, outdated, at(80), |_| true);
    table.expire(at(140));
    let mut scheduler = scheduler([]);
    scheduler.on_read(&web.owner, Ok(workload(&web, None, 0)), at(140));
    assert_eq!(next_restart(&mut scheduler, &table.requests(), 140), None);

    table.record(pod, None, Some(origin), outdated, at(141)).unwrap();
    assert_eq!(next_restart(&mut scheduler, &table.requests(), 141).unwrap().since, at(0));
}

#[test]
fn refused_request_after_a_withdrawal_starts_no_restart() {
    let web = request("a", "web", None);
    let pod = Arc::new(mk_pod("a", "web", "web", Target::Missing));
    let origin = Origin { owner: Ok(web.owner.clone()), created: at(0), ..Origin::blocked(Obstacle::NoOwner) };
    let outdated = Report::parse("outdated").unwrap();
    let failing = Report::parse("outdated&failure=vault-unavailable").unwrap();
    let mut table = Table::new(at(0));
    table.record(pod.clone(), None, Some(origin.clone()), outdated, at(120)).unwrap();
    table.record(pod.clone(), None, Some(origin.clone()), failing, at(130)).unwrap();

    table.renew(&web.pod.uid, outdated, at(140), |_| true);
    let mut scheduler = scheduler([]);
    scheduler.on_read(&web.owner, Ok(workload(&web, None, 0)), at(140));
    assert_eq!(next_restart(&mut scheduler, &table.requests(), 140), None);

    table.record(pod, None, Some(origin), outdated, at(141)).unwrap();
    assert!(next_restart(&mut scheduler, &table.requests(), 141).is_some());
}

#[test]
fn pods_that_come_and_go_are_no_progress() {
    let pod = request("a", "web", None);
    let mut scheduler = scheduler([]);
    for (old_pods, now) in [(2, 0), (3, 200), (2, 600)] {
        scheduler.on_read(&pod.owner, Ok(workload(&pod, None, old_pods)), at(now));
    }
    assert_eq!(scheduler.state(&pod, at(600)), RestartState::Blocked(Obstacle::Stuck));
}

#[test]
fn failed_read_does_not_end_a_rollout() {
    let pod = request("a", "web", None);
    let mut scheduler = scheduler([workload(&pod, Some(0), 1)]);
    scheduler.on_read(&pod.owner, Err(Obstacle::ApiServer("no answer".into())), at(2));
    assert_eq!((scheduler.state(&pod, at(2)), scheduler.in_flight(at(2))), (RestartState::Started, 1));
}

#[test]
fn timestamp_far_in_the_future_delays_nothing() {
    let pod = Request { restarted_at: Some("9000".into()), ..request("a", "web", None) };
    assert_eq!(scheduler([workload(&pod, Some(9_000), 0)]).state(&pod, at(0)), RestartState::Due);
}

#[test]
fn undone_timestamp_does_not_shorten_the_interval() {
    let pod = request("a", "web", None);
    let mut scheduler = scheduler([]);
    scheduler.on_restarted(workload(&pod, Some(40), 1), at(40));
    scheduler.on_read(&pod.owner, Ok(workload(&pod, None, 0)), at(41));
    assert_eq!([99, 100].map(|now| scheduler.state(&pod, at(now))), [RestartState::TooSoon, RestartState::Due]);
}

/// Restarts the workload whenever it is due, and returns the seconds. Each rollout ends at once.
fn restart_times(scheduler: &mut Scheduler, mut last: Option<u64>, seconds: std::ops::Range<u64>) -> Vec<u64> {
    let mut times = Vec::new();
    for now in seconds {
        // The API server's clock is behind by more than two quick restarts take.
        let restarted_at = last.map(|last| last.to_string().into());
        let pod = Request { restarted_at, created: at(now - 20), ..request("a", "web", None) };

        scheduler.on_read(&pod.owner, Ok(workload(&pod, last, 0)), at(now));
        if scheduler.state(&pod, at(now)) == RestartState::Due {
            scheduler.on_restarted(workload(&pod, Some(now), 0), at(now));
            last = Some(now);
            times.push(now);
        }
        scheduler.start_steps(&[], at(now));
    }

    times
}

#[test]
fn five_restarts_are_quick_and_come_back_after_a_rest() {
    let scheduler = &mut Scheduler::new(RestartLimits::default(), at(0));

    assert_eq!(restart_times(scheduler, None, 100..230), [100, 101, 102, 103, 104, 160, 220]);
    assert_eq!(restart_times(scheduler, Some(220), 340..399), [340, 341]);
    assert_eq!(restart_times(scheduler, Some(341), 2_000..2_059), [2_000, 2_001, 2_002, 2_003, 2_004]);
}

#[test]
fn interval_of_the_user_is_the_only_limit() {
    let limits = RestartLimits { interval: Some(Duration::from_secs(5)), ..LIMITS };
    let times = restart_times(&mut Scheduler::new(limits, at(0)), None, 100..200);

    assert_eq!(times, Vec::from_iter((100..200).step_by(5)));
}

#[test]
fn new_leader_gives_no_new_quick_restarts() {
    let scheduler = &mut Scheduler::new(RestartLimits::default(), at(110));

    assert_eq!(restart_times(scheduler, Some(104), 110..230), [164, 224]);
}

#[test]
fn report_of_a_new_pod_causes_one_read_of_its_rollout() {
    let old = Request { since: at(101), ..request("a", "web", None) };
    let new = Request { restarted_at: Some("100".into()), ..old.clone() };
    let mut scheduler = scheduler([]);
    scheduler.on_restarted(workload(&old, Some(100), 1), at(100));

    assert_eq!(scheduler.start_steps(std::slice::from_ref(&new), at(99)), [], "the clock has stepped back");
    assert_eq!(scheduler.start_steps(std::slice::from_ref(&old), at(101)), []);
    assert_eq!(scheduler.start_steps(std::slice::from_ref(&new), at(101)), [Step::Read(old.owner.clone())]);

    scheduler.on_read(&old.owner, Ok(workload(&old, Some(100), 1)), at(101));
    scheduler.on_step_ended(&old.owner);
    assert_eq!(scheduler.start_steps(&[new], at(102)), []);
}

#[test]
fn seven_restarts_in_an_hour_are_often() {
    let pod = request("a", "web", None);
    let mut scheduler = scheduler([]);
    for now in (0..=1_800).step_by(300) {
        assert_eq!(scheduler.often_restarted(at(now)), 0);
        scheduler.on_restarted(workload(&pod, Some(now), 0), at(now));
        scheduler.start_steps(&[], at(now));
    }

    assert_eq!([3_599, 3_600].map(|now| scheduler.often_restarted(at(now))), [1, 0]);

    scheduler.start_steps(&[], at(5_400));
    assert!(scheduler.is_empty());
}

#[test]
fn place_is_polled_only_while_another_workload_waits() {
    let requests = [request("a", "first", None), Request { since: at(1), ..request("b", "second", None) }];
    let mut scheduler = scheduler(requests.iter().map(|request| workload(request, None, 0)));

    assert_eq!(scheduler.start_steps(&requests, at(30)), [Step::Restart(requests[0].clone())]);
    scheduler.on_restarted(workload(&requests[0], Some(30), 1), at(30));
    scheduler.on_step_ended(&requests[0].owner);

    assert_eq!(scheduler.start_steps(&requests[..1], at(32)), []);
    scheduler.on_read(&requests[1].owner, Ok(workload(&requests[1], None, 0)), at(32));
    assert_eq!(scheduler.start_steps(&requests, at(32)), [Step::Read(requests[0].owner.clone())]);

    scheduler.on_read(&requests[0].owner, Ok(workload(&requests[0], Some(30), 0)), at(32));
    assert_eq!(scheduler.start_steps(&requests, at(32)), [Step::Restart(requests[1].clone())]);
}

#[test]
fn new_leader_waits_only_for_the_sake_of_places() {
    for (in_flight, is_restarted) in [(None, true), (Some(1), false)] {
        let pod = request("a", "a", None);
        let mut scheduler = Scheduler::new(RestartLimits { in_flight, ..LIMITS }, at(0));
        scheduler.on_read(&pod.owner, Ok(workload(&pod, None, 0)), at(0));

        assert_eq!(next_restart(&mut scheduler, &[pod], 0).is_some(), is_restarted);
    }
}

#[test]
fn wait_before_a_restart_in_place_doubles_and_ends() {
    for (restarts, unready, due) in [(0, 0, 50), (1, 0, 100), (3, 0, 400), (40, 0, 3_200), (5, 900, 930)] {
        let start = LastStart { at: at(0), unready_since: at(unready), restarts, allowed: Duration::from_secs(10) };
        let pod = Request { is_ready: false, in_place: Some(start), ..request("a", "web", None) };
        let scheduler = scheduler([Workload { is_ordered: true, ..workload(&pod, None, 0) }]);

        let states = [due - 1, due, due + 180].map(|now| scheduler.state(&pod, at(now)));
        assert_eq!(states, [RestartState::TooSoon, RestartState::InPlace, RestartState::Blocked(Obstacle::Unready)]);
    }
}

#[test]
fn pod_is_read_again_after_the_end_of_a_rollout() {
    let pod = Request { read_at: at(10), ..request("a", "web", None) };

    for (old_pods, is_fresh) in [(0, [true, false]), (1, [false, false])] {
        let mut scheduler = scheduler([workload(&pod, None, old_pods)]);
        scheduler.on_read(&pod.owner, Ok(workload(&pod, None, 0)), at(11));

        assert_eq!([11, 12].map(|now| scheduler.is_fresh(&pod, at(now))), is_fresh);
    }
}

#[test]
fn only_a_single_pod_is_led_to_restart_containers() {
    use Obstacle::*;

    let name = || Arc::from("a");
    for obstacle in [
        Disabled,
        UnknownOwner(name()),
        Strategy(name()),
        Partition,
        Unready,
        Undone(None),
        RolloutsDisabled,
        SinglePod,
    ] {
        assert!(!obstacle.problem().to_string().contains("restart-containers"), "{obstacle:?}");
    }
}

#[test]
fn only_rollouts_of_an_earlier_leader_take_a_place() {
    let pod = request("a", "web", None);
    for (restarted, places) in [(0, [1, 0]), (1, [0, 0])] {
        let scheduler = scheduler([workload(&pod, Some(restarted), 1)]);
        assert_eq!([299, 300].map(|now| scheduler.in_flight(at(now))), places);
    }
}

#[test]
fn large_namespace_does_not_delay_the_read_of_another() {
    let mut requests: Vec<_> = (0..1_000).map(|n| request("a", &n.to_string(), None)).collect();
    requests.push(request("b", "web", None));
    let reads = scheduler([]).start_steps(&requests, at(0));
    assert_eq!((reads.len(), &reads[32]), (33, &Step::Read(requests[1_000].owner.clone())));
}

#[test]
fn rollout_restarts_once_for_the_pods_before_its_timestamp() {
    let mut pod = Request { created: at(100), ..request("a", "web", None) };
    pod.owner.kind = OwnerKind::Rollout;

    let blocked = RestartState::Blocked;
    for (restarted, old_pods, has_too_few_ready, now, state) in [
        (None, 0, false, 200, RestartState::Due),
        (Some(100), 0, false, 200, RestartState::Due),
        (Some(101), 1, true, 200, RestartState::Started),
        (Some(100), 1, true, 200, RestartState::TooSoon),
        (Some(100), 0, true, 159, RestartState::TooSoon),
        (Some(100), 0, true, 160, blocked(Obstacle::TooFewReady)),
        (Some(261), 1, false, 200, blocked(Obstacle::RestartScheduled)),
        (Some(101), 1, false, 779, RestartState::Started),
        (Some(101), 1, false, 780, blocked(Obstacle::NotEvicted)),
    ] {
        let mut rollout = workload(&pod, restarted, old_pods);
        rollout.status = Status { wanted: 3, has_too_few_ready, ..rollout.status };
        let mut scheduler = scheduler([rollout.clone()]);
        scheduler.on_read(&pod.owner, Ok(rollout), at(now));
        assert_eq!(scheduler.state(&pod, at(now)), state, "restarted at {restarted:?}, read at {now}");
    }
}

#[test]
fn unready_pod_of_a_rollout_must_be_deleted() {
    let mut pod = Request { created: at(101), since: at(200), is_ready: false, ..request("a", "web", None) };
    pod.owner.kind = OwnerKind::Rollout;

    for (has_too_few_ready, now, state) in [
        (true, 229, RestartState::TooSoon),
        (true, 230, RestartState::Blocked(Obstacle::UnreadyInRollout)),
        (false, 230, RestartState::TooSoon),
    ] {
        let mut restarting = workload(&pod, Some(100), 1);
        restarting.status.has_too_few_ready = has_too_few_ready;

        assert_eq!(scheduler([restarting]).state(&pod, at(now)), state, "at {now}");
    }
}
