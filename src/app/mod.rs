//! Builds all parts of the controller, connects them, and defines the order of startup and shutdown.
//!
//! At startup, the pod watch, Vault, the HTTP endpoints and Raft start at the same time. Nothing is claimed before this
//! replica leads and the checks of Vault pass. `shutdown` has the order after SIGTERM.

mod announcements;
mod authentication;
mod bind;
mod bindings;
pub(crate) mod ca_configmap;
mod control;
mod deliveries;
mod error;
mod explain;
mod gossip;
pub(crate) mod identity;
pub(crate) mod metrics_tls;
mod missing_identity;
mod namespaces;
mod node;
mod other_clusters;
mod pages;
pub mod peers;
mod reload;
mod replica_pages;
mod sampling;
pub(crate) mod settings;
mod shutdown;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::announcements::{AnnouncementLog, RecordingAnnouncer};
use self::deliveries::{Deliveries, delivery_failure};
pub use self::error::Error;
use self::explain::Explainer;
use self::missing_identity::MissingIdentity;
use self::node::Node;
use self::other_clusters::OtherClusters;
use self::pages::VaultMeter;
use self::replica_pages::{ReplicaPages, StartWaits};
use crate::control::Socket;
use crate::metrics::Metrics;
use config::Config;
use delivery::Ports;
use delivery::ports::EventRecorder;
use kubernetes::client;
use kubernetes::events::KubeEventRecorder;
use kubernetes::standby::StandbyFeed;
use kubernetes::watch::Feed;
use util::clock::{Clock, RandomSource, SystemClock};

/// For the last Events and the revocation of the token, after all pushes have ended.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs this replica until `stop`.
pub async fn run(config: Config, stop: CancellationToken) -> Result<(), Error> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    let metrics = Arc::new(Metrics::new(clock.clone())?);
    let background = CancellationToken::new();
    let tasks = TaskTracker::new();
    let rules = bindings::start(config.bindings.as_ref(), &config.vault.wrapping_ttl, &metrics, &tasks, &background)?;
    let kube = client::connect().await?;
    let (rules, updates) = namespaces::add_to(rules, kube.clone()).await;
    tasks.spawn(background.clone().run_until_cancelled_owned(updates));
    let meter = Arc::new(VaultMeter(metrics.clone()));
    let (vault_service, issuer) = vault::Service::new(settings::vault_options(&config), meter)?;
    let namespaces = settings::namespaces(&config.kubernetes.watch_namespace);
    let (feed, watch) = StandbyFeed::new(Feed::new(kube.clone(), namespaces), rules.clone());
    let feed = Arc::new(feed);
    let instance = std::env::var("HOSTNAME").unwrap_or_else(|_| "kubernetes-vault".to_owned());
    let (recorder, event_writer) = KubeEventRecorder::new(kube.clone(), &instance, clock.clone());
    let pages = Arc::new(ReplicaPages {
        metrics: metrics.clone(),
        clock: clock.clone(),
        watch: feed.health(),
        feed: feed.clone(),
        events: recorder.counters(),
        raft: OnceLock::new(),
        waits: StartWaits::default(),
        last: Mutex::default(),
    });

    pages::serve_pages(&config, &pages, (&issuer, &clock), &tasks, &background).await?;
    tasks.spawn(event_writer.run(background.clone()));
    let watch_task = tasks.spawn(watch.run(background.clone()));
    tasks.spawn(pages::count_discovered_nodes(kube.clone(), config.clone(), metrics.clone()));
    let mut vault_task = tasks.spawn(vault_service.run(background.clone()));

    let raft_stop = CancellationToken::new();
    let mounts = node::mounts(&config);
    let starting = async {
        let watches = |watcher: kubernetes::peers::PeerWatcher| {
            tasks.spawn(watcher.run(background.clone()));
        };
        let deps = node::deps(&config, kube.clone(), watches, &mounts).await?;
        let identity = identity::Deps {
            config: &config,
            vault: issuer.clone(),
            metrics: metrics.clone(),
            clock: clock.clone(),
            waits: &pages.waits,
            tasks: &tasks,
            stop: background.clone(),
        };
        node::start(&config, deps, &mounts, identity, raft_stop.clone()).await
    };
    let started = tokio::select! {
        () = stop.cancelled() => None,
        ended = &mut vault_task => Some(Err(vault_ended(ended))),
        started = starting => Some(started),
    };
    let ended = match started {
        None => Ok(()),
        Some(Err(error)) => Err(error),
        Some(Ok(node)) => {
            pages.raft.get_or_init(|| node.handle.clone());
            let memory = Arc::<AnnouncementLog>::default();
            let authentication =
                authentication::start(&config, node.certificate.clone(), &kube, &metrics, (&tasks, &background))
                    .await?;
            let ports = Ports {
                feed,
                rules,
                issuer: Arc::new(issuer.clone()),
                pod_client: authentication.pod_client.clone(),
                ledger: Arc::new(node.handle.ledger.clone()),
                recorder: Arc::new(RecordingAnnouncer { inner: recorder, memory: memory.clone() }),
                metrics: metrics.clone(),
                clock,
                random: RandomSource::system(),
            };
            let recorder = ports.recorder.clone();
            let explainer = Explainer::of(&config, &node, &ports, pages.watch.clone(), issuer, kube, memory);
            let deliveries =
                Deliveries::new(ports, config.limits, metrics.clone(), explainer.queries(), authentication);
            let raft_dir = node.raft_dir.clone();
            start_control_and_gossip(&config, &node, explainer, recorder, &pages, &tasks, &background).await;
            tracing::info!(version = env!("CARGO_PKG_VERSION"), "kubernetes-vault has started");
            tasks.spawn(sampling::measure_storage(raft_dir, metrics.clone(), background.clone()));
            deliver_until_stopped(&config, node, deliveries, (vault_task, watch_task), &stop, &raft_stop).await
        }
    };
    background.cancel();
    tasks.close();
    if timeout(SHUTDOWN_TIMEOUT, tasks.wait()).await.is_err() {
        tracing::warn!("stopped without waiting for all background tasks");
    }
    ended
}

/// Delivers while this replica leads, until `stop` or a failure; then shuts down.
async fn deliver_until_stopped(
    config: &Config,
    mut node: Node,
    mut deliveries: Deliveries,
    (mut vault, mut watch): (JoinHandle<Result<(), vault::FatalError>>, JoinHandle<()>),
    stop: &CancellationToken,
    raft_stop: &CancellationToken,
) -> Result<(), Error> {
    let ended = loop {
        tokio::select! {
            () = stop.cancelled() => break Ok(()),
            ended = &mut vault => break Err(vault_ended(ended)),
            _ = &mut watch => break Err(Error::Ended("watch on pods")),
            died = delivery_failure(&mut deliveries.tasks) => break Err(died),
            ended = &mut node.task => return Err(match ended {
                Ok(Err(error)) => error.into(),
                Ok(Ok(())) | Err(_) => Error::Ended("replicated ledger"),
            }),
            Some(leadership) = node.leaderships.recv() => deliveries.begin(leadership),
        }
    };
    shutdown::shut_down(config, node, deliveries, raft_stop).await;
    ended
}

fn vault_ended(ended: Result<Result<(), vault::FatalError>, tokio::task::JoinError>) -> Error {
    match ended {
        Ok(Err(fatal)) => fatal.into(),
        Ok(Ok(())) | Err(_) => Error::Ended("connection to Vault"),
    }
}

/// Starts the control socket and gossip. Without an identity for peers, starts a warning instead of gossip.
async fn start_control_and_gossip(
    config: &Config,
    node: &Node,
    explainer: Explainer,
    recorder: Arc<dyn EventRecorder>,
    pages: &Arc<ReplicaPages>,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) {
    let other_clusters = OtherClusters::default();
    let replica = Arc::new(control::Replica::of(config, node, &other_clusters, explainer, pages.clone()));
    tasks.spawn(stop.clone().run_until_cancelled_owned(replica.clone().answer_followers()));
    match Socket::bind(&config.raft_dir).await {
        Ok(socket) => {
            tasks.spawn(socket.serve(replica, stop.clone()));
        }
        Err(error) => {
            tracing::warn!("there is no control socket, so `status`, `explain` and `recover` do not work: {error}");
        }
    }
    let metrics = &pages.metrics;
    if let Some(identity) = node.identity.clone() {
        let deps = gossip::Deps::of(node, identity, metrics, &other_clusters);
        tasks.spawn(gossip::run(deps, stop.clone()));
    } else {
        let (missing_identity, stop) = (MissingIdentity::of(config, node, recorder, metrics), stop.clone());
        tasks.spawn(async move { stop.run_until_cancelled(missing_identity.run()).await });
    }
}
