use std::sync::atomic::{AtomicUsize, Ordering};

use super::*;
use crate::test_support::fake_vault::{ReceivedRequest, Reply, Rig, errors};
use delivery::ports::SecretIssuer;

const DESTROY: &str = "auth/approle/role/web/secret-id-accessor/destroy";
const DESTROY_URL: &str = "/v1/auth/approle/role/web/secret-id-accessor/destroy";
const CAPABILITIES: &str = "/v1/sys/capabilities-self";
const UNWRAP: &str = "/v1/sys/wrapping/unwrap";
const WRAPPING: &str = "hvs.wrapping";

fn capabilities(granted: &str) -> Reply {
    Reply::Body(200, serde_json::json!({"data": {DESTROY: [granted], "capabilities": [granted]}}).to_string())
}

async fn rig(granted: &'static str, destroy: Reply, unwrap: Reply) -> Rig {
    let script = move |seen: &ReceivedRequest| match seen.path.as_str() {
        CAPABILITIES => Some(capabilities(granted)),
        DESTROY_URL => Some(destroy.clone()),
        UNWRAP => Some(unwrap.clone()),
        _ => None,
    };
    Rig::start(script).await.usable().await
}

async fn revoke(rig: &Rig, with_token: bool) -> Revocation {
    let accessors = Accessors { wrapping: "acc-w".into(), secret_id: Some("acc-s".into()) };
    let token = with_token.then(|| SecretString::from(WRAPPING));
    rig.handle.revoke(&RoleName::parse("web").unwrap(), &accessors, token).await
}

fn ok() -> Reply {
    Reply::new(204, "")
}

fn unwrapped() -> Reply {
    Reply::new(200, r#"{"data":{"secret_id":"x"}}"#)
}

#[tokio::test]
async fn secret_id_is_destroyed_if_the_policy_allows_it() {
    for granted in ["update", "root"] {
        let rig = rig(granted, ok(), unwrapped()).await;
        for _ in 0..3 {
            assert_eq!(revoke(&rig, true).await, Revocation::Destroyed);
        }

        assert_eq!(rig.fake.count(CAPABILITIES), 1);
        assert_eq!(rig.fake.count(UNWRAP), 0);

        let last = rig.fake.seen().pop().unwrap();
        assert_eq!(last.body, r#"{"secret_id_accessor":"acc-s"}"#);
    }
}

#[tokio::test]
async fn missing_secret_id_counts_as_destroyed() {
    let gone = r#"1 error occurred:\n\t* failed to find accessor entry for secret_id_accessor: "acc-s""#;
    for reply in [
        errors(500, gone),
        errors(404, gone),
        Reply::new(404, r#"{"errors":[]}"#),
        errors(500, r#"1 error occurred:\n\t* role "web" does not exist"#),
    ] {
        let rig = rig("update", reply, unwrapped()).await;
        assert_eq!(revoke(&rig, false).await, Revocation::Destroyed);
        assert_eq!(rig.fake.count(DESTROY_URL), 1);
    }
}

// A standby that lags behind does not know the `secret_id` yet.
#[tokio::test]
async fn missing_young_secret_id_is_looked_for_again() {
    let tries = std::sync::Arc::new(AtomicUsize::new(0));
    let counted = std::sync::Arc::clone(&tries);
    let script = move |seen: &ReceivedRequest| match seen.path.as_str() {
        CAPABILITIES => Some(capabilities("update")),
        DESTROY_URL if counted.fetch_add(1, Ordering::Relaxed) == 0 => {
            Some(errors(500, "failed to find accessor entry for secret_id_accessor"))
        }
        DESTROY_URL => Some(ok()),
        _ => None,
    };

    let rig = Rig::start(script).await.usable().await;
    rig.handle.shared.recent_secret_ids.insert("acc-s".into(), ());
    assert_eq!(revoke(&rig, false).await, Revocation::Destroyed);
    assert_eq!(tries.load(Ordering::Relaxed), 2);
}

#[tokio::test]
async fn secret_id_that_stays_missing_counts_as_destroyed() {
    let rig = rig("update", errors(404, "failed to find accessor entry"), unwrapped()).await;
    rig.handle.shared.recent_secret_ids.insert("acc-s".into(), ());
    assert_eq!(revoke(&rig, true).await, Revocation::Destroyed);
    assert_eq!(rig.fake.count(DESTROY_URL), TRIES as usize);
}

// As with the policy of the Go version.
#[tokio::test]
async fn secret_id_is_unwrapped_without_the_capability() {
    let rig = rig("deny", ok(), unwrapped()).await;
    assert_eq!(revoke(&rig, true).await, Revocation::Unwrapped);
    assert_eq!(revoke(&rig, false).await, Revocation::LeftToExpire);
    assert_eq!(rig.fake.count(DESTROY_URL), 0);
    assert_eq!(rig.fake.count(CAPABILITIES), 1);

    let unwrap: Vec<_> = rig.fake.seen().into_iter().filter(|seen| seen.path == UNWRAP).collect();
    assert_eq!(unwrap[0].token(), Some(WRAPPING), "with the wrapping token itself");
}

#[tokio::test]
async fn unreadable_capabilities_count_as_denied() {
    let script = |seen: &ReceivedRequest| match seen.path.as_str() {
        CAPABILITIES => Some(errors(403, "permission denied")),
        UNWRAP => Some(unwrapped()),
        _ => None,
    };
    let rig = Rig::start(script).await.usable().await;
    assert_eq!(revoke(&rig, true).await, Revocation::Unwrapped);
    assert_eq!(revoke(&rig, true).await, Revocation::Unwrapped);
    assert_eq!(rig.fake.count(CAPABILITIES), 1);
}

#[tokio::test]
async fn invalid_token_says_nothing_about_the_policy() {
    let lookups = AtomicUsize::new(0);
    let script = move |seen: &ReceivedRequest| match seen.path.as_str() {
        "/v1/auth/token/lookup-self" if lookups.fetch_add(1, Ordering::Relaxed) == 0 => None,
        _ => Some(errors(403, "permission denied")),
    };

    let rig = Rig::start(script).await.usable().await;
    assert_eq!(revoke(&rig, false).await, Revocation::LeftToExpire);
    assert_eq!(rig.fake.count(CAPABILITIES), 1);
    assert_eq!(rig.handle.shared.may_destroy.get(&RoleName::parse("web").unwrap()), None);
}

#[tokio::test]
async fn removed_capability_is_noticed() {
    let rig = rig("update", errors(403, "permission denied"), unwrapped()).await;
    assert_eq!(revoke(&rig, true).await, Revocation::Unwrapped);
    assert_eq!(revoke(&rig, true).await, Revocation::Unwrapped);
    assert_eq!(rig.fake.count(CAPABILITIES), 2);
}

// A `secret_id` that another client unwrapped does not expire with its wrapping token.
#[tokio::test]
async fn unknown_capability_is_tried() {
    let script = |seen: &ReceivedRequest| match seen.path.as_str() {
        CAPABILITIES => Some(Reply::new(502, "")),
        DESTROY_URL => Some(ok()),
        _ => None,
    };
    let rig = Rig::start(script).await.usable().await;
    assert_eq!(revoke(&rig, false).await, Revocation::Destroyed);
}

#[tokio::test]
async fn temporary_errors_are_retried_a_few_times() {
    let tries = std::sync::Arc::new(AtomicUsize::new(0));
    let counted = std::sync::Arc::clone(&tries);
    let script = move |seen: &ReceivedRequest| match seen.path.as_str() {
        CAPABILITIES => Some(capabilities("update")),
        DESTROY_URL if counted.fetch_add(1, Ordering::Relaxed) == 1 => Some(ok()),
        DESTROY_URL => Some(Reply::new(502, "")),
        _ => None,
    };

    let rig = Rig::start(script).await.usable().await;
    assert_eq!(revoke(&rig, false).await, Revocation::Destroyed);
    assert_eq!(tries.load(Ordering::Relaxed), 2);
    assert_eq!(revoke(&rig, false).await, Revocation::LeftToExpire);
    assert_eq!(tries.load(Ordering::Relaxed), 2 + TRIES as usize);
}

#[tokio::test]
async fn missing_wrapping_token_is_not_retried() {
    let rig = rig("deny", ok(), errors(400, "wrapping token is not valid or does not exist")).await;
    assert_eq!(revoke(&rig, true).await, Revocation::LeftToExpire);
    assert_eq!(rig.fake.count(UNWRAP), 1);
}

// A Vault that does not respond blocks each slot until the timeout.
#[tokio::test]
async fn wait_for_a_slot_is_limited() {
    let rig = rig("update", ok(), unwrapped()).await;
    let all = u32::try_from(MAX_AT_ONCE).unwrap();
    let _taken = rig.handle.shared.revocation_slots.acquire_many(all).await.unwrap();

    // No socket is used from here on.
    tokio::time::pause();

    let done = tokio::time::timeout(2 * LIMIT, revoke(&rig, true)).await;
    assert_eq!(done.ok(), Some(Revocation::LeftToExpire));
}
