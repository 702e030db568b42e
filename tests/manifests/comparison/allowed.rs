//! The differences from the last release that are no break. A new release starts with an empty table.
//!
//! Must never happen: a row that lets a working pod lose something.

use super::generate::{SENTENCE, TOKEN_AT_HOME, Workload};
use super::view::{ADMITTED, DIRECTORY, REVOKED_USER, VALID_USER};
use super::{Difference, Stage};

#[derive(Debug)]
pub(super) enum Kind {
    Addition,
    CorrectedResult,
}

pub(super) struct Allowed {
    pub(super) kind: Kind,
    pub(super) what: &'static str,
    pub(super) covers: fn(&Difference<'_>) -> bool,
}

pub(super) const ALLOWED: &[Allowed] = &[
    Allowed {
        kind: Kind::Addition,
        what: "a pod with vault-literal-env is admitted",
        covers: |one| is_newly_admitted(one) && one.workload.option("literal-env").is_some(),
    },
    Allowed {
        kind: Kind::CorrectedResult,
        what: "a pod with a sentence that starts with `vault: ` is admitted",
        covers: |one| is_newly_admitted(one) && one.workload.has_text(SENTENCE),
    },
    Allowed {
        kind: Kind::CorrectedResult,
        what: "a pod that mounts `subPath: token` gets the token in place of a directory",
        covers: |one| {
            let was_missing = one.old.as_ref().is_none_or(|old| old.ends_with(DIRECTORY));
            let is_token = one.new.as_deref() == Some("644 <valid token>");
            one.workload.has_text(TOKEN_AT_HOME) && was_missing && is_token
        },
    },
    Allowed {
        kind: Kind::CorrectedResult,
        what: "a StatefulSet with `restart` and vault-readiness replaces its pods after a revocation",
        covers: |one| is_restarted_stateful_set(one.workload) && one.stage == Stage::Changed && has_recovered(one),
    },
];

pub(super) fn is_restarted_stateful_set(workload: &Workload) -> bool {
    workload.kind == "StatefulSet"
        && workload.option("on-change") == Some("restart")
        && workload.option("readiness") == Some("true")
}

fn is_newly_admitted(difference: &Difference<'_>) -> bool {
    difference.fact == ADMITTED && difference.new.as_deref() == Some("true")
}

fn has_recovered(difference: &Difference<'_>) -> bool {
    let recovered =
        |old: &String| old.replace(REVOKED_USER, VALID_USER).replace("first-", "second-").replace("False", "True");
    // The StatefulSet may have deleted a pod, and then waited for the other one.
    let is_back = difference.old.is_none() && difference.new.as_ref().is_some_and(|new| !new.contains(REVOKED_USER));
    is_back || difference.old.as_ref().map(recovered) == difference.new
}
