//! `make argo`: the real programs of Argo, from the directory in `KV_ARGO`. docs/contributing/building.md lists its files.

mod cd;
mod evictions;
mod rollouts;
mod workflows;

use std::path::PathBuf;

use anyhow::{Result, ensure};
use support::paths::repository;
use testbed::{Image, Testbed, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::with_nodes;
use crate::helpers::shell::Shell;

testbed::cases! {
    Argo: argo_rollouts_fails_no_call_to_the_database = rollouts::no_call_fails,
    Argo: argo_rollouts_restarts_once_or_says_why_not = rollouts::in_each_state,
    Argo: argo_rollouts_recover_once_restarts_are_on = rollouts::readiness,
    Argo: argo_rollouts_unready_release_blocks_a_restart = evictions::unready_release,
    Argo: argo_rollouts_pod_with_a_wrong_value_is_named = evictions::corrected_value,
    Argo: argo_rollouts_small_version_gets_a_warning = evictions::small_version,
    #[pages("docs/references.md")]
    Argo: argo_workflows_gives_only_the_step_its_secrets = workflows::steps,
    #[pages("docs/gitops.md", "docs/helm-charts.md", "docs/kubernetes-secrets.md")]
    Argo: argo_cd_stays_synced_and_healthy = cd::stays_synced,
}

fn peer(name: &str) -> Result<PathBuf> {
    let path = repository().join(std::env::var("KV_ARGO")?).join(name);
    ensure!(path.is_file(), "make argo needs {}: see docs/contributing/building.md", path.display());
    Ok(path)
}

pub(crate) async fn start_cluster() -> Result<Testbed> {
    let mut builder = with_nodes()?;
    for (name, program) in [
        ("argo-rollouts", "rollouts-controller"),
        ("workflow-controller", "workflow-controller"),
        ("argoexec", "argoexec"),
    ] {
        let image = Image::new(peer(program)?).at(&format!("/app/{program}")).env("PATH", "/app:/usr/bin");
        builder = builder.image(&format!("quay.io/argoproj/{name}"), image);
    }

    builder.start().await
}

/// Applies the project's own manifests, so its controller runs in a pod with its real permissions.
async fn install(shell: &Shell, namespace: &str, manifests: &str) -> Result<()> {
    shell.one(&format!("kubectl get namespace {namespace} || kubectl create namespace {namespace}")).await?;
    shell.one(&format!("kubectl -n {namespace} apply --server-side -f {:?}", peer(manifests)?)).await?;
    shell.one("kubectl wait --for=condition=Established crd --all").await.map(drop)
}

/// Repeats the command until it prints the text.
async fn wait_for(shell: &Shell, command: &str, text: &str) -> Result<()> {
    let command = format!("{command} || true");
    if poll_until(text, LIMIT, || async { Ok(shell.one(&command).await?.contains(text).then_some(())) }).await.is_err()
    {
        let printed = shell.one(&command).await?;
        let pods =
            shell.one("kubectl get pods -A && kubectl get events -A --field-selector type=Warning | tail").await?;
        ensure!(printed.contains(text), "`{command}` does not print {text:?}:\n{printed}\n{pods}");
    }

    Ok(())
}
