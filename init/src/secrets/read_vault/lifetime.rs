//! How long the values of one read are good.

use std::time::Duration;

/// `Id` is Vault's `lease_id`, or the number that stands for it in the schedule of `keep`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lifetime<Id = String> {
    /// One version of a KV secret: it never changes.
    Pinned,
    /// It may change at any time. The `lease_duration` of KV is only a hint.
    Static,
    /// The password of a static role, which Vault changes after this time.
    Rotates(Duration),
    /// The password of a static role with a `rotation_schedule`.
    Scheduled(ScheduledRotation),
    /// A token without a lease, such as an identity token, which expires after this time.
    Token(Duration),
    /// A certificate without a lease, which expires after this time.
    Certificate(Duration),
    /// The lease ends with its token at the latest.
    Lease { id: Id, length: Duration, is_renewable: bool },
}

/// Vault counts down to the next scheduled time as soon as one has come, and rotates only some seconds later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ScheduledRotation {
    /// Until the next scheduled time.
    pub(crate) left: Duration,
    /// Since the last rotation.
    pub(crate) age: Duration,
    /// A minute has just begun, as each scheduled time does, and Vault has not rotated in it.
    pub(crate) may_be_due: bool,
}
