//! The command-line flags. [`super::settings`] checks which of them can be combined.

use std::path::PathBuf;

use super::one_of::one_of;
use super::policies::ApiVersion;
use super::profile::{Mode, Profile};

/// The flags of `kubernetes-vault manifests`.
#[derive(clap::Args, Clone, PartialEq, Eq, Debug, Default)]
pub struct Flags {
    /// The profile to print. Without it, --output-dir writes all profiles.
    #[arg(value_name = "PROFILE", value_parser = one_of(&Profile::ALL))]
    pub profile: Option<Profile>,

    /// Write a Kustomize base and overlay into this directory instead of printing.
    #[arg(long, value_name = "DIR")]
    pub output_dir: Option<PathBuf>,

    /// The namespace to install into [default: depends on PROFILE, usually kubernetes-vault].
    #[arg(long, short = 'n', value_name = "NAME")]
    pub namespace: Option<String>,

    /// The namespaces whose pods are served: one name, for which a Role is sufficient, or "~" and a regular expression
    /// [default: depends on PROFILE].
    #[arg(long, value_name = "NAME|~REGEX")]
    pub watch_namespace: Option<String>,

    /// Vault's address, as pods reach it [default: `addr` in the Secret].
    #[arg(long, value_name = "URL")]
    pub vault_addr: Option<String>,

    /// Override the image of controller, init or sample-app. Needs a tag or digest. Can be repeated.
    #[arg(long = "image", value_name = "NAME=IMAGE")]
    pub images: Vec<String>,

    /// The number of controller replicas [default: 3].
    #[arg(long, value_name = "NUMBER")]
    pub replicas: Option<u32>,

    /// The Secret with `addr` and `token`; for sample-app, with `role-id` [default: kubernetes-vault; sample-app].
    #[arg(long, value_name = "NAME")]
    pub secret: Option<String>,

    /// The Secret with certificates. For monitoring: Prometheus' client certificate, to scrape over https [default:
    /// kubernetes-vault-tls; none for monitoring].
    #[arg(long, value_name = "NAME")]
    pub tls_secret: Option<String>,

    /// The namespace of Prometheus, the only one that may connect to the metrics endpoint [default: monitoring].
    #[arg(long, value_name = "NAME")]
    pub prometheus_namespace: Option<String>,

    /// Add a ConfigMap with example bindings, which say which pods may have which AppRoles. For several namespaces, the
    /// controller does not start without that ConfigMap.
    #[arg(long)]
    pub bindings: bool,

    /// Let running pods call for another token, as the sidecar `keep` does [default: on for production and external-ca].
    #[arg(long)]
    pub calls: bool,

    /// Add a ClusterRole for TokenReviews, for pod tokens that the cluster's published keys cannot verify [default: on,
    /// except for one-namespace].
    #[arg(long)]
    pub token_review: bool,

    /// Add the admission policies that complete pods with the label pod.boostport.com/vault-approle.
    #[arg(long)]
    pub injection: bool,

    /// The version of MutatingAdmissionPolicy: v1beta1 for Kubernetes 1.34 and 1.35 [default: v1].
    #[arg(long, value_name = "VERSION", value_parser = one_of(&ApiVersion::ALL))]
    pub injection_api_version: Option<ApiVersion>,

    /// Add only the policies that refuse pods and workloads that cannot work. Needs Kubernetes 1.30 [default: on with
    /// --injection].
    #[arg(long)]
    pub validation: bool,

    /// The PKI mount that `kubernetes-vault init --pki-mount` has set up for production [default: pki].
    #[arg(long, value_name = "PATH")]
    pub pki_mount: Option<String>,

    /// The namespace of the controller to which sample-app authenticates [default: kubernetes-vault; with --namespace
    /// alone, the pod does not authenticate].
    #[arg(long, value_name = "NAME")]
    pub controller_namespace: Option<String>,

    /// What the init container gives to sample-app [default: token].
    #[arg(long, value_name = "MODE", value_parser = one_of(&Mode::ALL))]
    pub mode: Option<Mode>,
}
