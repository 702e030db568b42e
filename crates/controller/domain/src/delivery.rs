//! The decisions of one delivery: what the answers of the init container mean, and how attempts are settled.
//!
//! An attempt with an unknown outcome must never be settled as refused, because the controller destroys a refused
//! `secret_id`.

use std::time::Duration;

use super::ids::{AttemptId, Term, Timestamp};
use super::ledger::{Attempt, AttemptState, Entry, Verdict};
use super::pod::{EXIT_SECRET_FAILED, StartOutcome};
use super::problem::Problem;

/// The status codes of `wire::answer`. That crate does I/O, so they are repeated here.
mod status {
    pub(super) const DONE: u16 = 200;
    pub(super) const TOO_SLOW: u16 = 408;
    pub(super) const BUSY: u16 = 409;
    pub(super) const DONE_EARLIER: u16 = 410;
    pub(super) const NOT_THIS_POD: u16 = 421;
    pub(super) const TOKEN_REFUSED: u16 = 422;
    pub(super) const SERVER_ERRORS: std::ops::Range<u16> = 500..600;
}

/// The init container's answer to a push. A cause contains nothing of the push itself.
///
/// `named` is the attempt that the body names as `attempt=<id>`. The Go version's init container names none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    Accepted {
        named: Option<AttemptId>,
    },
    /// The init container handles another push. The controller repeats the same attempt soon, unless the pod has called.
    Busy(Problem),
    /// The init container already has a `secret_id`.
    DoneEarlier {
        named: Option<AttemptId>,
        cause: Problem,
    },
    /// The push was meant for another pod. The controller reads the pod's status again.
    WrongPod(Problem),
    /// Vault refused the wrapping token; `used` if another client has used it. A new attempt follows.
    TokenRefused {
        used: bool,
        cause: Problem,
    },
    /// A new attempt follows, not before `retry_after`.
    Unable {
        retry_after: Option<Duration>,
        cause: Problem,
    },
    /// The instance gets no further attempt.
    Final(Problem),
    /// No complete answer: only the end of the instance can settle the attempt.
    Unknown(Problem),
}

/// A longer `Retry-After` is cut to this: by default, an init container gives up after 5 minutes.
pub const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);

impl Answer {
    /// `text`: the body, shortened. `token_used`: the body says that the wrapping token was used before.
    pub fn complete(
        status: u16,
        text: &Problem,
        named: Option<AttemptId>,
        token_used: bool,
        retry_after: Option<Duration>,
    ) -> Self {
        let cause = || match text.cause() {
            "" => format!("it answered {status}").into(),
            _ => text.within(&format!("it answered {status}: ")),
        };

        match status {
            status::DONE => Self::Accepted { named },
            // The push did not arrive completely. The init container has used nothing of it and still waits.
            status::TOO_SLOW => Self::Unable { retry_after: None, cause: cause() },
            status::BUSY => Self::Busy(cause()),
            status::DONE_EARLIER => Self::DoneEarlier { named, cause: cause() },
            status::NOT_THIS_POD => Self::WrongPod(cause()),
            status::TOKEN_REFUSED => Self::TokenRefused { used: token_used, cause: cause() },
            _ if status::SERVER_ERRORS.contains(&status) => {
                Self::Unable { retry_after: retry_after.map(|after| after.min(MAX_RETRY_AFTER)), cause: cause() }
            }
            _ => Self::Final(cause()),
        }
    }

    /// The answer was cut off, too late, too long, or not HTTP.
    pub fn incomplete(cause: &str) -> Self {
        Self::Unknown(format!("no complete answer: {cause}").into())
    }

    /// A label for metrics.
    pub fn label(&self) -> &'static str {
        match self {
            Self::Accepted { .. } => "accepted",
            Self::Busy(_) => "busy",
            Self::DoneEarlier { .. } => "done_earlier",
            Self::WrongPod(_) => "wrong_pod",
            Self::TokenRefused { .. } => "token_refused",
            Self::Unable { .. } => "unable",
            Self::Final(_) => "refused",
            Self::Unknown(_) => "unknown",
        }
    }
}

/// The lifetime that a wrapping token needs when it is sent: an init container looks it up within 10 s of the push.
const ENOUGH_LEFT: Duration = Duration::from_secs(10);

/// Whether a wrapping token of `ttl` that was issued `age` ago may still be sent. Half of a very short TTL is enough;
/// otherwise such a token could never be sent.
pub fn may_still_be_sent(ttl: Duration, age: Duration) -> bool {
    ttl.saturating_sub(age) >= ENOUGH_LEFT.min(ttl / 2) && age < ttl
}

/// The verdicts on attempts of one instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settlement {
    pub verdicts: Vec<(AttemptId, Verdict)>,
    /// The instance needs no further attempt.
    pub close: bool,
}

impl Settlement {
    /// The attempts whose `secret_id` the controller has to destroy.
    pub fn refused(&self) -> impl Iterator<Item = &AttemptId> {
        let refused = |verdict: Verdict| matches!(verdict, Verdict::Refused | Verdict::RefusedForGood);
        self.verdicts.iter().filter(move |(_, verdict)| refused(*verdict)).map(|(id, _)| id)
    }

    /// How many `secret_id`s are kept because they may be in use.
    pub fn kept(&self) -> usize {
        self.verdicts.iter().filter(|(_, verdict)| *verdict == Verdict::Lost).count()
    }
}

/// What the answer to the push of `current` settles. `entry` includes `current`.
pub fn settle_by_answer(entry: &Entry, current: &AttemptId, answer: &Answer) -> Settlement {
    let earlier = entry.unsettled().filter(|a| a.id != *current);
    let one = |verdict, close| Settlement { verdicts: vec![(current.clone(), verdict)], close };
    match answer {
        Answer::Accepted { named, .. } => {
            let mut settlement = one(Verdict::Accepted, true);
            // An init container that names this attempt has used no other.
            if named.as_ref() == Some(current) {
                settlement.verdicts.extend(earlier.map(|a| (a.id.clone(), Verdict::Refused)));
            }
            settlement
        }
        Answer::DoneEarlier { named, .. } => {
            let mut settlement = one(Verdict::Refused, true);
            let earlier: Vec<&Attempt> = earlier.collect();
            settlement.verdicts.extend(verdicts_after_success(&earlier, named.as_ref(), entry.accepted().is_some()));
            settlement
        }
        // Only a call ends with this answer. Its one push cannot be the other push that keeps the init container busy.
        Answer::Busy(_) => one(Verdict::Refused, false),
        Answer::WrongPod(_) | Answer::TokenRefused { .. } | Answer::Unable { .. } => one(Verdict::Refused, false),
        Answer::Final(_) => one(Verdict::RefusedForGood, true),
        Answer::Unknown(_) => one(Verdict::Unknown, false),
    }
}

/// What the end of an instance settles; `None` while it may still run. `named`: the attempt in its termination message.
/// `term`: that of the leader who settles.
pub fn settle_by_start_outcome(
    entry: &Entry,
    term: Term,
    outcome: &StartOutcome,
    named: Option<&AttemptId>,
) -> Option<Settlement> {
    let unsettled: Vec<&Attempt> = entry.unsettled().collect();
    let all = |verdict: Verdict| -> Vec<_> { unsettled.iter().map(|a| (a.id.clone(), verdict)).collect() };
    let mut verdicts = match outcome {
        StartOutcome::Open => return None,
        StartOutcome::Exited { code: 0, .. } | StartOutcome::Passed => {
            verdicts_after_success(&unsettled, named, entry.accepted().is_some())
        }
        StartOutcome::Exited { code, at, next, .. } => {
            // The init container reads its secrets after it has accepted a push, and may fail then.
            let mut verdicts = match *code == EXIT_SECRET_FAILED || named.is_some() {
                true => verdicts_after_success(&unsettled, named, entry.accepted().is_some()),
                false => all(Verdict::Refused),
            };
            for ((_, verdict), attempt) in verdicts.iter_mut().zip(&unsettled) {
                if *verdict == Verdict::Refused && may_have_reached_next_start(attempt.pushed_until, *at, *next) {
                    *verdict = Verdict::Lost;
                }
            }

            verdicts
        }
        StartOutcome::Lost => all(Verdict::Lost),
    };

    // FENCING: a former leader's ledger lags, so its successor may already have sent what is only claimed there.
    let claimed = entry.attempts.iter().filter(|a| a.state == AttemptState::Claimed && a.by.term <= term);
    verdicts.extend(claimed.map(|a| (a.id.clone(), Verdict::NeverSent)));
    Some(Settlement { verdicts, close: true })
}

/// Between the clocks of a node and of the controller.
const MAX_CLOCK_SKEW: Duration = Duration::from_secs(2);

/// The kubelet rounds times down to whole seconds.
const KUBELET_ROUNDING: Duration = Duration::from_secs(1);

/// Whether a push that ended at `pushed_until` may have reached the start after the one that ended `at`. This happens
/// when the pod's status lags behind. `next`: when the next start began, if the status shows it.
fn may_have_reached_next_start(
    pushed_until: Option<Timestamp>,
    at: Option<Timestamp>,
    next: Option<Timestamp>,
) -> bool {
    let next_was_there = next.is_some_and(|next| pushed_until.is_none_or(|until| until.plus(MAX_CLOCK_SKEW) >= next));
    let was_over = |until: Timestamp| at.is_some_and(|at| until > at.plus(KUBELET_ROUNDING + MAX_CLOCK_SKEW));
    next_was_there || pushed_until.is_some_and(was_over)
}

/// The verdicts on `attempts` after the instance has used one `secret_id`: that of the `named` attempt, or of the only
/// attempt. Otherwise it is unknown which one, and all are kept. The named attempt may belong to another start, if the
/// pod's status lagged behind at the claim.
fn verdicts_after_success(
    attempts: &[&Attempt],
    named: Option<&AttemptId>,
    accepted_known: bool,
) -> Vec<(AttemptId, Verdict)> {
    attempts
        .iter()
        .map(|a| {
            let verdict = match named {
                Some(id) if *id == a.id => Verdict::Accepted,
                Some(_) => Verdict::Refused,
                None if attempts.len() == 1 && !accepted_known => Verdict::Accepted,
                None => Verdict::Lost,
            };
            (a.id.clone(), verdict)
        })
        .collect()
}

#[cfg(test)]
mod tests;
