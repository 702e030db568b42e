//! What the watcher's service account can do with its permission to patch.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, fake_pods, poll_until};

use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::helm::done;

const NAMESPACE: &str = "watched";
const ACCOUNT: &str = "--as=system:serviceaccount:watched:kubernetes-vault-watcher";
const REFRESH: &str = "pod.boostport.com/vault-refresh";
const TIME: &str = "2030-01-02T03:04:05.678901Z";
const REFUSED: &str = "kubernetes-vault may change only";

const VALUES: &str = "--set=watchNamespace=watched,controller.enabled=false,vault.addr=https://vault,\
    watcher.enabled=true,watcher.namespaces=watched,watcher.refresh=true";

pub(super) async fn holds(bed: &Testbed) -> Result<()> {
    fake_pods::create_namespace(&bed.client(), NAMESPACE).await?;
    done(bed, &["install", NAMESPACE, ".", "--namespace", NAMESPACE, VALUES]).await?;

    try_patches(bed).await.and(done(bed, &["uninstall", NAMESPACE, "--namespace", NAMESPACE]).await.map(drop))
}

async fn try_patches(bed: &Testbed) -> Result<()> {
    let item = json!({"path": "refresh", "fieldRef": {"fieldPath": format!("metadata.annotations['{REFRESH}']")}});
    create(bed, "ours", &json!([{"downwardAPI": {"items": [item]}}])).await?;
    create(bed, "other", &json!([{"configMap": {"name": "a"}}])).await?;

    let refresh = json!({"metadata": {"annotations": {REFRESH: TIME}}});
    poll_until("the policy", LIMIT, async || Ok(is_refused(bed, "other", &refresh).await.then_some(()))).await?;
    patch(bed, "ours", &refresh).await?;

    for change in [
        json!({"metadata": {"annotations": {REFRESH: "2030-01-02T03:04:05+01:00"}}}),
        json!({"metadata": {"annotations": {REFRESH: format!("{TIME}\ntext")}}}),
        json!({"metadata": {"annotations": {REFRESH: null}}}),
        json!({"metadata": {"annotations": {"pod.boostport.com/vault-secret-files": "a=secret/other#k"}}}),
        json!({"metadata": {"annotations": {"kept": null}}}),
        json!({"metadata": {"labels": {"app": "web"}}}),
        json!({"metadata": {"finalizers": ["example.com/a"]}}),
        json!({"metadata": {"ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "a"}]}}),
        json!({"spec": {"containers": [{"name": "app", "image": "other"}]}}),
        json!({"spec": {"activeDeadlineSeconds": 1}}),
    ] {
        ensure!(is_refused(bed, "ours", &change).await, "{change}");
    }

    for permission in
        ["get secrets", "delete pods", "create pods --subresource=exec", "patch pods --subresource=status"]
    {
        let arguments = ["-n", NAMESPACE, ACCOUNT, "auth", "can-i"].into_iter().chain(permission.split(' '));
        ensure!(bed.kubectl(&Vec::from_iter(arguments)).await.is_err(), "it may {permission}");
    }
    ensure!(bed.kubectl(&["-n", "default", ACCOUNT, "get", "pods"]).await.is_err(), "it sees another namespace");
    Ok(())
}

async fn create(bed: &Testbed, name: &str, sources: &Value) -> Result<()> {
    let pod = json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "annotations": {"kept": "a"}},
        "spec": {
            "containers": [{"name": "app", "image": "app"}],
            "volumes": [{"name": "login", "projected": {"sources": sources}}],
        },
    });

    bed.kubectl(&["-n", NAMESPACE, "create", "-f", &file(bed, "watched.json", &pod.to_string())?]).await.map(drop)
}

/// kubectl would read the pod first, which the watcher may not.
async fn patch(bed: &Testbed, name: &str, change: &Value) -> Result<()> {
    let request = http::Request::patch(format!("/api/v1/namespaces/{NAMESPACE}/pods/{name}"))
        .header("content-type", "application/strategic-merge-patch+json")
        .header("impersonate-user", ACCOUNT.trim_start_matches("--as="))
        .body(change.to_string().into_bytes())?;

    Ok(bed.client().request_text(request).await.map(drop)?)
}

async fn is_refused(bed: &Testbed, name: &str, change: &Value) -> bool {
    patch(bed, name, change).await.is_err_and(|error| format!("{error:#}").contains(REFUSED))
}
