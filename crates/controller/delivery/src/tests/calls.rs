use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, timeout};

use super::env::{Call, Receiver, TestEnv, broken, status};
use super::fixtures::{pod, token_of};
use crate::calls::AdmittedCall;
use crate::calls::history::RequestKind;
use crate::clock::Clock;
use crate::ports::{LedgerPort, PodClient, PodEvent};
use domain::announcement::Announcement;
use domain::binding::{Bindings, Rules};
use domain::call::{CallError, next_key};
use domain::ids::{BootId, RoleName, Timestamp};
use domain::ledger::{Claim, Command, Proposer};
use domain::limits::{Limit, Limits, Rate};
use domain::pod::Pod;
use domain::vault_error::VaultError;

const IP: &str = "10.9.0.1";

async fn started() -> TestEnv {
    started_within(Limits::default()).await
}

async fn started_within(limits: Limits) -> TestEnv {
    let env = TestEnv::within(limits);
    env.answers(IP, [status(200)]);
    env.start();
    env.advance(1).await;
    env
}

async fn call(env: &TestEnv) -> Result<bool, CallError> {
    call_of(env, &pod("web", IP)).await
}

async fn call_of(env: &TestEnv, pod: &Pod) -> Result<bool, CallError> {
    env.with(|state| state.found.insert(pod.reference.name.to_string(), pod.clone()));
    let admitted = admit(env, pod, pod.ips[0]).await?;
    Ok(admitted.deliver(env.dial(&pod.ips).await.unwrap()).await)
}

/// What the listener does with a verified token.
async fn admit(env: &TestEnv, pod: &Pod, from: IpAddr) -> Result<AdmittedCall, CallError> {
    let result = env.calls.admit(&token_of(pod), from).await;

    env.calls.record_answer(RequestKind::Call, &pod.reference, result.as_ref().err());
    result
}

/// Records the claim for a call of the pod `web`, and nothing after it.
async fn claim_call(leader: &TestEnv, attempt: &str) {
    let pod = pod("web", IP).reference;
    let at = leader.now();
    let key = next_key(&pod.uid, at, |key| LedgerPort::read(leader, key)).unwrap();
    let role = RoleName::parse("web").unwrap();
    let by = leader.leadership().author;

    leader.propose(Command::Claim(Claim { key, attempt: attempt.into(), pod, role, by, at })).await.unwrap();
}

/// Pods that accept a push.
fn crowd(env: &TestEnv, namespace: &str, count: usize) -> Vec<Pod> {
    let accepting = |n| {
        let address = format!("10.8.0.{n}");
        env.answers(&address, [status(200)]);
        let mut pod = pod(&format!("{namespace}-{n}"), &address);
        pod.reference.namespace = namespace.into();
        pod
    };
    (1..=count).map(accepting).collect()
}

fn one_in_ten_seconds() -> Rate {
    Rate::from_thousandths(100).unwrap()
}

#[tokio::test(start_paused = true)]
async fn the_limit_on_calls_outlasts_the_leader() {
    let env = started().await;
    assert_eq!(call(&env).await, Ok(true));

    env.ended.cancel();
    env.advance(10).await;
    assert_eq!(call(&env).await, Err(CallError::NotLeading));

    let next = env.next_leader();
    next.start();
    next.advance(10).await;
    assert!(matches!(call(&next).await, Err(CallError::TooSoon(wait)) if wait.as_secs() == 40));

    next.advance(40).await;
    assert_eq!((call(&next).await, next.wraps()), (Ok(true), 2));
}

#[tokio::test(start_paused = true)]
async fn a_pod_may_call_again_after_two_failed_pushes() {
    let answers: [(fn() -> _, _); _] = [(|| status(503), 1), (broken, 0), (|| status(409), 1)];
    for (answer, revoked) in answers {
        let env = started().await;
        env.answers(IP, [answer(), answer(), answer()]);
        for _ in 0..3 {
            assert_eq!(call(&env).await, Ok(false));
        }
        assert_eq!((env.open().len(), env.count(|call| matches!(call, Call::Revoke(..)))), (0, 3 * revoked));

        let refusal = call(&env).await.unwrap_err();
        assert_eq!(refusal.status(), (429, "too_soon"));
        assert!(!refusal.to_string().contains("token_max_ttl"), "{refusal}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_of_a_busy_pod_leaves_the_event_to_the_push() {
    let env = started().await;
    env.answers(IP, [status(409)]);

    assert_eq!(call(&env).await, Ok(false));
    assert_eq!(env.announced("SecretIdRetrying"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_call_during_an_outage_does_not_count() {
    let env = started().await;
    env.with(|state| state.sealed = true);
    assert_eq!(call(&env).await, Ok(false));
    assert_eq!((env.open().len(), env.announced("VaultUnavailable")), (0, 1));
    env.with(|state| state.sealed = false);
    assert_eq!(call(&env).await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn a_pod_has_one_call_at_a_time() {
    let env = started().await;
    env.with(|state| state.vault_takes = Duration::from_secs(5));
    let (first, second) = tokio::join!(call(&env), call(&env));
    assert!(matches!((first, second), (Ok(true), Err(CallError::Unavailable(_)))));
}

#[tokio::test(start_paused = true)]
async fn a_removed_binding_ends_calls() {
    let env = started().await;
    env.rules.send_replace(Arc::new(Rules::Enforced(Bindings::default())));
    assert!(matches!(call(&env).await, Err(CallError::Pod(_))));
    assert_eq!((env.wraps(), env.announced("AppRoleNotAllowed")), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn a_claim_that_commits_late_is_settled() {
    let env = started().await;
    let (pod, at) = (pod("gone", IP).reference, Timestamp(0));
    let (key, role) = (next_key(&pod.uid, at, |_| None).unwrap(), RoleName::parse("web").unwrap());
    let by = Proposer { term: env.term, boot: BootId(1) };
    env.propose(Command::Claim(Claim { key, attempt: "late".into(), pod, role, by, at })).await.unwrap();
    assert_eq!(env.open().len(), 1);

    env.advance(90).await;
    assert_eq!(env.open().len(), 0);
}

#[tokio::test(start_paused = true)]
async fn settling_the_call_of_a_former_leader_spares_a_call_of_the_same_second() {
    let former = TestEnv::new();
    claim_call(&former, "former").await;

    let env = former.next_leader();
    env.answers(IP, [status(200)]);
    env.with(|state| state.vault_takes = Duration::from_secs(3));
    env.start();
    tokio::task::yield_now().await;

    // The first complete list makes the leader settle what it has inherited, while the new call waits for Vault.
    let complete_list = async {
        env.advance(1).await;
        env.send(PodEvent::Synced).await;
    };
    let (accepted, ()) = tokio::join!(call(&env), complete_list);

    assert_eq!(accepted, Ok(true));
    assert_eq!(env.announced("SecretIdDelivered"), 1);
    assert_eq!(env.count(|call| matches!(call, Call::Revoke(..))), 0);
    assert_eq!(env.open().len(), 0);
    assert!(matches!(call(&env).await, Err(CallError::TooSoon(_))));
}

#[tokio::test(start_paused = true)]
async fn a_former_leader_does_not_settle_the_call_of_its_successor() {
    let former = started().await;
    let web = pod("web", IP);
    former.with(|state| state.found.insert("web".into(), web.clone()));
    let stalled = former.calls.admit(&token_of(&web), web.ips[0]).await.unwrap();
    former.ended.cancel();

    let next = former.next_leader();
    claim_call(&next, "next").await;

    assert!(!stalled.deliver(former.dial(&web.ips).await.unwrap()).await);
    assert_eq!(next.count(|call| *call == Call::Outcome), 0);
}

#[tokio::test(start_paused = true)]
async fn a_call_waits_if_all_seconds_that_count_have_an_entry() {
    let env = started().await;
    for number in 0..=60 {
        claim_call(&env, &number.to_string()).await;
    }

    assert!(matches!(call(&env).await, Err(CallError::Unavailable(_))));
    env.advance(1).await;
    assert_eq!(call(&env).await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn calls_keep_each_limit() {
    let (rate, default) = (one_in_ten_seconds(), Limits::default());
    for (limits, limit) in [
        (Limits { vault: rate, ..default }, Limit::Vault),
        (Limits { role: rate, ..default }, Limit::Role),
        (Limits { namespace: rate, ..default }, Limit::Namespace),
        (Limits { in_flight: 1, ..default }, Limit::InFlight),
    ] {
        let env = started_within(limits).await;
        env.with(|state| state.vault_takes = Duration::from_secs(3));
        let ends = join_all(crowd(&env, "apps", 40).iter().map(|pod| call_of(&env, pod))).await;
        let refused = ends.iter().filter(|end| **end == Err(CallError::Limited(Some(limit)))).count();
        assert_eq!((env.wraps(), refused, env.announced("SecretIdDelayed")), (1, 39, 39), "{limit:?}");
        assert_eq!(env.count(|call| *call == Call::Limited(limit)), 39);
    }
}

#[tokio::test(start_paused = true)]
async fn callers_that_come_back_are_served_at_the_rate() {
    let env = started_within(Limits { vault: one_in_ten_seconds(), ..Limits::default() }).await;
    let begun = Instant::now();
    // The longest wait of a sidecar.
    let until_served = async |pod| {
        while call_of(&env, pod).await != Ok(true) {
            assert!(begun.elapsed().as_secs() < 260);
            env.advance(66).await;
        }
        assert!(env.wraps() as u64 <= 1 + begun.elapsed().as_secs() / 10);
    };

    join_all(crowd(&env, "apps", 20).iter().map(until_served)).await;
}

#[tokio::test(start_paused = true)]
async fn a_call_takes_turns_with_the_pushes_of_others() {
    let env = started_within(Limits { vault: one_in_ten_seconds(), ..Limits::default() }).await;
    for pod in crowd(&env, "other", 50) {
        env.apply(&pod).await;
    }

    env.until("a push", |env| env.pushes() == 1).await;
    assert_eq!(call(&env).await, Err(CallError::Limited(Some(Limit::Vault))));

    env.advance(20).await;
    assert_eq!((call(&env).await, env.wraps()), (Ok(true), 3));
}

#[tokio::test(start_paused = true)]
async fn a_kept_turn_still_waits_for_a_free_worker() {
    let env = started_within(Limits { in_flight: 1, ..Limits::default() }).await;
    env.with(|state| state.vault_takes = Duration::from_secs(3));

    for pod in crowd(&env, "other", 50) {
        env.apply(&pod).await;
    }

    env.until("a request", |env| env.wraps() == 1).await;
    assert_eq!(call(&env).await, Err(CallError::Limited(Some(Limit::InFlight))));

    env.until("its turn has passed", |env| env.wraps() == 4).await;
    assert_eq!(call(&env).await, Err(CallError::Limited(None)));
    assert_eq!((call(&env).await, env.count(|call| *call == Call::Delivered)), (Ok(true), 5));
}

#[tokio::test(start_paused = true)]
async fn a_closed_connection_does_not_cost_the_turn() {
    let env = started_within(Limits { vault: one_in_ten_seconds(), ..Limits::default() }).await;
    let others = crowd(&env, "other", 10);
    env.apply(&others[0]).await;
    env.advance(9).await;
    assert!(timeout(Duration::from_millis(100), call(&env)).await.is_err());

    for pod in &others[1..] {
        env.apply(pod).await;
    }

    env.advance(3).await;
    assert_eq!((call(&env).await, env.wraps()), (Ok(true), 2));
}

#[tokio::test(start_paused = true)]
async fn an_unused_turn_is_refunded() {
    let env = started_within(Limits { vault: Rate::MIN, ..Limits::default() }).await;
    let caller = pod("gone", "10.9.0.2");
    env.with(|state| state.found.insert("gone".to_owned(), caller.clone()));
    drop(env.calls.admit(&token_of(&caller), caller.ips[0]).await.unwrap());
    assert_eq!(call(&env).await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_stops_calling_loses_its_place() {
    let env = started_within(Limits { vault: Rate::MIN, ..Limits::default() }).await;
    join_all(crowd(&env, "apps", 10).iter().map(|pod| call_of(&env, pod))).await;
    env.advance(100).await;
    assert_eq!(call(&env).await, Ok(true));
}

#[tokio::test(start_paused = true)]
async fn refused_pods_delay_only_themselves() {
    let env = started().await;
    let mut refused = crowd(&env, "other", 200);
    refused.iter_mut().for_each(|pod| pod.role_request = None);

    let calls_thrice = async |pod| {
        for _ in 0..3 {
            assert!(matches!(call_of(&env, pod).await, Err(CallError::Pod(_))));
        }
    };

    let begun = Instant::now();
    let (_, served) =
        tokio::join!(join_all(refused.iter().map(calls_thrice)), async { (call(&env).await, begun.elapsed()) });
    assert_eq!((served, begun.elapsed()), ((Ok(true), Duration::ZERO), Duration::from_secs(2)));
}

#[tokio::test(start_paused = true)]
async fn a_pod_costs_one_read_and_one_request_a_second() {
    let env = started().await;
    let rejected = VaultError::Rejected { status: 400, cause: "no".into() };
    env.with(|state| state.vault_errors.insert("web".to_owned(), rejected));
    let begun = Instant::now();
    join_all((0..50).map(|_| call(&env))).await;
    assert_eq!((env.count(|call| matches!(call, Call::Read(_))), env.wraps(), begun.elapsed().as_secs()), (2, 2, 1));
}

#[tokio::test(start_paused = true)]
async fn calls_are_served_until_the_grace_period_ends() {
    let env = started().await;
    let deleted = Pod { deleting: true, grace_ends: Some(Timestamp(100_000)), ..pod("web", IP) };
    assert_eq!(call_of(&env, &deleted).await, Ok(true));
    env.advance(100).await;
    assert_eq!(call_of(&env, &deleted).await, Err(CallError::Gone));
}

#[tokio::test(start_paused = true)]
async fn another_address_is_announced_with_its_cause() {
    for (host_network, words) in [(false, "service mesh"), (true, "tunnel")] {
        let env = started().await;
        let caller = Pod { host_network, ..pod("web", IP) };
        env.with(|state| state.found.insert("web".to_owned(), caller.clone()));

        let refusal = admit(&env, &caller, "10.244.1.0".parse().unwrap()).await.err().unwrap();
        let notes: Vec<String> = env.with(|state| state.announcements.iter().map(Announcement::note).collect());
        assert!(refusal.to_string().contains(words) && notes[0].contains(words), "{refusal} {notes:?}");

        let begun = Instant::now();
        assert_eq!((call(&env).await, begun.elapsed()), (Ok(true), Duration::ZERO), "the pod itself is not paused");
    }
}

#[tokio::test(start_paused = true)]
async fn the_drain_waits_for_a_call_but_not_for_its_turn() {
    let env = TestEnv::within(Limits { vault: Rate::MIN, ..Limits::default() });
    env.receiver(IP, Receiver::TakesAfter(Duration::from_secs(7)));

    let service = env.start();
    env.advance(1).await;

    let waits = async {
        env.until("a push", |env| env.pushes() == 1).await;
        call_of(&env, &crowd(&env, "apps", 1)[0]).await
    };

    let stops = async {
        env.advance(1).await;
        env.ended.cancel();
        service.await.unwrap();
        (env.announced("SecretIdDelivered"), env.open().len())
    };
    assert_eq!(tokio::join!(call(&env), waits, stops), (Ok(true), Err(CallError::NotLeading), (1, 0)));
}

#[tokio::test(start_paused = true)]
async fn unanswered_call_is_revoked_once_the_pod_has_accepted_a_push() {
    for (has_push, revoked) in [(true, 1), (false, 0)] {
        let env = started().await;
        let pod = pod("web", IP);
        env.with(|state| state.found.insert("web".to_owned(), pod.clone()));
        let admitted = admit(&env, &pod, pod.ips[0]).await.unwrap();

        if has_push {
            env.apply(&pod).await;
            env.advance(1).await;
        }
        env.answers(IP, [broken()]);

        assert!(!admitted.deliver(env.dial(&pod.ips).await.unwrap()).await);
        assert_eq!(env.count(|call| matches!(call, Call::Revoke(..))), revoked);
    }
}
