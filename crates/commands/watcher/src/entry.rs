//! What the watcher knows of one pod, and when it reads the log of its sidecar.

use std::collections::BTreeMap;
use std::time::Duration;

use references::Source;
use references::line::REFERENCES_MAX;
use references::summary::Summary;
use tokio::time::Instant;
use verdicts::{Answers, Pod, Selection, State, Status, Times};

use super::patches::Attempt;

/// A sidecar repeats its summary this often too.
const LOG_INTERVAL: Duration = Duration::from_secs(300);
/// A change of the pod or of its secret makes the log due after this time, in which the sidecar acts on it.
const LOG_PAUSE_MIN: Duration = Duration::from_secs(2);
/// Many rollouts replace an outdated pod within this time, and its log is then of no use.
const LOG_PAUSE_OF_ROLLOUT: Duration = Duration::from_secs(30);

/// The summary of a sidecar with the most references has about 50 kB.
const SUMMARY_BYTES_MAX: usize = 256 << 10;
/// An honest pod has fewer, even with a second init container.
const SOURCES_MAX: usize = 2 * REFERENCES_MAX;

pub(super) struct Entry {
    pub(super) pod: Pod,
    /// Each source says whether a refresh would update it.
    pub(super) sources: BTreeMap<Source, bool>,
    /// It is `None` if `secrets` has no row for the pod.
    pub(super) status: Option<Status>,
    pub(super) attempt: Option<Attempt>,
    /// The value, and since when the pod needs one.
    wanted_refresh: Option<(String, Instant)>,
    /// The sidecar's container, while its log has the evidence.
    pub(super) log_container: Option<String>,
    log: Option<LogRead>,
    /// A log from before this time may not show what the sidecar has. It is that of the first change since the last read.
    changed_at: Instant,
    /// While the sidecar is expected to act, its log is read again after this pause, which doubles.
    log_pause: Duration,
    awaits_sidecar: bool,
    judged_seconds: i64,
    pub(super) has_new_facts: bool,
    pub(super) has_new_answer: bool,
}

pub(super) struct LogRead {
    /// The last line with a summary, or the reason why there is no log.
    pub(super) line: Result<String, String>,
    started_at: Instant,
    started_seconds: i64,
}

impl LogRead {
    pub(super) fn new(text: Result<String, String>, started_at: Instant, started_seconds: i64) -> Self {
        let line = text.and_then(|text| match Summary::last_line_in(&text).unwrap_or_default() {
            line if line.len() > SUMMARY_BYTES_MAX => Err(format!("its summary has {} bytes", line.len())),
            line => Ok(line.to_owned()),
        });

        Self { line, started_at, started_seconds }
    }

    pub(super) fn bytes(&self) -> usize {
        self.line.as_ref().map_or(0, String::len)
    }
}

impl Entry {
    /// `earlier` has the same name, and may be another pod.
    pub(super) fn new(pod: Pod, earlier: Option<Self>, now: Instant) -> Self {
        let mut entry = Self {
            log_container: pod.log_to_read(&Selection::default()).map(str::to_owned),
            pod,
            sources: BTreeMap::new(),
            status: None,
            attempt: None,
            wanted_refresh: None,
            log: None,
            changed_at: now,
            log_pause: LOG_PAUSE_MIN,
            awaits_sidecar: false,
            judged_seconds: 0,
            has_new_facts: true,
            has_new_answer: false,
        };
        let Some(earlier) = earlier.filter(|earlier| earlier.pod.uid == entry.pod.uid) else { return entry };

        // A new list has all pods, and most have not changed.
        if earlier.pod.resource_version == entry.pod.resource_version {
            return earlier;
        }

        entry.status = earlier.status;
        entry.attempt = earlier.attempt;
        entry.sources = earlier.sources;
        entry.wanted_refresh = earlier.wanted_refresh;
        if let Some(log) = earlier.log {
            entry.set_log(log);
            entry.changed_at = earlier.changed_at;
            entry.log_pause = earlier.log_pause;
        }

        // Most updates of a pod, such as those of its start and of its deletion, change nothing in its summary.
        if entry.log.is_none() || earlier.pod.disturbances != entry.pod.disturbances {
            entry.note_change(now);
        }
        entry
    }

    pub(super) fn log_bytes(&self) -> usize {
        self.log.as_ref().map_or(0, LogRead::bytes)
    }

    pub(super) fn set_log(&mut self, log: LogRead) {
        if self.log_container.is_none() {
            return;
        }

        let had_summary = !self.pod.awaits_summary();
        self.pod.set_log(log.line.as_deref().map_err(String::as_str));

        // The pause has grown while all was well, and one failed read must not leave the pod unknown for that long.
        if had_summary && self.pod.awaits_summary() {
            self.log_pause = LOG_PAUSE_MIN;
        } else if log.started_at >= self.changed_at {
            self.log_pause = (self.log_pause * 2).min(LOG_INTERVAL);
        }

        self.log = Some(log);
        self.has_new_facts = true;
    }

    pub(super) fn is_log_due(&self, now: Instant) -> bool {
        let Some(log) = &self.log else { return self.log_container.is_some() };

        let is_outdated = self.status.as_ref().is_some_and(|status| status.state == State::Outdated);
        let least = if is_outdated && self.pod.rolling.is_some() { LOG_PAUSE_OF_ROLLOUT } else { LOG_PAUSE_MIN };

        let due_at = if log.started_at < self.changed_at {
            self.changed_at + least
        } else if self.awaits_sidecar {
            log.started_at + self.log_pause.max(least)
        } else {
            log.started_at + LOG_INTERVAL
        };
        due_at <= now
    }

    fn note_change(&mut self, now: Instant) {
        if self.log.as_ref().is_none_or(|log| self.changed_at <= log.started_at) {
            self.changed_at = now;
        }
        self.log_pause = LOG_PAUSE_MIN;
    }

    /// Returns when the watcher has last learnt of the pod's versions.
    pub(super) fn seen_at(&self) -> Instant {
        self.log.as_ref().map_or(self.changed_at, |log| log.started_at)
    }

    /// Returns whether they have changed.
    pub(super) fn update_sources(&mut self, selection: &Selection) -> bool {
        let all = self.pod.vault_sources(selection, Times::default()).into_iter().take(SOURCES_MAX);
        let mut sources: BTreeMap<Source, bool> = all.map(|source| (source, false)).collect();

        for source in self.pod.refreshed_sources(selection) {
            sources.entry(source).and_modify(|is_refreshed| *is_refreshed = !self.pod.is_excluded_from_refresh);
        }

        let has_changed = sources != self.sources;
        self.sources = sources;
        has_changed
    }

    /// A pod without a log sends no sign when its credentials expire.
    pub(super) fn has_just_expired(&self, now_seconds: i64) -> bool {
        let expiries =
            self.status.iter().flat_map(|status| [status.final_expiry_seconds, status.certificate_expiry_seconds]);

        self.log.is_none() && expiries.flatten().any(|expiry| self.judged_seconds < expiry && expiry <= now_seconds)
    }

    /// Returns whether the pod disagrees with an answer of Vault.
    pub(super) fn judge(&mut self, selection: &Selection, answers: &Answers, now: Instant, now_seconds: i64) -> bool {
        // The sidecar may have renewed a lease since the log was read.
        self.judged_seconds = self.log.as_ref().map_or(now_seconds, |log| log.started_seconds);
        let times = Times { now_seconds: self.judged_seconds, changed_seconds: None };

        self.status = self.pod.status(selection, answers, times, self.status.as_ref());
        let since = self.wanted_refresh.as_ref().map_or(now, |(_, since)| *since);
        self.wanted_refresh = self.pod.wanted_refresh(selection, answers).map(|value| (value, since));

        let has_fault = self.status.as_ref().is_some_and(|status| status.shows_fault);
        self.awaits_sidecar = self.status.is_some() && (has_fault || self.pod.awaits_summary());

        // The sidecar may have seen the change before the watcher.
        if self.has_new_answer && (has_fault || self.wanted_refresh.is_some()) {
            self.note_change(now);
        }

        self.has_new_facts = false;
        self.has_new_answer = false;
        has_fault
    }

    /// Returns the value to set, and how long the pod has needed one.
    ///
    /// The sidecar may have seen the change by itself. But its log would cost as much as a needless patch, and take time.
    pub(super) fn due_refresh(&self, now: Instant) -> Option<(&str, Duration)> {
        let (value, since) = self.wanted_refresh.as_ref()?;
        let is_judged = !self.has_new_facts && !self.has_new_answer;

        (is_judged && self.attempt.as_ref().is_none_or(|last| last.allows(value, now)))
            .then(|| (&**value, now - *since))
    }
}
