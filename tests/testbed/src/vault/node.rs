//! One node of a [`VaultCluster`](super::VaultCluster).

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::{ROOT_TOKEN, START_LIMIT, STOP_GRACE, VaultApi};
use crate::process::Server;

/// A frozen node never answers.
const PROBE_LIMIT: Duration = Duration::from_secs(1);

pub struct VaultNode {
    /// It reaches this node directly.
    pub api: VaultApi,
    directory: PathBuf,
    process: Mutex<Option<Server>>,
}

impl VaultNode {
    /// Writes the configuration. As in HashiCorp's chart, `api_addr` is the node's own address, and the times of Raft are
    /// the defaults.
    pub(super) fn new(directory: PathBuf, address: SocketAddr, tls: &(PathBuf, PathBuf), cas: &str) -> Result<Self> {
        let (certificate, key) = tls;
        let url = format!("https://{address}");
        let config = json!({
            "api_addr": url,
            "cluster_addr": format!("https://{}:{}", address.ip(), address.port() + 1),
            "listener": [{"tcp": {"address": address, "tls_cert_file": certificate, "tls_key_file": key}}],
            "storage": {"raft": {"path": directory, "node_id": address}},
            "disable_mlock": true,
        });

        fs::create_dir(&directory)?;
        fs::write(directory.join("vault.json"), config.to_string())?;
        Ok(Self { api: VaultApi::new(&url, ROOT_TOKEN, Some(cas))?, directory, process: Mutex::new(None) })
    }

    /// The node is sealed afterwards. Another program than before upgrades it.
    pub async fn start(&self, program: &Path) -> Result<()> {
        let mut slot = self.process.lock().await;
        ensure!(slot.is_none(), "the node is already running");
        let arguments = ["server".to_owned(), format!("-config={}", self.directory.join("vault.json").display())];
        let process = slot.insert(Server::spawn("vault", program, &arguments, &self.directory)?);
        process.wait_until("listener", START_LIMIT, || async { self.version().await.map(drop) }).await
    }

    pub async fn version(&self) -> Result<String> {
        Ok(self.api.call(Method::GET, "sys/seal-status", None, None).await?["version"].to_string())
    }

    /// Sends SIGTERM, as the deletion of its pod does.
    pub async fn stop(&self) {
        if let Some(mut process) = self.process.lock().await.take() {
            process.stop(STOP_GRACE).await;
        }
    }

    pub async fn kill(&self) {
        if let Some(mut process) = self.process.lock().await.take() {
            process.kill().await;
        }
    }

    /// The kernel still accepts connections, but the node answers nothing.
    pub async fn freeze(&self) -> Result<()> {
        self.process.lock().await.as_mut().context("the node is stopped")?.pause().await
    }

    pub async fn resume(&self) -> Result<()> {
        self.signal(Signal::CONT).await
    }

    pub(super) async fn signal(&self, signal: Signal) -> Result<()> {
        self.process.lock().await.as_ref().context("the node is stopped")?.signal(signal)
    }

    pub(super) async fn is_active(&self) -> bool {
        matches!(timeout(PROBE_LIMIT, self.api.call(Method::GET, "sys/health", None, None)).await, Ok(Ok(_)))
    }

    /// Whether it commits a write, or forwards it to a node that does.
    pub(super) async fn serves(&self) -> bool {
        matches!(timeout(PROBE_LIMIT, self.api.write("cubbyhole/probe", &json!({"a": "b"}))).await, Ok(Ok(_)))
    }
}
