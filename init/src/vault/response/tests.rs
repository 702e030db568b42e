use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use zeroize::Zeroizing;

use super::*;

fn reply(status: u16, headers: &[(&'static str, &str)], body: &str) -> Reply {
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        map.insert(HeaderName::from_static(name), HeaderValue::from_str(value).unwrap());
    }

    Reply {
        status: StatusCode::from_u16(status).unwrap(),
        headers: map,
        body: Zeroizing::new(body.as_bytes().to_vec()),
    }
}

fn own() -> Endpoint {
    Endpoint::parse("https://vault:8200").unwrap()
}

fn refused(status: u16, body: &str) -> bool {
    matches!(classify(&reply(status, &[], body), &own(), "", &[]).error, VaultError::Refused { .. })
}

#[test]
fn refusals_and_failures_are_distinguished() {
    assert!(refused(400, r#"{"errors":["wrapping token is not valid or does not exist"]}"#));
    assert!(refused(403, r#"{"errors":["permission denied"]}"#));
    assert!(refused(500, r#"{"errors":["invalid secret id"]}"#));
    assert!(!refused(500, r#"{"errors":["internal error"]}"#));
    assert!(!refused(503, r#"{"errors":["Vault is sealed"]}"#));
    assert!(!refused(404, "<html>nginx</html>"));

    let failed = classify(&reply(429, &[("retry-after", "7")], r#"{"errors":["slow down"]}"#), &own(), "", &[]);
    assert_eq!(failed.error.retry_after(), Some(7));
    assert!(!failed.lost);
    assert!(classify(&reply(502, &[], ""), &own(), "", &[]).lost);

    let broken = classify(&reply(503, &[("retry-after", "99999999")], ""), &own(), "", &[]);
    assert_eq!(broken.error.retry_after(), Some(RETRY_AFTER_SECS_MAX));
}

#[test]
fn secrets_are_removed_from_vault_errors() {
    let body = r#"{"errors":["bad token hvs.CANARY here\nand there"]}"#;
    let text = classify(&reply(400, &[], body), &own(), "", &["hvs.CANARY", ""]).error.text();
    assert_eq!(text, "Vault answered 400: bad token (withheld) here and there");

    let other = r#"{"errors":["bad token s.CANARYjMGDpYdaYbhRdrEcox.yAfmm1 here"]}"#;
    assert_eq!(
        classify(&reply(400, &[], other), &own(), "", &[]).error.text(),
        "Vault answered 400: bad token (withheld) here"
    );

    let long = format!(r#"{{"errors":["{}"]}}"#, "x".repeat(9999));
    assert!(classify(&reply(400, &[], &long), &own(), "", &[]).error.text().len() < 400);
}

#[test]
fn redirects_stay_on_the_same_server() {
    let own = own();
    let to = |location: &str| same_server_path(&reply(307, &[("location", location)], ""), &own);
    assert_eq!(to("/v1/x?y").unwrap(), "/v1/x?y");
    assert_eq!(to("https://VAULT:8200/v1/x").unwrap(), "/v1/x");

    for elsewhere in [
        "https://evil:8200/v1/x",
        "http://vault:8200/v1/x",
        "https://vault/v1/x",
        "//evil/v1/x",
        "",
        "x",
        "https://vault:8200@evil/",
    ] {
        assert!(to(elsewhere).is_err(), "{elsewhere}");
    }

    let moved = reply(302, &[("location", "/v1/x")], "");
    assert!(same_server_path(&moved, &own).is_err(), "it would turn a PUT into a GET");
}

#[test]
fn answer_of_a_proxy_is_recognised() {
    for (status, body) in [(502, "<html>"), (503, "no healthy upstream"), (404, "<html>"), (403, "")] {
        let error = classify(&reply(status, &[], body), &own(), "", &[]).error;
        assert!(error.text().contains(&format!("the answer {status} does not come from Vault")), "{error:?}");
        assert!(error.remedy().unwrap().contains("load balancer"), "{error:?}");
    }

    let sealed = classify(&reply(503, &[], r#"{"errors":["Vault is sealed"]}"#), &own(), "", &[]).error;
    assert_eq!(sealed.text(), "Vault answered 503: Vault is sealed");
}

#[test]
fn server_that_expects_tls_is_recognised() {
    let plain = Endpoint::parse("http://vault:8200").unwrap();
    let words = "Client sent an HTTP request to an HTTPS server.\n";
    let error = classify(&reply(400, &[], words), &plain, "", &[]).error;
    assert!(error.text().contains("http://vault:8200") && error.text().contains("speaks https"), "{error:?}");
    assert!(error.remedy().unwrap().contains("https://"));
    assert!(!classify(&reply(400, &[], words), &own(), "", &[]).error.text().contains("speaks https"));
}

#[test]
fn time_is_parsed_from_the_date_header() {
    let at = |date: &str| date_of(&[("date", date)]);
    assert_eq!(at("Wed, 23 Dec 2026 03:10:02 GMT").unwrap().to_string(), "2026-12-23T03:10:02Z");
    assert_eq!(at("Thu, 01 Jan 2026 00:00:00 GMT").unwrap().to_string(), "2026-01-01T00:00:00Z");

    for bad in
        ["", "Wed", "Wednesday, 23-Dec-26 03:10:02 GMT", "Wed, 23 Foo 2026 03:10:02 GMT", "Wed, 99 Dec 2026 1 GMT"]
    {
        assert_eq!(at(bad), None, "{bad}");
    }

    assert_eq!(date_of(&[]), None);
}

fn date_of(headers: &[(&'static str, &str)]) -> Option<Timestamp> {
    date(&reply(200, headers, "").headers)
}
