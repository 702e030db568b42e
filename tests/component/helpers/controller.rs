//! Starts the real controller as a process, and simulates the pods that it serves.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::api::ListParams;
use reqwest::Client;
use support::controller::LocalController;
use support::installation::controller::sample;
use support::process::{Output, Process};
use support::programs;
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::{self, FakePod};
use testbed::{ControllerPolicy, Signal, poll_until};
use tokio::process::Command;

use crate::helpers::suite::{LIMIT, Suite};

/// Killed when dropped.
pub(crate) struct Controller {
    pub(crate) local: LocalController,
    config: PathBuf,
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
             kubernetes:\n  watchNamespace: \"{namespaces}\"\n  serviceNamespace: default\n  service: kubernetes\n{}\
             prometheus: {{address: \"{address}:9102\"}}\nhealth: {{address: \"{address}:8080\"}}\n{}",
            raft_dir.display(),
            settings.wrapping_ttl,
            settings.kubernetes_lines,
            settings.sections
        );
        std::fs::write(&config, text)?;
        let mut command = Command::new(programs::controller()?);
        command
            .arg(format!("--config={}", config.display()))
            .args(settings.arguments)
            .env("KUBECONFIG", settings.kubeconfig.unwrap_or_else(|| suite.bed.kubeconfig()))
            .env("HOSTNAME", &name)
            .env_remove("HTTP_PROXY")
            .env_remove("HTTPS_PROXY");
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

    /// Runs `program` with these arguments and this controller's configuration.
    pub(crate) fn command(&self, mut program: Command, arguments: &[&str]) -> Command {
        program.args(arguments).arg(format!("--config={}", self.config.display()));
        program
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

    /// Output of `status` as text and as JSON.
    pub(crate) async fn status(&self) -> Result<String> {
        let mut printed = String::new();
        for form in ["text", "json"] {
            let output = Command::new(programs::controller()?)
                .args(["status", "--output", form, &format!("--config={}", self.config.display())])
                .output()
                .await?;
            printed.push_str(&String::from_utf8_lossy(&output.stdout));
            printed.push_str(&String::from_utf8_lossy(&output.stderr));
        }
        Ok(printed)
    }

    /// The files in `raftDir` with their contents.
    pub(crate) fn storage(&self) -> Result<Vec<(PathBuf, Vec<u8>)>> {
        let mut files = Vec::new();
        let mut folders = vec![self.raft_dir.clone()];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(&folder)? {
                let entry = entry?;
                let kind = entry.file_type()?;
                if kind.is_dir() {
                    folders.push(entry.path());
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

pub(crate) struct Pod {
    pub(crate) fake: FakePod,
    pub(crate) role: String,
    pub(crate) ip: IpAddr,
    pub(crate) id: String,
}

/// A new namespace in which pods can be created.
pub(crate) async fn namespace(suite: &Suite, stem: &str) -> Result<String> {
    let name = suite.name(stem);
    fake_pods::create_namespace(&suite.bed.client(), &name).await?;
    Ok(name)
}

impl Pod {
    /// A pod with an AppRole of its own, whose init container has not started.
    pub(crate) async fn pending(suite: &Suite, namespace: &str, name: &str) -> Result<Self> {
        let role = suite.approle(name).await?;
        Self::of(suite, FakePod::asking_for(namespace, name, &role), &role).await
    }

    pub(crate) async fn of(suite: &Suite, fake: FakePod, role: &str) -> Result<Self> {
        create(suite, &fake).await?;
        let id = format!("containerd://{}", suite.name(&fake.name));
        Ok(Self { role: role.to_owned(), ip: suite.address(), id, fake })
    }

    /// Reports the init container as running.
    pub(crate) async fn run(&self, suite: &Suite) -> Result<()> {
        fake_pods::set_init_running(&suite.bed.client(), &self.fake, self.ip, &self.id, 0).await
    }

    /// A new pod whose init container runs, and reacts to pushes as in `script`.
    pub(crate) async fn running(
        suite: &Suite,
        namespace: &str,
        name: &str,
        script: &[Reaction],
    ) -> Result<(Self, Receiver)> {
        let pod = Self::pending(suite, namespace, name).await?;
        pod.run_with(suite, script).await.map(|receiver| (pod, receiver))
    }

    /// Starts a receiver at the pod's address, and then reports the init container as running.
    pub(crate) async fn run_with(&self, suite: &Suite, script: &[Reaction]) -> Result<Receiver> {
        let receiver = Receiver::start(self.ip, script).await?;
        self.run(suite).await.map(|()| receiver)
    }

    /// Reports the init container as ended.
    pub(crate) async fn exit(&self, suite: &Suite, code: i32, message: &str) -> Result<()> {
        fake_pods::set_init_terminated(&suite.bed.client(), &self.fake, &self.id, code, message).await
    }

    /// Waits for an Event with this reason and returns its note.
    pub(crate) async fn event(&self, suite: &Suite, reason: &str) -> Result<String> {
        let what = format!("Event {reason} on {}/{}", self.fake.namespace, self.fake.name);
        let found = poll_until(&what, LIMIT, || async { Ok(self.events(suite).await?.remove(reason)) }).await;
        found.with_context(|| what)
    }

    /// Notes of the pod's Events by reason.
    pub(crate) async fn events(&self, suite: &Suite) -> Result<BTreeMap<String, String>> {
        let events: Api<Event> = Api::namespaced(suite.bed.client(), &self.fake.namespace);
        let all = events.list(&ListParams::default()).await?;
        let of_pod = all.items.into_iter().filter(|event| {
            event.regarding.as_ref().and_then(|pod| pod.name.as_deref()) == Some(self.fake.name.as_str())
        });
        Ok(of_pod.map(|event| (event.reason.unwrap_or_default(), event.note.unwrap_or_default())).collect())
    }
}

/// A new namespace may lack its service account for a few seconds.
pub(crate) async fn create(suite: &Suite, fake: &FakePod) -> Result<k8s_openapi::api::core::v1::Pod> {
    let client = suite.bed.client();
    poll_until(&format!("pod {}", fake.name), LIMIT, || async {
        match fake_pods::create_pending(&client, fake).await {
            Ok(pod) => Ok(Some(pod)),
            Err(error) if format!("{error:#}").contains("serviceaccount") => Ok(None),
            Err(error) => Err(error),
        }
    })
    .await
}
