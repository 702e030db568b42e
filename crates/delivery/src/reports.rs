//! Handles the reports of workers.

use std::time::Duration;

use tokio::task::JoinError;
use tokio::time::Instant;

use super::context::permit;
use super::job::{AttemptEnd, Progress};
use super::ports::Incident;
use super::service::{Report, Service};
use super::tracked_pods::Stage;
use super::worker::AttemptReport;
use domain::announcement::Announcement;
use domain::backoff::{ATTEMPT, DIAL, ROLE};
use domain::delivery::VaultError;
use domain::ids::{InstanceKey, PodUid, RoleName};
use domain::pod::runs_beside;
use domain::proof::ProofError;

/// Failed dials before an Event: about 5 s. An init container needs milliseconds until it listens, a NetworkPolicy sometimes a second.
const DIALS_PER_EVENT: u32 = 10;

/// The ledger is full, or this replica no longer leads: nothing is urgent then.
const LEDGER_PAUSE: Duration = Duration::from_secs(2);

const FULL_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// An init container exits at once after a successful push. One that still runs after this time and completes a
/// handshake is served again. Doubled with each generation, because the process may never exit.
const LIVENESS_CHECK_FIRST: Duration = Duration::from_secs(30);

const LIVENESS_CHECK_MAX: Duration = Duration::from_secs(600);

impl Service {
    pub(super) fn finish(&mut self, report: Report) {
        match report {
            Report::Attempted { uid, key, progress, attempted, addresses, task } => {
                self.pods.release_addresses(&addresses);
                if !attempted.asked {
                    self.scheduler.refund(&task);
                }
                self.attempted(&uid, &key, progress, attempted);
            }
            Report::Read { uid, found } => self.pod_read(&uid, found),
            Report::StillRunning { uid, key, answers } => self.liveness_checked(&uid, &key, answers),
            Report::Called { task, asked: false } => self.scheduler.refund(&task),
            Report::Called { asked: true, .. } | Report::Recorded => {}
        }
    }

    /// A panic is a bug. It costs this pod its delivery and affects no other pod.
    pub(super) fn worker_panicked(&mut self, error: &JoinError) {
        tracing::error!(%error, "a delivery worker panicked; this is a bug");
        let Some((uid, addresses)) = self.attempts.remove(&error.id()) else { return };
        self.pods.release_addresses(&addresses);
        let Some(tracked) = self.pods.by_uid.get_mut(&uid) else { return };
        tracked.has_worker = false;
        if let Some(instance) = tracked.instance.as_mut() {
            instance.stage = Stage::Closed;
        }
        self.ctx.ports.recorder.announce(&tracked.pod.reference, Announcement::GivenUp);
        if tracked.removed { self.pod_removed(&uid) } else { self.evaluate(&uid) }
    }

    fn attempted(&mut self, uid: &PodUid, key: &InstanceKey, progress: Box<Progress>, attempted: AttemptReport) {
        let now = Instant::now();
        let Some(tracked) = self.pods.by_uid.get_mut(uid) else { return };
        tracked.has_worker = false;
        let Some(instance) = tracked.instance.as_mut().filter(|instance| instance.key == *key) else { return };
        let role = instance.role.clone();
        let dial_failures = progress.dial_failures;
        let attempt_failures = progress.attempt_failures;
        instance.progress = Some(progress);
        instance.issued |= attempted.issued;
        if !matches!(attempted.end, AttemptEnd::CircuitOpen) {
            self.blocked.remove(uid);
        }
        let jitter = self.ctx.jitter();
        let due = match attempted.end {
            AttemptEnd::Settled => Some(now + liveness_check_after(key.generation)),
            AttemptEnd::Closed | AttemptEnd::NotBound => None,
            AttemptEnd::Unreachable => {
                self.announce_unreachable(uid, dial_failures, attempted.cause);
                Some(now + DIAL.wait(dial_failures, jitter))
            }
            AttemptEnd::Rejected(ref cause) => {
                let pod = &tracked.pod.reference;
                tracing::warn!(%pod, pod.uid = %uid, "the init container does not trust the controller: {cause}");
                self.ctx.ports.recorder.announce(pod, Announcement::ControllerRejected(cause.clone()));
                Some(now + ATTEMPT.wait(attempt_failures, jitter))
            }
            AttemptEnd::NotProven(_) => Some(now + ROLE.wait(attempt_failures, jitter)),
            AttemptEnd::Retry(at_least) => {
                Some(now + ATTEMPT.wait(attempt_failures, jitter).max(at_least.unwrap_or_default()))
            }
            AttemptEnd::WrongPod => Some(now + ATTEMPT.wait(attempt_failures, jitter)),
            AttemptEnd::Vault(ref error) if error.concerns_request_alone() => {
                self.announce_vault_error(uid, &role, error);
                Some(now + ROLE.wait(attempt_failures, jitter))
            }
            AttemptEnd::Vault(ref error) => {
                self.blocked.insert(uid.clone());
                self.announce_vault_error(uid, &role, error);
                Some(self.blocked_until(uid, &role, now).unwrap_or(now))
            }
            AttemptEnd::CircuitOpen => Some(self.blocked_until(uid, &role, now).unwrap_or(now)),
            AttemptEnd::LedgerFull => {
                self.ledger_full(uid);
                Some(now + LEDGER_PAUSE)
            }
            AttemptEnd::NotLeading => Some(now + LEDGER_PAUSE),
        };
        self.after(uid, &attempted.end, due, now);
    }

    fn after(&mut self, uid: &PodUid, end: &AttemptEnd, due: Option<Instant>, now: Instant) {
        let Some(tracked) = self.pods.by_uid.get_mut(uid) else { return };
        let removed = tracked.removed;
        if let Some(instance) = tracked.instance.as_mut() {
            match end {
                AttemptEnd::Settled => instance.stage = Stage::Settled(now),
                AttemptEnd::Closed => instance.stage = Stage::Closed,
                _ => {}
            }
            if matches!(end, AttemptEnd::Settled | AttemptEnd::Closed) {
                // Keep only the wrapping tokens of attempts that are still unsettled.
                instance.progress = instance.progress.take().filter(|progress| !progress.tokens.is_empty());
            }
        }
        if let Some(due) = due {
            self.schedule(uid, due);
        }
        if matches!(end, AttemptEnd::WrongPod | AttemptEnd::NotProven(ProofError::AnotherPod(_)))
            && let Some(tracked) = self.pods.by_uid.get_mut(uid)
        {
            tracked.denied_identity = true;
            self.reads.put(uid.clone(), now);
        }
        if removed { self.pod_removed(uid) } else { self.evaluate(uid) }
    }

    fn announce_unreachable(&self, uid: &PodUid, failures: u32, cause: Option<String>) {
        if failures.is_multiple_of(DIALS_PER_EVENT)
            && let Some(tracked) = self.pods.by_uid.get(uid)
        {
            let cause = cause.unwrap_or_default();
            let (pod, attempt) = (&tracked.pod.reference, tracked.attempt().map(tracing::field::display));
            tracing::warn!(%pod, pod.uid = %uid, attempt, cause, "the init container does not answer");
            if tracked.pod.host_network {
                self.ctx.ports.recorder.announce(pod, Announcement::HostNetwork);
            }
            self.ctx.ports.recorder.announce(&tracked.pod.reference, Announcement::Unreachable(cause));
        }
    }

    fn announce_vault_error(&self, uid: &PodUid, role: &RoleName, error: &VaultError) {
        let Some(tracked) = self.pods.by_uid.get(uid) else { return };
        let pod = &tracked.pod.reference;
        if !error.concerns_all_requests() {
            let attempt = tracked.attempt().map(tracing::field::display);
            tracing::warn!(%pod, pod.uid = %uid, %role, attempt, cause = %error, "Vault issues no secret_id for this role");
        }
        self.ctx.ports.recorder.announce(pod, Announcement::of_vault_error(role, error));
    }

    /// Until when a circuit breaker delays the pod. Announces the cause once.
    pub(super) fn blocked_until(&mut self, uid: &PodUid, role: &RoleName, now: Instant) -> Option<Instant> {
        let (why, until) = self.ctx.breakers().blocked(role, now)?;
        if self.blocked.insert(uid.clone())
            && let Some(tracked) = self.pods.by_uid.get(uid)
        {
            self.ctx.ports.recorder.announce(&tracked.pod.reference, why);
        }
        Some(until)
    }

    /// Schedules all pods that a circuit breaker delayed.
    pub(super) fn wake_blocked(&mut self, now: Instant) {
        for uid in std::mem::take(&mut self.blocked) {
            // A running worker checks the circuit breakers itself.
            if self.pods.by_uid.get(&uid).is_some_and(|tracked| !tracked.has_worker) {
                self.schedule(&uid, now);
            }
        }
    }

    fn ledger_full(&mut self, uid: &PodUid) {
        self.ctx.ports.metrics.record_incident(Incident::LedgerFull, 1);
        // All starting pods have this cause: one line a minute is enough.
        let now = Instant::now();
        if self.full_logged_at.is_none_or(|logged| now.duration_since(logged) >= FULL_LOG_INTERVAL) {
            self.full_logged_at = Some(now);
            tracing::error!(
                "the ledger of deliveries is full: nothing is claimed until earlier deliveries are settled"
            );
        }
        if let Some(tracked) = self.pods.by_uid.get(uid) {
            self.ctx.ports.recorder.announce(&tracked.pod.reference, Announcement::LedgerFull);
        }
    }

    /// Dials an init container that accepted a push but is still reported running.
    pub(super) fn start_liveness_check(&mut self, uid: PodUid) {
        // A native sidecar keeps running after its delivery, and may keep answering.
        let Some(tracked) = self.pods.by_uid.get(&uid).filter(|tracked| !runs_beside(&tracked.pod)) else { return };
        let Some(key) = tracked.instance.as_ref().map(|instance| instance.key.clone()) else { return };
        let (ctx, pod) = (self.ctx.clone(), tracked.pod.clone());
        let before_push = ctx.before_push.acquire();
        self.tasks.spawn(async move {
            let _permit = permit(&ctx.dials).await;
            let dialled = ctx.ports.pod_client.dial(&pod.ips).await;
            let answers = dialled.is_ok_and(|to| to.proof().check(&pod.reference, &pod.service_account, false).is_ok());
            drop(before_push);
            Report::StillRunning { uid, key, answers }
        });
    }

    /// An init container that still answers is served again.
    fn liveness_checked(&mut self, uid: &PodUid, key: &InstanceKey, answers: bool) {
        let now = Instant::now();
        let Some(tracked) = self.pods.by_uid.get_mut(uid) else { return };
        let Some(instance) = tracked.instance.as_mut().filter(|instance| instance.key == *key) else { return };
        if !answers {
            self.schedule(uid, now + liveness_check_after(key.generation));
            return;
        }
        // The end of the instance settles what the previous generation left open.
        tracked.past_instances.push(instance.key.clone());
        instance.key.generation += 1;
        instance.stage = Stage::Waiting;
        let (pod, generation) = (&tracked.pod.reference, instance.key.generation);
        tracing::warn!(%pod, pod.uid = %uid, generation, "the init container accepted a push but still waits; serving it again");
        self.ctx.ports.metrics.record_incident(Incident::Reopened, 1);
        self.ctx.ports.recorder.announce(&tracked.pod.reference, Announcement::Reopened);
        self.schedule(uid, now);
    }
}

pub(super) fn liveness_check_after(generation: u32) -> Duration {
    LIVENESS_CHECK_FIRST.saturating_mul(1 << generation.min(10)).min(LIVENESS_CHECK_MAX)
}
