//! Failures of Vault, the ledger or single pods: nothing is lost, retries are slow, and other pods are served.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::env::{Call, Receiver, TestEnv, status};
use super::fixtures::{pod, with_status};
use crate::leader::pods::{MAX_TRACKED_PODS, RESYNC_BELOW};
use crate::ports::Incident;
use domain::backoff::VAULT;
use domain::binding::Rules;
use domain::pod::{ContainerState, Pod};
use domain::vault_error::VaultError;

fn address(n: usize) -> String {
    format!("10.0.{}.{}", n / 250, n % 250 + 1)
}

#[tokio::test(start_paused = true)]
async fn pods_are_served_once_vault_is_unsealed() {
    let env = TestEnv::new();
    env.with(|state| state.sealed = true);
    env.start();

    for n in 0..200 {
        env.answers(&address(n), [status(200)]);
        env.apply(&pod(&format!("web-{n}"), &address(n))).await;
    }

    env.advance(60).await;
    let asked = env.wraps();
    assert!(asked < 200 + 15, "{asked} requests in a minute");
    assert!(env.announced("VaultUnavailable") >= 200);

    env.with(|state| state.sealed = false);
    env.until("all served", |w| w.announced("SecretIdDelivered") == 200).await;
}

#[tokio::test(start_paused = true)]
async fn unreachable_pods_do_not_delay_the_recovery() {
    let env = TestEnv::new();
    env.with(|state| state.sealed = true);
    env.start();

    for n in 0..5 {
        env.answers(&address(n), [status(200)]);
        env.apply(&pod(&format!("web-{n}"), &address(n))).await;
    }

    env.advance(60).await;
    env.with(|state| state.sealed = false);

    for n in 0..4 {
        env.receiver(&address(n), Receiver::Silent);
    }

    let well = Instant::now();
    env.until("the last one is served", |w| w.announced("SecretIdDelivered") == 1).await;
    // The longest wait between two requests to a sealed Vault, and some time for the dials.
    assert!(well.elapsed() < VAULT.max + Duration::from_secs(1), "{:?}", well.elapsed());
}

// The probe used to be chosen before its pod was dialled, so unreachable pods could take every probe.
#[tokio::test(start_paused = true)]
async fn deleted_pods_do_not_delay_the_recovery() {
    let env = TestEnv::new();
    env.with(|state| state.sealed = true);
    env.start();
    env.apply_accepting("first", "10.9.0.1").await;
    env.until("Vault is known to be sealed", |w| w.announced("VaultUnavailable") == 1).await;
    env.send(crate::ports::PodEvent::Removed(pod("first", "10.9.0.1").into())).await;
    env.with(|state| state.sealed = false);

    for n in 0..10 {
        env.receiver(&address(n), Receiver::Gone);
        env.apply(&pod(&format!("gone-{n}"), &address(n))).await;
    }

    env.advance(60).await;
    env.apply_accepting("new", "10.9.0.2").await;

    let seen = Instant::now();
    env.until("served", |w| w.announced("SecretIdDelivered") == 1).await;
    assert!(seen.elapsed() < Duration::from_secs(1), "{:?}", seen.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_hanging_push_does_not_delay_the_recovery() {
    let env = TestEnv::new();
    env.with(|state| (state.sealed, state.vault_takes) = (true, Duration::from_millis(10)));
    env.start();
    env.receiver("10.9.0.1", Receiver::Hangs);
    env.apply(&pod("hangs", "10.9.0.1")).await;
    env.until("Vault is known to be sealed", |w| w.announced("VaultUnavailable") == 1).await;
    env.with(|state| state.sealed = false);

    for n in 0..5 {
        env.answers(&address(n), [status(200)]);
        env.apply(&pod(&format!("web-{n}"), &address(n))).await;
    }

    let well = Instant::now();
    env.until("the others are served", |w| w.announced("SecretIdDelivered") == 5).await;
    assert!(well.elapsed() < Duration::from_secs(1), "{:?}", well.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_slow_vault_causes_no_push_to_a_dead_connection() {
    let env = TestEnv::new();
    env.with(|state| state.vault_takes = Duration::from_secs(10));
    env.start();

    for n in 0..250 {
        env.answers(&address(n), [status(200)]);
        env.apply(&pod(&format!("web-{n}"), &address(n))).await;
    }

    env.until("all served", |w| w.announced("SecretIdDelivered") == 250).await;
    assert_eq!(env.announced("SecretIdRetrying"), 0);
}

#[tokio::test(start_paused = true)]
async fn an_unknown_role_is_announced_and_delays_no_other() {
    let env = TestEnv::new();
    env.with(|state| state.vault_errors.insert("missing".into(), VaultError::UnknownRole));
    env.start();

    for n in 0..50 {
        let mut lost = pod(&format!("lost-{n}"), &address(n));
        lost.role_request.as_mut().unwrap().role = Some("missing".into());
        env.answers(&address(n), [status(200)]);
        env.apply(&lost).await;
    }

    env.apply_accepting("web-0", "10.9.0.1").await;
    env.until("the other one is served", |w| w.announced("SecretIdDelivered") == 1).await;
    env.advance(300).await;

    let asked = env.count(|call| *call == Call::Wrap("missing".into()));
    assert!(asked < 50 + 20, "{asked} requests for a role that does not exist");
    assert!(env.announced("AppRoleRefused") >= 50, "each author gets an Event");

    // Once the role exists, all pods are served. The receivers never exit, so some are served twice.
    env.with(|state| state.vault_errors.clear());

    let first_time = |w: &TestEnv| {
        w.announced("SecretIdDelivered") - w.announced("SecretIdDeliveredAgain").min(w.announced("SecretIdDelivered"))
    };
    env.until("all", |w| first_time(w) >= 51).await;
}

#[tokio::test(start_paused = true)]
async fn one_pods_refused_request_delays_no_other_pod() {
    let env = TestEnv::new();
    let refused = VaultError::Rejected { status: 400, cause: "invalid metadata".into() };
    env.with(|state| state.vault_errors.insert("odd".into(), refused));
    env.start();
    env.apply_accepting("odd", "10.9.0.1").await;
    env.until("refused", |w| w.announced("AppRoleRefused") == 1).await;
    let begun = tokio::time::Instant::now();

    for n in 0..50 {
        env.answers(&address(n), [status(200)]);
        env.apply(&pod(&format!("web-{n}"), &address(n))).await;
    }

    env.until("all others", |w| w.announced("SecretIdDelivered") == 50).await;
    assert!(begun.elapsed() < Duration::from_secs(1), "{:?}", begun.elapsed());

    let before = env.wraps();
    env.advance(20).await;
    assert!((1..=4).contains(&(env.wraps() - before)), "asked again, and slowly: {}", env.wraps() - before);
}

#[tokio::test(start_paused = true)]
async fn a_mirror_pod_is_served_with_a_warning() {
    let env = TestEnv::new();
    env.start();
    env.answers("10.9.0.1", [status(200)]);
    env.answers("10.9.0.2", [status(200)]);
    env.apply(&Pod { service_account: "".into(), ..pod("static", "10.9.0.1") }).await;
    env.apply(&pod("web-0", "10.9.0.2")).await;
    env.until("both are served", |w| w.announced("SecretIdDelivered") == 2).await;
    assert_eq!(env.announced("MirrorPod"), 1);
}

#[tokio::test(start_paused = true)]
async fn a_mirror_pod_needs_the_stated_risk() {
    let env = TestEnv::new();
    env.rules.send_replace(Arc::new(Rules::OpenWithoutMirrorPods));
    env.start();
    env.answers("10.9.0.1", [status(200)]);
    env.answers("10.9.0.2", [status(200)]);
    env.apply(&Pod { service_account: "".into(), ..pod("static", "10.9.0.1") }).await;
    env.apply(&pod("web-0", "10.9.0.2")).await;
    env.until("one is served", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!((env.announced("SecretIdNotDelivered"), env.wraps()), (1, 1));
}

// While the leadership lasts, only this leader can record the outcome.
#[tokio::test(start_paused = true)]
async fn a_failed_outcome_is_recorded_again() {
    let env = TestEnv::new();
    env.with(|state| state.outcomes_lost = 3);
    env.start();
    env.apply_accepting("web-0", "10.9.0.1").await;
    env.until("it is settled", |w| w.with(|state| !state.ledger.is_empty() && state.ledger.open().next().is_none()))
        .await;
    assert_eq!((env.pushes(), env.wraps()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn hanging_pods_delay_no_others() {
    let env = TestEnv::new();
    env.start();

    for n in 0..500 {
        env.receiver(&address(n), Receiver::Hangs);
        env.apply(&pod(&format!("hung-{n}"), &address(n))).await;
    }

    env.until("all hang", |w| w.pushes() == 500).await;
    let before = tokio::time::Instant::now();
    env.apply_accepting("web-0", "10.9.0.1").await;
    env.until("served", |w| w.announced("SecretIdDelivered") == 1).await;
    assert!(before.elapsed().as_millis() < 1_000);
}

// Without a valid lease nothing is pushed.
#[tokio::test(start_paused = true)]
async fn without_a_lease_the_secret_id_is_revoked() {
    let env = TestEnv::new();
    env.with(|state| state.vault_takes = Duration::from_secs(1));
    env.answers("10.0.0.1", [status(200)]);
    env.start();

    env.apply(&pod("web-0", "10.0.0.1")).await;
    env.until("asked", |w| w.wraps() == 1).await;
    env.with(|state| state.lease_lost = true);
    env.until("neutralised", |w| w.count(|call| matches!(call, Call::Revoke(..))) >= 1).await;
    env.advance(60).await;
    assert_eq!((env.pushes(), env.wraps()), (0, 1), "the new leader needs Vault");
    assert!(env.count(|call| *call == Call::Incident(Incident::NeverSent)) >= 1);
}

// The connection used to stay open for as long as the leader had no majority.
#[tokio::test(start_paused = true)]
async fn a_leader_without_majority_closes_the_connection() {
    let env = TestEnv::new();
    env.with(|state| state.no_majority = true);
    env.answers("10.0.0.1", [status(200)]);
    env.start();
    env.apply(&pod("web-0", "10.0.0.1")).await;
    env.until("issued", |w| w.wraps() == 1).await;
    env.advance(5).await;
    assert_eq!((env.count(|call| matches!(call, Call::HungUp(_))), env.pushes()), (1, 0));
    assert_eq!(env.count(|call| *call == Call::Outcome), 0, "there is still no majority");
}

#[tokio::test(start_paused = true)]
async fn an_old_claim_is_confirmed_before_use() {
    let env = TestEnv::new();
    env.start();
    env.apply(&pod("web-0", "10.0.0.1")).await;
    env.with(|state| state.lease_lost = true);

    // Longer than a claim counts as fresh, and longer than the wait between two dials.
    env.advance(15).await;
    env.answers("10.0.0.1", [status(200)]);
    env.advance(60).await;
    assert_eq!(env.wraps(), 0);

    env.with(|state| state.lease_lost = false);
    env.until("served", |w| w.announced("SecretIdDelivered") == 1).await;
}

#[tokio::test(start_paused = true)]
async fn pods_with_a_shared_address_are_not_served() {
    let env = TestEnv::new();
    env.answers("10.0.0.1", [status(200)]);
    env.start();

    let mut stranger = pod("old", "10.0.0.1");
    stranger.role_request = None;
    env.apply(&stranger).await;
    env.apply(&pod("web-0", "10.0.0.1")).await;
    env.until("announced", |w| w.announced("PodAddressShared") >= 1).await;
    env.advance(30).await;
    assert_eq!(env.pushes(), 0);

    env.send(crate::ports::PodEvent::Removed(stranger.into())).await;
    env.until("served", |w| w.announced("SecretIdDelivered") == 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_dropped_pod_does_not_keep_its_address() {
    let env = TestEnv::new();
    env.start();

    let mut waiting = with_status(pod("web", "10.0.0.1"), ContainerState::Waiting);
    waiting.ips.clear();

    for n in 0..MAX_TRACKED_PODS {
        waiting.reference.uid = n.to_string().as_str().into();
        env.apply(&waiting).await;
    }

    env.apply(&pod("beyond", "10.0.0.1")).await;
    env.until("no room", |w| w.count(|call| *call == Call::Incident(Incident::TooManyPods)) == 1).await;

    for left in [pod("beyond", "10.0.0.1"), waiting] {
        env.send(crate::ports::PodEvent::Removed(left.into())).await;
    }

    env.apply_accepting("next", "10.0.0.1").await;
    env.until("served", |w| w.announced("SecretIdDelivered") == 1).await;
}

#[tokio::test(start_paused = true)]
async fn dropped_pods_are_listed_again_once_there_is_room() {
    let env = TestEnv::new();
    env.start();

    let mut waiting = with_status(pod("web", "10.0.0.1"), ContainerState::Waiting);
    waiting.ips.clear();

    let uid = |n: usize| n.to_string().as_str().into();
    for n in 0..MAX_TRACKED_PODS {
        waiting.reference.uid = uid(n);
        env.apply(&waiting).await;
    }

    env.apply(&pod("beyond", "10.0.0.2")).await;
    env.until("no room", |w| w.count(|call| *call == Call::Incident(Incident::TooManyPods)) == 1).await;

    for n in RESYNC_BELOW..MAX_TRACKED_PODS {
        assert_eq!(env.with(|state| state.subscriptions), 1);
        waiting.reference.uid = uid(n);
        env.send(crate::ports::PodEvent::Removed(waiting.clone().into())).await;
    }

    env.advance(1).await;
    assert_eq!(env.with(|state| state.subscriptions), 2);
}

#[tokio::test(start_paused = true)]
async fn a_former_leader_claims_nothing() {
    let env = TestEnv::new();
    let service = env.start();

    env.apply(&pod("web-0", "10.0.0.1")).await;
    env.until("claimed", |w| w.count(|call| *call == Call::Claim) == 1).await;
    env.ended.cancel();
    service.await.unwrap();
    env.answers("10.0.0.1", [status(200)]);
    env.advance(60).await;
    assert_eq!(env.pushes(), 0);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_claimed_before_the_login() {
    let env = TestEnv::new();
    env.with(|state| state.not_logged_in = Some("Vault is sealed; unseal it"));
    env.answers("10.0.0.1", [status(200)]);
    env.start();
    env.apply(&pod("web-0", "10.0.0.1")).await;
    env.until("announced", |w| w.announced("VaultUnavailable") == 1).await;
    env.advance(60).await;
    assert_eq!(env.count(|call| *call == Call::Claim), 0);

    env.log_in();
    env.until("served", |w| w.announced("SecretIdDelivered") == 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_worker_panic_affects_only_its_pod() {
    let env = TestEnv::new();
    env.receiver("10.0.0.1", Receiver::Panics);
    env.answers("10.0.0.2", [status(200)]);
    env.start();
    env.apply(&pod("bad", "10.0.0.1")).await;
    env.until("it died", |w| w.pushes() == 1).await;
    env.apply(&pod("good", "10.0.0.2")).await;
    env.until("the other one is served", |w| w.announced("SecretIdDelivered") == 1).await;
    assert_eq!(env.announced("SecretIdNotDelivered"), 1, "its author gets an Event");

    // Another pod can use its address again.
    env.send(crate::ports::PodEvent::Removed(pod("bad", "10.0.0.1").into())).await;
    env.apply_accepting("next", "10.0.0.1").await;
    env.until("its successor too", |w| w.announced("SecretIdDelivered") == 2).await;
}
