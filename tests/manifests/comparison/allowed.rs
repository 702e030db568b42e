//! The differences from the last release that are no break. A new release starts with an empty table.
//!
//! A row names one fact with both of its values, so it cannot cover another change of the same pod.
//!
//! Must never happen: a row that lets a working pod lose something.

use super::difference::Difference;
use super::profile::Profile;

#[derive(Debug)]
#[expect(dead_code, reason = "the table has no row of each kind yet")]
pub(super) enum Reason {
    Addition,
    CorrectedResult,
}

pub(super) struct Allowed {
    pub(super) reason: Reason,
    pub(super) what: &'static str,
    /// With the default seed, each of these must show the difference.
    pub(super) profiles: &'static [Profile],
    fact: &'static str,
    old: &'static str,
    new: &'static str,
    only_if: fn(&Difference<'_>) -> bool,
}

pub(super) const ALLOWED: &[Allowed] = &[];

impl Allowed {
    pub(super) fn covers(&self, difference: &Difference<'_>) -> bool {
        self.profiles.contains(&difference.profile)
            && difference.is(self.fact, self.old, self.new)
            && (self.only_if)(difference)
    }
}
