//! The time that the admission policies add to the creation of a pod.
//!
//! Pods with and without the label take turns, because the machine's speed changes within minutes.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::PostParams;
use serde_json::{Value, json};
use support::paths::repository;
use support::releases;
use testbed::{fake_pods, poll_until};
use tokio::process::Command;

use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;
use crate::others::{bind, bind_policies};

const NAMESPACE: &str = "label";
pub(crate) const LIMIT: Duration = Duration::from_secs(60);
/// The numbers of containers with which the growth of the time is measured.
const FEW: usize = 10;
const MANY: usize = 50;
pub(crate) const VARIABLES: usize = 25;
/// Lets the other servers handle a pod before the next one is created.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    Box::pin(crate::others::measure(rig, sizes, report)).await?;
    report.say("admission policies for the label");
    fake_pods::create_namespace(&rig.client, NAMESPACE).await?;
    bind_policies(rig, NAMESPACE).await?;
    install_policies(rig).await?;
    let pods: Api<Pod> = Api::namespaced(rig.client.clone(), NAMESPACE);
    let label = json!({"pod.boostport.com/vault-approle": "label.web"});
    let files = json!({"pod.boostport.com/vault-secret-files": "config.json=secret/label/web format=json"});
    let labelled = pod(&label, &files, 2)?;

    let misspelt = pod(&label, &json!({"pod.boostport.com/vault-kep": "true"}), 2)?;
    let dry_run = PostParams { dry_run: true, ..PostParams::default() };
    let both_work = || async {
        let changes = pods.create(&dry_run, &labelled).await.is_ok_and(|pod| is_changed(&pod));
        Ok((changes && pods.create(&dry_run, &misspelt).await.is_err()).then_some(()))
    };
    poll_until("both policies", LIMIT, both_work).await?;

    let added = async |containers, count| {
        let plain = pod(&json!({}), &files, containers)?;
        added_ms(&pods, &plain, &pod(&label, &files, containers)?, count).await
    };
    report.row("label_added_p50_ms", added(2, sizes.deliveries).await?, "ms", Target::AtMost(12.0), "-");
    let few = added(FEW, sizes.init_starts).await?;
    let many = added(MANY, sizes.init_starts).await?;
    report.row("label_50_to_10_ratio", many / few, "", Target::AtMost((MANY / FEW) as f64), "-");
    let version = rig.bed.control_plane().minor_version();
    report.note(format!("label: on Kubernetes 1.{version}, {few:.1} ms for {FEW} containers, {many:.1} ms for {MANY}"));

    // Last, because it leaves the policies of two charts installed.
    Box::pin(compare_variables(rig, sizes, report)).await
}

/// Each version's policies see a namespace of their own.
async fn compare_variables(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("a pod with 25 variables, beside the last release");
    let released = releases::last().export(&["charts"])?.context("this clone lacks the release")?;
    let lines = String::from_iter((0..VARIABLES).map(|n| format!("KEY_{n}=secret/label/web#KEY_{n}\n")));
    let pod: Pod = serde_json::from_value(json!({
        "metadata": {
            "name": "web",
            "labels": {"pod.boostport.com/vault-approle": "label.web"},
            "annotations": {"pod.boostport.com/vault-secret-env": lines},
        },
        "spec": {"containers": [{"name": "app", "image": "simulated"}]},
    }))?;
    let dry_run = PostParams { dry_run: true, ..PostParams::default() };

    let mut versions = Vec::new();
    for (namespace, tree) in [("this-version", &*repository()), ("last-release", released.path())] {
        fake_pods::create_namespace(&rig.client, namespace).await?;
        bind(rig, tree, namespace, &[""]).await?;

        let pods: Api<Pod> = Api::namespaced(rig.client.clone(), namespace);
        let is_injected = async || Ok(pods.create(&dry_run, &pod).await.ok().filter(is_changed).map(drop));
        poll_until("the policies", LIMIT, is_injected).await?;
        versions.push((pods, Vec::new()));
    }

    for _ in 0..sizes.deliveries {
        for (pods, times) in &mut versions {
            tokio::time::sleep(PAUSE).await;
            let before = Instant::now();
            pods.create(&dry_run, &pod).await?;
            times.push(before.elapsed().as_secs_f64() * 1_000.0);
        }
    }

    let ours = quantile(&mut versions[0].1, 0.5)?;
    let theirs = quantile(&mut versions[1].1, 0.5)?;
    report.row("admission_25_to_release_ratio", ours / theirs, "", Target::AtMost(1.2), "-");
    report.note(format!("a pod with {VARIABLES} variables: {ours:.1} ms, and {theirs:.1} ms with the release"));
    Ok(())
}

/// The median time to create the labelled pod, less that for the plain one.
async fn added_ms(pods: &Api<Pod>, plain: &Pod, labelled: &Pod, count: u16) -> Result<f64> {
    let (mut without, mut with) = (Vec::new(), Vec::new());
    for _ in 0..count {
        for (pod, has_label, times) in [(plain, false, &mut without), (labelled, true, &mut with)] {
            tokio::time::sleep(PAUSE).await;
            let before = Instant::now();
            let created = pods.create(&PostParams::default(), pod).await?;
            times.push(before.elapsed().as_secs_f64() * 1_000.0);
            ensure!(is_changed(&created) == has_label, "the policy must change only the pod with the label");
        }
    }

    Ok(quantile(&mut with, 0.5)? - quantile(&mut without, 0.5)?)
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

/// Each container has ten variables, two of which are references.
fn pod(labels: &Value, annotations: &Value, containers: usize) -> Result<Pod> {
    let value = |n| if n < 2 { format!("vault:secret/label/web#key-{n}") } else { format!("value-{n}") };
    let env: Vec<Value> = (0..10).map(|n| json!({"name": format!("VARIABLE_{n}"), "value": value(n)})).collect();
    let container = |n| json!({"name": format!("app-{n}"), "image": "simulated", "env": env});
    let containers: Vec<Value> = (0..containers).map(container).collect();
    Ok(serde_json::from_value(json!({
        "metadata": {"generateName": "web-", "labels": labels, "annotations": annotations},
        "spec": {"nodeName": fake_pods::NODE, "containers": containers},
    }))?)
}

fn is_changed(pod: &Pod) -> bool {
    pod.spec.as_ref().is_some_and(|spec| spec.init_containers.is_some())
}
