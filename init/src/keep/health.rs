//! What the machine knows about failures and expiries, for reports.

use serde::{Deserialize, Serialize};
use wire::report::Failure;

use crate::clock::Time;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Health {
    pub(super) failure: Option<Failure>,
    /// Of the token or the secret that needs a warning first.
    pub(super) expiry: Option<Expiry>,
    /// Of the credentials that the application still holds, those that expire first.
    pub(super) replaced: Option<Replaced>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Expiry {
    /// Without a fault, a renewal or a replacement comes well before it.
    pub(super) warn_from: Time,
    pub(super) at: Time,
}

/// The credentials that the application has got last, once there are newer ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Replaced {
    pub(super) expires: Time,
    pub(super) since: Time,
}

impl Health {
    pub(super) fn merge(self, other: Self) -> Self {
        Self {
            failure: self.failure.or(other.failure),
            expiry: self.expiry.into_iter().chain(other.expiry).min(),
            replaced: self.replaced.into_iter().chain(other.replaced).min(),
        }
    }
}
