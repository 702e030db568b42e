//! A response from Vault: status, headers and the parts of the body that the controller reads. The body is wiped on
//! drop. Messages never contain the body or a decoder's error, which may quote values; only Vault's list of errors is
//! shown, in one short line and without tokens.

use std::collections::HashMap;
use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};
use serde::de::{DeserializeOwned, Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer};
use zeroize::Zeroizing;

use crate::auth::token::Token;
use domain::vault_error::VaultError;

/// Long enough for each of Vault's messages, too short to flood an Event.
const MAX_WORDS: usize = 300;

pub(crate) struct Response {
    pub(crate) status: u16,
    pub(crate) retry_after: Option<Duration>,
    pub(crate) body: Zeroizing<Vec<u8>>,
    /// The token to remove from all messages.
    pub(crate) asked_with: Option<Token>,
    /// `X-Vault-Index`: the write behind this response.
    pub(crate) index: Option<String>,
    /// The response came from the cache of Vault Agent or Vault Proxy, which may return the same one to other clients.
    pub(crate) from_cache: bool,
    /// Names the setting for the key exchange, if a long TLS hello may have led to another server than Vault.
    pub(crate) hint: &'static str,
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
    sealed: bool,
    #[serde(default)]
    version: String,
}

impl Response {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Vault's errors in one line; `None` if the body is not from Vault.
    pub(crate) fn errors(&self) -> Option<String> {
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

    pub(crate) fn says_lagging(&self) -> bool {
        wire::words::is_lagging(self.status, self.errors().is_some_and(|errors| errors.is_empty()))
    }

    /// Whether the body is what `sys/health` returns on a standby.
    pub(crate) fn says_standby(&self) -> bool {
        serde_json::from_slice::<Health>(&self.body).is_ok_and(|health| health.standby)
    }

    /// Whether the node is sealed. `sys/health` answers 501 for one that has not joined its cluster yet.
    pub(crate) fn says_sealed(&self) -> bool {
        matches!(self.status, 501 | 503)
            && (self.errors().is_some_and(|words| words.contains(wire::words::SEALED))
                || serde_json::from_slice::<Health>(&self.body).is_ok_and(|health| health.sealed))
    }

    /// The version in the answer of `sys/health`.
    pub(crate) fn version(&self) -> Option<String> {
        serde_json::from_slice::<Health>(&self.body).ok().map(|health| health.version)
    }

    /// HTML comes from a login page of a proxy or from a load balancer.
    pub(crate) fn is_html(&self) -> bool {
        self.body.trim_ascii_start().starts_with(b"<")
    }

    pub(crate) fn read<T: DeserializeOwned>(&self) -> Result<T, VaultError> {
        if self.is_html() {
            return Err(VaultError::Unavailable { status: self.status, retry_after: None, words: None });
        }

        serde_json::from_slice(&self.body).map_err(|cause| {
            let what = if cause.is_eof() { "is truncated" } else { "does not match Vault's API" };
            let text = format!("its body {what} (line {}, column {})", cause.line(), cause.column());
            VaultError::WrongAnswer(text.into())
        })
    }
}

#[derive(Deserialize)]
pub(crate) struct Data<T> {
    pub(crate) data: T,
}

/// `auth` in the response to a login or a renewal.
#[derive(Deserialize)]
pub(crate) struct AuthResponse {
    pub(crate) auth: Auth,
}

#[derive(Deserialize)]
pub(crate) struct Auth {
    /// Empty if Vault requires a second factor.
    #[serde(deserialize_with = "text")]
    pub(crate) client_token: SecretString,
    pub(crate) mfa_requirement: Option<IgnoredAny>,
    #[serde(default)]
    pub(crate) lease_duration: u64,
    #[serde(default)]
    pub(crate) renewable: bool,
}

/// The response to a request for a wrapped `secret_id`.
#[derive(Deserialize)]
pub(crate) struct WrapResponse {
    pub(crate) wrap_info: Option<WrapInfo>,
    /// Set if the response is not wrapped. Only the accessor is read, not the `secret_id`.
    pub(crate) data: Option<UnwrappedSecretId>,
}

#[derive(Deserialize)]
pub(crate) struct UnwrappedSecretId {
    pub(crate) secret_id_accessor: Option<String>,
}

#[derive(Deserialize)]
pub(crate) struct WrapInfo {
    #[serde(deserialize_with = "secret")]
    pub(crate) token: SecretString,
    #[serde(default)]
    pub(crate) accessor: String,
    pub(crate) ttl: u64,
    pub(crate) creation_time: String,
    #[serde(default)]
    pub(crate) creation_path: String,
    pub(crate) wrapped_accessor: Option<String>,
}

/// `auth/token/lookup-self`. Its `id`, the token, is not read.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct TokenInfo {
    #[serde(deserialize_with = "or_default")]
    pub(crate) policies: Vec<String>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) identity_policies: Vec<String>,
    pub(crate) renewable: bool,
    pub(crate) creation_ttl: u64,
    pub(crate) ttl: u64,
    pub(crate) explicit_max_ttl: u64,
    #[serde(deserialize_with = "or_default")]
    pub(crate) period: u64,
    #[serde(deserialize_with = "or_default")]
    pub(crate) role: String,
    /// 0: unlimited.
    pub(crate) num_uses: i64,
    /// Set if the token is not from the root namespace.
    pub(crate) namespace_path: Option<String>,
}

/// `auth/token/roles/<name>`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct TokenRole {
    pub(crate) renewable: bool,
    pub(crate) explicit_max_ttl: u64,
    pub(crate) token_explicit_max_ttl: u64,
    pub(crate) period: u64,
    pub(crate) token_period: u64,
}

/// `sys/capabilities-self`, by path.
#[derive(Deserialize)]
pub(crate) struct CapabilitiesResponse {
    pub(crate) data: HashMap<String, Vec<String>>,
}

/// An empty secret is an error, whatever the status.
pub(crate) fn secret<'de, D: Deserializer<'de>>(input: D) -> Result<SecretString, D::Error> {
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
            hint: "",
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
