//! Argo Rollouts replaces no pod while all are unready, so expired variables must not make its pods unready.

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::Testbed;

use super::{pod, with_env, with_release};

pub(super) async fn stay_ready(bed: &Testbed) -> Result<()> {
    let options = [("on-change", "restart"), ("readiness", "true")];
    let other = pod(&options, with_env(&[("USER", "vault:database/creds/app#username")]));
    let mut of_rollout = other.clone();
    of_rollout["metadata"]["labels"]["rollouts-pod-template-hash"] = json!("1");

    with_release(bed, "rollouts", &["--set=calls.enabled=true,restarts.enabled=true"], async |release| {
        for (pod, option) in [(&other, "--variables"), (&of_rollout, "--follow-controller")] {
            let stored = release.accepted(pod).await?.to_string();
            ensure!(stored.contains(&format!(r#""ready","{option}"]"#)), "{stored}");
        }
        Ok(())
    })
    .await
}
