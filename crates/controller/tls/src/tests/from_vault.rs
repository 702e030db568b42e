//! Identities from Vault's PKI. Its CA issues certificates for others as well, so only the URI identifies a peer.

use super::from_files::{DNS_NAME, NOW, Pki};
use super::*;
use domain::ids::Timestamp;

const URI: &str = "kubernetes-vault://kube-system/kubernetes-vault/peer";

fn mk_issued(pki: &Pki, names: &[&str]) -> IssuedPeer {
    let paths = pki.issue(names, |_| {});
    IssuedPeer {
        origin: "pki/issue/peer".to_owned(),
        certificate: std::fs::read_to_string(paths.cert).unwrap(),
        ca_chain: vec![pki.ca.pem()],
        key: SecretString::from(std::fs::read_to_string(paths.key).unwrap()),
        cas: pki.ca.pem(),
        former: Vec::new(),
    }
}

fn load(issued: &IssuedPeer) -> ClusterIdentity {
    ClusterIdentity::from_vault(&scope(), issued, NOW).unwrap_or_else(|error| panic!("{error}"))
}

fn load_error(issued: &IssuedPeer) -> String {
    ClusterIdentity::from_vault(&scope(), issued, NOW).err().unwrap().to_string()
}

#[tokio::test]
async fn certificate_with_the_uri_is_a_peer() {
    let pki = Pki::new();
    assert_connect(&load(&mk_issued(&pki, &[URI])), &load(&mk_issued(&pki, &[URI, "anything.example"]))).await;
    // The copy on disk works the same.
    let kept = IssuedPeer::from_bytes(&mk_issued(&pki, &[URI]).to_bytes()).unwrap();
    assert_connect(&load(&kept), &load(&mk_issued(&pki, &[URI]))).await;
}

// The PKI role for the metrics page issues this name, too.
#[tokio::test]
async fn dns_name_alone_is_not_a_peer() {
    let pki = Pki::new();
    let local = load(&mk_issued(&pki, &[URI]));
    let remote = super::from_files::load(&pki.issue(&[DNS_NAME], |_| {}));
    let (called, served) = connect_both(&remote, &local).await;
    assert_eq!(served, Err(PeerTlsError::AnotherName));
    assert_eq!(called, Err(PeerTlsError::NotAccepted("it does not name the peer's service".to_owned())));

    let (called, _) = connect_both(&local, &remote).await;
    assert_eq!(called, Err(PeerTlsError::AnotherName));

    let message = load_error(&mk_issued(&pki, &[DNS_NAME]));
    assert!(message.contains(URI) && message.contains("allowed_uri_sans"), "{message}");
}

// Replicas learn of the new CA and renew in any order. One with a certificate from the former CA stays a peer.
#[tokio::test]
async fn ca_rotation_keeps_replicas_connected() {
    let (old, new) = (Pki::new(), Pki::new());
    let behind = load(&mk_issued(&old, &[URI]).with_cas(&new.ca.pem(), NOW));

    let ahead = {
        let renewed = mk_issued(&new, &[URI]);
        let former = mk_issued(&old, &[URI]).with_cas(&new.ca.pem(), NOW);
        load(&IssuedPeer { former: former.former, ..renewed })
    };
    assert_connect(&behind, &ahead).await;

    let later = Timestamp(NOW.0 + u64::try_from(PEER_TTL.as_millis()).unwrap());
    let renewed = mk_issued(&new, &[URI]);
    let former = mk_issued(&old, &[URI]).with_cas(&new.ca.pem(), NOW).former;
    let ahead = ClusterIdentity::from_vault(&scope(), &IssuedPeer { former, ..renewed }, later).ok().unwrap();
    let (called, served) = connect_both(&behind, &ahead).await;
    assert!(called.is_err() && served.is_err(), "a former CA expires");

    let other = load(&mk_issued(&new, &[URI]));
    let (called, served) = connect_both(&behind, &other).await;
    assert!(called.is_err() && served.is_err(), "a new replica never trusts the former CA");
}

#[test]
fn errors_do_not_quote_the_key() {
    let pki = Pki::new();
    let good = || mk_issued(&pki, &[URI]);
    let canary = "-----BEGIN PRIVATE KEY-----\ncanary\n-----END PRIVATE KEY-----\n";
    for (issued, expected) in [
        (IssuedPeer { certificate: String::new(), ..good() }, "no PEM certificate"),
        (IssuedPeer { key: canary.into(), ..good() }, "failed to parse private key"),
        (IssuedPeer { key: "canary".into(), ..good() }, "no PEM private key"),
        (IssuedPeer { key: mk_issued(&pki, &[URI]).key, ..good() }, "keys may not be consistent"),
        (IssuedPeer { cas: Pki::new().ca.pem(), ca_chain: Vec::new(), ..good() }, "raft.tls.vaultCABackends"),
        (IssuedPeer { cas: String::new(), ..good() }, "CAs of peers"),
    ] {
        let message = load_error(&issued);
        assert!(message.contains(expected), "{expected}: {message}");
        assert!(!message.contains("canary"), "{message}");
    }
}
