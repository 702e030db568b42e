//! Answers `explain`: collects what this replica knows of a pod. `domain` draws the conclusion.
//!
//! Each read has a time limit, and a failed read becomes one of the facts.

use std::sync::Arc;

use super::announcements::{AnnouncementLog, PastAnnouncement};
use super::ca_configmap;
use super::node::Node;
use super::settings::accepts_calls;
use crate::control::{Event, Explanation, Fact};
use cluster::raft::service::Handle;
use cluster::raft::status::{NodeStatus, Role};
use config::{Config, WatchNamespace};
use delivery::Ports;
use delivery::explain::Queries;
use delivery::ports::{PodFeed, RulesReceiver};
use domain::explain::{self, Conclusion, Facts, Found, Replica, Work};
use domain::ids::{InstanceKey, PodUid, Timestamp};
use domain::ledger::Entry;
use domain::pod_name::PodName;
use domain::problem::Problem;
use domain::rights::ca_config_map;
use kubernetes::ca::CaWriter;
use kubernetes::client::Client;
use kubernetes::events::{PastEvent, PastEventsError, past_events};
use kubernetes::health::WatchHealth;
use kubernetes::pod_specs;
use tls::ClusterIdentity;
use util::causes::with_causes;
use util::clock::Clock;

pub(super) struct Explainer {
    handle: Handle,
    feed: Arc<dyn PodFeed>,
    watch: Arc<WatchHealth>,
    vault: vault::Handle,
    kube: Client,
    namespaces: WatchNamespace,
    rules: RulesReceiver,
    queries: Queries,
    memory: Arc<AnnouncementLog>,
    clock: Arc<dyn Clock>,
    accepts_calls: bool,
    ca_writer: CaWriter,
    certificate: Option<ClusterIdentity>,
}

impl Explainer {
    pub(super) fn of(
        config: &Config,
        node: &Node,
        ports: &Ports,
        watch: Arc<WatchHealth>,
        vault: vault::Handle,
        kube: Client,
        memory: Arc<AnnouncementLog>,
    ) -> Self {
        Self {
            handle: node.handle.clone(),
            feed: ports.feed.clone(),
            watch,
            vault,
            ca_writer: ca_configmap::writer(config, &kube),
            certificate: node.certificate.clone(),
            kube,
            namespaces: config.kubernetes.watch_namespace.clone(),
            rules: ports.rules.clone(),
            queries: Queries::default(),
            memory,
            clock: ports.clock.clone(),
            accepts_calls: accepts_calls(config),
        }
    }

    /// The channel for questions to the deliveries of this replica while it leads.
    pub(super) fn queries(&self) -> Queries {
        self.queries.clone()
    }

    /// `None` while Vault can be used.
    pub(super) fn vault(&self) -> Option<Problem> {
        match &*self.vault.state().borrow() {
            vault::State::Usable => None,
            vault::State::Starting(cause) | vault::State::Unavailable(cause) => Some(cause.clone()),
        }
    }

    /// `pod_of` returns the name of a replica's pod.
    pub(super) async fn explain(&self, name: &PodName, pod_of: impl Fn(&PodUid) -> String) -> Explanation {
        let config_map = ca_config_map(&self.ca_writer.service);
        let (found, spec, past) = tokio::join!(
            self.feed.read(name.namespace(), name.name()),
            pod_specs::read(&self.kube, name, &config_map, self.clock.now()),
            past_events(&self.kube, name)
        );
        let known = self.handle.ledger_now().unwrap_or_default();
        let entries = known.named(name.namespace(), name.name()).map(|(key, entry)| (key.clone(), entry.clone()));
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
        let announced = uid.as_ref().map(|uid| self.memory.of(uid)).unwrap_or_default();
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
            vault: self.vault(),
            // Report errors that do not affect readiness yet, because they already explain a missing pod.
            watch: self
                .watch
                .last_error()
                .map(|error| error.to_string())
                .or_else(|| (!self.watch.fresh()).then(|| "it has just started".to_owned())),
            announced: last_since_start(&announced, work.as_ref()),
            work,
            spec: spec.unwrap_or_default(),
            accepts_calls: self.accepts_calls,
            ca_failure: None,
        };
        if let Some(certificate) = &self.certificate
            && explain::conclude(&facts) == Conclusion::InitWaiting
        {
            facts.ca_failure = self.ca_writer.dry_run(name.namespace(), Some(&certificate.cas())).await.err();
        }
        self.explanation(&facts, uid.as_ref(), &announced, past)
    }

    fn explanation(
        &self,
        known: &Facts<'_>,
        uid: Option<&PodUid>,
        announced: &[PastAnnouncement],
        past: Result<Vec<PastEvent>, PastEventsError>,
    ) -> Explanation {
        let now = self.clock.now();
        let conclusion = explain::conclude(known);
        let (events, incomplete) = match past {
            Ok(past) => {
                let of_pod = past.into_iter().filter(|event| uid.is_none_or(|uid| event.uid == uid.as_str()));
                (of_pod.map(|event| written(event, now)).collect(), None)
            }
            Err(why) => (
                announced.iter().map(event_of).collect(),
                Some(format!(
                    "Events of other replicas are missing ({}); kubectl describe pod shows all.",
                    with_causes(&why)
                )),
            ),
        };
        Explanation {
            pod: known.name.to_string(),
            kind: conclusion.kind().to_owned(),
            outlook: conclusion.delivery_status(),
            conclusion: conclusion.sentence(known.name),
            facts: explain::facts(known, now)
                .into_iter()
                .map(|fact| Fact { name: fact.name.to_owned(), text: fact.text })
                .collect(),
            events,
            events_incomplete: incomplete,
            advice: conclusion.advice(known.name),
            answered_by: String::new(),
        }
    }

    fn replica(&self, pod_of: impl Fn(&PodUid) -> String) -> Replica {
        let Some(seen) = self.handle.status() else { return Replica::Forming(self.handle.forming()) };
        match (seen.role, seen.leader) {
            (Role::Leader, Some(leader)) if leader == seen.node => Replica::Leads,
            (Role::Leader, _) => Replica::WithoutQuorum,
            (_, None) => Replica::Leaderless,
            (_, Some(_)) => Replica::Follows(describe_leader(&seen, pod_of)),
        }
    }
}

fn describe_leader(seen: &NodeStatus, pod_of: impl Fn(&PodUid) -> String) -> String {
    let member = seen.members.iter().find(|member| Some(member.node) == seen.leader);
    member.map_or_else(
        || "a replica that is not a member yet".to_owned(),
        |member| format!("pod {} at {}", pod_of(&member.member.pod), member.member.address),
    )
}

/// Announcements from an earlier start of the init container do not apply to the current one.
fn last_since_start(announced: &[PastAnnouncement], work: Option<&Work>) -> Option<domain::announcement::Announcement> {
    let since = work.and_then(|work| work.seen_for);
    let last = announced.last().filter(|announced| since.is_none_or(|since| announced.ago() <= since));
    last.map(|announced| announced.what.clone())
}

fn event_of(announced: &PastAnnouncement) -> Event {
    Event {
        reason: announced.what.reason().to_owned(),
        note: announced.what.note(),
        count: announced.count,
        ago_ms: u64::try_from(announced.ago().as_millis()).ok(),
    }
}

fn written(event: PastEvent, now: Timestamp) -> Event {
    Event {
        reason: event.reason,
        note: event.note,
        count: event.count,
        ago_ms: event.last.and_then(|last| u64::try_from(now.since(last).as_millis()).ok()),
    }
}
