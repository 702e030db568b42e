//! The pods whose report holds, and their Events. A healthy pod has no entry.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use wire::report::{Failure, REPEAT_INTERVAL, Report, Restartable};
use wire::warning::Warning;

use crate::announcement::Announcement;
use crate::call::CallError;
use crate::ids::{PodRef, PodUid, RoleName, Timestamp};
use crate::limits::{Bucket, Rate};
use crate::pod::Pod;
use crate::restart::{Obstacle, Origin, OwnerKind, Request, RestartState};

/// About 1 KiB each. More pods are refused, and report again.
const MAX_PODS: usize = 20_000;

/// The pod is gone, or has missed two reports.
const FORGET_AFTER: Duration = REPEAT_INTERVAL.saturating_mul(3);

/// Until a pod is read again. In between, a repeated report costs the API server nothing.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(300);

/// An outdated pod is read sooner, because it keeps its old files only while it is ready.
const READ_OUTDATED_AGAIN_AFTER: Duration = Duration::from_secs(45);

/// The API server keeps an Event for an hour.
const ANNOUNCE_AGAIN_AFTER: Duration = Duration::from_secs(1_200);

/// A quarter of what the controller writes, so that an outage leaves room for the Events of deliveries.
const EVENT_RATE: Rate = Rate::per_second(5);
const EVENT_BURST: u64 = 200;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub failing: u64,
    pub expiring: u64,
    pub outdated: u64,
}

/// By namespace and AppRole.
pub type Summary = BTreeMap<(Arc<str>, Option<RoleName>), Counts>;

/// The leader's answer to a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The pod should keep its old files until its restart. A pod that is not ready may need the new ones to recover.
    pub keeps_files: bool,
    /// The sidecar should restart the pod's containers now.
    pub restarts_in_place: bool,
    pub restartable: Restartable,
}

pub struct Table {
    entries: BTreeMap<PodUid, Entry>,
    events: Bucket,
    /// The pod of the last Event. The search continues after it, so that each pod gets its turn.
    last_announced: Option<PodUid>,
}

/// What a sidecar has reported last, and what has become of its request for a restart.
#[derive(Debug, Default)]
pub struct ReportStatus {
    pub failure: Option<Failure>,
    pub is_outdated: bool,
    pub has_refused_edit: bool,
    pub expires_in: Option<Duration>,
    pub replaced_expires_in: Option<Duration>,
    pub restart: Option<RestartState>,
}

struct Entry {
    pod: Arc<Pod>,
    read_at: Timestamp,
    role: Option<RoleName>,
    report: Report,
    reported_at: Timestamp,
    /// Only an accepted request for a restart extends this, because a refused sidecar is slow to withdraw it.
    confirmed_until: Timestamp,
    /// The first `replaced_expires_in`.
    first_time_left: Option<u32>,
    /// Of an outdated pod, with the time of its first such report.
    origin: Option<(Origin, Timestamp)>,
    restart: Option<RestartState>,
    announced: Announced,
}

#[derive(Default)]
struct Announced {
    since: Timestamp,
    failure: Option<Failure>,
    expiry: bool,
    obstacle: Option<Obstacle>,
    edit_refused: bool,
    certificate_expired: bool,
    rolled_back: bool,
}

impl Table {
    pub fn new(now: Timestamp) -> Self {
        Self {
            entries: BTreeMap::new(),
            events: Bucket::with_burst(EVENT_RATE, EVENT_BURST, now.0),
            last_announced: None,
        }
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The last read of the pod, if it is recent enough for this report. A request for a restart needs a fresh one.
    pub fn known_pod(&self, uid: &PodUid, report: &Report, now: Timestamp) -> Option<Arc<Pod>> {
        let entry = self.entries.get(uid)?;
        let is_recent = now < entry.read_at.plus(READ_AGAIN_AFTER);

        let knows_origin = entry.origin.as_ref().is_some_and(|(origin, _)| match &origin.owner {
            // Its restart depends on whether the pod is ready now.
            Ok(_) if !origin.is_ready && origin.in_place.is_some() => false,
            Ok(owner) => owner.kind != OwnerKind::StatefulSet && now < entry.read_at.plus(READ_OUTDATED_AGAIN_AFTER),
            Err(obstacle) => !matches!(obstacle, Obstacle::ApiServer(_)),
        });
        (is_recent && (knows_origin || !report.outdated)).then(|| entry.pod.clone())
    }

    /// Renews or withdraws the report of a known pod before its reads, which may fail. `may_report` gets the last read.
    pub fn renew(&mut self, uid: &PodUid, mut report: Report, now: Timestamp, may_report: impl Fn(&Pod) -> bool) {
        let Some(entry) = self.entries.get_mut(uid) else { return };
        if !may_report(&entry.pod) {
            return;
        }

        // Each record of a recovery causes an Event, so only the accepted report may have it.
        report.recovered = false;
        entry.set_report(report, now);
    }

    /// `origin`: of an outdated pod that was read for this report.
    pub fn record(
        &mut self,
        pod: Arc<Pod>,
        role: Option<RoleName>,
        origin: Option<Origin>,
        report: Report,
        now: Timestamp,
    ) -> Result<Answer, CallError> {
        let uid = pod.reference.uid.clone();
        if self.entries.len() >= MAX_PODS && !self.entries.contains_key(&uid) {
            return Err(CallError::Unavailable(format!("{MAX_PODS} other pods report already").into()));
        }

        let entry = self.entries.entry(uid).or_insert_with(|| Entry {
            pod: pod.clone(),
            read_at: now,
            role,
            report,
            reported_at: now,
            confirmed_until: now,
            first_time_left: None,
            origin: None,
            restart: None,
            announced: Announced::default(),
        });

        if !Arc::ptr_eq(&entry.pod, &pod) {
            entry.pod = pod;
            entry.read_at = now;
        }
        if let Some(origin) = origin {
            // After a restart in place, the report is about another change.
            let started = |origin: &Origin| origin.in_place.map(|start| start.at);
            let earlier = entry.origin.take().filter(|(earlier, _)| started(earlier) == started(&origin));
            entry.restart.take_if(|_| earlier.is_none());
            entry.origin = Some((origin, earlier.map_or(now, |(_, since)| since)));
        }

        entry.confirmed_until = now.plus(FORGET_AFTER);
        entry.set_report(report, now);

        // The state is from the last round, and the request may be from a later read.
        let is_ready = entry.request().and_then(Result::ok).map(|request| request.is_ready);
        let restarts_in_place = is_ready == Some(false) && entry.restart == Some(RestartState::InPlace);
        // The next sidecar of the pod does not withdraw this report, so it must cause no rollout.
        if restarts_in_place {
            entry.confirmed_until = now;
        }

        Ok(Answer {
            keeps_files: is_ready == Some(true) && entry.obstacle().is_none(),
            restarts_in_place,
            restartable: entry.restartable(),
        })
    }

    /// The pod was read again. `origin`: `None` if the pod is gone.
    pub fn refresh(&mut self, uid: &PodUid, origin: Option<Origin>) {
        let Some(origin) = origin else { return self.remove(uid) };
        let Some(Entry { origin: Some((known, _)), announced, .. }) = self.entries.get_mut(uid) else { return };

        if origin.is_ready {
            announced.obstacle.take_if(|obstacle| obstacle.is_unready_pod());
        }
        *known = origin;
    }

    /// Returns the pod's request, if that still holds.
    pub fn request(&self, uid: &PodUid) -> Option<Request> {
        self.entries.get(uid)?.request()?.ok()
    }

    /// The report of a pod that is gone, or may not report, must cause nothing.
    pub fn remove(&mut self, uid: &PodUid) {
        self.entries.remove(uid);
    }

    /// Forgets the pods that are healthy again, or silent.
    pub fn expire(&mut self, now: Timestamp) {
        self.entries.retain(|_, entry| entry.report != Report::default() && now < entry.reported_at.plus(FORGET_AFTER));
    }

    pub fn requests(&self) -> Vec<Request> {
        self.entries.values().filter_map(|entry| entry.request()?.ok()).collect()
    }

    pub fn set_restart_states(&mut self, state: impl Fn(&Request) -> RestartState) {
        for entry in self.entries.values_mut() {
            entry.restart =
                entry.request().map(|request| request.map_or_else(RestartState::Blocked, |one| state(&one)));
        }
    }

    /// The Events that are due, within their rate. The others follow in later calls.
    pub fn take_announcements(&mut self, now: Timestamp) -> Vec<(PodRef, Announcement)> {
        let mut all = Vec::new();
        let ranges = match self.last_announced.clone() {
            Some(last) => {
                vec![(Bound::Excluded(last.clone()), Bound::Unbounded), (Bound::Unbounded, Bound::Included(last))]
            }
            None => vec![(Bound::Unbounded, Bound::Unbounded)],
        };

        for range in ranges {
            for (uid, entry) in self.entries.range_mut(range) {
                while self.events.wait(now.0).is_none()
                    && let Some(what) = entry.take_announcement(now)
                {
                    let _has_one = self.events.take(now.0);
                    self.last_announced = Some(uid.clone());
                    all.push((entry.pod.reference.clone(), what));
                }
            }
        }

        all
    }

    pub fn summary(&self) -> Summary {
        let mut summary = Summary::new();
        for entry in self.entries.values() {
            let counts = summary.entry((entry.pod.reference.namespace.clone(), entry.role.clone())).or_default();
            counts.failing += u64::from(entry.report.failure.is_some());
            // Such a pod stays down until an operator acts, so it needs the same alert.
            let is_down = entry.obstacle() == Some(&Obstacle::Unready);
            counts.expiring += u64::from(is_down || entry.expiry(entry.reported_at).is_some());
            counts.outdated += u64::from(entry.report.outdated);
        }

        summary
    }

    /// For `explain`.
    pub fn status(&self, uid: &PodUid, now: Timestamp) -> Option<ReportStatus> {
        let entry = self.entries.get(uid)?;

        Some(ReportStatus {
            failure: entry.report.failure,
            is_outdated: entry.report.outdated,
            has_refused_edit: entry.report.edit_refused,
            expires_in: entry.expires().map(|at| at.since(now)),
            replaced_expires_in: entry.replaced_expires().map(|at| at.since(now)),
            restart: entry.restart.clone(),
        })
    }
}

impl Entry {
    fn set_report(&mut self, mut report: Report, now: Timestamp) {
        // The Event of an earlier recovery may still wait.
        report.recovered = (report.recovered || self.report.recovered) && report.failure.is_none();

        self.report = report;
        self.reported_at = now;
        self.first_time_left = report.replaced_expires_in.map(|left| self.first_time_left.unwrap_or(left));

        if !self.asks_for_restart() {
            self.confirmed_until = now;
        }
    }

    fn asks_for_restart(&self) -> bool {
        self.report.outdated && self.report.failure.is_none()
    }

    fn expires(&self) -> Option<Timestamp> {
        self.report.expires_in.map(|seconds| self.after_report(seconds))
    }

    fn replaced_expires(&self) -> Option<Timestamp> {
        self.report.replaced_expires_in.map(|seconds| self.after_report(seconds))
    }

    fn after_report(&self, seconds: u32) -> Timestamp {
        self.reported_at.plus(Duration::from_secs(seconds.into()))
    }

    /// `None` unless the pod is outdated, and its replacement could get its secrets.
    fn request(&self) -> Option<Result<Request, Obstacle>> {
        if !self.asks_for_restart() || self.pod.deleting {
            return None;
        }

        let (origin, since) = self.origin.as_ref()?;
        Some(origin.owner.clone().map(|owner| Request {
            pod: self.pod.reference.clone(),
            owner,
            restarted_at: origin.restarted_at.clone(),
            created: origin.created,
            is_ready: origin.is_ready,
            start_time: origin.start_time,
            in_place: origin.in_place,
            expires: self.replaced_expires(),
            since: *since,
            reported_at: self.reported_at,
            read_at: self.read_at,
            confirmed_until: self.confirmed_until,
        }))
    }

    fn obstacle(&self) -> Option<&Obstacle> {
        if let Some(RestartState::Blocked(obstacle)) = &self.restart { Some(obstacle) } else { None }
    }

    fn restartable(&self) -> Restartable {
        // The pod's own obstacle is known at once. That of its workload is known only after a round.
        let own_obstacle = self.origin.as_ref().and_then(|(origin, _)| origin.owner.as_ref().err());

        match (own_obstacle.or(self.obstacle()), &self.restart) {
            (Some(obstacle), _) if obstacle.rules_restarts_out() => Restartable::No,
            // A failed read says nothing about the workload, and one that is not read yet is due.
            (Some(Obstacle::ApiServer(_)), _) | (_, None | Some(RestartState::Due)) => Restartable::Unknown,
            _ => Restartable::Yes,
        }
    }

    /// The warning about an expiry that nothing is about to prevent.
    fn expiry(&self, now: Timestamp) -> Option<Announcement> {
        let Report { outdated, failure, .. } = self.report;
        let may_restart = outdated && failure.is_none() && self.obstacle().is_none();

        // A restart has half of the time. The other half is for an operator.
        let half = Duration::from_secs(self.first_time_left.unwrap_or(0).into()) / 2;
        let replaced = self.replaced_expires().filter(|at| !may_restart || at.since(now) <= half);
        let of_variable = replaced.map(|at| Announcement::ReplacedSecretExpiring(at.since(now)));
        self.expires().map(|at| Announcement::SecretExpiring(at.since(now))).or(of_variable)
    }

    fn take_announcement(&mut self, now: Timestamp) -> Option<Announcement> {
        if self.announced.since.plus(ANNOUNCE_AGAIN_AFTER) <= now {
            self.announced = Announced { since: now, ..Announced::default() };
        }

        if self.report.recovered {
            self.report.recovered = false;
            self.announced.failure = None;
            self.announced.expiry = false;
            return Some(Announcement::RefreshRecovered);
        }

        if let Some(failure) = self.report.failure.filter(|failure| self.announced.failure != Some(*failure)) {
            self.announced.failure = Some(failure);
            let refused = self.report.refused_value.filter(|_| failure == Failure::NotWritten);
            return Some(refused.map_or(Announcement::RefreshFailed(failure), Announcement::ValueRefused));
        }

        // Kubernetes is about to delete a pod whose owner is gone.
        let obstacle = self.obstacle().filter(|obstacle| **obstacle != Obstacle::OwnerGone);
        if let Some(obstacle) = obstacle.filter(|now| self.announced.obstacle.as_ref() != Some(now)).cloned() {
            self.announced.obstacle = Some(obstacle.clone());
            return Some(Announcement::RestartBlocked(obstacle));
        }

        if self.report.rolled_back && !self.announced.rolled_back {
            self.announced.rolled_back = true;
            return Some(Announcement::RolledBack);
        }
        if self.report.edit_refused && !self.announced.edit_refused {
            self.announced.edit_refused = true;
            return Some(Announcement::EditRefused);
        }
        if self.report.certificate_expired && !self.announced.certificate_expired {
            self.announced.certificate_expired = true;
            let place = "a key, which the log of vault-keep names,".to_owned();
            return Some(Announcement::FromPod(Warning::CertificateExpired, place));
        }

        if self.announced.expiry {
            return None;
        }

        let expiry = self.expiry(now)?;
        self.announced.expiry = true;
        Some(expiry)
    }
}

#[cfg(test)]
mod tests;
