//! Metrics of the process: version, readiness and storage space.

use metric_catalogue::{Label, OptionalGauge, Registrar, Section, Values, metric, whole};
use prometheus::{IntGauge, IntGaugeVec};

use super::Metrics;

const BUILD: &[Label] = &[
    Label { name: "version", values: Values::Open("the controller's version") },
    Label { name: "commit", values: Values::Open("the commit of the build, or `unknown`") },
];

/// The storage space of `raftDir`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StorageSpace {
    /// Bytes in `raftDir`.
    pub used: u64,
    /// Bytes that this process can still write to the file system.
    pub free: u64,
}

pub(super) struct ProcessMetrics {
    ready: IntGauge,
    used: OptionalGauge,
    free: OptionalGauge,
    info: IntGaugeVec,
}

impl ProcessMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Process);
        let made = Self {
            ready: metrics.gauge(metric("ready", "1 while /readyz returns 200."))?,
            used: metrics.optional_gauge(metric("storage_used_bytes", "Size of raftDir."))?,
            free: metrics.optional_gauge(metric("storage_free_bytes", "Free space on the file system of raftDir."))?,
            info: metrics.gauges(metric("build_info", "Always 1. The labels identify the build.").by(BUILD))?,
        };

        #[cfg(target_os = "linux")]
        metrics.external(prometheus::process_collector::ProcessCollector::for_self())?;

        let commit = option_env!("KUBERNETES_VAULT_COMMIT").unwrap_or("unknown");
        made.info.with_label_values(&[env!("CARGO_PKG_VERSION"), commit]).set(1);
        Ok(made)
    }

    pub(super) fn observe(&self, ready: bool) {
        self.ready.set(ready.into());
    }
}

impl Metrics {
    /// `None` if the system does not report it.
    pub fn set_storage_space(&self, space: Option<StorageSpace>) {
        self.process.used.set(space.map(|space| whole(space.used)));
        self.process.free.set(space.map(|space| whole(space.free)));
    }
}
