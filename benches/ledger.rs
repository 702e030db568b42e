//! The ledger alone: three nodes in this process, each with RocksDB and fsync, connected over mutual TLS. No API server
//! and no Vault.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use async_trait::async_trait;
use delivery::clock::{Clock as _, SystemClock};
use delivery::ports::{Leadership, LedgerPort as _};
use domain::ids::{AttemptId, BootId, ContainerId, InstanceKey, NodeId, PodRef, PodUid, RoleName};
use domain::ledger::{Accessors, Claim, Command, Issued, Outcome, Proposer, Reply, Verdict};
use domain::peers::Listed;
use futures::future::try_join_all;
use kubernetes_vault::app::peers::TlsNetwork;
use raft_ledger::raft::Timings;
use raft_ledger::raft::ports::{Directory, ListError};
use raft_ledger::raft::service::{Handle, Options, Service};
use raft_ledger::raft::status::{NodeStatus, Role};
use raft_ledger::raft::thread::RaftThread;
use raft_ledger::store::Store;
use raft_ledger::store::marker::{self, Claimant};
use raft_ledger::store::rocks::{self, RocksEngine};
use secrecy::SecretString;
use testbed::fake_pods::simulated_ip;
use testbed::poll_until;
use tls::{Channel, ClusterIdentity, Scope};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use util::clock::RandomSource;

use crate::helpers::replicas::RAFT_PORT;
use crate::helpers::report::{Report, Target};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

/// The first of the nodes' addresses.
const NODES: u16 = 51_301;
/// Parallel deliveries: as many as a controller has pushes.
const AT_ONCE: usize = 512;
/// Measured deliveries, with three entries each.
const DELIVERIES: u64 = 40_000;
const MILLION: u64 = 1_000_000;
/// Both cores are busy for this long, to see whether that causes an election.
const BURSTS: Duration = Duration::from_secs(600);
const LIMIT: Duration = Duration::from_secs(60);
/// The usual time without a leader after one has stopped.
const ELECTION: Duration = Duration::from_millis(500);
const MIB: f64 = 1_048_576.0;

struct List(watch::Sender<u64>, parking_lot::Mutex<Vec<Listed>>);

#[async_trait]
impl Directory for List {
    async fn listed(&self) -> Result<Vec<Listed>, ListError> {
        Ok(self.1.lock().clone())
    }

    fn changed(&self) -> watch::Receiver<u64> {
        self.0.subscribe()
    }
}

fn listed(n: u16) -> Listed {
    let address = simulated_ip(NODES + n);
    Listed { uid: PodUid::from(address.to_string().as_str()), name: address.to_string().into(), address }
}

struct Node {
    handle: Handle,
    directory: PathBuf,
    stop: CancellationToken,
    _thread: RaftThread,
}

/// The current leader, according to the nodes.
#[derive(Clone)]
struct Leader {
    handle: Handle,
    author: Proposer,
}

type Leaders = watch::Sender<Option<Leader>>;

async fn start(rig: &Rig, list: &Arc<List>, identity: &ClusterIdentity, leaders: &Leaders, n: u16) -> Result<Node> {
    let directory = rig.bed.directory().join(format!("ledger-{n}"));
    let store = Store::start(RocksEngine::open(&directory)?)?;
    let me = listed(n);
    let random = RandomSource::system();
    let claimant = Claimant {
        fresh: NodeId(random.next_u64()),
        pod: Some(me.uid.clone()),
        bound_to_pod: true,
        owner: "bench/ledger/".to_owned(),
        now: SystemClock.now(),
    };

    let marker = marker::claim(&store, claimant.clone()).await?;
    let options = Options {
        listen: SocketAddr::new(me.address, RAFT_PORT),
        network: Some(Arc::new(TlsNetwork {
            identity: identity.clone(),
            channel: Channel::Raft,
            ip: me.address,
            handshakes: tokio::runtime::Handle::current(),
        })),
        directory: list.clone(),
        store,
        marker,
        claimant,
        uid: me.uid,
        boot: BootId(random.next_u64()),
        timings: Timings {
            heartbeat: Duration::from_millis(60),
            election_min: Duration::from_millis(150),
            election_max: Duration::from_millis(300),
        },
        grace: Duration::from_secs(600),
        random,
    };

    let (service, handle, leaderships) = Service::new(options);
    tokio::spawn(record_leaders(leaders.clone(), handle.clone(), leaderships));

    let stop = CancellationToken::new();
    let (thread, _) = RaftThread::start(service.run(stop.clone()))?;
    Ok(Node { handle, directory, stop, _thread: thread })
}

/// Records when `handle`'s node becomes the leader.
async fn record_leaders(leaders: Leaders, handle: Handle, mut leaderships: mpsc::Receiver<Leadership>) {
    while let Some(Leadership { author, .. }) = leaderships.recv().await {
        leaders.send_replace(Some(Leader { handle: handle.clone(), author }));
    }
}

/// Deliveries per second, the time until a new node has the whole ledger, and its size on disk.
pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("the ledger alone: three nodes");
    let secret = SecretString::from("a secret of a benchmark that runs on one machine alone");
    let scope = Scope { namespace: "bench".to_owned(), service: "ledger".to_owned(), cluster: String::new() };
    let identity = ClusterIdentity::derive(&scope, &secret, None)?;

    let list = Arc::new(List(watch::Sender::new(0), parking_lot::Mutex::new((0..3).map(listed).collect())));
    let leaders = Leaders::new(None);
    let nodes = try_join_all((0..3).map(|n| start(rig, &list, &identity, &leaders, n))).await?;
    poll_until("three voters", LIMIT, || async {
        let leads_three = |seen: NodeStatus| {
            seen.role == Role::Leader && seen.members.iter().filter(|member| member.voter).count() == 3
        };
        Ok(nodes.iter().filter_map(|node| node.handle.status()).any(leads_three).then_some(()))
    })
    .await?;

    let work = Work { leaders: leaders.subscribe(), numbers: Arc::default() };
    work.deliver(DELIVERIES / 10).await?;

    let since = Instant::now();
    work.deliver(DELIVERIES).await?;

    let rate = DELIVERIES as f64 / since.elapsed().as_secs_f64();
    report.row("ledger_deliveries_per_s", rate, "/s", Target::AtLeast(2_000.0), "-");

    if sizes.million {
        let before = term(&nodes)?;
        report.say("the ledger alone: a million deliveries");

        let since = Instant::now();
        work.deliver(MILLION - DELIVERIES - DELIVERIES / 10).await?;
        report.note(format!("a million deliveries: {:.0} s with both cores busy", since.elapsed().as_secs_f64()));

        let most = nodes.iter().map(|node| rocks::disk_bytes(&node.directory)).collect::<io::Result<Vec<_>>>()?;
        let most = most.into_iter().max().unwrap_or_default() as f64 / MIB;
        report.row("disk_mib_1m", most, "MiB", Target::AtMost(64.0), "-");
        report.say("the ledger alone: on until ten minutes have passed");

        while since.elapsed() < BURSTS {
            work.deliver(DELIVERIES).await?;
        }

        // Each election is a new term; failed elections count as well.
        let changes = term(&nodes)? - before;
        report.row("leader_changes_under_burst", changes as f64, "", Target::AtMost(0.0), "-");
    }

    let leader = work.leader()?;
    let entries = leader.handle.status().and_then(|seen| seen.last).context("no log")?;
    ensure!(entries >= 100_000, "only {entries} entries");

    let since = Instant::now();
    list.1.lock().push(listed(3));
    list.0.send_modify(|count| *count += 1);

    let newcomer = start(rig, &list, &identity, &leaders, 3).await?;
    poll_until("a newcomer that has all entries", LIMIT, || async {
        Ok(newcomer.handle.status().is_some_and(|seen| seen.applied >= Some(entries)).then_some(()))
    })
    .await?;
    report.row("catch_up_100k_s", since.elapsed().as_secs_f64(), "s", Target::AtMost(5.0), "-");

    for node in nodes.iter().chain([&newcomer]) {
        node.stop.cancel();
    }

    Ok(())
}

/// The latest term that a node knows.
fn term(nodes: &[Node]) -> Result<u64> {
    nodes.iter().filter_map(|node| Some(node.handle.status()?.term.0)).max().context("no node is in a cluster")
}

/// Makes deliveries as the ledger sees them.
#[derive(Clone)]
struct Work {
    leaders: watch::Receiver<Option<Leader>>,
    numbers: Arc<AtomicU64>,
}

impl Work {
    /// Makes `count` deliveries, [`AT_ONCE`] in parallel.
    async fn deliver(&self, count: u64) -> Result<()> {
        let left = Arc::new(AtomicU64::new(count));
        let workers = (0..AT_ONCE).map(|_| {
            let (work, left) = (self.clone(), left.clone());
            tokio::spawn(async move {
                while left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok() {
                    work.one().await?;
                }
                Ok::<(), anyhow::Error>(())
            })
        });

        for worker in workers.collect::<Vec<_>>() {
            worker.await??;
        }

        Ok(())
    }

    /// Makes one delivery, and continues with the next leader if the first one stops.
    async fn one(&self) -> Result<()> {
        let since = Instant::now();
        loop {
            let mut leaders = self.leaders.clone();
            let Leader { handle, author } = leaders.borrow_and_update().clone().context("there is no leader")?;
            let number = self.numbers.fetch_add(1, Ordering::Relaxed);
            let Err(error) = propose(&handle, delivery(number, author)?).await else { return Ok(()) };
            ensure!(since.elapsed() < LIMIT, "a delivery is not written: {error:#}");

            // The same node may also become the leader again.
            let _ = timeout(ELECTION, leaders.changed()).await;
        }
    }

    fn leader(&self) -> Result<Leader> {
        self.leaders.borrow().clone().context("there is no leader")
    }
}

async fn propose(to: &Handle, commands: [Command; 3]) -> Result<()> {
    for command in commands {
        let reply = to.ledger.propose(command).await?;
        ensure!(reply == Reply::Done, "{reply:?}");
    }
    Ok(())
}

/// Claim, `Issued` and outcome, as large as real ones.
fn delivery(number: u64, by: Proposer) -> Result<[Command; 3]> {
    let uid = PodUid::from(format!("8f0c5d1e-5a6b-4c7d-9e8f-{number:012x}").as_str());
    let key = InstanceKey {
        pod: uid.clone(),
        container: "install".into(),
        container_id: ContainerId::from(format!("containerd://{number:064x}").as_str()),
        generation: 0,
    };

    let attempt = AttemptId::from(format!("{number:032x}").as_str());
    let pod = PodRef { namespace: "production".into(), name: format!("web-7d9f8b6c5-{number:05x}").into(), uid };
    let at = SystemClock.now();
    let accessors = Accessors {
        wrapping: format!("{number:024x}").into(),
        secret_id: Some(format!("2f1e0d3c-4b5a-6978-8796-{number:012x}").into()),
    };

    Ok([
        Command::Claim(Claim {
            key: key.clone(),
            attempt: attempt.clone(),
            pod,
            role: RoleName::parse("web")?,
            by,
            at,
        }),
        Command::Issued(Issued { key: key.clone(), attempt: attempt.clone(), accessors, by, at }),
        Command::Outcome(Outcome { key, verdicts: vec![(attempt, Verdict::Accepted)], close: true, at }),
    ])
}
