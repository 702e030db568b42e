//! An installation of a released chart upgrades to today's and rolls back.
//!
//! Only the API server takes part: it refuses changes of immutable fields.

use anyhow::{Context as _, Result};
use support::releases::{self, Release};
use testbed::Testbed;

use crate::helpers::helm::done;
use crate::helpers::upgrades::{FIRST_WITH_CHART, ensure_rolled_back, ensure_upgraded, objects, released};

testbed::cases! {
    #[gate] ApiServer: the_released_chart_upgrades_and_rolls_back = first_and_last,
    #[slow] ApiServer: the_other_released_charts_upgrade_and_roll_back = others,
}

const KINDS: &str = "statefulset,deployment,service,configmap,serviceaccount,role,rolebinding,networkpolicy,\
                     poddisruptionbudget,clusterrole,clusterrolebinding,priorityclass";

async fn first_and_last(bed: &Testbed) -> Result<()> {
    charts(bed, releases::first_and_last(FIRST_WITH_CHART)).await
}

async fn others(bed: &Testbed) -> Result<()> {
    charts(bed, releases::between_first_and_last(FIRST_WITH_CHART)).await
}

async fn charts(bed: &Testbed, releases: Vec<Release>) -> Result<()> {
    for release in releases {
        chart_of(bed, release.commit).await.context(release.version)?;
    }

    // The namespace stays, because the next case could not use it while it is being deleted.
    Ok(())
}

async fn chart_of(bed: &Testbed, commit: &str) -> Result<()> {
    const NAMESPACE: &str = "--namespace=released";

    let Some(released) = released(commit)? else { return Ok(()) };
    let old = released.path().join("charts/kubernetes-vault").display().to_string();
    let selection = [KINDS, NAMESPACE, "--selector=app.kubernetes.io/instance=released"];

    // Other cases leave a PriorityClass with the usual name in the shared control plane.
    let own = "--set=watchNamespace=released,persistence.enabled=true,priorityClassName=released";
    for profile in ["cases/sample.yaml", "cases/production.yaml"] {
        let (old_values, new_values) = (format!("--values={old}/{profile}"), format!("--values={profile}"));
        done(bed, &["install", "released", &old, NAMESPACE, "--create-namespace", &old_values, own]).await?;

        let before = objects(bed, &selection).await?;
        for values in ["--reuse-values", &new_values] {
            done(bed, &["upgrade", "released", ".", NAMESPACE, values, own]).await?;
            ensure_upgraded(&before, &objects(bed, &selection).await?).context(format!("{profile} {values}"))?;
        }

        done(bed, &["rollback", "released", "1", NAMESPACE]).await?;
        ensure_rolled_back(&before, &objects(bed, &selection).await?).context(profile)?;

        done(bed, &["uninstall", "released", NAMESPACE]).await?;
    }

    Ok(())
}
