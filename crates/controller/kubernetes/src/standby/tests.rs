//! The standby feed over a scripted feed, with paused time.

use tokio::sync::mpsc;
use tokio::time::timeout;

use super::super::slim_pod::SlimPod;
use super::*;
use crate::test_support::fake_api;
use domain::pod::{ContainerState, Phase, RoleRequest, Target};

/// A feed that the test controls. Each call of `events` returns the next stream.
struct Script {
    streams: Mutex<VecDeque<mpsc::Receiver<PodEvent>>>,
}

#[async_trait]
impl PodFeed for Script {
    fn events(&self) -> BoxStream<'static, PodEvent> {
        let Some(events) = self.streams.lock().pop_front() else { return stream::pending().boxed() };
        stream::unfold(events, |mut events| async move { events.recv().await.map(|event| (event, events)) }).boxed()
    }

    async fn read(&self, _namespace: &str, name: &str) -> Result<Option<Pod>, ReadError> {
        if name == "down" { Err(ReadError("down".into())) } else { Ok(Some(pod(name))) }
    }
}

struct Standby {
    feed: StandbyFeed,
    watches: VecDeque<mpsc::Sender<PodEvent>>,
}

impl Standby {
    fn start(max_pods: usize) -> Self {
        let (senders, receivers): (VecDeque<_>, VecDeque<_>) = (0..3).map(|_| mpsc::channel(2 * MAX_QUEUED)).unzip();
        let script = Arc::new(Script { streams: Mutex::new(receivers) });
        let (feed, watch) = StandbyFeed::with_inner(
            script,
            Arc::new(WatchHealth::new()),
            max_pods,
            tokio::sync::watch::Sender::default().subscribe(),
        );
        tokio::spawn(watch.run(CancellationToken::new()));
        Self { feed, watches: senders }
    }

    /// Sends events, and waits until they are handled.
    async fn says(&self, events: impl IntoIterator<Item = PodEvent>) {
        for event in events {
            self.watches[0].send(event).await.unwrap();
        }
        sleep(Duration::from_millis(1)).await;
    }

    async fn lists(&self, names: &[&str]) {
        self.says([PodEvent::Restarted]).await;
        self.says(names.iter().map(|name| PodEvent::Applied(pod(name).into()))).await;
        self.says([PodEvent::Synced]).await;
    }
}

fn pod(name: &str) -> Pod {
    serde_json::from_value::<SlimPod>(fake_api::pod("team", name, "1")).unwrap().into_pod().unwrap()
}

fn stranger(name: &str) -> Pod {
    Pod { role_request: None, ..pod(name) }
}

/// Collects events until the stream is silent. Consecutive pods are sorted by name.
async fn hear(events: &mut BoxStream<'static, PodEvent>) -> Vec<String> {
    let (mut heard, mut seen) = (Vec::new(), Vec::new());
    while let Ok(Some(event)) = timeout(Duration::from_millis(10), events.next()).await {
        let text = match event {
            PodEvent::Applied(pod) => {
                seen.push(format!("seen {}", pod.reference.name));
                continue;
            }
            PodEvent::Restarted => "restarted".to_owned(),
            PodEvent::Removed(pod) => format!("left {}", pod.reference.name),
            PodEvent::Synced => "synced".to_owned(),
        };

        seen.sort();
        heard.append(&mut seen);
        heard.push(text);
    }

    seen.sort();
    heard.append(&mut seen);
    heard
}

#[tokio::test(start_paused = true)]
async fn a_leader_gets_a_replay_and_then_live_events() {
    let standby = Standby::start(MAX_PODS);
    standby.lists(&["a", "b"]).await;
    standby.says([PodEvent::Removed(pod("b").into()), PodEvent::Applied(pod("c").into())]).await;

    let mut events = standby.feed.events();
    assert_eq!(hear(&mut events).await, ["restarted", "seen a", "seen c", "synced"]);

    standby.says([PodEvent::Applied(pod("d").into()), PodEvent::Removed(pod("a").into())]).await;
    assert_eq!(hear(&mut events).await, ["seen d", "left a"]);
}

#[tokio::test(start_paused = true)]
async fn a_leader_hears_only_of_pods_that_it_may_know() {
    let standby = Standby::start(2);
    standby.lists(&["a"]).await;

    let mut events = standby.feed.events();
    hear(&mut events).await;

    let removed = |name| PodEvent::Removed(pod(name).into());
    let without_address = || PodEvent::Applied(Pod { ips: Vec::new(), ..stranger("b") }.into());
    standby.says([removed("a"), removed("a"), removed("runs"), without_address()]).await;
    standby.says([PodEvent::Applied(stranger("b").into()), without_address()]).await;
    assert_eq!(hear(&mut events).await, ["left a", "seen b", "left b"]);

    // The last one does not fit into the cache.
    standby.says(["c", "d", "e"].map(|name| PodEvent::Applied(stranger(name).into()))).await;
    standby.says([removed("e")]).await;
    assert_eq!(hear(&mut events).await, ["seen c", "seen d", "seen e", "left e"]);
}

#[tokio::test(start_paused = true)]
async fn each_leadership_gets_a_full_replay() {
    let standby = Standby::start(MAX_PODS);
    standby.lists(&["a"]).await;

    for _ in 0..3 {
        let mut events = standby.feed.events();
        assert_eq!(hear(&mut events).await, ["restarted", "seen a", "synced"]);
        assert_eq!(standby.feed.shared.cache.lock().subscribers.len(), 1);
    }

    assert!(standby.feed.shared.cache.lock().subscribers.is_empty(), "ended subscriptions are removed");
}

#[tokio::test(start_paused = true)]
async fn an_incomplete_list_is_never_synced() {
    let standby = Standby::start(MAX_PODS);
    let mut first = standby.feed.events();
    assert!(hear(&mut first).await.is_empty(), "nothing is known yet");

    standby.says([PodEvent::Restarted, PodEvent::Applied(pod("a").into())]).await;
    assert_eq!(hear(&mut first).await, ["restarted", "seen a"]);

    let mut second = standby.feed.events();
    assert_eq!(hear(&mut second).await, ["restarted", "seen a"]);

    standby.says([PodEvent::Applied(pod("b").into()), PodEvent::Synced]).await;
    assert_eq!(hear(&mut second).await, ["seen b", "synced"].map(String::from));
}

#[tokio::test(start_paused = true)]
async fn a_new_list_corrects_the_replay() {
    let standby = Standby::start(MAX_PODS);
    standby.lists(&["goes", "stays"]).await;
    standby.says([PodEvent::Restarted, PodEvent::Applied(pod("new").into())]).await;

    let mut events = standby.feed.events();
    let expected =
        ["restarted", "seen goes", "seen new", "seen stays", "synced", "restarted", "seen new"].map(String::from);
    assert_eq!(hear(&mut events).await, expected);

    standby.says([PodEvent::Applied(pod("stays").into()), PodEvent::Synced]).await;
    assert_eq!(hear(&mut events).await, ["seen stays", "synced"]);

    let mut next = standby.feed.events();
    assert_eq!(hear(&mut next).await, ["restarted", "seen new", "seen stays", "synced"]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_leader_gets_a_new_replay() {
    let standby = Standby::start(MAX_PODS);
    standby.lists(&["a"]).await;

    let mut events = standby.feed.events();
    assert_eq!(hear(&mut events).await.len(), 3);

    // The leader reads nothing while more events arrive than fit into its queue.
    standby.says((0..=MAX_QUEUED).map(|_| PodEvent::Applied(pod("b").into()))).await;
    standby.says([PodEvent::Removed(pod("a").into())]).await;
    assert_eq!(hear(&mut events).await, ["restarted", "seen b", "synced"]);

    standby.says([PodEvent::Applied(pod("c").into())]).await;
    assert_eq!(hear(&mut events).await, ["seen c"]);
}

#[tokio::test(start_paused = true)]
async fn only_starting_pods_are_cached() {
    let standby = Standby::start(MAX_PODS);
    let mut nowhere = stranger("nowhere");
    nowhere.ips.clear();

    let on_node = Pod { host_network: true, ..stranger("on-node") };
    let going = Pod { deleting: true, ..stranger("going") };
    standby.lists(&["a"]).await;
    standby.says([nowhere, on_node, going, stranger("here")].map(|pod| PodEvent::Applied(pod.into()))).await;

    let mut events = standby.feed.events();
    assert_eq!(hear(&mut events).await, ["restarted", "seen a", "seen here", "synced"]);

    standby.says([PodEvent::Applied(Pod { deleting: true, ..stranger("here") }.into())]).await;
    standby.says([PodEvent::Removed(pod("a").into())]).await;
    assert!(standby.feed.shared.cache.lock().pods.is_empty());
    assert_eq!(standby.feed.shared.cache.lock().unannotated, 0);
}

#[tokio::test(start_paused = true)]
async fn a_running_sidecar_is_removed_after_a_while() {
    let standby = Standby::start(MAX_PODS);
    let mut beside = Pod { phase: Phase::Running, ..pod("beside") };
    if let Some(RoleRequest { target: Target::Init { sidecar, .. }, .. }) = &mut beside.role_request {
        *sidecar = true;
    }

    standby.lists(&["a"]).await;
    let mut events = standby.feed.events();
    hear(&mut events).await;
    standby.says([PodEvent::Applied(beside.into())]).await;
    assert_eq!(hear(&mut events).await, ["seen beside"]);

    sleep(SIDECAR_WAITS + SIDECAR_SWEEP_INTERVAL).await;
    assert_eq!(hear(&mut events).await, ["left beside"]);
    assert_eq!(standby.feed.shared.cache.lock().pods.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn pods_that_did_not_fit_are_listed_again() {
    let standby = Standby::start(2);
    standby.lists(&["a", "b", "c", "d"]).await;
    standby.says((0..9).map(|n| PodEvent::Applied(stranger(&format!("other-{n}")).into()))).await;
    assert_eq!(standby.feed.shared.cache.lock().pods.len(), 4, "other pods crowd out no annotated pod");

    let mut events = standby.feed.events();
    let heard = hear(&mut events).await;
    assert!(!heard.contains(&"synced".to_owned()), "{heard:?}");

    // The watch was restarted, and its list is passed on.
    let relist = &standby.watches[1];
    for event in
        [PodEvent::Restarted, PodEvent::Applied(pod("c").into()), PodEvent::Applied(pod("d").into()), PodEvent::Synced]
    {
        relist.send(event).await.unwrap();
    }

    assert_eq!(hear(&mut events).await, ["restarted", "seen c", "seen d", "synced"]);
}

fn waits_since(name: &str, since: Option<Timestamp>, sidecar: bool) -> Pod {
    let mut waiting = pod(name);
    if let Some(Target::Init { sidecar: is_one, status, .. }) =
        waiting.role_request.as_mut().map(|role_request| &mut role_request.target)
    {
        *is_one = sidecar;
        status.state = ContainerState::Running { id: Some(name.into()), since };
    }

    waiting
}

// Operators look at this first. Without a leader, only the watch knows it.
#[tokio::test(start_paused = true)]
async fn waiting_pods_are_counted_without_a_leader() {
    let standby = Standby::start(MAX_PODS);
    assert_eq!(standby.feed.waiting_counts(), WaitingCounts::default());

    let mut spoilt = pod("spoilt");
    spoilt.role_request.as_mut().unwrap().role = None;

    let mut not_yet = pod("not-yet");
    not_yet.ips.clear();

    let [late, early, unknown] = [("late", Some(9_000)), ("early", Some(4_000)), ("unknown", None)]
        .map(|(name, since)| waits_since(name, since.map(Timestamp), false));
    let sidecar = waits_since("sidecar", Some(Timestamp(1_000)), true);
    standby.says([PodEvent::Restarted]).await;

    let all = [late, early, unknown, sidecar, spoilt, not_yet, stranger("stranger")];
    standby.says(all.map(|pod| PodEvent::Applied(pod.into()))).await;

    let counts = |waiting, oldest| WaitingCounts { waiting, oldest: Some(Timestamp(oldest)), refused: 1 };
    assert_eq!(standby.feed.waiting_counts(), counts(3, 4_000), "also while the list is not complete");

    standby.says([PodEvent::Synced, PodEvent::Removed(pod("early").into())]).await;
    assert_eq!(standby.feed.waiting_counts(), counts(2, 9_000));
}

#[tokio::test(start_paused = true)]
async fn pod_waits_on_after_its_init_container_has_timed_out() {
    use domain::pod::{ContainerState, Target, Termination};

    let standby = Standby::start(MAX_PODS);
    let end = |exit_code| Termination { id: None, exit_code, at: Some(Timestamp(304_000)), message: None };
    let running = |since| ContainerState::Running { id: Some("containerd://a".into()), since: Some(Timestamp(since)) };

    for (state, last, oldest) in [
        (running(4_000), None, Some(4_000)),
        (ContainerState::Terminated(end(3)), None, Some(4_000)),
        (ContainerState::Waiting, Some(end(3)), Some(4_000)),
        (running(320_000), Some(end(3)), Some(4_000)),
        // It has got its push, and cannot read a secret.
        (ContainerState::Waiting, Some(end(10)), None),
        (running(340_000), Some(end(10)), Some(340_000)),
    ] {
        let mut pod = pod("web");
        let Target::Init { status, .. } = &mut pod.role_request.as_mut().unwrap().target else { unreachable!() };
        (status.state, status.last) = (state, last);

        standby.says([PodEvent::Applied(pod.into())]).await;
        assert_eq!(standby.feed.waiting_counts().oldest, oldest.map(Timestamp));
    }
}

// A metrics page with 10,000 pending pods must be ready in 5 ms. The limit here allows for a debug build on a busy
// machine.
#[tokio::test(start_paused = true)]
async fn ten_thousand_waiting_pods_are_counted_fast() {
    let standby = Standby::start(MAX_PODS);
    let waiting = waits_since("pod", Some(Timestamp(1_000)), false);
    let pods = (0..10_000).map(|n| {
        let mut pod = waiting.clone();
        pod.reference.uid = format!("uid-{n}").as_str().into();
        PodEvent::Applied(pod.into())
    });
    standby.says(pods).await;

    let counts = (0..10).map(|_| {
        let start = std::time::Instant::now();
        assert_eq!(standby.feed.waiting_counts().waiting, 10_000);
        start.elapsed()
    });
    assert!(counts.min().unwrap() < Duration::from_millis(20));
}

#[tokio::test(start_paused = true)]
async fn reads_pass_through() {
    let standby = Standby::start(MAX_PODS);
    assert_eq!(&*standby.feed.read("team", "a").await.unwrap().unwrap().reference.name, "a");
    assert!(standby.feed.read("team", "down").await.is_err());
}

#[tokio::test(start_paused = true)]
async fn health_does_not_depend_on_a_leader() {
    let lines = vec![fake_api::line("ADDED", &fake_api::pod("team", "a", "1")), fake_api::bookmark("2", true)];
    let api = fake_api::FakeApi::new([], fake_api::Answer::Lines(lines, fake_api::StreamEnd::Hang));
    let (feed, watch) = StandbyFeed::new(
        Feed::new(api.client(), super::super::watch::NamespaceFilter::One("team".into())),
        tokio::sync::watch::Sender::default().subscribe(),
    );
    tokio::spawn(watch.run(CancellationToken::new()));

    sleep(Duration::from_secs(1)).await;
    assert!(feed.health().fresh());
    assert_eq!(feed.shared.cache.lock().pods.len(), 1);
}
