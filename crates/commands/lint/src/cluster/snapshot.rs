//! The objects of one namespace that lint needs, and what its pods report.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use api_clients::cluster::{Cluster, NOT_FINISHED, Resource};
use api_clients::error::Error;
use futures::future::{join_all, try_join_all};
use serde::Deserialize;
use serde_json::Value;
use verdicts::{Pod, PodObject, State, Verdict};
use zeroize::Zeroizing;

use super::as_written::as_written;
use crate::error::{INPUT_BYTES_MAX, InputError};
use crate::object::ObjectName;
use crate::pod::CONTAINER_LISTS;
use crate::yaml::Input;

/// An object as JSON.
type Item = Zeroizing<String>;

const fn all(api_version: &'static str, kind: &'static str, plural: &'static str) -> Resource {
    Resource { api_version, kind, plural, fields: "" }
}

pub(super) const BUILT_IN: [Resource; 12] = [
    all("apps/v1", "DaemonSet", "daemonsets"),
    all("apps/v1", "Deployment", "deployments"),
    all("apps/v1", "ReplicaSet", "replicasets"),
    all("apps/v1", "StatefulSet", "statefulsets"),
    all("batch/v1", "CronJob", "cronjobs"),
    all("batch/v1", "Job", "jobs"),
    all("networking.k8s.io/v1", "Ingress", "ingresses"),
    all("v1", "ConfigMap", "configmaps"),
    Resource { fields: NOT_FINISHED, ..all("v1", "Pod", "pods") },
    all("v1", "ReplicationController", "replicationcontrollers"),
    // Helm's own records are large, and no pod reads them.
    Resource { fields: "type!=helm.sh/release.v1", ..all("v1", "Secret", "secrets") },
    all("v1", "ServiceAccount", "serviceaccounts"),
];

/// The other kinds that our policy for workloads checks.
const CUSTOM: [Resource; 5] = [
    all("apps.kruise.io/v1alpha1", "CloneSet", "clonesets"),
    all("apps.openshift.io/v1", "DeploymentConfig", "deploymentconfigs"),
    all("argoproj.io/v1alpha1", "Rollout", "rollouts"),
    all("keda.sh/v1alpha1", "ScaledJob", "scaledjobs"),
    all("serving.knative.dev/v1", "Service", "services"),
];

#[derive(Default)]
pub(super) struct Snapshot {
    pub(super) namespace: String,
    /// They have no name, because a line in them would mean nothing to the user.
    pub(super) inputs: Vec<Input>,
    pub(super) reports: BTreeSet<(ObjectName, Verdict)>,
    pub(super) errors: Vec<Error>,
    with_pods: BTreeSet<ObjectName>,
    /// Of the equal pods of an operator's object, only the first is in the inputs.
    operators_pods: BTreeSet<(Owner, u64)>,
    bytes: usize,
}

/// The fields that tell whether an object would start a pod again.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Head {
    metadata: Metadata,
    status: Status,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    name: String,
    owner_references: Vec<Owner>,
}

#[derive(Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Owner {
    api_version: String,
    kind: String,
    name: String,
    controller: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    conditions: Option<Vec<Condition>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Condition {
    r#type: String,
    status: String,
}

impl Owner {
    /// Other projects have kinds with the names of the built-in ones.
    fn is(&self, resource: &Resource) -> bool {
        self.kind == resource.kind && group(&self.api_version) == group(resource.api_version)
    }
}

fn group(api_version: &str) -> &str {
    api_version.rsplit_once('/').map_or("", |(group, _)| group)
}

pub(super) async fn served_resources(cluster: &Cluster) -> Result<Vec<&'static Resource>, Error> {
    let is_served = try_join_all(CUSTOM.iter().map(|resource| cluster.serves(resource))).await?;
    let custom = CUSTOM.iter().zip(is_served).filter_map(|(resource, is_served)| is_served.then_some(resource));

    Ok(BUILT_IN.iter().chain(custom).collect())
}

impl Snapshot {
    /// `namespace` is the object as JSON.
    pub(super) async fn take(cluster: &Cluster, resources: &[&Resource], namespace: String) -> Self {
        let name = &serde_json::from_str::<Head>(&namespace).unwrap_or_default().metadata.name;
        let snapshot = RefCell::new(Self { namespace: name.clone(), ..Self::default() });

        let list = async |resource: &&Resource| {
            let mut items = Vec::new();
            let visit = |text: &str| {
                items.extend(snapshot.borrow_mut().needed(resource, resources, text)?);
                Ok(())
            };

            cluster.visit_objects(resource, name, visit).await.map(|()| input(resource, &items))
        };
        let lists = join_all(resources.iter().map(list)).await;

        let mut snapshot = snapshot.into_inner();
        snapshot.inputs.push(input(&all("v1", "Namespace", "namespaces"), &[namespace.into()]));
        for list in lists {
            match list {
                Ok(input) => snapshot.inputs.push(input),
                Err(error) => snapshot.errors.push(error),
            }
        }
        snapshot
    }

    pub(super) fn has_pod(&self, workload: &ObjectName) -> bool {
        self.with_pods.contains(workload)
    }

    /// Returns the object if lint must check it. It also takes the report of a pod.
    pub(super) fn needed(
        &mut self,
        resource: &Resource,
        listed: &[&Resource],
        text: &str,
    ) -> Result<Option<Item>, String> {
        // The parser's error may quote a value.
        let invalid = |_| format!("an item is not a {}", resource.kind);
        let head: Head = serde_json::from_str(text).map_err(invalid)?;
        if resource.kind == "Pod" {
            self.add_report(&serde_json::from_str(text).map_err(invalid)?);
        }

        let has_ended = |one: &Condition| ["Complete", "Failed"].contains(&one.r#type.as_str()) && one.status == "True";
        if resource.kind == "Job" && head.status.conditions.iter().flatten().any(has_ended) {
            return Ok(None);
        }

        // New pods come from the template of the owner.
        let owner = head.metadata.owner_references.into_iter().find(|owner| owner.controller);
        let is_listed = owner.as_ref().is_some_and(|owner| listed.iter().any(|resource| owner.is(resource)));
        if is_listed && !["Secret", "ConfigMap"].contains(&resource.kind) {
            return Ok(None);
        }

        let item = if resource.kind == "Pod" {
            let pod = as_written(serde_json::from_str(text).map_err(invalid)?);
            if owner.is_some_and(|owner| !self.operators_pods.insert((owner, digest(&pod)))) {
                return Ok(None);
            }
            Item::new(pod.to_string())
        } else {
            Item::new(text.to_owned())
        };

        self.bytes += item.len();
        if self.bytes > INPUT_BYTES_MAX { Err(InputError::TooLarge.to_string()) } else { Ok(Some(item)) }
    }

    fn add_report(&mut self, object: &PodObject) {
        let Some(Pod { workload, warnings, .. }) = Pod::of(object) else { return };
        let workload = ObjectName { kind: workload.kind, namespace: Some(workload.namespace), name: workload.name };

        let faults = warnings.into_iter().filter(|verdict| verdict.state == State::Unresolved);
        self.reports.extend(faults.map(|verdict| (workload.clone(), verdict)));
        self.with_pods.insert(workload);
    }
}

/// Covers the parts of a pod that can have or need a reference. Each replica has its own name and its own claims.
fn digest(pod: &Value) -> u64 {
    let ours = |field| {
        let entries = pod["metadata"][field].as_object().into_iter().flatten();
        Vec::from_iter(entries.filter(|(key, _)| key.contains("vault")))
    };
    let volumes = pod["spec"]["volumes"].as_array().into_iter().flatten();
    let volumes = Vec::from_iter(volumes.filter(|volume| volume["persistentVolumeClaim"].is_null()));
    let containers = CONTAINER_LISTS.map(|list| &pod["spec"][list]);

    BuildHasherDefault::<DefaultHasher>::new().hash_one((ours("labels"), ours("annotations"), volumes, containers))
}

/// The items of a list do not name their kind.
fn input(Resource { api_version, kind, .. }: &Resource, items: &[Item]) -> Input {
    let start = format!(r#"{{"apiVersion": "{api_version}", "kind": "{kind}List", "items": ["#);
    let mut parts = vec![start.as_str()];

    for (index, item) in items.iter().enumerate() {
        parts.extend([if index == 0 { "" } else { "," }, item]);
    }
    parts.push("]}");

    Input::new("", parts.concat().into())
}
