//! A controller on its own runtime with paused time, which the simulation advances. So it can be stopped while its
//! clock continues (SIGSTOP), and killed between any two steps of its tasks (SIGKILL or power loss).

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use delivery::ports::Leadership;
use domain::ids::{BootId, NodeId, PodUid, Timestamp};
use domain::ledger::TOMBSTONE_AGE;
use domain::limits::Limits;
use domain::peers::{Listed, PodState, uids};
use parking_lot::Mutex;
use raft_ledger::raft::Timings;
use raft_ledger::raft::ports::{Directory, ListError};
use raft_ledger::raft::service::{Handle, Options, Service};
use raft_ledger::store::Store;
use raft_ledger::store::marker::{self, Claimant};
use raft_ledger::store::test_support::MemEngine;
use tokio::runtime::{Builder, RngSeed, Runtime};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use util::clock::RandomSource;

use super::environment::{Endpoint, Environment, Shared, TICK};
use super::ports::{Controller, Gate, ports, run_calls};
use super::raft_network::SimNetwork;
use super::rng::Rng;
use super::storage::Storage;
use crate::helpers::history::{EventKind, Millis};

/// The Raft port.
pub(crate) const PORT: u16 = 45_679;

/// Time limit for a read from the API server.
const READ: Duration = Duration::from_secs(2);

/// The address of controller `n` after this many moves.
pub(crate) fn address(n: u8, moves: u8) -> IpAddr {
    Ipv4Addr::new(10, 0, moves, n).into()
}

pub(crate) struct Process {
    pub(crate) runtime: Runtime,
    base: Instant,
    /// Its own clock, since its start.
    local: Millis,
    started: Millis,
    pub(crate) handle: Handle,
    pub(crate) controller: Controller,
    pub(crate) boot: BootId,
    pub(crate) engine: MemEngine,
    pub(crate) paused_until: Option<Millis>,
    pub(crate) stop: CancellationToken,
}

pub(crate) struct Start {
    pub(crate) n: u8,
    pub(crate) ip: IpAddr,
    pub(crate) uid: PodUid,
    pub(crate) skew: i64,
    pub(crate) engine: MemEngine,
    /// The simulation's number of the storage.
    pub(crate) storage: u64,
}

/// What the API server says about the controllers' service.
struct ServiceDirectory {
    env: Shared,
    n: u8,
    me: IpAddr,
    changed: watch::Receiver<u64>,
}

impl ServiceDirectory {
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut Environment) -> T + Send + 'static,
    ) -> Result<T, ListError> {
        let asked = self.env.lock().call(Endpoint::Node(self.me), Endpoint::Api, |env, answer| {
            let found = read(env);
            answer.send(env, TICK, found);
        });
        timeout(READ, asked).await.ok().and_then(Result::ok).ok_or_else(|| "the API server cannot be reached".into())
    }
}

#[async_trait]
impl Directory for ServiceDirectory {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        self.read(|env| env.api.endpoints()).await
    }

    async fn pods(&self, peers: &[Listed]) -> BTreeMap<PodUid, PodState> {
        self.pods_by_uid(&uids(peers)).await
    }

    async fn pods_by_uid(&self, uids: &[PodUid]) -> BTreeMap<PodUid, PodState> {
        let (n, uids) = (self.n, uids.to_vec());
        let states = self.read(move |env| {
            env.record(EventKind::PodsRead { n });
            let state = |uid: &PodUid| env.api.states.get(uid).copied().unwrap_or(PodState::Gone);
            uids.iter().map(|uid| (uid.clone(), state(uid))).collect()
        });
        states.await.unwrap_or_default()
    }

    async fn unlisted(&self, listed: &[Listed]) -> Result<Vec<Listed>, ListError> {
        let all = self.read(|env| env.api.replicas.clone()).await?;
        Ok(all.into_values().filter(|replica| !listed.contains(replica)).collect())
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.changed.clone()
    }
}

fn random(rng: Rng) -> RandomSource {
    let rng = Mutex::new(rng);
    RandomSource::from_fn(move || rng.lock().next_u64())
}

impl Process {
    pub(crate) fn start(env: &Shared, start: Start) -> Self {
        let (mut rng, now) = {
            let mut env = env.lock();
            (env.rng.fork(), env.now)
        };

        let seed = RngSeed::from_bytes(&rng.next_u64().to_be_bytes());
        let runtime = Builder::new_current_thread().enable_time().start_paused(true).rng_seed(seed).build();
        let runtime = runtime.expect("a runtime without input and output needs nothing that may be missing");
        let gate = Arc::new(Gate::default());
        let boot = BootId(rng.next_u64());

        let stop = CancellationToken::new();
        let (engine, n) = (start.engine.clone(), start.n);
        let begun = runtime.block_on(begin(env, start, boot, &mut rng));
        let (service, handle, leaderships) = begun;
        let (ip, skew) = (handle.1, handle.2);
        let handle = handle.0;
        let controller = Controller { env: env.clone(), n, ip, skew, gate, ledger: handle.ledger.clone() };

        let (ends, shared) = (stop.clone(), env.clone());
        runtime.spawn(async move {
            if let Err(error) = service.run(ends).await {
                let why = util::causes::with_causes(&error);
                shared.lock().failed(n, why);
            }
        });
        runtime.spawn(lead(controller.clone(), handle.clone(), leaderships, rng));

        let base = runtime.block_on(async { Instant::now() });
        Self { runtime, base, local: 0, started: now, handle, controller, boot, engine, paused_until: None, stop }
    }

    /// Runs it until `now`. Returns false if it reached an armed point before that.
    pub(crate) fn step(&mut self, now: Millis) -> bool {
        let target = now - self.started;
        let behind = target - self.local;
        let until = self.base + Duration::from_millis(target);
        let gate = self.controller.gate.clone();
        self.local = target;

        self.runtime.block_on(async move {
            // After a stop, its clock has advanced and all its timers are due at once.
            if behind > TICK {
                tokio::time::advance(Duration::from_millis(behind - TICK)).await;
            }

            tokio::select! {
                biased;
                () = gate.stop.notified() => false,
                () = sleep_until(until) => true,
            }
        })
    }

    /// Continues after a pause.
    pub(crate) fn resume(&mut self) {
        self.paused_until = None;
        self.controller.gate.resume.notify_waiters();
    }
}

type Begun = (Service, (Handle, IpAddr, i64), mpsc::Receiver<Leadership>);

async fn begin(env: &Shared, start: Start, boot: BootId, rng: &mut Rng) -> Begun {
    let Start { n, ip, uid, skew, engine, storage } = start;
    let store = Store::inline(Storage { engine, env: env.clone(), n, number: storage });
    let now = super::EPOCH + env.lock().now;
    let claimant = Claimant {
        fresh: NodeId(rng.next_u64()),
        pod: Some(uid.clone()),
        bound_to_pod: true,
        owner: "kube-system/kubernetes-vault/".to_owned(),
        now: Timestamp(now),
    };

    let marker = marker::claim(&store, claimant.clone()).await.expect("the rig gives each pod its own storage");
    env.lock().record(EventKind::Started { n, node: marker.node, boot, storage });

    let changed = env.lock().api.changed();
    let (service, handle, leaderships) = Service::new(Options {
        listen: SocketAddr::new(ip, PORT),
        network: Some(Arc::new(SimNetwork { ip, env: env.clone() })),
        directory: Arc::new(ServiceDirectory { env: env.clone(), n, me: ip, changed }),
        store,
        marker,
        claimant,
        uid,
        boot,
        timings: Timings {
            heartbeat: Duration::from_millis(120),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(600),
        },
        // Ten minutes in production; shorter to save simulated time.
        grace: Duration::from_secs(10),
        random: random(rng.fork()),
    });
    (service, (handle, ip, skew), leaderships)
}

/// Delivers during each leadership. The previous one may still finish its work.
async fn lead(controller: Controller, handle: Handle, mut leaderships: mpsc::Receiver<Leadership>, mut rng: Rng) {
    while let Some(leadership) = leaderships.recv().await {
        let by = leadership.author;
        let cluster = handle.status().map(|seen| (seen.cluster, seen.epoch));
        controller.env.lock().record(EventKind::Leads { n: controller.n, by, cluster });

        if u64::try_from(controller.skew).is_ok_and(|ahead| Duration::from_millis(ahead) > TOMBSTONE_AGE) {
            controller.env.lock().record(EventKind::ClockAhead { n: controller.n });
        }

        let ports = ports(&controller, by, rng.fork());
        let (calls, ended) = (delivery::calls::Calls::default(), leadership.ended.clone());
        tokio::spawn(super::restarts::run(controller.clone(), ports.clone(), leadership.clone()));
        tokio::spawn(delivery::Service::new(ports, leadership, Limits::default()).with_calls(calls.clone()).run());
        tokio::spawn(ended.run_until_cancelled_owned(run_calls(controller.clone(), by, calls)));
    }
}
