//! The version of a KV secret, which shows that Vault has gone back to an earlier state.

use jiff::Timestamp;
use references::summary::Version;

use super::json::Object;

pub(super) fn parse(metadata: &Object) -> Option<Version> {
    let created: Timestamp = metadata.text("created_time")?.parse().ok()?;
    Some(Version { number: metadata.number("version")?, created_micros: created.as_microsecond() })
}

/// A secret that is deleted and written again also has a lower number, but a later time.
pub(crate) fn is_older(version: Version, other: Version) -> bool {
    version.number < other.number && version.created_micros < other.created_micros
}
