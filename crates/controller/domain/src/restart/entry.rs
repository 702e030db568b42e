//! One workload in the scheduler's queue: what the leader remembers of it, and the decision for each of its pods.

use std::time::Duration;

use super::obstacle::Obstacle;
use super::pace::Pace;
use super::workload::{Request, Workload};
use crate::backoff::Backoff;
use crate::ids::Timestamp;

/// The default `progressDeadlineSeconds` of a Deployment. The other kinds have no deadline.
const STUCK_AFTER: Duration = Duration::from_secs(600);

/// An Argo Rollout does not show the progress of a restart, so each of its pods adds this time.
const EVICTION_TIME: Duration = Duration::from_secs(60);

/// An outdated pod gets at least this time to become ready, because it may still be starting.
pub(super) const START_TIME: Duration = Duration::from_secs(30);

/// A sidecar that has not restarted its pod within this time cannot do that, so the pod is treated like any other.
const IN_PLACE_MAX: Duration = Duration::from_secs(180);

/// A rollout that takes longer frees its place. Credentials with a TTL of an hour can wait for eight of them.
const PLACE_MAX: Duration = Duration::from_secs(300);

/// Between two reads of a rollout that something waits for. A pod that has waited long gets the longer time.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(10);

/// Any other workload is read again for a report that comes this long after its last read. So a pod that is gone costs
/// nothing, and 500 workloads cost at most 20 requests a second.
const READ_INTERVAL: Duration = Duration::from_secs(25);

/// An attempt may be a dry run and a patch, so a refused workload costs one patch a minute.
const RETRY: Backoff = Backoff { initial: Duration::from_secs(5), max: Duration::from_secs(120) };

/// A timestamp that is further ahead was set by hand, or by a wrong clock. It must not delay a restart.
const MAX_CLOCK_DIFFERENCE: Duration = Duration::from_secs(60);

/// One undone restart may be a rollback. Two are a client that will undo each.
const UNDONE_MAX: usize = 2;

/// This many restarts within [`MEMORY`] cause an alert. Credentials that last a quarter of an hour need fewer.
const OFTEN: usize = 7;

/// How long a workload without outdated pods stays in the queue after its last restart.
const MEMORY: Duration = Duration::from_secs(3_600);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestartState {
    /// It waits for its requests, or for a place of `restarts.inFlight`.
    Due,
    /// A rollout is under way, or the last restart is too recent.
    TooSoon,
    /// A rollout replaces the pod.
    Started,
    /// The pod is not ready, and no rollout would replace it. So its sidecar restarts its containers.
    InPlace,
    Blocked(Obstacle),
}

#[derive(Default)]
pub(super) struct Entry {
    /// `None` until it is read.
    workload: Option<Result<Workload, Obstacle>>,
    pub(super) read_at: Option<Timestamp>,
    /// Of the rollout that is under way.
    progress: Option<Progress>,
    /// When a read has last shown the end of a rollout.
    pub(super) rolled_out_at: Timestamp,
    /// By this leader. The newest first, and at most [`OFTEN`].
    restarts: Vec<Timestamp>,
    pace: Pace,
    /// After the last restart.
    own_template: Option<u64>,
    /// How long the pods before that restart needed to become ready.
    pub(super) start_time: Option<Duration>,
    place_until: Timestamp,
    /// Failed attempts in a row.
    pub(super) failures: u32,
    refusal: Option<Obstacle>,
    retry_at: Timestamp,
}

/// The best that a rollout has reached. Pods that come and go are no progress.
struct Progress {
    template: u64,
    most_new_pods: u64,
    fewest_old_pods: u64,
    at: Timestamp,
    /// Of the last read. Only a read shows that there was no progress since.
    seen_at: Timestamp,
}

impl Entry {
    pub(super) fn workload(&self) -> Option<&Workload> {
        self.workload.as_ref()?.as_ref().ok()
    }

    pub(super) fn has_place(&self, now: Timestamp) -> bool {
        now < self.place_until
    }

    pub(super) fn may_have_freed_place(&self, now: Timestamp) -> bool {
        self.has_place(now) && self.read_at.is_none_or(|at| at.plus(POLL_INTERVAL) <= now)
    }

    pub(super) fn needs_read_for(&self, request: &Request, now: Timestamp) -> bool {
        let Some(read_at) = self.read_at else { return true };
        let holds_up = |workload: &Workload| !workload.replaces(request) && self.progress.is_some();

        let due = match self.workload() {
            // The rollout may have ended before the pod has reported.
            Some(workload) if holds_up(workload) && read_at < request.since => request.since,
            Some(workload) if holds_up(workload) && !self.is_stuck(workload) && workload.obstacle.is_none() => {
                read_at.plus((now.since(request.since) / 10).clamp(POLL_INTERVAL, POLL_INTERVAL_MAX))
            }
            _ if read_at.plus(READ_INTERVAL) <= request.reported_at => request.reported_at,
            _ => return false,
        };

        // After a step back of the clock, no read would be later than the report.
        due <= now
    }

    pub(super) fn restarts_often(&self, now: Timestamp) -> bool {
        self.restarts.get(OFTEN - 1).is_some_and(|at| now < at.plus(MEMORY))
    }

    /// It has no outdated pod and no place. Returns whether its restarts still matter.
    pub(super) fn keep_only_restarts(&mut self, interval: Option<Duration>, now: Timestamp) -> bool {
        *self = Self {
            restarts: std::mem::take(&mut self.restarts),
            pace: self.pace,
            own_template: self.own_template,
            start_time: self.start_time,
            ..Self::default()
        };

        self.restarts.first().is_some_and(|at| now < at.plus(MEMORY.max(interval.unwrap_or_default())))
    }

    /// `leading_since`: a rollout with an earlier timestamp is that of the previous leader.
    pub(super) fn on_read(&mut self, result: Result<Workload, Obstacle>, leading_since: Timestamp, now: Timestamp) {
        self.read_at = Some(now);
        match &result {
            // A short outage must not look like the end of a rollout.
            Err(Obstacle::ApiServer(_)) if self.workload().is_some() => return,
            Err(_) => self.place_until = now,
            Ok(workload) => {
                // Later timestamps take no place: a namespace could take all places with them.
                if let Some(started) = workload.restart_time.filter(|time| *time <= leading_since)
                    && self.workload().is_none()
                {
                    self.place_until = started.plus(PLACE_MAX);
                    self.pace.on_earlier_restart(started);
                }

                self.follow_rollout(workload, now);
            }
        }

        self.workload = Some(result);
    }

    fn follow_rollout(&mut self, workload: &Workload, now: Timestamp) {
        let status = workload.status;
        if !status.is_rolling_out(workload.is_ordered) {
            if self.progress.take().is_some() {
                self.rolled_out_at = now;
            }
            self.place_until = now;
            return;
        }

        // Until then the numbers are those of the previous template.
        let new_pods = if status.is_current { status.new_pods } else { 0 };
        let old_pods = if status.is_current { status.old_pods } else { u64::MAX };
        let mut best = Progress {
            template: workload.template,
            most_new_pods: new_pods,
            fewest_old_pods: old_pods,
            at: now,
            seen_at: now,
        };

        if let Some(earlier) = self.progress.as_ref().filter(|earlier| earlier.template == workload.template) {
            if new_pods <= earlier.most_new_pods && old_pods >= earlier.fewest_old_pods {
                best.at = earlier.at;
            }
            best.most_new_pods = new_pods.max(earlier.most_new_pods);
            best.fewest_old_pods = old_pods.min(earlier.fewest_old_pods);
        }

        self.progress = Some(best);
    }

    /// `workload`: the API server's answer to the patch.
    pub(super) fn on_restarted(&mut self, workload: Workload, now: Timestamp) {
        let mut restarts = std::mem::take(&mut self.restarts);
        restarts.insert(0, now);
        restarts.truncate(OFTEN);
        self.pace.on_restarted(now);

        *self = Self {
            restarts,
            pace: self.pace,
            own_template: Some(workload.template),
            start_time: self.start_time,
            read_at: Some(now),
            ..Self::default()
        };

        self.place_until = now.plus(PLACE_MAX);
        self.follow_rollout(&workload, now);
        self.workload = Some(Ok(workload));
    }

    /// `refusal`: `None` after a conflict, which needs no Event.
    pub(super) fn on_failed(&mut self, refusal: Option<Obstacle>, now: Timestamp) {
        self.failures = self.failures.saturating_add(1);
        self.retry_at = now.plus(RETRY.wait(self.failures, 1.0));
        self.refusal = refusal;
    }

    /// Whether an attempt for this pod may start.
    pub(super) fn is_due(&self, request: &Request, interval: Option<Duration>, now: Timestamp) -> bool {
        let decision = self.workload().map(|workload| self.decide(request, workload, interval, now));
        decision == Some(RestartState::Due) && self.retry_at <= now
    }

    pub(super) fn state(&self, request: &Request, interval: Option<Duration>, now: Timestamp) -> RestartState {
        let state = match &self.workload {
            None => RestartState::Due,
            Some(Err(obstacle)) => RestartState::Blocked(obstacle.clone()),
            Some(Ok(workload)) => self.decide(request, workload, interval, now),
        };
        match (state, &self.refusal) {
            (RestartState::Due, Some(refusal)) => RestartState::Blocked(refusal.clone()),
            (state, _) => state,
        }
    }

    fn decide(
        &self,
        request: &Request,
        workload: &Workload,
        interval: Option<Duration>,
        now: Timestamp,
    ) -> RestartState {
        if let Some(obstacle) = &workload.obstacle {
            return RestartState::Blocked(obstacle.clone());
        }

        let is_older = workload.replaces(request);
        let is_stuck = self.is_stuck(workload);

        if workload.is_argo_rollout() && workload.restart_time > Some(now.plus(MAX_CLOCK_DIFFERENCE)) {
            return RestartState::Blocked(Obstacle::RestartScheduled);
        }

        let is_own_rollout = self.own_template == Some(workload.template);
        let holds_up_rollout = self.progress.is_some() || workload.is_ordered || workload.status.has_too_few_ready;
        if let Some(start) = request.in_place.filter(|_| holds_up_rollout && !request.is_ready) {
            // The release of a user may need longer than the pods before it.
            let usual = self.start_time.filter(|usual| is_own_rollout || *usual > start.allowed);
            let fails_at = start
                .fails_at(usual.unwrap_or(start.allowed))
                .max(request.since.max(start.unready_since).plus(START_TIME));

            if now < fails_at.plus(IN_PLACE_MAX) {
                return if now < fails_at { RestartState::TooSoon } else { RestartState::InPlace };
            }
        }

        // Argo Rollouts then evicts no pod, not even the one that is not ready.
        if workload.status.has_too_few_ready && !request.is_ready && request.since.plus(START_TIME) <= now {
            return RestartState::Blocked(Obstacle::UnreadyInRollout);
        }
        if workload.is_argo_rollout() && is_stuck {
            return RestartState::Blocked(Obstacle::NotEvicted);
        }

        // During a rollout, the pod may be a new one that is still starting.
        let is_overdue = self.is_overdue(request, now) && !workload.is_argo_rollout();
        let may_be_starting = !is_older && !workload.status.has_completed && !is_stuck && !is_overdue;
        if workload.is_ordered && !request.is_ready && !may_be_starting {
            return RestartState::Blocked(Obstacle::Unready);
        }

        // The new pod has got a wrong value, which a later change may have corrected.
        let needs_repeating = is_own_rollout && !is_older && !request.is_ready;
        if is_stuck {
            if !needs_repeating {
                return RestartState::Blocked(Obstacle::Stuck);
            }
        } else if is_older {
            return RestartState::Started;
        } else if self.progress.is_some() && !(needs_repeating && is_overdue) {
            return RestartState::TooSoon;
        }

        // The pod has the current timestamp, although it is older than these restarts. Its age alone is no evidence,
        // because the API server's clock may be behind.
        let was_undone = |at: &Timestamp| request.created < *at && workload.restart_time < Some(*at);
        if self.restarts.get(UNDONE_MAX - 1).is_some_and(was_undone) {
            return RestartState::Blocked(Obstacle::Undone(workload.operator.clone()));
        }

        // The memory counts too, because `kubectl rollout undo` brings an older timestamp back.
        let of_template = workload.restart_time.filter(|time| *time <= now.plus(MAX_CLOCK_DIFFERENCE));
        let last_restart = of_template.max(self.restarts.first().copied());
        if !self.pace.allows(last_restart, interval, now) {
            RestartState::TooSoon
        } else if workload.status.has_too_few_ready {
            RestartState::Blocked(Obstacle::TooFewReady)
        } else {
            RestartState::Due
        }
    }

    /// Whether the pod should be ready by now, to judge by the pods before it. Its sidecar may just have written new files.
    fn is_overdue(&self, request: &Request, now: Timestamp) -> bool {
        let Some(usual) = self.start_time else { return false };
        let expected = request.created.plus(usual.saturating_mul(2)).max(request.since);

        expected.plus(START_TIME) <= now
    }

    fn is_stuck(&self, workload: &Workload) -> bool {
        let Some(progress) = &self.progress else { return false };
        let has_given_up = workload.status.is_current && workload.status.is_past_deadline;
        let pods = u32::try_from(workload.status.wanted).unwrap_or(u32::MAX);
        let for_pods = if workload.is_argo_rollout() {
            (EVICTION_TIME + workload.min_ready).saturating_mul(pods)
        } else {
            workload.min_ready
        };
        has_given_up || progress.at.plus(STUCK_AFTER + for_pods) <= progress.seen_at
    }
}
