//! Our policy beside those of others. From Kubernetes 1.37, any `matchConditions` change how CEL sees the pod.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use testbed::{Testbed, poll_until};

use super::{Release, container, names, pod, with_release};
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;

/// Kubernetes promises no order of policies, so each of these may run before or after ours.
const OTHERS: [&str; 2] = ["a-other", "z-other"];
const REFERENCE: &str = "vault:secret/a#b";

pub(super) async fn with_conditions(bed: &Testbed) -> Result<()> {
    let version = bed.control_plane().mutating_policy_version();
    let items = OTHERS.map(|name| policy(version, name)).concat();
    let path = file(bed, "others.json", &json_stream(&items))?;
    bed.kubectl(&["create", "-f", &path]).await?;

    let result = with_release(bed, "beside", &["--set=injection.imagePullSecrets[0].name=ours"], all_lists).await;
    bed.kubectl(&["delete", "-f", &path]).await?;
    result
}

/// A policy that adds a volume with its own name, and its binding.
fn policy(version: &str, name: &str) -> [Value; 2] {
    let patch = format!("[JSONPatch{{op: 'add', path: '/spec/volumes/-', value: {{'name': '{name}'}}}}]");
    let spec = json!({
        "matchConstraints": {
            "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        },
        "matchConditions": [{"name": "ours", "expression": "object.spec.?volumes.orValue([]).exists(v, v.name == 'beside')"}],
        "reinvocationPolicy": "Never",
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": patch}}],
    });

    let api = format!("admissionregistration.k8s.io/{version}");
    [("MutatingAdmissionPolicy", spec), ("MutatingAdmissionPolicyBinding", json!({"policyName": name}))]
        .map(|(kind, spec)| json!({"apiVersion": api, "kind": kind, "metadata": {"name": name}, "spec": spec}))
}

/// The pod has an item of its own in each list that our policy changes.
async fn all_lists(release: &Release<'_>) -> Result<()> {
    let own = |name| {
        let mut own = container(name, &[("TEXT", "text"), ("SECRET", REFERENCE), ("ESCAPED", "vault::a/b#c")]);
        own["volumeMounts"] = json!([{"name": "beside", "mountPath": "/own"}]);
        own
    };
    let spec = json!({
        "initContainers": [own("setup")], "containers": [own("app")],
        "volumes": [{"name": "beside", "emptyDir": {}}], "imagePullSecrets": [{"name": "own"}],
    });

    let given = pod(&[("secret-files", "a=secret/a#b"), ("credentials", "token")], spec.clone());
    let stored = poll_until("the other policies", LIMIT, || async {
        let stored = release.accepted(&given).await?["spec"].clone();
        Ok(OTHERS.iter().all(|other| names(&stored["volumes"]).contains(other)).then_some(stored))
    })
    .await?;

    let mut volumes = names(&stored["volumes"]);
    volumes.retain(|name| !OTHERS.contains(name));
    ensure!(volumes == ["beside", "vault-credentials", "vault-identity", "vault-secrets", "vault-env"], "{stored}");
    ensure!(names(&stored["imagePullSecrets"]) == ["own", "ours"], "{stored}");

    for container in [&stored["initContainers"][1], &stored["containers"][0]] {
        ensure!(names(&container["volumeMounts"]) == ["beside", "vault-credentials", "vault-secrets"], "{container}");
        let env = &container["env"];
        ensure!(env[0]["value"] == "text" && env[2]["value"] == "vault:a/b#c", "{env}");
        ensure!(env[1]["valueFrom"]["fileKeyRef"]["key"] == "SECRET" && env[1]["value"].is_null(), "{env}");
    }

    release.refuses(&pod(&[("keep", "yes")], spec), &["denied request", "vault-keep must be"]).await?;

    // Charts render empty lists, which the API server leaves out of the JSON that it patches.
    let app = json!({"name": "app", "image": "app:1", "env": [], "volumeMounts": []});
    let empty = json!({"initContainers": [], "containers": [app], "volumes": [], "imagePullSecrets": []});
    let stored = release.accepted(&pod(&[], empty)).await?;
    ensure!(names(&stored["spec"]["containers"][0]["volumeMounts"]) == ["vault-credentials"], "{stored}");
    Ok(())
}
