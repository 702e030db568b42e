//! These tests run in real time, since a paused clock does not work with sockets.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::*;
use crate::test_support::fake_vault::{ReceivedRequest, Reply, Rig, errors};

const ISSUE: &str = "/v1/pki/issue/metrics";
const KEY: &str = "raft.tls.vaultCABackends";
const NOW: u64 = 1_800_000_000;
const HOUR: i64 = 3600;

fn mk_request() -> CertificateRequest {
    CertificateRequest {
        mount: "pki".to_owned(),
        role: "metrics".to_owned(),
        common_name: "kubernetes-vault".to_owned(),
        ip_sans: "10.0.0.1".to_owned(),
        ..CertificateRequest::default()
    }
}

fn issued(ttl: u64) -> Reply {
    let data = serde_json::json!({"certificate": "the certificate", "ca_chain": ["the CA"], "private_key": "canary-key",
        "expiration": NOW + ttl});
    Reply::Body(200, serde_json::json!({ "data": data }).to_string())
}

async fn rig(script: impl Fn(&ReceivedRequest) -> Option<Reply> + Send + Sync + 'static) -> Rig {
    Rig::start(script).await.usable().await
}

/// The validity of an earlier certificate.
fn life(past: i64, left: i64) -> Option<Validity> {
    let now = i64::try_from(NOW).unwrap();
    Some(Validity { not_before: now - past, not_after: now + left })
}

/// Runs the renewal until `done` certificates were passed on.
async fn renew_until(rig: &Rig, done: usize, accept: impl Fn(usize) -> Result<(), tls::Error> + Send + Sync) -> usize {
    renew_until_from(rig, None, done, accept).await
}

/// The same, with an earlier certificate in use.
async fn renew_until_from(
    rig: &Rig,
    current: Option<Validity>,
    done: usize,
    accept: impl Fn(usize) -> Result<(), tls::Error> + Send + Sync,
) -> usize {
    let taken = AtomicUsize::new(0);
    let never = Notify::new();
    let keep = rig.handle.run_certificate_renewal(
        mk_request(),
        current,
        &never,
        || NOW,
        |issued| {
            assert_eq!((issued.certificate.as_str(), issued.ca_chain.len()), ("the certificate", 1));
            accept(taken.fetch_add(1, Ordering::Relaxed))
        },
    );
    tokio::select! {
        () = keep => unreachable!("it runs forever"),
        () = rig.until(|_| taken.load(Ordering::Relaxed) >= done) => taken.load(Ordering::Relaxed),
    }
}

#[tokio::test]
async fn refusal_names_the_missing_capability() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| errors(403, "permission denied"))).await;
    let error = rig.handle.issue_certificate(&mk_request()).await.err().unwrap();
    assert!(error.to_string().contains("\"update\" on pki/issue/metrics"), "{error}");
}

#[tokio::test]
async fn request_omits_empty_fields() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| issued(3600))).await;
    renew_until(&rig, 1, |_| Ok(())).await;

    let seen = rig.fake.seen().into_iter().find(|seen| seen.path == ISSUE).unwrap();
    assert_eq!(seen.body, r#"{"common_name":"kubernetes-vault","ip_sans":"10.0.0.1"}"#);
    assert!(seen.token().is_some());

    rig.until(|rig| *rig.metrics.certificates.lock() == [false]).await;
    assert_eq!(rig.fake.count(ISSUE), 1, "the next one is due in half an hour");
}

// Bad-input row: a certificate shorter than the renewal interval.
#[tokio::test]
async fn expired_certificate_causes_no_busy_loop() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| issued(0))).await;
    let began = Instant::now();
    renew_until(&rig, 2, |_| Ok(())).await;
    assert!(began.elapsed() >= MIN_INTERVAL, "{:?}", began.elapsed());
    assert_eq!(rig.fake.count(ISSUE), 2);
}

#[tokio::test]
async fn retries_count_as_one_request() {
    let tries = AtomicUsize::new(0);
    let rig = rig(move |seen| {
        (seen.path == ISSUE).then(|| match tries.fetch_add(1, Ordering::Relaxed) {
            0 => errors(503, "Vault is sealed"),
            1 => Reply::new(502, ""),
            _ => issued(3600),
        })
    })
    .await;

    renew_until(&rig, 1, |_| Ok(())).await;
    rig.until(|rig| *rig.metrics.certificates.lock() == [false]).await;
    assert_eq!(rig.fake.count(ISSUE), 3);
}

// The earlier certificate expires soon, so the pause after a refusal is short.
#[tokio::test]
async fn unusable_certificate_is_reported_and_replaced() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| issued(3600))).await;
    let refused =
        |n: usize| if n == 0 { Err(tls::Error::Issued { why: "it lacks the URI".to_owned() }) } else { Ok(()) };
    renew_until_from(&rig, life(10, 10), 2, refused).await;
    rig.until(|rig| *rig.metrics.certificates.lock() == [true, false]).await;
}

// Retrying as for a sealed Vault would report the refusal too late to fix it.
#[tokio::test]
async fn refusal_is_reported_at_once() {
    for refusal in [
        errors(400, "common name kubernetes-vault not allowed by this role"),
        errors(403, "permission denied"),
        errors(404, "no handler for route \"pki/issue/metrics\"."),
    ] {
        let rig = rig(move |seen| (seen.path == ISSUE).then(|| refusal.clone())).await;
        let never = Notify::new();
        let keep = rig.handle.run_certificate_renewal(
            mk_request(),
            life(36 * HOUR, 36 * HOUR),
            &never,
            || NOW,
            |_| unreachable!("nothing is issued"),
        );
        tokio::select! {
            () = keep => unreachable!("it runs forever"),
            () = rig.until(|rig| *rig.metrics.certificates.lock() == [true]) => {}
        }

        assert_eq!(rig.fake.count(ISSUE), 1, "the next try is a minute later");
    }
}

// After a restart. Half of the remaining time would be another day and a half.
#[tokio::test]
async fn earlier_certificate_is_renewed_at_half_of_its_life() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| issued(3600))).await;
    assert_eq!(renew_until_from(&rig, life(37 * HOUR, 35 * HOUR), 1, |_| Ok(())).await, 1);
}

// Bad-input row: Vault down at renewal time.
#[tokio::test]
async fn failed_request_is_counted_and_repeated() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| Reply::new(502, ""))).await;
    let never = Notify::new();
    let keep =
        rig.handle.run_certificate_renewal(mk_request(), None, &never, || NOW, |_| unreachable!("nothing is issued"));
    tokio::select! {
        () = keep => unreachable!("it runs forever"),
        () = rig.until(|rig| *rig.metrics.certificates.lock() == [true]) => {}
    }

    assert!((2..10).contains(&rig.fake.count(ISSUE)), "tried again, and not without a pause");
}

#[tokio::test]
async fn renewal_can_be_requested_early() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| issued(3600))).await;
    let renew_now = Notify::new();
    renew_now.notify_one();

    let taken = AtomicUsize::new(0);
    let keep = rig.handle.run_certificate_renewal(
        mk_request(),
        life(0, HOUR),
        &renew_now,
        || NOW,
        |_| {
            taken.fetch_add(1, Ordering::Relaxed);
            Ok(())
        },
    );
    tokio::select! {
        () = keep => unreachable!("it runs forever"),
        () = rig.until(|_| taken.load(Ordering::Relaxed) == 1) => {}
    }
}

// Bad-input row: PKI mount missing.
#[tokio::test]
async fn missing_mount_is_reported() {
    let rig = rig(|_| None).await;
    let error = rig.handle.issue_certificate(&mk_request()).await.err().unwrap();
    assert!(error.to_string().contains("no handler for route"), "{error}");
    let cause = rig.handle.ca_certificates(KEY, &["pki".to_owned()]).await.unwrap_err().to_string();
    let says = "raft.tls.vaultCABackends: Vault returns no CA certificate for the PKI mount \"pki\": 404: no handler";
    assert!(cause.starts_with(says), "{cause}");
}

#[tokio::test]
async fn changed_cas_are_passed_on() {
    let pem = rcgen::generate_simple_self_signed(vec!["ca".to_owned()]).unwrap().cert.pem();
    let body = pem.clone();
    let rig = rig(move |seen| seen.path.ends_with("/ca/pem").then(|| Reply::new(200, &body))).await;
    let bundles = Mutex::new(Vec::new());

    let mounts = ["one".to_owned(), "two".to_owned()];
    let follow = rig.handle.run_ca_polling(
        KEY,
        &mounts,
        |bundle| {
            bundles.lock().push(bundle.to_owned());
            Ok(())
        },
        |_| unreachable!("nothing failed"),
    );
    tokio::select! {
        () = follow => unreachable!("it runs forever"),
        () = rig.until(|_| !bundles.lock().is_empty()) => {}
    }

    assert_eq!(*bundles.lock(), [format!("{pem}{pem}")]);
}

#[tokio::test]
async fn refused_cas_are_reported_once_and_polled_again() {
    let rig = rig(|_| None).await;
    let refusals = Mutex::new(Vec::new());

    let mounts = ["gone".to_owned()];
    let failed = |refused| refusals.lock().push(refused);
    let follow = rig.handle.run_ca_polling(KEY, &mounts, |_| unreachable!("there is none"), failed);
    tokio::select! {
        () = follow => unreachable!("it runs forever"),
        () = rig.until(|rig| rig.fake.count("/v1/gone/ca/pem") >= 2) => {}
    }

    assert_eq!(*refusals.lock(), [true]);
}

#[tokio::test]
async fn sealed_vault_is_no_refusal_of_cas() {
    let rig = rig(|seen| seen.path.ends_with("/ca/pem").then(|| errors(503, "Vault is sealed"))).await;
    let mounts = ["pki".to_owned()];
    let follow = rig.handle.run_ca_polling(
        KEY,
        &mounts,
        |_| unreachable!("there is none"),
        |_| unreachable!("it would be an alert"),
    );
    tokio::select! {
        () = follow => unreachable!("it runs forever"),
        () = rig.until(|rig| rig.fake.count("/v1/pki/ca/pem") >= 2) => {}
    }
}

#[tokio::test]
async fn renewal_follows_the_wall_clock_after_a_sleep() {
    let rig = rig(|seen| (seen.path == ISSUE).then(|| issued(3600))).await;
    let slept = AtomicU64::new(0);

    let taken = AtomicUsize::new(0);
    let never = Notify::new();
    let now = || NOW + slept.load(Ordering::Relaxed);
    let renewal = rig.handle.run_certificate_renewal(mk_request(), life(0, 72 * HOUR), &never, now, |_| {
        taken.fetch_add(1, Ordering::Relaxed);
        Ok(())
    });

    let wake_up = async {
        slept.store(72 * 3600, Ordering::Relaxed);
        rig.until(|_| taken.load(Ordering::Relaxed) == 1).await;
    };

    // The renewal must plan its wait before the sleep.
    tokio::select! {
        biased;
        () = renewal => unreachable!("it runs forever"),
        () = wake_up => {}
    }
}
