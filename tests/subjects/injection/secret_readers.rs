//! A workload without our label is refused if it reads a reference from a Secret that has our mark as a label.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::label_removal::{unlabelled, workload};
use super::missing_label::{create, wait_for};
use super::{PREFIX, Release, pod, post};

const REFUSAL: &str = "reads a vault: reference from the Secret db";

pub(super) async fn refused(bed: &Testbed) -> Result<()> {
    let namespace = &Release::shared(bed, "readers").await?.namespace;
    let metadata = json!({"name": "db", "labels": {format!("{PREFIX}references"): "allowed"}});
    let secret = json!({"metadata": metadata, "stringData": {"user": "shop", "password": "vault:secret/a#k"}});
    post(bed, &format!("/api/v1/namespaces/{namespace}/secrets"), &secret).await?.map_err(anyhow::Error::msg)?;

    let env_from = json!({"envFrom": [{"secretRef": {"name": "db"}}]});
    let whole = reader(&env_from, &json!({"emptyDir": {}}));
    let mut job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "migrate"}});
    job["spec"] = workload("CronJob", &whole)["spec"]["jobTemplate"]["spec"].take();
    wait_for(bed, namespace, &job, REFUSAL).await?;

    for (reader, is_refused) in readers() {
        let result = create(bed, namespace, &workload("Deployment", &reader)).await?;
        ensure!(result.contains(REFUSAL) == is_refused && (is_refused || result == "passed"), "{reader}: {result}");
    }

    let mut hook = whole.clone();
    hook["metadata"]["annotations"]["helm.sh/hook"] = json!("pre-upgrade");
    let mut on_purpose = workload("Deployment", &whole);
    on_purpose["metadata"]["annotations"] = json!({format!("{PREFIX}unresolved-references"): "ignore"});
    let labelled = workload("Deployment", &pod(&[], whole["spec"].clone()));

    // Another pod may be the replacement of a running one.
    for (object, words) in [(hook, REFUSAL), (whole, "passed"), (on_purpose, "passed"), (labelled, "passed")] {
        let result = create(bed, namespace, &object).await?;
        ensure!(result.contains(words), "{object}: {result}");
    }

    Ok(())
}

fn readers() -> Vec<(Value, bool)> {
    let none = json!({"emptyDir": {}});
    let key = |name, key| json!({"env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": name, "key": key}}}]});
    let hidden = json!({"envFrom": [{"secretRef": {"name": "db"}}], "env": [{"name": "password", "value": "a"}]});
    let mount = |sub_path| json!({"volumeMounts": [{"name": "v", "mountPath": "/v", "subPath": sub_path}]});
    let volume = json!({"secret": {"secretName": "db"}});
    let item =
        |key| json!({"projected": {"sources": [{"secret": {"name": "db", "items": [{"key": key, "path": "a"}]}}]}});

    vec![
        (reader(&key("db", "password"), &none), true),
        (reader(&key("db", "user"), &none), false),
        (reader(&key("other", "password"), &none), false),
        (reader(&hidden, &none), false),
        (reader(&mount(""), &volume), true),
        (reader(&mount("user"), &volume), false),
        (reader(&json!({}), &volume), false),
        (reader(&mount(""), &item("password")), true),
        (reader(&mount(""), &item("user")), false),
    ]
}

fn reader(container: &Value, volume: &Value) -> Value {
    let mut spec = json!({"containers": [container], "volumes": [volume]});
    spec["containers"][0]["name"] = json!("app");
    spec["containers"][0]["image"] = json!("app:1");
    spec["volumes"][0]["name"] = json!("v");

    unlabelled(&pod(&[], spec))
}
