//! Fuzz targets for Vault's responses and for the address of a proxy.

use super::http_status::classify;
use super::response::{AuthResponse, Data, Response, TokenInfo, WrapResponse};
use crate::auth::token::Token;
use wire::proxies::Proxies;

fn response(status: u16, body: &[u8]) -> Response {
    let asked_with = Token::parse("CANARY");
    Response {
        status,
        retry_after: None,
        body: body.to_vec().into(),
        asked_with,
        index: None,
        from_cache: false,
        hint: "",
    }
}

#[test]
fn error_body() {
    let seeds =
        [r#"{"errors":["1 error occurred:\n\t* Vault is sealed \"CANARY\"\n\n","CAN\u0041RY"],"standby":true}"#];
    fuzzing::bytes(&seeds, |body| {
        for status in [400, 403, 429, 503] {
            assert!(!format!("{:?}", classify(&response(status, body))).contains("CANARY"));
        }
        let line = response(400, body).errors()?;
        assert!(!line.contains(char::is_control) && !line.split(' ').any(wire::words::has_token));
        Some(())
    });
}

/// An error about a body never quotes it.
#[test]
fn success_body() {
    let seeds = [
        r#"{"auth":{"client_token":"SECRET","lease_duration":60,"renewable":true,"mfa_requirement":null}}"#,
        r#"{"wrap_info":{"token":"SECRET","ttl":60,"creation_time":"2026-01-01T00:00:00Z","creation_path":"auth/a"}}"#,
        r#"{"data":{"id":"SECRET","policies":["default"],"identity_policies":null,"ttl":5,"period":"SECRET"}}"#,
    ];

    fuzzing::bytes(&seeds, |body| {
        let response = response(200, body);
        let errors = [
            response.read::<AuthResponse>().err(),
            response.read::<WrapResponse>().err(),
            response.read::<Data<TokenInfo>>().err(),
        ];
        assert!(!format!("{errors:?}").contains("SECRET"));
        errors.iter().any(Option::is_none).then_some(())
    });
}

/// No password changes which host is the proxy.
#[test]
fn proxy_password() {
    let vault = "https://vault".parse().unwrap();
    fuzzing::text(&["p%40ss", "12@34:56"], |password| {
        let proxies =
            Proxies::read(|name| (name == "HTTPS_PROXY").then(|| format!("http://user:{password}@proxy.test:3128")));
        let proxy = format!("{:?}", super::proxies::for_url(&proxies, &vault).ok()?.unwrap());
        assert!(proxy.contains(r#"Domain("proxy.test")), port: Some(3128)"#), "{proxy}");
        Some(())
    });
}
