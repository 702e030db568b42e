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
    /// A certificate without a lease, which expires after this time.
    Certificate(Duration),
    /// The lease ends with its token at the latest.
    Lease { id: Id, length: Duration, is_renewable: bool },
}
