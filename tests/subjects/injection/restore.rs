//! Velero 1.18 sends a pod through the types of Kubernetes 1.33, which are also those of our `k8s-openapi`.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};
use support::installation::controller::json_stream;
use testbed::{Testbed, poll_until};

use super::{Release, container, dry_run, from_secret, pod};
use crate::helpers::LIMIT;
use crate::helpers::clusters::file;

/// Kubernetes 1.37 chooses another order of the policies after each change of one. Each order has a chance of 1 in 8 or more.
const ROUNDS_MAX: usize = 200;

pub(super) async fn repaired(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "restore").await?;

    let variables =
        [("A", "vault:secret/a#k"), ("URL", "a:${vault:secret/a#k encode=url}@db"), ("O", "vault:secret/a#o optional")];
    let mut app = container("app", &variables);
    list(&mut app["env"])?.extend([from_secret("B", "db"), from_secret("C", "other"), from_secret("D", "cache")]);

    let spec = json!({"initContainers": [container("migrate", &[("A", "vault:secret/b#k")])], "containers": [app]});
    let mut options = vec![("resolve", "secret/db,secret/cache")];
    options.extend(bed.control_plane().is_at_least(36).then_some(("on-change", "restart-containers")));

    let mut saved = dry_run(bed, &release.namespace, &pod(&options, spec)).await?.map_err(anyhow::Error::msg)?;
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

    let mut with_role = damaged.clone();
    with_role["metadata"]["labels"] = json!({"pod.boostport.com/vault-role": "a", "velero.io/restore-name": "a"});
    ensure!(restore(&with_role).await?["spec"] == expected["spec"], "the pod with vault-role differs");

    let merged = with_last_definitions(damaged.clone())?;
    let mut restored = restore(&merged).await?;
    let variables = list(&mut restored["spec"]["containers"][0]["env"])?;
    for (name, is_optional) in [("A", false), ("B", false), ("O", true)] {
        let variable = variables.iter().find(|variable| variable["name"] == name).context(name)?;
        ensure!(variable["valueFrom"]["fileKeyRef"]["optional"] == is_optional, "{variable}");
    }

    let result = leaves_other_pods_alone(bed, &release.namespace, damaged).await;
    bed.kubectl(&["delete", "mutatingadmissionpolicy,mutatingadmissionpolicybinding", "copies-a-list"]).await?;
    result
}

/// Kyverno keeps only the last definition of each variable.
fn with_last_definitions(mut pod: Value) -> Result<Value> {
    let variables = list(&mut pod["spec"]["containers"][0]["env"])?;
    let mut names = BTreeSet::new();

    variables.reverse();
    variables.retain(|variable| names.insert(variable["name"].to_string()));
    variables.reverse();
    Ok(pod)
}

/// The other policy notes in our damaged pod whether it has run after ours.
async fn leaves_other_pods_alone(bed: &Testbed, namespace: &str, mut ours: Value) -> Result<()> {
    ours["metadata"]["labels"]["copies-a-list"] = json!("no");
    let other = json!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "other", "labels": {"velero.io/restore-name": "a", "copies-a-list": "yes"}},
        "spec": {"containers": [{"name": "app", "image": "app", "command": ["a"]}]},
    });
    let mut orders = BTreeSet::new();

    for round in 0..ROUNDS_MAX {
        bed.kubectl(&["apply", "-f", &file(bed, "copies-a-list.json", &other_policy(bed, round))?]).await?;
        orders.insert(
            poll_until("the other policy", LIMIT, async || {
                let stored = dry_run(bed, namespace, &ours).await?.map_err(anyhow::Error::msg)?;
                let note = stored["metadata"]["labels"]["note"].as_str().unwrap_or_default();
                Ok(note.strip_prefix(&format!("{round}-")).map(str::to_owned))
            })
            .await?,
        );

        let stored = dry_run(bed, namespace, &other).await?.map_err(anyhow::Error::msg)?;
        ensure!(stored["spec"]["containers"][0]["args"] == json!(["a"]), "{stored}");
        if orders.len() == 2 || !bed.control_plane().is_at_least(37) {
            return Ok(());
        }
    }

    bail!("the policies had only one order: {orders:?}")
}

fn other_policy(bed: &Testbed, round: usize) -> String {
    let patch = format!(
        "object.metadata.labels['copies-a-list'] == 'yes'
          ? [JSONPatch{{op: 'add', path: '/spec/containers/0/args', value: object.spec.containers[0].command}}]
          : [JSONPatch{{op: 'add', path: '/metadata/labels/note',
              value: '{round}-' + string(object.spec.containers[0].env.exists(e, e.?valueFrom.?fileKeyRef.hasValue()))}}]"
    );
    let spec = json!({
        "matchConstraints": {
            "objectSelector": {"matchExpressions": [{"key": "copies-a-list", "operator": "Exists"}]},
            "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        },
        "reinvocationPolicy": "Never",
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": patch}}],
    });

    let api = format!("admissionregistration.k8s.io/{}", bed.control_plane().mutating_policy_version());
    let items = [
        ("MutatingAdmissionPolicy", spec),
        ("MutatingAdmissionPolicyBinding", json!({"policyName": "copies-a-list"})),
    ]
    .map(|(kind, spec)| json!({"apiVersion": api, "kind": kind, "metadata": {"name": "copies-a-list"}, "spec": spec}));
    json_stream(&items)
}

fn list(value: &mut Value) -> Result<&mut Vec<Value>> {
    value.as_array_mut().context("no list")
}
