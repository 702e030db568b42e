//! Follows the annotation `pod.boostport.com/vault-refresh`. The kubelet writes its value next to the token of the login.

use std::hash::{DefaultHasher, Hasher as _};
use std::path::PathBuf;
use std::time::Duration;

use references::summary::refresh_mark;

use crate::clock::Time;
use crate::config::LoginMethod;
use crate::context::Context;
use crate::files::directory::read_projected_file;
use crate::log;

const FILE: &str = "refresh";

/// Kubernetes allows a pod this much in all its annotations.
const BYTES_MAX: usize = 256 << 10;

/// The average time between two rounds. A user who may annotate pods must not be able to flood Vault.
const AVERAGE_INTERVAL: Duration = Duration::from_secs(10);

/// This many rounds need not wait for that, so that a correction arrives as fast as the wrong value.
const QUICK_ROUNDS: u32 = 3;

pub(crate) struct Refresh {
    path: Option<PathBuf>,
    schedule: Schedule,
    /// The annotation had this mark when the last round started.
    pub(crate) started_for: Option<u32>,
}

impl Refresh {
    pub(crate) fn new(context: &Context) -> Self {
        let path = match &context.config.login {
            LoginMethod::AppRole(_) => context.identity_volume.as_ref().map(|volume| volume.path.join(FILE)),
            LoginMethod::ServiceAccount(account) => Some(account.token_path.with_file_name(FILE)),
        };

        Self { path, schedule: Schedule::default(), started_for: None }
    }

    /// Reads the annotation, and returns whether a round starts now.
    pub(crate) fn step(&mut self, now: Time) -> bool {
        let value = self.path.as_ref().and_then(|path| read_projected_file(path, BYTES_MAX).ok());
        if let Some(value) = &value {
            self.schedule.observe(value, now);
        }

        let starts = self.schedule.take_round(now);
        if starts {
            self.started_for = value.and_then(|value| refresh_mark(&value));
            log::debug("Reading the secrets and checking the leases, as the annotation vault-refresh asks.");
        }

        starts
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        self.schedule.due
    }
}

#[derive(Default)]
struct Schedule {
    value_hash: Option<u64>,
    due: Option<Time>,
    /// From then on, all quick rounds are available again.
    rested_at: Time,
}

impl Schedule {
    fn observe(&mut self, value: &[u8], now: Time) {
        let mut hasher = DefaultHasher::new();
        hasher.write(value);

        let earlier = self.value_hash.replace(hasher.finish());
        let is_edit = earlier.is_some() && earlier != self.value_hash;

        // The first value may have been set after the last read, while `keep` did not run.
        if is_edit || (earlier.is_none() && !value.is_empty()) {
            let earliest = self.rested_at.saturating_sub(AVERAGE_INTERVAL * (QUICK_ROUNDS - 1));
            self.due.get_or_insert(earliest.max(now));
        }
    }

    fn take_round(&mut self, now: Time) -> bool {
        let starts = self.due.take_if(|due| *due <= now).is_some();
        if starts {
            self.rested_at = self.rested_at.max(now) + AVERAGE_INTERVAL;
        }
        starts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds of all rounds within a minute.
    fn rounds(value_at: fn(u64) -> String) -> Vec<u64> {
        let mut schedule = Schedule::default();
        let starts_round = |second: &u64| {
            schedule.observe(value_at(*second).as_bytes(), Duration::from_secs(*second));
            schedule.take_round(Duration::from_secs(*second))
        };
        (0..60).filter(starts_round).collect()
    }

    #[test]
    fn only_a_value_causes_a_round_at_the_start() {
        assert_eq!(rounds(|_| String::new()), [0; 0]);
        assert_eq!(rounds(|_| "a".to_owned()), [0]);
    }

    #[test]
    fn edits_cause_three_quick_rounds_and_one_after_the_last() {
        assert_eq!(rounds(|second| second.clamp(2, 15).to_string()), [0, 3, 4, 10, 20]);
    }
}
