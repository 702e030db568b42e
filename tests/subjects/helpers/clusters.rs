//! What the cases need: clusters, the command under test, and the files of `deploy/`.

use std::path::PathBuf;
use std::process::{Command, Output};

use anyhow::{Context as _, Result, ensure};
use futures::future::LocalBoxFuture;
use support::paths::repository;
use support::programs;
use testbed::{Builder, ControlPlaneOptions, Image, Testbed, VaultOptions};

use super::helm::remove_policies;
use super::shell::Shell;
use crate::injection::set_shared_release;

pub(crate) type Function = for<'a> fn(&'a Testbed) -> LocalBoxFuture<'a, Result<()>>;

/// A case has its servers to itself, because cases apply objects with the same names.
#[derive(Clone, Copy)]
pub(crate) enum Needs {
    /// A control plane without nodes: it accepts or refuses objects, but runs nothing.
    ApiServer,
    /// The same, with the chart and its default values. Cases share that installation, and each has its own namespace.
    Installed,
    /// Nodes and a Vault over https, without any installation.
    Cluster,
    /// The same with OpenBao, which has namespaces.
    OpenBao,
    /// The same, with images for Java, nginx and curl.
    Java,
    /// The same, with the programs of Argo.
    Argo,
}

impl Needs {
    /// Returns how to get the programs that this run lacks.
    pub(crate) fn missing(self) -> Option<&'static str> {
        let (variable, remedy) = match self {
            Self::ApiServer | Self::Installed | Self::Cluster => return None,
            Self::OpenBao => ("KV_OPENBAO", "KV_OPENBAO=default"),
            Self::Java => ("KV_JAVA", "make test-certificates"),
            Self::Argo => ("KV_ARGO", "make argo"),
        };
        std::env::var_os(variable).is_none_or(|value| value.is_empty()).then_some(remedy)
    }
}

/// Each replica of `production` needs its own node, and the quick start may be installed as well.
const NODES: u8 = 4;

/// The directories of `deploy/`, and the arguments that print the same objects.
pub(crate) const DOCUMENTED: [(&str, &[&str]); 11] = [
    ("quick-start", &["quick-start"]),
    ("replicated", &["replicated"]),
    ("production", &["production"]),
    ("external-ca", &["external-ca"]),
    ("one-namespace", &["one-namespace"]),
    ("reference", &["reference"]),
    ("monitoring", &["monitoring"]),
    ("monitoring-tls", &["monitoring", "--tls-secret=kubernetes-vault-scraper"]),
    ("sample-app/token", &["sample-app"]),
    ("sample-app/secret-id", &["sample-app", "--mode=secret-id"]),
    ("sample-app/wrapped-secret-id", &["sample-app", "--mode=wrapped-secret-id"]),
];

/// What the client creates for the manual's installations, apart from the objects of applications and teams.
pub(crate) const IN_VAULT: [&str; 15] = [
    "sys/auth/approle",
    "sys/mounts/pki",
    "sys/mounts/secret",
    "sys/policies/acl/sample-app",
    "sys/policies/acl/kubernetes-vault",
    "sys/policies/acl/kubernetes-vault-pki",
    "auth/token/roles/kubernetes-vault",
    "sys/auth/kubernetes-vault",
    "sys/auth/kubernetes-vault-jwt",
    "sys/mounts/kubernetes-vault-pki",
    "sys/policies/acl/kubernetes-vault-controller",
    "sys/policies/acl/kubernetes-vault-applications",
    "sys/policies/acl/kubernetes-vault-watcher",
    "sys/policies/acl/kubernetes-vault-administrator",
    "sys/policies/acl/approle-administrator",
];
/// The manual's second installation, and its store.
const OF_STAGING: [&str; 4] =
    ["sys/auth/staging", "sys/auth/staging-jwt", "sys/mounts/staging-pki", "sys/mounts/staging-secret"];
const IN_CLUSTER: &str = "kubectl delete --ignore-not-found namespace kubernetes-vault team-a vault-system &&
    kubectl delete --ignore-not-found -k deploy/production &&
    kubernetes-vault manifests production --namespace=vault-system | kubectl delete --ignore-not-found -f - &&
    kubectl delete configmaps --all-namespaces --field-selector metadata.name=kubernetes-vault-role-ids &&
    kubectl delete configmaps --all-namespaces --selector kubernetes-vault/installation &&
    kubectl -n default delete --ignore-not-found deployment/sample-app secret/sample-app";

pub(crate) async fn start_api_server() -> Result<Testbed> {
    // These cases install the policies again and again. The clusters with nodes keep the checks.
    let options = ControlPlaneOptions { without_type_checks: true, ..ControlPlaneOptions::default() };

    Testbed::builder().control_plane(options).nodes(0).without_vault().start().await
}

/// Brings the servers into the state that the next case needs.
pub(crate) async fn prepare(bed: &Testbed, needs: Needs) -> Result<()> {
    let is_shared = matches!(needs, Needs::Installed);
    set_shared_release(bed, is_shared).await?;

    if is_shared { Ok(()) } else { empty(bed).await }
}

/// Removes what an earlier case has left.
pub(crate) async fn empty(bed: &Testbed) -> Result<()> {
    if bed.control_plane().is_at_least(30) {
        remove_policies(bed, "--all").await?;
    }
    let Ok(vault) = bed.vault() else { return Ok(()) };

    for path in IN_VAULT.into_iter().chain(OF_STAGING) {
        vault.delete(path).await?;
    }

    // The policy of an application is NAMESPACE.NAME. The client refuses one that it finds without its role.
    for name in vault.list("sys/policies/acl").await? {
        if name.contains('.') || name.starts_with("staging") {
            vault.delete(&format!("sys/policies/acl/{name}")).await?;
        }
    }

    Shell::new(bed, false)?.one(IN_CLUSTER).await.map(drop)
}

pub(crate) fn with_nodes() -> Result<Builder> {
    // The image's entry point reads this file if a pod names no other.
    let controller =
        programs::controller_image(programs::controller()?).args(["--config=/kubernetes-vault/kubernetes-vault.yml"]);
    Ok(programs::testbed_with_images()?
        .image(programs::CONTROLLER_IMAGE, controller)
        // Like `busybox`, it has this machine's tools.
        .image("postgres", Image::new("/bin/sh"))
        .nodes(NODES)
        .vault(VaultOptions { tls: true, lasting: false }))
}

pub(crate) fn deploy() -> PathBuf {
    repository().join("deploy")
}

pub(crate) fn run(arguments: &[&str]) -> Result<Output> {
    let program = programs::controller()?;
    Command::new(program).arg("manifests").args(arguments).output().context("cannot start the command")
}

pub(crate) fn printed(arguments: &[&str]) -> Result<String> {
    let output = run(arguments)?;
    ensure!(output.status.success(), "manifests {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Writes `text` to a file of this testbed, for kubectl.
pub(crate) fn file(bed: &Testbed, name: &str, text: &str) -> Result<String> {
    let path = bed.directory().join(name);
    std::fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
    Ok(path.display().to_string())
}
