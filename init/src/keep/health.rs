//! What the machine knows about failures and expiries, for reports.

use serde::{Deserialize, Serialize};
use wire::report::Failure;

use crate::clock::Time;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Health {
    pub(crate) failure: Option<Failure>,
    /// Of the token or the secret that needs a warning first.
    pub(crate) expiry: Option<Expiry>,
    /// Of the credentials that the application still holds, those that expire first.
    pub(crate) replaced: Option<Replaced>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Expiry {
    /// Without a fault, a renewal or a replacement comes well before it.
    pub(crate) warn_from: Time,
    pub(crate) at: Time,
}

/// The credentials that the application has got last, once there are newer ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Replaced {
    pub(crate) expires: Time,
    pub(crate) since: Time,
}

impl Health {
    pub(crate) fn merge(self, other: Self) -> Self {
        Self {
            failure: self.failure.or(other.failure),
            expiry: self.expiry.into_iter().chain(other.expiry).min(),
            replaced: self.replaced.into_iter().chain(other.replaced).min(),
        }
    }
}
