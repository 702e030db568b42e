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

    for is_restarted in [false, true] {
        let values = format!("--set=calls.enabled=true,restarts.enabled=true,restarts.rollouts={is_restarted}");
        with_release(bed, &format!("rollouts-{is_restarted}"), &[&values], async |release| {
            for (pod, is_checked) in [(&other, true), (&of_rollout, !is_restarted)] {
                let stored = release.accepted(pod).await?.to_string();
                ensure!(stored.contains("--variables") == is_checked, "{values}: {stored}");
                ensure!(stored.contains("--follow-controller") == (*pod == of_rollout), "{values}: {stored}");
            }
            Ok(())
        })
        .await?;
    }

    Ok(())
}
