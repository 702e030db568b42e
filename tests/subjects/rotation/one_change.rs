//! After a change in Vault, the watcher tells the sidecar, the controller restarts the workload, and `secrets` proves it.

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::Testbed;

use super::{SECRET, apply, template, wait_for_event, with_installation, workload};

const ADD_WATCHER: &str =
    "echo 'watcher: {enabled: true, refresh: true, namespaces: [rotation]}' | add-values values.yaml &&
    kubernetes-vault apply values.yaml --yes &&
    helm upgrade kubernetes-vault $chart -n kubernetes-vault --values values.yaml &&
    kubectl -n kubernetes-vault rollout status deployment/kubernetes-vault-watcher";

const PRINT_COLOUR: [&str; 3] = ["sh", "-c", "echo $COLOUR; trap exit TERM; sleep 3600 & wait"];

pub(super) async fn arrives(bed: &Testbed) -> Result<()> {
    with_installation(bed, async |shell| {
        shell.one(ADD_WATCHER).await?;

        // The sidecar would not read the secret again by itself before this case has ended.
        let mut web = template("web", "approle", &PRINT_COLOUR);
        web["metadata"]["annotations"]["pod.boostport.com/vault-refresh-interval"] = json!("1h");
        apply(bed, &[workload("Deployment", &web, json!({}))]).await?;
        shell.one("kubectl -n rotation rollout status deployment/web").await?;

        shell.one(&format!("vault kv put {SECRET} colour=green")).await?;
        wait_for_event(bed, "web", "WorkloadRestarted", "a secret has changed").await?;
        shell.one("kubernetes-vault secrets -n rotation --prove --wait 1m").await?;

        let log = shell.one("kubectl -n rotation logs deployment/web -c app").await?;
        ensure!(log.trim() == "green", "the application has {log}");
        Ok(())
    })
    .await
}
