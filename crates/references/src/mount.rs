//! How the init container and the command `secrets` find the mount of a source, and its secrets engine.

use serde::{Deserialize, Serialize};

use crate::{Source, encode};

/// The state file of `keep` has these names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Engine {
    Kv1,
    Kv2,
    Pki,
    Other,
}

impl Engine {
    /// Takes `type` and `options.version` of Vault's response.
    pub fn of(kind: &str, version: Option<&str>) -> Self {
        match kind {
            "kv" | "generic" if version == Some("2") => Self::Kv2,
            "kv" | "generic" => Self::Kv1,
            "pki" => Self::Pki,
            _ => Self::Other,
        }
    }
}

/// `vault kv` asks at this path too. It needs any permission on the mount, and costs the token no use.
pub fn lookup_path(source: &Source) -> String {
    format!("{}sys/internal/ui/mounts/{}", source.namespace(), encode(&source.path))
}

/// Returns the start of the source's path, up to the end of the mount that Vault has named.
pub fn prefix<'a>(source: &'a Source, mount: &str) -> Option<&'a str> {
    // The path starts with a namespace if the mount is not at its start.
    let start = format!("/{}", source.path).find(&format!("/{mount}"))?;

    Some(&source.path[..start + mount.len()])
}

/// Whether the source is on the mount with this [`prefix`]. Vault allows no mount inside another one.
pub fn contains(namespace: &str, prefix: &str, source: &Source) -> bool {
    namespace == source.namespace() && source.path.starts_with(prefix)
}
