//! A workload is refused if each of its pods would be.

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::Testbed;

use super::label_removal::workload;
use super::missing_label::{create, wait_for};
use super::{PREFIX, Release, dry_run, pod, post, with_env};

pub(super) async fn refused(bed: &Testbed) -> Result<()> {
    let namespace = &Release::shared(bed, "templates").await?.namespace;
    let without_key = pod(&[], with_env(&[("A", "vault:secret/a")]));
    wait_for(bed, namespace, &workload("Deployment", &without_key), "would get no pods").await?;

    for faulty in [without_key.clone(), pod(&[("kep", "true")], json!({})), pod(&[("on-change", "true")], json!({}))] {
        let of_pod = dry_run(bed, namespace, &faulty).await?.err().unwrap_or_default();
        let cause = of_pod.rsplit("denied request: ").next().unwrap_or_default();

        for kind in ["Deployment", "StatefulSet", "DaemonSet", "CronJob"] {
            let path = format!(
                "/apis/{}/v1/namespaces/{namespace}/{}s?dryRun=All",
                if kind == "CronJob" { "batch" } else { "apps" },
                kind.to_lowercase()
            );
            let refusal = post(bed, &path, &workload(kind, &faulty)).await?.err().unwrap_or_default();
            ensure!(!cause.is_empty() && refusal.ends_with(cause), "{kind}: {refusal}\nits pod: {of_pod}");
        }
    }

    // Nothing here may exceed the budget of the policy, which would then pass the workload.
    let lines = String::from_iter((1..256).map(|number| format!("KEY_{number}=secret/a#key_{number}\n")));
    for (last, expected) in [("A=secret/a#k", "passed"), ("A=secret/a", "refused")] {
        let large = workload("Deployment", &pod(&[("secret-env", &format!("{lines}{last}"))], json!({})));
        ensure!(create(bed, namespace, &large).await?.starts_with(expected), "{last}");
    }

    // A workload that is older than the policy can still be scaled, and then be corrected.
    let mut older = workload("Deployment", &without_key);
    older["metadata"]["annotations"] = json!({format!("{PREFIX}unresolved-references"): "ignore"});
    post(bed, &format!("/apis/apps/v1/namespaces/{namespace}/deployments"), &older)
        .await?
        .map_err(anyhow::Error::msg)?;

    let change = async |words: &[&str]| bed.kubectl(&[words, &["-n", namespace]].concat()).await;
    change(&["annotate", "deployment/web", &format!("{PREFIX}unresolved-references-")]).await?;
    change(&["patch", "deployment/web", "-p", r#"{"spec": {"replicas": 0}}"#]).await?;
    change(&["set", "env", "deployment/web", "A=vault:secret/a#k"]).await?;
    ensure!(
        change(&["set", "env", "deployment/web", "A=vault:secret/b"]).await.is_err(),
        "an update has brought a fault"
    );

    change(&["delete", "deployment/web"]).await.map(drop)
}
