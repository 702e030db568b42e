//! The real init container and its sidecar, for a simulated pod that asks for a restart on a change.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Result, ensure};
use testbed::fake_pods::{self, FakePod};
use tokio::process::{Child, Command};

use crate::helpers::rig::Rig;

/// The namespace of these pods, and their role in Vault.
pub(super) const SECTION: &str = "secrets";
pub(super) const SECRET: &str = "restart";

pub(super) struct RealPod<'a> {
    rig: &'a Rig,
    account_token: &'a Path,
    refresh_interval: &'a str,
    pub(super) directory: PathBuf,
}

/// Returns the file with the token for their login.
pub(super) async fn set_up_vault(rig: &Rig) -> Result<PathBuf> {
    let vault = rig.bed.vault()?;

    vault.write_policy(SECTION, &format!(r#"path "secret/data/{SECRET}" {{ capabilities = ["read"] }}"#)).await?;
    rig.enable_kubernetes_auth(vault, SECTION).await
}

impl<'a> RealPod<'a> {
    /// Reports the pod as running, and runs its init container.
    pub(super) async fn start(
        rig: &'a Rig,
        account_token: &'a Path,
        refresh_interval: &'a str,
        pod: &FakePod,
        ip: IpAddr,
    ) -> Result<Self> {
        fake_pods::set_running(&rig.client, pod, ip, "containerd://a").await?;

        let directory = rig.bed.directory().join(&pod.name);
        let (cas, audience) = rig.controller_identity()?;
        std::fs::create_dir_all(directory.join("env"))?;
        std::fs::create_dir(directory.join("credentials"))?;
        std::fs::write(directory.join("ca.crt"), cas)?;
        std::fs::write(directory.join("token"), fake_pods::token(&rig.client, pod, &audience).await?)?;
        // A connection to the pod's own address also comes from it.
        std::fs::write(directory.join("hosts"), format!("{ip} kubernetes.default.svc\n"))?;

        let this = Self { rig, account_token, refresh_interval, directory };
        ensure!(this.command()?.status().await?.success(), "the init container has failed");
        Ok(this)
    }

    pub(super) fn start_sidecar(&self) -> Result<Child> {
        Ok(self.command()?.arg("keep").spawn()?)
    }

    fn command(&self) -> Result<Command> {
        let directory = &self.directory;
        let mut command = Command::new("unshare");
        command
            .args(["--mount", "sh", "-c", r#"mount --bind hosts /etc/hosts && exec "$@""#, "sh"])
            .arg(&self.rig.init);

        command.env("VAULT_ADDR", self.rig.bed.vault()?.address());
        command.env("VAULT_AUTH_ROLE", SECTION).env("VAULT_AUTH_TOKEN_PATH", self.account_token);
        command.env("IDENTITY_PATH", directory).env("CREDENTIALS_PATH", directory.join("credentials"));
        command.env("SECRET_ENV", format!("app/A=secret/{SECRET}#a")).env("SECRET_ENV_PATH", directory.join("env"));
        command.env("SECRET_REFRESH_INTERVAL", self.refresh_interval).env("ON_CHANGE", "restart");

        command.current_dir(directory).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        Ok(command)
    }
}
