//! Pods that run, and still need an Event. A Job then follows its advice.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::Testbed;

use super::{NAMESPACE, SECRET, STAY, apply, template, wait_for_event, with_installation, workload};

pub(super) async fn events(bed: &Testbed) -> Result<()> {
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", 3_600, 36_000).await?;
    let result = with_installation(bed, async |shell| {
        let keep = json!({"pod.boostport.com/vault-keep": "true"});
        apply(bed, &[job("alone", &json!({})), job("with-sidecar", &keep)]).await?;
        apply(bed, &deployments()).await?;
        wait_for_event(bed, "forgotten", "PodNotInjected", "The container app has a vault: reference").await?;
        wait_for_event(bed, "writer", "TokenFileNotWritten", "vault-credentials: token").await?;
        wait_for_event(bed, "alone", "SecretNotRenewed", r#"vault-keep: "true""#).await?;
        shell.one(&format!("kubectl -n {NAMESPACE} wait --for=condition=Complete jobs --all")).await?;
        let users = [postgres.created_users().await?.len(), postgres.users().await?.len()];
        ensure!(users == [2, 1], "only the Job without the sidecar may leave its user: {users:?}");

        shell.one(&format!("kubectl -n {NAMESPACE} rollout status deployment/running")).await?;
        shell.one(&format!(r#"echo '{{"colour": null}}' | vault kv put {SECRET} -"#)).await?;
        wait_for_event(bed, "running", "SecretRefreshFailed", "The key colour is missing or null").await
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

fn deployments() -> [Value; 3] {
    let [running, mut forgotten, mut writer] =
        ["running", "forgotten", "writer"].map(|name| template(name, "approle", &STAY));
    forgotten["metadata"] = json!({"labels": {"app": "forgotten"}});

    writer["metadata"]["annotations"] = json!({});
    writer["spec"]["volumes"] = json!([{"name": "vault-credentials"}]);
    writer["spec"]["containers"][0]["env"] = json!([]);
    writer["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "vault-credentials", "mountPath": "/own"}]);
    [running, forgotten, writer].map(|template| workload("Deployment", &template, json!({})))
}

fn job(name: &str, annotations: &Value) -> Value {
    let mut template = template(name, "approle", &["true"]);
    template["metadata"]["annotations"] = annotations.clone();
    template["spec"]["restartPolicy"] = json!("Never");
    template["spec"]["containers"][0]["env"][0]["value"] = json!("vault:database/creds/app#username");
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template}})
}
