//! Starts the init container or Vault Agent, and watches its files and its memory.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use testbed::fake_pods::{self, FakePod, simulated_ip};
use testbed::poll_until;
use tokio::process::{Child, Command};
use tokio::task::{JoinHandle, spawn_blocking};

use crate::helpers::controller::peak_kib;
use crate::helpers::rig::Rig;
use crate::helpers::vault_agent::{self, Login};
use crate::label::VARIABLES;

pub(super) const SECTION: &str = "secrets";
const ISSUE: &str = "pki/issue/secrets";
const COMMON_NAME: &str = "common_name=shop.example";
/// The numbers of KV secrets, each at a path of its own.
pub(super) const FEW: usize = 10;
pub(super) const MANY: usize = 100;
/// A pod may have 256 references.
pub(super) const MOST: usize = 250;
/// Each line has a reference.
pub(super) const LINE_BYTES: usize = 64;
/// Between two checks of a process's files and memory.
const POLL: Duration = Duration::from_micros(250);
const LIMIT: Duration = Duration::from_secs(30);
/// How long a sidecar runs with its files before its memory is read.
const REST: Duration = Duration::from_secs(5);
/// The first address of this section's pods.
const ADDRESSES: u16 = 1_000;

/// The files that a pod asks for.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    pub(super) kv: usize,
    pub(super) certificate: bool,
    /// It has the same certificate.
    pub(super) keystore: bool,
    /// The size of a text to resolve, or 0.
    pub(super) text_bytes: usize,
    /// Each is a key of one secret.
    pub(super) variables: usize,
}

pub(super) const COMPARED: Wanted = Wanted { kv: FEW, certificate: true, ..NOTHING };
pub(super) const NOTHING: Wanted = Wanted { kv: 0, certificate: false, keystore: false, text_bytes: 0, variables: 0 };

/// One start of an init container.
pub(super) struct Run {
    pub(super) until_files_ms: f64,
    pub(super) peak_mib: f64,
    pub(super) directory: PathBuf,
}

pub(super) struct Runs<'a> {
    pub(super) rig: &'a Rig,
    /// The program of the init container and the sidecar.
    pub(super) init: &'a Path,
    pub(super) role_id: String,
    pub(super) login: Login,
    pub(super) count: u16,
}

/// Mounts a ConfigMap with the key `text`, as the admission policy and the kubelet do.
fn add_text(command: &mut Command, directory: &Path, bytes: usize) -> Result<()> {
    for name in ["configmap/web", "copy/config", "env"] {
        std::fs::create_dir_all(directory.join(name))?;
    }

    let line = |n| format!("{:>1$}\n", format!("key: ${{vault:secret/{SECTION}/0#password}} # {n}"), LINE_BYTES - 1);
    std::fs::write(directory.join("configmap/web/text"), (0..bytes / LINE_BYTES).map(line).collect::<String>())?;
    command.env("POD_OBJECTS", "configmap/web required volume config 420\nmount config");
    command.env("POD_OBJECTS_PATH", directory).env("SECRET_ENV_PATH", directory.join("env"));
    command.env("SECRET_RESOLVE", "configmap/web");
    Ok(())
}

pub(super) async fn set_up_vault(rig: &Rig) -> Result<()> {
    let vault = rig.bed.vault()?;
    for n in 0..MOST {
        vault.write_secret(&format!("{SECTION}/{n}"), &json!({"password": format!("p{n:031}")})).await?;
    }

    let keys: Value = (0..VARIABLES).map(|n| (format!("KEY_{n}"), format!("p{n:031}"))).collect();
    vault.write_secret(&format!("{SECTION}/web"), &keys).await?;

    // Vault's search for an RSA key takes a random time, which would hide that of the clients.
    vault.write("sys/mounts/pki", &json!({"type": "pki"})).await?;
    vault.write("pki/root/generate/internal", &json!({"common_name": "root", "key_type": "ec", "ttl": "48h"})).await?;
    vault.write("pki/roles/secrets", &json!({"allow_any_name": true, "key_type": "ec", "ttl": "1h"})).await?;

    let rule = |path: &str, capability: &str| format!("path \"{path}\" {{ capabilities = [\"{capability}\"] }}\n");
    vault.write_policy(SECTION, &(rule(&format!("secret/data/{SECTION}/*"), "read") + &rule(ISSUE, "update"))).await
}

impl Wanted {
    /// The name of each file, with our reference and the agent's template for it.
    fn files(self) -> impl Iterator<Item = (String, String, String)> {
        let template =
            |request: &str, field: &str| format!("{{{{ with secret {request} }}}}{{{{ {field} }}}}{{{{ end }}}}");
        let kv = (0..self.kv).map(move |n| {
            let path = format!("secret/{SECTION}/{n}");
            (format!("password-{n}"), format!("{path}#password"), template(&format!("{path:?}"), ".Data.data.password"))
        });

        let certificate = (
            "tls.json".to_owned(),
            format!("{ISSUE}?{COMMON_NAME} format=json"),
            template(&format!("{ISSUE:?} {COMMON_NAME:?}"), ".Data | toJSON"),
        );
        let keystore = ("keystore.p12".to_owned(), format!("{ISSUE}?{COMMON_NAME} format=pkcs12"), String::new());
        kv.chain(self.certificate.then_some(certificate)).chain(self.keystore.then_some(keystore))
    }

    fn paths(self, directory: &Path) -> Vec<PathBuf> {
        let copy = (self.text_bytes > 0).then(|| directory.join("copy/config/text"));
        let variables = (self.variables > 0).then(|| directory.join(SECTION).join("app.env"));
        self.files().map(|(name, ..)| directory.join(SECTION).join(name)).chain(copy).chain(variables).collect()
    }
}

impl Runs<'_> {
    fn next_directory(&mut self) -> PathBuf {
        self.count += 1;
        self.rig.bed.directory().join(format!("{SECTION}-{}", self.count))
    }

    pub(super) fn our_command(&self, wanted: Wanted, directory: &Path) -> Command {
        let lines: String = wanted.files().map(|(name, reference, _)| format!("{name}={reference}\n")).collect();
        let mut command = Command::new(self.init);
        command.env_clear().env("VAULT_ROLE_ID", &self.role_id).env("CREDENTIALS_PATH", directory);
        command.env("SECRET_FILES", lines).env("SECRETS_PATH", directory.join(SECTION));
        if wanted.variables > 0 {
            let lines = (0..wanted.variables).map(|n| format!("app/KEY_{n}=secret/{SECTION}/web#KEY_{n}\n"));
            command.env("SECRET_ENV", String::from_iter(lines)).env("DUPLICATE_VARIABLES", "first,last");
            command.env_remove("SECRETS_PATH").env("SECRET_ENV_PATH", directory.join(SECTION));
        }
        // So that the memory of `keep` includes its work.
        command.env("SECRET_REFRESH_INTERVAL", "2s");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        command
    }

    async fn agent_command(&self, directory: &Path) -> Result<Command> {
        let files = COMPARED.files().zip(COMPARED.paths(directory));
        let templates: Vec<Value> =
            files.map(|((.., contents), path)| json!({"contents": contents, "destination": path})).collect();
        Ok(vault_agent::command(self.rig, &self.login, SECTION, directory, &templates).await?.0)
    }

    /// The pod's status is patched at once.
    pub(super) async fn init_container(&mut self, wanted: Wanted) -> Result<Run> {
        let (directory, client) = (self.next_directory(), &self.rig.client);
        std::fs::create_dir_all(directory.join(SECTION))?;

        let pod = FakePod::asking_for(SECTION, &format!("pod-{}", self.count), SECTION);
        let (ip, id) = (simulated_ip(ADDRESSES + self.count), format!("containerd://{}", pod.name));
        fake_pods::create_pending(client, &pod).await?;

        let mut command = self.our_command(wanted, &directory);
        if wanted.text_bytes > 0 {
            add_text(&mut command, &directory, wanted.text_bytes)?;
        }

        let started = Started::new(&mut command, wanted, directory)?;
        fake_pods::set_init_running(client, &pod, ip, &id, 0).await?;

        let run = started.finish().await.context("the init container")?;
        fake_pods::set_running(client, &pod, ip, &id).await?;
        Ok(run)
    }

    pub(super) async fn with_login(&mut self, wanted: Wanted) -> Result<Run> {
        let Some(token) = self.login.account_token.clone() else { return self.init_container(wanted).await };
        let directory = self.next_directory();
        std::fs::create_dir_all(directory.join(SECTION))?;

        let mut command = self.our_command(wanted, &directory);
        command.env_remove("VAULT_ROLE_ID").env("VAULT_AUTH_ROLE", SECTION).env("VAULT_AUTH_TOKEN_PATH", token);
        command.env("VAULT_ADDR", &self.login.address).envs(self.login.ca.iter().map(|ca| ("VAULT_CACERT", ca)));
        Started::new(&mut command, wanted, directory)?.finish().await.context("the init container")
    }

    pub(super) async fn agent(&mut self) -> Result<Run> {
        let directory = self.next_directory();
        let mut command = self.agent_command(&directory).await?;
        Started::new(command.arg("-exit-after-auth"), COMPARED, directory)?.finish().await.context("Vault Agent")
    }

    /// Returns its peak memory in MiB.
    pub(super) async fn keep_at_rest(&mut self, wanted: Wanted) -> Result<f64> {
        let directory = self.init_container(wanted).await?.directory;
        let keep = self.our_command(wanted, &directory).arg("keep").spawn()?;
        tokio::time::sleep(REST).await;
        Ok(peak_kib(keep.id().context("keep has exited")?)? / 1_024.0)
    }

    /// The peak memory of `keep` and of the agent in MiB, after both have read all KV secrets and written a new value.
    pub(super) async fn sidecars_at_rest(&mut self) -> Result<(f64, f64)> {
        let (ours, theirs) = (self.init_container(COMPARED).await?.directory, self.next_directory());
        self.rig.bed.vault()?.write_secret(&format!("{SECTION}/0"), &json!({"password": "changed"})).await?;

        let keep = self.our_command(COMPARED, &ours).arg("keep").spawn()?;
        let agent = self.agent_command(&theirs).await?.spawn()?;

        for directory in [ours, theirs] {
            let path = &COMPARED.paths(&directory)[0];
            let is_current = || async { Ok(std::fs::read(path).ok().filter(|value| value == b"changed")) };
            poll_until(&format!("new value in {}", path.display()), LIMIT, is_current).await?;
        }

        tokio::time::sleep(REST).await;
        let peak = |sidecar: Child| anyhow::Ok(peak_kib(sidecar.id().context("a sidecar has exited")?)? / 1_024.0);
        Ok((peak(keep)?, peak(agent)?))
    }
}

/// A process, and the thread that watches it.
struct Started {
    child: Child,
    watcher: JoinHandle<Result<Run>>,
}

impl Started {
    fn new(command: &mut Command, wanted: Wanted, directory: PathBuf) -> Result<Self> {
        let (mut missing, before) = (wanted.paths(&directory), Instant::now());
        let child = command.spawn()?;
        let pid = child.id().context("it has exited")?;
        let watcher = spawn_blocking(move || {
            let (mut until_files, mut peak) = (None, 0.0);
            while before.elapsed() < LIMIT {
                // A process that exits has no memory.
                let has_exited = peak_kib(pid).map(|kib| peak = kib).is_err();
                while missing.pop_if(|path| path.is_file()).is_some() {}

                if missing.is_empty() {
                    until_files.get_or_insert(before.elapsed());
                }

                if has_exited {
                    let until_files_ms =
                        until_files.context("it has exited without its files")?.as_secs_f64() * 1_000.0;
                    return Ok(Run { until_files_ms, peak_mib: peak / 1_024.0, directory });
                }

                std::thread::park_timeout(POLL);
            }

            bail!("it does not exit")
        });

        Ok(Self { child, watcher })
    }

    async fn finish(mut self) -> Result<Run> {
        let run = self.watcher.await??;
        let status = self.child.wait().await?;
        ensure!(status.success(), "it exited with {status}");
        Ok(run)
    }
}
