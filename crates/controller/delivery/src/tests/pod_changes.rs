//! A pod changes while its init container waits: the next step follows the new state.

use std::time::Duration;

use tokio::time::Instant;

use super::env::{Call, TestEnv, broken, status};
use super::fixtures::pod;
use domain::pod::Pod;
use domain::vault_error::VaultError;

const IP: &str = "10.0.0.1";

fn asks_for(role: Option<&str>) -> Pod {
    let mut pod = pod("web-0", IP);
    if let Some(role_request) = &mut pod.role_request {
        role_request.role = role.map(Into::into);
    }
    pod
}

fn dials(env: &TestEnv) -> usize {
    env.count(|call| matches!(call, Call::Dial(_)))
}

// The Event about an unknown role asks the author to correct the annotation.
#[tokio::test(start_paused = true)]
async fn a_corrected_role_is_asked_for_at_once() {
    let env = TestEnv::new();
    env.with(|state| state.vault_errors.insert("mistyped".into(), VaultError::UnknownRole));
    env.answers(IP, [status(200)]);
    env.start();
    env.apply(&asks_for(Some("mistyped"))).await;
    env.until("refused", |w| w.announced("AppRoleRefused") == 1).await;

    let corrected = Instant::now();
    env.apply(&asks_for(Some("right"))).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
    assert!(corrected.elapsed() < Duration::from_secs(1), "{:?}", corrected.elapsed());
    assert_eq!(env.count(|call| *call == Call::Wrap("right".into())), 1);
}

// Vault destroys a secret_id by its role and accessor.
#[tokio::test(start_paused = true)]
async fn an_open_attempt_keeps_its_role() {
    let env = TestEnv::new();
    env.answers(IP, [broken()]);
    env.start();
    env.apply(&asks_for(Some("first"))).await;
    env.until("unknown", |w| w.count(|call| *call == Call::Outcome) == 1).await;
    env.answers(IP, [status(200)]);
    env.apply(&asks_for(Some("second"))).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;

    let roles: Vec<(u32, String)> = env.with(|state| {
        let entries = state.ledger.named("apps", "web-0");
        entries.map(|(key, entry)| (key.generation, entry.role.to_string())).collect()
    });
    assert_eq!(roles, [(0, "first".to_owned()), (1, "second".to_owned())]);
}

#[tokio::test(start_paused = true)]
async fn a_terminating_pod_is_no_longer_served() {
    let env = TestEnv::new();
    env.start();
    env.apply(&pod("web-0", IP)).await;
    env.until("dialled", |w| dials(w) > 0).await;

    let mut going = pod("web-0", IP);
    going.deleting = true;
    env.apply(&going).await;
    env.advance(1).await;

    let before = dials(&env);
    env.answers(IP, [status(200)]);
    env.advance(60).await;
    assert_eq!((dials(&env), env.wraps()), (before, 0));
}

#[tokio::test(start_paused = true)]
async fn a_refused_pod_waits_until_it_is_corrected() {
    let env = TestEnv::new();
    env.start();
    env.apply(&pod("web-0", IP)).await;
    env.until("dialled", |w| dials(w) > 0).await;
    env.apply(&asks_for(None)).await;
    env.until("announced", |w| w.announced("SecretIdNotDelivered") == 1).await;
    env.answers(IP, [status(200)]);
    env.advance(60).await;
    assert_eq!(env.wraps(), 0);

    env.apply(&pod("web-0", IP)).await;
    env.until("delivered", |w| w.announced("SecretIdDelivered") == 1).await;
}
