//! The time that both admission policies add to the creation of a pod.
//!
//! Pods with and without the label take turns, because the machine's speed changes within minutes.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::PostParams;
use serde_json::{Value, json};
use testbed::{fake_pods, poll_until};
use tokio::process::Command;

use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

const NAMESPACE: &str = "label";
const LIMIT: Duration = Duration::from_secs(60);
/// Lets the other servers handle a pod before the next one is created.
const PAUSE: Duration = Duration::from_millis(20);

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("admission policies for the label");
    fake_pods::create_namespace(&rig.client, NAMESPACE).await?;
    install_policies(rig).await?;
    let pods: Api<Pod> = Api::namespaced(rig.client.clone(), NAMESPACE);
    let label = json!({"pod.boostport.com/vault-approle": "label.web"});
    let files = json!({"pod.boostport.com/vault-secret-files": "config.json=secret/label/web format=json"});
    let (plain, labelled) = (pod(&json!({}), &files)?, pod(&label, &files)?);

    let misspelt = pod(&label, &json!({"pod.boostport.com/vault-kep": "true"}))?;
    let dry_run = PostParams { dry_run: true, ..PostParams::default() };
    let both_work = || async {
        let changes = pods.create(&dry_run, &labelled).await.is_ok_and(|pod| is_changed(&pod));
        Ok((changes && pods.create(&dry_run, &misspelt).await.is_err()).then_some(()))
    };
    poll_until("both policies", LIMIT, both_work).await?;

    let (mut without, mut with) = (Vec::new(), Vec::new());
    for _ in 0..sizes.deliveries {
        for (pod, has_label, times) in [(&plain, false, &mut without), (&labelled, true, &mut with)] {
            tokio::time::sleep(PAUSE).await;
            let before = Instant::now();
            let created = pods.create(&PostParams::default(), pod).await?;
            times.push(before.elapsed().as_secs_f64() * 1_000.0);
            ensure!(is_changed(&created) == has_label, "the policy must change only the pod with the label");
        }
    }
    let (with_p50, without_p50) = (quantile(&mut with, 0.5)?, quantile(&mut without, 0.5)?);
    report.row("label_added_p50_ms", with_p50 - without_p50, "ms", Target::AtMost(10.0), "-");
    report.note(format!(
        "creating a pod on Kubernetes 1.{}: {with_p50:.1} ms with the label (p90 {:.1}), {without_p50:.1} ms without \
         (p90 {:.1}); {} pods of each",
        rig.bed.control_plane().minor_version(),
        quantile(&mut with, 0.9)?,
        quantile(&mut without, 0.9)?,
        with.len()
    ));
    Ok(())
}

/// Only the policies: no controller takes part in the creation of a pod.
async fn install_policies(rig: &Rig) -> Result<()> {
    let version = rig.bed.control_plane().mutating_policy_version();
    let mut manifests = Command::new(&rig.controller);
    manifests.args(["manifests", "quick-start", "--watch-namespace", NAMESPACE]);
    let output = manifests.args(["--injection", "--injection-api-version", version]).output().await?;
    ensure!(output.status.success(), "manifests: {}", String::from_utf8_lossy(&output.stderr));
    let stream = String::from_utf8(output.stdout)?;
    let policies: Vec<&str> =
        stream.split("\n---\n").filter(|object| object.contains("apiVersion: admissionregistration")).collect();
    let path = rig.bed.directory().join("policies.yaml");
    std::fs::write(&path, policies.join("\n---\n"))?;
    rig.bed.kubectl(&["create", "-f", &path.display().to_string()]).await.map(drop)
}

/// Two containers, each with ten variables, two of which are references.
fn pod(labels: &Value, annotations: &Value) -> Result<Pod> {
    let value = |n| if n < 2 { format!("vault:secret/label/web#key-{n}") } else { format!("value-{n}") };
    let env: Vec<Value> = (0..10).map(|n| json!({"name": format!("VARIABLE_{n}"), "value": value(n)})).collect();
    let containers = ["app", "worker"].map(|name| json!({"name": name, "image": "simulated", "env": env}));
    Ok(serde_json::from_value(json!({
        "metadata": {"generateName": "web-", "labels": labels, "annotations": annotations},
        "spec": {"nodeName": fake_pods::NODE, "containers": containers},
    }))?)
}

fn is_changed(pod: &Pod) -> bool {
    pod.spec.as_ref().is_some_and(|spec| spec.init_containers.is_some())
}
