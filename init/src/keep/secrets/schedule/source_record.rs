//! The part of a source's schedule that is in the state file. Later releases must read it.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::secret_lease::{LeaseId, LeaseRecord};
use crate::clock::Time;
use crate::keep::health::Replaced;
use crate::keep::token::TokenId;
use crate::secrets::read_vault::lifetime::Lifetime;

/// Vault rounds the time until a static role's rotation down.
const ROTATION_WAIT: Duration = Duration::from_secs(1);

/// What `ready` and the next start of `keep` must know about a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SourceRecord {
    /// `None`: never, or when the lease demands it.
    pub(crate) read_at: Option<Time>,
    /// `None`: the values do not expire.
    pub(crate) valid_until: Option<Time>,
    /// The lease of the values in the files.
    pub(crate) current: Option<LeaseRecord>,
    /// The oldest first.
    pub(crate) replaced: Vec<LeaseRecord>,
    /// The first scheduled rotation that has not been seen yet. The state of commit 43b6d7f lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rotation_due: Option<Time>,
    /// The values that were replaced first, if they expire, and their lease. The state of 0.4.0 lacks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) first_replaced: Option<(Replaced, Option<LeaseId>)>,
}

impl SourceRecord {
    /// The state file does not have the source.
    pub(crate) const UNKNOWN: Self = Self {
        read_at: Some(Time::ZERO),
        valid_until: None,
        current: None,
        replaced: Vec::new(),
        rotation_due: None,
        first_replaced: None,
    };

    pub(crate) fn leases(&self) -> impl Iterator<Item = &LeaseRecord> {
        self.replaced.iter().chain(&self.current)
    }

    pub(crate) fn leases_mut(&mut self) -> impl Iterator<Item = &mut LeaseRecord> {
        self.replaced.iter_mut().chain(&mut self.current)
    }

    /// Whether only the next read has moved, to a later time. With the earlier record, a restart only reads too soon.
    pub(super) fn only_postpones(&self, earlier: &Self) -> bool {
        self.valid_until.is_none()
            && earlier.read_at.is_some_and(|at| Some(at) < self.read_at)
            && *earlier == Self { read_at: earlier.read_at, ..self.clone() }
    }

    /// After a read that `token` started at `asked`. `interval` includes the jitter.
    pub(crate) fn new(lifetime: Lifetime<LeaseId>, asked: Time, token: TokenId, interval: Duration) -> Self {
        let mut record = Self { read_at: None, ..Self::UNKNOWN };
        match lifetime {
            Lifetime::Pinned => {}
            Lifetime::Static => record.read_at = Some(asked + interval),
            Lifetime::Rotates(left) => record.read_at = Some(asked + interval.min(left + ROTATION_WAIT)),
            Lifetime::Scheduled(rotation) => {
                let left = if rotation.may_be_due { Duration::ZERO } else { rotation.left };
                record.read_at = Some(asked + interval.min(ROTATION_WAIT + left));
                record.rotation_due = Some(asked + rotation.left);
            }
            Lifetime::Token(life) => {
                record.read_at = Some(asked + interval.min(life - life / 3));
                record.valid_until = Some(asked + life);
            }
            Lifetime::Certificate(life) => {
                record.read_at = Some(asked + life * 2 / 3);
                record.valid_until = Some(asked + life);
            }
            Lifetime::Lease { id, length, is_renewable } => {
                let expires = asked + length;
                record.valid_until = Some(expires);
                record.current = Some(LeaseRecord { id, owner: Some(token), length, expires, is_renewable });
            }
        }

        record
    }
}
