//! Keeps a summary of the pod's secrets near the end of the log, where the command `secrets` reads it.

use std::time::Duration;

use references::summary::{Secret, Summary, TAIL_LINES};
use wire::report::Failure;

use crate::clock::{Clocks, Time};
use crate::keep::decisions::Machine;
use crate::keep::secrets::driver::SecretDriver;
use crate::keep::secrets::schedule::SourceId;
use crate::log;

/// The kubelet may rotate the log at any time, and then serves only the new file.
const REPEAT_INTERVAL: Duration = Duration::from_secs(300);

/// While a container has an old variable, the sidecar looks for its restart this often.
const RESTART_INTERVAL: Duration = Duration::from_secs(2);

/// After vault-refresh, a user may wait for the times of its reads. A read takes at most 30 s, and may wait for another
/// one. The times of regular reads wait for the next summary.
const REFRESH_MAX: Duration = Duration::from_secs(60);

/// The reads that finish within this time share one summary.
const MERGE_TIME: Duration = Duration::from_secs(1);

const UNCHECKED: &str = "the sidecar cannot ask Vault whether the certificate is revoked";

#[derive(Default)]
pub(crate) struct SummaryLog {
    last: Summary,
    line: String,
    /// `last` describes this revision of the histories. It is `None` before the first summary.
    revision: Option<u64>,
    /// These sources were active at the last step, so `last` may have an expiry or a failure for them.
    active: Vec<SourceId>,
    had_token: bool,
    repeat_at: Time,
    refresh_ends_at: Time,
    /// When to look for the restart of a container that has an old variable.
    look_at: Option<Time>,
}

/// What the schedule adds to the history of a source.
#[derive(PartialEq)]
struct Status<'a> {
    expires_seconds: Option<i64>,
    replaced_expires_seconds: Option<i64>,
    failure: Option<&'a str>,
}

impl SummaryLog {
    pub(crate) fn on_refresh(&mut self, now: Time) {
        self.refresh_ends_at = now + REFRESH_MAX;
    }

    /// `of_pod` has what concerns the whole pod, and no sources.
    pub(crate) fn step(&mut self, of_pod: &Summary, secrets: &SecretDriver, machine: &Machine, now: Clocks) {
        let histories = secrets.histories();
        if self.revision != Some(histories.revision()) || self.look_at.is_some_and(|at| at <= now.boot) {
            let awaits_restart = histories.note_reads(secrets.volumes());
            self.look_at = awaits_restart.then_some(now.boot + RESTART_INTERVAL);
        }

        if now.boot < self.refresh_ends_at && histories.take_new_read_time() {
            self.repeat_at = self.repeat_at.min(now.boot + MERGE_TIME);
        }
        let must_repeat = self.repeat_at <= now.boot || log::lines_since_summary() > TAIL_LINES / 2;

        // Most steps change nothing, and must not describe all sources again.
        let mut has_changed = false;
        if self.repeat_at <= now.boot || !self.is_current(of_pod, secrets, machine, now) {
            let summary = Summary { sources: sources(secrets, machine, now), ..of_pod.clone() };
            has_changed = summary != self.last;
            self.line = summary.line();
            self.last = summary;
            self.revision = Some(histories.revision());
            self.had_token = machine.current().is_some();
        }
        self.active = machine.secrets().active_sources().collect();

        if has_changed || must_repeat {
            log::summary(&self.line);
        }
        // A repeat for a busy log may lack the latest times, so it does not replace the next one.
        if has_changed || self.repeat_at <= now.boot {
            self.repeat_at = now.boot + REPEAT_INTERVAL;
        }
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        self.revision.map(|_| self.look_at.unwrap_or(self.repeat_at))
    }

    fn is_current(&self, of_pod: &Summary, secrets: &SecretDriver, machine: &Machine, now: Clocks) -> bool {
        let mut may_differ = self.active.iter().copied().chain(machine.secrets().active_sources());

        self.revision == Some(secrets.histories().revision())
            && self.had_token == machine.current().is_some()
            && *of_pod == Summary { sources: Vec::new(), written: self.last.written.clone(), ..self.last }
            && may_differ.all(|id| status(id, secrets, machine, now) == Status::of(&self.last.sources[id]))
    }
}

impl<'a> Status<'a> {
    fn of(secret: &'a Secret) -> Self {
        Self {
            expires_seconds: secret.expires_seconds,
            replaced_expires_seconds: secret.replaced_expires_seconds,
            failure: secret.failure.as_deref(),
        }
    }
}

fn sources(secrets: &SecretDriver, machine: &Machine, now: Clocks) -> Vec<Secret> {
    let mut sources = Vec::new();

    for id in 0..machine.secrets().records().len() {
        let status = status(id, secrets, machine, now);
        sources.push(Secret {
            expires_seconds: status.expires_seconds,
            replaced_expires_seconds: status.replaced_expires_seconds,
            failure: status.failure.map(str::to_owned),
            ..secrets.histories().describe(&secrets.volumes().plan, id)
        });
    }

    sources
}

fn status(id: SourceId, secrets: &SecretDriver, machine: &Machine, now: Clocks) -> Status<'static> {
    let record = &machine.secrets().records()[id];
    let of_token = machine.current().is_none().then_some(Failure::NoToken);
    let of_check = secrets.revocations.is_unchecked(id).then_some(UNCHECKED);

    Status {
        expires_seconds: record.valid_until.map(|time| unix_seconds(time, now)),
        replaced_expires_seconds: record.first_replaced.map(|(first, _)| unix_seconds(first.expires, now)),
        failure: of_token.or(machine.secrets().failure(id)).map(words).or(of_check),
    }
}

fn unix_seconds(time: Time, now: Clocks) -> i64 {
    (time + now.wall).saturating_sub(now.boot).as_secs().cast_signed()
}

fn words(failure: Failure) -> &'static str {
    match failure {
        Failure::VaultUnavailable => "the sidecar cannot reach Vault, or Vault is sealed",
        Failure::NotWritten => "the sidecar cannot write the new value",
        Failure::NoToken => "the sidecar has no token",
        _ => "Vault refuses the sidecar's request",
    }
}
