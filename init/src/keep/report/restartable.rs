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
#[derive(Default)]
pub(super) struct RestartAnswers {
    failing_since: Option<Time>,
}

impl RestartAnswers {
    /// An earlier failure must not count for the next request.
    pub(super) fn on_request_withdrawn(&mut self) {
        self.failing_since = None;
    }

    pub(super) fn save(&mut self, result: &Result<Accepted, LeaderError>, directory: &Directory, now: Time) {
        let saved = match self.conclude(result, now) {
            Some(Restartable::Unknown) => return,
            Some(answer) => directory.write_private(RESTARTABLE, answer.code().as_bytes()),
            None => directory.remove(RESTARTABLE),
        };

        if let Err(failure) = saved {
            log::error(&format!("{} `ready` does not learn whether a restart can come.", failure.what));
        }
    }

    /// Returns `None` for a controller that does not say. The probe then works as it did with that version.
    fn conclude(&mut self, result: &Result<Accepted, LeaderError>, now: Time) -> Option<Restartable> {
        match result {
            Ok(accepted) => {
                self.failing_since = None;
                accepted.restartable
            }
            Err(LeaderError::ReportsNotSupported) => Some(Restartable::No),
            Err(LeaderError::Unreachable { .. } | LeaderError::Refused { .. }) => {
                let since = *self.failing_since.get_or_insert(now);
                Some(if since + FAILURES_MAX <= now { Restartable::No } else { Restartable::Unknown })
            }
        }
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
    use super::*;

    fn fail(answers: &mut RestartAnswers, second: u64) -> Option<Restartable> {
        let error = LeaderError::Unreachable { causes: String::new(), remedy: "" };
        answers.conclude(&Err(error), Duration::from_secs(second))
    }

    #[test]
    fn no_restart_comes_after_a_minute_of_failures() {
        let answers = &mut RestartAnswers::default();

        assert_eq!(fail(answers, 100), Some(Restartable::Unknown));
        assert_eq!(fail(answers, 159), Some(Restartable::Unknown));
        assert_eq!(fail(answers, 160), Some(Restartable::No));
    }

    #[test]
    fn earlier_failures_do_not_count() {
        let answers = &mut RestartAnswers::default();
        let accepted = Accepted { is_restart_under_way: false, restartable: Some(Restartable::Yes) };

        fail(answers, 0);
        answers.conclude(&Ok(accepted), Duration::from_secs(1));
        assert_eq!(fail(answers, 100), Some(Restartable::Unknown));

        answers.on_request_withdrawn();
        assert_eq!(fail(answers, 200), Some(Restartable::Unknown));
    }
}
