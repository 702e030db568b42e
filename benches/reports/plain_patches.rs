//! A plain client repeats the controller's restarts: the same workloads, in the same order and at the same pace.
//!
//! It sends only the patches. So its load on the machine is that of the rollouts, which each tool would cause.

use std::time::Duration;

use anyhow::{Context as _, Result};
use domain::restart::RESTARTED_AT_ANNOTATION;
use futures::future::try_join_all;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::Deployment;
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, ResourceExt as _};
use serde_json::json;
use tokio::time::sleep;

use super::many::{NAMESPACE, start_new_pods};
use super::restart::restarted_at;
use crate::helpers::rig::Rig;

/// Runs `meanwhile` from the first patch on, and returns its result.
pub(super) async fn during<T>(rig: &Rig, meanwhile: impl Future<Output = Result<T>>) -> Result<T> {
    let deployments: Api<Deployment> = Api::namespaced(rig.client.clone(), NAMESPACE);

    let mut restarts: Vec<(Timestamp, String)> = Vec::new();
    for deployment in deployments.list(&ListParams::default()).await? {
        if let Some(time) = restarted_at(&deployment) {
            restarts.push((time.parse()?, deployment.name_any()));
        }
    }

    let (first, _) = restarts.iter().min().context("no workload was restarted")?;
    let mut patches = Vec::new();
    for (time, name) in &restarts {
        patches.push(patch_after(&deployments, name, time.duration_since(*first).unsigned_abs()));
    }

    tokio::select! {
        result = meanwhile => result,
        Err(error) = try_join_all(patches) => Err(error),
        Err(error) = start_new_pods(rig) => Err(error),
    }
}

async fn patch_after(deployments: &Api<Deployment>, name: &str, delay: Duration) -> Result<()> {
    sleep(delay).await;

    let annotations = json!({RESTARTED_AT_ANNOTATION: Timestamp::now().to_string()});
    let patch = json!({"spec": {"template": {"metadata": {"annotations": annotations}}}});
    deployments.patch(name, &PatchParams::default(), &Patch::Merge(patch)).await?;
    Ok(())
}
