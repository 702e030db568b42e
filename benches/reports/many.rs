//! One secret changes for 500 Deployments. A tenth refuses patches, and a tenth is stuck in a release.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::Pod;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use kube::{Api, ResourceExt as _};
use serde_json::json;
use testbed::fake_pods::{self, FakePod, simulated_ip};
use testbed::poll_until;
use tokio::time::{Instant, sleep};

use super::restart::{ADDRESSES, USER, add_policy, deployment, restarted_at};
use super::sidecars::report_forever;
use crate::helpers::controller::Controller;
use crate::helpers::report::{Report, Target};
use crate::helpers::rig::Rig;

pub(super) const NAMESPACE: &str = "restarts";
/// After those of the failing sidecars.
const FIRST_ADDRESS: u16 = ADDRESSES + 6_000;
const LIMIT: Duration = Duration::from_secs(600);
const POLL: Duration = Duration::from_millis(500);
/// After these, the back-off of a refused workload has reached its maximum.
const FIRST_ATTEMPTS: f64 = 6.0;
/// That maximum.
const WINDOW: Duration = Duration::from_secs(120);
/// A dry run, and the patch itself.
const PATCHES_OF_ATTEMPT: f64 = 2.0;
const RESTARTS: &str = "kubernetesvault_restarts_total";

/// Runs `meanwhile` from the first restart on, and returns its result.
pub(super) async fn measure<T>(
    rig: &Rig,
    controller: &Controller,
    count: u16,
    meanwhile: impl Future<Output = Result<T>>,
    report: &mut Report,
) -> Result<T> {
    let sidecars = create(rig, count).await?;
    let refused = f64::from(count / 10);
    let healthy = usize::from(count - 2 * (count / 10));
    let start = Instant::now();
    let measured = async {
        poll_until("the first restart", LIMIT, || async { Ok((restarted(rig).await? > 0).then_some(())) }).await?;
        let result = meanwhile.await?;

        while controller.metric(RESTARTS, "restarted").await? < healthy as f64 {
            ensure!(start.elapsed() < LIMIT, "only {} workloads are restarted", restarted(rig).await?);
            sleep(POLL).await;
        }

        report.note(format!("restarts: {healthy} workloads in {} s", start.elapsed().as_secs()));
        while controller.metric(RESTARTS, "failed").await? < FIRST_ATTEMPTS * refused {
            ensure!(start.elapsed() < LIMIT, "the refused workloads are not tried again");
            sleep(POLL).await;
        }

        let before = controller.metric(RESTARTS, "failed").await?;
        sleep(WINDOW).await;

        let attempts = controller.metric(RESTARTS, "failed").await? - before;
        let per_minute = attempts * PATCHES_OF_ATTEMPT / refused / (WINDOW.as_secs_f64() / 60.0);
        report.row("refused_patches_per_minute", per_minute, "", Target::AtMost(1.0), "-");
        ensure!(restarted(rig).await? == healthy, "a refused or stuck workload was restarted");
        Ok(result)
    };
    tokio::select! {
        measured = measured => measured,
        Err(error) = report_forever(&sidecars, "outdated") => Err(error),
        Err(error) = start_new_pods(rig) => Err(error),
    }
}

fn name(n: u16) -> String {
    match n % 10 {
        0 => format!("refused-{n}"),
        1 => format!("stuck-{n}"),
        _ => format!("healthy-{n}"),
    }
}

/// Returns the address and the token of each pod.
async fn create(rig: &Rig, count: u16) -> Result<Vec<(IpAddr, String)>> {
    fake_pods::create_namespace(&rig.client, NAMESPACE).await?;
    let rule =
        json!({"apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["deployments"]});
    let refuses = format!("request.userInfo.username != '{USER}' || !object.metadata.name.startsWith('refused')");
    let policy = json!({"matchConstraints": {"resourceRules": [rule]}, "validations": [{"expression": refuses}]});
    add_policy(rig, "refuses", policy).await?;

    let deployments: Api<Deployment> = Api::namespaced(rig.client.clone(), NAMESPACE);
    for n in 0..count {
        deployments.create(&PostParams::default(), &serde_json::from_value(deployment(&name(n)))?).await?;
    }

    let api: Api<Pod> = Api::namespaced(rig.client.clone(), NAMESPACE);
    let pods = poll_until("the pods of the Deployments", LIMIT, || async {
        let pods = api.list_metadata(&ListParams::default()).await?.items;
        let pods: Vec<FakePod> = pods.iter().map(|pod| FakePod::plain(NAMESPACE, &pod.name_any())).collect();
        Ok((pods.len() == usize::from(count)).then_some(pods))
    })
    .await?;

    let (_, audience) = rig.controller_identity()?;
    let sidecars = fake_pods::for_all(&pods, async |n, pod| {
        let ip = simulated_ip(FIRST_ADDRESS + u16::try_from(n)?);
        fake_pods::set_running(&rig.client, pod, ip, "containerd://a").await?;
        set_ready(&api, &pod.name).await?;
        Ok((ip, fake_pods::token(&rig.client, pod, &audience).await?))
    })
    .await?;

    let release = Patch::Merge(json!({"spec": {"template": {"metadata": {"labels": {"release": "broken"}}}}}));
    for name in (0..count).map(name).filter(|name| name.starts_with("stuck")) {
        deployments.patch(&name, &PatchParams::default(), &release).await?;
    }

    Ok(sidecars)
}

async fn set_ready(pods: &Api<Pod>, name: &str) -> Result<()> {
    let status = json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}});
    pods.patch_status(name, &PatchParams::default(), &Patch::Merge(status))
        .await
        .context("cannot start a pod")
        .map(drop)
}

/// Like a kubelet, for all but those of the broken release. Returns at the first error.
pub(super) async fn start_new_pods(rig: &Rig) -> Result<!> {
    let pods: Api<Pod> = Api::namespaced(rig.client.clone(), NAMESPACE);
    let pending = ListParams::default().fields("status.phase=Pending").labels("!release").match_any();
    let mut started = BTreeSet::new();
    loop {
        for pod in pods.list_metadata(&pending).await? {
            if started.insert(pod.name_any()) {
                set_ready(&pods, &pod.name_any()).await?;
            }
        }
        sleep(POLL).await;
    }
}

async fn restarted(rig: &Rig) -> Result<usize> {
    let deployments: Api<Deployment> = Api::namespaced(rig.client.clone(), NAMESPACE);
    let all = deployments.list(&ListParams::default()).await?;
    Ok(all.iter().filter_map(restarted_at).count())
}
