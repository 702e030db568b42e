//! The command line.

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use verdicts::{CLOCK_ERROR_SECONDS, SecretPath};

use api_clients::clock::now_seconds;
use api_clients::kubeconfig::KubeconfigFlags;

pub const AFTER_HELP: &str = "\
It finds Vault as the commands vault and bao do. Your token needs only the
permission read on MOUNT/subkeys/PATH, and on MOUNT/static-roles/NAME.

Examples:
  kubernetes-vault secrets -n shop
  kubernetes-vault secrets -A secret/shop/db --prove --wait 5m
  kubernetes-vault secrets -n shop -l app=web --refresh

Exit codes:
  0  each workload is current, or only has a doubt
  1  a workload has a fault, or the cluster refuses a refresh
  2  the command line, a file or a setting is invalid
  3  a workload is unknown, or the cluster does not show the selected pods

--strict and --prove exit with 1 in place of 3. With --prove, a doubt fails too.";

/// The start of 2015, before Vault's first release. A number such as 20270131 would otherwise prove each pod.
const CHANGED_AT_MIN: i64 = 1_420_070_400;

#[derive(clap::Args, Clone, PartialEq, Eq, Debug)]
pub struct Flags {
    /// List only the users of this secret. With a slash at its end, list those of all secrets below it.
    #[arg(value_name = "PATH", value_parser = path)]
    pub(crate) path: Option<SecretPath>,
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
    /// Exit with 1 in place of 3, and accept a PATH or a selector that matches no pod.
    #[arg(long)]
    pub(crate) strict: bool,
    /// Succeed only with evidence that no selected container has an older value.
    #[arg(long)]
    pub(crate) prove: bool,
    /// When you last changed or revoked a secret for which Vault does not tell that, such as a lease. Write the output of
    /// `date +%s`, or a time such as 2027-01-31T14:05:00Z.
    #[arg(long, value_name = "TIME", value_parser = past_time, conflicts_with = "files")]
    pub(crate) changed_at: Option<i64>,
    /// Wait for this time, such as 5m, until each pod is current, or proven. The first round always finishes, even if
    /// silent nodes make it take longer.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(crate) wait: Option<Duration>,
    /// First ask the selected sidecars to read their secrets and check their leases now. Needs the permission patch on
    /// pods. Without --wait, --prove or --strict, the command then exits.
    #[arg(long, conflicts_with = "files")]
    pub(crate) refresh: bool,
    /// Check that the KV secrets, versions and keys of these manifests exist. Needs no cluster. Can be repeated.
    #[arg(short, long = "filename", value_name = "FILE", conflicts_with_all = ["all_namespaces", "selector", "pods", "wait"])]
    pub(crate) files: Vec<PathBuf>,
    /// For -f: Secrets and ConfigMaps that the pods read, and that are not in the manifests. Can be repeated.
    #[arg(long, value_name = "FILE", requires = "files")]
    pub(crate) existing: Vec<PathBuf>,
    /// For -f: the mount that ~ stands for, as in the chart's installation.store.
    #[arg(long, value_name = "MOUNT", requires = "files")]
    pub(crate) store: Option<lint::Store>,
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

fn path(text: &str) -> Result<SecretPath, String> {
    // A mount alone is not a reference, so a directory gets a name for the check.
    let name = if text.ends_with('/') { "a" } else { "" };
    let reference = references::parse(&format!("{text}{name}")).map_err(|error| error.to_string())?;
    let source = reference.source;
    if reference.key.is_some() || !source.parameters.is_empty() {
        return Err("write only the path, such as secret/shop/db".to_owned());
    }
    if source.needs_store() {
        return Err("write the store's mount in place of ~, such as secret/shop/db".to_owned());
    }

    let path = source.path.strip_suffix(name).unwrap_or(&source.path);
    Ok(SecretPath { namespace: source.namespace().to_owned(), path: references::encode(path).to_string() })
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    wire::duration::parse(text).ok().and_then(|time| time.try_into().ok()).ok_or("write a time such as 90s or 5m")
}

/// Returns Unix seconds.
fn past_time(text: &str) -> Result<i64, &'static str> {
    let text = text.trim();
    let seconds = text.parse().or_else(|_| text.parse().map(jiff::Timestamp::as_second));

    match seconds {
        Ok(seconds) if seconds > now_seconds() + CLOCK_ERROR_SECONDS => {
            Err("this time is in the future. Check its time zone, and that a number counts seconds")
        }
        Ok(seconds) if seconds >= CHANGED_AT_MIN => Ok(seconds),
        _ => Err("write the output of `date +%s`, or a time with its zone, such as 2027-01-31T14:05:00Z"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_of_a_change_is_exact_and_past() {
        for text in ["1700000000", "1700000000\r", "2023-11-14T22:13:20.9Z", "2023-11-14 23:13:20+01:00"] {
            assert_eq!(past_time(text), Ok(1_700_000_000), "{text}");
        }

        for text in ["", "0", "20231114", "2023-11-14", "2023-11-14T22:13:20", "1700000000000", "5m"] {
            assert!(past_time(text).is_err(), "{text}");
        }
    }
}
