//! The delivery service's ports for one leadership of one controller. They act on the simulation, can be stopped at
//! each named point, and record every step.

use std::net::IpAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use async_trait::async_trait;
use cluster::raft::RaftLedger;
use delivery::Ports;
use delivery::calls::Calls;
use delivery::ports::*;
use domain::announcement::Announcement;
use domain::delivery::{Answer, VaultError};
use domain::ids::{InstanceKey, PodRef, RoleName, Term, Timestamp};
use domain::ledger::{Accessors, Command, Entry, Proposer, Reply};
use domain::limits::Limit;
use domain::pod::{Pod, PodError};
use domain::problem::Problem;
use domain::proof::Proof;
use futures::StreamExt;
use futures::stream::{self, BoxStream};
use parking_lot::Mutex;
use secrecy::{ExposeSecret, SecretString};
use tokio::sync::Notify;
use tokio::time::timeout;
use util::clock::{Clock, RandomSource};

use super::environment::{Endpoint, Shared, TICK};
use super::nemesis::Point;
use super::rng::Rng;
use super::vault::{self, RevokeMode, TTL_SECONDS, Token};
use crate::helpers::history::{EventKind, key_of};

/// Limits of the push client: for a dial as in production; for a push 4 s instead of 30 s, to save simulated time.
const DIAL: Duration = Duration::from_secs(1);
const PUSH: Duration = Duration::from_secs(4);

const CALL_PAUSE: Duration = Duration::from_secs(1);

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

#[async_trait]
impl SecretIssuer for Port {
    async fn usable(&self) {}

    fn login_problem(&self) -> Problem {
        Problem::default()
    }

    async fn wrap(&self, request: &SecretIdRequest) -> Result<WrappedSecretId, VaultError> {
        let (n, attempt, role) = (self.controller.n, request.attempt.clone(), request.role.clone());
        self.controller.env.lock().record(EventKind::SecretIdWanted {
            n,
            attempt: attempt.clone(),
            role,
            pod: request.pod.uid.clone(),
        });
        self.controller.point(Point::Wrap, true).await;
        let asked = {
            let mut env = self.controller.env.lock();
            env.record(EventKind::VaultAsked { n: self.controller.n, by: self.by, attempt: attempt.clone() });
            env.call(self.controller.endpoint(), Endpoint::Vault, move |env, answer| {
                let takes = env.vault.takes();
                if env.vault.sealed {
                    env.cover("Vault sealed");
                    return answer.send(env, takes, Err(VaultError::Sealed));
                }
                let now = env.now;
                let number = env.vault.make(attempt.clone(), now);
                env.record(EventKind::VaultIssued { attempt: attempt.clone(), accessor: vault::accessor(number) });
                if env.vault.loses_this_answer() {
                    env.cover("answer lost after creation");
                    env.record(EventKind::VaultAnswerLost { attempt });
                    return answer.lose(env);
                }
                answer.send(env, takes, Ok(number));
            })
        };
        let number = match timeout(REQUEST, asked).await {
            Ok(Ok(answered)) => answered,
            Ok(Err(_)) => Err(VaultError::Unreachable("the connection broke".into())),
            Err(_) => Err(VaultError::TimedOut("vault".to_owned())),
        }?;
        self.controller.env.lock().vault.receive(number);
        self.controller.point(Point::Wrap, false).await;
        Ok(WrappedSecretId {
            token: SecretString::from(format!("token-{number}")),
            creation_time: jiff::Timestamp::UNIX_EPOCH,
            ttl_seconds: TTL_SECONDS,
            index: None,
            accessors: Accessors {
                wrapping: format!("wrapping-{number}").into(),
                secret_id: Some(vault::accessor(number).into()),
            },
        })
    }

    async fn revoke(&self, _role: &RoleName, accessors: &Accessors, token: Option<SecretString>) -> Revocation {
        let _open = OpenRevocation::begin(&self.controller.env);
        let name = accessors.secret_id.as_deref().unwrap_or_default().to_owned();
        let number = vault::number_in(&name);
        let mut how = Revocation::LeftToExpire;
        for _ in 0..3 {
            let Some(number) = number else { break };
            match self.destroy(number).await {
                Some(RevokeMode::Works) => how = Revocation::Destroyed,
                Some(RevokeMode::Forbidden) => {}
                Some(RevokeMode::Broken) | None => {
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            }
            break;
        }
        let held = token.and_then(|token| vault::number_in(token.expose_secret()));
        if let (Revocation::LeftToExpire, Some(number)) = (how, held) {
            let mut env = self.controller.env.lock();
            let now = env.now;
            if !env.vault.sealed && env.vault.unwrap(number, now) == Token::Good {
                how = Revocation::Unwrapped;
            }
        }
        let done = how != Revocation::LeftToExpire;
        self.controller.env.lock().record(EventKind::Revoke { n: self.controller.n, accessor: name, done });
        how
    }

    fn address(&self) -> Arc<VaultAddress> {
        Arc::new(VaultAddress {
            address: "http://vault:8200".into(),
            ca_bundle: None,
            namespace: None,
            server_name: None,
        })
    }
}

/// Counts while it exists: a lost request is only retried after its time limit.
struct OpenRevocation(Shared);

impl OpenRevocation {
    fn begin(env: &Shared) -> Self {
        env.lock().open_revocations += 1;
        Self(env.clone())
    }
}

impl Drop for OpenRevocation {
    fn drop(&mut self) {
        self.0.lock().open_revocations -= 1;
    }
}

impl Port {
    async fn destroy(&self, number: usize) -> Option<RevokeMode> {
        let asked = self.controller.env.lock().call(self.controller.endpoint(), Endpoint::Vault, move |env, answer| {
            let how = if env.vault.sealed { RevokeMode::Broken } else { env.vault.revoke_mode };
            match how {
                RevokeMode::Works => env.vault.destroy(number),
                RevokeMode::Forbidden => env.cover("destroy 403"),
                RevokeMode::Broken => env.cover("destroy 500"),
            }
            let takes = env.vault.takes();
            answer.send(env, takes, how);
        });
        timeout(REQUEST, asked).await.ok()?.ok()
    }
}

/// A connection to an init container.
struct SimConnection {
    controller: Controller,
    by: Proposer,
    ip: IpAddr,
    instance: u64,
    proof: Proof,
    open: OpenConnection,
}

/// Records when the connection is closed.
struct OpenConnection(Shared, u64);

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.lock().record(EventKind::Disconnected { connection: self.1 });
    }
}

fn connect(controller: &Controller, by: Proposer, ip: IpAddr, instance: u64) -> Box<dyn PodConnection> {
    let mut env = controller.env.lock();
    env.ops += 1;
    let (connection, token) = (env.ops, env.pods.token_of(instance));
    let proven = token.as_ref().map(|token| token.pod.uid.clone());
    env.record(EventKind::Connected { n: controller.n, connection, proven });
    let (proof, open) = (token.map_or(Proof::None, Proof::Valid), OpenConnection(controller.env.clone(), connection));
    Box::new(SimConnection { controller: controller.clone(), by, ip, instance, proof, open })
}

/// Passes the calls of waiting init containers to a leader. They race with its own pushes.
pub(crate) async fn run_calls(controller: Controller, by: Proposer, calls: Calls) {
    loop {
        let callers = {
            let env = controller.env.lock();
            env.pods.callers(env.now)
        };
        for (instance, ip, caller) in callers {
            let (controller, calls) = (controller.clone(), calls.clone());
            tokio::spawn(async move {
                let Ok(call) = calls.admit(&caller, ip).await else { return };
                if call.deliver(connect(&controller, by, ip, instance)).await {
                    controller.env.lock().cover("a call is served");
                }
            });
        }
        tokio::time::sleep(CALL_PAUSE).await;
    }
}

#[async_trait]
impl PodClient for Port {
    async fn dial(&self, addresses: &[IpAddr]) -> Result<Box<dyn PodConnection>, DialError> {
        self.controller.point(Point::Dial, true).await;
        for ip in addresses.iter().copied() {
            let dialled =
                self.controller.env.lock().call(self.controller.endpoint(), Endpoint::Apps, move |env, answer| {
                    let listening = env.pods.at(ip);
                    answer.send(env, TICK, listening);
                });
            if let Ok(Ok(Some(instance))) = timeout(DIAL, dialled).await {
                self.controller.point(Point::Dial, false).await;
                return Ok(connect(&self.controller, self.by, ip, instance));
            }
        }
        Err(DialError::Unreachable("no answer".to_owned()))
    }
}

#[async_trait]
impl PodConnection for SimConnection {
    fn peer(&self) -> IpAddr {
        self.ip
    }

    fn proof(&self) -> &Proof {
        &self.proof
    }

    async fn push(self: Box<Self>, request: &PushRequest) -> Answer {
        let Self { controller, by, ip, instance, open, .. } = *self;
        let (attempt, pod) = (request.attempt.clone(), request.pod.uid.clone());
        controller.point(Point::Send, true).await;
        let secret = vault::number_in(request.secret.token.expose_secret());
        let sent = {
            let mut env = controller.env.lock();
            env.record(EventKind::PushBegun {
                n: controller.n,
                by,
                attempt: attempt.clone(),
                connection: open.1,
                to: ip,
                pod: pod.clone(),
            });
            let attempt = attempt.clone();
            env.call(controller.endpoint(), Endpoint::Apps, move |env, answer| {
                // If the init container has ended meanwhile, the connection breaks.
                if let (Some(secret), true) = (secret, env.pods.at(ip) == Some(instance)) {
                    env.take_push(instance, attempt, pod, secret, answer);
                }
            })
        };
        controller.point(Point::Send, false).await;
        let (status, answer) = match timeout(PUSH, sent).await {
            Ok(Ok(crate::receivers::Reply { status, named, token_used })) => {
                (Some(status), Answer::complete(status, &"".into(), named, token_used, None))
            }
            Ok(Err(_)) => (None, Answer::incomplete("the connection broke")),
            Err(_) => (None, Answer::incomplete("none in time")),
        };
        controller.env.lock().record(EventKind::PushEnded { n: controller.n, attempt, status });
        controller.point(Point::Answer, false).await;
        answer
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
