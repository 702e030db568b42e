//! Keeps a summary of the pod's secrets near the end of the log, where the command `secrets` reads it.

use std::time::Duration;

use references::summary::{Secret, Summary, TAIL_LINES};
use wire::report::Failure;

use crate::clock::{Clocks, Time};
use crate::keep::decisions::Machine;
use crate::keep::secrets::driver::SecretDriver;
use crate::log;

/// The kubelet may rotate the log at any time, and then serves only the new file.
const REPEAT_INTERVAL: Duration = Duration::from_secs(300);

/// While a container has an old variable, the sidecar looks for its restart this often.
const RESTART_INTERVAL: Duration = Duration::from_secs(2);

const UNCHECKED: &str = "the sidecar cannot ask Vault whether the certificate is revoked";

#[derive(Default)]
pub(crate) struct SummaryLog {
    last: Summary,
    repeat_at: Time,
    pub(crate) wake_at: Option<Time>,
}

impl SummaryLog {
    /// `summary` has what concerns the whole pod, and gets its sources here.
    pub(crate) fn step(&mut self, mut summary: Summary, secrets: &SecretDriver, machine: &Machine, now: Clocks) {
        let awaits_restart = secrets.histories().note_reads(secrets.volumes());
        summary.sources = sources(secrets, machine, now);
        if summary != self.last || self.repeat_at <= now.boot || log::lines_since_summary() > TAIL_LINES / 2 {
            log::summary(&summary.line());
            self.last = summary;
            self.repeat_at = now.boot + REPEAT_INTERVAL;
        }
        self.wake_at = Some(if awaits_restart { now.boot + RESTART_INTERVAL } else { self.repeat_at });
    }
}

fn sources(secrets: &SecretDriver, machine: &Machine, now: Clocks) -> Vec<Secret> {
    let unix_seconds = |time: Time| (time + now.wall).saturating_sub(now.boot).as_secs().cast_signed();
    let of_token = machine.current().is_none().then_some(Failure::NoToken);
    let of_check = |id| secrets.revocations.is_unchecked(id).then_some(UNCHECKED);
    let histories = secrets.histories().all();
    let states = machine.secrets().states().zip(histories.iter()).enumerate();
    let sources = states.map(|(id, ((record, failure), history))| Secret {
        expires_seconds: record.valid_until.map(unix_seconds),
        replaced_expires_seconds: record.first_replaced.map(|(first, _)| unix_seconds(first.expires)),
        failure: of_token.or(failure).map(words).or(of_check(id)).map(str::to_owned),
        ..history.describe(&secrets.volumes().plan, id)
    });
    sources.collect()
}

fn words(failure: Failure) -> &'static str {
    match failure {
        Failure::VaultUnavailable => "the sidecar cannot reach Vault, or Vault is sealed",
        Failure::NotWritten => "the sidecar cannot write the new value",
        Failure::NoToken => "the sidecar has no token",
        _ => "Vault refuses the sidecar's request",
    }
}
