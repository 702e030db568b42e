//! Fuzz targets for the parsers of the library.

use ::base64::Engine as _;
use ::base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::answer::{self, TokenFault};
use crate::gojson::{self, Value};
use crate::limits::ATTEMPT_BYTES_MAX;
use crate::no_proxy::NoProxy;
use crate::report::Report;
use crate::{Push, base64, duration, encode_cas, proof, words};

#[test]
fn push() {
    let seeds = [
        r#"{"token":"hvs.CANARY","creationTime":"2026-11-23T13:57:34.233297Z","ttl":60,"vaultAddr":"http://vault:8200","vaultCAs":null}"#,
        r#"{"Token":"t\u00e9","creationTime":"2026-11-23T15:57:34+02:00","vaultAddr":"https://v","vaultCAs":"UEVN\nCg==",
            "attempt":"7-a","podName":"web","podNamespace":"shop","podUID":"u","namespace":"team/a",
            "vaultServerName":"v.svc","vaultIndex":"djE6","verifyToken":true,"later":[{"a":1e3}]}"#,
    ];

    fuzzing::bytes(&seeds, |body| {
        let push = Push::decode(body).inspect_err(|error| assert!(!error.to_string().contains("CANARY"))).ok()?;
        serde_json::from_slice::<IgnoredAny>(body).unwrap();
        assert!(!push.token.is_empty() && push.attempt.as_deref().is_none_or(answer::attempt_is_valid));

        let [head, tail] = push.encode();
        let again = Push::decode(&[head.as_slice(), &encode_cas(push.vault_cas.as_deref()), &tail].concat()).unwrap();
        assert!(again == push && again.expires_at() == push.expires_at());
        Some(())
    });
}

#[test]
fn report() {
    fuzzing::text(&["outdated&replaced-expires-in=1200", "failure=refused&expires-in=5&recovered"], |query| {
        let report = Report::parse(query)?;
        assert_eq!(Report::parse(&report.query()), Some(report));
        Some(())
    });
}

#[test]
fn answer_body() {
    fuzzing::text(&["attempt=7-a\n", "used: Vault does not know it\nRead the audit log.", "expired"], |body| {
        let (attempt, fault) = (answer::parse_attempt(body), TokenFault::parse(body));
        assert!(fault.is_none_or(|fault| body.starts_with(fault.word())));
        assert!(answer::parse_remedy(body).is_none_or(|remedy| !remedy.contains('\n') && body.contains(remedy)));

        if let Some(id) = attempt {
            assert_eq!(answer::attempt_body(id), body.trim_end());
            assert!(id.len() <= ATTEMPT_BYTES_MAX && !id.contains(|c: char| c.is_whitespace() || c.is_control()));
        }

        (attempt.is_some() || fault.is_some()).then_some(())
    });
}

/// The decoder accepts exactly Go's grammar.
#[test]
fn base64() {
    fuzzing::text(&["Zm9v+/9y", "Zm9v\r\nYg==\n", "Zm9="], |text| {
        let padded = text.replace(['\r', '\n'], "");
        let digits = padded.trim_end_matches('=');
        let is_valid = padded.len().is_multiple_of(4)
            && padded.len() - digits.len() <= 2
            && digits.chars().all(|c| c.is_ascii_alphanumeric() || "+/".contains(c));
        let decoded = base64::decode(text);
        assert_eq!(decoded.is_some(), is_valid);

        // Only the last digit may have unused bits.
        let again = base64::encode(&decoded?);
        assert!(again.len() == padded.len() && again.starts_with(&digits[..digits.len().saturating_sub(1)]));
        Some(())
    });
}

#[test]
fn duration() {
    fuzzing::text(&["1h30m", "-1.5s", "+.25ms", "0", "3µs9ns", "2562047h47m16.854775807s"], |text| {
        let parsed = duration::parse(text).ok()?;
        assert_eq!(duration::parse(&duration::format(parsed)), Ok(parsed));
        Some(())
    });
}

#[test]
fn go_json() {
    fuzzing::text(&["https://vault/?a=<b>&c", "\"\\\u{8}\u{c}\t\u{2029}"], |text| {
        let object = gojson::object(&[(text, Value::String(text))]);
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&object).unwrap(), json!({text: text}));
        assert!(!str::from_utf8(&object).unwrap().contains(['<', '>', '&', '\u{2028}', '\u{2029}']));
        Some(())
    });
}

/// The input is a host, a space, and the list.
#[test]
fn no_proxy() {
    let seeds = ["vault.svc x, .svc:8200", "10.1.2.3 10.0.0.0/8,*.a", "fd00::1 [fd00::1]:8200,fd00::/8", "a.b. *"];
    fuzzing::text(&seeds, |input| {
        let (host, list) = input.split_once(' ')?;
        let covers = |list: &str| NoProxy::parse(list).covers(host, 8200);
        assert_eq!(covers(list), list.split(',').any(covers), "an entry depends on another");
        assert_eq!(covers(list), covers(&list.to_ascii_uppercase()));

        let entry = list.split(',').find(|entry| covers(entry) && !covers(""))?;
        let name = host.trim_end_matches('.').to_ascii_lowercase();
        let names_domain = entry.to_ascii_lowercase().contains(name.rsplit('.').next().unwrap());
        assert!(names_domain || entry.trim() == "*" || name.parse::<std::net::IpAddr>().is_ok());
        Some(())
    });
}

#[test]
fn audience() {
    fuzzing::text(&["kubernetes-vault://team-a/kubernetes-vault"], |text| {
        let (namespace, service) = proof::parse_audience(text)?;
        assert_eq!(proof::audience(namespace, service), text);
        assert_eq!(format!("{service}.{namespace}.svc").split(['.', '/', ':', '@']).count(), 3);
        Some(())
    });
}

#[test]
fn claims() {
    fuzzing::text(&["eyJhbGciOiJSUzI1NiJ9.eyJhdWQiOlsia3YiXX0.c2ln", "h.-_8.s"], |token| {
        let claims = proof::unverified_claims(token);
        assert_eq!(claims, Some(URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?));
        Some(())
    });
}

/// No text around a token hides it.
#[test]
fn token_in_a_word() {
    fuzzing::text(&["token=\"ID\",", "s.b.ID.ns"], |word| {
        let (before, after) = word.split_once("ID")?;
        for token in ["hvs.CAESIJzcRGGjMGDpYdaY", "s.zcRGGjMGDpYdaYbhRdrEcoxC"] {
            assert!(words::has_token(&[before, token, after].concat()));
        }
        Some(())
    });
}
