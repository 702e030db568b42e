//! The leader's view of a pod during its delivery.

use std::time::Duration;

use super::env::{Receiver, TestEnv, status};
use super::fixtures::{pod, running, with_status};
use crate::explain::Queries;
use crate::ports::PodEvent;
use domain::announcement::Announcement;
use domain::ids::PodUid;
use domain::vault_error::VaultError;
use domain::work::{AddressTaken, Stage as Seen};

fn leader(env: &TestEnv) -> Queries {
    let queries = Queries::default();
    env.start_with_queries(queries.open());
    queries
}

fn uid(name: &str) -> PodUid {
    pod(name, "10.0.0.1").reference.uid
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_pod_is_explained_with_its_failures() {
    let env = TestEnv::new();
    let queries = leader(&env);
    env.apply(&pod("a", "10.0.0.1")).await;
    env.advance(20).await;

    let work = queries.ask(&uid("a")).await.unwrap();
    assert_eq!((work.stage, work.in_progress), (Some(Seen::Waiting), false));
    assert!(work.dial_failures > 5, "{work:?}");
    assert!(work.next.is_some_and(|next| next <= Duration::from_secs(5)), "{work:?}");
    assert!(work.seen_for.is_some_and(|seen| seen >= Duration::from_secs(19)), "{work:?}");
}

#[tokio::test(start_paused = true)]
async fn an_open_circuit_breaker_is_explained() {
    for (error, reason) in [(VaultError::UnknownRole, "AppRoleRefused"), (VaultError::Sealed, "VaultUnavailable")] {
        let env = TestEnv::new();
        env.with(|state| state.vault_errors.insert("sample-app".to_owned(), error.clone()));

        let queries = leader(&env);
        env.apply_accepting("a", "10.0.0.1").await;
        env.until("a refusal", |env| env.announced(reason) > 0).await;

        let (why, _) = queries.ask(&uid("a")).await.unwrap().gate.unwrap();
        assert_eq!(why.reason(), reason);
        assert!(why.note().contains(&error.to_string()), "{why:?}");
        assert!(!matches!(why, Announcement::Delivered { .. }));
    }
}

// No reachable pod has asked Vault since.
#[tokio::test(start_paused = true)]
async fn an_expired_circuit_breaker_is_not_explained() {
    let env = TestEnv::new();
    env.with(|state| state.sealed = true);

    let queries = leader(&env);
    env.apply_accepting("a", "10.0.0.1").await;
    env.until("a refusal", |env| env.announced("VaultUnavailable") > 0).await;
    env.receiver("10.0.0.1", Receiver::Silent);
    env.advance(60).await;

    let work = queries.ask(&uid("a")).await.unwrap();
    assert!(work.gate.is_none() && work.dial_failures > 0, "{work:?}");
}

#[tokio::test(start_paused = true)]
async fn running_and_settled_pushes_are_explained() {
    let env = TestEnv::new();
    let queries = leader(&env);

    env.receiver("10.0.0.1", Receiver::Hangs);
    env.answers("10.0.0.2", [status(200)]);
    env.apply(&pod("hangs", "10.0.0.1")).await;
    env.apply(&pod("takes", "10.0.0.2")).await;
    env.until("two pushes", |env| env.pushes() == 2).await;
    env.until("an outcome", |env| env.announced("SecretIdDelivered") == 1).await;
    assert!(queries.ask(&uid("hangs")).await.unwrap().in_progress);
    assert_eq!(queries.ask(&uid("takes")).await.unwrap().stage, Some(Seen::Settled));
}

#[tokio::test(start_paused = true)]
async fn a_shared_address_is_explained() {
    let env = TestEnv::new();
    let queries = leader(&env);

    let mut other = pod("b", "10.0.0.1");
    other.role_request = None;
    env.apply(&other).await;
    env.apply(&pod("a", "10.0.0.1")).await;
    env.until("announced", |env| env.announced("PodAddressShared") > 0).await;

    let work = queries.ask(&uid("a")).await.unwrap();
    assert_eq!(work.address, Some(AddressTaken::Shared("10.0.0.1".to_owned())));
}

#[tokio::test(start_paused = true)]
async fn unknown_pods_and_former_leaders_give_no_answer() {
    let env = TestEnv::new();
    let queries = leader(&env);
    assert_eq!(queries.ask(&uid("unknown")).await, None);

    let waiting = with_status(pod("a", "10.0.0.1"), running("containerd://a-0"));
    env.apply(&waiting).await;
    env.send(PodEvent::Synced).await;
    env.until("a dial", |env| !env.trace().is_empty()).await;
    assert!(queries.ask(&uid("a")).await.is_some());

    env.ended.cancel();
    env.advance(1).await;
    assert_eq!(queries.ask(&uid("a")).await, None, "its state is gone");
    assert_eq!(Queries::default().ask(&uid("a")).await, None, "there never was a leader");
}
