//! Builds all parts of the controller, connects them, and defines the order of startup and shutdown.
//!
//! At startup, the pod watch, Vault, the HTTP endpoints and Raft start at the same time. Nothing is claimed before this
//! replica leads and the checks of Vault pass. `shutdown` has the order after SIGTERM.

mod bindings;
mod control_socket;
mod deliveries;
mod error;
mod identity;
mod monitoring;
pub mod peers;
mod raft_node;
mod shutdown;

use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use self::deliveries::{Deliveries, authentication, delivery_failure};
pub use self::error::Error;
use self::monitoring::sampling::measure_storage;
use self::monitoring::state::{ReplicaState, Startup};
use self::monitoring::token_check;
use self::peers::gossip;
use self::peers::missing_identity::MissingIdentity;
use self::peers::other_clusters::OtherClusters;
use self::raft_node::Node;
use crate::commands::explain::{Explainer, RecentEvents, RememberingRecorder};
use crate::http;
use crate::metrics::Metrics;
use crate::tasks::Tasks;
use config::Config;
use delivery::Ports;
use delivery::clock::{Clock, SystemClock};
use delivery::explain::Queries;
use kubernetes::client;
use kubernetes::events::KubeEventRecorder;
use kubernetes::not_injected::NotInjectedPods;
use kubernetes::standby::StandbyFeed;
use kubernetes::watch::Feed;
use util::clock::RandomSource;

/// Runs this replica until `stop`.
pub async fn run(config: Config, stop: CancellationToken) -> Result<(), Error> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock);
    let metrics = Arc::new(Metrics::new(clock.clone())?);
    let tasks = Tasks::default();

    let rules = match config.required_bindings()? {
        Some(files) => bindings::start(files, &config.vault.wrapping_ttl, &metrics, &tasks)?,
        None => bindings::without_files(&config),
    };
    let kube = client::connect().await?;
    let (rules, updates) = bindings::namespaces::add_to(rules, kube.clone()).await;
    tasks.spawn(updates);

    let (vault_service, issuer) = vault::Service::new(options::vault(&config)?, metrics.clone())?;
    let namespaces = options::namespaces(&config.kubernetes.watch_namespace);
    let not_injected = NotInjectedPods { client: kube.clone(), watched: namespaces.clone() };
    let (feed, watch) = StandbyFeed::new(Feed::new(kube.clone(), namespaces), rules.clone());
    let feed = Arc::new(feed);

    let instance = std::env::var("HOSTNAME").unwrap_or_else(|_| "kubernetes-vault".to_owned());
    let (recorder, event_writer) = KubeEventRecorder::new(kube.clone(), &instance, clock.clone());
    let state = Arc::new(ReplicaState {
        metrics: metrics.clone(),
        clock: clock.clone(),
        watch: feed.health(),
        feed: feed.clone(),
        events: recorder.counters(),
        raft: OnceLock::new(),
        startup: Startup::default(),
        cannot_verify_tokens: Mutex::new(token_check::at_start(&config)),
        cached_metrics: Mutex::default(),
    });

    http::start(&config, state.clone(), &issuer, &metrics, &clock, &tasks).await.map_err(Error::MetricsTls)?;
    tasks.spawn_graceful(|stop| event_writer.run(stop));
    let watch_task = tasks.spawn_graceful(|stop| watch.run(stop));
    tasks.spawn(monitoring::count_discovered_nodes(kube.clone(), config.clone(), metrics.clone()));
    tasks.spawn(token_check::run(kube.clone(), state.clone()));
    let mut vault_task = tasks.spawn_graceful(|stop| vault_service.run(stop));

    let raft_stop = CancellationToken::new();
    let volume = raft_node::volume(&config);
    let starting = async {
        let peers = peers::discover(&config, kube.clone(), &volume, &tasks).await.map_err(Error::Peers)?;
        let identity = identity::Deps {
            config: &config,
            vault: issuer.clone(),
            metrics: metrics.clone(),
            clock: clock.clone(),
            startup: &state.startup,
            tasks: &tasks,
        };

        let node = raft_node::start(&config, peers, &volume, identity, raft_stop.clone()).await?;
        let authentication =
            authentication::start(&config, node.certificate.clone(), issuer.clone(), &kube, &metrics, &tasks).await?;
        Ok((node, authentication))
    };

    let started = tokio::select! {
        () = stop.cancelled() => None,
        ended = &mut vault_task => Some(Err(vault_ended(ended))),
        started = starting => Some(started),
        never = control_socket::answer_while_starting(&config, &state, &issuer) => never,
    };

    let ended = match started {
        None => Ok(()),
        Some(Err(error)) => Err(error),
        Some(Ok((node, authentication))) => {
            state.raft.get_or_init(|| node.handle.clone());

            let recent_events = Arc::<RecentEvents>::default();
            let ports = Ports {
                feed,
                rules,
                issuer: Arc::new(issuer.clone()),
                pod_client: authentication.pod_client.clone(),
                ledger: Arc::new(node.handle.ledger.clone()),
                recorder: Arc::new(RememberingRecorder { inner: recorder, log: recent_events.clone() }),
                metrics: metrics.clone(),
                clock,
                random: RandomSource::system(),
            };

            let explainer = Explainer {
                handle: node.handle.clone(),
                feed: ports.feed.clone(),
                watch: state.watch.clone(),
                vault: issuer,
                ca_writer: options::ca_writer(&config, &kube),
                kube,
                namespaces: config.kubernetes.watch_namespace.clone(),
                rules: ports.rules.clone(),
                queries: Queries::default(),
                calls: authentication.calls.clone(),
                reports: authentication.reports.clone(),
                recent_events,
                clock: ports.clock.clone(),
                accepts_calls: options::accepts_calls(&config),
                approle_mount: config.vault.approle_mount.clone(),
                certificate: node.certificate.clone(),
            };
            let queries = explainer.queries.clone();

            let other_clusters = OtherClusters::default();
            control_socket::start(&config, &node, explainer, state.clone(), other_clusters.clone(), &tasks).await;

            match node.identity.clone() {
                Some(identity) => gossip::start(&node, identity, metrics.clone(), other_clusters, &tasks),
                None => tasks.spawn(MissingIdentity::new(&config, &node, ports.recorder.clone(), &metrics).run()),
            }

            tracing::info!(version = env!("CARGO_PKG_VERSION"), "kubernetes-vault has started");
            tasks.spawn(measure_storage(config.raft_dir.clone(), metrics.clone()));

            let deliveries = Deliveries::new(ports, &config, metrics, queries, authentication, not_injected);
            deliver_until_stopped(&config, node, deliveries, (vault_task, watch_task), &stop, &raft_stop).await
        }
    };

    tasks.shut_down().await;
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
