//! These tests run in real time with short TTLs, since a paused clock does not work with sockets.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::*;
use crate::options::Options;
use crate::session::State;
use crate::test_support::fake_vault::{
    CANARY, ReceivedRequest, Reply, Rig, errors, granted, lookup, mk_options, mk_request,
};
use delivery::ports::SecretIssuer;

const LOOKUP: &str = "/v1/auth/token/lookup-self";
const RENEW: &str = "/v1/auth/token/renew-self";
const REVOKE: &str = "/v1/auth/token/revoke-self";
const LOGIN: &str = "/v1/auth/kubernetes/login";

fn renewals(rig: &Rig) -> Vec<bool> {
    rig.metrics.renewals.lock().clone()
}

fn mk_kubernetes(token_path: &std::path::Path) -> impl FnOnce(&str) -> Options {
    let token_path = token_path.to_owned();
    move |url| Options {
        login: Login::Kubernetes { mount: "kubernetes".into(), role: "kv".into(), token_path },
        ..mk_options(url)
    }
}

/// Each login returns another token: `hvs.login-1`, `hvs.login-2`, ...
fn logins(
    then: impl Fn(&ReceivedRequest) -> Option<Reply> + Send + Sync,
) -> impl Fn(&ReceivedRequest) -> Option<Reply> + Send + Sync {
    let count = AtomicUsize::new(0);
    move |seen| match seen.path.as_str() {
        LOGIN => Some(granted(&format!("hvs.login-{}", count.fetch_add(1, Ordering::Relaxed) + 1), 3600)),
        _ => then(seen),
    }
}

#[tokio::test]
async fn token_with_a_short_period_is_renewed() {
    let rig = Rig::start(|seen| match seen.path.as_str() {
        LOOKUP => Some(lookup(2, true)),
        RENEW => Some(granted(CANARY, 2)),
        _ => None,
    })
    .await
    .usable()
    .await;

    rig.until(|rig| renewals(rig).len() >= 3).await;
    assert!(renewals(&rig).iter().all(|failed| !failed));
    assert!(rig.metrics.ttls.lock().iter().all(|ttl| *ttl == Some((2, 2))));
}

#[tokio::test]
async fn metrics_show_the_current_and_the_longest_ttl() {
    let rig = Rig::start(|seen| match seen.path.as_str() {
        LOOKUP => Some(lookup(4, true)),
        RENEW => Some(granted(CANARY, 1)),
        _ => None,
    })
    .await
    .usable()
    .await;

    rig.until(|rig| rig.metrics.ttls.lock().len() >= 2).await;
    assert_eq!(rig.metrics.ttls.lock()[..2], [Some((4, 4)), Some((1, 4))]);
}

#[tokio::test]
async fn replicas_replace_their_tokens_at_different_times() {
    let rig = Rig::start(|_| None).await.usable().await;
    let session = Arc::clone(&rig.handle.shared.session);
    let client = session.client().unwrap();

    let login = Login::Kubernetes { mount: "kubernetes".into(), role: "kv".into(), token_path: "/nowhere".into() };
    let left: std::collections::BTreeSet<Duration> = (0..50)
        .map(|_| {
            let lease = lease::Lease::new(Instant::now(), Duration::from_secs(900), None, false);
            let current = VerifiedToken { token: Token::parse(CANARY).unwrap(), lease, is_own: true, uses_left: 0 };
            lease.left(TokenRenewer::new(Arc::clone(&session), Arc::clone(&client), &login, current).next.0)
        })
        .collect();
    assert!(left.len() > 1 && left.iter().all(|left| *left >= Duration::from_secs(300)), "{left:?}");
}

#[tokio::test]
async fn retries_count_as_one_renewal() {
    let tries = AtomicUsize::new(0);
    let rig = Rig::start(move |seen| match seen.path.as_str() {
        LOOKUP => Some(lookup(8, true)),
        RENEW if tries.fetch_add(1, Ordering::Relaxed) < 2 => Some(Reply::new(502, "")),
        _ => None,
    })
    .await
    .usable()
    .await;

    rig.until(|rig| !renewals(rig).is_empty()).await;
    assert_eq!((renewals(&rig), rig.fake.count(RENEW)), (vec![false], 3));
    assert_eq!(*rig.handle.state().borrow(), State::Usable);

    let states = rig.metrics.states.lock();
    assert!(states.iter().any(|state| matches!(state, State::Unavailable(_))), "the outage shows meanwhile");
}

#[tokio::test]
async fn failed_renewal_is_repeated_before_the_token_expires() {
    let rig = Rig::start(|seen| match seen.path.as_str() {
        LOOKUP => Some(lookup(4, true)),
        RENEW => Some(errors(500, "internal error")),
        _ => None,
    })
    .await
    .usable()
    .await;

    let begun = Instant::now();
    rig.until(|rig| renewals(rig).len() >= 2).await;
    assert!(renewals(&rig).iter().all(|failed| *failed));
    assert!(begun.elapsed() < Duration::from_secs(20), "sooner than after the Go version's minute");
}

#[tokio::test]
async fn replaced_token_is_revoked_after_its_requests() {
    let jwt = tempfile::NamedTempFile::new().unwrap();
    let script = logins(|seen| match (seen.path.as_str(), seen.token()) {
        (LOOKUP, Some("hvs.login-1")) => Some(lookup(3, false)),
        _ => None,
    });
    let rig = Rig::with(mk_kubernetes(jwt.path()), script).await.usable().await;
    rig.until(|rig| rig.fake.count(LOGIN) == 2 && rig.metrics.ttls.lock().len() == 2).await;

    let replaced = Instant::now();
    assert_eq!(rig.fake.count(REVOKE), 0, "requests may still be under way with it");

    rig.until(|rig| rig.fake.count(REVOKE) == 1).await;
    assert!(replaced.elapsed() >= REQUEST_TIMEOUT);
    assert_eq!(rig.fake.seen().pop().unwrap().token(), Some("hvs.login-1"));
}

#[tokio::test]
async fn invalid_token_causes_one_login() {
    let jwt = tempfile::NamedTempFile::new().unwrap();
    let invalid = std::sync::Arc::new(AtomicBool::new(false));
    let is_invalid = std::sync::Arc::clone(&invalid);
    let script = logins(move |seen| match seen.token() {
        Some("hvs.login-1") if is_invalid.load(Ordering::Relaxed) => Some(errors(403, "permission denied")),
        _ => None,
    });

    let rig = Rig::with(mk_kubernetes(jwt.path()), script).await.usable().await;
    invalid.store(true, Ordering::Relaxed);

    let all: Vec<_> = (0..20)
        .map(|_| {
            let handle = rig.handle.clone();
            tokio::spawn(async move { handle.wrap(&mk_request("web")).await.err() })
        })
        .collect();
    for one in all {
        assert!(matches!(one.await.unwrap(), Some(VaultError::NotLoggedIn(_))));
    }

    let rig = rig.usable().await;
    rig.handle.wrap(&mk_request("web")).await.err().unwrap();
    assert_eq!(rig.fake.seen().pop().unwrap().token(), Some("hvs.login-2"));
    assert_eq!(rig.fake.count(LOGIN), 2);
}

// Otherwise the next pod would find out.
#[tokio::test]
async fn sealed_vault_is_noticed_without_requests() {
    let sealed = Arc::new(AtomicBool::new(false));
    let is_sealed = Arc::clone(&sealed);
    let script = move |seen: &ReceivedRequest| {
        (seen.path == LOOKUP && is_sealed.load(Ordering::Relaxed)).then(|| errors(503, "sealed"))
    };
    let rig = Rig::start(script).await.usable().await;
    let session = Arc::clone(&rig.handle.shared.session);
    let client = session.client().unwrap();

    let login = Login::File("/nowhere".into());
    let lease = lease::Lease::new(Instant::now(), Duration::from_secs(900), None, true);
    let mut renewer = TokenRenewer::new(
        session,
        client,
        &login,
        VerifiedToken { token: Token::parse(CANARY).unwrap(), lease, is_own: true, uses_left: 0 },
    );

    sealed.store(true, Ordering::Relaxed);
    renewer.probe().await;
    assert_eq!(*rig.handle.state().borrow(), State::Usable, "each question is a line in Vault's audit log");

    renewer.last_probe -= PROBE_INTERVAL_WHILE_USABLE;
    renewer.probe().await;
    assert!(matches!(&*rig.handle.state().borrow(), State::Unavailable(_)));
}

#[tokio::test]
async fn changed_token_file_is_checked_before_use() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "hvs.one\n").unwrap();

    let path = file.path().to_owned();
    let good = std::sync::Arc::new(Mutex::new("hvs.one"));
    let known = std::sync::Arc::clone(&good);
    let options = |url: &str| Options { login: Login::File(path), ..mk_options(url) };
    let rig = Rig::with(options, move |seen| match seen.path.as_str() {
        LOOKUP if seen.token() != Some(*known.lock()) => Some(errors(403, "bad token")),
        _ => None,
    })
    .await
    .usable()
    .await;

    let login = Login::File(file.path().to_owned());
    let session = std::sync::Arc::clone(&rig.handle.shared.session);
    let client = session.client().unwrap();
    let current = login::get_verified_token(&client, &login).await.ok().unwrap();
    let mut renewer = TokenRenewer::new(session, client, &login, current);

    let used = || rig.handle.shared.session.ready().ok().unwrap().1;
    for (content, now_good, expected) in [
        ("hvs.two\n", "hvs.one", "hvs.one"),
        ("", "hvs.two", "hvs.one"),
        ("hvs.t\nwo", "hvs.two", "hvs.one"),
        ("\thvs.two\n", "hvs.two", "hvs.two"),
    ] {
        std::fs::write(file.path(), content).unwrap();
        *good.lock() = now_good;
        renewer.check_token_file().await;
        assert!(used().is(&Token::parse(expected).unwrap()), "{content:?}");
    }

    assert!(renewer.to_revoke.is_empty(), "others may use it, so it is not revoked");
}

#[tokio::test]
async fn token_is_renewed_at_once_after_a_sleep() {
    let rig = Rig::start(|seen| (seen.path == RENEW).then(|| granted(CANARY, 3600))).await.usable().await;
    let login = mk_options("http://127.0.0.1:1").login;
    let session = Arc::clone(&rig.handle.shared.session);
    let client = session.client().unwrap();
    let current = login::get_verified_token(&client, &login).await.ok().unwrap();
    let mut renewer = TokenRenewer::new(session, client, &login, current);

    let before = renewals(&rig).len();
    for (slept_ms, expected) in [(0, before), (3_000_000, before + 1), (0, before + 1)] {
        renewer.last_clocks.1.0 -= slept_ms;
        renewer.work().await;
        assert_eq!(renewals(&rig).len(), expected);
    }
}
