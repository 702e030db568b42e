//! The command line.

use std::path::PathBuf;

use api_clients::kubeconfig::KubeconfigFlags;
use domain::ids::RoleName;

pub const AFTER_HELP: &str = "\
Examples:
  kubernetes-vault check --injection -n shop
  kubernetes-vault check --bindings bindings.yaml --approle shop.web -n shop
  kubectl -n kubernetes-vault exec service/kubernetes-vault -- \\
    kubernetes-vault check --all-pods

Exit codes:
  0  there is no error. There may be warnings
  1  there is an error
  2  the command line or the configuration is invalid
  3  a part could not be checked";

const NOT_WITH_INJECTION: &[&str] = &["all_pods", "approles", "bindings"];

#[derive(clap::Args, Clone, PartialEq, Eq, Debug, Default)]
#[command(mut_args = |argument| KubeconfigFlags::only_with(argument, "injection", NOT_WITH_INJECTION))]
pub struct Flags {
    /// Also check running pods: their bindings, their AppRoles, and whether their keep sidecar can get a new token.
    #[arg(short = 'A', long)]
    pub all_pods: bool,
    /// Also check this AppRole for a pod in --namespace that does not exist yet. Can be repeated.
    #[arg(long = "approle", value_name = "NAME", value_parser = RoleName::parse)]
    pub approles: Vec<RoleName>,
    /// The service account of that pod [default: default].
    #[arg(long, value_name = "NAME", requires = "approles")]
    pub service_account: Option<String>,
    /// Check only these bindings, a file or a directory. Needs no configuration, cluster or Vault.
    #[arg(long, value_name = "PATH", conflicts_with = "all_pods")]
    pub bindings: Option<PathBuf>,
    /// Check only the admission policies for the label, with dry runs of pods in --namespace. Needs the permission to
    /// create pods, but no configuration or Vault.
    #[arg(long, conflicts_with_all = NOT_WITH_INJECTION)]
    pub injection: bool,
    #[command(flatten)]
    pub kubeconfig: KubeconfigFlags,
}
