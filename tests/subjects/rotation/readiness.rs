//! A StatefulSet with revoked credentials is unready while no restart can come, and recovers once one can.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::{Testbed, poll_until};

use super::{NAMESPACE, STAY, apply, list, template, wait_for_event, with_installation, workload};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;

const UPGRADE: &str = "helm upgrade kubernetes-vault $chart -n kubernetes-vault --reuse-values --wait";

pub(super) async fn follows_restarts(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;

    let result = with_installation(bed, async |shell| {
        let on_delete = json!({"replicas": 1, "updateStrategy": {"type": "OnDelete"}});
        let ordered = workload("StatefulSet", &with_credentials("ordered"), json!({"replicas": 2}));
        apply(bed, &[ordered, workload("StatefulSet", &with_credentials("on-delete"), on_delete)]).await?;
        wait_for_ready_pods(bed, "ordered", 2).await?;
        wait_for_ready_pods(bed, "on-delete", 1).await?;

        shell.one(&format!("{UPGRADE} --set restarts.enabled=false")).await?;
        revoke(shell).await?;
        wait_for_ready_pods(bed, "ordered", 0).await?;
        wait_for_ready_pods(bed, "on-delete", 0).await?;

        shell.one(&format!("{UPGRADE} --set restarts.enabled=true")).await?;
        wait_for_event(bed, "ordered", "WorkloadRestarted", "StatefulSet ordered").await?;
        shell.one(&format!("kubernetes-vault secrets -n {NAMESPACE} -l app=ordered --wait 110s")).await?;
        wait_for_ready_pods(bed, "ordered", 2).await?;

        wait_for_event(bed, "on-delete", "RestartBlocked", "OnDelete").await?;
        ensure!(ready_pods(bed, "on-delete").await? == 0, "a pod is ready with revoked credentials");
        shell.one(&format!("kubectl -n {NAMESPACE} delete pod on-delete-0")).await?;
        wait_for_ready_pods(bed, "on-delete", 1).await
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

/// Returns a pod template with `vault-readiness`, and a database user in a variable.
pub(crate) fn with_credentials(name: &str) -> Value {
    let mut pod = template(name, "approle", &STAY);
    pod["metadata"]["annotations"]["pod.boostport.com/vault-readiness"] = json!("true");
    pod["spec"]["containers"][0]["env"] = json!([{"name": "USER", "value": "vault:database/creds/app#username"}]);
    pod
}

pub(crate) async fn revoke(shell: &Shell) -> Result<()> {
    shell.one("vault lease revoke -sync -prefix database/creds/app").await?;
    shell.one(&format!("kubectl -n {NAMESPACE} annotate pods --all pod.boostport.com/vault-refresh=1")).await.map(drop)
}

pub(crate) async fn wait_for_ready_pods(bed: &Testbed, name: &str, count: usize) -> Result<()> {
    let has_count = async || Ok((ready_pods(bed, name).await? == count).then_some(()));
    poll_until(&format!("{count} ready pods of {name}"), LIMIT, has_count).await
}

async fn ready_pods(bed: &Testbed, name: &str) -> Result<usize> {
    let mut count = 0;
    for pod in list(bed, &format!("/api/v1/{{}}/pods?labelSelector=app={name}")).await? {
        let mut conditions = pod["status"]["conditions"].as_array().into_iter().flatten();
        if conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "True") {
            count += 1;
        }
    }

    Ok(count)
}
