//! A response from Vault: status, headers and the parts of the body that the controller reads. The body is wiped on
//! drop. Messages never contain the body or a decoder's error, which may quote values; only Vault's list of errors is
//! shown, in one short line and without tokens.

use std::collections::HashMap;
use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};
use serde::de::{DeserializeOwned, Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer};
use zeroize::Zeroizing;

use super::token::Token;
use domain::delivery::VaultError;

/// Long enough for each of Vault's messages, too short to flood an Event.
const MAX_WORDS: usize = 300;

pub(super) struct Response {
    pub(super) status: u16,
    pub(super) retry_after: Option<Duration>,
    pub(super) body: Zeroizing<Vec<u8>>,
    /// The token to remove from all messages.
    pub(super) asked_with: Option<Token>,
    /// `X-Vault-Index`: the write behind this response.
    pub(super) index: Option<String>,
    /// The response came from the cache of Vault Agent or Vault Proxy, which may return the same one to other clients.
    pub(super) from_cache: bool,
}

#[derive(Deserialize)]
struct Errors {
    errors: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Health {
    #[serde(default)]
    standby: bool,
    #[serde(default)]
    version: String,
}

impl Response {
    pub(super) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Vault's errors in one line; `None` if the body is not from Vault.
    pub(super) fn errors(&self) -> Option<String> {
        let errors: Errors = serde_json::from_slice(&self.body).ok()?;
        let joined = errors.errors?.join("; ");
        // Vault formats errors as "1 error occurred:\n\t* permission denied\n\n".
        let flat = joined.replace("1 error occurred:", "");
        let line = flat.split(|c: char| c.is_whitespace() || c.is_control()).filter(|word| !word.is_empty());
        let line = line.collect::<Vec<_>>().join(" ");
        let line = line.strip_prefix("* ").unwrap_or(&line);
        let line = self.asked_with.as_ref().map_or_else(|| line.to_owned(), |token| token.redact(line));
        let line = line
            .split(' ')
            .map(|word| if wire::words::has_token(word) { "[token]" } else { word })
            .collect::<Vec<_>>()
            .join(" ");
        Some(line.chars().take(MAX_WORDS).collect())
    }

    /// Whether the body is what `sys/health` returns on a standby.
    pub(super) fn says_standby(&self) -> bool {
        serde_json::from_slice::<Health>(&self.body).is_ok_and(|health| health.standby)
    }

    /// The version in the answer of `sys/health`.
    pub(super) fn version(&self) -> Option<String> {
        serde_json::from_slice::<Health>(&self.body).ok().map(|health| health.version)
    }

    /// HTML comes from a login page of a proxy or from a load balancer.
    pub(super) fn is_html(&self) -> bool {
        self.body.trim_ascii_start().starts_with(b"<")
    }

    pub(super) fn read<T: DeserializeOwned>(&self) -> Result<T, VaultError> {
        if self.is_html() {
            return Err(VaultError::Unavailable { status: self.status, retry_after: None, words: None });
        }
        serde_json::from_slice(&self.body).map_err(|cause| {
            let what = if cause.is_eof() { "ends too early" } else { "is not what Vault's API describes" };
            let text = format!("its body {what} (line {}, column {})", cause.line(), cause.column());
            VaultError::WrongAnswer(text.into())
        })
    }
}

#[derive(Deserialize)]
pub(super) struct Data<T> {
    pub(super) data: T,
}

/// `auth` in the response to a login or a renewal.
#[derive(Deserialize)]
pub(super) struct AuthResponse {
    pub(super) auth: Auth,
}

#[derive(Deserialize)]
pub(super) struct Auth {
    /// Empty if Vault requires a second factor.
    #[serde(deserialize_with = "text")]
    pub(super) client_token: SecretString,
    pub(super) mfa_requirement: Option<IgnoredAny>,
    #[serde(default)]
    pub(super) lease_duration: u64,
    #[serde(default)]
    pub(super) renewable: bool,
}

/// The response to a request for a wrapped `secret_id`.
#[derive(Deserialize)]
pub(super) struct WrapResponse {
    pub(super) wrap_info: Option<WrapInfo>,
    /// Set if the response is not wrapped. Only the accessor is read, not the `secret_id`.
    pub(super) data: Option<UnwrappedSecretId>,
}

#[derive(Deserialize)]
pub(super) struct UnwrappedSecretId {
    pub(super) secret_id_accessor: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct WrapInfo {
    #[serde(deserialize_with = "secret")]
    pub(super) token: SecretString,
    #[serde(default)]
    pub(super) accessor: String,
    pub(super) ttl: u64,
    pub(super) creation_time: String,
    #[serde(default)]
    pub(super) creation_path: String,
    pub(super) wrapped_accessor: Option<String>,
}

/// `auth/token/lookup-self`. Its `id`, the token, is not read.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct TokenInfo {
    #[serde(deserialize_with = "or_default")]
    pub(super) policies: Vec<String>,
    #[serde(deserialize_with = "or_default")]
    pub(super) identity_policies: Vec<String>,
    pub(super) renewable: bool,
    pub(super) creation_ttl: u64,
    pub(super) ttl: u64,
    pub(super) explicit_max_ttl: u64,
    #[serde(deserialize_with = "or_default")]
    pub(super) period: u64,
    #[serde(deserialize_with = "or_default")]
    pub(super) role: String,
    /// 0: unlimited.
    pub(super) num_uses: i64,
    /// Set if the token is not from the root namespace.
    pub(super) namespace_path: Option<String>,
}

/// `auth/token/roles/<name>`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct TokenRole {
    pub(super) renewable: bool,
    pub(super) explicit_max_ttl: u64,
    pub(super) token_explicit_max_ttl: u64,
    pub(super) period: u64,
    pub(super) token_period: u64,
}

/// `sys/capabilities-self`, by path.
#[derive(Deserialize)]
pub(super) struct CapabilitiesResponse {
    pub(super) data: HashMap<String, Vec<String>>,
}

/// An empty secret is an error, whatever the status.
pub(super) fn secret<'de, D: Deserializer<'de>>(input: D) -> Result<SecretString, D::Error> {
    let secret = text(input)?;
    if secret.expose_secret().is_empty() { Err(D::Error::custom("a secret is empty")) } else { Ok(secret) }
}

fn text<'de, D: Deserializer<'de>>(input: D) -> Result<SecretString, D::Error> {
    String::deserialize(input).map(SecretString::from)
}

fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(input: D) -> Result<T, D::Error> {
    Option::<T>::deserialize(input).map(Option::unwrap_or_default)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_response(status: u16, body: &str) -> Response {
        let body = Zeroizing::new(body.as_bytes().to_vec());
        Response {
            status,
            retry_after: None,
            body,
            asked_with: Token::parse("hvs.canary"),
            index: None,
            from_cache: false,
        }
    }

    #[test]
    fn vault_errors_become_one_line_without_tokens() {
        let nested = mk_response(403, r#"{"errors":["1 error occurred:\n\t* permission denied\n\n"]}"#);
        assert_eq!(nested.errors().unwrap(), "permission denied");
        let echo = mk_response(400, r#"{"errors":["bad token hvs.canary","\u001b[31mred"]}"#);
        assert_eq!(echo.errors().unwrap(), "bad token [token]; [31mred");
        for foreign in
            ["hvs.CAESIP77sUE9RJibh5Q", "s.zcRGGjMGDpYdaYbhRdrEcoxC.yAfmm1", "jwt=eyJhbGciOiJSUzI1NiIsImtpZCI6Ikx"]
        {
            let echo = mk_response(500, &format!(r#"{{"errors":["bad {foreign}; refused"]}}"#));
            assert_eq!(echo.errors().unwrap(), "bad [token] refused");
        }
        let long = mk_response(400, &format!(r#"{{"errors":["{}"]}}"#, "x".repeat(5000)));
        assert_eq!(long.errors().unwrap().len(), MAX_WORDS);
        assert_eq!(mk_response(404, "<html>").errors(), None);
        assert_eq!(mk_response(404, "{}").errors(), None);
    }

    #[test]
    fn decode_errors_do_not_quote_the_body() {
        let response = mk_response(200, r#"{"auth":{"client_token":["hvs.other"]}}"#);
        let error = response.read::<AuthResponse>().err().unwrap();
        assert!(!error.to_string().contains("hvs."), "{error}");
    }

    // A login page says nothing about the requested role.
    #[test]
    fn html_with_status_200_is_not_from_vault() {
        let error = mk_response(200, "\n<!DOCTYPE html><html>Log in").read::<WrapResponse>().err().unwrap();
        assert!(!error.concerns_role_alone() && error.may_have_issued(), "{error}");
        assert!(error.to_string().contains("does not come from Vault"), "{error}");
    }

    #[test]
    fn responses_without_data_are_errors() {
        for body in [r#"{"data":null,"warnings":["x"]}"#, r#"{"auth":null,"warnings":["x"]}"#, "{}", "[]", "null", ""] {
            assert!(mk_response(200, body).read::<Data<TokenInfo>>().is_err(), "{body}");
            assert!(mk_response(200, body).read::<AuthResponse>().is_err(), "{body}");
        }
    }

    #[test]
    fn empty_secrets_are_rejected() {
        let wrapped = |token| format!(r#"{{"wrap_info":{{"token":"{token}","ttl":60,"creation_time":"x"}}}}"#);
        assert!(mk_response(200, &wrapped("x")).read::<WrapResponse>().is_ok());
        assert!(mk_response(200, &wrapped("")).read::<WrapResponse>().is_err());
        let certificate = |key| format!(r#"{{"data":{{"certificate":"x","private_key":"{key}","expiration":1}}}}"#);
        type Issued = Data<crate::pki::IssuedCertificate>;
        assert!(mk_response(200, &certificate("x")).read::<Issued>().is_ok());
        assert!(mk_response(200, &certificate("")).read::<Issued>().is_err());
    }

    #[test]
    fn token_lookup_of_a_real_vault_is_read() {
        let body = r#"{"data":{"accessor":"x","creation_ttl":3600,"explicit_max_ttl":0,"expire_time":"2026-11-23T17:07:04Z",
            "id":"hvs.x","meta":null,"policies":["ctl","default"],"renewable":true,"role":"kv","ttl":3599,"type":"service"}}"#;
        let info = mk_response(200, body).read::<Data<TokenInfo>>().unwrap().data;
        assert_eq!((info.ttl, info.role.as_str(), info.period), (3599, "kv", 0));
    }
}
