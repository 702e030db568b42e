use std::sync::Arc;

use super::env::{Call, TestEnv, broken, status};
use crate::fixtures::{pod, token_of};
use crate::ports::{LedgerPort, PodClient};
use domain::binding::{Bindings, Rules};
use domain::call::{CallError, next_key};
use domain::ids::{BootId, RoleName, Timestamp};
use domain::ledger::{Claim, Command, Proposer};

const IP: &str = "10.9.0.1";

async fn started() -> TestEnv {
    let env = TestEnv::new();
    env.with(|state| state.found.insert("web".to_owned(), pod("web", IP)));
    env.answers(IP, [status(200)]);
    env.start();
    env.advance(1).await;
    env
}

async fn call(env: &TestEnv) -> Result<bool, CallError> {
    let ip = IP.parse().unwrap();
    let admitted = env.calls.admit(&token_of(&pod("web", IP)), ip).await?;
    Ok(admitted.deliver(env.dial(&[ip]).await.unwrap()).await)
}

#[tokio::test(start_paused = true)]
async fn the_limit_on_calls_outlasts_the_leader() {
    let env = started().await;
    assert_eq!(call(&env).await, Ok(true));
    env.ended.cancel();
    assert_eq!(call(&env).await, Err(CallError::NotLeading));
    let next = env.next_leader();
    next.start();
    next.advance(20).await;
    assert!(matches!(call(&next).await, Err(CallError::TooSoon(wait)) if wait.as_secs() == 40));
    next.advance(40).await;
    assert_eq!((call(&next).await, next.wraps()), (Ok(true), 2));
}

#[tokio::test(start_paused = true)]
async fn a_failed_push_is_settled_and_counts() {
    for (answer, revoked) in [(status(503), 1), (broken(), 0), (status(409), 0)] {
        let env = started().await;
        env.answers(IP, [answer]);
        assert_eq!(call(&env).await, Ok(false));
        assert_eq!((env.open().len(), env.count(|call| matches!(call, Call::Revoke(..)))), (0, revoked));
        assert!(matches!(call(&env).await, Err(CallError::TooSoon(_))));
    }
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
    let _first = env.calls.admit(&token_of(&pod("web", IP)), IP.parse().unwrap()).await.unwrap();
    assert!(matches!(call(&env).await, Err(CallError::Unavailable(_))));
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
