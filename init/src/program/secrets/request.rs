//! The request for one source, and the meaning of its answer.
//!
//! Each request is a GET, except for `issue/ROLE` on a mount that Vault reports as PKI.

use jiff::Timestamp;

use super::json::Object;
use super::lifetime::Lifetime;
use super::mounts::{Engine, Mount};
use super::reference::Source;
use super::values::Values;
use crate::vault::seconds;

pub(super) struct SecretRequest {
    /// As in a policy: with `data/` for KV version 2.
    pub(super) path: String,
    /// It issues a certificate.
    pub(super) issues: bool,
    engine: Engine,
    is_pinned: bool,
}

impl SecretRequest {
    pub(super) fn new(source: &Source, mount: &Mount) -> Result<Self, &'static str> {
        let name = &source.path[mount.path.len()..];
        let path = match (mount.engine, source.parameters.as_slice()) {
            // Vault would ignore these parameters, and answer with the latest version.
            (Engine::Kv1, [_, ..]) => return Err("KV version 1 has no versions and no parameters. Remove them"),
            (Engine::Kv2, parameters) if parameters.iter().any(|(name, _)| name != "version") => {
                return Err("KV version 2 takes only the parameter `version`. Remove the others");
            }
            (Engine::Kv2, _) if !name.starts_with("data/") => format!("{}data/{name}", mount.path),
            _ => source.path.clone(),
        };
        Ok(Self {
            path,
            issues: mount.engine == Engine::Pki && name.strip_prefix("issue/").is_some_and(|role| !role.contains('/')),
            engine: mount.engine,
            is_pinned: mount.engine == Engine::Kv2 && !source.parameters.is_empty(),
        })
    }

    /// `now`: by Vault's clock, because this node's may be wrong.
    pub(super) fn interpret(&self, body: &[u8], now: Timestamp) -> Option<(Values, Lifetime)> {
        let answer = Object::parse(str::from_utf8(body).ok()?)?;
        let data = answer.object("data")?;
        let mut values = Values::parse(if self.engine == Engine::Kv2 { &data } else { &answer }.get("data")?)?;
        if self.issues {
            values.add_chains();
        }
        let lifetime = if let Some(id) = answer.text("lease_id") {
            let length = seconds(answer.number("lease_duration")?);
            Lifetime::Lease { id, length, is_renewable: answer.is_true("renewable") }
        } else if self.issues {
            Lifetime::Certificate(seconds(data.number("expiration")?.saturating_sub(now.as_second())))
        } else if self.engine == Engine::Other && data.get("last_vault_rotation").is_some() {
            data.number("ttl").map_or(Lifetime::Static, |ttl| Lifetime::Rotates(seconds(ttl)))
        } else if self.is_pinned {
            Lifetime::Pinned
        } else {
            Lifetime::Static
        };
        Some((values, lifetime))
    }
}

#[cfg(test)]
mod tests;
