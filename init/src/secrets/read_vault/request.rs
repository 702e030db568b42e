//! The request for one source, and the meaning of its answer.
//!
//! Each request is a GET, except for `issue/ROLE` and `issuer/NAME/issue/ROLE` on a mount that Vault reports as PKI.

use std::time::Duration;

use jiff::Timestamp;
use references::Source;
use references::mount::Engine;
use serde::{Deserialize, Serialize};

use super::json::{self, Object};
use super::lifetime::{Lifetime, ScheduledRotation};
use super::values::Values;
use super::version;
use crate::clock::FOREVER;
use crate::vault::seconds;

/// Vault looks for rotations that are due every 5 s, and the database needs some time, too.
const ROTATION_DELAY_SECS: i64 = 10;

/// Vault's warnings for a parameter that has no effect.
const IGNORED_PARAMETER: [&str; 2] = ["Endpoint ignored these", "Endpoint replaced the value of these"];

/// The requests of Vault's own engines that return something for an application, and need a POST: type and path.
const POST_ONLY: [(&str, &[&str]); 4] = [
    ("kubernetes", &["creds/"]),
    ("pki", &["sign/", "sign-verbatim"]),
    ("ssh", &["creds/", "issue/", "sign/"]),
    ("transit", &["datakey/", "decrypt/", "encrypt/", "hmac/", "random", "sign/"]),
];

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum RequestError {
    #[error("KV version 1 has no versions and no parameters. Remove them")]
    Kv1Parameter,
    #[error("KV version 2 takes only the parameter `version`. Remove the others")]
    Kv2Parameter,
    #[error("this path needs a POST, which a reference sends only to issue a certificate. Use the pod's token for it")]
    NeedsPost,
    #[error("the answer contains no secret. Check the path with `vault read`")]
    NoSecret,
    #[error("a control group must approve the request, or Vault wraps the answer. Use a policy without either")]
    Wrapped,
    #[error("a parameter has no effect ({0}). Correct it, or remove it")]
    IgnoredParameter(String),
    #[error("the new certificate has already expired. Check the expiry of the CA, and `not_after` in the reference")]
    CertificateExpired,
    #[error("the secret has already expired. Check the TTL of the role, and that no cache is in front of Vault")]
    Expired,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mount {
    pub(super) namespace: String,
    /// The start of the source's path, with a trailing slash.
    pub(super) path: String,
    /// The type of the secrets engine.
    pub(super) kind: String,
    pub(super) engine: Engine,
    /// The state of 0.6.0 lacks it.
    pub(super) accessor: Option<String>,
}

pub(super) struct SecretRequest {
    /// As in a policy: with `data/` for KV version 2.
    pub(super) path: String,
    /// It issues a certificate.
    pub(super) issues: bool,
    engine: Engine,
    is_pinned: bool,
}

/// When Vault has answered.
#[derive(Clone, Copy)]
pub(super) struct AnswerTime {
    /// By Vault's clock, because this node's may be wrong.
    pub(super) now: Timestamp,
    /// How long the answer has been in a cache.
    pub(super) age: Duration,
}

pub(super) struct SecretAnswer {
    pub(super) values: Values,
    pub(super) lifetime: Lifetime,
    pub(super) warnings: Vec<String>,
}

impl SecretRequest {
    pub(super) fn new(source: &Source, mount: &Mount) -> Result<Self, RequestError> {
        let name = &source.path[mount.path.len()..];
        if POST_ONLY.iter().any(|(kind, paths)| mount.kind == *kind && paths.iter().any(|path| name.starts_with(path)))
        {
            return Err(RequestError::NeedsPost);
        }

        let path = match (mount.engine, source.parameters.as_slice()) {
            // Vault would ignore these parameters, and answer with the latest version.
            (Engine::Kv1, [_, ..]) => return Err(RequestError::Kv1Parameter),
            (Engine::Kv2, parameters) if parameters.iter().any(|(name, _)| name != "version") => {
                return Err(RequestError::Kv2Parameter);
            }
            (Engine::Kv2, _) if !name.starts_with("data/") => format!("{}data/{name}", mount.path),
            _ => source.path.clone(),
        };

        let parts: Vec<_> = name.split('/').collect();
        Ok(Self {
            path,
            issues: mount.engine == Engine::Pki && matches!(parts[..], ["issue", _] | ["issuer", _, "issue", _]),
            engine: mount.engine,
            is_pinned: mount.engine == Engine::Kv2 && !source.parameters.is_empty(),
        })
    }

    pub(super) fn interpret(&self, body: &[u8], time: AnswerTime) -> Result<SecretAnswer, RequestError> {
        let answer = str::from_utf8(body).ok().and_then(Object::parse).ok_or(RequestError::NoSecret)?;
        if answer.object("wrap_info").is_some() {
            return Err(RequestError::Wrapped);
        }

        let warnings = json::strings(answer.get("warnings").unwrap_or_default());
        let warnings: Vec<_> = warnings.iter().map(|text| text.to_string()).collect();
        if let Some(warning) =
            warnings.iter().find(|text| IGNORED_PARAMETER.iter().any(|words| text.starts_with(words)))
        {
            return Err(RequestError::IgnoredParameter(warning.clone()));
        }

        let data = answer.object("data").ok_or(RequestError::NoSecret)?;
        let values = if self.engine == Engine::Kv2 { data.get("data") } else { answer.get("data") };
        let mut values = values.and_then(Values::parse).ok_or(RequestError::NoSecret)?;
        if self.engine == Engine::Kv2 {
            values.version = data.object("metadata").as_ref().and_then(version::parse);
        }
        if self.issues {
            values.add_chains();
        }

        let lifetime = self.lifetime(&answer, &data, time)?;
        values.counts_down = matches!(lifetime, Lifetime::Rotates(_) | Lifetime::Scheduled(_));

        if values.counts_down {
            values.rotated_micros = last_rotation(&data).map(Timestamp::as_microsecond);
        }

        Ok(SecretAnswer { values, lifetime, warnings })
    }

    fn lifetime(&self, answer: &Object, data: &Object, time: AnswerTime) -> Result<Lifetime, RequestError> {
        let certificate_life = self.issues.then(|| certificate_life(data, time.now)).transpose()?;
        if let Some(id) = answer.text("lease_id") {
            let length = seconds(answer.number("lease_duration").ok_or(RequestError::NoSecret)?);
            // A lease without a TTL never expires.
            let length = if length.is_zero() { length } else { time_left(length, time)? };
            return Ok(Lifetime::Lease { id, length, is_renewable: answer.is_true("renewable") });
        }

        match certificate_life {
            Some(life) => Ok(Lifetime::Certificate(life)),
            None if self.engine == Engine::Other => unleased_lifetime(data, time),
            None if self.is_pinned => Ok(Lifetime::Pinned),
            None => Ok(Lifetime::Static),
        }
    }
}

fn certificate_life(data: &Object, now: Timestamp) -> Result<Duration, RequestError> {
    let expiration = data.number("expiration").ok_or(RequestError::NoSecret)?;
    let life = seconds(expiration.saturating_sub(now.as_second()));
    if life.is_zero() { Err(RequestError::CertificateExpired) } else { Ok(life) }
}

fn time_left(ttl: Duration, time: AnswerTime) -> Result<Duration, RequestError> {
    if ttl > time.age { Ok(ttl - time.age) } else { Err(RequestError::Expired) }
}

/// For engines whose data, unlike that of KV, says how long it is good.
fn unleased_lifetime(data: &Object, time: AnswerTime) -> Result<Lifetime, RequestError> {
    // Google Cloud's engine has the second name.
    let Some(ttl) = data.number("ttl").or(data.number("token_ttl")).map(seconds) else { return Ok(Lifetime::Static) };
    if data.text("rotation_schedule").is_some() {
        return Ok(Lifetime::Scheduled(scheduled_rotation(data, ttl, time.now)));
    }

    // With skip_import_rotation, the first is missing until the first rotation.
    if data.get("last_vault_rotation").is_some() || data.get("rotation_period").is_some() {
        return Ok(Lifetime::Rotates(ttl));
    }

    if data.get("token").is_some() { time_left(ttl, time).map(Lifetime::Token) } else { Ok(Lifetime::Static) }
}

fn last_rotation(data: &Object) -> Option<Timestamp> {
    data.text("last_vault_rotation")?.parse().ok()
}

fn scheduled_rotation(data: &Object, left: Duration, now: Timestamp) -> ScheduledRotation {
    let age = last_rotation(data).map_or(FOREVER, |last| seconds(now.as_second() - last.as_second()));
    let second = now.as_second().rem_euclid(60);
    ScheduledRotation { left, age, may_be_due: second < ROTATION_DELAY_SECS && age > seconds(second) }
}

#[cfg(test)]
mod tests;
