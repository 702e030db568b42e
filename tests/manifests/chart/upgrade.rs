//! An installation of the last release's chart upgrades to today's and rolls back.
//!
//! Only the API server takes part: it refuses changes of immutable fields.

use anyhow::{Context as _, Result};
use testbed::Testbed;

use crate::helpers::helm::done;
use crate::helpers::upgrades::{ensure_rolled_back, ensure_upgraded, objects, released};

testbed::cases! {
    #[gate] ApiServer: the_released_chart_upgrades_and_rolls_back = there_and_back,
}

const KINDS: &str = "statefulset,deployment,service,configmap,serviceaccount,role,rolebinding,networkpolicy,\
                     poddisruptionbudget,clusterrole,clusterrolebinding,priorityclass";

async fn there_and_back(bed: &Testbed) -> Result<()> {
    const NAMESPACE: &str = "--namespace=released";

    let Some(released) = released()? else { return Ok(()) };
    let old = released.path().join("charts/kubernetes-vault").display().to_string();
    let selection = [KINDS, NAMESPACE, "--selector=app.kubernetes.io/instance=released"];

    // Other cases leave a PriorityClass with the usual name in the shared control plane.
    let own = "--set=watchNamespace=released,persistence.enabled=true,priorityClassName=released";
    for profile in ["values/static-token-trial.yaml", "values/static-token.yaml"] {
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

    // The namespace stays, because the next case could not use it while it is being deleted.
    Ok(())
}
