//! The command `watch`: keeps the verdicts of `secrets` up to date, and refreshes sidecars that have an older version.
//!
//! One task runs all loops, which share `State`. They never hold it while they wait.
//!
//! | module | job |
//! |---|---|
//! | `flags.rs` | the command line |
//! | `pods.rs`, `logs.rs`, `vault.rs` | the loops that bring facts |
//! | `refresh.rs` | the loop that patches pods |
//! | `selector.rs`, `rollouts.rs` | which pods that loop may patch, and which of a workload come first |
//! | `wakeup.rs` | when a loop makes its next pass |
//! | `cluster_ca.rs` | the loop that follows a new CA of the cluster |
//! | `state.rs`, `entry.rs` | what is known of all pods and of one, and what is due for it |
//! | `vault_schedule.rs`, `patches.rs` | when Vault is asked for a path, and when a pod is patched again |
//! | `snapshot.rs` | what the metrics and the probes show |
//! | `metrics.rs`, `serve.rs` | the metrics, and their server |
//!
//! Must never happen: a pod counts as current while the watcher cannot see its namespace or Vault.

mod cluster_ca;
mod entry;
mod flags;
mod logs;
mod metrics;
mod patches;
mod pods;
mod refresh;
mod rollouts;
mod selector;
mod serve;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;
mod vault;
mod vault_schedule;
mod wakeup;

use std::cell::RefCell;
use std::time::Duration;

use api_clients::clock::now_seconds;
use api_clients::cluster::Cluster;
use api_clients::kubeconfig;
use futures::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use util::output::{EXIT_FAILURE, EXIT_USAGE};
pub use verdicts::{Name, State as PodState};

pub use self::flags::{AFTER_HELP, Flags};
pub use self::metrics::WatcherMetrics;
pub use self::patches::Outcome;
use self::selector::Selector;
pub use self::serve::run;
pub use self::snapshot::{Snapshot, Workload};
use self::state::State;
use self::vault::Session;

const USER_AGENT: &str = concat!("kubernetes-vault-watcher/", env!("CARGO_PKG_VERSION"));

/// Each loop looks this often for work that is due, unless another one wakes it.
const TICK: Duration = Duration::from_millis(200);

/// A snapshot visits each pod, and no Prometheus scrapes more often.
const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(1);

/// The first pause after a failure of the API server or Vault. It doubles up to the second one.
const RETRY_MIN: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);

/// Why the watcher does not start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot listen on {0}. Choose another address with --listen. The cause")]
    Listen(config::ListenAddr, #[source] std::io::Error),
    #[error("cannot register the metrics")]
    Metrics(#[from] prometheus::Error),
    #[error("{0} is not a valid label selector: {1}")]
    Selector(&'static str, String),
    #[error("the watcher needs a login to Vault. Pass --vault-role, or set VAULT_TOKEN")]
    NoLogin,
    #[error(transparent)]
    Client(#[from] api_clients::error::Error),
}

impl Error {
    pub fn exit_code(&self) -> u8 {
        if matches!(self, Self::Listen(..) | Self::Metrics(_)) { EXIT_FAILURE } else { EXIT_USAGE }
    }
}

/// Runs until its future is dropped.
async fn follow(flags: &Flags, snapshots: watch::Sender<Snapshot>) -> Result<!, Error> {
    let session = Session::new(flags).await?;
    let cas = cluster_ca::read();
    let client = kubeconfig::client(&flags.kubeconfig, USER_AGENT).await?;

    let mut clusters = Vec::new();
    for scope in flags.scopes(client.default_namespace()) {
        clusters.push((Cluster::new(&client, scope.as_deref(), flags.selector.as_deref())?, scope));
    }

    // Only lists and watches depend on the namespace.
    let (cluster, _) = &clusters[0];
    for (flag, selector) in [("--selector", &flags.selector), ("--refresh-selector", &flags.refresh_selector)] {
        if let Some(selector) = selector
            && let Some(message) = cluster.selector_error(selector).await
        {
            return Err(Error::Selector(flag, message));
        }
    }

    let text = flags.refresh_selector.as_deref().unwrap_or_default();
    let refreshed = &Selector::parse(text).ok_or_else(|| Error::Selector("--refresh-selector", format!("{text:?}")))?;

    let scopes = clusters.iter().map(|(_, scope)| scope.clone());
    let state = &RefCell::new(State::new(scopes, session.no_answers(), flags.refresh_interval()));
    let pods =
        join_all(clusters.iter().map(|(cluster, scope)| pods::follow(cluster, scope.as_deref(), refreshed, state)));
    let all_clusters = Vec::from_iter(clusters.iter().map(|(cluster, _)| cluster));

    tokio::select! {
        _ = pods => unreachable!("there is a namespace, and its loop never ends"),
        never = logs::follow(cluster, state) => Ok(never),
        never = session.follow(state) => Ok(never),
        never = refresh::follow(cluster, state), if flags.refresh => Ok(never),
        never = cluster_ca::follow(cas, &flags.kubeconfig, &all_clusters) => Ok(never),
        never = judge(state) => Ok(never),
        never = publish(state, &snapshots) => Ok(never),
    }
}

async fn judge(state: &RefCell<State>) -> ! {
    let wakeup = state.borrow().judge_wakeup.clone();

    loop {
        state.borrow_mut().judge(Instant::now(), now_seconds());
        wakeup.pause().await;
    }
}

async fn publish(state: &RefCell<State>, snapshots: &watch::Sender<Snapshot>) -> ! {
    loop {
        snapshots.send_replace(Snapshot::of(&state.borrow(), Instant::now()));
        sleep(SNAPSHOT_INTERVAL).await;
    }
}
