//! The version of a KV secret, which shows that Vault has gone back to an earlier state.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::json::Object;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct KvVersion {
    pub(crate) number: i64,
    created_micros: i64,
}

impl KvVersion {
    pub(super) fn parse(metadata: &Object) -> Option<Self> {
        let created: Timestamp = metadata.text("created_time")?.parse().ok()?;
        Some(Self { number: metadata.number("version")?, created_micros: created.as_microsecond() })
    }

    /// A secret that is deleted and written again also has a lower number, but a later time.
    pub(crate) fn is_older_than(self, other: Self) -> bool {
        self.number < other.number && self.created_micros < other.created_micros
    }
}
