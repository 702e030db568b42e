//! An installation of the last release's `deploy/` upgrades to today's and rolls back.
//!
//! Only the API server takes part: it refuses changes of immutable fields.

use anyhow::{Context as _, Result};
use serde_json::json;
use testbed::Testbed;

use crate::helpers::clusters::{deploy, file};
use crate::helpers::upgrades::{ensure_rolled_back, ensure_upgraded, objects, released};

testbed::cases! {
    #[slow] ApiServer: released_profiles_upgrade_and_roll_back = profiles,
}

async fn profiles(bed: &Testbed) -> Result<()> {
    let Some(released) = released()? else { return Ok(()) };
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "team-a"}}).to_string();
    bed.kubectl(&["apply", "--server-side", "-f", &file(bed, "namespace.json", &namespace)?]).await?;

    for profile in ["quick-start", "replicated", "production", "external-ca", "one-namespace"] {
        let [old, new] =
            [released.path().join("deploy"), deploy()].map(|root| root.join(profile).display().to_string());
        let apply = async |directory: &str| {
            bed.kubectl(&["apply", "--server-side", "--force-conflicts", "-k", directory]).await?;
            objects(bed, &["-k", &new, "--ignore-not-found"]).await
        };

        let before = apply(&old).await?;
        ensure_upgraded(&before, &apply(&new).await?).context(profile)?;
        ensure_rolled_back(&before, &apply(&old).await?).context(profile)?;

        // The namespace stays, because deleting one takes long.
        let others = "--selector=!pod-security.kubernetes.io/enforce";
        bed.kubectl(&["delete", "--wait=false", others, "-k", &new]).await?;
    }

    Ok(())
}
