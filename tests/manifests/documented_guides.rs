//! Follows each installation guide alone, from top to bottom, in a fresh shell. A second fresh shell uninstalls.

use anyhow::{Context as _, Result, ensure};
use futures::FutureExt as _;
use testbed::{Testbed, poll_until};

use crate::documented_commands::{HELM, KINDS, KUSTOMIZE, READ, WAIT, uninstall};
use crate::helpers::LIMIT;
use crate::helpers::clusters::{Case, Clusters, empty_cluster, file};
use crate::helpers::pages::{commands, page, replaced, steps};
use crate::helpers::shell::Shell;

pub(crate) const ALL: &[(&str, Case)] = &[
    ("the_helm_guide_installs_scales_and_uninstalls", |clusters| helm(clusters).boxed_local()),
    ("the_kustomize_guide_installs_and_uninstalls", |clusters| kustomize(clusters).boxed_local()),
];

/// Runs all commands above "Uninstall", and returns their output.
async fn follow(bed: &Testbed, shell: &Shell<'_>, guide: &str) -> Result<String> {
    let kinds = file(bed, "kinds.yaml", include_str!("helpers/operator-kinds.yaml"))?;
    bed.kubectl(&["apply", "--server-side", "-f", &kinds]).await?;
    bed.kubectl(&["wait", "--for=condition=Established", "--timeout=60s", "-f", &kinds]).await?;
    let text = page(guide)?;
    let (install, _) = text.split_once("\n## Uninstall").context("the guide has no section Uninstall")?;
    // The shell already has the output of `make images`, and the testbed does not serve logs to Helm.
    let install = replaced(commands(&install.replace(" --logs", "")), "make images", "true")?;
    let printed = shell.all(&install).await?;
    ensure!(printed.contains(READ), "the sample has read no secret:\n{printed}");
    shell.one("kubectl -n kubernetes-vault get servicemonitor,prometheusrule kubernetes-vault").await?;
    Ok(printed)
}

async fn kustomize(clusters: &Clusters) -> Result<()> {
    let bed = empty_cluster(clusters).await?;
    follow(bed, &Shell::new(bed, true)?, KUSTOMIZE).await?;
    let shell = Shell::new(bed, true)?;
    shell.all(&steps(KUSTOMIZE, "## 1. ")?).await?;
    uninstall(bed, &shell, &steps(KUSTOMIZE, "## Uninstall")?).await
}

async fn helm(clusters: &Clusters) -> Result<()> {
    let bed = empty_cluster(clusters).await?;
    let shell = Shell::new(bed, true)?;
    let printed = follow(bed, &shell, HELM).await?;
    ensure!(printed.contains("Phase:          Succeeded"), "helm test has not passed:\n{printed}");
    let kept = shell.one("kubectl -n kubernetes-vault get pod kubernetes-vault-test").await;
    kept.context("Helm 3 cannot show the log of a test whose pod is deleted")?;
    let mut scale = steps("docs/operations.md", "## Scale")?;
    scale.retain(|command| command.starts_with("helm"));
    for scale in [replaced(scale.clone(), "replicaCount=3", "replicaCount=1")?, scale] {
        shell.all(&scale).await?;
        shell.one(WAIT).await?;
    }
    shell.one("kubectl -n team-a rollout restart deployment/sample-app").await?;
    shell.one("kubectl -n team-a rollout status deployment/sample-app").await?;

    let shell = Shell::new(bed, true)?;
    shell.all(&[steps(HELM, "## 1. ")?, steps(HELM, "### Remove the release")?].concat()).await?;
    // Replicas finish their pushes first. The pod of `helm test` must be gone.
    let stay = "-e 'pod/.*-[0-9]$' -e configmap/kubernetes-vault-ca";
    let left = format!("kubectl get -A -o name {KINDS} | grep kubernetes-vault | grep -v {stay} || true");
    let secrets = ["secret/kubernetes-vault", "secret/kubernetes-vault-scraper", "secret/kubernetes-vault-tls"];
    poll_until("removal of all objects but the Secrets", LIMIT, || async {
        Ok(shell.one(&left).await?.lines().eq(secrets).then_some(()))
    })
    .await?;
    uninstall(bed, &shell, &steps(HELM, "### Remove the rest")?).await
}
