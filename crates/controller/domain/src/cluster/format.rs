//! The format of a cluster. One number stands for the stored records, the frames between replicas and the rules of the
//! ledger: docs/contributing/architecture.md lists what each format has changed.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Format(pub u8);

impl Format {
    /// A log has this format until its first `Command::Upgrade`.
    pub const V1: Self = Self(1);
    pub const V2: Self = Self(2);
    pub const NEWEST: Self = Self::V2;

    pub fn is_known(self) -> bool {
        (Self::V1..=Self::NEWEST).contains(&self)
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
