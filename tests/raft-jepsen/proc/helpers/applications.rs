//! Pods with the real init container and `keep`, and a client that uses their tokens as an application would.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use futures::future::try_join_all;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use parking_lot::Mutex;
use serde_json::{Value, json};
use support::installation::cluster::{LIMIT, eventually};
use support::installation::setup::Setup;
use support::installation::workload::{APP, KEEP, Workload};
use testbed::{ROOT_TOKEN, StatusError, VaultApi};

/// The controller's permission for the AppRoles below.
pub(crate) const RULES: &str = r#"path "auth/approle/role/+/secret-id" { capabilities = ["update"] }"#;
/// `keep` has half of it to get through a fault.
pub(crate) const LEASE: Duration = Duration::from_secs(24);
/// The controller serves one call of a pod each minute.
const MAX_TTL: &str = "110s";
/// Between two checks of a token.
const CHECK_PAUSE: Duration = Duration::from_millis(500);
/// More pods at once would only start later on two cores.
const STARTING_MAX: usize = 5;
/// The application does not renew its token, so only `keep` does.
const IDLE: &str = "trap exit TERM; /bin/sleep 1d & wait";
/// Of each version of the secret.
const SECRET_PREFIX: &str = "version-";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Its application may read the token once.
    Periodic,
    /// Renewed until its maximum TTL, then replaced.
    MaxTtl,
    Batch,
    /// Replaced within one [`LEASE`]. The pod must end before it needs a third token.
    Short,
}

impl Kind {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Periodic => "periodic",
            Self::MaxTtl => "max-ttl",
            Self::Batch => "batch",
            Self::Short => "short",
        }
    }

    fn role(self) -> Value {
        match self {
            Self::Periodic => json!({"token_period": LEASE.as_secs()}),
            Self::MaxTtl => json!({"token_ttl": LEASE.as_secs(), "token_max_ttl": MAX_TTL}),
            Self::Batch => json!({"token_type": "batch", "token_ttl": MAX_TTL}),
            Self::Short => json!({"token_ttl": LEASE.as_secs(), "token_max_ttl": LEASE.as_secs() * 3 / 2}),
        }
    }
}

#[derive(Clone)]
struct Application {
    /// Its volume.
    directory: PathBuf,
    /// The files that have the secret. Empty for a pod that only has a token.
    secret_files: Vec<PathBuf>,
    first_token: String,
    /// Whether the first token must stay valid after it was replaced.
    reads_once: bool,
}

impl Application {
    fn token(&self) -> Result<String> {
        let file = std::fs::read(self.directory.join("vault-token")).context("cannot read vault-token")?;
        let file: Value = serde_json::from_slice(&file).context("vault-token is not JSON")?;
        Ok(file["clientToken"].as_str().context("vault-token has no token")?.to_owned())
    }

    fn secrets(&self) -> Result<Vec<String>> {
        let read = |file: &PathBuf| std::fs::read_to_string(file).context(format!("cannot read {}", file.display()));
        self.secret_files.iter().map(read).collect()
    }
}

pub(crate) struct Applications<'a> {
    setup: &'a Setup,
    /// The administrator uses http. An application verifies Vault with its own `ca.crt`.
    vault: VaultApi,
    running: Mutex<BTreeMap<String, Application>>,
    valid: AtomicUsize,
    has_secrets: bool,
}

impl<'a> Applications<'a> {
    pub(crate) async fn new(setup: &'a Setup) -> Result<Self> {
        let vault = VaultApi::new(&setup.cluster.bed()?.vault()?.plain_address(), ROOT_TOKEN, None)?;
        for kind in [Kind::Periodic, Kind::MaxTtl, Kind::Batch, Kind::Short] {
            let path = format!("auth/approle/role/{}-{}", setup.name, kind.name());
            let mut role = kind.role();
            role["token_policies"] = json!([setup.name]);
            vault.write(&path, &role).await?;
            vault.write(&format!("{path}/role-id"), &json!({"role_id": path})).await?;
        }

        Ok(Self { setup, vault, running: Mutex::default(), valid: AtomicUsize::new(0), has_secrets: false })
    }

    /// Each pod also gets a secret as files, one of them in a directory.
    pub(crate) async fn with_secrets(setup: &'a Setup) -> Result<Self> {
        let applications = Self { has_secrets: true, ..Self::new(setup).await? };
        applications.change_secret("first").await?;
        Ok(applications)
    }

    /// Waits until the files of all pods have the new value.
    pub(crate) async fn change_secret(&self, version: &str) -> Result<()> {
        let value = format!("{SECRET_PREFIX}{version}");
        self.vault.write_secret(&format!("{}/app", self.setup.name), &json!({"value": value})).await?;

        let running = self.running.lock().clone();
        for (name, application) in running {
            let is_new = || async { Ok(application.secrets()?.iter().all(|one| *one == value).then_some(())) };
            if let Err(error) = eventually("new secret", LIMIT, is_new).await {
                return Err(error.context(self.describe(&name).await));
            }
        }

        Ok(())
    }

    /// Starts pods with these names. `images`: of the init container, and of `keep`.
    pub(crate) async fn start(&self, pods: &[(String, Kind, [&str; 2])]) -> Result<()> {
        let starting = stream::iter(pods).map(|(name, kind, images)| self.start_one(name, *kind, *images));
        starting.buffer_unordered(STARTING_MAX).try_collect().await
    }

    async fn start_one(&self, name: &str, kind: Kind, images: [&str; 2]) -> Result<()> {
        let (cluster, namespace) = (&self.setup.cluster, self.setup.name);
        let role = format!("{namespace}-{}", kind.name());
        let pod = self.setup.pod(name).authenticating().role(&role).role_id(&format!("auth/approle/role/{role}"));
        let mut pod = if self.has_secrets { with_secret_files(pod, namespace)? } else { pod.with_keep()? };
        for (index, image) in images.into_iter().enumerate() {
            pod["spec"]["initContainers"][index]["image"] = json!(image);
        }

        let application = &mut pod["spec"]["containers"][0];
        (application["image"], application["command"]) = (json!("shell"), json!(["/bin/sh", "-c", IDLE]));
        cluster.apply(&pod).await?;
        cluster.pod_when(namespace, name, "running application", |pod| pod["status"]["phase"] == "Running").await?;

        let node = cluster.bed()?.node_of(namespace, name)?;
        let pid = node.pid(namespace, name, APP)?;
        let mut secret_files = Vec::new();
        if self.has_secrets {
            let volume = node.empty_dir(namespace, name, "secrets")?;
            secret_files = vec![volume.join("value"), volume.join("all/value")];
        }

        let directory = format!("/proc/{pid}/root/var/run/secrets/boostport.com").into();
        let mut application =
            Application { directory, secret_files, first_token: String::new(), reads_once: kind == Kind::Periodic };
        application.first_token = application.token()?;
        self.running.lock().insert(name.to_owned(), application);
        Ok(())
    }

    /// Runs `work`, and fails as soon as an application has no valid token, or lacks its secret.
    pub(crate) async fn checked_during<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        let checks = async {
            loop {
                self.check_all().await?;
                tokio::time::sleep(CHECK_PAUSE).await;
            }
        };

        tokio::select! {
            result = work => result,
            failure = checks => failure,
        }
    }

    /// How often Vault has accepted a token.
    pub(crate) fn valid_checks(&self) -> usize {
        self.valid.load(Ordering::Relaxed)
    }

    async fn check_all(&self) -> Result<()> {
        let running = self.running.lock().clone();
        for (name, application) in running {
            let checked = self.check(&application).await;
            // It may have been stopped meanwhile.
            if checked.is_err() && self.running.lock().contains_key(&name) {
                return checked.context(self.describe(&name).await);
            }
        }

        Ok(())
    }

    async fn check(&self, application: &Application) -> Result<()> {
        ensure!(application.secrets()?.iter().all(|one| one.starts_with(SECRET_PREFIX)), "a secret file is damaged");

        let token = application.token()?;
        let cas = std::fs::read_to_string(application.directory.join("ca.crt")).ok();
        let vault = VaultApi::new(self.setup.cluster.bed()?.vault()?.address(), "", cas.as_deref())?;
        ensure!(self.is_valid(&vault, &token).await? != Some(false), "Vault refuses the token in the file");

        if application.reads_once && token != application.first_token {
            ensure!(
                self.is_valid(&vault, &application.first_token).await? != Some(false),
                "Vault refuses the first token"
            );
        }

        Ok(())
    }

    /// `None` while Vault is sealed, or not active yet.
    async fn is_valid(&self, vault: &VaultApi, token: &str) -> Result<Option<bool>> {
        let Err(error) = vault.call(Method::GET, "auth/token/lookup-self", Some(token), None).await else {
            self.valid.fetch_add(1, Ordering::Relaxed);
            return Ok(Some(true));
        };
        match error.downcast_ref::<StatusError>().map(|error| error.status) {
            Some(403) => Ok(Some(false)),
            Some(500 | 503) => Ok(None),
            _ => Err(error),
        }
    }

    /// Waits until the pod's first token has been replaced.
    pub(crate) async fn replaced(&self, name: &str) -> Result<()> {
        let application = self.get(name)?;
        let is_new = || async { Ok((application.token()? != application.first_token).then_some(())) };
        match eventually("new token", LIMIT, is_new).await {
            Ok(()) => Ok(()),
            Err(error) => Err(error.context(self.describe(name).await)),
        }
    }

    /// The CAs with which the application verifies Vault.
    pub(crate) fn cas(&self, name: &str) -> Result<String> {
        std::fs::read_to_string(self.get(name)?.directory.join("ca.crt")).context("cannot read ca.crt")
    }

    /// Deletes the pods. Their tokens must then be revoked, except for batch tokens, which cannot be.
    pub(crate) async fn stop(&self, pods: &[(String, Kind, [&str; 2])]) -> Result<()> {
        try_join_all(pods.iter().map(|(name, kind, _)| self.stop_one(name, *kind))).await.map(drop)
    }

    async fn stop_one(&self, name: &str, kind: Kind) -> Result<()> {
        let application = self.running.lock().remove(name).context("no such pod")?;
        let mut tokens = vec![application.token()?];
        tokens.extend(application.reads_once.then_some(application.first_token));
        self.setup.cluster.delete_pod_gracefully(self.setup.name, name).await?;

        for token in tokens {
            if kind != Kind::Batch && self.is_valid(&self.vault, &token).await? != Some(false) {
                bail!("a token is not revoked: {}", self.describe(name).await);
            }
        }

        Ok(())
    }

    fn get(&self, name: &str) -> Result<Application> {
        self.running.lock().get(name).cloned().with_context(|| format!("{name} does not run"))
    }

    async fn describe(&self, name: &str) -> String {
        let log = self.setup.cluster.logs(self.setup.name, name, KEEP).await;
        format!("the pod {name}, whose sidecar logged:\n{}\n", log.unwrap_or_else(|error| error.to_string()))
    }
}

fn with_secret_files(workload: Workload<'_>, namespace: &str) -> Result<Value> {
    let files = format!("value=secret/{namespace}/app#value\nall/=secret/{namespace}/app");
    let mut pod = workload.init_env("SECRET_FILES", &files).init_env("SECRET_REFRESH_INTERVAL", "1s").with_keep()?;
    let volume = json!({"name": "secrets", "emptyDir": {"medium": "Memory"}});
    pod["spec"]["volumes"].as_array_mut().context("no volumes")?.push(volume);

    for container in pod["spec"]["initContainers"].as_array_mut().context("no init containers")? {
        let mount = json!({"name": "secrets", "mountPath": "/vault/secrets"});
        container["volumeMounts"].as_array_mut().context("no mounts")?.push(mount);
    }

    Ok(pod)
}
