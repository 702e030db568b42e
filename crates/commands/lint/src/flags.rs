//! The command line.

use std::path::PathBuf;

use api_clients::kubeconfig::KubeconfigFlags;
use clap::{ArgGroup, ValueEnum};

use crate::listing::Store;
use crate::vault_policy::Mount;

pub const AFTER_HELP: &str = "\
Examples:
  helm template blog ./chart --values values.yaml |
    kubernetes-vault lint --values values.yaml --fix --approle shop.blog
  kubernetes-vault lint --cluster -A

Exit codes:
  0  there is no error
  1  there is an error. With --strict, advice and unchecked parts count too
  2  the command line is invalid, or the input cannot be read
  3  a part is unchecked. For --fix and --policy, only one with a reference";

/// The name of a role is also a key of a ConfigMap.
const ROLE_BYTES_MAX: usize = 253;

const NOT_WITH_CLUSTER: &[&str] = &["files", "values", "existing", "fix", "policy"];

#[derive(clap::Args, Clone, PartialEq, Eq, Debug, Default)]
#[command(group(ArgGroup::new("login").args(["approle", "role"]).requires("fix")))]
#[command(mut_args = |argument| KubeconfigFlags::only_with(argument, "cluster", NOT_WITH_CLUSTER))]
pub struct Flags {
    /// Manifests in YAML or JSON [default: standard input, which is also -].
    #[arg(value_name = "FILE")]
    pub(crate) files: Vec<PathBuf>,
    /// The values that the chart got. They show which references it has hashed or left out. Can be repeated.
    #[arg(long, value_name = "FILE")]
    pub(crate) values: Vec<PathBuf>,
    /// The chart got no values with a reference.
    #[arg(long, conflicts_with = "values")]
    pub(crate) no_values: bool,
    /// Secrets and ConfigMaps that the pods read, and that are not in the manifests. They are never printed. Can be
    /// repeated.
    #[arg(long, value_name = "FILE")]
    pub(crate) existing: Vec<PathBuf>,
    /// Nothing reads this secret/NAME or configmap/NAME, so its references may stay text. Can be repeated.
    #[arg(long, value_name = "OBJECT")]
    pub(crate) allow_unread: Vec<String>,
    /// You have checked this KIND/NAME yourself, so what lint cannot check there is only advice. Can be repeated.
    #[arg(long, value_name = "OBJECT")]
    pub(crate) allow_unchecked: Vec<String>,
    /// Exit with 1 for advice and for unchecked parts too.
    #[arg(long)]
    pub(crate) strict: bool,
    /// List the workload, service account, role, path and key of each reference. With --fix, list those of its result.
    #[arg(long, conflicts_with = "patches")]
    pub(crate) references: bool,
    /// Print the least Vault policy for the pods with this role. If it could lack a path, print nothing.
    #[arg(long, value_name = "ROLE", value_parser = role, conflicts_with_all = ["patches", "references"])]
    pub(crate) policy: Option<String>,
    /// The KV store that ~ stands for, as in the chart's installation.store.
    #[arg(long, value_name = "MOUNT")]
    pub(crate) store: Option<Store>,
    /// For --policy: the engine of a mount, which is kv2, kv1, pki or other [default: secret=kv2]. Can be repeated.
    #[arg(long = "mount", value_name = "MOUNT=ENGINE", value_parser = Mount::parse, requires = "policy")]
    pub(crate) mounts: Vec<Mount>,
    /// This secret/NAME or configmap/NAME is not in the input, and has no reference. Can be repeated.
    #[arg(long, value_name = "OBJECT")]
    pub(crate) no_references_in: Vec<String>,
    /// Print the manifests with the labels and annotations that they lack. If an error remains, print nothing.
    #[arg(long, requires = "login")]
    pub(crate) fix: bool,
    /// For --fix: the AppRole of the pods that have no label.
    #[arg(long, value_name = "NAME", value_parser = role)]
    pub(crate) approle: Option<String>,
    /// For --fix: their role for the service account login.
    #[arg(long, value_name = "NAME", value_parser = role)]
    pub(crate) role: Option<String>,
    /// For --fix: print the changes as Kustomize patches, for Flux and Argo CD.
    #[arg(long, requires = "fix")]
    pub(crate) patches: bool,
    /// The format of the findings and references. Beside manifests or a table, findings go to standard error.
    #[arg(short, long, value_name = "FORMAT", default_value = "text")]
    pub(crate) output: Format,
    /// Check the workloads, Secrets and ConfigMaps of the cluster, and what its pods report. Reads the Secrets.
    #[arg(long, help_heading = "The cluster", conflicts_with_all = NOT_WITH_CLUSTER)]
    pub(crate) cluster: bool,
    /// Check all namespaces.
    #[arg(short = 'A', long, help_heading = "The cluster", requires = "cluster", conflicts_with_all = NOT_WITH_CLUSTER)]
    pub(crate) all_namespaces: bool,
    #[command(flatten)]
    pub(crate) kubeconfig: KubeconfigFlags,
    #[arg(skip)]
    pub(crate) is_post_renderer: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, ValueEnum)]
pub(crate) enum Format {
    #[default]
    Text,
    Json,
}

impl Flags {
    pub(crate) fn lists_references(&self) -> bool {
        self.references || self.policy.is_some()
    }
}

fn role(text: &str) -> Result<String, &'static str> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let is_valid = text.len() <= ROLE_BYTES_MAX
        && text.starts_with(is_word)
        && text.ends_with(is_word)
        && text.chars().all(|c| is_word(c) || c == '-' || c == '.');
    is_valid.then(|| text.to_owned()).ok_or("a role has up to 253 letters, digits and _, with - and . inside")
}
