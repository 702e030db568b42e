//! The differences from the last release that have an upgrade step in the changelog. A new release starts with an empty
//! table.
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

pub(super) const ALLOWED: &[Allowed] = &[];
