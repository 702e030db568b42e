//! What a pod publishes about its secrets: in the init container's termination message, and in the sidecar's log.
//!
//! Later releases must read this format, so a field may only be added. Add it to [`Summary`], [`Secret`] or [`Origin`],
//! where an earlier release notices it. All times are Unix times. Those of an [`Origin`] are on Vault's clock, and the
//! others on the node's.
//!
//! Must never happen: a value, or a hash of one, in a summary. The role `view` can read it.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer, Serialize};

const PREFIX: &str = "secrets=";

const CERTIFICATE_PREFIX: &str = "certificate-expires=";

/// Each release writes this field first.
const START: &str = r#"{"sources":"#;

/// The sidecar keeps its latest summary within this many lines from the end of its log.
pub const TAIL_LINES: u32 = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Summary {
    pub sources: Vec<Secret>,
    /// The pod has asked for a restart or a reload, which has not happened yet.
    #[serde(default, skip_serializing_if = "is_default")]
    pub awaits_reaction: bool,
    /// The sidecar has checked its leases for this [`refresh_mark`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub refresh: Option<u32>,
    /// This stands for [`Origin::read_seconds`] of all sources.
    #[serde(default, skip_serializing_if = "is_default")]
    pub read_seconds: Option<i64>,
    /// Only a pod that writes Kubernetes Secrets has these.
    #[serde(default, skip_serializing_if = "is_default")]
    pub written: Vec<Written>,
    #[serde(flatten, skip_serializing, deserialize_with = "has_other_field")]
    pub has_unknown_field: bool,
}

/// A Kubernetes Secret, compared with the pod's files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Written {
    pub name: String,
    /// These are indexes into [`Summary::sources`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub sources: Vec<usize>,
    /// The Secret has the values of the files.
    #[serde(default, skip_serializing_if = "is_default")]
    pub current: Option<Since>,
    /// If the Secret is not current and has no failure, its write is still to come.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failure: Option<String>,
}

/// The last changes of a Kubernetes Secret. On the API server's clock, each was at this time or earlier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Since {
    pub values_seconds: i64,
    /// Before this, the Secret may have had other sources.
    pub sources_seconds: i64,
}

/// One source, as the pod's volumes have it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Secret {
    pub source: String,
    #[serde(flatten)]
    pub origin: Origin,
    /// Secrets and ConfigMaps use these keys. The pod's spec shows the others.
    #[serde(default, skip_serializing_if = "is_default")]
    pub keys: Vec<String>,
    /// The same for the keys that need not exist.
    #[serde(default, skip_serializing_if = "is_default")]
    pub optional_keys: Vec<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub expires_seconds: Option<i64>,
    /// The credentials that were replaced first expire at this time.
    #[serde(default, skip_serializing_if = "is_default")]
    pub replaced_expires_seconds: Option<i64>,
    /// Vault has other values, which stay out of the files until a restart.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_held_back: bool,
    /// This is a fixed text, and never one of Vault.
    #[serde(default, skip_serializing_if = "is_default")]
    pub failure: Option<String>,
    /// A place that is not here still has the value that the init container has written.
    #[serde(default, skip_serializing_if = "is_default")]
    pub changes: Vec<Change>,
    /// This must follow `origin`, which takes its own fields first.
    #[serde(flatten, skip_serializing, deserialize_with = "has_other_field")]
    pub has_unknown_field: bool,
}

/// The response of Vault that has the values in the volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Origin {
    pub kind: Kind,
    #[serde(default, skip_serializing_if = "is_default")]
    pub version: Option<Version>,
    /// The accessor of the mount tells two Vaults or Vault namespaces apart, whatever their addresses are.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mount: Option<String>,
    /// The `last_vault_rotation` of a static role.
    #[serde(default, skip_serializing_if = "is_default")]
    pub rotated_micros: Option<i64>,
    /// Vault has returned these values at this time or later. A versioned secret needs
    /// no time, and the termination message has little room.
    #[serde(default, skip_serializing_if = "is_default")]
    pub read_seconds: Option<i64>,
    /// The first expiry of a certificate that is stored in this secret. A termination message has [`certificate_line`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub certificate_expires_seconds: Option<i64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    Versioned,
    /// KV version 1, or another engine whose values can change without a sign.
    Unversioned,
    StaticRole,
    Lease,
    /// Vault has issued it without a lease.
    Certificate,
    /// This is a token without a lease.
    Expiring,
    /// Vault has no such KV secret, and each reference to it is optional.
    Absent,
    #[default]
    #[serde(other)]
    Unknown,
}

/// A secret that is deleted and written again repeats its numbers, but not its times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Version {
    pub number: i64,
    pub created_micros: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub place: Place,
    /// The oldest is first, and each ends where the next one starts.
    pub periods: Vec<Period>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Place {
    Variable {
        container: String,
        name: String,
    },
    /// The sidecar sees the volume at `directory`.
    File {
        directory: String,
        path: String,
    },
}

/// A time during which a place had one value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Period {
    pub since_millis: i64,
    /// This is the latest version that the sidecar has seen with this value.
    #[serde(default, skip_serializing_if = "is_default")]
    pub version: Option<i64>,
    /// Whether the place has this value now. It is `None` if the sidecar has forgotten the value.
    pub is_latest: Option<bool>,
    /// The kubelet has read the variable during this period.
    #[serde(default, skip_serializing_if = "is_default")]
    pub was_read: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn has_other_field<'de, D: Deserializer<'de>>(others: D) -> Result<bool, D::Error> {
    Ok(!BTreeMap::<String, IgnoredAny>::deserialize(others)?.is_empty())
}

/// The kubelet has cut the line, or another program has written it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Incomplete;

impl Summary {
    pub fn line(&self) -> String {
        format!("{PREFIX}{}", serde_json::to_string(self).expect("strings and numbers can be encoded"))
    }

    /// Keeps only the earliest time of all reads, because the termination message has little room.
    pub fn merge_read_times(&mut self) {
        let unversioned = self.sources.iter_mut().filter(|secret| secret.origin.kind != Kind::Versioned);

        self.read_seconds = unversioned.map(|secret| secret.origin.read_seconds.take()).min().flatten();
    }

    /// Removes the expiries of the stored certificates, and returns the first.
    pub fn take_certificate_expiry(&mut self) -> Option<i64> {
        self.sources.iter_mut().filter_map(|secret| secret.origin.certificate_expires_seconds.take()).min()
    }

    /// Whether this version knows each field. One that it does not know may tell of a fault.
    pub fn is_understood(&self) -> bool {
        !self.has_unknown_field && !self.sources.iter().any(|secret| secret.has_unknown_field)
    }

    /// Whether the text has a summary, even an incomplete one.
    pub fn is_in(text: &str) -> bool {
        let mut found = text.lines().filter_map(|line| line.strip_prefix(PREFIX));

        found.any(|json| json.starts_with(START) || !json.is_empty() && START.starts_with(json))
    }

    /// An earlier summary never stands in for an incomplete one.
    pub fn last_line_in(text: &str) -> Option<&str> {
        text.lines().rfind(|line| line.starts_with(PREFIX))
    }

    pub fn last_in(text: &str) -> Option<Result<Self, Incomplete>> {
        let json = Self::last_line_in(text)?.strip_prefix(PREFIX)?;
        let Ok(mut summary) = serde_json::from_str::<Self>(json) else { return Some(Err(Incomplete)) };

        for secret in &mut summary.sources {
            secret.origin.read_seconds = secret.origin.read_seconds.or(summary.read_seconds);
        }
        Some(Ok(summary))
    }
}

/// Whether this is the line of a summary, or the one for certificates.
pub fn is_own_line(line: &str) -> bool {
    line.starts_with(PREFIX) || line.starts_with(CERTIFICATE_PREFIX)
}

/// This line follows the summary in a termination message, so the kubelet cuts it first. The `;` shows that it is whole.
pub fn certificate_line(expires_seconds: i64) -> String {
    format!("{CERTIFICATE_PREFIX}{expires_seconds};")
}

pub fn certificate_expiry_in(message: &str) -> Option<i64> {
    message.lines().next_back()?.strip_prefix(CERTIFICATE_PREFIX)?.strip_suffix(';')?.parse().ok()
}

/// Stands for a value of vault-refresh, which may be any text of a user. It is FNV-1a, so that all releases agree.
pub fn refresh_mark(annotation: &[u8]) -> Option<u32> {
    let hash =
        annotation.iter().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193));
    (!annotation.is_empty()).then_some(hash)
}
