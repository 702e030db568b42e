//! The time from a new value in the pod's volume to the patch of its Deployment, with the real `keep`.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::apps::v1::Deployment;
use kube::Api;
use serde_json::{Value, json};
use support::paths::repository;
use testbed::fake_pods::{FakePod, NODE, simulated_ip};
use testbed::poll_until;

use super::keep::{self, RealPod, SECRET, SECTION};
use crate::helpers::controller::Controller;
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;

pub(super) const USER: &str = "bench-reports";
/// The first address of this section's pods.
pub(super) const ADDRESSES: u16 = 10_000;
const DEPLOYMENTS: u16 = 5;
const POLL: Duration = Duration::from_millis(5);
const LIMIT: Duration = Duration::from_secs(60);

pub(super) async fn measure(rig: &Rig, controller: &Controller, report: &mut Report) -> Result<()> {
    add_guard(rig).await?;
    let (account_token, mut times) = (keep::set_up_vault(rig).await?, Vec::new());
    for n in 1..=DEPLOYMENTS {
        times.push(until_patch(rig, controller, &account_token, n).await?);
    }

    report.row("restart_p50_ms", quantile(&mut times, 0.5)?, "ms", Target::AtMost(250.0), "-");
    Ok(())
}

async fn apply(rig: &Rig, object: &Value) -> Result<()> {
    let path = rig.bed.directory().join("object.json");
    std::fs::write(&path, object.to_string())?;
    rig.bed.kubectl(&["-n", SECTION, "apply", "-f", &path.display().to_string()]).await.map(drop)
}

/// The chart's policy, without which the controller patches nothing.
pub(super) async fn add_guard(rig: &Rig) -> Result<()> {
    let text = std::fs::read_to_string(repository().join("charts/kubernetes-vault/policies/restarts.yaml"))?;
    let mut policy: Value = serde_yaml::from_str(&text)?;
    policy["variables"].as_array_mut().context("no variables")?.push(json!({"name": "watched", "expression": "true"}));
    policy["matchConditions"] = json!([{"name": "a", "expression": format!("request.userInfo.username == '{USER}'")}]);
    add_policy(rig, USER, policy).await
}

pub(super) async fn add_policy(rig: &Rig, name: &str, policy: Value) -> Result<()> {
    let binding = json!({"policyName": name, "validationActions": ["Deny"]});
    for (kind, spec) in [("ValidatingAdmissionPolicy", policy), ("ValidatingAdmissionPolicyBinding", binding)] {
        let version = "admissionregistration.k8s.io/v1";
        apply(rig, &json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec})).await?;
    }
    Ok(())
}

pub(super) fn deployment(name: &str) -> Value {
    let annotations =
        json!({"pod.boostport.com/vault-on-change": "restart", "pod.boostport.com/vault-login-container": "init"});
    let container = |name| json!([{"name": name, "image": "simulated"}]);
    let spec = json!({"nodeName": NODE, "terminationGracePeriodSeconds": 0, "initContainers": container("init"), "containers": container("app")});
    let template = json!({"metadata": {"labels": {"app": name}, "annotations": annotations}, "spec": spec});
    let spec = json!({"selector": {"matchLabels": {"app": name}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
}

/// Creates a Deployment, and returns its pod.
async fn deploy(rig: &Rig, name: &str) -> Result<FakePod> {
    apply(rig, &deployment(name)).await?;
    let selector = format!("--selector=app={name}");
    poll_until("the Deployment's pod", LIMIT, || async {
        let pod =
            rig.bed.kubectl(&["-n", SECTION, "get", "pod", &selector, "-o=jsonpath={.items[*].metadata.name}"]).await?;
        Ok((!pod.is_empty()).then(|| FakePod::plain(SECTION, &pod)))
    })
    .await
}

async fn until_patch(rig: &Rig, controller: &Controller, account_token: &Path, n: u16) -> Result<f64> {
    let (name, ip, vault) = (format!("restart-{n}"), simulated_ip(ADDRESSES - n), rig.bed.vault()?);
    vault.write_secret(SECRET, &json!({"a": "old"})).await?;
    let pod = RealPod::start(rig, account_token, "1s", &deploy(rig, &name).await?, ip).await?;

    let reports = controller.metric("kubernetesvault_reports_total", "").await?;
    let _keep = pod.start_sidecar()?;
    tokio::time::sleep(Duration::from_secs(3)).await;
    ensure!(controller.metric("kubernetesvault_reports_total", "").await? <= reports, "a healthy sidecar reports");

    vault.write_secret(SECRET, &json!({"a": "new"})).await?;
    let deployments: Api<Deployment> = Api::namespaced(rig.client.clone(), SECTION);
    let waiting = async {
        while !std::fs::read_to_string(pod.directory.join("env/app.env"))?.contains("new") {
            tokio::time::sleep(POLL).await;
        }
        let changed = Instant::now();
        while restarted_at(&deployments.get(&name).await?).is_none() {
            tokio::time::sleep(POLL).await;
        }
        Ok(changed.elapsed().as_secs_f64() * 1_000.0)
    };
    tokio::time::timeout(LIMIT, waiting).await.context("the Deployment is not restarted")?
}

pub(super) fn restarted_at(deployment: &Deployment) -> Option<&String> {
    let template = &deployment.spec.as_ref()?.template;
    template.metadata.as_ref()?.annotations.as_ref()?.get(domain::restart::RESTARTED_AT_ANNOTATION)
}
