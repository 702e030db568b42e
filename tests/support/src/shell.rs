//! Runs documented commands in a folder with `deploy/`, `charts/` and the chart of `make images`, on the testbed's cluster
//! and Vault.

use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use testbed::{ROOT_TOKEN, Testbed, VaultCluster};
use tokio::process::Command;
use tokio::time::timeout;

use crate::paths::repository;
use crate::process::Process;
use crate::programs;

/// One command has this long, on two busy cores.
const LIMIT: Duration = Duration::from_secs(120);

const PLUGIN: &str = "kubectl-vault_secrets";

/// With this client, only `init` gets the root token.
fn write_client(directory: &Path) -> Result<()> {
    let variables = format!("client='{}' root='{ROOT_TOKEN}'", programs::client()?.display());

    let path = directory.join("kubernetes-vault");
    std::fs::write(&path, format!("#!/bin/bash\n{variables}\n{}", include_str!("administrator.sh")))?;
    Ok(std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755))?)
}

pub struct Shell {
    folder: TempDir,
    environment: Vec<(String, String)>,
}

impl Shell {
    /// For a Vault over http, or over https with its own CA.
    pub fn new(bed: &Testbed, https: bool) -> Result<Self> {
        let vault = bed.vault()?;
        let address = if https { vault.address().to_owned() } else { vault.plain_address() };
        let mut environment = bed.variables()?;
        environment.retain(|(name, _)| https || name != "VAULT_CACERT");
        environment.push(("VAULT_ADDR".to_owned(), address));
        Self::with(bed, vault.program(), &vault.ca().context("Vault serves no TLS")?, environment)
    }

    /// For three nodes of Vault behind their Service.
    pub fn for_cluster(bed: &Testbed, vault: &VaultCluster) -> Result<Self> {
        let mut environment = bed.variables()?;
        let cas = vault.both_cas_file().display().to_string();
        for (name, value) in [("VAULT_ADDR", vault.address()), ("VAULT_TOKEN", ROOT_TOKEN), ("VAULT_CACERT", &cas)] {
            environment.push((name.to_owned(), value.to_owned()));
        }
        Self::with(bed, vault.program(), &vault.ca(), environment)
    }

    fn with(bed: &Testbed, vault_program: &Path, ca: &str, mut environment: Vec<(String, String)>) -> Result<Self> {
        let folder = tempfile::tempdir_in(bed.directory())?;
        let root = repository();
        for name in ["deploy", "charts", "examples"] {
            symlink(root.join(name), folder.path().join(name))?;
        }

        let images = folder.path().join("target/images");
        std::fs::create_dir_all(&images)?;
        symlink(root.join("deploy"), images.join("deploy"))?;

        let charts = root.join("charts/.");
        let copied = std::process::Command::new("cp").arg("-r").arg(charts).arg(&images).status()?;
        ensure!(copied.success(), "cp: {copied}");
        // `release/chart` adds this example to the chart that users get.
        let sample = root.join("deploy/sample-app/token/deployment.yaml");
        std::fs::copy(sample, images.join("kubernetes-vault/examples/sample-app.yaml"))?;

        let bin = folder.path().join("bin");
        std::fs::create_dir(&bin)?;
        bed.write_kubectl(&bin)?;
        symlink(vault_program, bin.join("vault"))?;
        symlink(testbed::helm()?, bin.join("helm"))?;
        symlink(root.join("scripts/add-application"), bin.join("add-application"))?;
        symlink(root.join("scripts/add-values"), bin.join("add-values"))?;
        symlink(programs::client()?, bin.join(PLUGIN))?;
        write_client(&bin)?;
        std::fs::write(folder.path().join("vault-ca.crt"), ca)?;

        let path = format!("{}:{}", bin.display(), std::env::var("PATH").unwrap_or_default());
        environment.push(("PATH".to_owned(), path));
        environment.push(("CONTEXT".to_owned(), "testbed".to_owned()));
        // Without it, each shell would discover the cluster's APIs again.
        environment.push(("KUBECACHEDIR".to_owned(), bed.directory().join(".kube/cache").display().to_string()));
        environment.push(("HOME".to_owned(), folder.path().display().to_string()));
        Ok(Self { folder, environment })
    }

    /// Runs commands in one shell, so that variables are kept. Returns their output.
    pub async fn all(&self, commands: &[String]) -> Result<String> {
        ensure!(!commands.is_empty(), "there is nothing to type");
        let mut printed = String::new();
        for command in commands {
            printed += &self.one(command).await?;
        }
        Ok(printed)
    }

    /// Starts a server with the variables of this shell.
    pub fn start(&self, command: &str) -> Result<Process> {
        Process::start(self.bash(&format!("exec {command}")))
    }

    fn bash(&self, command: &str) -> Command {
        let script = format!(
            "[ ! -e state ] || . ./state\nset -a\n{command}\ncode=$?\nexport -p > state.$$ && mv state.$$ state\nexit $code"
        );
        let mut bash = Command::new("bash");
        bash.args(["-o", "pipefail", "-c", &script])
            .current_dir(self.folder.path())
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .kill_on_drop(true);

        bash
    }

    pub async fn one(&self, command: &str) -> Result<String> {
        let output = self.bash(command).output();
        let output = timeout(LIMIT, output).await.with_context(|| format!("it does not end: {command}"))??;
        let printed = [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).concat();
        ensure!(output.status.success(), "{}: {command}\n{printed}", output.status);
        Ok(printed)
    }
}
