use proptest::prelude::*;

use super::*;
use crate::limits::{ATTEMPT_BYTES_MAX, BODY_BYTES_MAX, CA_BYTES_MAX};

const SAMPLE: &str = r#"{"token":"hvs.EXAMPLE","creationTime":"2026-11-23T13:57:34.233297Z","ttl":60,"vaultAddr":"http://vault:8200","vaultCAs":null}"#;

fn sample() -> Push {
    Push::decode(SAMPLE.as_bytes()).ok().unwrap()
}

fn encoded(push: &Push) -> Vec<u8> {
    let [head, tail] = push.encode();
    [head.as_slice(), &encode_cas(push.vault_cas.as_deref()), &tail].concat()
}

fn error(body: &str) -> DecodeError {
    Push::decode(body.as_bytes()).err().unwrap()
}

#[test]
fn encoding_matches_the_go_version() {
    assert_eq!(encoded(&sample()), SAMPLE.as_bytes());

    let mut push = sample();
    push.creation_time = "2026-11-23T13:59:10.014191553Z".parse().unwrap();
    push.ttl_secs = 120;
    push.vault_cas = Some(b"-----BEGIN CERTIFICATE-----\n".to_vec());
    assert_eq!(
        std::str::from_utf8(&encoded(&push)).unwrap(),
        r#"{"token":"hvs.EXAMPLE","creationTime":"2026-11-23T13:59:10.014191553Z","ttl":120,"vaultAddr":"http://vault:8200","vaultCAs":"LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg=="}"#
    );
}

#[test]
fn newer_fields_come_last_if_set() {
    let mut push = sample();
    push.attempt = Some("a-1".into());
    push.pod_uid = Some("uid".into());
    push.vault_server_name = Some("vault.internal".into());
    push.vault_index = Some("djE6".into());

    let head = &SAMPLE[..SAMPLE.len() - 1];
    assert_eq!(
        std::str::from_utf8(&encoded(&push)).unwrap(),
        format!(r#"{head},"attempt":"a-1","podUID":"uid","vaultServerName":"vault.internal","vaultIndex":"djE6"}}"#)
    );
}

#[test]
fn verify_token_follows_the_bundle() {
    let head = &SAMPLE[..SAMPLE.len() - 1];

    for (attempt, rest) in [(None, ""), (Some("a-1".into()), r#","attempt":"a-1""#)] {
        let push = Push { verify_token: true, attempt, ..sample() };
        assert_eq!(str::from_utf8(&encoded(&push)).unwrap(), format!(r#"{head},"verifyToken":true{rest}}}"#));
    }
}

#[test]
fn push_with_the_longest_bundle_fits() {
    let long = || Some("x".repeat(253));
    let push = Push {
        vault_cas: Some(vec![b'x'; CA_BYTES_MAX]),
        attempt: Some("a".repeat(ATTEMPT_BYTES_MAX)),
        pod_name: long(),
        pod_namespace: long(),
        pod_uid: long(),
        namespace: long(),
        vault_server_name: long(),
        vault_key_exchange: Some("classical".to_owned()),
        vault_index: long(),
        ..sample()
    };

    let length = encoded(&push).len();
    assert!((BODY_BYTES_MAX - (4 << 10)..=BODY_BYTES_MAX).contains(&length), "{length}");
}

#[test]
fn keys_ignore_case_and_unknown_keys_are_skipped() {
    let body = r#"{"extra":{"a":[1,null]},"TOKEN":"t","CreationTime":"2026-11-23T13:57:34+01:00","Ttl":5,"vaultaddr":"v","VAULTCAS":"Zm9v","PodUid":"u"}"#;
    let push = Push::decode(body.as_bytes()).ok().unwrap();
    assert_eq!(push.token.as_str(), "t");
    assert_eq!(push.creation_time.to_string(), "2026-11-23T12:57:34Z");
    assert_eq!(push.ttl_secs, 5);
    assert_eq!(push.vault_cas.as_deref(), Some(b"foo".as_slice()));
    assert_eq!(push.pod_uid.as_deref(), Some("u"));
    assert_eq!(push.pod_name, None);
}

#[test]
fn decode_errors_never_contain_values() {
    for body in ["", "notjson", "[]", "null", "{", "1", r#"{"token":5}"#, r#"{"ttl":"hvs.SECRET"}"#, r#"{"ttl":1.5}"#] {
        assert!(matches!(error(body), DecodeError::Json { .. }), "{body}");
        assert!(!error(body).to_string().contains("SECRET"));
    }

    assert!(matches!(error(&format!("{SAMPLE}{SAMPLE}")), DecodeError::Json { .. }));
    assert_eq!(error("{}"), DecodeError::Missing("token"));
    assert_eq!(error(r#"{"token":""}"#), DecodeError::Missing("token"));
    assert_eq!(error(r#"{"token":"t"}"#), DecodeError::Missing("creationTime"));
    assert_eq!(error(r#"{"token":"t","creationTime":"yesterday"}"#), DecodeError::Invalid("creationTime"));

    let with = |rest: &str| format!(r#"{{"token":"t","creationTime":"2026-11-23T13:57:34Z"{rest}}}"#);
    assert_eq!(error(&with("")), DecodeError::Missing("vaultAddr"));
    assert_eq!(error(&with(r#","vaultAddr":null"#)), DecodeError::Missing("vaultAddr"));
    assert_eq!(error(&with(r#","vaultAddr":"v","vaultCAs":"%""#)), DecodeError::Invalid("vaultCAs"));
    assert_eq!(error(&with(r#","vaultAddr":"v","attempt":"a b""#)), DecodeError::Invalid("attempt"));
}

#[test]
fn expiry_saturates() {
    let mut push = sample();
    assert_eq!(push.expires_at().to_string(), "2026-11-23T13:58:34.233297Z");
    push.ttl_secs = i64::MAX;
    assert_eq!(push.expires_at(), Timestamp::MAX);
    push.ttl_secs = i64::MIN;
    assert_eq!(push.expires_at(), Timestamp::MIN);
}

fn text() -> impl Strategy<Value = Option<String>> {
    proptest::option::of(any::<String>().prop_filter("empty counts as absent", |s| !s.is_empty()))
}

proptest! {
    #[test]
    fn decode_undoes_encode(
        token in "[ -~]{1,40}",
        seconds in -1_000_000_000_i64..10_000_000_000,
        nanos in 0..1_000_000_000,
        ttl_secs in any::<i64>(),
        vault_addr in "\\PC{1,40}",
        vault_cas in proptest::option::of(proptest::collection::vec(any::<u8>(), 1..60)),
        attempt in proptest::option::of("[!-~]{1,128}"),
        names in [text(), text(), text(), text(), text(), text(), text()],
        verify_token in any::<bool>(),
    ) {
        let [pod_name, pod_namespace, pod_uid, namespace, vault_server_name, vault_key_exchange, vault_index] = names;
        let push = Push {
            token: Zeroizing::new(token),
            creation_time: Timestamp::new(seconds, nanos).unwrap(),
            ttl_secs, vault_addr, vault_cas, attempt, pod_name, pod_namespace, pod_uid, namespace, vault_server_name,
            vault_key_exchange, vault_index, verify_token,
        };
        prop_assert!(Push::decode(&encoded(&push)).ok() == Some(push));
    }

    #[test]
    fn decode_never_panics(body in proptest::collection::vec(any::<u8>(), 0..100)) {
        let _ = Push::decode(&body);
    }
}
