use std::sync::atomic::{AtomicUsize, Ordering};

use secrecy::ExposeSecret;

use super::*;
use crate::options::Options;
use crate::session::State;
use crate::test_support::fake_vault::{CANARY, FakeVault, ReceivedRequest, Reply, Rig, errors, mk_options, mk_request};
use delivery::ports::SecretIssuer;
use domain::binding::Terms;

const PATH: &str = "/v1/auth/approle/role/web/secret-id";

fn wrapped(path: &str) -> Reply {
    let info = serde_json::json!({
        "token": "hvs.wrapping-canary", "accessor": "acc-w", "ttl": 60, "creation_time": "2026-11-23T16:03:05.824878234Z",
        "creation_path": path, "wrapped_accessor": "acc-s",
    });
    Reply::Body(200, serde_json::json!({"data": null, "wrap_info": info}).to_string())
}

async fn rig(script: impl Fn(&ReceivedRequest) -> Option<Reply> + Send + Sync + 'static) -> Rig {
    Rig::start(script).await.usable().await
}

fn on_wrap(reply: Reply) -> impl Fn(&ReceivedRequest) -> Option<Reply> {
    move |seen| (seen.path == PATH).then(|| reply.clone())
}

async fn error_of(reply: Reply) -> VaultError {
    let rig = rig(on_wrap(reply)).await;
    let error = rig.handle.wrap(&mk_request("web")).await.err().unwrap();
    assert!(!format!("{error} {error:?}").contains("canary"), "{error}");
    error
}

#[tokio::test]
async fn wrapping_ttl_is_sent_as_configured() {
    let rig = rig(on_wrap(wrapped("auth/approle/role/web/secret-id"))).await;
    let got = rig.handle.wrap(&mk_request("web")).await.ok().unwrap();
    assert_eq!(got.token.expose_secret(), "hvs.wrapping-canary");
    assert_eq!((got.ttl_seconds, got.creation_time.to_string().as_str()), (60, "2026-11-23T16:03:05.824878234Z"));
    assert_eq!(got.accessors, Accessors { wrapping: "acc-w".into(), secret_id: Some("acc-s".into()) });

    let seen = rig.fake.seen().pop().unwrap();
    assert_eq!(seen.header("x-vault-wrap-ttl"), Some("60"));
    assert_eq!(seen.token(), Some(CANARY));
}

#[test]
fn metadata_is_the_same_for_all_pods_of_a_service_account() {
    let read = |request: &SecretIdRequest, of_the_pod| -> serde_json::Value {
        serde_json::from_str(&metadata(request, of_the_pod).unwrap()).unwrap()
    };

    let request = mk_request("web");
    assert_eq!(read(&request, false), serde_json::json!({"podNamespace": "shop", "serviceAccount": "web"}));

    let all = serde_json::json!({"pod": "web-0", "podNamespace": "shop", "podUID": "uid-1",
        "serviceAccount": "web", "node": "node-1", "attempt": "attempt-1"});
    assert_eq!(read(&request, true), all);
}

// Static pods have no service account, and Vault rejects empty values.
#[test]
fn empty_metadata_is_omitted() {
    let mut request = mk_request("web");
    request.service_account = "".into();
    assert_eq!(metadata(&request, false).unwrap(), r#"{"podNamespace":"shop"}"#);

    request.node = "".into();
    assert!(!metadata(&request, true).unwrap().contains(r#""""#));

    request.pod.namespace = "".into();
    assert_eq!(metadata(&request, false), None);
    assert_eq!(serde_json::to_string(&Body::new(&RequestedLimits::default(), None)).unwrap(), "{}");
}

#[tokio::test]
async fn vault_index_is_returned() {
    let Reply::Body(status, body) = wrapped("auth/approle/role/web/secret-id") else { panic!() };
    let rig = rig(on_wrap(Reply::WithHeaders(status, vec![("x-vault-index", "djE6".into())], body))).await;
    assert_eq!(rig.handle.wrap(&mk_request("web")).await.ok().unwrap().index.as_deref(), Some("djE6"));
}

#[tokio::test]
async fn wrapping_ttl_outside_the_policy_is_explained() {
    let rig = rig(|seen| match seen.path.as_str() {
        PATH => Some(errors(403, "permission denied")),
        "/v1/sys/capabilities-self" => {
            Some(Reply::new(200, r#"{"data":{"auth/approle/role/web/secret-id":["update"]}}"#))
        }
        _ => None,
    })
    .await;

    let problem = rig.handle.wrap(&mk_request("web")).await.err().unwrap().problem();
    let remedy = problem.remedy().unwrap();
    assert!(remedy.contains("vault.wrappingTTL is 60") && remedy.contains("max_wrapping_ttl"), "{problem}");
}

#[tokio::test]
async fn mount_that_contains_a_role_is_explained() {
    let options = |url: &str| Options { approle_mount: "approle/role/web".into(), ..mk_options(url) };
    for refused in [errors(403, "permission denied"), errors(404, "1 error occurred:\n\t* unsupported path\n\n")] {
        let script = move |seen: &ReceivedRequest| seen.path.ends_with("/secret-id").then(|| refused.clone());
        let rig = Rig::with(options, script).await.usable().await;
        let problem = rig.handle.wrap(&mk_request("web")).await.err().unwrap().problem();
        assert!(problem.remedy().unwrap().ends_with("name the mount alone, \"approle\""), "{problem}");
    }
}

// Vault answers 400 to an empty value in the metadata.
#[tokio::test]
async fn request_omits_a_missing_service_account() {
    let rig = rig(on_wrap(wrapped("auth/approle/role/web/secret-id"))).await;
    let request = SecretIdRequest { service_account: "".into(), ..mk_request("web") };
    assert!(rig.handle.wrap(&request).await.is_ok());
    let sent = rig.fake.seen().pop().unwrap().body;
    assert!(sent.contains("podNamespace") && !sent.contains("serviceAccount"), "{sent}");
}

#[tokio::test]
async fn mount_namespace_and_role_are_in_the_request() {
    let options = |url: &str| Options {
        namespace: Some("team/a/".into()),
        approle_mount: "/ci/approle/".into(),
        ..mk_options(url)
    };

    for prefix in ["", "team/a/"] {
        let response = wrapped(&format!("{prefix}auth/ci/approle/role/My.Role/secret-id"));
        let path = "/v1/auth/ci/approle/role/My.Role/secret-id";
        let rig = Rig::with(options, move |seen| (seen.path == path).then(|| response.clone())).await.usable().await;
        rig.handle.wrap(&mk_request("My.Role")).await.ok().unwrap();
        assert_eq!(rig.fake.seen().pop().unwrap().header("x-vault-namespace"), Some("team/a/"));
    }
}

#[tokio::test]
async fn token_that_wraps_something_else_is_rejected() {
    for path in ["auth/approle/role/other/secret-id", "sys/wrapping/wrap", "", "x/auth/approle/role/web/secret-id"] {
        assert!(matches!(error_of(wrapped(path)).await, VaultError::WrongAnswer(_)), "{path}");
    }
    for body in ["", "[]", "{}", r#"{"wrap_info":{"token":5}}"#, r#"{"wrap_info":null,"data":null}"#] {
        assert!(matches!(error_of(Reply::new(200, body)).await, VaultError::WrongAnswer(_)), "{body}");
    }
}

#[tokio::test]
async fn unwrapped_secret_id_is_destroyed() {
    let destroy = "auth/approle/role/web/secret-id-accessor/destroy";
    let rig = rig(move |seen| match seen.path.as_str() {
        PATH => Some(Reply::new(200, r#"{"wrap_info":null,"data":{"secret_id":"canary","secret_id_accessor":"acc"}}"#)),
        "/v1/sys/capabilities-self" => Some(Reply::Body(200, format!(r#"{{"data":{{"{destroy}":["update"]}}}}"#))),
        path if path.ends_with("destroy") => Some(Reply::new(204, "")),
        _ => None,
    })
    .await;
    let error = rig.handle.wrap(&mk_request("web")).await.err().unwrap();
    assert!(matches!(error, VaultError::WrongAnswer(_)));

    let last = rig.fake.seen().pop().unwrap();
    assert_eq!(
        (last.path.as_str(), last.body.as_str()),
        (&*format!("/v1/{destroy}"), r#"{"secret_id_accessor":"acc"}"#)
    );
}

// Bad-input row: unknown role.
#[tokio::test]
async fn unknown_role_and_unknown_mount_differ() {
    assert_eq!(error_of(errors(404, "role \"web\" does not exist")).await, VaultError::UnknownRole);
    assert_eq!(error_of(errors(400, "role \"web\" does not exist")).await, VaultError::UnknownRole);
    assert_eq!(error_of(errors(404, "1 error occurred:\n\t* unsupported path\n\n")).await, VaultError::UnknownRole);
    let mount = error_of(errors(404, "no handler for route \"auth/x\". route entry not found.")).await;
    assert!(mount.to_string().contains("vault.approleMount"), "{mount}");
}

#[tokio::test]
async fn refused_metadata_is_not_sent_again() {
    let rig = rig(|seen| match seen.path.as_str() {
        PATH if seen.body == "{}" => Some(wrapped("auth/approle/role/web/secret-id")),
        PATH => Some(errors(403, "permission denied")),
        _ => None,
    })
    .await;

    for requests in [2, 3, 4] {
        rig.handle.wrap(&mk_request("web")).await.ok().unwrap();
        assert_eq!(rig.fake.count(PATH), requests);
    }
}

fn limited_request() -> SecretIdRequest {
    let cidrs = vec!["10.0.0.1/32".to_owned()];
    let limits = RequestedLimits { ttl: Some(300), num_uses: Some(2), token_cidrs: cidrs.clone(), cidrs };
    SecretIdRequest { terms: Terms { limits, ..Terms::default() }, ..mk_request("web") }
}

#[tokio::test]
async fn limits_are_sent_without_metadata_too() {
    let limits = r#"{"ttl":300,"num_uses":2,"cidr_list":["10.0.0.1/32"],"token_bound_cidrs":["10.0.0.1/32"]}"#;
    let rig = rig(move |seen| match seen.path.as_str() {
        PATH if seen.body == limits => Some(wrapped("auth/approle/role/web/secret-id")),
        PATH => Some(errors(403, "permission denied")),
        _ => None,
    })
    .await;

    for requests in [2, 3] {
        rig.handle.wrap(&limited_request()).await.ok().unwrap();
        assert_eq!(rig.fake.count(PATH), requests);
    }
}

#[tokio::test]
async fn refused_limits_are_never_left_out() {
    let rig = rig(|seen| match seen.path.as_str() {
        PATH if !seen.body.contains("cidr_list") => Some(wrapped("auth/approle/role/web/secret-id")),
        PATH => Some(errors(403, "permission denied")),
        "/v1/sys/capabilities-self" => {
            Some(Reply::new(200, r#"{"data":{"auth/approle/role/web/secret-id":["update"]}}"#))
        }
        _ => None,
    })
    .await;

    let problem = rig.handle.wrap(&limited_request()).await.err().unwrap().problem();
    assert!(problem.remedy().unwrap().contains("allowed_parameters"), "{problem}");
}

#[tokio::test]
async fn wrong_limits_concern_one_request() {
    let subset =
        "failed to verify subset relationship between CIDR blocks on the role and CIDR blocks on the secret ID";
    for (status, words) in [(500, subset), (400, "ttl cannot be higher than the role's secret_id_ttl")] {
        let rig = rig(on_wrap(errors(status, words))).await;
        let error = rig.handle.wrap(&limited_request()).await.err().unwrap();
        assert!(error.concerns_request_alone() && error.to_string().contains(words), "{error}");
        assert_eq!(*rig.handle.state().borrow(), State::Usable);
    }
}

#[tokio::test]
async fn forbidden_role_does_not_invalidate_the_token() {
    let rig = rig(on_wrap(errors(403, "permission denied"))).await;
    for _ in 0..3 {
        let error = rig.handle.wrap(&mk_request("web")).await.err().unwrap();
        assert_eq!(error, VaultError::Forbidden("permission denied".into()));
    }

    // One at startup, and one for all three 403 responses.
    assert_eq!(rig.fake.count("/v1/auth/token/lookup-self"), 2);
    assert_eq!(*rig.handle.state().borrow(), State::Usable);
}

#[tokio::test]
async fn invalid_token_is_not_used_again() {
    let lookups = AtomicUsize::new(0);
    let rig = rig(move |seen| match seen.path.as_str() {
        PATH => Some(errors(403, "permission denied")),
        "/v1/auth/token/lookup-self" if lookups.fetch_add(1, Ordering::Relaxed) > 0 => Some(errors(403, "bad token")),
        _ => None,
    })
    .await;
    let error = rig.handle.wrap(&mk_request("web")).await.err().unwrap();
    assert!(matches!(error, VaultError::NotLoggedIn(_)), "{error:?}");

    let asked = rig.fake.count(PATH);
    let error = rig.handle.wrap(&mk_request("web")).await.err().unwrap();
    assert!(error.to_string().contains("revoked or has expired"), "{error}");
    assert_eq!(rig.fake.count(PATH), asked, "no request uses it again");
    assert!(futures::FutureExt::now_or_never(rig.handle.usable()).is_none());
    assert_eq!(rig.metrics.ttls.lock().last(), Some(&None));
}

#[tokio::test]
async fn state_follows_an_outage_of_vault() {
    let failing = std::sync::Arc::new(std::sync::atomic::AtomicBool::new(true));
    let sealed = std::sync::Arc::clone(&failing);
    let rig = rig(move |seen| match seen.path.as_str() {
        PATH if sealed.load(Ordering::Relaxed) => Some(errors(503, "Vault is sealed")),
        PATH => Some(wrapped("auth/approle/role/web/secret-id")),
        _ => None,
    })
    .await;
    assert_eq!(rig.handle.wrap(&mk_request("web")).await.err(), Some(VaultError::Sealed));
    assert!(matches!(&*rig.handle.state().borrow(), State::Unavailable(why) if why.remedy() == Some("unseal it")));

    failing.store(false, Ordering::Relaxed);
    rig.handle.wrap(&mk_request("web")).await.ok().unwrap();
    assert_eq!(*rig.handle.state().borrow(), State::Usable);
}

#[tokio::test]
async fn no_request_is_sent_before_the_login() {
    let fake = FakeVault::start(|_| Reply::Hangs).await;
    let metrics = std::sync::Arc::new(crate::test_support::fake_vault::RecordedMetrics::default());
    let (_service, handle) = crate::Service::new(mk_options(&fake.url), metrics).unwrap();
    let error = handle.wrap(&mk_request("web")).await.err().unwrap();
    assert!(matches!(error, VaultError::NotLoggedIn(_)));
    assert!(fake.seen().is_empty());
}
