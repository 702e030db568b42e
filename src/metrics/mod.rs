//! All metrics of the controller. Those of the watcher are in `crates/commands/watcher`.
//!
//! To add one, add a field to the file of its subject (`delivery.rs`, `cluster.rs`, ...) and register it in `new`
//! there; then update docs/metrics.md, which is generated from the descriptions. Every label must have a bounded number
//! of values, so that a scrape stays small.

mod bindings;
mod cluster;
mod delivery;
mod kubernetes;
mod process;
mod reports;
mod roles;
#[cfg(test)]
mod tests;
mod tls;
mod vault;

use std::collections::BTreeMap;
use std::sync::Arc;

use metric_catalogue::{Description, Registrar, whole};
use parking_lot::Mutex;
use prometheus::{Encoder, Registry, TextEncoder};

use self::bindings::BindingMetrics;
use self::cluster::ClusterMetrics;
use self::delivery::DeliveryMetrics;
use self::kubernetes::KubernetesMetrics;
use self::process::ProcessMetrics;
use self::reports::ReportMetrics;
use self::tls::TlsMetrics;
use self::vault::VaultMetrics;
use ::delivery::clock::Clock;

pub use self::cluster::{MAX_PEERS, RaftSample};
pub use self::delivery::Waiting;
pub use self::kubernetes::{EventsSample, WatchSample};
pub use self::process::StorageSpace;
pub use self::tls::TlsUse;

/// The initial buffer: the metrics of three replicas with a dozen roles.
const USUAL_BYTES: usize = 24 << 10;

pub struct Metrics {
    clock: Arc<dyn Clock>,
    registry: Registry,
    described: Vec<Description>,
    delivery: DeliveryMetrics,
    bindings: BindingMetrics,
    vault: VaultMetrics,
    cluster: ClusterMetrics,
    kubernetes: KubernetesMetrics,
    reports: ReportMetrics,
    tls: TlsMetrics,
    process: ProcessMetrics,
    /// Only one scrape is encoded at a time, because the sampled values belong to it.
    encoding: Mutex<()>,
}

/// Values that are read from other modules for each scrape.
#[derive(Clone, Debug, Default)]
pub struct Sample {
    pub waiting: Waiting,
    /// `None` while this replica is in no cluster.
    pub raft: Option<RaftSample>,
    /// Rejected handshakes and frames of peers since the start, by cause.
    pub refused: Vec<(&'static str, u64)>,
    /// Handshakes rejected because of another secret, by peer.
    pub other_secrets: BTreeMap<String, u64>,
    pub watch: WatchSample,
    pub events: EventsSample,
    pub ready: bool,
}

impl Metrics {
    /// # Errors
    /// Two metrics have the same name, which is a bug.
    pub fn new(clock: Arc<dyn Clock>) -> prometheus::Result<Self> {
        let mut metrics = Registrar::default();
        let delivery = DeliveryMetrics::new(&mut metrics)?;
        let bindings = BindingMetrics::new(&mut metrics)?;
        let vault = VaultMetrics::new(&mut metrics)?;
        let cluster = ClusterMetrics::new(&mut metrics)?;
        let kubernetes = KubernetesMetrics::new(&mut metrics)?;
        let reports = ReportMetrics::new(&mut metrics)?;

        let tls = TlsMetrics::new(&mut metrics)?;
        let process = ProcessMetrics::new(&mut metrics)?;
        let (registry, described) = metrics.finish();
        let encoding = Mutex::new(());
        Ok(Self {
            clock,
            registry,
            described,
            delivery,
            bindings,
            vault,
            cluster,
            kubernetes,
            reports,
            tls,
            process,
            encoding,
        })
    }

    /// The descriptions of all metrics, by section.
    pub fn descriptions(&self) -> &[Description] {
        &self.described
    }

    /// The content of `/metrics`.
    pub fn encode(&self, sampled: &Sample) -> Vec<u8> {
        let _one_at_a_time = self.encoding.lock();
        self.delivery.observe(&sampled.waiting);
        self.cluster.observe(sampled);
        self.kubernetes.observe(&sampled.watch, &sampled.events);
        self.reports.observe();
        self.process.observe(sampled.ready);

        let mut body = Vec::with_capacity(USUAL_BYTES);
        if let Err(error) = TextEncoder::new().encode(&self.registry.gather(), &mut body) {
            tracing::error!(%error, "metrics could not be written");
        }

        body
    }

    fn now_seconds(&self) -> i64 {
        whole(self.clock.now().0 / 1_000)
    }
}
