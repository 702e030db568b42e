//! The time that the chart's policies add to the creation of an object that is not ours.
//!
//! The policies are bound to one of two namespaces. They take turns, because the machine's speed changes within minutes.

use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::{documents, json_stream};
use support::paths::repository;
use testbed::{fake_pods, poll_until};
use tokio::process::Command;

use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;
use crate::label::{LIMIT, PAUSE};

const CHECKED: &str = "with-policies";
const ORDINARY: &str = "an ordinary value";
/// Each policy has the namespace in its name, so this one must not contain a part of [`POLICIES`].
const ONLY_TEMPLATES: &str = "with-one-policy";
const UNCHECKED: &str = "without-policies";
/// The parts of the names of the policies that see the objects of others.
const POLICIES: [&str; 5] = ["-helm-objects", "-secret-readers", "-templates", "-warnings", "-workloads"];

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("the objects of others");
    for namespace in [CHECKED, ONLY_TEMPLATES, UNCHECKED] {
        fake_pods::create_namespace(&rig.client, namespace).await?;
    }

    bind(rig, &repository(), ONLY_TEMPLATES, &["-templates"]).await?;
    bind_policies(rig, CHECKED).await?;
    let forgotten = pod(1, "vault:secret/a#k");
    poll_until("the warning", LIMIT, async || Ok(is_warned(rig, CHECKED, &forgotten).await?.then_some(()))).await?;
    ensure!(!is_warned(rig, UNCHECKED, &forgotten).await?, "the policy must see only one namespace");

    // Without a reference, the policies read all variables and values.
    for (row, checked, object, most) in [
        ("unlabelled_added_p50_ms", CHECKED, pod(2, ORDINARY), 1.0),
        ("unlabelled_50_added_p50_ms", CHECKED, pod(50, ORDINARY), 5.0),
        ("deployment_added_p50_ms", CHECKED, deployment(2), 1.0),
        ("deployment_50_added_p50_ms", CHECKED, deployment(50), 5.0),
        ("templates_added_p50_ms", ONLY_TEMPLATES, deployment(2), 0.2),
        ("secret_added_p50_ms", CHECKED, secret_from_helm(100), 1.0),
        ("secret_1_mib_added_p50_ms", CHECKED, secret_from_helm(1 << 20), 5.0),
    ] {
        let mut without = Vec::new();
        let mut with = Vec::new();
        for _ in 0..sizes.deliveries {
            for (namespace, times) in [(UNCHECKED, &mut without), (checked, &mut with)] {
                tokio::time::sleep(PAUSE).await;
                let before = Instant::now();
                ensure!(!is_warned(rig, namespace, &object).await?, "an ordinary object gets a warning");
                times.push(before.elapsed().as_secs_f64() * 1_000.0);
            }
        }

        report.row(row, quantile(&mut with, 0.5)? - quantile(&mut without, 0.5)?, "ms", Target::AtMost(most), "-");
    }

    Ok(())
}

/// Installs the chart's policies that see the objects of others, and binds them to one namespace.
pub(crate) async fn bind_policies(rig: &Rig, namespace: &str) -> Result<()> {
    bind(rig, &repository(), namespace, &POLICIES).await
}

/// Installs the policies with these parts in their names, from the chart of this tree.
pub(crate) async fn bind(rig: &Rig, tree: &Path, namespace: &str, parts: &[&str]) -> Result<()> {
    let version = rig.bed.control_plane().mutating_policy_version();
    let mut helm = Command::new(testbed::helm()?);
    helm.arg("template").arg(tree.join("charts/kubernetes-vault")).env("HOME", rig.bed.directory());
    helm.args(["--namespace", namespace, &format!("--set=injection.apiVersion={version}")]);
    let output = helm.arg("--set=installation.name=bench").output().await?;
    ensure!(output.status.success(), "helm: {}", String::from_utf8_lossy(&output.stderr));
    let mut objects = documents(&String::from_utf8(output.stdout)?)?;

    objects.retain(|object| object["kind"].to_string().contains("AdmissionPolicy"));
    objects.retain(|object| parts.iter().any(|part| object["metadata"]["name"].to_string().contains(part)));
    for binding in objects.iter_mut().filter(|object| object["kind"].to_string().contains("Binding")) {
        binding["spec"]["matchResources"]["namespaceSelector"]["matchLabels"] =
            json!({"kubernetes.io/metadata.name": namespace});
    }

    let path = rig.bed.directory().join("policies.json");
    std::fs::write(&path, json_stream(&objects))?;
    rig.bed.kubectl(&["create", "-f", &path.display().to_string()]).await.map(drop)
}

/// The resource's path without its namespace, and the object as JSON.
struct Object {
    api: &'static str,
    resource: &'static str,
    body: String,
}

/// Each container has ten variables with this value.
fn template(containers: usize, value: &str) -> Value {
    let env: Value = (0..10).map(|n| json!({"name": format!("VARIABLE_{n}"), "value": value})).collect();
    let container = |n| json!({"name": format!("app-{n}"), "image": "simulated", "env": env});
    let spec = json!({"nodeName": fake_pods::NODE, "containers": (0..containers).map(container).collect::<Value>()});
    json!({"metadata": {"generateName": "web-", "labels": {"app": "web"}}, "spec": spec})
}

fn pod(containers: usize, value: &str) -> Object {
    Object { api: "api", resource: "pods", body: template(containers, value).to_string() }
}

/// It is a dry run, because the work of its controller would delay the next request on two cores.
fn deployment(containers: usize) -> Object {
    let template = template(containers, ORDINARY);
    let spec = json!({"replicas": 0, "selector": {"matchLabels": {"app": "web"}}, "template": template});
    let body = json!({"metadata": template["metadata"], "spec": spec}).to_string();

    Object { api: "apis/apps", resource: "deployments?dryRun=All", body }
}

/// The policies search no other Secret. It is a dry run, because etcd would keep hundreds of mebibytes.
fn secret_from_helm(bytes: usize) -> Object {
    let text: String =
        (0..).flat_map(|n: u64| format!("{:x} ", n.pow(3)).into_bytes()).take(bytes).map(char::from).collect();
    let metadata = json!({"generateName": "web-", "labels": {"app.kubernetes.io/managed-by": "Helm"}});
    let body = json!({"metadata": metadata, "stringData": {"text": text}}).to_string();

    Object { api: "api", resource: "secrets?dryRun=All", body }
}

/// Creates the object.
async fn is_warned(rig: &Rig, namespace: &str, object: &Object) -> Result<bool> {
    let request = http::Request::post(format!("/{}/v1/namespaces/{namespace}/{}", object.api, object.resource));
    let request = request.header("content-type", "application/json").body(object.body.as_bytes().to_vec().into())?;
    let (head, body) = rig.client.send(request).await?.into_parts();
    let body = body.collect_bytes().await?;
    ensure!(head.status.is_success(), "{}", String::from_utf8_lossy(&body));
    Ok(head.headers.contains_key("warning"))
}
