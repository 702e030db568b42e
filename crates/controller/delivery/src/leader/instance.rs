//! One start of an init container: whether an attempt may start, what follows its end, and why the pod waits.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::addresses::Addresses;
use super::backlog::Backlog;
use super::workers::Start;
use crate::context::Context;
use crate::ports::Incident;
use crate::scheduler::Task;
use crate::worker::AttemptReport;
use crate::worker::job::{AttemptEnd, Job, Progress};
use domain::announcement::Announcement;
use domain::backoff::{ATTEMPT, DIAL, ROLE};
use domain::ids::{InstanceKey, PodRef, PodUid, RoleName, Timestamp};
use domain::limits::Limit;
use domain::pod::{Candidate, Pod, StartOutcome, may_restart_in_place, runs_beside};
use domain::work::{self, AddressTaken, Work};

/// A login takes milliseconds. Pods that wait longer get an Event.
const LOGIN_GRACE: Duration = Duration::from_secs(2);

/// Two live pods may show one address until the kubelet reports the end of the first.
const ADDRESS_PAUSE: Duration = Duration::from_secs(1);

/// Failed dials before an Event: 5 to 10 s. An init container needs milliseconds until it listens, and a NetworkPolicy
/// sometimes a second. Behind a closed port, it calls after 2 s, and may have to try again.
const DIALS_PER_EVENT: u32 = 11;

/// After a restart in place, a busy kubelet may report the exit of the init container this late.
const LATE_STATUS_MAX: Duration = Duration::from_secs(30);

/// Meanwhile such a pod looks this often whether Vault is back.
const QUIET_PAUSE: Duration = Duration::from_secs(1);

/// The ledger is full, or this replica no longer leads: nothing is urgent then.
const LEDGER_PAUSE: Duration = Duration::from_secs(2);

/// An init container closes its port at once after a successful push, even if it then reads secrets. One that still
/// completes a handshake after this time is served again. Doubled with each generation, because it may never exit.
const LIVENESS_CHECK_FIRST: Duration = Duration::from_secs(30);

const LIVENESS_CHECK_MAX: Duration = Duration::from_secs(600);

/// The controller's login to Vault. Nothing is claimed before its token has passed the checks.
#[derive(Clone, Copy)]
pub(super) enum Login {
    PendingSince(Instant),
    Done,
}

/// When a pod that cannot use its turn gets another one. `None` if a later event will schedule it.
pub(super) type RetryAt = Option<Instant>;

pub(super) struct Instance {
    key: InstanceKey,
    role: RoleName,
    /// When this leader first saw it running.
    seen_at: Instant,
    /// The start time reported by the kubelet.
    running_since: Option<Timestamp>,
    stage: Stage,
    /// Boxed, because most pods have none most of the time.
    progress: Option<Box<Progress>>,
    /// The ledger has a claim for it, so its end must be settled.
    claimed: bool,
    issued: bool,
    /// It waits for the login or for a circuit breaker.
    blocked: bool,
    /// The limit that delays the next attempt, and since when.
    delay: Option<(Limit, Instant)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Waiting,
    /// The push was accepted at this time. If the container keeps running, it is served again.
    Settled(Instant),
    Closed,
}

impl Instance {
    /// `generation`: the one that an earlier leader has claimed.
    pub(super) fn new(uid: &PodUid, candidate: &Candidate, generation: Option<u32>) -> Self {
        Self {
            key: InstanceKey {
                pod: uid.clone(),
                container: candidate.container.clone(),
                container_id: candidate.container_id.clone(),
                generation: generation.unwrap_or(0),
            },
            role: candidate.role.clone(),
            seen_at: Instant::now(),
            running_since: candidate.running_since,
            stage: Stage::Waiting,
            progress: None,
            claimed: generation.is_some(),
            issued: false,
            blocked: false,
            delay: None,
        }
    }

    pub(super) fn key(&self) -> &InstanceKey {
        &self.key
    }

    pub(super) fn is_claimed(&self) -> bool {
        self.claimed
    }

    pub(super) fn was_issued(&self) -> bool {
        self.issued
    }

    pub(super) fn is_blocked(&self) -> bool {
        self.blocked
    }

    pub(super) fn unblock(&mut self) {
        self.blocked = false;
    }

    pub(super) fn close(&mut self) {
        self.stage = Stage::Closed;
    }

    /// Returns whether the role has changed.
    pub(super) fn set_role(&mut self, role: &RoleName) -> bool {
        std::mem::replace(&mut self.role, role.clone()) != *role
    }

    /// Starts a new generation if something is unsettled for another role, and returns the previous one: the ledger has
    /// one role for each generation and needs it to destroy the `secret_id`.
    pub(super) fn separate_from_old_role(&mut self, ctx: &Context) -> Option<InstanceKey> {
        let entry = if self.claimed { ctx.ports.ledger.read(&self.key)? } else { return None };
        (entry.role != self.role && entry.unsettled().next().is_some()).then(|| self.next_generation())
    }

    /// Serves it again, and returns the previous generation.
    pub(super) fn reopen(&mut self, pod: &Pod, ctx: &Context) -> InstanceKey {
        let previous = self.next_generation();
        self.stage = Stage::Waiting;

        let pod = &pod.reference;
        let generation = self.key.generation;
        tracing::warn!(%pod, pod.uid = %pod.uid, generation, "the init container accepted a push but still waits; serving it again");
        ctx.ports.metrics.record_incident(Incident::Reopened, 1);
        ctx.announce(pod, Announcement::Reopened);
        previous
    }

    pub(super) fn end(self, outcome: StartOutcome, backlog: &mut Backlog) {
        backlog.add_ended(self.key, outcome, self.progress.map_or_default(|progress| progress.tokens));
    }

    pub(super) fn liveness_check_after(&self) -> Duration {
        LIVENESS_CHECK_FIRST.saturating_mul(1 << self.key.generation.min(10)).min(LIVENESS_CHECK_MAX)
    }

    /// Schedules an attempt while it waits, and otherwise a liveness check.
    pub(super) fn schedule(&self, pod: &Pod, after: Duration, backlog: &mut Backlog) {
        let role = (self.stage == Stage::Waiting).then(|| self.role.clone());
        backlog.schedule(
            &self.key.pod,
            Task { namespace: pod.reference.namespace.clone(), role },
            Instant::now() + after,
        );
    }

    /// Schedules what it needs next, after an interruption.
    pub(super) fn resume(&self, pod: &Pod, crash_loop_wait: Duration, backlog: &mut Backlog) {
        let after = match self.stage {
            Stage::Waiting => crash_loop_wait,
            Stage::Settled(since) => self.liveness_check_after().saturating_sub(since.elapsed()),
            Stage::Closed => return,
        };
        self.schedule(pod, after, backlog);
    }

    pub(super) fn start(
        &mut self,
        pod: &Arc<Pod>,
        task: &Task,
        login: Login,
        addresses: &mut Addresses,
        ctx: &Context,
    ) -> Result<Start, RetryAt> {
        match (self.stage, &task.role) {
            (Stage::Waiting, Some(_)) => {
                self.delay = None;
                self.check_vault(pod, login, ctx)?;

                if let Err(conflict) = addresses.reserve(pod) {
                    if let AddressTaken::Shared(ip) = conflict {
                        ctx.announce(&pod.reference, Announcement::AddressShared(ip));
                    }
                    return Err(Some(Instant::now() + ADDRESS_PAUSE));
                }

                self.claimed = true;
                let job = Job::new(self.key.clone(), pod, self.role.clone(), self.running_for(ctx));
                Ok(Start::Attempt(job, self.progress.take().unwrap_or_default()))
            }
            // A native sidecar keeps running after its delivery, and may keep answering.
            (Stage::Settled(_), None) if !runs_beside(pod) => Ok(Start::LivenessCheck(pod.clone(), self.key.clone())),
            _ => Err(None),
        }
    }

    /// Records and announces the end of an attempt. Returns the wait until the next attempt or liveness check.
    pub(super) fn attempted(
        &mut self,
        pod: &Pod,
        progress: Box<Progress>,
        report: AttemptReport,
        ctx: &Context,
    ) -> Option<Duration> {
        self.issued |= report.issued;
        self.blocked &= matches!(report.end, AttemptEnd::CircuitOpen);

        if !(matches!(report.end, AttemptEnd::Unreachable) && self.may_have_exited(pod)) {
            announce_failure(pod, &self.role, &progress, &report, ctx);
        }

        let failures = progress.attempt_failures;
        let jitter = ctx.jitter();
        let is_last = matches!(report.end, AttemptEnd::Settled | AttemptEnd::Closed);

        let wait = match report.end {
            AttemptEnd::Settled => {
                self.stage = Stage::Settled(Instant::now());
                Some(self.liveness_check_after())
            }
            AttemptEnd::Closed => {
                self.close();
                None
            }
            AttemptEnd::NotBound => None,
            AttemptEnd::Unreachable => Some(DIAL.wait(progress.dial_failures, jitter)),
            AttemptEnd::Rejected(_) | AttemptEnd::WrongPod => Some(ATTEMPT.wait(failures, jitter)),
            AttemptEnd::Retry(at_least) => Some(ATTEMPT.wait(failures, jitter).max(at_least.unwrap_or_default())),
            AttemptEnd::NotProven(_) => Some(ROLE.wait(failures, jitter)),
            AttemptEnd::Vault(error) if error.concerns_request_alone() => Some(ROLE.wait(failures, jitter)),
            end @ (AttemptEnd::Vault(_) | AttemptEnd::CircuitOpen) => {
                // Vault's error was just announced.
                self.blocked |= matches!(end, AttemptEnd::Vault(_));
                let until = self.blocked_until(&pod.reference, ctx);
                Some(until.map_or_default(|until| until.saturating_duration_since(Instant::now())))
            }
            AttemptEnd::LedgerFull | AttemptEnd::NotLeading => Some(LEDGER_PAUSE),
        };

        // After the last attempt, only the wrapping tokens of unsettled attempts are needed.
        self.progress = Some(progress).filter(|progress| !is_last || !progress.tokens.is_empty());
        wait
    }

    pub(super) fn delayed(&mut self, limit: Limit, backlog: &mut Backlog) {
        match &mut self.delay {
            // The pod passed one limit and now waits for the next.
            Some((current, _)) => *current = limit,
            None => backlog.add_delay(&self.key.pod, self.delay.insert((limit, Instant::now())).1),
        }
    }

    /// Does nothing if the delay that started at `since` is over.
    pub(super) fn announce_delay(&self, pod: &PodRef, since: Instant, ctx: &Context) {
        if let Some((limit, _)) = self.delay.filter(|(_, current)| *current == since) {
            tracing::debug!(%pod, pod.uid = %pod.uid, waits_for = limit.label(), "a limit keeps the pod waiting");
            ctx.announce(pod, Announcement::Limited(limit));
        }
    }

    pub(super) fn describe(&self, ctx: &Context) -> Work {
        let now = Instant::now();
        let waits = self.stage == Stage::Waiting;
        let progress = self.progress.as_ref();
        let breaker = ctx.breakers().blocked(&self.role, now).filter(|_| waits);

        // A closed port does not delay a pod whose call is being served.
        let has_called = ctx.call_history.lock().has_admitted_call(&self.key.pod);
        let dial_failures = if has_called { 0 } else { progress.map_or(0, |progress| progress.dial_failures) };

        Work {
            stage: Some(match self.stage {
                Stage::Waiting => work::Stage::Waiting,
                Stage::Settled(_) => work::Stage::Settled,
                Stage::Closed => work::Stage::Closed,
            }),
            seen_for: Some(now.duration_since(self.seen_at)),
            dial_failures,
            attempt_failures: progress.map_or(0, |progress| progress.attempt_failures),
            wrong_pod: progress.is_some_and(|progress| progress.wrong_pod),
            gate: breaker.map(|(why, until)| (why, until.saturating_duration_since(now))),
            limit: self.delay.filter(|_| waits).map(|(limit, _)| limit),
            ..Work::default()
        }
    }

    fn next_generation(&mut self) -> InstanceKey {
        let previous = self.key.clone();
        self.key.generation += 1;
        previous
    }

    fn running_for(&self, ctx: &Context) -> Duration {
        // The kubelet reports whole seconds, so its value counts only if it is longer than this leader's own.
        let by_kubelet = self.running_since.map(|since| ctx.ports.clock.now().since(since));
        self.seen_at.elapsed().max(by_kubelet.unwrap_or_default().saturating_sub(Duration::from_secs(1)))
    }

    /// Whether the init container may be done without a push. It then needs no Event about a missing one.
    fn may_have_exited(&self, pod: &Pod) -> bool {
        may_restart_in_place(pod) && self.seen_at.elapsed() < LATE_STATUS_MAX
    }

    fn check_vault(&mut self, pod: &Pod, login: Login, ctx: &Context) -> Result<(), RetryAt> {
        let must_wait =
            || matches!(login, Login::PendingSince(_)) || ctx.breakers().blocked(&self.role, Instant::now()).is_some();
        if self.may_have_exited(pod) && must_wait() {
            return Err(Some(Instant::now() + QUIET_PAUSE));
        }

        let pod = &pod.reference;
        let Login::PendingSince(since) = login else {
            return self.blocked_until(pod, ctx).map_or(Ok(()), |until| Err(Some(until)));
        };

        self.blocked = true;
        if since.elapsed() < LOGIN_GRACE {
            return Err(Some(since + LOGIN_GRACE));
        }

        ctx.announce(pod, Announcement::VaultUnavailable(ctx.ports.issuer.login_problem()));
        Err(None)
    }

    /// Until when a circuit breaker delays the pod. Announces the cause once.
    fn blocked_until(&mut self, pod: &PodRef, ctx: &Context) -> Option<Instant> {
        let (why, until) = ctx.breakers().blocked(&self.role, Instant::now())?;
        if !std::mem::replace(&mut self.blocked, true) {
            ctx.announce(pod, why);
        }
        Some(until)
    }
}

/// Logs and announces the failures that the worker leaves to the leader.
fn announce_failure(watched: &Pod, role: &RoleName, progress: &Progress, report: &AttemptReport, ctx: &Context) {
    let pod = &watched.reference;
    let uid = &watched.reference.uid;
    let attempt = progress.claimed().map(tracing::field::display);
    match &report.end {
        AttemptEnd::Unreachable if progress.dial_failures.is_multiple_of(DIALS_PER_EVENT) => {
            // It needs no open port, and the push that answers its call has its own Event.
            if ctx.call_history.lock().has_admitted_call(uid) {
                return;
            }

            let cause = report.cause.clone().unwrap_or_default();
            tracing::warn!(%pod, pod.uid = %uid, attempt, cause, "the init container does not answer");
            if watched.host_network {
                ctx.announce(pod, Announcement::HostNetwork);
            }
            ctx.announce(pod, Announcement::Unreachable(cause));
        }
        AttemptEnd::Rejected(cause) => {
            tracing::warn!(%pod, pod.uid = %uid, "the init container does not trust the controller: {cause}");
            ctx.announce(pod, Announcement::ControllerRejected(cause.clone()));
        }
        AttemptEnd::Vault(error) => {
            if !error.concerns_all_requests() {
                tracing::warn!(%pod, pod.uid = %uid, %role, attempt, cause = %error, "Vault issues no secret_id for this role");
            }
            ctx.announce(pod, Announcement::of_vault_error(role, error));
        }
        AttemptEnd::LedgerFull => {
            ctx.ports.metrics.record_incident(Incident::LedgerFull, 1);
            // All starting pods have this cause: one line a minute is enough.
            if ctx.log_limit.admit("ledger full").is_some() {
                tracing::error!(
                    "the ledger of deliveries is full: nothing is claimed until earlier deliveries are settled"
                );
            }
            ctx.announce(pod, Announcement::LedgerFull);
        }
        _ => {}
    }
}
