//! A program written against the released library `wire`. It uses each public path, builds each struct with a literal,
//! and matches each enum without a wildcard.
//!
//! Never change it to make it compile: an error here is an error in the programs of users, too.

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::{ServerName, UnixTime};
use wire::answer::{self, TokenFault};
use wire::gojson::{self, Value};
use wire::verifier::{self, Verifier};
use wire::{DecodeError, NoProxy, Push, duration, limits, proof, words};
use zeroize::Zeroizing;

#[test]
fn package_satisfies_the_released_requirement() {
    assert!(env!("CARGO_PKG_VERSION").starts_with("0.1."));
}

#[test]
fn push() {
    let push = Push {
        token: Zeroizing::new("hvs.wrapping".to_owned()),
        creation_time: Timestamp::UNIX_EPOCH,
        ttl_secs: 60_i64,
        vault_addr: "https://vault".to_owned(),
        vault_cas: Some(b"PEM".to_vec()),
        attempt: Some("a-1".to_owned()),
        pod_name: Some("web-0".to_owned()),
        pod_namespace: Some("shop".to_owned()),
        pod_uid: Some("uid".to_owned()),
        namespace: Some("team".to_owned()),
        vault_server_name: Some("vault.svc".to_owned()),
        vault_index: Some("index".to_owned()),
    };
    let [head, tail]: [Zeroizing<Vec<u8>>; 2] = push.encode();
    let body = [head.as_slice(), &wire::encode_cas(push.vault_cas.as_deref()), &tail].concat();
    assert!(Push::decode(&body) == Ok(push.clone()));
    assert_eq!(push.expires_at().as_second(), 60);

    let describe = |body: &[u8]| match Push::decode(body).err().unwrap() {
        DecodeError::Json { line, column } => format!("{line}:{column}"),
        DecodeError::Missing(field) | DecodeError::Invalid(field) => field.to_owned(),
    };
    assert_eq!([describe(b"{"), describe(b"{}")], ["1:1", "token"]);
    let _: Box<dyn std::error::Error> = DecodeError::Json { line: 1_usize, column: 1_usize }.into();
}

#[test]
fn answers() {
    use answer::*;

    let statuses: [u16; 6] = [DONE, NOT_A_PUSH, NOT_FOUND, METHOD_NOT_ALLOWED, TOO_SLOW, BUSY];
    assert_eq!(statuses, [200, 400, 404, 405, 408, 409]);

    let statuses: [u16; 6] = [DONE_EARLIER, NO_PUSH_CAN_MEND, TOO_LARGE, NOT_THIS_POD, TOKEN_REFUSED, CANNOT_NOW];
    assert_eq!(statuses, [410, 412, 413, 421, 422, 503]);
    assert_eq!(NOT_A_PUSH_TEXT, "Could not decode wrapped secret.");
    assert_eq!(METHOD_TEXT, "The / endpoint only support POSTs");
    assert!(attempt_is_valid("a-1"));
    assert_eq!(parse_attempt(&wire::attempt_body("a-1")), wire::parse_attempt(&attempt_body("a-1")));
}

#[test]
fn token_faults() {
    const USED: &str = TokenFault::Used.word();

    let all: [TokenFault; 4] = TokenFault::ALL;
    for fault in all {
        let word = match fault {
            TokenFault::Used => USED,
            TokenFault::Expired => "expired",
            TokenFault::Path => "path",
            TokenFault::Refused => "refused",
        };

        let body = answer::with_remedy(&fault.body("cause"), Some("remedy"));
        assert_eq!(body, format!("{word}: cause\nremedy"));
        assert_eq!((TokenFault::parse(&body), answer::parse_remedy(&body)), (Some(fault), Some("remedy")));
    }
}

#[test]
fn durations() {
    assert_eq!(duration::parse("1.5m"), Ok(SignedDuration::from_secs(90)));
    assert_eq!(duration::format(SignedDuration::from_secs(90)), "1m30s");

    let describe = |text| match duration::parse(text).unwrap_err() {
        duration::Error::Invalid(text) | duration::Error::MissingUnit(text) => text,
        duration::Error::UnknownUnit { unit, text } => format!("{unit} in {text}"),
    };
    assert_eq!(["x", "5", "5d"].map(describe), ["x", "5", "d in 5d"]);

    let _: Box<dyn std::error::Error> = duration::Error::Invalid(String::new()).into();
}

#[test]
fn json() {
    const RESERVED: usize = gojson::string_len_max("<");

    let mut string = Vec::with_capacity(RESERVED);
    gojson::push_string(&mut string, "<");
    assert_eq!(string, br#""\u003c""#);

    for value in [Value::String("a"), Value::Number(1_i64), Value::Bool(true), Value::Null, Value::Base64(b"a")] {
        let expected = match value {
            Value::String(text) => format!("{text:?}"),
            Value::Number(number) => number.to_string(),
            Value::Bool(truth) => truth.to_string(),
            Value::Null => "null".to_owned(),
            Value::Base64(bytes) => format!("{:?}", wire::base64_encode(bytes)),
        };

        assert_eq!(*gojson::object(&[("k", value)]), format!(r#"{{"k":{expected}}}"#).into_bytes());
    }
}

#[test]
fn protocol_limits() {
    use limits::*;
    assert_eq!((PORT, PATH, CONTENT_TYPE), (50_000_u16, "/", "application/json"));
    let _: [usize; 6] =
        [BODY_BYTES_MAX, CA_BYTES_MAX, HEAD_BYTES_MAX, HEADERS_MAX, ANSWER_BYTES_MAX, ATTEMPT_BYTES_MAX];
    let _: [Duration; 3] = [SENDER_WAIT, WORK_MAX, LOOKUP_MAX];
}

#[test]
fn proofs() {
    use proof::*;

    assert_eq!([PROTOCOL, PROOF_PATH, CALL_PATH], ["kv-push/1", "/proof", "/v1/call"]);
    assert_eq!((CALL_PORT, NOT_THE_LEADER, TOKEN_BYTES_MAX), (45_680_u16, 421_u16, 8192_usize));
    assert_eq!(IDENTITY_PATH, "/var/run/secrets/kubernetes-vault");
    assert_eq!(parse_audience(&audience("system", "kv")), Some(("system", "kv")));
    assert_eq!(controller_uri("system", "kv"), "kubernetes-vault://system/kv/peer");
    assert_eq!(unverified_claims("header.e30.signature"), Some(b"{}".to_vec()));
}

#[test]
fn connection_to_vault() {
    assert!(NoProxy::parse(".svc").covers("vault.svc", 8200) && !NoProxy::default().covers("vault.svc", 8200));

    #[expect(deprecated, reason = "ring has no post-quantum algorithms, but it is our one provider: see deny.toml")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());

    let vault = rcgen::generate_simple_self_signed(["vault".to_owned()]).unwrap().cert;
    let name = ServerName::try_from("vault").unwrap();
    let now = UnixTime::since_unix_epoch(Duration::from_secs(1 << 30));
    let accepts = |verifier: Verifier| verifier.verify_server_cert(vault.der(), &[], &name, &[], now).is_ok();
    let roots = verifier::certificates(vault.pem().as_bytes()).unwrap();
    assert!(accepts(Verifier::with_roots(roots, provider.clone()).unwrap().expecting(Some(name.clone()))));
    assert!(!accepts(Verifier::with_public_roots(provider).unwrap()));
}

#[test]
fn messages() {
    let messages: [String; 4] =
        [words::unreachable("X", "why"), words::speaks_https("X"), words::speaks_http("X"), words::mfa_remedy("X")];
    assert!(messages.iter().all(|message| message.contains('X')));
    assert!(words::MFA.contains("MFA") && words::asks_for_https(b"an HTTPS server"));
}
