//! A controller that runs as a local process, and its HTTP endpoints. Each suite writes its own configuration.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Result;
use reqwest::Client;

use crate::process::Process;

pub struct LocalController {
    pub process: Process,
    pub http: Client,
    /// `https` if `prometheus.tls` is set.
    pub metrics_scheme: &'static str,
    pub metrics_address: SocketAddr,
    pub health_address: SocketAddr,
}

impl LocalController {
    pub async fn wait_until_ready(&mut self, limit: Duration) -> Result<()> {
        let (http, url) = (&self.http, format!("http://{}/readyz", self.health_address));
        let is_ready = async || http.get(&url).send().await.is_ok_and(|answer| answer.status().is_success());
        self.process.wait_until("ready controller", limit, is_ready).await
    }

    /// The status and the body of a health endpoint.
    pub async fn health(&self, endpoint: &str) -> Result<(u16, String)> {
        let answer = self.http.get(format!("http://{}/{endpoint}", self.health_address)).send().await?;
        Ok((answer.status().as_u16(), answer.text().await?))
    }

    pub async fn metrics(&self) -> Result<String> {
        let url = format!("{}://{}/metrics", self.metrics_scheme, self.metrics_address);
        Ok(self.http.get(url).send().await?.error_for_status()?.text().await?)
    }
}
