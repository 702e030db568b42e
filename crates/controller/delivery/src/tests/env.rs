//! A scripted environment: the test controls the pods, Vault, the network and the ledger. All calls are recorded in
//! order.

mod init_containers;
mod vault;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::{self, BoxStream, StreamExt};
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

pub(crate) use self::init_containers::{Receiver, bare_200, broken, status};
use crate::calls::Calls;
use crate::clock::Clock;
use crate::explain::QueryReceiver;
use crate::ports::*;
use crate::{Ports, Service};
use domain::announcement::Announcement;
use domain::binding::Rules;
use domain::delivery::Answer;
use domain::ids::{BootId, InstanceKey, RoleName, Term, Timestamp};
use domain::ledger::{Command, Entry, Ledger, Proposer, Reply};
use domain::limits::{Limit, Limits};
use domain::pod::Pod;
use domain::proof::Proof;
use domain::vault_error::VaultError;
use util::clock::RandomSource;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    Claim,
    Dial(IpAddr),
    Wrap(String),
    Issued,
    Push(IpAddr, String),
    HungUp(IpAddr),
    Outcome,
    Revoke(String, bool),
    Read(String),
    Announce(&'static str),
    Incident(Incident),
    Delivered,
    Limited(Limit),
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) trace: Vec<Call>,
    pub(crate) receivers: HashMap<IpAddr, Receiver>,
    /// What receivers show; nothing unless set.
    pub(crate) proofs: HashMap<IpAddr, Proof>,
    /// Vault's errors by role or pod. Without one, Vault issues a secret_id.
    pub(crate) vault_errors: HashMap<String, VaultError>,
    pub(crate) sealed: bool,
    /// Why the login is not complete.
    pub(crate) not_logged_in: Option<&'static str>,
    pub(crate) found: HashMap<String, Pod>,
    pub(crate) ledger: Ledger,
    pub(crate) lease_lost: bool,
    /// The number of proposed outcomes that still fail.
    pub(crate) outcomes_lost: usize,
    /// Every proposal after the claim fails.
    pub(crate) no_majority: bool,
    pub(crate) wraps: usize,
    pub(crate) vault_takes: Duration,
    pub(crate) read_takes: Duration,
    pub(crate) announcements: Vec<Announcement>,
    /// The number of calls of `events`.
    pub(crate) subscriptions: usize,
    pub(crate) pushes_counted: usize,
    /// Of the last push.
    pub(crate) verify_token: Option<bool>,
}

#[derive(Clone)]
pub(crate) struct TestEnv {
    pub(crate) state: Arc<Mutex<State>>,
    events: mpsc::Sender<PodEvent>,
    /// Shared, because one subscriber after another reads it.
    feed: Arc<tokio::sync::Mutex<mpsc::Receiver<PodEvent>>>,
    changed: Arc<tokio::sync::Notify>,
    started: Instant,
    pub(crate) ended: CancellationToken,
    pub(crate) term: Term,
    pub(crate) limits: Limits,
    pub(crate) calls: Calls,
    pub(crate) rules: watch::Sender<Arc<Rules>>,
}

impl TestEnv {
    pub(crate) fn new() -> Self {
        let (events, feed) = mpsc::channel(10_000);
        Self {
            state: Arc::default(),
            events,
            feed: Arc::new(tokio::sync::Mutex::new(feed)),
            changed: Arc::default(),
            started: Instant::now(),
            ended: CancellationToken::new(),
            term: Term(1),
            limits: Limits::default(),
            calls: Calls::default(),
            rules: watch::Sender::default(),
        }
    }

    /// A leader that has seen the pod `web-0` at 10.0.0.1, whose init container gives these answers.
    pub(crate) async fn with_pod(answers: impl IntoIterator<Item = Answer>) -> Self {
        let env = Self::new();
        env.answers("10.0.0.1", answers);
        env.start();
        env.apply(&crate::tests::fixtures::pod("web-0", "10.0.0.1")).await;
        env
    }

    pub(super) fn within(limits: Limits) -> Self {
        Self { limits, ..Self::new() }
    }

    /// The next leader with the same ledger and a new service.
    pub(crate) fn next_leader(&self) -> Self {
        let (events, feed) = mpsc::channel(10_000);
        Self {
            events,
            feed: Arc::new(tokio::sync::Mutex::new(feed)),
            ended: CancellationToken::new(),
            term: Term(self.term.0 + 1),
            ..self.clone()
        }
    }

    pub(crate) fn start(&self) -> JoinHandle<()> {
        tokio::spawn(self.service().run())
    }

    pub(crate) fn start_with_queries(&self, queries: QueryReceiver) -> JoinHandle<()> {
        tokio::spawn(self.service().with_queries(queries).run())
    }

    fn service(&self) -> Service {
        Service::new(self.ports(), self.leadership(), self.limits).with_calls(self.calls.clone())
    }

    pub(crate) fn leadership(&self) -> Leadership {
        Leadership { author: Proposer { term: self.term, boot: BootId(self.term.0) }, ended: self.ended.clone() }
    }

    pub(crate) fn ports(&self) -> Ports {
        let env = Arc::new(self.clone());
        Ports {
            rules: self.rules.subscribe(),
            feed: env.clone(),
            issuer: env.clone(),
            pod_client: env.clone(),
            ledger: env.clone(),
            recorder: env.clone(),
            metrics: env.clone(),
            clock: env.clone(),
            random: RandomSource::from_fn({
                let rolls = std::sync::atomic::AtomicU64::new(1);
                move || rolls.fetch_add(1, std::sync::atomic::Ordering::Relaxed)
            }),
        }
    }

    pub(crate) fn with<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        f(&mut self.state.lock())
    }

    pub(crate) fn log_in(&self) {
        self.with(|state| state.not_logged_in = None);
        self.changed.notify_waiters();
    }

    fn record(&self, what: Call) {
        self.with(|state| state.trace.push(what));
        self.changed.notify_waiters();
    }

    pub(crate) async fn send(&self, event: PodEvent) {
        self.events.send(event).await.unwrap();
    }

    /// Applies a pod whose init container accepts its push.
    pub(crate) async fn apply_accepting(&self, name: &str, ip: &str) {
        self.answers(ip, [status(200)]);
        self.apply(&crate::tests::fixtures::pod(name, ip)).await;
    }

    pub(crate) async fn apply(&self, pod: &Pod) {
        self.send(PodEvent::Applied(pod.clone().into())).await;
    }

    pub(crate) fn receiver(&self, address: &str, receiver: Receiver) {
        self.with(|state| state.receivers.insert(address.parse().unwrap(), receiver));
    }

    pub(crate) fn answers(&self, address: &str, answers: impl IntoIterator<Item = Answer>) {
        self.receiver(address, Receiver::Answers(answers.into_iter().collect()));
    }

    pub(crate) fn trace(&self) -> Vec<Call> {
        self.with(|state| state.trace.clone())
    }

    pub(crate) fn count(&self, wanted: impl Fn(&Call) -> bool) -> usize {
        self.trace().iter().filter(|call| wanted(call)).count()
    }

    pub(crate) fn pushes(&self) -> usize {
        self.count(|call| matches!(call, Call::Push(..)))
    }

    pub(crate) fn wraps(&self) -> usize {
        self.count(|call| matches!(call, Call::Wrap(_)))
    }

    pub(crate) fn announced(&self, reason: &str) -> usize {
        self.count(|call| matches!(call, Call::Announce(said) if *said == reason))
    }

    /// Waits in simulated time until `done` returns true.
    pub(crate) async fn until(&self, what: &str, done: impl Fn(&TestEnv) -> bool) {
        let wait = async {
            loop {
                let changed = self.changed.notified();
                if done(self) {
                    return;
                }
                changed.await;
            }
        };
        if timeout(Duration::from_secs(600), wait).await.is_err() {
            panic!("never: {what}\n{:#?}", self.trace());
        }
    }

    pub(crate) async fn advance(&self, seconds: u64) {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
    }
}

#[async_trait]
impl PodFeed for TestEnv {
    fn events(&self) -> BoxStream<'static, PodEvent> {
        self.with(|state| state.subscriptions += 1);
        stream::unfold(self.feed.clone(), |feed| async move {
            let event = feed.lock().await.recv().await;
            event.map(|event| (event, feed))
        })
        .boxed()
    }

    async fn read(&self, _namespace: &str, name: &str) -> Result<Option<Pod>, ReadError> {
        self.record(Call::Read(name.to_owned()));

        let takes = self.with(|state| state.read_takes);
        if !takes.is_zero() {
            tokio::time::sleep(takes).await;
        }

        Ok(self.with(|state| state.found.get(name).cloned()))
    }
}

#[async_trait]
impl LedgerPort for TestEnv {
    async fn propose(&self, command: Command) -> Result<Reply, LedgerError> {
        let call = match &command {
            Command::Claim(_) => Call::Claim,
            Command::Issued(_) => Call::Issued,
            Command::Outcome(_) => Call::Outcome,
            Command::Upgrade(_) => unreachable!("only Raft proposes it"),
        };

        if matches!(command, Command::Outcome(_))
            && self.with(|state| state.outcomes_lost.checked_sub(1).map(|left| state.outcomes_lost = left).is_some())
        {
            return Err(LedgerError("a majority does not answer".into()));
        }

        if !matches!(command, Command::Claim(_)) && self.with(|state| state.no_majority) {
            return Err(LedgerError("a majority does not answer".into()));
        }

        let term = self.term;
        let reply = self.with(|state| state.ledger.apply(&command, term));
        self.record(call);
        Ok(reply)
    }

    fn read(&self, key: &InstanceKey) -> Option<Entry> {
        self.with(|state| state.ledger.get(key).cloned())
    }

    fn open(&self) -> Vec<(InstanceKey, Entry)> {
        self.with(|state| state.ledger.open().map(|(key, entry)| (key.clone(), entry.clone())).collect())
    }

    fn holds_lease(&self, _term: Term) -> bool {
        self.with(|state| !state.lease_lost)
    }

    async fn confirm(&self, _term: Term) -> Result<bool, LedgerError> {
        Ok(self.with(|state| !state.lease_lost))
    }
}

impl EventRecorder for TestEnv {
    fn announce(&self, _pod: &domain::ids::PodRef, what: Announcement) {
        let reason = what.reason();
        self.with(|state| state.announcements.push(what));
        self.record(Call::Announce(reason));
    }
}

impl DeliveryMetrics for TestEnv {
    fn secret_id_requested(&self, _role: &RoleName, _error: Option<&VaultError>) {}
    fn pushed(&self, _role: &RoleName, _answer: &Answer) {
        self.with(|state| state.pushes_counted += 1);
    }
    fn delivered(&self, _after: Duration) {
        self.record(Call::Delivered);
    }
    fn record_incident(&self, what: Incident, _times: u64) {
        if what != Incident::Unreached {
            self.record(Call::Incident(what));
        }
    }
    fn revoked(&self, _how: Revocation) {}
    fn limited(&self, limit: Limit) {
        self.record(Call::Limited(limit));
    }
    fn load(&self, _queued: usize, _in_flight: usize) {}
}

impl Clock for TestEnv {
    fn now(&self) -> Timestamp {
        Timestamp(u64::try_from(self.started.elapsed().as_millis()).unwrap())
    }
}
