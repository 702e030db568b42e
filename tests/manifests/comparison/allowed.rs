//! The differences from the last release that are no break. A new release starts with an empty table.
//!
//! A row names one fact with both of its values, so it cannot cover another change of the same pod.
//!
//! Must never happen: a row that lets a working pod lose something.

use super::difference::Difference;
use super::installation::LOGIN_IS_OFF;
use super::profile::Profile;
use super::stages::Stage;
use super::view::{READY, REVOKED_USER, WARNINGS};
use super::workload::Kind;

#[derive(Debug)]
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

pub(super) const ALLOWED: &[Allowed] = &[
    Allowed {
        reason: Reason::CorrectedResult,
        what: "with restarts off, a StatefulSet with `restart` and vault-readiness is unready with a revoked variable",
        profiles: &[Profile::Readme],
        fact: READY,
        old: "True",
        new: "False",
        only_if: waits_with_revoked_variable,
    },
    Allowed {
        reason: Reason::CorrectedResult,
        what: "with OnDelete, a StatefulSet with `restart` and vault-readiness is unready with a revoked variable",
        profiles: &[Profile::Restarts],
        fact: READY,
        old: "True",
        new: "False",
        only_if: |one| one.workload.kind == Kind::OnDelete && waits_with_revoked_variable(one),
    },
    Allowed {
        reason: Reason::Addition,
        what: "the API server warns of the label of a login that is off",
        profiles: &[Profile::Readme, Profile::NoController],
        fact: WARNINGS,
        old: "",
        new: LOGIN_IS_OFF,
        only_if: |one| one.workload.label().is_some() && !one.profile.logins().contains(&one.workload.login),
    },
];

impl Allowed {
    pub(super) fn covers(&self, difference: &Difference<'_>) -> bool {
        self.profiles.contains(&difference.profile)
            && difference.is(self.fact, self.old, self.new)
            && (self.only_if)(difference)
    }
}

/// Whether the pod belongs to a StatefulSet that asks for restarts and readiness, and has a revoked user in a variable.
pub(super) fn waits_with_revoked_variable(difference: &Difference<'_>) -> bool {
    let workload = difference.workload;

    difference.stage == Stage::Changed
        && workload.kind.is_stateful_set()
        && workload.option("on-change") == Some("restart")
        && workload.option("readiness") == Some("true")
        && difference.other_fact("app variable DATABASE_USER") == Some(REVOKED_USER)
}
