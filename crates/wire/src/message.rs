//! The push message: its fields and their encoding.
//!
//! Errors never contain a received value, because a token in the wrong field would be logged. [`Push`] has no `Debug`
//! for the same reason.

use std::fmt;

use jiff::{SignedDuration, Timestamp};
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use zeroize::Zeroizing;

use crate::answer::attempt_is_valid;
use crate::gojson::{self, Value};

/// The message from the controller to an init container. The first five fields are those of the Go version, in its
/// order.
#[derive(Clone, PartialEq, Eq)]
pub struct Push {
    /// `token`: the wrapping token, for a single use. Wiped when dropped.
    pub token: Zeroizing<String>,
    /// `creationTime`: when Vault created the wrapping token.
    pub creation_time: Timestamp,
    /// `ttl`: the lifetime of the wrapping token in seconds. The controller never sends a negative one.
    pub ttl_secs: i64,
    /// `vaultAddr`: Vault's address exactly as in the controller's configuration.
    pub vault_addr: String,
    /// `vaultCAs`: the PEM bundle that verifies Vault, base64 on the wire. An empty bundle is `None`.
    /// [`Push::encode`] omits it; the sender adds it with [`encode_cas`].
    pub vault_cas: Option<Vec<u8>>,
    /// `attempt`: the id of this delivery attempt, see [`attempt_is_valid`].
    pub attempt: Option<String>,
    /// `podName`: the pod that the push is meant for.
    pub pod_name: Option<String>,
    /// `podNamespace`: the pod's namespace.
    pub pod_namespace: Option<String>,
    /// `podUID`: the pod's UID.
    pub pod_uid: Option<String>,
    /// `namespace`: the namespace in Vault.
    pub namespace: Option<String>,
    /// `vaultServerName`: the name in Vault's certificate, if it is not the host of `vaultAddr`.
    pub vault_server_name: Option<String>,
    /// `vaultKeyExchange`: the controller's `VAULT_TLS_KEY_EXCHANGE`, unless it is the default.
    pub vault_key_exchange: Option<String>,
    /// `vaultIndex`: the `X-Vault-Index` of the answer that created the wrapping token, if Vault sent one. A node
    /// that has not replicated that write then reports this, and does not call the token unknown.
    pub vault_index: Option<String>,
    /// `verifyToken`: the Vault token works only from certain addresses, which a login does not check. The init
    /// container tries the token before it accepts the push.
    pub verify_token: bool,
}

/// Why bytes are not a push. Contains positions and field names, never a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecodeError {
    /// Not JSON, not an object, or a field has the wrong type.
    Json {
        /// The line of the error, from 1.
        line: usize,
        /// The column of the error, from 1 (0: before the line's first character).
        column: usize,
    },
    /// A required field is missing, null or empty.
    Missing(&'static str),
    /// A field has an invalid value.
    Invalid(&'static str),
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Json { line, column } => {
                write!(f, "not a JSON object with fields of the right type (line {line}, column {column})")
            }
            Self::Missing(field) => write!(f, "{field} is missing or empty"),
            Self::Invalid(field) => write!(f, "{field} is not valid"),
        }
    }
}

impl std::error::Error for DecodeError {}

impl Push {
    /// Encodes the message in two parts: the fields of the Go version in its order, then our own fields that are
    /// set. The sender puts the result of [`encode_cas`] between them, because it is large and the same for many
    /// pushes.
    #[must_use]
    pub fn encode(&self) -> [Zeroizing<Vec<u8>>; 2] {
        let creation_time = self.creation_time.to_string();
        let mut head = gojson::object(&[
            ("token", Value::String(&self.token)),
            ("creationTime", Value::String(&creation_time)),
            ("ttl", Value::Number(self.ttl_secs)),
            ("vaultAddr", Value::String(&self.vault_addr)),
        ]);

        let added = [
            ("attempt", &self.attempt),
            ("podName", &self.pod_name),
            ("podNamespace", &self.pod_namespace),
            ("podUID", &self.pod_uid),
            ("namespace", &self.namespace),
            ("vaultServerName", &self.vault_server_name),
            ("vaultKeyExchange", &self.vault_key_exchange),
            ("vaultIndex", &self.vault_index),
        ];

        let added = added.into_iter().filter_map(|(key, value)| Some((key, Value::String(value.as_deref()?))));
        let verify_token = self.verify_token.then_some(("verifyToken", Value::Bool(true)));
        let added: Vec<_> = verify_token.into_iter().chain(added).collect();
        let mut tail = gojson::object(&added);

        // Joins both parts to one object.
        head.pop();

        if added.is_empty() {
            tail.remove(0);
        } else {
            tail[0] = b',';
        }

        [head, tail]
    }

    /// Parses a message. Keys ignore letter case, unknown keys are skipped, and the last of equal keys applies.
    /// `null` and the empty string count as absent.
    ///
    /// # Errors
    ///
    /// The bytes are not a push. An expired push is no error.
    pub fn decode(body: &[u8]) -> Result<Self, DecodeError> {
        let raw: Raw =
            serde_json::from_slice(body).map_err(|e| DecodeError::Json { line: e.line(), column: e.column() })?;
        let required = |field, value: Option<String>| value.ok_or(DecodeError::Missing(field));
        let token = raw.token.ok_or(DecodeError::Missing("token"))?;

        let creation_time =
            required("creationTime", raw.creation_time)?.parse().map_err(|_| DecodeError::Invalid("creationTime"))?;
        let vault_addr = required("vaultAddr", raw.vault_addr)?;
        let vault_cas = match raw.vault_cas {
            Some(text) => Some(crate::base64::decode(&text).ok_or(DecodeError::Invalid("vaultCAs"))?),
            None => None,
        };

        if raw.attempt.as_deref().is_some_and(|id| !attempt_is_valid(id)) {
            return Err(DecodeError::Invalid("attempt"));
        }

        Ok(Self {
            token,
            creation_time,
            ttl_secs: raw.ttl.unwrap_or(0),
            vault_addr,
            vault_cas: vault_cas.filter(|pem| !pem.is_empty()),
            attempt: raw.attempt,
            pod_name: raw.pod_name,
            pod_namespace: raw.pod_namespace,
            pod_uid: raw.pod_uid,
            namespace: raw.namespace,
            vault_server_name: raw.vault_server_name,
            vault_key_exchange: raw.vault_key_exchange,
            vault_index: raw.vault_index,
            verify_token: raw.verify_token,
        })
    }

    /// When the wrapping token expires. Saturates at the range of `Timestamp`.
    #[must_use]
    pub fn expires_at(&self) -> Timestamp {
        let ttl = SignedDuration::from_secs(self.ttl_secs);
        self.creation_time.saturating_add(ttl).unwrap_or(Timestamp::MAX)
    }
}

/// The `vaultCAs` field with the PEM bundle that verifies Vault, to put between the parts of [`Push::encode`].
#[must_use]
pub fn encode_cas(pem: Option<&[u8]>) -> Zeroizing<Vec<u8>> {
    let mut field = gojson::object(&[("vaultCAs", pem.map_or(Value::Null, Value::Base64))]);
    field[0] = b',';
    field.pop();
    field
}

/// The fields before validation. The token is wiped even if another field is invalid.
#[derive(Default)]
struct Raw {
    token: Option<Zeroizing<String>>,
    creation_time: Option<String>,
    ttl: Option<i64>,
    vault_addr: Option<String>,
    vault_cas: Option<String>,
    attempt: Option<String>,
    pod_name: Option<String>,
    pod_namespace: Option<String>,
    pod_uid: Option<String>,
    namespace: Option<String>,
    vault_server_name: Option<String>,
    vault_key_exchange: Option<String>,
    vault_index: Option<String>,
    verify_token: bool,
}

impl<'de> Deserialize<'de> for Raw {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(RawVisitor)
    }
}

struct RawVisitor;

impl<'de> Visitor<'de> for RawVisitor {
    type Value = Raw;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a push")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Raw, A::Error> {
        let mut raw = Raw::default();
        while let Some(mut key) = map.next_key::<String>()? {
            key.make_ascii_lowercase();
            let field = match key.as_str() {
                "creationtime" => &mut raw.creation_time,
                "vaultaddr" => &mut raw.vault_addr,
                "vaultcas" => &mut raw.vault_cas,
                "attempt" => &mut raw.attempt,
                "podname" => &mut raw.pod_name,
                "podnamespace" => &mut raw.pod_namespace,
                "poduid" => &mut raw.pod_uid,
                "namespace" => &mut raw.namespace,
                "vaultservername" => &mut raw.vault_server_name,
                "vaultkeyexchange" => &mut raw.vault_key_exchange,
                "vaultindex" => &mut raw.vault_index,
                "token" => {
                    if let Some(text) = map.next_value::<Option<String>>()? {
                        raw.token = Some(Zeroizing::new(text)).filter(|text| !text.is_empty());
                    }
                    continue;
                }
                "ttl" => {
                    // As in Go, null keeps the earlier value.
                    raw.ttl = map.next_value::<Option<i64>>()?.or(raw.ttl);
                    continue;
                }
                "verifytoken" => {
                    raw.verify_token = map.next_value::<Option<bool>>()?.unwrap_or(raw.verify_token);
                    continue;
                }
                _ => {
                    map.next_value::<IgnoredAny>()?;
                    continue;
                }
            };

            if let Some(text) = map.next_value::<Option<String>>()? {
                *field = Some(text).filter(|text| !text.is_empty());
            }
        }

        Ok(raw)
    }
}

#[cfg(test)]
mod tests;
