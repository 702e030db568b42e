//! The scheduler against a simple count of the tokens taken, with simulated time.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::rate_limiter::PRUNE_AT;
use super::*;
use domain::limits::Rate;

type Scheduler = super::Scheduler<PodUid>;

fn uid(n: usize) -> PodUid {
    PodUid::from(format!("u{n}").as_str())
}

fn task(namespace: &str, role: &str) -> Task {
    Task { namespace: namespace.into(), role: Some(RoleName::parse(role).unwrap()) }
}

fn limits(vault: u64, role: u64, namespace: u64) -> Limits {
    let rate = |thousandths| Rate::from_thousandths(thousandths).unwrap();
    Limits { in_flight: 10, vault: rate(vault), role: rate(role), namespace: rate(namespace), ..Limits::default() }
}

fn drain(scheduler: &mut Scheduler, at: Instant) -> usize {
    std::iter::from_fn(|| scheduler.next(at, Capacity::Free)).count()
}

#[test]
fn a_pod_is_scheduled_once_at_its_latest_time() {
    let start = Instant::now();
    let mut scheduler = Scheduler::new(&Limits::default(), start);
    scheduler.put(uid(1), task("a", "r"), start);
    scheduler.put(uid(1), task("a", "r"), start + Duration::from_secs(9));
    assert_eq!((scheduler.next(start, Capacity::Free), scheduler.backlog(start)), (None, 0));
    assert_eq!(scheduler.next_due(start, Capacity::Free), Some(start + Duration::from_secs(9)));

    let later = start + Duration::from_secs(10);
    assert_eq!(scheduler.backlog(later), 1);
    assert_eq!(drain(&mut scheduler, later), 1);
    assert_eq!(scheduler.next_due(later, Capacity::Free), None);
}

#[test]
fn without_capacity_no_delivery_starts() {
    let start = Instant::now();
    let mut scheduler = Scheduler::new(&Limits::default(), start);
    scheduler.put(uid(1), task("a", "r"), start);
    scheduler.put(uid(2), Task { namespace: "a".into(), role: None }, start);
    assert_eq!(scheduler.next(start, Capacity::Busy), None);
    assert_eq!(scheduler.take_limited(), [], "to be busy is no limit");
    assert_eq!(scheduler.next(start, Capacity::InFlight).map(|(uid, _)| uid), Some(uid(2)), "a look is no delivery");

    for _ in 0..3 {
        assert_eq!(scheduler.next(start, Capacity::InFlight), None);
    }

    assert_eq!(scheduler.take_limited(), [(uid(1), Limit::InFlight)]);
    assert_eq!(scheduler.next_due(start, Capacity::InFlight), None, "a hand will tell when it is free");
    assert_eq!(drain(&mut scheduler, start), 1);
}

#[test]
fn a_check_takes_no_token() {
    let start = Instant::now();
    let mut scheduler = Scheduler::new(&limits(10, 10, 10), start);
    for n in 0..100 {
        scheduler.put(uid(n), Task { namespace: "a".into(), role: None }, start);
    }

    assert_eq!(drain(&mut scheduler, start), 100);

    scheduler.put(uid(0), task("a", "r"), start);
    assert_eq!(drain(&mut scheduler, start), 1);
}

#[test]
fn a_removed_pod_refunds_its_tokens() {
    let start = Instant::now();
    for step in ["namespace", "role", "ready"] {
        let (few, many) = (100, 1_000_000);
        let mut scheduler = Scheduler::new(
            &match step {
                "namespace" => limits(many, many, few),
                "role" => limits(many, few, many),
                _ => limits(few, many, many),
            },
            start,
        );
        scheduler.put(uid(1), task("a", "r"), start);
        scheduler.put(uid(2), task("a", "r"), start);
        assert_eq!(drain(&mut scheduler, start), 1, "{step}: a burst of one");

        scheduler.remove(&uid(2));
        scheduler.refund(&task("a", "r"));
        scheduler.put(uid(3), task("a", "r"), start);
        assert_eq!(drain(&mut scheduler, start), 1, "{step}");
        assert_eq!(scheduler.backlog(start), 0);
    }
}

#[test]
fn a_refunded_token_is_available_at_once() {
    let start = Instant::now();
    let mut scheduler = Scheduler::new(&limits(10, 10, 10), start);
    scheduler.put(uid(1), task("a", "r"), start);
    scheduler.put(uid(2), task("a", "r"), start);

    let (_, paid) = scheduler.next(start, Capacity::Free).unwrap();
    assert_eq!(scheduler.next(start, Capacity::Free), None);

    scheduler.refund(&paid);
    assert!(scheduler.next_due(start, Capacity::Free).is_some_and(|due| due <= start));
    assert_eq!(drain(&mut scheduler, start), 1);
}

#[test]
fn invented_names_cannot_fill_the_memory() {
    let start = Instant::now();
    let mut scheduler = Scheduler::new(&Limits::default(), start);
    for n in 0..20_000 {
        let at = start + Duration::from_millis(n as u64);
        scheduler.put(uid(n), task(&format!("n{n}"), &format!("r{n}")), at);
        assert_eq!(drain(&mut scheduler, at), 1);
    }

    assert!(scheduler.namespaces.len() <= PRUNE_AT && scheduler.roles.len() <= PRUNE_AT);
}

#[derive(Clone, Debug)]
enum Step {
    Put { pod: usize, namespace: u8, role: u8, after: u64 },
    Remove(usize),
    Next { used: bool },
    Pass(u64),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0usize..40, 0u8..3, 0u8..3, 0u64..2_000)
            .prop_map(|(pod, namespace, role, after)| Step::Put { pod, namespace, role, after }),
        1 => (0usize..40).prop_map(Step::Remove),
        4 => any::<bool>().prop_map(|used| Step::Next { used }),
        1 => (1u64..3_000).prop_map(Step::Pass),
    ]
}

proptest! {
    // No pod is lost or served twice, no limit lets through more than its burst and rate, every pod is served in the
    // end, and the scheduler does not ask to be called before something is due.
    #[test]
    fn no_pod_is_lost_and_all_limits_are_kept(
        steps in proptest::collection::vec(step(), 1..300),
        rates in (200u64..20_000, 200u64..5_000, 200u64..5_000),
    ) {
        let start = Instant::now();
        let limits = limits(rates.0, rates.1, rates.2);
        let mut scheduler = Scheduler::new(&limits, start);
        let mut waiting = BTreeSet::new();
        let mut used: BTreeMap<String, u64> = BTreeMap::new();
        let mut now = start;
        let count = |used: &mut BTreeMap<String, u64>, task: &Task, now: Instant| -> Result<(), TestCaseError> {
            let role = task.role.as_ref().unwrap();
            let millis = now.duration_since(start).as_millis() as u64;
            for (name, rate, thousandths) in [
                ("vault".to_owned(), limits.vault, rates.0),
                (format!("role {role}"), limits.role, rates.1),
                (format!("namespace {}", task.namespace), limits.namespace, rates.2),
            ] {
                let times = used.entry(name.clone()).or_default();
                *times += 1;
                let most = rate.burst() + 1 + millis * thousandths / 1_000_000;
                prop_assert!(*times <= most, "{} let {} through in {} ms", name, times, millis);
            }
            Ok(())
        };
        for step in steps {
            match step {
                Step::Put { pod, namespace, role, after } => {
                    let task = task(&format!("n{namespace}"), &format!("r{role}"));
                    scheduler.put(uid(pod), task, now + Duration::from_millis(after));
                    waiting.insert(uid(pod));
                }
                Step::Remove(pod) => {
                    scheduler.remove(&uid(pod));
                    waiting.remove(&uid(pod));
                }
                Step::Next { used: is_used } => {
                    if let Some((pod, task)) = scheduler.next(now, Capacity::Free) {
                        prop_assert!(waiting.remove(&pod), "{} had a turn and did not wait", pod);
                        if is_used { count(&mut used, &task, now)? } else { scheduler.refund(&task) }
                    }
                }
                Step::Pass(millis) => now += Duration::from_millis(millis),
            }
            prop_assert!(scheduler.backlog(now) <= waiting.len());
        }
        let mut checks = 0;
        while !waiting.is_empty() {
            checks += 1;
            prop_assert!(checks < 1_000, "it looks again and again");
            while let Some((pod, task)) = scheduler.next(now, Capacity::Free) {
                prop_assert!(waiting.remove(&pod));
                count(&mut used, &task, now)?;
            }
            if let Some(due) = scheduler.next_due(now, Capacity::Free) {
                prop_assert!(due > now, "it would look again at once");
                now = due;
            } else {
                prop_assert!(waiting.is_empty(), "{} are lost", waiting.len());
            }
        }
        prop_assert_eq!(scheduler.next_due(now, Capacity::Free), None);
    }

    #[test]
    fn pods_of_a_namespace_keep_their_order(namespaces in proptest::collection::vec(0u8..4, 1..100)) {
        let start = Instant::now();
        let mut scheduler = Scheduler::new(&limits(500, 2_000, 1_000), start);
        for (n, namespace) in namespaces.iter().enumerate() {
            scheduler.put(uid(n), task(&format!("n{namespace}"), "r"), start + Duration::from_millis(n as u64));
        }
        let (mut now, mut last) = (start, BTreeMap::new());
        while let Some(due) = scheduler.next_due(now, Capacity::Free) {
            now = now.max(due);
            while let Some((pod, task)) = scheduler.next(now, Capacity::Free) {
                let n: usize = pod.as_str()[1..].parse().unwrap();
                let before = last.insert(task.namespace, n);
                prop_assert!(before.is_none_or(|before| before < n));
            }
        }
        prop_assert_eq!(scheduler.backlog(now), 0);
    }
}
