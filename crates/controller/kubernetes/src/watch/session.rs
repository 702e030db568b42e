//! The watch itself: a list, then a watch from its resource version, and the recovery from all errors.
//!
//! It never ends and keeps no pods. It lists again only if the resource version is unusable, and waits between
//! requests.
//!
//! `kube::runtime::watcher` is not used: if the server ends each watch at once, it reconnects in a busy loop.

use std::collections::{HashSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::super::health::WatchHealth;
use super::error::WatchError;
use super::filter::NamespaceFilter;
use super::wire::{DecodedPod, PodApi, Undecodable, WatchEvent, WatchStream};
use delivery::clock::{Clock, SystemClock};
use delivery::ports::PodEvent;
use domain::backoff::Backoff;
use domain::pod::is_starting;
use util::log_limit::LogLimit;

/// What is listed. Running pods that initialise again are listed separately: see [`PodApi::initializing_selectors`].
pub(super) const STARTING: &str = "status.phase!=Running,status.phase!=Succeeded,status.phase!=Failed";
pub(super) const RUNNING: &str = "status.phase=Running";
/// As in kube and client-go. Shorter than the timeout of proxies.
const WATCH_TIMEOUT: Duration = Duration::from_secs(290);
/// A silent watch counts as dead this long after its timeout.
const END_GRACE: Duration = Duration::from_secs(10);
/// The total wait for a streaming list. A server without streaming lists may treat the request as a plain watch,
/// which never completes the list.
const STREAMING_LIMIT: Duration = Duration::from_secs(20);
/// Consecutive incomplete streaming lists before a plain list is tried.
const STREAMING_TRIES: u32 = 3;
/// After a watch that lasted this long, the next one starts at once.
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// The maximum is short, because a try costs the API server little and pods wait.
const RETRY: Backoff = Backoff { initial: Duration::from_millis(250), max: Duration::from_secs(5) };
/// If each watch delivers events before it breaks.
const RETRY_AFTER_EVENTS: Backoff = Backoff { initial: Duration::from_millis(250), max: Duration::from_secs(1) };
/// A list costs the API server more than a watch, but the first one after an outage must not wait.
const RELIST: Backoff = Backoff { initial: Duration::from_millis(250), max: Duration::from_secs(30) };
/// If a resumed watch is silent for this time, the server is asked for its newest version.
const SILENCE_BEFORE_CHECK: Duration = Duration::from_secs(30);
/// The shortest time between two such checks: some proxies end each watch after a minute.
const CHECK_INTERVAL: Duration = Duration::from_secs(300);
/// Consecutive errors that may be caused by the resource version, before a new list.
const BAD_VERSION_TRIES: u32 = 5;
/// Remembered so that each is logged once. 36 bytes each.
const MAX_UNDECODABLE: usize = 1_000;

/// One watch. It makes progress only while its events are polled.
pub(super) struct Session {
    api: PodApi,
    filter: NamespaceFilter,
    health: Arc<WatchHealth>,
    state: State,
    /// Decoded events, at most one page.
    ready: VecDeque<PodEvent>,
    streaming: bool,
    broken_streaming: u32,
    failures: u32,
    /// New lists without a stable watch in between.
    relists: u32,
    /// An error was reported, and nothing was received since.
    failing: bool,
    bad_version_errors: u32,
    /// The server's newest version may be older than the watch's.
    version_doubted: bool,
    /// When the server's version was last found to be newer.
    version_checked_at: Option<Instant>,
    log: LogLimit,
    undecodable: HashSet<String>,
}

enum State {
    Unlisted,
    Paging {
        more: String,
    },
    Streaming {
        events: WatchStream,
        waited: Duration,
    },
    /// All pending pods are listed. Running pods that initialise again are not.
    Listed {
        version: String,
    },
    /// Listing running pods, some of which initialise again.
    ListingRunning {
        /// The last one is in progress.
        selectors: Vec<String>,
        more: Option<String>,
        version: String,
    },
    /// Knows the state up to `version`.
    Disconnected {
        version: String,
    },
    Watching {
        version: String,
        events: WatchStream,
        since: Instant,
        received_events: bool,
    },
}

#[derive(Clone, Copy)]
enum Change {
    /// From a list.
    Listed,
    Applied,
    Deleted,
}

impl Session {
    pub(super) fn new(api: PodApi, filter: NamespaceFilter, health: Arc<WatchHealth>) -> Self {
        Self {
            api,
            filter,
            health,
            state: State::Unlisted,
            ready: VecDeque::new(),
            streaming: true,
            broken_streaming: 0,
            failures: 0,
            relists: 0,
            failing: false,
            bad_version_errors: 0,
            version_doubted: false,
            version_checked_at: None,
            log: LogLimit::default(),
            undecodable: HashSet::new(),
        }
    }

    /// Not cancel-safe: poll it to the end.
    pub(super) async fn next(&mut self) -> PodEvent {
        loop {
            if let Some(event) = self.ready.pop_front() {
                return event;
            }
            if let Err(error) = self.step().await {
                let wait = self.recover(&error);
                sleep(wait).await;
            }
        }
    }

    async fn step(&mut self) -> Result<(), WatchError> {
        match &mut self.state {
            State::Unlisted if self.streaming => {
                let events =
                    self.api.watch(STARTING, None, WATCH_TIMEOUT).await.map_err(WatchError::for_streaming_list)?;
                self.begin();
                self.state = State::Streaming { events, waited: Duration::ZERO };
            }
            State::Unlisted => self.page(None).await?,
            State::Paging { more } => {
                let more = std::mem::take(more);
                self.page(Some(more)).await?;
            }
            State::Streaming { events, waited } => {
                let asked = Instant::now();
                let event = timeout(STREAMING_LIMIT.saturating_sub(*waited), events.next()).await;
                *waited += asked.elapsed();
                let event = event.map_err(|_| WatchError::NoStreaming("it does not complete".into()))?;
                self.handle(event?);
            }
            State::Listed { version } => {
                let selectors = self.api.initializing_selectors().await?;
                self.state = State::ListingRunning { selectors, more: None, version: std::mem::take(version) };
            }
            State::ListingRunning { selectors, more, version } => {
                let Some(selector) = selectors.last() else {
                    let version = std::mem::take(version);
                    self.complete(version);
                    return Ok(());
                };

                let page = self.api.page(selector, more.clone()).await?;
                *more = page.more;
                selectors.pop_if(|_| more.is_none());
                page.decoded.into_iter().for_each(|decoded| self.report(decoded, Change::Listed));
            }
            State::Disconnected { version } => {
                // Init containers may run again while the phase is `Running`. Such a pod's status hardly ever changes.
                let events = self.api.watch(crate::NOT_ENDED, Some(version), WATCH_TIMEOUT).await?;
                let version = std::mem::take(version);
                self.state = State::Watching { version, events, since: Instant::now(), received_events: false };
                self.health.connected();
            }
            State::Watching { events, version, .. } => {
                let until_next_check =
                    self.version_checked_at.map_or(Duration::ZERO, |at| CHECK_INTERVAL.saturating_sub(at.elapsed()));
                let idle_timeout = if self.version_doubted {
                    until_next_check.max(SILENCE_BEFORE_CHECK)
                } else {
                    WATCH_TIMEOUT + END_GRACE
                };

                match timeout(idle_timeout, events.next()).await {
                    Ok(event) => self.handle(event?),
                    Err(_) if !std::mem::take(&mut self.version_doubted) => return Err(WatchError::Silent),
                    Err(_) if self.api.is_behind(version).await? => return Err(WatchError::ServerBehind),
                    Err(_) => self.version_checked_at = Some(Instant::now()),
                }
            }
        }

        Ok(())
    }

    fn begin(&mut self) {
        self.health.connected();
        self.health.restarted();
        self.ready.push_back(PodEvent::Restarted);
    }

    async fn page(&mut self, more: Option<String>) -> Result<(), WatchError> {
        let first = more.is_none();
        let page = self.api.page(STARTING, more).await?;

        if first {
            self.begin();
        }

        for decoded in page.decoded {
            self.report(decoded, Change::Listed);
        }

        self.state = match (page.more, page.version) {
            (Some(more), _) => State::Paging { more },
            (None, Some(version)) => State::Listed { version },
            (None, None) => return Err(WatchError::Invalid("a list without metadata.resourceVersion".into())),
        };

        Ok(())
    }

    fn complete(&mut self, version: String) {
        self.state = State::Disconnected { version };
        self.version_doubted = false;
        self.health.set_synced();
        self.ready.push_back(PodEvent::Synced);
        self.mark_recovered();
    }

    /// Called after an event in an open watch or a complete list. A successful connection alone proves little.
    fn mark_recovered(&mut self) {
        if std::mem::take(&mut self.failing) {
            self.health.recovered();
            if let Some(omitted) = self.log.admit("recovered") {
                tracing::info!(omitted, "the watch of pods works again");
            }
        }
    }

    /// Handles one event of a watch or a streaming list.
    fn handle(&mut self, event: WatchEvent) {
        self.health.record_contact();
        let (at, completes) = match event {
            WatchEvent::Applied { decoded, version } => {
                self.report(decoded, Change::Applied);
                (version, false)
            }
            WatchEvent::Deleted { decoded, version } => {
                self.report(decoded, Change::Deleted);
                (version, false)
            }
            WatchEvent::Bookmark { version, initial_end } => (version, initial_end),
        };

        match std::mem::replace(&mut self.state, State::Unlisted) {
            State::Watching { version, events, since, .. } => {
                self.bad_version_errors = 0;
                self.version_doubted = false;
                let version = at.unwrap_or(version);
                self.state = State::Watching { version, events, since, received_events: true };
            }
            State::Streaming { events, .. } if completes => {
                // This watch would exclude the running pods.
                drop(events);
                self.broken_streaming = 0;
                self.state = State::Listed { version: at.unwrap_or_default() };
            }
            other => self.state = other,
        }

        if matches!(self.state, State::Watching { .. }) {
            self.mark_recovered();
        }
    }

    fn report(&mut self, decoded: DecodedPod, change: Change) {
        let pod = match decoded {
            DecodedPod::Pod(pod) if self.filter.takes(&pod.reference.namespace) => Arc::new(pod),
            DecodedPod::Pod(_) => return,
            DecodedPod::Undecodable(pod) => return self.undecodable(pod),
        };
        match (change, is_starting(&pod, SystemClock.now())) {
            (Change::Listed | Change::Applied, true) => self.ready.push_back(PodEvent::Applied(pod)),
            // A pod that is missing in the list counts as removed.
            (Change::Listed, false) => {}
            (Change::Deleted, _) | (Change::Applied, false) => self.ready.push_back(PodEvent::Removed(pod)),
        }
    }

    fn undecodable(&mut self, pod: Undecodable) {
        self.health.count_undecodable();
        if self.undecodable.len() >= MAX_UNDECODABLE {
            self.undecodable.clear();
        }

        let Undecodable { uid, pod, why } = pod;
        if self.undecodable.insert(uid)
            && let Some(omitted) = self.log.admit("undecodable")
        {
            tracing::warn!(%pod, cause = %why, omitted, "a pod cannot be decoded and is left out; the watch goes on without it");
        }
    }

    /// Decides where to continue after `error`. Returns how long to wait before.
    fn recover(&mut self, error: &WatchError) -> Duration {
        self.health.disconnected();

        let mut stable = false;
        let mut had_events = false;
        let mut full_length = false;
        self.state = match std::mem::replace(&mut self.state, State::Unlisted) {
            State::Watching { version, since, received_events, .. } => {
                stable = since.elapsed() >= STABLE_AFTER;
                had_events = received_events;
                full_length = since.elapsed() + END_GRACE >= WATCH_TIMEOUT;
                State::Disconnected { version }
            }
            State::Streaming { .. } => {
                self.broken_streaming += 1;
                State::Unlisted
            }
            State::Unlisted | State::Paging { .. } => State::Unlisted,
            kept @ (State::Disconnected { .. } | State::Listed { .. } | State::ListingRunning { .. }) => kept,
        };

        // A watch may have ended early because etcd was restored from a backup. The server then waits until it
        // reaches the watch's version, and a new watch may be silent for hours.
        self.version_doubted |= !full_length;

        if stable {
            self.failures = 0;
            self.relists = 0;
        }
        if stable && matches!(error, WatchError::Ended) {
            tracing::debug!("the watch of pods ended as usual; resuming it");
            return Duration::ZERO;
        }

        if let WatchError::NoStreaming(why) = error {
            tracing::info!(cause = %why, "the API server has no streaming lists; pods are listed, then watched");
            self.streaming = false;
            return Duration::ZERO;
        }

        if self.streaming && self.broken_streaming >= STREAMING_TRIES {
            tracing::info!("streaming lists of the API server do not complete; pods are listed, then watched");
            self.streaming = false;
        }

        self.failures = self.failures.saturating_add(1);
        let random = rand::random();
        let wait = if self.drops_bad_version(error) {
            self.relists = self.relists.saturating_add(1);
            RELIST.wait(self.relists, random)
        } else if had_events && matches!(self.state, State::Disconnected { .. }) {
            RETRY_AFTER_EVENTS.wait(self.failures, random)
        } else {
            RETRY.wait(self.failures, random)
        };

        let wait = wait.max(error.retry_after().unwrap_or_default());
        self.report_failure(error, wait);
        wait
    }

    fn drops_bad_version(&mut self, error: &WatchError) -> bool {
        self.bad_version_errors =
            if error.may_be_bad_version() { self.bad_version_errors + 1 } else { self.bad_version_errors };

        let bad = matches!(error, WatchError::Expired(_) | WatchError::ServerBehind)
            || self.bad_version_errors >= BAD_VERSION_TRIES;
        if bad {
            self.state = State::Unlisted;
            self.bad_version_errors = 0;
        }

        bad
    }

    fn report_failure(&mut self, error: &WatchError, wait: Duration) {
        self.failing = true;
        self.health.failed(&error.to_string());

        if let Some(omitted) = self.log.admit(error.log_key()) {
            tracing::warn!(
                omitted,
                failures = self.failures,
                next_try_in_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX),
                "the watch of pods was interrupted: {error}{}",
                error.remedy()
            );
        }
    }
}
