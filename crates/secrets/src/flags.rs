//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;

use crate::kubeconfig::KubeconfigFlags;

pub const AFTER_HELP: &str = "\
It finds Vault as the commands vault and bao do. Your token needs only the
permission read on MOUNT/subkeys/PATH.

Examples:
  kubernetes-vault secrets -n shop
  kubernetes-vault secrets -A secret/shop/db --wait 5m

Exit codes:
  0  each workload is current or unknown
  1  a workload has another state, or the cluster does not answer.
     With --strict or --wait, unknown counts too
  2  the command line, a file or a setting is invalid";

#[derive(clap::Args, Clone, PartialEq, Eq, Debug)]
pub struct Flags {
    /// List only the users of this secret. With a slash at its end, list those of all secrets below it.
    #[arg(value_name = "PATH", value_parser = path)]
    pub(crate) path: Option<String>,
    /// Look at the pods of all namespaces.
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
    /// Look only at the pods with these labels, such as app=web.
    #[arg(short = 'l', long, value_name = "SELECTOR")]
    pub(crate) selector: Option<String>,
    #[command(flatten)]
    pub(crate) kubeconfig: KubeconfigFlags,
    /// Print a row for each pod.
    #[arg(long)]
    pub(crate) pods: bool,
    /// Fail on unknown too.
    #[arg(long)]
    pub(crate) strict: bool,
    /// Wait for at most this time, such as 5m, until each pod is current.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) wait: Option<Duration>,
    /// Check that the KV secrets, versions and keys of these manifests exist. Needs no cluster. Can be repeated.
    #[arg(short, long = "filename", value_name = "FILE", conflicts_with_all = ["all_namespaces", "selector", "pods", "wait"])]
    pub(crate) files: Vec<PathBuf>,
    /// For -f: Secrets and ConfigMaps that the pods read, and that are not in the manifests. Can be repeated.
    #[arg(long, value_name = "FILE", requires = "files")]
    pub(crate) existing: Vec<PathBuf>,
    /// For -f: such an object has no reference. Write secret/NAME or configmap/NAME. Can be repeated.
    #[arg(long, value_name = "OBJECT", requires = "files")]
    pub(crate) no_references_in: Vec<String>,
    /// The output format.
    #[arg(short, long, value_name = "FORMAT", default_value = "text")]
    pub(crate) output: Format,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub(crate) enum Format {
    Text,
    Json,
}

/// Returns the path as a verdict has it.
fn path(text: &str) -> Result<String, String> {
    // A mount alone is not a reference, so a directory gets a name for the check.
    let name = if text.ends_with('/') { "a" } else { "" };
    let reference = references::parse(&format!("{text}{name}")).map_err(|error| error.to_string())?;
    let source = reference.source;
    if reference.key.is_some() || !source.parameters.is_empty() {
        return Err("write only the path, such as secret/shop/db".to_owned());
    }
    let path = source.path.strip_suffix(name).unwrap_or(&source.path);
    Ok(format!("{}{}", source.namespace(), references::encode(path)))
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    wire::duration::parse(text).ok().and_then(|time| time.try_into().ok()).ok_or("write a time such as 90s or 5m")
}
