//! The delivery service's ports for one leadership of one controller. They act on the simulation, can be stopped at
//! each named point, and record every step.

mod pod_client;
mod secret_issuer;

use std::net::IpAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use async_trait::async_trait;
use delivery::Ports;
use delivery::clock::Clock;
use delivery::ports::*;
use domain::announcement::Announcement;
use domain::delivery::Answer;
use domain::ids::{InstanceKey, PodRef, RoleName, Term, Timestamp};
use domain::ledger::{Command, Entry, Proposer, Reply};
use domain::limits::Limit;
use domain::pod::{Pod, PodError};
use domain::vault_error::VaultError;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use parking_lot::Mutex;
use raft_ledger::raft::RaftLedger;
use tokio::sync::Notify;
use tokio::time::timeout;
use util::clock::RandomSource;

use super::environment::{Endpoint, Shared, TICK};
use super::nemesis::Point;
use super::rng::Rng;
use crate::helpers::history::{EventKind, key_of};

pub(crate) use self::pod_client::run_calls;

/// For requests to Vault and to the API server.
const REQUEST: Duration = Duration::from_secs(5);

/// Where a controller is stopped, and where it continues.
#[derive(Default)]
pub(crate) struct Gate {
    pub(crate) stop: Notify,
    pub(crate) resume: Notify,
}

/// A controller's process, as its ports see it.
#[derive(Clone)]
pub(crate) struct Controller {
    pub(crate) env: Shared,
    pub(crate) n: u8,
    pub(crate) ip: IpAddr,
    pub(crate) skew: i64,
    pub(crate) gate: Arc<Gate>,
    pub(crate) ledger: RaftLedger,
}

struct Port {
    controller: Controller,
    by: Proposer,
}

/// The ports for the leadership of `by`.
pub(crate) fn ports(controller: &Controller, by: Proposer, rng: Rng) -> Ports {
    let port = Arc::new(Port { controller: controller.clone(), by });
    let rng = Mutex::new(rng);
    Ports {
        rules: controller.env.lock().rules.subscribe(),
        feed: port.clone(),
        issuer: port.clone(),
        pod_client: port.clone(),
        ledger: port.clone(),
        recorder: port.clone(),
        metrics: port.clone(),
        clock: port,
        random: RandomSource::from_fn(move || rng.lock().next_u64()),
    }
}

impl Controller {
    /// The controller may be stopped here.
    async fn point(&self, point: Point, before: bool) {
        if self.env.lock().trigger(self.n, point, before) {
            self.gate.stop.notify_one();
            self.gate.resume.notified().await;
        }
    }

    fn endpoint(&self) -> Endpoint {
        Endpoint::Node(self.ip)
    }
}

/// Proposes `command` and records the proposal and its reply.
pub(crate) async fn propose(controller: &Controller, command: Command) -> Result<Reply, LedgerError> {
    let op = {
        let mut env = controller.env.lock();
        env.ops += 1;
        let op = env.ops;
        env.record(EventKind::Proposed { n: controller.n, op, command: command.clone() });
        op
    };

    let result = controller.ledger.propose(command.clone()).await;
    // An outcome may be committed by another replica and not have arrived here yet.
    let applied = matches!(command, Command::Outcome(_)) || controller.ledger.read(key_of(&command)).is_some();
    controller.env.lock().record(EventKind::Answered { n: controller.n, op, reply: result.clone().ok(), applied });
    result
}

#[async_trait]
impl LedgerPort for Port {
    async fn propose(&self, command: Command) -> Result<Reply, LedgerError> {
        let point = match &command {
            Command::Claim(_) => Point::Claim,
            Command::Issued(_) => Point::Issued,
            Command::Outcome(_) => Point::Outcome,
            Command::Upgrade(_) => unreachable!("only Raft proposes it"),
        };
        self.controller.point(point, true).await;

        if point != Point::Outcome {
            self.controller.env.lock().armed.remember(&command);
        }

        let result = propose(&self.controller, command).await;
        self.controller.point(point, false).await;
        result
    }

    fn read(&self, key: &InstanceKey) -> Option<Entry> {
        self.controller.ledger.read(key)
    }

    fn open(&self) -> Vec<(InstanceKey, Entry)> {
        self.controller.ledger.open()
    }

    fn holds_lease(&self, term: Term) -> bool {
        let held = self.controller.ledger.holds_lease(term);
        self.controller.env.lock().record(EventKind::Lease { n: self.controller.n, cluster: None, term, held });
        held
    }

    async fn confirm(&self, term: Term) -> Result<bool, LedgerError> {
        self.controller.env.lock().cover("an old claim is confirmed");
        self.controller.ledger.confirm(term).await
    }
}

#[async_trait]
impl PodFeed for Port {
    fn events(&self) -> BoxStream<'static, PodEvent> {
        let env = self.controller.env.clone();
        let id = env.lock().watch(self.controller.ip);
        stream::poll_fn(move |context| match env.lock().api.next_event(id, context.waker()) {
            Some(event) => Poll::Ready(Some(event)),
            None => Poll::Pending,
        })
        .boxed()
    }

    async fn read(&self, _namespace: &str, name: &str) -> Result<Option<Pod>, ReadError> {
        let name = name.to_owned();
        let asked = self.controller.env.lock().call(self.controller.endpoint(), Endpoint::Api, move |env, answer| {
            let found = env.api.pods.values().find(|pod| *pod.reference.name == *name).cloned();
            answer.send(env, TICK, found);
        });
        match timeout(REQUEST, asked).await {
            Ok(Ok(found)) => Ok(found),
            _ => Err(ReadError("it cannot be reached".to_owned())),
        }
    }
}

impl EventRecorder for Port {
    fn announce(&self, pod: &PodRef, what: Announcement) {
        let mut env = self.controller.env.lock();
        if matches!(what, Announcement::PushRefused(_) | Announcement::PodRefused(_)) {
            env.record(EventKind::Terminal { pod: pod.uid.clone(), reason: what.reason() });
        }

        if matches!(what, Announcement::PodRefused(PodError::NotBound(..))) {
            env.cover("a pod without a binding is refused");
        }
        if matches!(what, Announcement::AddressShared(_)) {
            env.cover("two pods show one address");
        }
    }
}

impl DeliveryMetrics for Port {
    fn secret_id_requested(&self, _role: &RoleName, _error: Option<&VaultError>) {}
    fn pushed(&self, _role: &RoleName, _answer: &Answer) {}
    fn delivered(&self, _after: Duration) {}
    fn record_incident(&self, what: Incident, times: u64) {
        if what != Incident::Unreached {
            let what = format!("{} x {times}", what.label());
            self.controller.env.lock().record(EventKind::Counted { n: self.controller.n, what });
        }
    }
    fn proof_checked(&self, result: &'static str) {
        if result == "another_pod" {
            self.controller.env.lock().cover("another pod shows its token");
        }
    }
    fn revoked(&self, _how: Revocation) {}
    fn limited(&self, _limit: Limit) {}
    fn load(&self, _queued: usize, _in_flight: usize) {}
}

impl Clock for Port {
    fn now(&self) -> Timestamp {
        let now = super::EPOCH + self.controller.env.lock().now;
        Timestamp(now.saturating_add_signed(self.controller.skew))
    }
}
