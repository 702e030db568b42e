//! Pods start while one of three nodes of Vault is out of service: the init container, and then Vault Agent.
//!
//! Both log in with a service account, and write three KV secrets. Each of them gets its own fault.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use serde_json::{Value, json};
use testbed::VaultCluster;
use tokio::process::Command;
use tokio::time::{sleep, timeout};

use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::vault_agent::{self, Login};

const ROLE: &str = "secrets";
const FILES: [&str; 3] = ["a", "b", "c"];
const PODS: u32 = 40;
/// At a faster rate, two cores would limit Vault Agent.
const ARRIVAL_INTERVAL: Duration = Duration::from_millis(125);
/// A pod that has no files by then counts as failed.
const POD_LIMIT: Duration = Duration::from_secs(90);
/// The requests of a sidecar in this time belong to the pod's start.
const SIDECAR_START: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Sealed,
    Frozen,
    ActiveFrozen,
    ActiveKilled,
}

#[derive(Clone, Copy, Debug)]
enum Client {
    Init,
    Agent,
}

struct Start {
    began: Instant,
    /// `None`: the pod has failed.
    had_files: Option<Instant>,
}

impl Start {
    /// The time until it has its files, from `since` or from its own start if that is later.
    fn seconds_since(&self, since: Instant) -> f64 {
        self.had_files.map_or(POD_LIMIT, |at| at.saturating_duration_since(since.max(self.began))).as_secs_f64()
    }
}

struct Outcome {
    seconds: f64,
    after_election_seconds: f64,
    failed_pods: usize,
}

struct Bench<'a> {
    rig: &'a Rig,
    vault: VaultCluster,
    login: Login,
}

pub(crate) async fn measure(rig: &Rig, report: &mut Report) -> Result<()> {
    report.say("one of three nodes of Vault is out of service, beside Vault Agent");
    let bench = Bench::start(rig).await?;
    report.row("start_requests", bench.requests_at_start().await? as f64, "", Target::AtMost(3.0), "-");
    let mut failed_pods = 0;
    for (name, fault, target) in [
        ("node_sealed_p95_s", Fault::Sealed, Target::AtMost(2.0)),
        ("node_frozen_p95_s", Fault::Frozen, Target::AtMost(20.0)),
        ("active_frozen_p95_s", Fault::ActiveFrozen, Target::None),
        ("active_killed_max_s", Fault::ActiveKilled, Target::AtMost(5.0)),
    ] {
        let ours = bench.run(fault, Client::Init).await?;
        let agent = bench.run(fault, Client::Agent).await?;
        failed_pods += ours.failed_pods;
        report.row(name, ours.seconds, "s", target, "-");
        report.note(format!(
            "{name}: Vault Agent takes {:.1} s, and {} of {PODS} have no files after {POD_LIMIT:?}",
            agent.seconds, agent.failed_pods
        ));

        // Most of the whole time is Vault's own, which no client can shorten.
        if fault == Fault::ActiveFrozen {
            report.row("active_frozen_after_p95_s", ours.after_election_seconds, "s", Target::AtMost(10.0), "-");
            report.note(format!("active_frozen_after_p95_s: Vault Agent takes {:.1} s", agent.after_election_seconds));
        }
    }
    report.row("node_loss_failed_pods", failed_pods as f64, "", Target::AtMost(0.0), "-");
    Ok(())
}

impl<'a> Bench<'a> {
    async fn start(rig: &'a Rig) -> Result<Self> {
        let vault = VaultCluster::start(None, rand::random()).await?;
        let api = &vault.active().await?.api;
        api.set_up_app(ROLE).await?;

        for name in FILES {
            api.write_secret(&format!("{ROLE}/{name}"), &json!({"password": name})).await?;
        }

        let account_token = Some(rig.enable_kubernetes_auth(api, ROLE).await?);
        let login = Login { address: vault.address().to_owned(), ca: Some(vault.both_cas_file()), account_token };
        Ok(Self { rig, vault, login })
    }

    async fn run(&self, fault: Fault, client: Client) -> Result<Outcome> {
        let vault = &self.vault;
        let is_standby = matches!(fault, Fault::Sealed | Fault::Frozen);
        let node = if is_standby { vault.standbys().await?[0] } else { vault.active().await? };
        match fault {
            Fault::Sealed => vault.seal(node).await?,
            Fault::Frozen | Fault::ActiveFrozen => node.freeze().await?,
            Fault::ActiveKilled => node.kill().await,
        }

        let pods = (0..PODS).map(async |number| {
            sleep(ARRIVAL_INTERVAL * number).await;
            self.start_pod(client, self.rig.bed.directory().join(format!("{fault:?}-{client:?}-{number}"))).await
        });

        let election = async { vault.active().await.map(|_| Instant::now()) };
        let (starts, elected) = tokio::try_join!(try_join_all(pods), election)?;
        node.kill().await;
        vault.restart(node).await?;
        vault.unseal(node).await?;
        vault.wait_until_healthy().await?;

        let is_killed = fault == Fault::ActiveKilled;
        let share = if is_killed { 1.0 } else { 0.95 };
        let whole = quantile(&mut Vec::from_iter(starts.iter().map(|start| start.seconds_since(start.began))), share)?;
        let after = quantile(&mut Vec::from_iter(starts.iter().map(|start| start.seconds_since(elected))), share)?;

        Ok(Outcome {
            seconds: if is_killed { after } else { whole },
            after_election_seconds: after,
            failed_pods: starts.iter().filter(|start| start.had_files.is_none()).count(),
        })
    }

    async fn start_pod(&self, client: Client, directory: PathBuf) -> Result<Start> {
        let mut command = match client {
            Client::Init => self.init_command(&directory, &FILES)?,
            Client::Agent => self.agent_command(&directory).await?,
        };

        let began = Instant::now();
        let status = timeout(POD_LIMIT, command.status()).await.ok().transpose()?;
        let has_files = FILES.iter().all(|name| directory.join("files").join(name).is_file());
        Ok(Start { began, had_files: (has_files && status.is_some_and(|status| status.success())).then(Instant::now) })
    }

    fn init_command(&self, directory: &Path, files: &[&str]) -> Result<Command> {
        std::fs::create_dir_all(directory.join("files"))?;
        let lines: String = files.iter().map(|name| format!("{name}=secret/{ROLE}/{name}#password\n")).collect();

        let mut command = Command::new(&self.rig.init);
        command.env_clear().env("VAULT_ADDR", &self.login.address).env("VAULT_CACERT", self.vault.both_cas_file());
        command.env("VAULT_AUTH_ROLE", ROLE);
        command.envs(self.login.account_token.iter().map(|path| ("VAULT_AUTH_TOKEN_PATH", path)));
        command
            .env("CREDENTIALS_PATH", directory)
            .env("SECRET_FILES", lines)
            .env("SECRETS_PATH", directory.join("files"));

        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        Ok(command)
    }

    async fn agent_command(&self, directory: &Path) -> Result<Command> {
        let templates = FILES.map(|name| {
            let contents =
                format!(r#"{{{{ with secret "secret/{ROLE}/{name}" }}}}{{{{ .Data.data.password }}}}{{{{ end }}}}"#);
            json!({"contents": contents, "destination": directory.join("files").join(name)})
        });
        let (mut command, _) = vault_agent::command(self.rig, &self.login, ROLE, directory, &templates).await?;
        command.arg("-exit-after-auth");
        Ok(command)
    }

    /// Counts the requests of a pod with one KV secret and the sidecar in Vault's audit log.
    async fn requests_at_start(&self) -> Result<usize> {
        let api = &self.vault.active().await?.api;
        let log = self.rig.bed.directory().join("nodes-audit.log");
        api.write("sys/audit/file", &json!({"type": "file", "options": {"file_path": log}})).await?;

        let mut command = self.init_command(&self.rig.bed.directory().join("audited"), &FILES[..1])?;
        ensure!(command.status().await?.success(), "the init container has failed");
        ensure!(timeout(SIDECAR_START, command.arg("keep").status()).await.is_err(), "the sidecar has exited");

        api.delete("sys/audit/file").await?;

        let entries: Vec<Value> =
            std::fs::read_to_string(log)?.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
        let requests = entries.iter().filter(|entry| entry["type"] == "request");
        Ok(requests
            .filter_map(|entry| entry["request"]["path"].as_str())
            .filter(|path| !path.starts_with("sys/audit"))
            .count())
    }
}
