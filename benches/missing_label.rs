//! The time that the chart's warnings add to the creation of a pod that is not ours.
//!
//! The policies are bound to one of two namespaces. They take turns, because the machine's speed changes within minutes.

use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use support::installation::controller::documents;
use support::paths::repository;
use testbed::{fake_pods, poll_until};
use tokio::process::Command;

use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;
use crate::label::{LIMIT, PAUSE};

const CHECKED: &str = "with-warning";
const UNCHECKED: &str = "without-warning";
pub(crate) const NO_EFFECT: &str = "-no-effect";

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("the warning for a missing label");
    for namespace in [CHECKED, UNCHECKED] {
        fake_pods::create_namespace(&rig.client, namespace).await?;
    }

    install_warnings(rig, CHECKED, &["-missing-label", NO_EFFECT]).await?;
    let forgotten = pod(1, "vault:secret/a#k");
    poll_until("the warning", LIMIT, async || Ok(is_warned(rig, CHECKED, &forgotten).await?.then_some(()))).await?;
    ensure!(!is_warned(rig, UNCHECKED, &forgotten).await?, "the policy must see only one namespace");

    for (row, containers, most) in [("unlabelled_added_p50_ms", 2, 1.0), ("unlabelled_50_added_p50_ms", 50, 5.0)] {
        // Without a reference, the policy reads all variables.
        let pod = pod(containers, "an ordinary value");
        let mut without = Vec::new();
        let mut with = Vec::new();
        for _ in 0..sizes.deliveries {
            for (namespace, times) in [(UNCHECKED, &mut without), (CHECKED, &mut with)] {
                tokio::time::sleep(PAUSE).await;
                let before = Instant::now();
                ensure!(!is_warned(rig, namespace, &pod).await?, "an ordinary pod gets a warning");
                times.push(before.elapsed().as_secs_f64() * 1_000.0);
            }
        }

        report.row(row, quantile(&mut with, 0.5)? - quantile(&mut without, 0.5)?, "ms", Target::AtMost(most), "-");
    }

    Ok(())
}

/// Installs the chart's policies whose names have one of these parts, and binds them to one namespace.
pub(crate) async fn install_warnings(rig: &Rig, namespace: &str, parts: &[&str]) -> Result<()> {
    let mut helm = Command::new(testbed::helm()?);
    helm.arg("template").arg(repository().join("charts/kubernetes-vault")).env("HOME", rig.bed.directory());
    helm.args(["--namespace", namespace]);
    let output = helm.arg("--set=watchNamespace=~.*,injection.validation.enabled=true").output().await?;
    ensure!(output.status.success(), "helm: {}", String::from_utf8_lossy(&output.stderr));
    let mut objects = documents(&String::from_utf8(output.stdout)?)?;

    objects.retain(|object| parts.iter().any(|part| object["metadata"]["name"].to_string().contains(part)));
    for binding in objects.iter_mut().filter(|object| object["kind"] == "ValidatingAdmissionPolicyBinding") {
        binding["spec"]["matchResources"]["namespaceSelector"]["matchLabels"] =
            json!({"kubernetes.io/metadata.name": namespace});
    }

    let path = rig.bed.directory().join("missing-label.json");
    std::fs::write(&path, json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string())?;
    rig.bed.kubectl(&["create", "-f", &path.display().to_string()]).await.map(drop)
}

/// Each container has ten variables with this value.
fn pod(containers: usize, value: &str) -> String {
    let env: Value = (0..10).map(|n| json!({"name": format!("VARIABLE_{n}"), "value": value})).collect();
    let container = |n| json!({"name": format!("app-{n}"), "image": "simulated", "env": env});
    let spec = json!({"nodeName": fake_pods::NODE, "containers": (0..containers).map(container).collect::<Value>()});
    json!({"metadata": {"generateName": "web-", "labels": {"app": "web"}}, "spec": spec}).to_string()
}

/// Creates the pod.
async fn is_warned(rig: &Rig, namespace: &str, pod: &str) -> Result<bool> {
    let request = http::Request::post(format!("/api/v1/namespaces/{namespace}/pods"));
    let request = request.header("content-type", "application/json").body(pod.as_bytes().to_vec().into())?;
    let (head, body) = rig.client.send(request).await?.into_parts();
    let body = body.collect_bytes().await?;
    ensure!(head.status.is_success(), "{}", String::from_utf8_lossy(&body));
    Ok(head.headers.contains_key("warning"))
}
