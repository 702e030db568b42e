//! Starts the real controller as a process.

use std::cell::RefCell;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result};
use reqwest::Client;
use support::controller::LocalController;
use support::installation::controller::sample;
use support::process::{Output, Process};
use support::programs;
use testbed::{ControllerPolicy, Signal, poll_until};
use tokio::process::Command;

use crate::helpers::commands::Printed;
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

/// Killed when dropped.
pub(crate) struct Controller {
    pub(crate) local: LocalController,
    pub(crate) config: PathBuf,
    raft_dir: PathBuf,
}

pub(crate) struct Settings {
    /// The policy of its Vault token.
    pub(crate) policy: ControllerPolicy,
    /// `vault.addr`; the real Vault unless set.
    pub(crate) vault: Option<String>,
    /// The real API server unless set.
    pub(crate) kubeconfig: Option<PathBuf>,
    /// `vault.token`; a new token of `policy` unless set.
    pub(crate) token: Option<String>,
    pub(crate) wrapping_ttl: &'static str,
    /// More lines of the section `vault`, indented by two.
    pub(crate) vault_lines: String,
    /// The same for the section `kubernetes`.
    pub(crate) kubernetes_lines: &'static str,
    /// More sections of the configuration.
    pub(crate) sections: String,
    pub(crate) arguments: Vec<String>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            policy: ControllerPolicy::Full,
            vault: None,
            kubeconfig: None,
            token: None,
            wrapping_ttl: "120s",
            vault_lines: String::new(),
            kubernetes_lines: "",
            sections: String::new(),
            arguments: Vec::new(),
        }
    }
}

impl Controller {
    /// Starts a controller that watches `namespaces`, with our policy.
    pub(crate) async fn start(suite: &Suite, namespaces: &str) -> Result<Self> {
        Self::start_with(suite, namespaces, Settings::default()).await
    }

    /// Creates a namespace, and starts a controller that watches it.
    pub(crate) async fn in_new_namespace(suite: &Suite, stem: &str) -> Result<(String, Self)> {
        let namespace = namespace(suite, stem).await?;
        Self::start(suite, &namespace).await.map(|controller| (namespace, controller))
    }

    /// Returns once the controller is ready.
    pub(crate) async fn start_with(suite: &Suite, namespaces: &str, settings: Settings) -> Result<Self> {
        let mut controller = Self::spawn(suite, namespaces, settings).await?;
        controller.local.wait_until_ready(LIMIT).await?;
        Ok(controller)
    }

    pub(crate) async fn spawn(suite: &Suite, namespaces: &str, settings: Settings) -> Result<Self> {
        let token = match settings.token {
            Some(token) => token,
            None => suite.token(settings.policy).await?,
        };

        let (name, address) = (suite.name("controller"), suite.address());
        let directory = suite.bed.directory();
        let config = directory.join(format!("{name}.yml"));
        let raft_dir = directory.join(format!("{name}.raft"));
        let tls = match &settings.vault {
            Some(_) => settings.vault_lines,
            None => format!("  tls:\n    caCert: {}\n{}", suite.ca_file().display(), settings.vault_lines),
        };

        let vault = settings.vault.as_deref().unwrap_or(suite.vault()?.address());
        let text = format!(
            "raftDir: {}\nvault:\n  addr: {vault}\n  token: {token}\n  wrappingTTL: {}\n{tls}\
             acceptRisks: any-pod-gets-any-approle\n\
             kubernetes:\n  watchNamespace: \"{namespaces}\"\n  serviceNamespace: default\n  service: kubernetes\n{}\
             prometheus: {{address: \"{address}:9102\"}}\nhealth: {{address: \"{address}:8080\"}}\n{}",
            raft_dir.display(),
            settings.wrapping_ttl,
            settings.kubernetes_lines,
            settings.sections
        );
        std::fs::write(&config, text)?;

        let mut command = program()?;
        command
            .arg(format!("--config={}", config.display()))
            .args(settings.arguments)
            .env("KUBECONFIG", settings.kubeconfig.unwrap_or_else(|| suite.bed.kubeconfig()))
            .env("HOSTNAME", &name);

        let process = Process::start(command)?;
        LOGS.with_borrow_mut(|logs| logs.push((name, process.output.clone())));

        // Without a pool, so that no request uses a connection from before a crash.
        let http = Client::builder().no_proxy().tls_certs_only([]).pool_max_idle_per_host(0);
        let local = LocalController {
            process,
            http: http.timeout(Duration::from_secs(10)).build()?,
            metrics_scheme: "http",
            metrics_address: (address, 9102).into(),
            health_address: (address, 8080).into(),
        };
        Ok(Self { local, config, raft_dir })
    }

    /// Runs a command with this controller's configuration.
    pub(crate) async fn run(&self, arguments: &[&str]) -> Result<Printed> {
        Printed::of(program()?.args(arguments).arg(format!("--config={}", self.config.display())).output().await?)
    }

    /// Sends SIGTERM, as Kubernetes does.
    pub(crate) fn terminate(&self) -> Result<()> {
        self.local.process.signal(Signal::TERM)
    }

    /// Sends SIGKILL, and starts it again on the same storage.
    pub(crate) async fn crash(&mut self) -> Result<()> {
        self.local.process.kill().await?;
        self.local.process.restart().await?;
        self.local.wait_until_ready(LIMIT).await
    }

    /// Waits for the exit.
    pub(crate) async fn exit_code(&mut self) -> Result<Option<i32>> {
        Ok(self.local.process.wait_within(LIMIT).await?.code)
    }

    /// The resource limits of the process, one a line.
    pub(crate) fn limits(&self) -> Result<String> {
        Ok(std::fs::read_to_string(format!("/proc/{}/limits", self.local.process.id()?))?)
    }

    pub(crate) fn log(&self) -> String {
        self.local.process.output.printed()
    }

    pub(crate) async fn wait_for_log(&self, text: &str) -> Result<()> {
        poll_until(&format!("{text:?} in the log"), LIMIT, || async { Ok(self.log().contains(text).then_some(())) })
            .await
    }

    /// Waits until the end of the init container has settled its attempts.
    pub(crate) async fn settled(&self, pod: &Pod) -> Result<()> {
        let name = format!("pod={}/{}", pod.fake.namespace, pod.fake.name);
        let is_settled = |line: &str| line.contains("settling its attempts") && line.contains(&name);
        let look = || async { Ok(self.log().lines().any(is_settled).then_some(())) };
        poll_until(&format!("the settling of {name}"), LIMIT, look).await
    }

    /// Output of `status` as text and as JSON.
    pub(crate) async fn status(&self) -> Result<String> {
        Ok(self.run(&["status", "--output", "text"]).await?.text
            + &self.run(&["status", "--output", "json"]).await?.text)
    }

    /// The files in `raftDir` with their contents.
    pub(crate) fn storage(&self) -> Result<Vec<(PathBuf, Vec<u8>)>> {
        let mut files = Vec::new();
        let mut directories = vec![self.raft_dir.clone()];
        while let Some(directory) = directories.pop() {
            for entry in std::fs::read_dir(&directory)? {
                let entry = entry?;
                let kind = entry.file_type()?;
                if kind.is_dir() {
                    directories.push(entry.path());
                } else if kind.is_file() {
                    // RocksDB may delete a file meanwhile.
                    std::fs::read(entry.path()).map(|content| files.push((entry.path(), content))).ok();
                }
            }
        }

        Ok(files)
    }

    /// The sample whose line starts so; 0 if there is none.
    pub(crate) async fn metric(&self, line: &str) -> Result<f64> {
        Ok(sample(&self.local.metrics().await?, line).unwrap_or_default())
    }
}

/// The controller's program, without environment variables that would change it.
pub(crate) fn program() -> Result<Command> {
    let mut command = Command::new(programs::controller()?);
    for variable in ["KUBECONFIG", "KUBERNETES_SERVICE_HOST", "HTTP_PROXY", "HTTPS_PROXY", "NO_COLOR"] {
        command.env_remove(variable);
    }
    command.stdin(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

thread_local! {
    /// The logs of the controllers that this thread's case has started.
    static LOGS: RefCell<Vec<(String, Output)>> = const { RefCell::new(Vec::new()) };
}

/// Adds the end of each controller's log to the error of the case that this thread has just run.
pub(crate) fn with_logs(result: Result<()>) -> Result<()> {
    LOGS.take().iter().fold(result, |result, (name, output)| {
        result.with_context(|| {
            let log = output.printed();
            let from = log.floor_char_boundary(log.len().saturating_sub(6_000));
            format!("the log of {name} ends with\n{}", &log[from..])
        })
    })
}
