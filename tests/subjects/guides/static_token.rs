//! Follows the installation with a static token, with Helm and with Kustomize, in a fresh shell. A second fresh shell uninstalls.

use anyhow::{Context as _, Result, ensure};
use testbed::Testbed;

use super::commands::{REMOVE_MANIFESTS, REMOVE_RELEASE, WAIT, uninstall};
use crate::helpers::clusters::file;
use crate::helpers::pages::{MONITORING, OTHER, other_steps, replaced, shows, steps};
use crate::helpers::shell::Shell;

testbed::cases! {
    #[pages(MONITORING, "docs/operations.md", OTHER)]
    #[slow] Cluster: the_helm_guide_installs_scales_and_uninstalls = helm,
    #[pages(MONITORING, OTHER)]
    #[slow] Cluster: the_kustomize_guide_installs_and_uninstalls = kustomize,
}

/// Installs with the commands of the marker `tool`, and returns the output.
async fn follow(bed: &Testbed, shell: &Shell, tool: &str, monitoring: &[String]) -> Result<String> {
    let kinds = file(bed, "kinds.yaml", include_str!("../helpers/operator-kinds.yaml"))?;
    bed.kubectl(&["apply", "--server-side", "-f", &kinds]).await?;
    bed.kubectl(&["wait", "--for=condition=Established", "--timeout=60s", "-f", &kinds]).await?;

    let install = other_steps(&["variables", "vault", "secrets", tool, "sample"])?;
    // The testbed does not serve logs to Helm.
    let install: Vec<String> = install.iter().map(|command| command.replace(" --logs", "")).collect();
    let printed = shell.all(&install).await?;
    shows(OTHER, "sample-output", &printed)?;
    shell.all(&steps(MONITORING, "certificate")?).await?;
    shell.one("kubectl -n kubernetes-vault get secret kubernetes-vault-scraper").await?;
    shell.all(monitoring).await?;
    shell.one("kubectl -n kubernetes-vault get servicemonitor,prometheusrule kubernetes-vault").await?;
    Ok(printed)
}

async fn kustomize(bed: &Testbed) -> Result<()> {
    let monitoring = ["kubectl apply -k deploy/monitoring-tls".to_owned()];
    follow(bed, &Shell::new(bed, true)?, "kustomize", &monitoring).await?;
    change_token(&Shell::new(bed, true)?).await?;
    remove(bed, &REMOVE_MANIFESTS).await
}

async fn change_token(shell: &Shell) -> Result<()> {
    shell.all(&other_steps(&["change-token"])?).await?;
    shell.one(r#"vault token lookup "$NEW" && ! vault token lookup "$OLD""#).await.map(drop)
}

async fn remove(bed: &Testbed, markers: &[&str]) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    shell.all(&other_steps(&["variables"])?).await?;
    uninstall(bed, &shell, &other_steps(markers)?).await
}

/// The commands of another page, with this installation's files before the user's.
fn with_static_token(page: &str, marker: &str) -> Result<Vec<String>> {
    replaced(
        steps(page, marker)?,
        "--wait",
        "--wait -f $CHART/values/static-token.yaml -f $CHART/values/team-bindings.yaml",
    )
}

async fn helm(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    let printed = follow(bed, &shell, "helm", &with_static_token(MONITORING, "enable")?).await?;
    ensure!(printed.contains("Phase:          Succeeded"), "helm test has not passed:\n{printed}");

    let kept = shell.one("kubectl -n kubernetes-vault get pod kubernetes-vault-test").await;
    kept.context("Helm 3 cannot show the log of a test whose pod is deleted")?;

    let scale = with_static_token("docs/operations.md", "scale-with-helm")?;
    for scale in [replaced(scale.clone(), "replicaCount: 3", "replicaCount: 1")?, scale] {
        shell.all(&scale).await?;
        shell.one(WAIT).await?;
    }

    shell.one("kubectl -n team-a rollout restart deployment/sample-app").await?;
    shell.one("kubectl -n team-a rollout status deployment/sample-app").await?;
    remove(bed, &REMOVE_RELEASE).await
}
