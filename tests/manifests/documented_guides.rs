//! Follows each installation guide alone, from top to bottom, in a fresh shell. A second fresh shell uninstalls.

use anyhow::{Context as _, Result, ensure};
use testbed::{Testbed, poll_until};

use crate::documented_commands::{HELM, KINDS, KUSTOMIZE, READ, WAIT, uninstall};
use crate::helpers::LIMIT;
use crate::helpers::clusters::{cases, file};
use crate::helpers::pages::{all_steps, replaced, steps};
use crate::helpers::shell::Shell;

cases! {
    Cluster: the_helm_guide_installs_scales_and_uninstalls = helm,
    Cluster: the_kustomize_guide_installs_and_uninstalls = kustomize,
}

/// Runs all commands before those of `removal`, and returns their output.
async fn follow(bed: &Testbed, shell: &Shell, guide: &str, removal: &str) -> Result<String> {
    let kinds = file(bed, "kinds.yaml", include_str!("helpers/operator-kinds.yaml"))?;
    bed.kubectl(&["apply", "--server-side", "-f", &kinds]).await?;
    bed.kubectl(&["wait", "--for=condition=Established", "--timeout=60s", "-f", &kinds]).await?;
    let (all, removal) = (all_steps(guide)?, steps(guide, removal)?);
    let end = all.windows(removal.len()).rposition(|steps| steps == removal).context("the guide removes nothing")?;
    // The shell already has the output of `make images`, and the testbed does not serve logs to Helm.
    let install = all[..end].iter().map(|command| command.replace(" --logs", "")).collect();
    let install = replaced(install, "make images", "true")?;
    let printed = shell.all(&install).await?;
    ensure!(printed.contains(READ), "the sample has read no secret:\n{printed}");
    shell.one("kubectl -n kubernetes-vault get servicemonitor,prometheusrule kubernetes-vault").await?;
    Ok(printed)
}

async fn kustomize(bed: &Testbed) -> Result<()> {
    follow(bed, &Shell::new(bed, true)?, KUSTOMIZE, "uninstall").await?;
    let shell = Shell::new(bed, true)?;
    shell.all(&steps(KUSTOMIZE, "variables")?).await?;
    uninstall(bed, &shell, &steps(KUSTOMIZE, "uninstall")?).await
}

async fn helm(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    let printed = follow(bed, &shell, HELM, "remove-release").await?;
    ensure!(printed.contains("Phase:          Succeeded"), "helm test has not passed:\n{printed}");
    let kept = shell.one("kubectl -n kubernetes-vault get pod kubernetes-vault-test").await;
    kept.context("Helm 3 cannot show the log of a test whose pod is deleted")?;
    let scale = steps("docs/operations.md", "scale-with-helm")?;
    for scale in [replaced(scale.clone(), "replicaCount=3", "replicaCount=1")?, scale] {
        shell.all(&scale).await?;
        shell.one(WAIT).await?;
    }
    shell.one("kubectl -n team-a rollout restart deployment/sample-app").await?;
    shell.one("kubectl -n team-a rollout status deployment/sample-app").await?;

    let shell = Shell::new(bed, true)?;
    shell.all(&[steps(HELM, "variables")?, steps(HELM, "remove-release")?].concat()).await?;
    // Replicas finish their pushes first. The pod of `helm test` must be gone.
    let stay = "-e 'pod/.*-[0-9]$' -e configmap/kubernetes-vault-ca";
    let left = format!("kubectl get -A -o name {KINDS} | grep kubernetes-vault | grep -v {stay} || true");
    let secrets = ["secret/kubernetes-vault", "secret/kubernetes-vault-scraper", "secret/kubernetes-vault-tls"];
    poll_until("removal of all objects but the Secrets", LIMIT, || async {
        Ok(shell.one(&left).await?.lines().eq(secrets).then_some(()))
    })
    .await?;
    uninstall(bed, &shell, &steps(HELM, "remove-rest")?).await
}
