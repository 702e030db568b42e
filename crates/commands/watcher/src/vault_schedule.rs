//! Decides when Vault is asked for each path. Namespaces take turns, because each pod chooses its own paths.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use references::Source;
use tokio::time::Instant;
use verdicts::Content;

/// For a path whose answer a pod has contradicted.
const SHORT_INTERVAL: Duration = Duration::from_secs(5);
/// For all paths that no refresh would update. Their alerts wait for minutes anyway.
const LONG_INTERVAL: Duration = Duration::from_secs(60);

/// The pauses after each 429 in a row. The first takes a path out of its burst, in which the quota would refuse it
/// again. The later ones leave our requests to the paths of other mounts.
const REFUSAL_PAUSES: [Duration; 4] =
    [Duration::from_secs(1), Duration::from_secs(4), Duration::from_secs(16), LONG_INTERVAL];

/// If the rate limit delays a path for this long, its last answer is no evidence.
const ANSWER_AGE_MAX: Duration = Duration::from_secs(600);

/// At the default rate, a round over this many paths takes four minutes. Further ones stay unknown.
const PATHS_PER_NAMESPACE_MAX: usize = 5_000;

/// A sidecar needs no lookup of its token in this time, because its reads prove as much. So Vault has room for one
/// request of the watcher for each pod.
const SAVED_LOOKUP_INTERVAL: Duration = Duration::from_secs(300);
const AUTO_INTERVAL_MIN: Duration = Duration::from_secs(3);

/// For the paths that a refresh would update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RefreshInterval {
    Fixed(Duration),
    /// The more pods share a path, the more often Vault is asked for it.
    Auto,
}

pub(super) struct VaultSchedule {
    /// It is `None` without refreshes.
    refresh_interval: Option<RefreshInterval>,
    by_namespace: BTreeMap<String, BTreeSet<Source>>,
    histories: BTreeMap<Source, History>,
}

struct History {
    /// The sum of [`share_of_pod`] for the pods that a refresh would update. It is `None` if there is no such pod.
    pods: Option<f64>,
    wanted_at: Instant,
    asked_at: Option<Instant>,
    /// It replaces the usual interval after the last answer.
    pause: Option<Duration>,
    /// How many of the last answers in a row were 429.
    refusals: usize,
    /// A pod has disagreed with the answer, and may have seen Vault later than we have.
    may_be_old: bool,
}

/// The lookup that a sidecar saves must serve all of its `paths`. One that reads less often still needs its lookups.
pub(super) fn share_of_pod(refresh_interval: Option<Duration>, paths: usize) -> f64 {
    if refresh_interval > Some(SAVED_LOOKUP_INTERVAL) { 0.0 } else { 1.0 / paths.max(1) as f64 }
}

fn add(sum: &mut Option<f64>, share: Option<f64>) {
    *sum = sum.iter().copied().chain(share).reduce(|sum, share| sum + share);
}

impl VaultSchedule {
    pub(super) fn new(refresh_interval: Option<RefreshInterval>) -> Self {
        Self { refresh_interval, by_namespace: BTreeMap::new(), histories: BTreeMap::new() }
    }

    /// Takes all sources of all pods, each with its namespace and with what its pod adds to [`History::pods`].
    pub(super) fn set<'a>(&mut self, all: impl Iterator<Item = (&'a str, &'a Source, Option<f64>)>, now: Instant) {
        let mut wanted: BTreeMap<&str, BTreeMap<&Source, Option<f64>>> = BTreeMap::new();
        for (namespace, source, share) in all {
            let sources = wanted.entry(namespace).or_default();
            if sources.len() < PATHS_PER_NAMESPACE_MAX || sources.contains_key(source) {
                add(sources.entry(source).or_default(), share);
            }
        }

        let mut earlier = std::mem::take(&mut self.histories);
        self.by_namespace.clear();

        for (namespace, sources) in wanted {
            let own = self.by_namespace.entry(namespace.to_owned()).or_default();
            for (source, pods) in sources {
                own.insert(source.clone());
                let first = || History { pods: None, ..earlier.remove(source).unwrap_or(History::new(now)) };
                add(&mut self.histories.entry(source.clone()).or_insert_with(first).pods, pods);
            }
        }
    }

    /// Returns the most overdue source of each namespace that has one.
    pub(super) fn turns(&self, now: Instant) -> BTreeSet<Source> {
        let due = self.first_of_each_namespace().filter(|(due_at, _)| *due_at <= now);

        due.map(|(_, source)| source.clone()).collect()
    }

    /// Returns how long the most overdue source has waited for its turn.
    pub(super) fn delay(&self, now: Instant) -> Duration {
        let first = self.first_of_each_namespace().map(|(due_at, _)| due_at).min();

        first.map_or(Duration::ZERO, |due_at| now.saturating_duration_since(due_at))
    }

    fn first_of_each_namespace(&self) -> impl Iterator<Item = (Instant, &Source)> {
        let due_at = |source| {
            let history = &self.histories[source];
            history.due_at(match self.refresh_interval.zip(history.pods) {
                None => LONG_INTERVAL,
                Some((RefreshInterval::Fixed(interval), _)) => interval,
                Some((RefreshInterval::Auto, pods)) => {
                    SAVED_LOOKUP_INTERVAL.div_f64(pods.max(1.0)).clamp(AUTO_INTERVAL_MIN, LONG_INTERVAL)
                }
            })
        };

        self.by_namespace
            .values()
            .filter_map(move |sources| sources.iter().map(|source| (due_at(source), source)).min())
    }

    /// Returns the sources whose answers still count.
    pub(super) fn answered(&self, now: Instant) -> impl Iterator<Item = &Source> {
        let is_recent = move |history: &History| history.asked_at.is_some_and(|at| now < at + ANSWER_AGE_MAX);

        self.histories.iter().filter(move |(_, history)| is_recent(history)).map(|(source, _)| source)
    }

    pub(super) fn note_answer(
        &mut self,
        source: &Source,
        content: &Content,
        asked_at: Instant,
        retry_after: Option<Duration>,
    ) {
        let Some(history) = self.histories.get_mut(source) else { return };
        let earlier_refusals = history.refusals;
        *history = History { pods: history.pods, asked_at: Some(asked_at), ..History::new(history.wanted_at) };

        if let Some(retry_after) = retry_after {
            let step = earlier_refusals.min(REFUSAL_PAUSES.len() - 1);

            history.pause = Some(retry_after.max(REFUSAL_PAUSES[step]));
            history.refusals = step + 1;
        }

        // These answers seldom change, and a denial costs three requests.
        if matches!(content, Content::Denied | Content::KvVersion1 | Content::OtherEngine) {
            history.pause = Some(LONG_INTERVAL);
        }
    }

    /// A pod has shown a version at `seen_at`. An answer from before that time must not blame it for long.
    pub(super) fn ask_again(&mut self, source: &Source, seen_at: Instant) {
        if let Some(history) = self.histories.get_mut(source) {
            history.may_be_old |= history.asked_at.is_some_and(|at| at <= seen_at);
        }
    }

    pub(super) fn ask_all_again(&mut self, now: Instant) {
        for history in self.histories.values_mut().filter(|history| history.asked_at.is_some()) {
            *history = History { pods: history.pods, ..History::new(now) };
        }
    }
}

impl History {
    fn new(wanted_at: Instant) -> Self {
        Self { pods: None, wanted_at, asked_at: None, pause: None, refusals: 0, may_be_old: false }
    }

    fn due_at(&self, usual_interval: Duration) -> Instant {
        let Some(asked_at) = self.asked_at else { return self.wanted_at };
        let interval = if self.may_be_old { SHORT_INTERVAL.min(usual_interval) } else { usual_interval };

        asked_at + self.pause.unwrap_or(interval)
    }
}
