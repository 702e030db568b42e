//! Velero 1.18 sends a pod through the types of Kubernetes 1.33, which are also those of our `k8s-openapi`.

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{container, dry_run, from_secret, pod, with_release};
use crate::helpers::LIMIT;

pub(super) async fn repaired(bed: &Testbed) -> Result<()> {
    with_release(bed, "restore", &[], async |release| {
        let mut app = container("app", &[("A", "vault:secret/a#k"), ("URL", "a:${vault:secret/a#k encode=url}@db")]);
        list(&mut app["env"])?.extend([from_secret("B", "db"), from_secret("C", "other"), from_secret("D", "cache")]);
        let spec = json!({"initContainers": [container("migrate", &[("A", "vault:secret/b#k")])], "containers": [app]});
        let mut options = vec![("resolve", "secret/db,secret/cache")];
        options.extend(bed.control_plane().is_at_least(36).then_some(("on-change", "restart-containers")));
        let mut saved = release.accepted(&pod(&options, spec)).await?;
        // A webhook and Velero's helper move what the policy has written.
        list(&mut saved["spec"]["containers"][0]["env"])?.insert(0, json!({"name": "ADDED", "value": "a"}));
        list(&mut saved["spec"]["initContainers"])?.insert(0, container("restore-wait", &[]));
        saved["metadata"]["labels"]["velero.io/restore-name"] = json!("a");
        let restore = async |pod| dry_run(bed, &release.namespace, pod).await?.map_err(anyhow::Error::msg);
        let expected = restore(&saved).await?;

        let damaged = json!(serde_json::from_value::<Pod>(saved.clone())?);
        ensure!(!damaged.to_string().contains("fileKeyRef"), "these types are newer than those of Velero");
        let restored = poll_until("the policy", LIMIT, || async { Ok(restore(&damaged).await.ok()) }).await;
        ensure!(restored.or(restore(&damaged).await)?["spec"] == expected["spec"], "the restored pod differs");
        Ok(())
    })
    .await
}

fn list(value: &mut Value) -> Result<&mut Vec<Value>> {
    value.as_array_mut().context("no list")
}
