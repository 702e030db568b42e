//! Nodes on an in-memory network, with paused time.

mod mesh;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::mesh::{Mesh, Socket};
use super::wire::{ClusterRef, Hello, Packet, Payload};
use super::*;
use crate::raft::rpc::frame;
use crate::raft::rpc::network::{Connection, Network};
use crate::raft::rpc::server::Counts;
use crate::raft::tests::formats::Formats;
use domain::ids::{BootId, NodeId};
use domain::ids::{ClusterId, Epoch};

const CLUSTER: ClusterId = ClusterId(7);

/// Records all changes in order, with the time since the first.
#[derive(Default)]
struct TestMeter {
    entries: Mutex<Vec<(Duration, Change, String)>>,
    first: OnceLock<Instant>,
    other_clusters: AtomicUsize,
    members: Mutex<std::collections::BTreeSet<SocketAddr>>,
    other_epochs: AtomicUsize,
}

impl GossipMeter for TestMeter {
    fn changed(&self, change: Change, node: &str) {
        let after = self.first.get_or_init(Instant::now).elapsed();
        self.entries.lock().push((after, change, node.to_owned()));
    }

    fn met_another_cluster(&self, _: SocketAddr) {
        self.other_clusters.fetch_add(1, Ordering::Relaxed);
    }

    fn met_member(&self, peer: SocketAddr) {
        self.members.lock().insert(peer);
    }

    fn met_another_epoch(&self) {
        self.other_epochs.fetch_add(1, Ordering::Relaxed);
    }
}

struct Node {
    handle: Handle,
    meter: Arc<TestMeter>,
    counts: Arc<Counts>,
    woken: Arc<Notify>,
    seeds: watch::Sender<Vec<SocketAddr>>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Node {
    /// The other nodes that are alive, according to the recorded changes. The first change is the node's own start.
    fn sees(&self) -> Vec<u8> {
        let history = self.history();
        let is_there = |n: &u8| {
            let its = history.iter().skip(1).filter(|(_, _, node)| *node == ip(*n).to_string());
            let lives = its.map(|(_, what, _)| match what {
                Change::Joined => 1,
                Change::Left | Change::Failed => -1,
                Change::Reaped => 0,
            });
            lives.sum::<i32>() > 0
        };
        (1..10).filter(is_there).collect()
    }

    fn counted(&self, change: Change) -> Vec<String> {
        let entries = self.history().into_iter().filter(|(_, what, _)| *what == change);
        let mut nodes: Vec<String> = entries.map(|(_, _, node)| node).collect();
        nodes.sort_unstable();
        nodes
    }

    fn history(&self) -> Vec<(Duration, Change, String)> {
        self.meter.entries.lock().clone()
    }
}

fn at(n: u8) -> SocketAddr {
    SocketAddr::new(ip(n), PORT)
}

fn ip(n: u8) -> IpAddr {
    Ipv4Addr::new(10, 0, 0, n).into()
}

async fn start(mesh: &Arc<Mesh>, n: u8, boot: u64, cluster: ClusterId, seeds: &[u8]) -> Node {
    let (seeds, seen) = watch::channel(seeds.iter().copied().map(at).collect());
    let (meter, woken) = (Arc::new(TestMeter::default()), Arc::new(Notify::new()));
    let (wake, counts) = (woken.clone(), Arc::<Counts>::default());
    let options = Options {
        network: Arc::new(Socket(mesh.clone(), ip(n))),
        listen: at(n),
        identity: Identity::new(NodeId(n.into()), at(n), BootId(boot)),
        cluster,
        epoch: Epoch(0),
        seeds: seen,
        meter: meter.clone(),
        counts: counts.clone(),
        wake: Arc::new(move || wake.notify_one()),
        seed: u64::from(n) + boot,
    };

    let (service, handle) = Service::bind(options).await.unwrap();
    let stop = CancellationToken::new();
    let task = tokio::spawn(service.run(stop.clone()));
    Node { handle, meter, counts, woken, seeds, stop, task }
}

/// Three nodes that know each other. Only the first is a seed.
async fn three(mesh: &Arc<Mesh>) -> [Node; 3] {
    let nodes = [
        start(mesh, 1, 1, CLUSTER, &[]).await,
        start(mesh, 2, 1, CLUSTER, &[1]).await,
        start(mesh, 3, 1, CLUSTER, &[1]).await,
    ];
    until("all three see each other", || {
        nodes[0].sees() == [2, 3] && nodes[1].sees() == [1, 3] && nodes[2].sees() == [1, 2]
    })
    .await;

    nodes
}

async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let held = timeout(Duration::from_secs(120), async {
        while !holds() {
            sleep(Duration::from_millis(20)).await;
        }
    });
    assert!(held.await.is_ok(), "not within two minutes: {what}");
}

#[tokio::test(start_paused = true)]
async fn three_nodes_find_each_other_through_one_seed() {
    let mesh = Arc::new(Mesh::default());
    let nodes = three(&mesh).await;
    assert_eq!(nodes[0].counted(Change::Joined), ["10.0.0.1", "10.0.0.2", "10.0.0.3"]);

    timeout(Duration::from_secs(1), nodes[0].woken.notified()).await.unwrap();
    sleep(Duration::from_secs(600)).await;

    for node in &nodes {
        assert_eq!(node.history().len(), 3, "nothing else happens in ten quiet minutes");
    }
}

#[tokio::test(start_paused = true)]
async fn dead_node_has_failed_and_is_reaped_later() {
    let mesh = Arc::new(Mesh::default());
    let nodes = three(&mesh).await;
    nodes[2].stop.cancel();
    until("its death is seen", || nodes[0].sees() == [2] && nodes[1].sees() == [1]).await;

    for node in &nodes[..2] {
        assert_eq!(node.counted(Change::Failed), ["10.0.0.3"]);
        assert_eq!(node.counted(Change::Left), [""; 0]);
    }

    sleep(Duration::from_secs(601)).await;
    assert_eq!(nodes[0].counted(Change::Reaped), ["10.0.0.3"]);
    assert_eq!(nodes[1].counted(Change::Reaped), ["10.0.0.3"]);
}

#[tokio::test(start_paused = true)]
async fn leaving_node_has_left_at_once() {
    let mesh = Arc::new(Mesh::default());
    let [one, two, three] = three(&mesh).await;
    timeout(LEAVE_LIMIT * 2, three.handle.leave()).await.unwrap();
    three.task.await.unwrap();
    sleep(Duration::from_millis(100)).await;

    for node in [&one, &two] {
        assert_eq!(node.counted(Change::Left), ["10.0.0.3"]);
    }

    sleep(Duration::from_secs(30)).await;
    assert_eq!((one.counted(Change::Failed), two.counted(Change::Failed)), (vec![], vec![]));
    assert_eq!((one.sees(), two.sees()), (vec![2], vec![1]));
}

#[tokio::test(start_paused = true)]
async fn restarted_node_is_a_new_member() {
    let mesh = Arc::new(Mesh::default());
    let [one, two, three] = three(&mesh).await;
    three.stop.cancel();
    three.task.await.unwrap();

    let _again = start(&mesh, 3, 2, CLUSTER, &[1]).await;
    let joined = |node: &Node| node.counted(Change::Joined).iter().filter(|node| *node == "10.0.0.3").count();
    let is_second = |node: &Node| joined(node) == 2 && node.counted(Change::Failed) == ["10.0.0.3"];
    until("the old member has failed and the new one has joined", || is_second(&one) && is_second(&two)).await;
}

#[tokio::test(start_paused = true)]
async fn disconnected_node_comes_back() {
    let mesh = Arc::new(Mesh::default());
    let nodes = three(&mesh).await;
    mesh.cut(ip(3));
    until("it counts as dead", || nodes[0].sees() == [2] && nodes[2].sees().is_empty()).await;
    mesh.heal(ip(3));
    until("it is back", || nodes[0].sees() == [2, 3] && nodes[1].sees() == [1, 3] && nodes[2].sees() == [1, 2]).await;
}

#[test]
fn same_seeds_give_the_same_history() {
    let run = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let mesh = Arc::new(Mesh::default());
            let nodes = three(&mesh).await;
            nodes[2].stop.cancel();
            sleep(Duration::from_secs(30)).await;
            [nodes[0].history(), nodes[1].history()]
        })
    };

    let first = run();
    assert!(first[0].iter().any(|(_, what, _)| *what == Change::Failed));
    assert_eq!(first, run());
}

#[tokio::test(start_paused = true)]
async fn new_seed_is_contacted_at_once() {
    let mesh = Arc::new(Mesh::default());
    let one = start(&mesh, 1, 1, CLUSTER, &[]).await;
    let two = start(&mesh, 2, 1, CLUSTER, &[2]).await;
    sleep(Duration::from_secs(30)).await;
    assert_eq!(two.sees(), [0; 0]);

    two.seeds.send_replace(vec![at(1), at(2)]);
    sleep(Duration::from_millis(100)).await;
    assert_eq!((one.sees(), two.sees()), (vec![2], vec![1]));
}

#[tokio::test(start_paused = true)]
async fn node_of_another_cluster_does_not_join() {
    let mesh = Arc::new(Mesh::default());
    let one = start(&mesh, 1, 1, CLUSTER, &[2]).await;
    let two = start(&mesh, 2, 1, ClusterId(8), &[1]).await;
    sleep(Duration::from_secs(60)).await;
    assert_eq!((one.sees(), two.sees()), (vec![], vec![]));
}

#[tokio::test(start_paused = true)]
async fn port_is_free_after_a_stop() {
    let mesh = Arc::new(Mesh::default());
    let one = start(&mesh, 1, 1, CLUSTER, &[]).await;

    let socket = Socket(mesh.clone(), ip(1));
    assert!(socket.bind(at(1)).await.is_err());

    one.stop.cancel();
    one.task.await.unwrap();
    assert!(socket.bind(at(1)).await.is_ok());
}

/// The greeting of node 9, which has the identity for peers.
fn hello(cluster: ClusterId) -> Hello {
    Hello { cluster_ref: ClusterRef { cluster, epoch: Epoch(0) }, identity: Identity::new(NodeId(9), at(9), BootId(1)) }
}

fn packet(payload: Payload) -> Packet {
    let cluster_ref = ClusterRef { cluster: CLUSTER, epoch: Epoch(0) };
    Packet { cluster_ref, source: NodeId(9), target: NodeId(1), payload }
}

/// Whether the other end has closed the connection without sending more.
async fn closed(connection: &mut Connection) -> bool {
    let mut rest = Vec::new();
    let read = timeout(Duration::from_secs(1), connection.stream.read_to_end(&mut rest)).await;
    matches!(read, Ok(Ok(0) | Err(_)))
}

// Invalid input: another cluster or epoch, another target or source, undecodable or too large frames.
#[tokio::test(start_paused = true)]
async fn misdirected_or_invalid_frames_are_counted() {
    let mesh = Arc::new(Mesh::default());
    let one = start(&mesh, 1, 1, CLUSTER, &[]).await;
    let stranger = Socket(mesh.clone(), ip(9));
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], b"\x00\x00\x00\x01\x01\xff", b"\x00\x01\x00\x00\x01"] {
        let mut connection = stranger.connect(at(1)).await.unwrap();
        connection.stream.write_all(bytes).await.unwrap();
        assert!(closed(&mut connection).await, "{bytes:?}");
    }

    let mut wrong = hello(CLUSTER);
    wrong.cluster_ref.epoch = Epoch(1);

    for greeting in [hello(ClusterId(8)), wrong] {
        let mut connection = stranger.connect(at(1)).await.unwrap();
        frame::write(&mut connection, &greeting).await.unwrap();
        assert!(closed(&mut connection).await, "{greeting:?}");
    }

    let counted = [&one.meter.other_clusters, &one.meter.other_epochs].map(|count| count.load(Ordering::Relaxed));
    assert_eq!(counted, [1, 1]);

    let me = hello(CLUSTER).identity;
    let bye = || packet(Payload::Leaving(me));
    for bad in [
        packet(Payload::Swim(b"garbage".to_vec())),
        packet(Payload::Swim(vec![])),
        packet(Payload::Swim(vec![0; 4 << 10])),
        packet(Payload::Leaving(Identity::new(NodeId(2), at(2), BootId(1)))),
        Packet { source: NodeId(2), ..bye() },
        Packet { target: NodeId(2), ..bye() },
        Packet { cluster_ref: ClusterRef { cluster: ClusterId(8), epoch: Epoch(0) }, ..bye() },
        Packet { cluster_ref: ClusterRef { cluster: CLUSTER, epoch: Epoch(1) }, ..bye() },
    ] {
        let mut connection = stranger.connect(at(1)).await.unwrap();
        frame::write(&mut connection, &hello(CLUSTER)).await.unwrap();
        let answer: Hello = frame::read(&mut connection).await.unwrap();
        assert_eq!(answer.identity.node, NodeId(1));
        frame::write(&mut connection, &bad).await.unwrap();
        assert!(closed(&mut connection).await, "{bad:?}");
    }

    let counted = |count: &AtomicU64| count.load(Ordering::Relaxed);
    assert_eq!((counted(&one.counts.bad_frames), counted(&one.counts.misdirected)), (6, 3));

    let counted = [&one.meter.other_clusters, &one.meter.other_epochs].map(|count| count.load(Ordering::Relaxed));
    assert_eq!(counted, [2, 2]);

    // Valid connections still work.
    let two = start(&mesh, 2, 1, CLUSTER, &[1]).await;
    until("they meet", || one.sees() == [2] && two.sees() == [1]).await;
}

// Members of two clusters have leaders, so they do not probe their peers. Only gossip detects the other cluster.
#[tokio::test(start_paused = true)]
async fn two_clusters_count_each_other_and_stay_apart() {
    let mesh = Arc::new(Mesh::default());
    let seeds = [1, 2, 3];
    let one = start(&mesh, 1, 1, CLUSTER, &seeds).await;
    let two = start(&mesh, 2, 1, CLUSTER, &seeds).await;
    let apart = start(&mesh, 3, 1, ClusterId(8), &seeds).await;
    let met = |node: &Node| node.meter.other_clusters.load(Ordering::Relaxed);
    until("each has met the other", || met(&one) > 0 && met(&two) > 0 && met(&apart) > 0).await;
    assert_eq!((one.sees(), two.sees(), apart.sees()), (vec![2], vec![1], vec![]));
    assert_eq!(*one.meter.members.lock(), [at(2)].into());

    let before = met(&one);
    until("the count continues, so that an alert stays", || met(&one) > before).await;
}

#[tokio::test(start_paused = true)]
async fn one_address_cannot_use_all_connections() {
    let mesh = Arc::new(Mesh::default());
    let one = start(&mesh, 1, 1, CLUSTER, &[]).await;
    let stranger = Socket(mesh.clone(), ip(9));

    let two = start(&mesh, 2, 1, CLUSTER, &[1]).await;
    until("they meet", || one.sees() == [2] && two.sees() == [1]).await;

    let mut held = Vec::new();
    for _ in 0..200 {
        held.push(stranger.connect(at(1)).await.unwrap());
    }

    let three = start(&mesh, 3, 1, CLUSTER, &[1]).await;
    sleep(Duration::from_millis(100)).await;
    assert_eq!((one.sees(), three.sees()), (vec![2, 3], vec![1, 2]));
    assert!(closed(&mut held[0]).await, "the oldest connection of that address is dropped");
}

#[test]
fn gossip_messages_keep_their_format() {
    let cluster_ref = ClusterRef { cluster: ClusterId(7), epoch: Epoch(1) };
    let identity = Identity::new(NodeId(1), ([10, 0, 0, 1], PORT).into(), BootId(0x99));
    let packet = |payload| Packet { cluster_ref, source: NodeId(1), target: NodeId(2), payload };

    let mut formats = Formats::default();
    formats.check_message("gossip.hello", &Hello { cluster_ref, identity });
    formats.check_message("gossip.swim", &packet(Payload::Swim(vec![1, 2, 3])));
    formats.check_message("gossip.leaving", &packet(Payload::Leaving(identity)));
    formats.finish();
}
