//! Fuzz targets for Vault's responses.

use hyper::StatusCode;
use hyper::header::{HeaderMap, HeaderName, HeaderValue, LOCATION};
use percent_encoding::percent_decode_str;

use super::response::{WORDS_CHARS_MAX, classify, same_server_path};
use super::{VaultError, creation_path};
use crate::net::endpoint::Endpoint;
use crate::net::http_client::Reply;

fn vault() -> Endpoint {
    Endpoint::parse("https://vault:8200").unwrap()
}

fn header(name: HeaderName, value: &str) -> Option<HeaderMap> {
    Some(HeaderMap::from_iter([(name, HeaderValue::from_str(value).ok()?)]))
}

#[test]
fn error_body() {
    let seeds = [r#"{"errors":["1 error occurred:\n\t* invalid secret id \"CANARY\"\n\n","CAN\u0041RY"]}"#];
    fuzzing::bytes(&seeds, |body| {
        let reply = Reply { status: StatusCode::BAD_REQUEST, headers: HeaderMap::new(), body: body.to_vec().into() };
        let error = classify(&reply, &vault(), "", &["CANARY"]).error;
        assert!(!error.text().contains("CANARY") && !error.text().contains(char::is_control));
        let VaultError::Refused { words, .. } = error else { return None };
        assert!((1..=WORDS_CHARS_MAX).contains(&words.chars().count()));
        Some(())
    });
}

#[test]
fn redirect() {
    fuzzing::text(&["/v1/sys/wrapping/lookup?a=b", "https://VAULT.:8200/v1/auth", "https://vault:8200"], |target| {
        let headers = header(LOCATION, target)?;
        let reply = Reply { status: StatusCode::TEMPORARY_REDIRECT, headers, body: Vec::new().into() };
        let path = same_server_path(&reply, &vault()).ok()?;
        assert!(path.starts_with('/'), "{path} would change the host in a URL for a proxy");
        assert!(target == path || target.to_ascii_lowercase().replace('[', "").starts_with("https://vault"));
        Some(())
    });
}

#[test]
fn creation_path() {
    fuzzing::text(&["auth/approle/role/app/secret-id", "ns/auth/team/a b%2e/role/role/x.y/secret-id"], |path| {
        let mount = creation_path::mount(path, Some("ns"))?;
        assert!(mount.chars().all(|c| c.is_ascii_alphanumeric() || "-._~/%".contains(c)));
        assert!(mount.split('/').all(|segment| !matches!(segment, "" | "." | "..")));

        let start = format!("auth/{}/role/", percent_decode_str(&mount).decode_utf8().unwrap());
        let role = path.strip_prefix("ns/").unwrap_or(path).strip_prefix(&start).unwrap();
        assert!(!role.strip_suffix("/secret-id").unwrap().contains('/'));
        Some(())
    });
}
