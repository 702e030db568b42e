//! Tells the readiness probe whether the controller can restart this pod.
//!
//! An expired variable must make the pod unready. But a StatefulSet or a Rollout replaces no pod while all are unready,
//! so the probe ignores variables while a restart can come. That can change at any time, also for a running pod.

use std::path::Path;
use std::time::Duration;

use wire::report::Restartable;

use crate::clock::Time;
use crate::controller::leader::{Accepted, LeaderError};
use crate::files::directory::{Directory, read_file};
use crate::files::state_files::RESTARTABLE;
use crate::log;

/// If all reports fail for this long, no restart can come. An election or an upgrade of the controller is shorter.
const FAILURES_MAX: Duration = Duration::from_secs(60);

/// The file has one short word.
const BYTES_MAX: usize = 16;

/// Follows the answers to the pod's requests for a restart.
pub(super) struct RestartAnswers {
    /// The controller's last decision. It holds again when a failure has ended.
    decided: Restartable,
    failing_since: Option<Time>,
}

impl RestartAnswers {
    /// `decided` is what an earlier start of `keep` has saved.
    pub(super) fn new(decided: Restartable) -> Self {
        Self { decided, failing_since: None }
    }

    /// An earlier failure must not count for the next request.
    pub(super) fn on_request_withdrawn(&mut self) {
        self.failing_since = None;
    }

    pub(super) fn conclude(&mut self, result: &Result<Accepted, LeaderError>, now: Time) -> Restartable {
        if let Ok(accepted) = result
            && accepted.restartable != Restartable::Unknown
        {
            self.decided = accepted.restartable;
        }

        // A failure in the report does not count. It may be a deleted secret, and unready pods would block the rollout
        // that corrects the reference.
        if result.is_ok() {
            self.failing_since = None;
            return self.decided;
        }

        let since = *self.failing_since.get_or_insert(now);
        if since + FAILURES_MAX <= now { Restartable::No } else { self.decided }
    }
}

pub(super) fn save(restartable: Restartable, directory: &Directory) {
    if let Err(failure) = directory.write_private(RESTARTABLE, restartable.code().as_bytes()) {
        log::error(&format!("{} `ready` does not learn whether a restart can come.", failure.what));
    }
}

/// For `ready`: what `keep` has saved last.
pub(crate) fn read_restartable(directory: &Path) -> Restartable {
    match read_file(&directory.join(RESTARTABLE), BYTES_MAX) {
        Ok(code) => Restartable::parse(&code),
        Err(_) => Restartable::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use Restartable::{No, Unknown, Yes};

    use super::*;

    fn unreachable(answers: &mut RestartAnswers, second: u64) -> Restartable {
        let error = LeaderError::Unreachable { causes: String::new(), remedy: "" };
        answers.conclude(&Err(error), Duration::from_secs(second))
    }

    fn accepted(answers: &mut RestartAnswers, answer: Restartable, second: u64) -> Restartable {
        let accepted = Accepted { is_restart_under_way: false, restarts_in_place: false, restartable: answer };
        answers.conclude(&Ok(accepted), Duration::from_secs(second))
    }

    #[test]
    fn no_restart_comes_without_a_controller() {
        let answers = &mut RestartAnswers::new(Unknown);

        assert_eq!(unreachable(answers, 100), Unknown);
        assert_eq!(unreachable(answers, 159), Unknown);
        assert_eq!(unreachable(answers, 160), No);
    }

    #[test]
    fn last_decision_holds_while_there_is_no_new_one() {
        let answers = &mut RestartAnswers::new(Yes);

        assert_eq!(accepted(answers, Unknown, 100), Yes);
        assert_eq!(accepted(answers, Unknown, 160), Yes);
        assert_eq!(accepted(answers, No, 161), No);
    }

    #[test]
    fn earlier_failures_do_not_count() {
        let answers = &mut RestartAnswers::new(Unknown);

        unreachable(answers, 0);
        accepted(answers, Yes, 1);
        assert_eq!(unreachable(answers, 100), Yes);

        answers.on_request_withdrawn();
        assert_eq!(unreachable(answers, 200), Yes);
    }
}
