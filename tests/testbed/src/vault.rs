//! A real Vault server on the bridge, with its data in memory.
//!
//! It does not run in development mode, so that a case can seal and restart it or use TLS. As in development mode,
//! the root token is known and a KV store is mounted at `secret/`.

mod api;
mod cluster;
mod node;
mod service;
mod setup;

pub use api::{ROOT_TOKEN, StatusError, VaultApi};
pub use cluster::VaultCluster;
pub use node::VaultNode;
pub use setup::{ControllerPolicy, KV_MOUNT, TokenRole, controller_rules};

use std::fs;
use std::net::Ipv4Addr;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use vaultrs::sys;

use self::api::typed;
use crate::pki::Authority;
use crate::process::Server;
use crate::{network, sandbox};

pub(crate) const VAULT_PORT: u16 = 8200;
/// The port that requires a client certificate, with TLS.
const STRICT_PORT: u16 = 8210;
/// The port for http, with TLS.
const PLAIN_PORT: u16 = 8220;
/// A start takes about a second, but longer while the control plane starts.
const START_LIMIT: Duration = Duration::from_secs(60);
/// The time to stop before the process is killed.
const STOP_GRACE: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default)]
pub struct VaultOptions {
    /// Serves TLS, with a certificate from its own CA ([`Vault::ca`]).
    pub tls: bool,
    /// Keeps the data on the tmpfs for [`Vault::restart`]. Slower than memory.
    pub lasting: bool,
}

pub struct Vault {
    program: PathBuf,
    directory: PathBuf,
    authority: Option<Authority>,
    /// For [`Vault::change_ca`].
    next_authority: Authority,
    ip: Ipv4Addr,
    api: VaultApi,
    unseal_key: String,
    process: Mutex<Option<Server>>,
}

impl Deref for Vault {
    type Target = VaultApi;

    fn deref(&self) -> &VaultApi {
        &self.api
    }
}

impl Vault {
    /// Starts one more Vault at its own address, for a case that seals it. It is killed when it is dropped.
    pub async fn start_another(options: &VaultOptions) -> Result<Self> {
        let (number, directory) = sandbox::claim_directory()?;
        let ip = network::server_ip(number);
        network::add_address(ip).await?;
        Self::start(&sandbox::servers()?.vault, options, directory, ip).await
    }

    /// Starts, initialises and unseals Vault.
    pub(crate) async fn start(
        program: &Path,
        options: &VaultOptions,
        directory: PathBuf,
        ip: Ipv4Addr,
    ) -> Result<Self> {
        let authority = options.tls.then(|| Authority::new("testbed-vault")).transpose()?;
        write_config(options, authority.as_ref(), &directory, ip)?;

        let scheme = if options.tls { "https" } else { "http" };
        let address = format!("{scheme}://{ip}:{VAULT_PORT}");

        let next_authority = Authority::new("testbed-vault-next")?;
        let cas = authority.as_ref().map(|authority| authority.pem() + &next_authority.pem());
        let mut vault = Self {
            program: program.to_owned(),
            api: VaultApi::new(&address, ROOT_TOKEN, cas.as_deref())?,
            authority,
            next_authority,
            ip,
            unseal_key: String::new(),
            process: Mutex::new(None),
            directory,
        };
        vault.spawn().await?;

        let mut created = typed(sys::start_initialization(&vault.client, 1, 1, None)).await?;
        vault.unseal_key = created.keys.remove(0);
        vault.unseal().await?;
        vault.api.finish_initialization(&created.root_token).await?;
        Ok(vault)
    }

    /// The CA of Vault's certificate as PEM, with TLS.
    #[must_use]
    pub fn ca(&self) -> Option<String> {
        self.authority.as_ref().map(Authority::pem)
    }

    /// The CA of Vault's certificate after [`change_ca`](Self::change_ca), as PEM.
    #[must_use]
    pub fn next_ca(&self) -> String {
        self.next_authority.pem()
    }

    /// Tells Vault to show a certificate of [`next_ca`](Self::next_ca) on new connections. Needs TLS.
    pub async fn change_ca(&self) -> Result<()> {
        ensure!(self.authority.is_some(), "this Vault serves no TLS");
        write_certificate(&self.next_authority, &self.directory, self.ip)?;
        self.signal(Signal::HUP).await
    }

    /// The address that requires a certificate from [`Vault::client_certificate`], with TLS.
    #[must_use]
    pub fn strict_address(&self) -> String {
        self.address.replace(&VAULT_PORT.to_string(), &STRICT_PORT.to_string())
    }

    /// The address without TLS.
    #[must_use]
    pub fn plain_address(&self) -> String {
        match self.address.strip_prefix("https") {
            Some(rest) => format!("http{}", rest.replace(&VAULT_PORT.to_string(), &PLAIN_PORT.to_string())),
            None => self.address.clone(),
        }
    }

    /// A client certificate that Vault trusts, and its key, as PEM. Needs TLS.
    pub fn client_certificate(&self) -> Result<(String, String)> {
        let authority = self.authority.as_ref().context("this Vault serves no TLS")?;
        let pair = authority.client("kubernetes-vault", "controllers")?;
        Ok((pair.certificate, pair.key))
    }

    /// The CA with its key as PEM, to import into a PKI mount.
    #[must_use]
    pub fn ca_bundle(&self) -> Option<String> {
        self.authority.as_ref().map(Authority::bundle)
    }

    /// The program, which is also the command-line client.
    #[must_use]
    pub fn program(&self) -> &Path {
        &self.program
    }

    pub async fn seal(&self) -> Result<()> {
        typed(sys::seal(&self.client)).await
    }

    /// Unseals Vault and waits until it is active.
    pub async fn unseal(&self) -> Result<()> {
        let status = typed(sys::unseal(&self.client, Some(self.unseal_key.clone()), None, None)).await?;
        ensure!(!status.sealed, "Vault is still sealed: {status:?}");

        let mut process = self.process.lock().await;
        let process = process.as_mut().context("Vault is stopped")?;

        // Not the typed request: OpenBao's answer lacks some of Vault's fields.
        let is_active = || async { self.call(Method::GET, "sys/health", None, None).await.map(drop) };
        process.wait_until("active node", START_LIMIT, is_active).await
    }

    /// Pauses the process: the kernel accepts connections, but no request is answered.
    pub async fn pause(&self) -> Result<()> {
        self.process.lock().await.as_mut().context("Vault is stopped")?.pause().await
    }

    pub async fn resume(&self) -> Result<()> {
        self.signal(Signal::CONT).await
    }

    /// Kills the process, like a crash. Without [`VaultOptions::lasting`] the data is lost.
    pub async fn kill(&self) {
        if let Some(mut process) = self.process.lock().await.take() {
            process.kill().await;
        }
    }

    /// Starts and unseals Vault after [`kill`](Self::kill). Needs [`VaultOptions::lasting`].
    pub async fn restart(&self) -> Result<()> {
        self.spawn().await?;
        self.unseal().await
    }

    #[must_use]
    pub fn log(&self) -> PathBuf {
        self.directory.join("vault.log")
    }

    pub(crate) async fn stop(&self) {
        if let Some(mut process) = self.process.lock().await.take() {
            process.stop(STOP_GRACE).await;
        }
    }

    async fn signal(&self, signal: Signal) -> Result<()> {
        self.process.lock().await.as_ref().context("Vault is stopped")?.signal(signal)
    }

    async fn spawn(&self) -> Result<()> {
        let mut slot = self.process.lock().await;
        ensure!(slot.is_none(), "Vault is already running");

        let arguments = ["server".to_owned(), format!("-config={}", self.directory.join("vault.json").display())];
        let process = slot.insert(Server::spawn("vault", &self.program, &arguments, &self.directory)?);
        process
            .wait_until("listener", START_LIMIT, || async {
                self.call(Method::GET, "sys/seal-status", None, None).await.map(drop)
            })
            .await
    }
}

/// Returns the paths of the certificate and its key.
fn write_certificate(authority: &Authority, directory: &Path, ip: Ipv4Addr) -> Result<(PathBuf, PathBuf)> {
    let pair = authority.server("vault", &["vault", "vault.default.svc", "localhost"], &[ip])?;
    let (certificate, key) = (directory.join("vault.crt"), directory.join("vault.key"));
    fs::write(&certificate, pair.certificate)?;
    fs::write(&key, pair.key)?;
    Ok((certificate, key))
}

fn write_config(options: &VaultOptions, authority: Option<&Authority>, directory: &Path, ip: Ipv4Addr) -> Result<()> {
    let mut listener = json!({"address": format!("{ip}:{VAULT_PORT}")});
    let mut more = Vec::new();
    if let Some(authority) = authority {
        let (certificate, key) = write_certificate(authority, directory, ip)?;
        listener["tls_cert_file"] = json!(certificate);
        listener["tls_key_file"] = json!(key);

        let client_cas = directory.join("vault-clients.crt");
        fs::write(&client_cas, authority.pem())?;

        let mut other = listener.clone();
        other["address"] = json!(format!("{ip}:{STRICT_PORT}"));
        other["tls_require_and_verify_client_cert"] = json!(true);
        other["tls_client_ca_file"] = json!(client_cas);

        let plain = json!({"address": format!("{ip}:{PLAIN_PORT}"), "tls_disable": true});
        more = vec![json!({"tcp": other}), json!({"tcp": plain})];
    } else {
        listener["tls_disable"] = json!(true);
    }

    let storage =
        if options.lasting { json!({"file": {"path": directory.join("vault-data")}}) } else { json!({"inmem": {}}) };
    let listeners: Vec<Value> = [json!({"tcp": listener})].into_iter().chain(more).collect();
    let config = json!({
        "listener": listeners,
        "storage": storage,
        "disable_mlock": true,
        "log_level": "info",
    });

    let path = directory.join("vault.json");
    fs::write(&path, config.to_string()).with_context(|| format!("cannot write {}", path.display()))
}
