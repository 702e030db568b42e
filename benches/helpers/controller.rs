//! Runs one controller as a process.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use support::controller::LocalController;
use support::process::{LIMIT, Process};
use tokio::process::Command;

use crate::helpers::rig::Rig;
use crate::helpers::{cpu, distance};

/// Ports for metrics and health, two per controller.
static PORT: AtomicU16 = AtomicU16::new(9_100);

#[derive(Clone, Default)]
pub(crate) struct Settings {
    /// The directory of its ledger; a new one unless set.
    pub(crate) raft_dir: Option<PathBuf>,
    /// All replicas; empty for a single controller.
    pub(crate) peers: Vec<String>,
    /// TLS for the metrics; unencrypted unless set.
    pub(crate) metrics_tls: Option<MetricsTls>,
    /// `raft.electionMax`. The other times keep their ratio to it.
    pub(crate) lease_ms: Option<u16>,
    /// The file with its bindings.
    pub(crate) bindings: Option<PathBuf>,
    /// It reaches the API server through a relay with this delay.
    pub(crate) api_round_trip: Option<Duration>,
    /// Another version of the controller.
    pub(crate) program: Option<PathBuf>,
    /// Sections of the configuration, which replace those of the same name.
    pub(crate) sections: Vec<(&'static str, Value)>,
}

#[derive(Clone)]
pub(crate) struct MetricsTls {
    pub(crate) section: Value,
    /// A client that may read the page.
    pub(crate) scraper: reqwest::Client,
}

pub(crate) struct Controller {
    pub(crate) local: LocalController,
    pub(crate) started: Instant,
}

impl Controller {
    /// Starts a controller that watches `namespaces`. The audit log has its requests under `user`.
    pub(crate) async fn start(rig: &Rig, user: &str, namespaces: &str) -> Result<Self> {
        Self::start_with(rig, user.to_owned(), namespaces, Settings::default()).await
    }

    pub(crate) async fn start_with(rig: &Rig, user: String, namespaces: &str, settings: Settings) -> Result<Self> {
        let kubeconfig = rig.bed.control_plane().kubeconfig_for(&user)?;
        if let Some(round_trip) = settings.api_round_trip {
            let server = rig.bed.control_plane().url().trim_start_matches("https://").to_owned();
            let relay = distance::relay(server.parse()?, round_trip).await?;
            std::fs::write(&kubeconfig, std::fs::read_to_string(&kubeconfig)?.replace(&server, &relay.to_string()))?;
        }

        let port = PORT.fetch_add(2, Ordering::Relaxed);
        let [metrics, health] = [port, port + 1].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let plain = || reqwest::Client::builder().no_proxy().tls_certs_only(Vec::new()).build();
        let (scheme, tls, http) = match settings.metrics_tls {
            Some(MetricsTls { section, scraper }) => ("https", section, scraper),
            None => ("http", Value::Null, plain()?),
        };

        // JSON is valid YAML.
        let raft_dir = settings.raft_dir.unwrap_or_else(|| rig.bed.directory().join(format!("{user}.raft")));
        let part = |divisor: u16| settings.lease_ms.map(|lease| format!("{}ms", lease / divisor));
        let raft =
            json!({"peers": settings.peers, "heartbeat": part(5), "electionMin": part(2), "electionMax": part(1)});
        let mut config = json!({
            "raftDir": raft_dir, "raft": raft,
            "vault": {"addr": rig.bed.vault()?.address(), "token": rig.token},
            "acceptRisks": "any-pod-gets-any-approle",
            "kubernetes": {"watchNamespace": namespaces, "serviceNamespace": "default", "service": "kubernetes"},
            "prometheus": {"address": metrics, "tls": tls}, "health": {"address": health},
        });

        if let Some(path) = settings.bindings {
            config["bindings"] = json!({"path": path});
        }

        for (name, section) in settings.sections {
            config[name] = section;
        }

        let path = rig.bed.directory().join(format!("{user}.yml"));
        std::fs::write(&path, config.to_string())?;

        let mut command = Command::new(settings.program.as_ref().unwrap_or(&rig.controller));
        command.arg("--config").arg(&path).env("KUBECONFIG", kubeconfig);

        let started = Instant::now();
        let process = Process::start(command)?;
        let local =
            LocalController { process, http, metrics_scheme: scheme, metrics_address: metrics, health_address: health };
        Ok(Self { local, started })
    }

    pub(crate) async fn wait_until_ready(&mut self) -> Result<()> {
        self.local.wait_until_ready(LIMIT).await
    }

    /// The sum of a metric's series whose line contains `label`.
    pub(crate) async fn metric(&self, name: &str, label: &str) -> Result<f64> {
        let page = self.local.metrics().await?;
        let is_of = |line: &str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' ']));
        let lines = page.lines().filter(|line| is_of(line) && line.contains(label));
        Ok(lines.filter_map(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok()).sum())
    }

    /// CPU time so far, user and system.
    pub(crate) fn cpu_ms(&self) -> Result<f64> {
        Ok(cpu::process(self.local.process.id()?)?.1)
    }

    pub(crate) fn rss_kib(&self) -> Result<f64> {
        rss_kib(self.local.process.id()?)
    }

    pub(crate) async fn stop(mut self) -> Result<()> {
        self.local.process.kill().await
    }
}

/// The resident memory of a process.
pub(crate) fn rss_kib(pid: u32) -> Result<f64> {
    status_kib(pid, "VmRSS:")
}

/// The most resident memory that a process has had.
pub(crate) fn peak_kib(pid: u32) -> Result<f64> {
    status_kib(pid, "VmHWM:")
}

fn status_kib(pid: u32, field: &str) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kib = line.and_then(|line| line.split_whitespace().next());
    kib.and_then(|kib| kib.parse().ok()).with_context(|| format!("process {pid} has no {field}"))
}
