//! Identities that are derived from a secret.

use std::fmt::Write as _;

use aws_lc_rs::digest;
use rustls::version::TLS13;

use super::*;
use crate::derived_ca::DerivedCa;

#[tokio::test]
async fn replicas_with_the_same_secret_connect() {
    let (one, other) = (derived(TOKEN, &scope()), derived(TOKEN, &scope()));
    assert_connect(&one, &other).await;
}

/// One difference each. The client rejects first; the server's own check has a test below.
#[tokio::test]
async fn another_secret_or_scope_is_rejected() {
    let local = derived(TOKEN, &scope());
    let others = [
        derived("hvs.anotheranotheranotheranother", &scope()),
        derived(TOKEN, &Scope { namespace: "vault".to_owned(), ..scope() }),
        derived(TOKEN, &Scope { service: "kubernetes-vault2".to_owned(), ..scope() }),
        derived(TOKEN, &Scope { cluster: "blue".to_owned(), ..scope() }),
        // The same text, split elsewhere.
        derived(
            TOKEN,
            &Scope { namespace: "kube-systemk".to_owned(), service: "ubernetes-vault".to_owned(), ..scope() },
        ),
        derived(TOKEN, &Scope { service: "kubernetes-vaul".to_owned(), cluster: "t".to_owned(), ..scope() }),
    ];

    for (index, other) in others.iter().enumerate() {
        for (client, server) in [(&local, other), (other, &local)] {
            let (called, served) = connect_both(client, server).await;
            assert_eq!(called, Err(PeerTlsError::AnotherCa), "{index}");
            let refused = served.unwrap_err();
            assert_eq!(refused, PeerTlsError::NotAccepted("it is from another CA".to_owned()), "{index}");
            assert!(refused.concerns_identity() && refused.is_another_secret());
        }
    }
}

#[tokio::test]
async fn server_rejects_a_certificate_of_another_secret() {
    let leaf = DerivedCa::new(&secret("another"), &scope()).unwrap().issue(&scope()).unwrap();
    let client = accepting_client(Some((vec![leaf.certificate], leaf.key)), &[&TLS13]);
    let (called, served) = connect_accepting(client, &derived(TOKEN, &scope())).await;
    assert_eq!(served, Err(PeerTlsError::AnotherCa));
    assert_eq!(called, Err(PeerTlsError::NotAccepted("it is from another CA".to_owned())));
}

/// Each step of a rotation, between a replica that has taken it and one that has not.
#[tokio::test]
async fn secret_rotation_keeps_replicas_connected() {
    let identity = |first: &str, second: Option<&str>| {
        ClusterIdentity::derive(&scope(), &secret(first), second.map(secret).as_ref()).unwrap()
    };

    let steps =
        [identity("old", None), identity("old", Some("new")), identity("new", Some("old")), identity("new", None)];
    for (before, after) in steps.iter().zip(&steps[1..]) {
        assert_connect(before, after).await;
        assert_connect(after, after).await;
    }

    // The old secret is no longer trusted in the end.
    let (called, _) = connect_both(&steps[0], &steps[3]).await;
    assert_eq!(called, Err(PeerTlsError::AnotherCa));
}

/// The expected value comes from Python's hmac and openssl. If this fails, this version cannot join a cluster of the
/// previous one.
#[test]
fn the_derivation_does_not_change() {
    let ca = DerivedCa::new(&secret("golden secret of 32 bytes or more"), &scope()).unwrap();
    // What DER puts before an Ed25519 key in a SubjectPublicKeyInfo.
    let mut spki = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00".to_vec();
    spki.extend_from_slice(ca.public_key());

    let fingerprint = digest::digest(&digest::SHA256, &spki);
    let hex = fingerprint.as_ref().iter().fold(String::new(), |mut hex, byte| {
        write!(hex, "{byte:02x}").unwrap();
        hex
    });
    assert_eq!(hex, "fe09a620031610c75ad62b0ae1289ed182d937a02a512ead1fcddb86f31fe1e8");

    // The certificate has the same key.
    let certificate = ca.certificate().unwrap();
    assert!(certificate.windows(spki.len()).any(|window| window == spki));
}

#[test]
fn each_replica_has_a_key_of_its_own() {
    let ca = DerivedCa::new(&secret(TOKEN), &scope()).unwrap();
    let (one, other) = (ca.issue(&scope()).unwrap(), ca.issue(&scope()).unwrap());
    assert_ne!(one.key.secret_der(), other.key.secret_der());
}

#[test]
fn derived_certificates_ignore_the_clock() {
    use rustls::RootCertStore;
    use rustls::pki_types::UnixTime;
    use std::time::Duration;

    let ca = DerivedCa::new(&secret(TOKEN), &scope()).unwrap();
    let mut roots = RootCertStore::empty();
    roots.add(ca.certificate().unwrap()).unwrap();
    let provider = Arc::new(crate::crypto::provider());
    let verifier =
        crate::verify::PeerVerifier::new(scope(), crate::verify::Naming::UriOrService, roots, &provider).unwrap();
    let chain = [ca.issue(&scope()).unwrap().certificate];
    // The last one is in the year 9990.
    for seconds in [0, 1_800_000_000, 253_000_000_000] {
        let now = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        assert_eq!(verifier.check_own(&chain, now), Ok(()), "{seconds}");
    }
}

#[test]
fn debug_output_holds_no_secret() {
    let identity = derived(TOKEN, &scope());
    let text = format!(
        "{:?} {:?} {:?}",
        identity.server(Channel::Raft),
        identity.client(Channel::Raft),
        ClusterIdentity::server_name()
    );
    assert!(!text.contains("canary"), "{text}");
}

#[tokio::test]
async fn handshake_errors_hold_no_secret() {
    let (identity, other) = (derived(TOKEN, &scope()), derived("another canary", &scope()));

    let (near, far) = duplex(PIPE_BYTES);
    let (called, served) = tokio::join!(call(identity.connect(Channel::Raft, near)), serve(&other, far));

    let (near, _) = duplex(PIPE_BYTES);
    let closed = call(identity.connect(Channel::Raft, near)).await;

    let (mut near, far) = duplex(PIPE_BYTES);
    near.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    let not_tls = serve(&identity, far).await;

    for error in [called, served, closed, not_tls].map(Result::unwrap_err) {
        let text = format!("{error} {error:?} {}", explain(&error));
        assert!(!text.contains("canary"), "{text}");
    }
}
