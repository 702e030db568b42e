//! A pod's network namespace with an init container in it, and its credential files.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use support::process::{Exited, Process};
use support::programs;
use tempfile::TempDir;
use tokio::process::Command;

use crate::helpers::world::World;

pub(crate) const PORT: u16 = 50000;

pub(crate) struct Pod {
    namespace: String,
    pub(crate) ip: Ipv4Addr,
    pub(crate) directory: TempDir,
    role_id: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct CredentialFile {
    pub(crate) name: String,
    pub(crate) mode: u32,
}

impl Pod {
    /// Creates a network namespace with a link to the servers.
    pub(crate) async fn new(world: &World) -> Result<Self> {
        let number = world.next_number();
        let [high, low] = number.to_be_bytes();
        let ip = Ipv4Addr::new(10, 78, high, low);

        let namespace = format!("compat{number}");
        run("ip", &["netns", "add", &namespace]).await?;

        let batch = format!(
            "ip link add c{number} type veth peer name eth0 netns {namespace} && \
             ip link set c{number} up && \
             ip -n {namespace} link set lo up && \
             ip -n {namespace} addr add {ip}/32 dev eth0 && \
             ip -n {namespace} link set eth0 up && \
             ip -n {namespace} route add default dev eth0 && \
             ip route add {ip}/32 dev c{number}"
        );
        run("sh", &["-c", &batch]).await?;
        Ok(Self { namespace, ip, directory: tempfile::tempdir()?, role_id: world.role_id.clone() })
    }

    pub(crate) fn address(&self) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(self.ip), PORT)
    }

    /// Starts the init container with these variables, VAULT_ROLE_ID and CREDENTIALS_PATH. An empty value unsets a
    /// variable.
    pub(crate) fn start(&self, environment: &[(&str, &str)], arguments: &[&str]) -> Result<Process> {
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &self.namespace])
            .arg(programs::init()?)
            .args(arguments)
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("VAULT_ROLE_ID", &self.role_id)
            .env("CREDENTIALS_PATH", self.directory.path())
            .envs(environment.iter().copied());

        Process::start(command)
    }

    pub(crate) async fn listening(&self, environment: &[(&str, &str)]) -> Result<Process> {
        let mut init = self.start(environment, &[])?;
        init.wait_for_log("Listening on port").await?;
        Ok(init)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn file(&self, name: &str) -> Result<String> {
        std::fs::read_to_string(self.path(name)).with_context(|| format!("no {name}"))
    }

    /// All files in the credentials directory, by name. Anything but a regular file has mode 0.
    pub(crate) fn files(&self) -> Result<Vec<CredentialFile>> {
        let mut found = Vec::new();
        for entry in std::fs::read_dir(self.directory.path())? {
            let (entry, is_file) = entry.and_then(|e| Ok((e.file_type()?.is_file(), e))).map(|(f, e)| (e, f))?;
            let mode = if is_file { entry.metadata()?.permissions().mode() & 0o7777 } else { 0 };
            found.push(CredentialFile { name: entry.file_name().to_string_lossy().into_owned(), mode });
        }

        found.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(found)
    }

    /// Expects exit code 0 and exactly these files, each with mode 0444.
    pub(crate) fn expect_done(&self, ended: &Exited, names: &[&str]) -> Result<()> {
        ended.expect(0, &[])?;
        let expected: Vec<_> =
            names.iter().map(|&name| CredentialFile { name: name.to_owned(), mode: 0o444 }).collect();
        let left = self.files()?;
        ensure!(left == expected, "{left:?} instead of {expected:?}");
        Ok(())
    }
}

async fn run(program: &str, arguments: &[&str]) -> Result<()> {
    let output = Command::new(program).args(arguments).output().await.with_context(|| format!("no {program}"))?;
    ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
