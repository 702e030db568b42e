//! Groups repeated announcements into series: decides which become a new Event, which update one, and which wait.
//!
//! One pod with one reason never causes more writes than the interval allows. The number of series is bounded.

use std::collections::{HashMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use tokio::time::Instant;

use domain::announcement::Announcement;
use domain::ids::{PodRef, PodUid};

/// Between the first two writes for one pod and reason. Doubled with each write.
const FIRST_INTERVAL: Duration = Duration::from_secs(60);
/// While Vault is down, 5,000 waiting pods cost 8 writes a second.
const LAST_INTERVAL: Duration = Duration::from_secs(600);
/// Longer than [`LAST_INTERVAL`], and shorter than the hour that the API server keeps Events.
const SERIES_TIMEOUT: Duration = Duration::from_secs(1_200);
/// More than the pods that start at one time. Some 250 bytes each, twice that with a pending announcement. Beyond
/// this the oldest series is dropped, and its next announcement creates a new Event.
const MAX_SERIES: usize = 8_192;
/// The API server's limit for `metadata.name`.
const NAME_BYTES: usize = 253;

type Key = (PodUid, &'static str);

#[derive(Default)]
pub(super) struct SeriesTable {
    series: HashMap<Key, Series>,
    /// Oldest first.
    order: VecDeque<Key>,
}

struct Series {
    pod: PodRef,
    suffix: u64,
    /// The hash of the announcement in its Event.
    hash: u64,
    written: i32,
    unwritten: i32,
    /// The newest announcement whose text differs from the Event's.
    pending: Option<Box<PendingAnnouncement>>,
    interval: Duration,
    last_write: Instant,
    last_announced: Instant,
}

struct PendingAnnouncement {
    what: Announcement,
    suffix: u64,
    announced_at: Instant,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum EventWrite {
    Create {
        pod: PodRef,
        name: String,
        what: Announcement,
        announced_at: Instant,
    },
    /// `count`: all observations so far.
    Update {
        pod: PodRef,
        name: String,
        count: i32,
        announced_at: Instant,
    },
}

impl SeriesTable {
    /// Adds an announcement. `None`: it is written later, by [`SeriesTable::due`].
    pub(super) fn add(&mut self, pod: &PodRef, what: Announcement, suffix: u64) -> Option<EventWrite> {
        let now = Instant::now();
        let key = (pod.uid.clone(), what.reason());
        if let Some(series) = self.series.get_mut(&key) {
            series.add(what, suffix, now);
            return series.is_due(now).then(|| series.write(now));
        }

        if self.series.len() >= MAX_SERIES
            && let Some(oldest) = self.order.pop_front()
        {
            self.series.remove(&oldest);
        }

        let series = Series {
            pod: pod.clone(),
            suffix,
            hash: hash(&what),
            written: 1,
            unwritten: 0,
            pending: None,
            interval: FIRST_INTERVAL,
            last_write: now,
            last_announced: now,
        };

        let name = series.name();
        self.order.push_back(key.clone());
        self.series.insert(key, series);
        Some(EventWrite::Create { pod: pod.clone(), name, what, announced_at: now })
    }

    /// The writes that are due. Also drops series that have ended.
    pub(super) fn due(&mut self) -> Vec<EventWrite> {
        let now = Instant::now();
        let due = self.series.values_mut().filter(|series| series.is_due(now));
        let writes = due.map(|series| series.write(now)).collect();
        self.series.retain(|_, series| now.duration_since(series.last_announced) < SERIES_TIMEOUT);

        let series = &self.series;
        self.order.retain(|key| series.contains_key(key));
        writes
    }

    /// The Event does not exist: the next announcement creates one.
    pub(super) fn forget(&mut self, pod: &PodRef, reason: Option<&'static str>) {
        let is_it = |key: &Key| key.0 == pod.uid && reason.is_none_or(|reason| key.1 == reason);
        self.series.retain(|key, _| !is_it(key));
        self.order.retain(|key| !is_it(key));
    }
}

impl Series {
    fn add(&mut self, what: Announcement, suffix: u64, now: Instant) {
        self.last_announced = now;
        if hash(&what) == self.hash {
            self.unwritten = self.unwritten.saturating_add(1);
        } else {
            self.pending = Some(Box::new(PendingAnnouncement { what, suffix, announced_at: now }));
        }
    }

    fn is_due(&self, now: Instant) -> bool {
        let waits = self.unwritten > 0 || self.pending.is_some();
        waits && now.duration_since(self.last_write) >= self.interval
    }

    fn write(&mut self, now: Instant) -> EventWrite {
        self.last_write = now;
        self.interval = (self.interval * 2).min(LAST_INTERVAL);

        let pod = self.pod.clone();
        let unwritten = std::mem::take(&mut self.unwritten);

        // An Event's note cannot be changed, so a different text needs a new Event.
        if let Some(pending) = self.pending.take() {
            let PendingAnnouncement { what, suffix, announced_at } = *pending;
            self.suffix = suffix;
            self.hash = hash(&what);
            self.written = 1;
            return EventWrite::Create { pod, name: self.name(), what, announced_at };
        }

        self.written = self.written.saturating_add(unwritten);
        EventWrite::Update { pod, name: self.name(), count: self.written, announced_at: self.last_announced }
    }

    fn name(&self) -> String {
        let suffix = format!(".{:016x}", self.suffix);
        let pod = super::super::truncate(&self.pod.name, NAME_BYTES - suffix.len());
        // The part of a name before a dot must end with a letter or a digit.
        format!("{}{suffix}", pod.trim_end_matches(['.', '-']))
    }
}

fn hash(what: &Announcement) -> u64 {
    let mut hasher = DefaultHasher::new();
    what.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mk_pod(name: &str) -> PodRef {
        PodRef { namespace: "team-a".into(), name: name.into(), uid: PodUid::from(name) }
    }

    fn sealed() -> Announcement {
        Announcement::VaultUnavailable("sealed".into())
    }

    #[tokio::test(start_paused = true)]
    async fn a_repeated_cause_updates_one_event_less_and_less() {
        let (mut table, pod) = (SeriesTable::default(), mk_pod("p"));
        let mut writes = Vec::new();
        for second in 0..3_600 {
            writes.extend(table.add(&pod, sealed(), second));
            tokio::time::advance(Duration::from_secs(1)).await;
        }

        assert!(matches!(&writes[0], EventWrite::Create { name, .. } if name == "p.0000000000000000"), "{writes:?}");
        assert!(writes[1..].iter().all(|write| matches!(write, EventWrite::Update { .. })), "{writes:?}");
        assert!((7..12).contains(&writes.len()), "{writes:?}");

        let Some(EventWrite::Update { count, .. }) = writes.last() else { panic!() };
        assert!(*count > 2_400, "all that were held back are counted: {count}");
    }

    #[tokio::test(start_paused = true)]
    async fn delayed_announcements_are_written_when_due() {
        let (mut table, pod) = (SeriesTable::default(), mk_pod("p"));
        table.add(&pod, sealed(), 1);
        assert_eq!(table.add(&pod, sealed(), 2), None);
        assert_eq!(table.due(), []);

        let announced_at = Instant::now();
        tokio::time::advance(FIRST_INTERVAL).await;
        assert_eq!(
            table.due(),
            [EventWrite::Update { pod, name: "p.0000000000000001".into(), count: 2, announced_at }]
        );
        assert_eq!(table.due(), []);
    }

    #[tokio::test(start_paused = true)]
    async fn the_newest_delayed_text_becomes_a_new_event() {
        let (mut table, pod) = (SeriesTable::default(), mk_pod("p"));
        let used = |attempt: &str| Announcement::TokenUsedByAnother(attempt.into());
        for (number, attempt) in ["a", "b", "c"].into_iter().enumerate() {
            assert_eq!(table.add(&pod, used(attempt), number as u64).is_some(), attempt == "a");
        }

        let announced_at = Instant::now();
        tokio::time::advance(FIRST_INTERVAL).await;
        assert_eq!(
            table.due(),
            [EventWrite::Create { pod, name: "p.0000000000000002".into(), what: used("c"), announced_at }]
        );
        assert_eq!(table.due(), []);
    }

    #[tokio::test(start_paused = true)]
    async fn each_text_reason_and_pod_has_its_own_event() {
        let (mut table, pod) = (SeriesTable::default(), mk_pod("p"));
        let other = || Announcement::VaultUnavailable("a standby".into());
        assert!(matches!(table.add(&pod, sealed(), 1), Some(EventWrite::Create { .. })));
        assert!(matches!(table.add(&pod, Announcement::LedgerFull, 2), Some(EventWrite::Create { .. })));
        assert!(matches!(table.add(&mk_pod("q"), sealed(), 3), Some(EventWrite::Create { .. })));
        assert_eq!(table.add(&pod, other(), 4), None, "words that change each time must not get round the interval");

        tokio::time::advance(FIRST_INTERVAL).await;
        assert!(matches!(table.add(&pod, other(), 5), Some(EventWrite::Create { .. })));
    }

    #[tokio::test(start_paused = true)]
    async fn the_table_is_bounded_and_drops_ended_series() {
        let mut table = SeriesTable::default();
        for n in 0..MAX_SERIES + 10 {
            table.add(&mk_pod(&n.to_string()), sealed(), 0);
        }

        assert_eq!((table.series.len(), table.order.len()), (MAX_SERIES, MAX_SERIES));

        tokio::time::advance(SERIES_TIMEOUT).await;
        table.due();
        assert_eq!((table.series.len(), table.order.len()), (0, 0));
    }

    #[test]
    fn a_long_pod_name_still_gives_a_valid_event_name() {
        let mut table = SeriesTable::default();
        let name = format!("{}-{}", "a".repeat(235), "b".repeat(17));
        let Some(EventWrite::Create { name, .. }) = table.add(&mk_pod(&name), sealed(), 7) else { panic!() };
        assert_eq!(name, format!("{}.0000000000000007", "a".repeat(235)));
    }
}
