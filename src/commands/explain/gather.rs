//! Collects what this replica knows about a pod. Runs in the controller.
//!
//! Each read has a time limit, and a failed read becomes one of the facts.

use std::sync::Arc;

use super::answer::{Event, Explanation};
use super::recent_events::{RecentEvent, RecentEvents};
use config::WatchNamespace;
use delivery::calls::Calls;
use delivery::clock::Clock;
use delivery::explain::Queries;
use delivery::ports::{PodFeed, RulesReceiver};
use delivery::reports::Reports;
use diagnostics::explain::{self, Conclusion, Facts, Found, Replica};
use domain::announcement::Announcement;
use domain::ca_configmap::ca_config_map;
use domain::ids::{InstanceKey, PodUid, Timestamp};
use domain::ledger::Entry;
use domain::pod_name::PodName;
use domain::work::Work;
use kubernetes::ca::CaWriter;
use kubernetes::client::Client;
use kubernetes::events::{PastEvent, PastEventsError, past_events};
use kubernetes::health::WatchHealth;
use kubernetes::pod_specs;
use raft_ledger::raft::service::Handle;
use raft_ledger::raft::status::{NodeStatus, Role};
use tls::ClusterIdentity;
use util::causes::with_causes;

pub(crate) struct Explainer {
    pub(crate) handle: Handle,
    pub(crate) feed: Arc<dyn PodFeed>,
    pub(crate) watch: Arc<WatchHealth>,
    pub(crate) vault: vault::Handle,
    pub(crate) kube: Client,
    pub(crate) namespaces: WatchNamespace,
    pub(crate) rules: RulesReceiver,
    /// Asks the deliveries of this replica while it leads.
    pub(crate) queries: Queries,
    pub(crate) calls: Calls,
    pub(crate) reports: Reports,
    pub(crate) recent_events: Arc<RecentEvents>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) accepts_calls: bool,
    pub(crate) approle_mount: String,
    pub(crate) ca_writer: CaWriter,
    pub(crate) certificate: Option<ClusterIdentity>,
}

impl Explainer {
    /// `pod_of` returns the name of a replica's pod.
    pub(crate) async fn explain(&self, name: &PodName, pod_of: impl Fn(&PodUid) -> String) -> Explanation {
        let config_map = ca_config_map(&self.ca_writer.service);
        let (found, spec, listed) = tokio::join!(
            self.feed.read(name.namespace(), name.name()),
            pod_specs::read(&self.kube, name, &config_map, self.clock.now()),
            past_events(&self.kube, name)
        );

        let all = self.handle.ledger_now().unwrap_or_default();
        let entries = all.named(name.namespace(), name.name()).map(|(key, entry)| (key.clone(), entry.clone()));
        let mut ledger: Vec<(InstanceKey, Entry)> = entries.collect();
        if let Ok(Some(pod)) = &found {
            ledger.retain(|(key, _)| key.pod == pod.reference.uid);
        }

        let uid = match &found {
            Ok(Some(pod)) => Some(pod.reference.uid.clone()),
            _ => ledger.last().map(|(key, _)| key.pod.clone()),
        };
        let work = match &uid {
            Some(uid) => self.queries.ask(uid).await,
            None => None,
        };

        let remembered = uid.as_ref().map_or_default(|uid| self.recent_events.of(uid));
        let rules = self.rules.borrow().clone();
        let mut facts = Facts {
            name,
            rules: &rules,
            watched: self.namespaces.matches(name.namespace()),
            found: match &found {
                Ok(Some(pod)) => Found::Pod(pod),
                Ok(None) => Found::Missing,
                // Keep the original text: it also covers pods that were found but cannot be decoded.
                Err(error) => Found::Unreadable(error.0.clone()),
            },
            ledger: &ledger,
            replica: self.replica(pod_of),
            vault: self.vault.problem(),
            // Report errors that do not affect readiness yet, because they already explain a missing pod.
            watch: self
                .watch
                .last_error()
                .map(|error| error.to_string())
                .or_else(|| (!self.watch.fresh()).then(|| "it has just started".to_owned())),
            last_event: last_since_start(&remembered, work.as_ref()),
            work,
            spec: spec.unwrap_or_default(),
            accepts_calls: self.accepts_calls,
            approle_mount: &self.approle_mount,
            ca_failure: None,
        };

        if let Some(certificate) = &self.certificate
            && explain::conclude(&facts) == Conclusion::InitWaiting
        {
            facts.ca_failure = self.ca_writer.dry_run(name.namespace(), Some(&certificate.cas())).await.err();
        }

        self.explanation(&facts, uid.as_ref(), &remembered, listed)
    }

    fn explanation(
        &self,
        facts: &Facts<'_>,
        uid: Option<&PodUid>,
        remembered: &[RecentEvent],
        listed: Result<Vec<PastEvent>, PastEventsError>,
    ) -> Explanation {
        let now = self.clock.now();
        let conclusion = explain::conclude(facts);

        let (events, incomplete) = match listed {
            Ok(listed) => {
                let of_pod = listed.into_iter().filter(|event| uid.is_none_or(|uid| event.uid == uid.as_str()));
                (of_pod.map(|event| listed_event(event, now)).collect(), None)
            }
            Err(why) => (
                remembered.iter().map(remembered_event).collect(),
                Some(format!(
                    "Events of other replicas are missing ({}); kubectl describe pod shows all.",
                    with_causes(&why)
                )),
            ),
        };

        let mut reported = uid.map_or_default(|uid| self.calls.facts(uid));
        if let Some(status) = uid.and_then(|uid| self.reports.status(uid)) {
            reported.extend(explain::report_facts(&status));
        }

        Explanation {
            pod: facts.name.to_string(),
            kind: conclusion.kind().to_owned(),
            outlook: conclusion.delivery_status(),
            conclusion: conclusion.sentence(facts.name),
            facts: [explain::facts(facts, now), reported].concat(),
            events,
            events_incomplete: incomplete,
            advice: conclusion.advice(facts.name),
            answered_by: String::new(),
        }
    }

    fn replica(&self, pod_of: impl Fn(&PodUid) -> String) -> Replica {
        let Some(status) = self.handle.status() else { return Replica::Forming(self.handle.forming()) };
        match (status.role, status.leader) {
            (Role::Leader, Some(leader)) if leader == status.node => Replica::Leads,
            (Role::Leader, _) => Replica::WithoutQuorum,
            (_, None) => Replica::Leaderless,
            (_, Some(_)) => Replica::Follows(describe_leader(&status, pod_of)),
        }
    }
}

fn describe_leader(status: &NodeStatus, pod_of: impl Fn(&PodUid) -> String) -> String {
    let member = status.members.iter().find(|member| Some(member.node) == status.leader);
    member.map_or_else(
        || "a replica that is not a member yet".to_owned(),
        |member| format!("pod {} at {}", pod_of(&member.member.pod), member.member.address),
    )
}

/// Announcements from an earlier start of the init container do not apply to the current one.
fn last_since_start(remembered: &[RecentEvent], work: Option<&Work>) -> Option<Announcement> {
    let since = work.and_then(|work| work.seen_for);

    // A refusal is a fact of its own, and may only follow from the failed push before it.
    let last = remembered.iter().rfind(|event| !event.what.is_refused_request());
    let last = last.filter(|last| since.is_none_or(|since| last.ago() <= since));
    last.map(|last| last.what.clone())
}

fn remembered_event(event: &RecentEvent) -> Event {
    Event {
        reason: event.what.reason().to_owned(),
        note: event.what.note(),
        count: event.count,
        ago_ms: u64::try_from(event.ago().as_millis()).ok(),
    }
}

fn listed_event(event: PastEvent, now: Timestamp) -> Event {
    Event {
        reason: event.reason,
        note: event.note,
        count: event.count,
        ago_ms: event.last.and_then(|last| u64::try_from(now.since(last).as_millis()).ok()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_request_does_not_replace_the_cause_before_it() {
        let event = |what| RecentEvent { what, count: 1, at: tokio::time::Instant::now() };
        let cause = Announcement::Retrying("the pod cannot reach Vault".into());
        let refusal = domain::call::CallError::PushesFailed(std::time::Duration::ZERO).announcement();

        assert_eq!(last_since_start(&[event(cause.clone()), event(refusal)], None), Some(cause));
    }
}
