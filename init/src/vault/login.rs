//! The requests of a login: look up and unwrap the wrapping token, and log in.

use hyper::Method;
use serde::de::{Deserializer, IgnoredAny};
use serde::{Deserialize, Serialize, Serializer};
use tokio::time::Instant;
use wire::gojson::{self, Value};
use zeroize::Zeroizing;

use super::client::{Call, CallKind, Data, Vault, parse};
use super::response::{CallError, VaultError, unexpected};

/// In current versions of Vault, and in older ones and OpenBao.
const BATCH_PREFIXES: [&str; 2] = ["hvb.", "b."];

/// A string that is wiped when dropped.
#[derive(Clone)]
pub(crate) struct Secret(pub(crate) Zeroizing<String>);

impl Secret {
    pub(crate) fn is_batch_token(&self) -> bool {
        BATCH_PREFIXES.iter().any(|prefix| self.0.starts_with(prefix))
    }
}

impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|text| Self(Zeroizing::new(text)))
    }
}

impl Serialize for Secret {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

#[derive(Deserialize)]
struct Created {
    creation_path: String,
}

#[derive(Deserialize)]
pub(crate) struct SecretId {
    pub(crate) secret_id: Secret,
    #[serde(default)]
    pub(crate) secret_id_accessor: String,
}

#[derive(Deserialize)]
struct Auth {
    auth: LoginAnswer,
}

#[derive(Deserialize)]
pub(crate) struct LoginAnswer {
    pub(crate) client_token: Secret,
    /// Set if the login needs MFA. Vault then sends no token.
    mfa_requirement: Option<IgnoredAny>,
    #[serde(default)]
    pub(crate) accessor: String,
    #[serde(default)]
    pub(crate) lease_duration: i64,
    #[serde(default)]
    pub(crate) renewable: bool,
    /// Zero: no limit.
    #[serde(default)]
    pub(crate) num_uses: usize,
    metadata: Option<Metadata>,
}

#[derive(Deserialize)]
struct Metadata {
    service_account_secret_name: Option<IgnoredAny>,
}

impl LoginAnswer {
    /// Kubernetes auth always sends this key, and no claim of a pod's token has that meaning.
    pub(crate) fn is_from_kubernetes_auth(&self) -> bool {
        self.metadata.as_ref().is_some_and(|metadata| metadata.service_account_secret_name.is_some())
    }
}

impl Vault {
    /// Returns the creation path of the wrapping token.
    pub(crate) async fn lookup(&mut self, token: &str, deadline: Instant) -> Result<String, CallError> {
        let call = Call {
            method: Method::PUT,
            path: "sys/wrapping/lookup",
            token: Some(token),
            body: gojson::object(&[("token", Value::String(token))]),
            secrets: &[token],
            kind: CallKind::Lookup,
        };

        let reply = self.call(&call, deadline).await?;
        Ok(parse::<Data<Created>>(&reply, "lookup")?.data.creation_path)
    }

    /// Unwraps the token. The token is used up afterwards, even if this fails.
    pub(crate) async fn unwrap(&mut self, token: &str, deadline: Instant) -> Result<Zeroizing<Vec<u8>>, CallError> {
        let call = Call {
            method: Method::PUT,
            path: "sys/wrapping/unwrap",
            token: Some(token),
            body: Zeroizing::default(),
            secrets: &[token],
            kind: CallKind::Other,
        };
        self.call(&call, deadline).await
    }

    pub(crate) async fn login(
        &mut self,
        mount: &str,
        role_id: &str,
        secret_id: &str,
        deadline: Instant,
    ) -> Result<LoginAnswer, CallError> {
        let call = Call {
            method: Method::PUT,
            path: &format!("auth/{mount}/login"),
            token: None,
            body: gojson::object(&[("role_id", Value::String(role_id)), ("secret_id", Value::String(secret_id))]),
            secrets: &[secret_id, role_id],
            kind: CallKind::AppRoleLogin,
        };
        parse_login(&self.call(&call, deadline).await?)
    }

    /// Tries once. The request is the same for Kubernetes auth and for JWT auth.
    pub(crate) async fn login_with_jwt(
        &mut self,
        mount: &str,
        role: &str,
        jwt: &str,
        deadline: Instant,
    ) -> Result<LoginAnswer, CallError> {
        let call = Call {
            method: Method::PUT,
            path: &format!("auth/{mount}/login"),
            token: None,
            body: gojson::object(&[("role", Value::String(role)), ("jwt", Value::String(jwt))]),
            secrets: &[jwt],
            kind: CallKind::Other,
        };
        parse_login(&self.once(&call, deadline).await?)
    }
}

/// The secret_id in an unwrapped answer.
pub(crate) fn secret_id_in(body: &[u8]) -> Option<SecretId> {
    let id = serde_json::from_slice::<Data<SecretId>>(body).ok()?.data;
    (!id.secret_id.0.is_empty()).then_some(id)
}

fn parse_login(body: &[u8]) -> Result<LoginAnswer, CallError> {
    let login = parse::<Auth>(body, "login")?.auth;
    match (login.client_token.0.is_empty(), &login.mfa_requirement) {
        (false, _) => Ok(login),
        (true, Some(_)) => Err(CallError { error: VaultError::MfaRequired, lost: false }),
        (true, None) => Err(CallError { error: VaultError::Permanent(unexpected("login")), lost: true }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_id_is_found_by_its_field() {
        let body = br#"{"data":{"secret_id":"s","secret_id_accessor":"a","secret_id_ttl":0}}"#;
        let id = secret_id_in(body).unwrap();
        assert_eq!((id.secret_id.0.as_str(), id.secret_id_accessor.as_str()), ("s", "a"));
        for other in ["", "{}", r#"{"data":null}"#, r#"{"data":{"a":1}}"#, r#"{"data":{"secret_id":""}}"#] {
            assert!(secret_id_in(other.as_bytes()).is_none());
        }
    }
}
