//! All that the watcher knows. It does no I/O, and each time is an argument.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api_clients::cluster::{Log, PodReference};
use references::Source;
use tokio::time::Instant;
use verdicts::{Answer, Answers, Pod, Selection};

use super::entry::{Entry, LogRead};
use super::patches::{Attempt, Outcome};
use super::rollouts;
use super::vault_schedule::{RefreshInterval, VaultSchedule, share_of_pod};
use super::wakeup::Wakeup;

/// A quiet watch and the check of the token each give a sign every 30 s.
const SILENCE_MAX: Duration = Duration::from_secs(90);

/// Pods write their own summaries, so one namespace must not take all memory. This is enough for 100,000 references.
const SUMMARY_BYTES_PER_NAMESPACE_MAX: usize = 16 << 20;

/// A namespace gets this many patches before the next one has its turn.
const PATCHES_PER_TURN: usize = 25;

/// Collecting the sources visits each pod, so it does not follow each event.
const SOURCES_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct State {
    pub(super) namespaces: BTreeMap<String, Namespace>,
    /// `None` stands for all namespaces.
    pub(super) scopes: BTreeMap<Option<String>, Contact>,
    pub(super) vault: Contact,
    pub(super) vault_schedule: VaultSchedule,
    pub(super) refreshes: BTreeMap<Outcome, u64>,
    pub(super) judge_wakeup: Wakeup,
    pub(super) refresh_wakeup: Wakeup,
    answers: Answers,
    selection: Selection,
    /// Answers that have changed since the pods were judged.
    changed_sources: BTreeSet<Source>,
    has_new_sources: bool,
    sources_due_at: Option<Instant>,
}

#[derive(Default)]
pub(super) struct Namespace {
    pub(super) pods: BTreeMap<String, Entry>,
    summary_bytes: usize,
}

/// Whether the watcher can see the pods of a scope, or Vault.
#[derive(Default)]
pub(super) struct Contact {
    last_success: Option<Instant>,
    /// It is zero before the first success.
    pub(super) last_success_seconds: i64,
    has_failed: bool,
}

impl Contact {
    /// Returns whether this is the first success, or the first after a failure.
    pub(super) fn succeed(&mut self, now: Instant, now_seconds: i64) -> bool {
        let is_first = self.last_success.is_none();
        let has_recovered = self.has_failed;

        self.last_success = Some(now);
        self.last_success_seconds = now_seconds;
        self.has_failed = false;

        is_first || has_recovered
    }

    pub(super) fn fail(&mut self) {
        self.has_failed = true;
    }

    /// Whether the first try has ended, and no later one hangs.
    pub(super) fn has_result(&self, now: Instant) -> bool {
        self.has_failed || self.works(now)
    }

    pub(super) fn works(&self, now: Instant) -> bool {
        !self.has_failed && self.last_success.is_some_and(|last| now <= last + SILENCE_MAX)
    }
}

impl State {
    /// `answers` has the address and the namespace of Vault.
    pub(super) fn new(
        scopes: impl Iterator<Item = Option<String>>,
        answers: Answers,
        refresh_interval: Option<RefreshInterval>,
    ) -> Self {
        Self {
            namespaces: BTreeMap::new(),
            scopes: scopes.map(|scope| (scope, Contact::default())).collect(),
            vault: Contact::default(),
            vault_schedule: VaultSchedule::new(refresh_interval),
            refreshes: BTreeMap::new(),
            judge_wakeup: Wakeup::default(),
            refresh_wakeup: Wakeup::default(),
            selection: Selection::new(None, &answers.namespace, false),
            answers,
            changed_sources: BTreeSet::new(),
            has_new_sources: false,
            sources_due_at: None,
        }
    }

    pub(super) fn contact_with(&mut self, scope: Option<&str>) -> &mut Contact {
        self.scopes.entry(scope.map(str::to_owned)).or_default()
    }

    pub(super) fn can_see(&self, namespace: &str, now: Instant) -> bool {
        let scope = self.scopes.get(&None).or_else(|| self.scopes.get(&Some(namespace.to_owned())));

        scope.is_some_and(|contact| contact.works(now)) && self.vault.works(now)
    }

    /// The deletion of a namespace takes the watcher's Role away before its pods are gone. Their faults must not stay.
    pub(super) fn lose_scope(&mut self, scope: Option<&str>) {
        self.contact_with(scope).fail();

        let Some(name) = scope else { return };
        let entries = self.namespaces.get(name).into_iter().flat_map(|namespace| &namespace.pods);
        let terminating = entries.filter(|(_, entry)| entry.pod.is_terminating).map(|(pod, _)| pod.clone());

        for pod in Vec::from_iter(terminating) {
            self.remove_pod(name, &pod);
        }
    }

    pub(super) fn replace_pods(&mut self, scope: Option<&str>, pods: Vec<Pod>, now: Instant) {
        let listed: BTreeSet<_> = pods.iter().map(|pod| &pod.name).collect();
        let mut gone = Vec::new();
        for (_, namespace) in self.namespaces.iter().filter(|(name, _)| scope.is_none_or(|scope| scope == *name)) {
            let names = namespace.pods.values().map(|entry| &entry.pod.name);
            gone.extend(names.filter(|name| !listed.contains(name)).cloned());
        }

        for name in gone {
            self.remove_pod(&name.namespace, &name.name);
        }
        for pod in pods {
            self.set_pod(pod, now);
        }
    }

    pub(super) fn set_pod(&mut self, pod: Pod, now: Instant) {
        let namespace = self.namespaces.entry(pod.name.namespace.clone()).or_default();
        let name = pod.name.name.clone();

        let earlier = namespace.remove(&name);
        self.has_new_sources |= earlier.as_ref().is_some_and(|earlier| earlier.pod.uid != pod.uid);

        let entry = Entry::new(pod, earlier, now);
        namespace.summary_bytes += entry.log_bytes();
        namespace.pods.insert(name, entry);
    }

    pub(super) fn remove_pod(&mut self, namespace: &str, name: &str) {
        let Some(found) = self.namespaces.get_mut(namespace) else { return };

        self.has_new_sources |= found.remove(name).is_some();
        if found.pods.is_empty() {
            self.namespaces.remove(namespace);
        }
    }

    /// Returns the logs by node. The namespaces of a node take turns.
    pub(super) fn due_logs(
        &self,
        now: Instant,
        busy_nodes: &BTreeSet<String>,
    ) -> BTreeMap<String, Vec<(PodReference, Log)>> {
        let mut due = Vec::new();
        for namespace in self.namespaces.values() {
            let entries = namespace.pods.values().filter(|entry| entry.is_log_due(now));
            due.extend(entries.filter(|entry| !busy_nodes.contains(&entry.pod.node)).enumerate());
        }
        due.sort_by_key(|(turn, _)| *turn);

        let mut by_node: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for (_, entry) in due {
            let log = Log::of(&entry.pod, entry.log_container.as_deref().unwrap_or_default());
            by_node.entry(entry.pod.node.clone()).or_default().push((PodReference::of(&entry.pod), log));
        }
        by_node
    }

    /// Returns the reason if the pod still exists, and its log is of no use.
    pub(super) fn set_log(&mut self, pod: &PodReference, mut log: LogRead) -> Option<String> {
        let namespace = self.namespaces.get_mut(&pod.namespace)?;
        let entry = namespace.pods.get_mut(&pod.name).filter(|entry| entry.pod.uid == pod.uid)?;

        namespace.summary_bytes -= entry.log_bytes();
        if namespace.summary_bytes + log.bytes() > SUMMARY_BYTES_PER_NAMESPACE_MAX {
            let mib = SUMMARY_BYTES_PER_NAMESPACE_MAX >> 20;
            log.line = Err(format!("the summaries of this namespace have more than {mib} MiB"));
        }

        let problem = log.line.as_ref().err().cloned();
        entry.set_log(log);
        namespace.summary_bytes += entry.log_bytes();
        problem
    }

    pub(super) fn set_answer(
        &mut self,
        source: &Source,
        answer: Answer,
        asked_at: Instant,
        retry_after: Option<Duration>,
    ) {
        self.vault_schedule.note_answer(source, &answer.content, asked_at, retry_after);

        if self.answers.by_source.get(&source.to_string()) != Some(&answer) {
            self.answers.by_source.insert(source.to_string(), answer);
            self.changed_sources.insert(source.clone());
            self.judge_wakeup.wake();
        }
    }

    pub(super) fn lose_vault(&mut self, now: Instant) {
        self.vault.fail();
        self.vault_schedule.ask_all_again(now);
    }

    /// Judges the pods whose facts or answers have changed.
    pub(super) fn judge(&mut self, now: Instant, now_seconds: i64) {
        if self.sources_due_at.is_none_or(|due_at| due_at <= now) {
            self.update_sources(now);
        }

        let changed = std::mem::take(&mut self.changed_sources);
        for entry in self.namespaces.values_mut().flat_map(|namespace| namespace.pods.values_mut()) {
            let has_new_facts = entry.has_new_facts;
            if has_new_facts {
                self.has_new_sources |= entry.update_sources(&self.selection);
            }

            entry.has_new_answer |= !changed.is_empty() && entry.sources.keys().any(|one| changed.contains(one));
            if !has_new_facts && !entry.has_new_answer && !entry.has_just_expired(now_seconds) {
                continue;
            }

            if entry.judge(&self.selection, &self.answers, now, now_seconds) && has_new_facts {
                for source in entry.sources.keys() {
                    self.vault_schedule.ask_again(source, entry.seen_at());
                }
            }

            if entry.due_refresh(now).is_some() {
                self.refresh_wakeup.wake();
            }
        }
    }

    fn update_sources(&mut self, now: Instant) {
        self.sources_due_at = Some(now + SOURCES_INTERVAL);

        if std::mem::take(&mut self.has_new_sources) {
            let mut all = Vec::new();
            for (name, namespace) in &self.namespaces {
                for Entry { pod, sources, .. } in namespace.pods.values() {
                    let refreshed = sources.values().filter(|is_refreshed| **is_refreshed).count();
                    let share = share_of_pod(pod.refresh_interval, refreshed);
                    let with_share =
                        |(source, is_refreshed): (_, &bool)| (name.as_str(), source, is_refreshed.then_some(share));
                    all.extend(sources.iter().map(with_share));
                }
            }
            self.vault_schedule.set(all.into_iter(), now);
        }

        let answered: BTreeSet<String> = self.vault_schedule.answered(now).map(Source::to_string).collect();
        for (text, _) in self.answers.by_source.extract_if(.., |text, _| !answered.contains(text)) {
            self.changed_sources.extend(references::parse(&text).map(|reference| reference.source));
        }
    }

    /// Returns one turn of each namespace that needs one, with the value for each pod.
    pub(super) fn due_refreshes(
        &self,
        now: Instant,
        busy_namespaces: &BTreeSet<String>,
    ) -> BTreeMap<String, Vec<(PodReference, String)>> {
        let mut due: BTreeMap<String, Vec<_>> = BTreeMap::new();

        for (name, namespace) in &self.namespaces {
            if busy_namespaces.contains(name) || !self.can_see(name, now) {
                continue;
            }

            for (entry, value) in rollouts::due_refreshes(&namespace.pods, now).into_iter().take(PATCHES_PER_TURN) {
                due.entry(name.clone()).or_default().push((PodReference::of(&entry.pod), value.to_owned()));
            }
        }

        due
    }

    pub(super) fn is_excluded_from_refresh(&self, pod: &PodReference) -> bool {
        let entry = self.namespaces.get(&pod.namespace).and_then(|namespace| namespace.pods.get(&pod.name));

        entry.is_none_or(|entry| entry.pod.is_excluded_from_refresh)
    }

    /// Returns the outcome as the metric counts it.
    pub(super) fn note_refresh(&mut self, pod: &PodReference, value: &str, outcome: Outcome, now: Instant) -> Outcome {
        let entry = self.namespaces.get_mut(&pod.namespace).and_then(|namespace| namespace.pods.get_mut(&pod.name));
        let entry = entry.filter(|entry| entry.pod.uid == pod.uid);

        let attempt = Attempt::after(entry.as_ref().and_then(|entry| entry.attempt.as_ref()), value, outcome, now);
        let outcome = attempt.outcome();
        if let Some(entry) = entry {
            entry.attempt = Some(attempt);
        }

        *self.refreshes.entry(outcome).or_default() += 1;
        outcome
    }
}

impl Namespace {
    fn remove(&mut self, name: &str) -> Option<Entry> {
        let entry = self.pods.remove(name)?;

        self.summary_bytes -= entry.log_bytes();
        Some(entry)
    }
}
