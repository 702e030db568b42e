//! What the controller's service account can do with its permission to patch.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::workload;
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;
use crate::helpers::helm::{BINDING, ONE_NAMESPACE, done};

const TIMESTAMP: &str = "kubectl.kubernetes.io/restartedAt";
const TIME: &str = "2030-01-02T03:04:05.678Z";
const REFUSED: &str = "kubernetes-vault may change only";

/// This stands for the CRD of Argo Rollouts. The real one keeps fewer fields.
const ROLLOUTS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: rollouts.argoproj.io}
spec:
  group: argoproj.io
  scope: Namespaced
  names: {kind: Rollout, plural: rollouts}
  versions:
    - {name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
";

pub(super) async fn holds(bed: &Testbed) -> Result<()> {
    with_release(bed, "--set=restarts.rollouts=false", try_patches(bed)).await
}

pub(super) async fn holds_for_rollouts(bed: &Testbed) -> Result<()> {
    with_release(bed, "--set=restarts.rollouts=true", try_rollouts(bed)).await
}

async fn with_release(bed: &Testbed, option: &str, case: impl Future<Output = Result<()>>) -> Result<()> {
    let values = "--set=watchNamespace=~^guard$,restarts.enabled=true";
    done(
        bed,
        &["install", "guard", ".", "--namespace=guard", "--create-namespace", values, option, BINDING, ONE_NAMESPACE],
    )
    .await?;
    case.await.and(done(bed, &["uninstall", "guard", "--namespace=guard"]).await.map(drop))
}

async fn try_rollouts(bed: &Testbed) -> Result<()> {
    bed.kubectl(&["apply", "-f", &file(bed, "rollouts.yaml", ROLLOUTS)?]).await?;
    let asking = json!({"metadata": {"annotations": {"pod.boostport.com/vault-on-change": "restart"}}});
    let with_template = json!({"spec": {"replicas": 2, "template": asking}});
    for (namespace, name, mut rollout) in [
        ("guard", "a", with_template.clone()),
        ("guard", "b", json!({"spec": {"workloadRef": {}}})),
        ("guard", "c", json!({"metadata": asking["metadata"], "spec": {"workloadRef": {}}})),
        ("default", "a", with_template),
    ] {
        rollout["apiVersion"] = json!("argoproj.io/v1alpha1");
        rollout["kind"] = json!("Rollout");
        rollout["metadata"]["name"] = json!(name);
        let create = ["-n", namespace, "create", "-f", &file(bed, "guarded.json", &rollout.to_string())?];
        poll_until("the CRD", LIMIT, || async { Ok(bed.kubectl(&create).await.ok()) }).await?;
    }

    let restart = json!({"spec": {"restartAt": "2030-01-02T03:04:05Z"}});
    let is_refused = async |namespace, name, change: &Value| {
        patch(bed, namespace, name, change).await.is_err_and(|error| format!("{error:#}").contains(REFUSED))
    };
    poll_until("the policy", LIMIT, || async { Ok(is_refused("guard", "rollout/b", &restart).await.then_some(())) })
        .await?;
    ensure!(is_refused("default", "rollout/a", &restart).await, "a namespace that is not watched");

    patch(bed, "guard", "rollout/a", &restart).await?;
    patch(bed, "guard", "rollout/c", &restart).await?;

    for change in [
        json!({"spec": {"restartAt": "2030-01-02T03:04:05+01:00"}}),
        json!({"spec": {"restartAt": null}}),
        json!({"spec": {"replicas": null}}),
        json!({"spec": {"paused": true}}),
        json!({"status": {"abort": true}}),
        json!({"metadata": {"labels": {"a": "b"}}}),
        with_timestamp(json!({})),
    ] {
        ensure!(is_refused("guard", "rollout/a", &change).await, "a Rollout accepts {change}");
    }

    Ok(())
}

async fn try_patches(bed: &Testbed) -> Result<()> {
    for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
        for (namespace, name, on_change) in
            [("guard", "a", "restart"), ("guard", "b", ""), ("default", "guard", "restart")]
        {
            let metadata =
                json!({"labels": {"app": name}, "annotations": {"pod.boostport.com/vault-on-change": on_change}});
            let spec = json!({"containers": [{"name": "a", "image": "a"}], "nodeSelector": {"a": "b"}});
            let object = workload(kind, &json!({"metadata": metadata, "spec": spec}), json!({}));
            bed.kubectl(&["-n", namespace, "apply", "-f", &file(bed, "guarded.json", &object.to_string())?]).await?;
        }

        let restart = with_timestamp(json!({}));
        let refusal = async |namespace, name, change: &Value| {
            patch(bed, namespace, &format!("{kind}/{name}"), change).await.err().map(|error| format!("{error:#}"))
        };
        poll_until("the policy", LIMIT, || async {
            Ok(refusal("guard", "b", &restart).await.filter(|message| message.contains(REFUSED)))
        })
        .await?;

        patch(bed, "guard", &format!("{kind}/a"), &restart).await?;
        ensure!(refusal("default", "guard", &restart).await.is_some(), "a namespace that is not watched");

        let generation = json!({"metadata": {"annotations": {"deprecated.daemonset.template.generation": "text"}}});
        // The API server itself refuses it for a DaemonSet.
        let generation = (kind != "DaemonSet").then(|| with_timestamp(generation));
        for change in forbidden().into_iter().chain(generation) {
            let message = refusal("guard", "a", &change).await.with_context(|| format!("{kind} accepts {change}"))?;
            ensure!(message.contains(REFUSED), "{kind}, {change}: {message}");
        }
    }

    Ok(())
}

fn with_timestamp(mut change: Value) -> Value {
    change["spec"]["template"]["metadata"]["annotations"][TIMESTAMP] = json!(TIME);
    change
}

fn forbidden() -> Vec<Value> {
    let template = |template: Value| json!({"spec": {"template": template}});
    let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "a"});
    let others = [
        template(json!({"spec": {"containers": [{"name": "a", "image": "b"}]}})),
        template(json!({"spec": {"serviceAccountName": "admin"}})),
        template(json!({"spec": {"nodeSelector": null}})),
        template(json!({"metadata": {"labels": {"b": "c"}}})),
        template(json!({"metadata": {"annotations": {"pod.boostport.com/vault-approle": "other"}}})),
        template(json!({"metadata": {"annotations": {"pod.boostport.com/vault-on-change": null}}})),
        json!({"spec": {"minReadySeconds": 9}}),
        json!({"metadata": {"annotations": {"a": "b"}}}),
        json!({"metadata": {"finalizers": ["a.example/b"]}}),
        json!({"metadata": {"ownerReferences": [owner]}}),
    ];

    let text = template(json!({"metadata": {"annotations": {TIMESTAMP: format!("{TIME}\nany text")}}}));
    others.into_iter().map(with_timestamp).chain([text]).collect()
}

async fn patch(bed: &Testbed, namespace: &str, object: &str, change: &Value) -> Result<String> {
    let user = "--as=system:serviceaccount:guard:kubernetes-vault";
    bed.kubectl(&["-n", namespace, user, "patch", object, "--type=merge", "-p", &change.to_string()]).await
}
