use super::*;

const MINUTE: Duration = Duration::from_secs(60);

/// The first part of the path is the mount, and its type.
fn request(reference: &str, engine: Engine) -> Result<SecretRequest, RequestError> {
    let source = references::parse(reference).unwrap().source;
    let kind = source.path.split('/').next().unwrap().to_owned();
    SecretRequest::new(
        &source,
        &Mount { namespace: String::new(), path: format!("{kind}/"), kind, engine, accessor: None },
    )
}

fn at(second: i64) -> AnswerTime {
    AnswerTime { now: Timestamp::from_second(second).unwrap(), age: Duration::ZERO }
}

fn lifetime(reference: &str, engine: Engine, body: &str, time: AnswerTime) -> Result<Lifetime, RequestError> {
    Ok(request(reference, engine)?.interpret(body.as_bytes(), time)?.lifetime)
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
    assert!(request("pki/issuer/next/issue/shop", Engine::Pki).unwrap().issues);

    for (reference, engine) in [
        ("pki/issuer/next/revoke", Engine::Pki),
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
fn path_that_needs_a_post_is_refused() {
    for reference in ["kubernetes/creds/a", "ssh/sign/a", "transit/decrypt/a", "pki/sign/a"] {
        assert_eq!(request(reference, Engine::Other).err(), Some(RequestError::NeedsPost), "{reference}");
    }
    assert!(request("transit/export/encryption-key/a", Engine::Other).is_ok());
}

#[test]
fn lifetime_follows_the_answer() {
    let lease = Lifetime::Lease { id: "id".to_owned(), length: MINUTE, is_renewable: true };
    let leased = r#"{"lease_id":"id","lease_duration":60,"renewable":true,"data":{"expiration":1060}}"#;
    let rotating = r#"{"lease_id":"","lease_duration":60,"data":{"last_vault_rotation":"x","ttl":60}}"#;
    let token = r#"{"data":{"token":"t","ttl":60}}"#;
    for (reference, engine, body, expected) in [
        ("kv/a", Engine::Kv2, r#"{"data":{"data":{}}}"#, Lifetime::Static),
        ("kv/a?version=1", Engine::Kv2, r#"{"data":{"data":{}}}"#, Lifetime::Pinned),
        ("kv/a", Engine::Kv1, rotating, Lifetime::Static),
        ("kv/a", Engine::Kv1, token, Lifetime::Static),
        ("db/static-creds/a", Engine::Other, rotating, Lifetime::Rotates(MINUTE)),
        ("db/static-creds/a", Engine::Other, r#"{"data":{"rotation_period":90,"ttl":60}}"#, Lifetime::Rotates(MINUTE)),
        ("identity/oidc/token/a", Engine::Other, token, Lifetime::Token(MINUTE)),
        ("gcp/roleset/a/token", Engine::Other, r#"{"data":{"token":"t","token_ttl":60}}"#, Lifetime::Token(MINUTE)),
        ("db/roles/a", Engine::Other, r#"{"data":{"ttl":60}}"#, Lifetime::Static),
        ("db/creds/a", Engine::Other, leased, lease.clone()),
        ("pki/issue/a", Engine::Pki, leased, lease),
        ("pki/issue/a", Engine::Pki, r#"{"data":{"expiration":1060}}"#, Lifetime::Certificate(MINUTE)),
    ] {
        assert_eq!(lifetime(reference, engine, body, at(1000)), Ok(expected), "{reference}");
    }
}

#[test]
fn scheduled_rotation_may_be_due_early_in_a_minute() {
    let rotation = |last: &str, second| {
        let body = format!(r#"{{"data":{{{last}"rotation_schedule":"0 * * * *","ttl":60}}}}"#);
        let Ok(Lifetime::Scheduled(rotation)) = lifetime("db/static-creds/a", Engine::Other, &body, at(second)) else {
            panic!("{body}");
        };
        (rotation.age.as_secs(), rotation.may_be_due)
    };

    let last = r#""last_vault_rotation":"1970-01-01T01:00:02.5Z","#;
    assert_eq!(rotation(last, 3604), (2, false));
    assert_eq!(rotation(last, 7201), (3599, true));
    assert_eq!(rotation(last, 7210), (3608, false));
    assert_eq!(rotation("", 7201), (FOREVER.as_secs(), true));
}

#[test]
fn expired_certificate_is_an_error() {
    for lease in ["", r#""lease_id":"id","lease_duration":0,"#] {
        let body = format!(r#"{{{lease}"data":{{"expiration":1000}}}}"#);
        assert_eq!(lifetime("pki/issue/a", Engine::Pki, &body, at(1000)), Err(RequestError::CertificateExpired));
    }
}

#[test]
fn time_in_a_cache_shortens_a_lease() {
    let body = r#"{"lease_id":"id","lease_duration":120,"data":{}}"#;
    let cached = |age| lifetime("db/creds/a", Engine::Other, body, AnswerTime { age, ..at(0) });
    assert_eq!(cached(MINUTE), Ok(Lifetime::Lease { id: "id".to_owned(), length: MINUTE, is_renewable: false }));
    assert_eq!(cached(2 * MINUTE), Err(RequestError::Expired));
}

#[test]
fn wrapped_answer_names_control_groups() {
    let body = r#"{"data":null,"wrap_info":{"token":"t"}}"#;
    assert_eq!(lifetime("kv/a", Engine::Kv2, body, at(0)), Err(RequestError::Wrapped));
}
