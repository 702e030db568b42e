//! Runs the controller with a configuration as in the documentation of the Go version.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

use anyhow::Result;
use support::controller::LocalController;
use support::process::{Exited, LIMIT, Process};
use support::programs;
use tempfile::TempDir;
use testbed::poll_until;
use tokio::process::Command;

use crate::helpers::world::World;

/// With this variable, each file of the Go version works as it is.
pub(crate) const GO_RISKS: (&str, &str) = ("ACCEPT_RISKS", "any-pod-gets-any-approle,any-server-gets-the-token");

const METRICS_PORT: u16 = 9099;
const HEALTH_PORT: u16 = 9098;

#[derive(Clone)]
pub(crate) struct Settings {
    /// `vault.addr`.
    pub(crate) vault: String,
    pub(crate) token: String,
    /// More lines for the section `vault`, indented.
    pub(crate) vault_more: String,
    pub(crate) namespace: String,
    pub(crate) service: String,
    /// The credentials for the API server.
    pub(crate) kubeconfig: PathBuf,
}

impl Settings {
    pub(crate) fn good(world: &World, namespace: &str) -> Self {
        Self {
            vault: world.vault.clone(),
            token: world.token.clone(),
            vault_more: String::new(),
            namespace: namespace.to_owned(),
            service: "kubernetes".to_owned(),
            kubeconfig: world.bed.kubeconfig(),
        }
    }

    fn yaml(&self, ip: Ipv4Addr, raft_dir: &Path) -> String {
        let Self { vault, token, vault_more, namespace, service, .. } = self;
        format!(
            "raftDir: {}\nvault:\n  addr: {vault}\n  token: {token}\n{vault_more}kubernetes:\n  watchNamespace: {namespace}\n  \
             serviceNamespace: default\n  service: {service}\nprometheus:\n  address: {ip}:{METRICS_PORT}\nhealth:\n  \
             address: {ip}:{HEALTH_PORT}\n",
            raft_dir.display()
        )
    }
}

/// Starts the controller in `directory`, with only these arguments and variables.
pub(crate) fn program(arguments: &[&str], environment: &[(&str, &str)], directory: &Path) -> Result<Process> {
    let mut command = Command::new(programs::controller()?);
    command.args(arguments).env_clear().envs(environment.iter().copied()).current_dir(directory);
    Process::start(command)
}

/// Runs the controller with this configuration file until it exits.
pub(crate) async fn run_with_file(yaml: &str, environment: &[(&str, &str)]) -> Result<Exited> {
    let directory = tempfile::tempdir()?;
    std::fs::write(directory.path().join("kubernetes-vault.yml"), yaml)?;
    program(&[], environment, directory.path())?.wait().await
}

pub(crate) struct Controller {
    pub(crate) local: LocalController,
    _directory: TempDir,
}

impl Controller {
    pub(crate) fn start(world: &World, settings: &Settings, arguments: &[&str]) -> Result<Self> {
        let [high, low] = world.next_number().to_be_bytes();
        let ip = Ipv4Addr::new(127, 1, high, low);
        let directory = tempfile::tempdir()?;
        // The controller reads this file if there is no `--config`.
        std::fs::write(
            directory.path().join("kubernetes-vault.yml"),
            settings.yaml(ip, &directory.path().join("raft")),
        )?;

        let environment = [("KUBECONFIG", settings.kubeconfig.to_str().unwrap_or_default()), GO_RISKS];
        let local = LocalController {
            process: program(arguments, &environment, directory.path())?,
            http: world.http.clone(),
            metrics_scheme: "http",
            metrics_address: (ip, METRICS_PORT).into(),
            health_address: (ip, HEALTH_PORT).into(),
        };
        Ok(Self { local, _directory: directory })
    }

    /// Starts the controller and waits until it has logged in to Vault.
    pub(crate) async fn logged_in(world: &World, settings: &Settings) -> Result<Self> {
        let mut controller = Self::start(world, settings, &[])?;
        controller.local.process.wait_for_log("logged in to Vault").await?;
        Ok(controller)
    }

    /// Waits for a metric whose line starts with `start`, and returns all metrics.
    pub(crate) async fn metrics_with(&self, start: &str) -> Result<String> {
        poll_until(start, LIMIT, || async {
            // The controller may not listen yet.
            let page = self.local.metrics().await.unwrap_or_default();
            Ok(page.lines().any(|line| line.starts_with(start)).then_some(page))
        })
        .await
    }

    pub(crate) async fn terminate(self) -> Result<Exited> {
        self.local.process.terminate().await
    }
}
