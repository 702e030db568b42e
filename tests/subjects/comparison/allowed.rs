//! The differences from the last release that the changelog names. A new release starts with an empty table.
//!
//! Must never happen: a row that lets a pod with the right values lose something.

use super::difference::Difference;
use super::profile::Profile;

pub(super) struct Allowed {
    pub(super) what: &'static str,
    /// With the default seed, each of these must show the difference.
    pub(super) profiles: &'static [Profile],
    pub(super) covers: fn(&Difference<'_>) -> bool,
}

pub(super) const ALLOWED: &[Allowed] = &[Allowed {
    what: "a pod that does not start gets an Event with the cause",
    profiles: &[Profile::Readme, Profile::Restarts],
    covers: explains_a_failed_start,
}];

fn explains_a_failed_start(difference: &Difference<'_>) -> bool {
    difference.name.ends_with(" Event SecretsNotWritten")
        && difference.old.is_none()
        && matches!(difference.other_fact("phase"), Some("Pending" | "Failed"))
}
