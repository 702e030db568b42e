//! The command line of `watch`.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use api_clients::kubeconfig::KubeconfigFlags;
use config::ListenAddr;
use domain::pod_name::parse_namespace;

use super::vault_schedule::RefreshInterval;

pub const AFTER_HELP: &str = "\
It finds the cluster and Vault as the command secrets does, and reads no value.
The Helm chart installs it with watcher.enabled: see docs/watcher.md.

Example:
  kubernetes-vault watch --listen 127.0.0.1:9090 -n shop,blog

Exit codes:
  0  it was stopped
  1  it cannot listen on the address
  2  the command line or a setting is invalid";

#[derive(clap::Args, Clone, PartialEq, Eq, Debug)]
pub struct Flags {
    /// Serve /metrics and the health probes at this address, such as :9090 or 127.0.0.1:9090.
    #[arg(long, value_name = "ADDRESS", value_parser = listen_address)]
    pub(super) listen: ListenAddr,
    /// Check the pods of these namespaces, separated by commas [default: that of the context].
    // The id is that of the global option, which this one replaces.
    #[arg(id = "namespace", short, long = "namespaces", alias = "namespace", value_name = "NAMES")]
    #[arg(value_delimiter = ',', value_parser = |name: &str| parse_namespace(name.trim()))]
    namespaces: Vec<String>,
    /// Check the pods of all namespaces, whatever -n says.
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// Check only the pods with these labels, such as app=web.
    #[arg(short = 'l', long, value_name = "SELECTOR")]
    pub(super) selector: Option<String>,
    /// Set vault-refresh on each pod whose sidecar has an older version of a KV secret or a static role. Needs the
    /// chart's admission policy.
    #[arg(long)]
    pub(super) refresh: bool,
    /// Refresh only the pods with these labels, such as tier!=database.
    #[arg(long, value_name = "SELECTOR", requires = "refresh")]
    pub(super) refresh_selector: Option<String>,
    /// Ask Vault this often for each path that a refresh would update. Each request is two lines in its audit log. With
    /// auto, a path is asked for more often the more pods share it.
    #[arg(long, value_name = "SECONDS", default_value = "5", requires = "refresh", value_parser = refresh_interval)]
    refresh_interval_seconds: RefreshInterval,
    /// Log in to Vault with a service account token, as this role [default: use VAULT_TOKEN].
    #[arg(long, value_name = "NAME")]
    pub(super) vault_role: Option<String>,
    /// The path of Vault's JWT auth or Kubernetes auth.
    #[arg(long, value_name = "PATH", default_value = "kubernetes", requires = "vault_role")]
    pub(super) vault_auth_mount: String,
    /// The service account token for the login. It is read again for each login.
    #[arg(long, value_name = "FILE", default_value = "/var/run/secrets/vault-login/token", requires = "vault_role")]
    pub(super) vault_jwt_file: PathBuf,
    /// Send at most this many requests to Vault in a second.
    #[arg(long, value_name = "NUMBER", default_value = "20")]
    pub(super) vault_requests_per_second: NonZeroU32,
    #[command(flatten)]
    pub(super) kubeconfig: KubeconfigFlags,
}

fn listen_address(text: &str) -> Result<ListenAddr, &'static str> {
    text.parse().map_err(|()| "write :PORT, IPv4:PORT or [IPv6]:PORT")
}

fn refresh_interval(text: &str) -> Result<RefreshInterval, &'static str> {
    match text.parse() {
        Ok(seconds @ 1..=60) => Ok(RefreshInterval::Fixed(Duration::from_secs(seconds))),
        _ if text == "auto" => Ok(RefreshInterval::Auto),
        _ => Err("write a number from 1 to 60, or auto"),
    }
}

impl Flags {
    /// Returns `None` without `--refresh`.
    pub(super) fn refresh_interval(&self) -> Option<RefreshInterval> {
        self.refresh.then_some(self.refresh_interval_seconds)
    }

    /// Returns at least one. `None` stands for all namespaces.
    pub(super) fn scopes(&self, of_context: &str) -> BTreeSet<Option<String>> {
        if self.all_namespaces {
            return [None].into();
        }

        let mut names: BTreeSet<&str> = self.namespaces.iter().map(String::as_str).collect();
        if names.is_empty() {
            names.insert(of_context);
        }

        names.into_iter().map(|name| Some(name.to_owned())).collect()
    }
}
