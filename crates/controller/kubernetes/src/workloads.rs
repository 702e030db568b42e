//! Finds the workload of a pod, and restarts it: [`KubeWorkloads`] implements [`Workloads`].
//!
//! RBAC cannot limit a patch to one annotation, so an admission policy does. Before a patch, a dry run checks that the
//! policy refuses any other change. Reading the policy would not show that it is active, or that it matches this user.

mod argo_rollout;
mod decode;
mod fields;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use async_trait::async_trait;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::access::{AccessError, answered};
use super::slim_pod::SlimPod;
use delivery::ports::Workloads;
use domain::ids::{PodRef, Timestamp};
use domain::pod::Pod;
use domain::problem::Problem;
use domain::restart::{Obstacle, Origin, Owner, OwnerKind, RESTARTED_AT_ANNOTATION, RestartLimits, Workload};
use util::recent::Recent;

/// In each message of the chart's policy.
const GUARD_MESSAGE: &str = "kubernetes-vault may change only";

/// Flux removes the fields of managers whose names start with `kubectl`, and keeps this one's.
const MANAGER: &str = "kubernetes-vault";

/// This many pods have about 2 MB. With more old pods, the rollout of a DaemonSet counts as unfinished.
const OLD_PODS_MAX: u32 = 200;

pub struct KubeWorkloads {
    client: kube::Client,
    allows_rollouts: bool,
    /// The owner of each ReplicaSet. The replicas of a workload report at about the same time.
    owners: Recent<Owner, Owner>,
    /// The namespaces and kinds for which the policy has refused a dry run.
    guarded: Recent<(Arc<str>, OwnerKind), ()>,
}

impl KubeWorkloads {
    pub fn new(client: kube::Client, limits: RestartLimits) -> Self {
        Self { client, allows_rollouts: limits.allows_rollouts, owners: Recent::default(), guarded: Recent::default() }
    }

    fn api(&self, owner: &Owner) -> Api<DynamicObject> {
        let (group, version) = owner.kind.api_version().split_once('/').expect("each kind has a group");
        let kind = GroupVersionKind::gvk(group, version, owner.kind.as_str());
        Api::namespaced_with(self.client.clone(), &owner.namespace, &ApiResource::from_gvk(&kind))
    }

    async fn get(&self, owner: &Owner) -> Result<Value, Obstacle> {
        let object = json!(answered(self.api(owner).get(&owner.name)).await.map_err(|error| obstacle(&error))?);
        if object["metadata"]["uid"] == *owner.uid { Ok(object) } else { Err(Obstacle::OwnerGone) }
    }

    async fn patch(&self, owner: &Owner, options: PatchParams, patch: &Value) -> Result<Value, AccessError> {
        let object = answered(self.api(owner).patch(&owner.name, &options, &Patch::Merge(patch))).await?;
        Ok(json!(object))
    }

    /// The library's type for a pod would drop the fields of newer Kubernetes versions, such as `restartPolicyRules`.
    async fn pods(&self, namespace: &str, params: &ListParams) -> Result<Value, AccessError> {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", "Pod"));
        let api = Api::<DynamicObject>::namespaced_with(self.client.clone(), namespace, &resource);

        Ok(json!(answered(api.list(params)).await?))
    }

    /// The Deployment or Rollout of a ReplicaSet. Any other owner is the workload itself.
    async fn workload_of(&self, owner: Owner) -> Result<Owner, Obstacle> {
        if owner.kind != OwnerKind::ReplicaSet {
            return Ok(owner);
        }

        let kinds = [OwnerKind::Deployment, OwnerKind::Rollout];
        let read = async { decode::owner(&owner.namespace, &self.get(&owner).await?["metadata"], &kinds) };
        let workload = self.owners.get_or(owner.clone(), read).await?;
        if workload.kind == OwnerKind::Rollout && !self.allows_rollouts {
            return Err(Obstacle::RolloutsDisabled);
        }

        Ok(workload)
    }

    /// The status of a DaemonSet does not say which of its pods are available.
    async fn may_have_ready_old_pod(&self, daemon_set: &Owner, object: &Value) -> Result<bool, Obstacle> {
        let Some(selector) = decode::old_pods_selector(object) else { return Ok(true) };
        let params = ListParams::default().labels(&selector).limit(OLD_PODS_MAX);
        let list = self.pods(&daemon_set.namespace, &params).await.map_err(|error| obstacle(&error))?;
        let has_more = list["metadata"]["continue"].as_str().is_some_and(|token| !token.is_empty());
        let pods = list["items"].as_array().into_iter().flatten();
        let mut origins = pods.map(|pod| decode::origin(&daemon_set.namespace, pod));
        Ok(has_more || origins.any(|origin| origin.is_ready && origin.owner.as_ref() == Ok(daemon_set)))
    }

    /// The ReplicaSets of a Rollout with a canary or a preview. Argo Rollouts may not have created the new one yet.
    async fn replica_sets(&self, rollout: &Owner, object: &Value) -> Result<Vec<Value>, Obstacle> {
        let api = self.api(&Owner { kind: OwnerKind::ReplicaSet, ..rollout.clone() });
        let mut found = Vec::new();

        for name in argo_rollout::replica_sets(&rollout.name, object) {
            if let Some(replica_set) = answered(api.get_opt(&name)).await.map_err(|error| obstacle(&error))? {
                found.push(json!(replica_set));
            }
        }
        Ok(found)
    }

    async fn check_guard(&self, workload: &Owner) -> Result<(), Obstacle> {
        // The same field as in a restart, so that no other policy has a reason of its own to refuse it.
        // The schema of a Rollout needs a valid time, and our policies accept only UTC.
        let forbidden = json!({"spec": spec_with(workload.kind, "2000-01-01T00:00:00+01:00")});
        match self.patch(workload, PatchParams::apply(MANAGER).dry_run(), &forbidden).await {
            Ok(_) => Err(Obstacle::NoGuard),
            Err(AccessError::Answered { message, .. }) if message.contains(GUARD_MESSAGE) => Ok(()),
            Err(error) => Err(obstacle(&error)),
        }
    }
}

#[async_trait]
impl Workloads for KubeWorkloads {
    async fn origin(&self, pod: &PodRef) -> Result<Option<(Pod, Origin)>, Problem> {
        // The controller may list pods, but not get them.
        let by_name = ListParams::default().fields(&format!("metadata.name={}", pod.name));
        let listed = self.pods(&pod.namespace, &by_name).await.map_err(|error| error.problem())?;
        let mut pods = listed["items"].as_array().into_iter().flatten();
        let Some(object) = pods.find(|other| other["metadata"]["uid"] == pod.uid.as_str()) else { return Ok(None) };

        let found = SlimPod::deserialize(object).ok().and_then(|slim| slim.into_pod().ok());
        let found = found.ok_or_else(|| Problem::from("the pod cannot be decoded"))?;
        if found.deleting {
            return Ok(None);
        }

        let mut origin = decode::origin(&pod.namespace, object);
        if let Ok(owner) = origin.owner {
            origin.owner = self.workload_of(owner).await;
        }

        Ok(Some((found, origin)))
    }

    async fn read(&self, owner: &Owner) -> Result<Workload, Obstacle> {
        let object = self.get(owner).await?;
        let mut workload = decode::workload(owner, &object);
        let status = &mut workload.status;

        if owner.kind == OwnerKind::Rollout {
            let replica_sets = self.replica_sets(owner, &object).await?;
            status.has_too_few_ready |= argo_rollout::has_too_few_ready(&object, &replica_sets);
        }

        // A DaemonSet cannot replace its pod on a dead node. It has finished when all its available pods are new.
        let may_have_finished =
            status.is_current && status.old_pods > 0 && (1..=status.new_pods).contains(&status.available);
        if owner.kind == OwnerKind::DaemonSet
            && may_have_finished
            && !self.may_have_ready_old_pod(owner, &object).await?
        {
            status.old_pods = 0;
        }
        Ok(workload)
    }

    async fn restart(&self, workload: &Workload, now: Timestamp) -> Result<Option<Workload>, Obstacle> {
        let reference = &workload.reference;
        self.guarded.get_or((reference.namespace.clone(), reference.kind), self.check_guard(reference)).await?;

        // Argo Rollouts copies whole seconds to its status, and restarts until both times are equal.
        let fraction = if reference.kind == OwnerKind::Rollout { now.0 % 1_000 } else { 0 };
        let time = jiff::Timestamp::from_millisecond((now.0 - fraction).cast_signed()).unwrap_or_default();
        let patch = json!({
            "metadata": {"resourceVersion": *workload.version},
            "spec": spec_with(reference.kind, &time.to_string()),
        });

        match self.patch(reference, PatchParams::apply(MANAGER), &patch).await {
            Ok(object) => Ok(Some(decode::workload(reference, &object))),
            Err(AccessError::Answered { code: 409, .. }) => Ok(None),
            Err(error) => Err(obstacle(&error)),
        }
    }
}

fn spec_with(kind: OwnerKind, restarted_at: &str) -> Value {
    if kind == OwnerKind::Rollout {
        return json!({"restartAt": restarted_at});
    }
    json!({"template": {"metadata": {"annotations": {RESTARTED_AT_ANNOTATION: restarted_at}}}})
}

fn obstacle(error: &AccessError) -> Obstacle {
    let remedy = match error {
        AccessError::Answered { code: 404, .. } => return Obstacle::OwnerGone,
        AccessError::Answered { message, .. } if message.contains(GUARD_MESSAGE) => {
            "another policy or webhook changes the workload in the same request: exempt the controller from it"
        }
        // The message names the policy or the webhook.
        AccessError::Answered { message, .. } if message.contains("denied") => {
            "let the workload pass that policy or webhook, or exempt the controller from it"
        }
        AccessError::Answered { code: 403, .. } => "run kubernetes-vault check, which tests the permissions",
        _ => return Obstacle::ApiServer(error.problem()),
    };
    Obstacle::ApiServer(Problem::new(error.to_string(), remedy))
}
