use std::time::Duration;

use super::*;
use crate::secrets::reference;

/// The mount is the first part of the path.
fn request(reference: &str, engine: Engine) -> Result<SecretRequest, &'static str> {
    let source = reference::parse(reference).unwrap().source;
    let path = source.path.split_inclusive('/').next().unwrap().to_owned();
    SecretRequest::new(&source, &Mount { namespace: String::new(), path, engine })
}

#[test]
fn data_is_added_once_and_only_for_kv_2() {
    for (reference, engine, path) in [
        ("kv/a/b", Engine::Kv2, "kv/data/a/b"),
        ("kv/data/a/b", Engine::Kv2, "kv/data/a/b"),
        ("kv/data", Engine::Kv2, "kv/data/data"),
        ("kv/database", Engine::Kv2, "kv/data/database"),
        ("kv/a", Engine::Kv1, "kv/a"),
        ("kv/data/a", Engine::Kv1, "kv/data/a"),
    ] {
        assert_eq!(request(reference, engine).unwrap().path, path);
    }
}

#[test]
fn only_issue_on_a_pki_mount_is_a_write() {
    assert!(request("pki/issue/shop?common_name=a", Engine::Pki).unwrap().issues);
    for (reference, engine) in [
        ("pki/issue/shop", Engine::Kv1),
        ("pki/issue/shop", Engine::Kv2),
        ("pki/issue/shop?a=b", Engine::Other),
        ("pki/issue/a/b", Engine::Pki),
        ("pki/revoke?serial_number=1", Engine::Pki),
        ("pki/roles/issue/shop", Engine::Pki),
    ] {
        assert!(!request(reference, engine).unwrap().issues, "{reference}");
    }
}

#[test]
fn parameter_that_kv_ignores_is_refused() {
    assert!(request("kv/a?version=2", Engine::Kv1).is_err());
    assert!(request("kv/a?verison=2", Engine::Kv2).is_err());
}

#[test]
fn lifetime_follows_the_answer() {
    let minute = Duration::from_secs(60);
    let lease = Lifetime::Lease { id: "id".to_owned(), length: minute, is_renewable: true };
    let leased = r#"{"lease_id":"id","lease_duration":60,"renewable":true,"data":{"expiration":1}}"#;
    let rotating = r#"{"lease_id":"","lease_duration":60,"data":{"last_vault_rotation":"x","ttl":60}}"#;
    for (reference, engine, body, lifetime) in [
        ("kv/a", Engine::Kv2, r#"{"data":{"data":{}}}"#, Lifetime::Static),
        ("kv/a?version=1", Engine::Kv2, r#"{"data":{"data":{}}}"#, Lifetime::Pinned),
        ("kv/a", Engine::Kv1, rotating, Lifetime::Static),
        ("db/static-creds/a", Engine::Other, rotating, Lifetime::Rotates(minute)),
        ("db/creds/a", Engine::Other, leased, lease.clone()),
        ("pki/issue/a", Engine::Pki, leased, lease),
        ("pki/issue/a", Engine::Pki, r#"{"data":{"expiration":1060}}"#, Lifetime::Certificate(minute)),
    ] {
        let now = Timestamp::from_second(1000).unwrap();
        let answer = request(reference, engine).unwrap().interpret(body.as_bytes(), now);
        assert_eq!(answer.unwrap().1, lifetime, "{reference}");
    }
}
