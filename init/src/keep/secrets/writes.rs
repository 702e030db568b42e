//! Brings new values into the files. Those that arrive at about the same time share one write.
//!
//! Each write makes a new generation of all files. One write for each of many changed secrets would take quadratic time.

use std::sync::atomic::Ordering;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use references::summary::Origin;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use super::requests::Shared;
use super::schedule::SourceId;
use crate::exit::ExitError;
use crate::keep::on_change::application::Observation;
use crate::log;
use crate::secrets::read_vault::values::Values;

/// After a write, the next one waits this many times as long as it took. So writes take at most a tenth of the time.
const PAUSE_FACTOR: u32 = 9;
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The values that Vault has just sent for one source.
pub(super) struct Change {
    pub(super) source: SourceId,
    pub(super) values: Values,
    pub(super) origin: Origin,
    pub(super) expires: bool,
    pub(super) needs_restart: bool,
    pub(super) may_hold_back: bool,
}

pub(super) struct Written {
    /// The files had other values, whether or not the new ones are held back.
    pub(super) has_new_values: bool,
    /// It is `None` unless the change needs a restart.
    pub(super) observation: Option<Observation>,
}

type Outcome = Result<Written, ExitError>;

#[derive(Default)]
pub(super) struct Writes(Mutex<Queue>);

#[derive(Default)]
struct Queue {
    changes: Vec<Change>,
    replies: Vec<oneshot::Sender<Outcome>>,
    pause_ends_at: Option<Instant>,
}

impl Writes {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Shared {
    /// Credentials that expire never wait for the pause.
    pub(super) async fn write(&self, change: Change) -> Outcome {
        let (reply, mut outcome) = oneshot::channel();
        let pause_ends_at = {
            let mut queue = self.writes.queue();
            let pause_ends_at = queue.pause_ends_at.filter(|at| !change.expires && Instant::now() < *at);
            queue.changes.push(change);
            queue.replies.push(reply);
            pause_ends_at
        };

        if let Some(at) = pause_ends_at {
            sleep_until(at).await;
        }

        // The first task that wakes up writes for all.
        if outcome.is_empty() {
            self.write_queue();
        }
        outcome.try_recv().map_err(|_| ExitError::panicked())?
    }

    fn write_queue(&self) {
        let started = Instant::now();
        let Queue { changes, replies, .. } = std::mem::take(&mut *self.writes.queue());

        self.unreported_writes.fetch_add(changes.len(), Ordering::Relaxed);
        replies.into_iter().zip(self.write_each(&changes)).for_each(|(reply, outcome)| _ = reply.send(outcome));
        self.writes.queue().pause_ends_at = Some(Instant::now() + PAUSE_MAX.min(started.elapsed() * PAUSE_FACTOR));
    }

    /// A value that cannot be written must not stop the others, so this halves the changes until it has found that one.
    fn write_each(&self, changes: &[Change]) -> Vec<Outcome> {
        match self.write_all(changes) {
            Ok(written) => written.into_iter().map(Ok).collect(),
            Err(failure) if changes.len() == 1 => vec![Err(failure)],
            Err(_) => changes.chunks(changes.len().div_ceil(2)).flat_map(|half| self.write_each(half)).collect(),
        }
    }

    fn write_all(&self, changes: &[Change]) -> Result<Vec<Written>, ExitError> {
        let mut all = self.observe(changes)?;
        let is_held_back = |written: &Written| written.observation.as_ref().is_some_and(|seen| seen.is_held_back);
        let (held_back, wanted): (Vec<_>, Vec<_>) =
            changes.iter().zip(&mut all).partition(|(_, one)| is_held_back(one));

        if !wanted.is_empty() {
            self.histories.note_reads(&self.volumes);
            let before = Vec::from_iter(wanted.iter().map(|(change, _)| self.volumes.digests_of(change.source).ok()));
            let mut is_repair = self.volumes.update(&answers(wanted.iter().map(|(change, _)| *change)))?;
            self.round.start_with(wanted.iter().map(|(change, _)| change.source));

            for ((change, written), before) in wanted.into_iter().zip(before) {
                let digests = self.volumes.digests_of(change.source)?;
                let has_changed = before.as_ref() != Some(&digests);
                if has_changed {
                    let version = change.values.version.map_or_default(|one| format!(" to version {}", one.number));
                    log::debug(&format!("Updated the files of {}{version}.", self.plan.sources[change.source]));
                }

                is_repair &= !has_changed;
                written.has_new_values |= has_changed && !change.needs_restart;
                self.histories.record(change.source, change.origin.clone(), digests);
            }

            if is_repair {
                log::debug("Updated the files, although no value has changed.");
            }
        }

        for (change, _) in held_back {
            self.histories.hold_back(change.source);
            log::debug(&format!("The new values of {} wait for the restart.", self.plan.sources[change.source]));
        }

        Ok(all)
    }

    /// Compares the changes that need a restart with the files, and writes nothing.
    fn observe(&self, changes: &[Change]) -> Result<Vec<Written>, ExitError> {
        let mut comparisons =
            self.volumes.compare(&answers(changes.iter().filter(|one| one.needs_restart)))?.into_iter();

        let observe = |change: &Change| {
            let observation =
                change.needs_restart.then(|| comparisons.next()).flatten().map(|comparison| Observation {
                    source: change.source,
                    expires: change.expires,
                    has_container_started: self.has_container_started(change.source),
                    is_held_back: change.may_hold_back && comparison.new != comparison.current,
                    comparison,
                });

            let has_new_values =
                observation.as_ref().is_some_and(|seen| seen.comparison.new != seen.comparison.current);
            Written { has_new_values, observation }
        };
        Ok(changes.iter().map(observe).collect())
    }
}

fn answers<'a>(changes: impl Iterator<Item = &'a Change>) -> Vec<(SourceId, &'a Values)> {
    changes.map(|change| (change.source, &change.values)).collect()
}
