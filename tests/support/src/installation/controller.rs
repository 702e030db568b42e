//! Deploys the controller with the manifests of `deploy/`, RBAC included, with a case's names and configuration.

use std::str::FromStr;

use anyhow::{Context as _, Error, Result, ensure};
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{DeleteParams, ListParams};
use kube::{Api, Client};
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::cluster::{Cluster, LIMIT, eventually, image};
use super::setup::Plan;

/// The service account and its rights in its own namespace.
const BASE: &str = include_str!("../../../../deploy/base/rbac.yaml");
const RBAC: &str = include_str!("../../../../deploy/quick-start/rbac.yaml");
const RBAC_ONE_NAMESPACE: &str = include_str!("../../../../deploy/one-namespace/rbac.yaml");
const DEPLOYMENT: &str = include_str!("../../../../deploy/quick-start/deployment.yaml");
const STATEFUL_SET: &str = include_str!("../../../../deploy/replicated/statefulset.yaml");
pub const SERVICE: &str = include_str!("../../../../deploy/base/service.yaml");
pub const NAME: &str = "kubernetes-vault";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rbac {
    /// The ClusterRole of the quick start.
    Cluster,
    /// The same without Events, as in the Go version's manifests.
    NoEvents,
    /// The Role of `deploy/one-namespace`.
    OneNamespace,
}

pub struct Controller {
    pub namespace: String,
    client: Client,
}

impl Controller {
    /// Applies all objects. Does not wait for the controller: pods do that.
    pub async fn apply(cluster: &Cluster, plan: &Plan, namespace: &str, config: &Value, token: &str) -> Result<Self> {
        let controller = Self { namespace: namespace.to_owned(), client: cluster.client.clone() };
        let meta = json!({"name": NAME, "namespace": namespace});
        let data = json!({"addr": cluster.vault.for_pods, "token": token});
        cluster.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": meta, "stringData": data})).await?;

        if plan.replicas.as_ref().is_some_and(Vec::is_empty) {
            return Ok(controller);
        }

        let rbac = if plan.rbac == Rbac::OneNamespace { RBAC_ONE_NAMESPACE } else { RBAC };
        let mut around = [documents(BASE)?, documents(rbac)?, documents(SERVICE)?].concat();
        // A case that needs TokenReviews grants them itself.
        around
            .retain(|object| !object["metadata"]["name"].as_str().is_some_and(|name| name.ends_with(":token-review")));

        // Objects that include a Service are a complete installation.
        let complete = plan.replicas.iter().flatten().any(|object| object["kind"] == "Service");
        for mut object in around.into_iter().filter(|_| !complete) {
            rename(&mut object, namespace, plan.rbac);
            cluster.apply(&object).await?;
        }

        let data = json!({"kubernetes-vault.yml": config.to_string(), "ca.crt": cluster.vault.ca.as_deref().unwrap_or_default()});
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data});
        cluster.apply(&map).await?;

        for mut object in plan.replicas.clone().map_or_else(|| Ok(vec![deployment()?]), Ok::<_, Error>)? {
            rename(&mut object, namespace, plan.rbac);
            if let Some(pod) = object.pointer_mut("/spec/template/spec") {
                customise(pod, plan)?;
            }
            cluster.apply(&object).await?;
        }

        Ok(controller)
    }

    /// The name of its pod, or of one of its pods.
    pub async fn pod(&self, cluster: &Cluster) -> Result<String> {
        eventually("pod of the controller", LIMIT, || async {
            Ok(self.pods(cluster).await?.into_iter().find_map(|pod| pod.metadata.name))
        })
        .await
    }

    pub async fn pods(&self, cluster: &Cluster) -> Result<Vec<Pod>> {
        let all = cluster.pods(&self.namespace).list(&ListParams::default()).await?.items;
        let is_replica = |pod: &Pod| pod.spec.iter().flat_map(|spec| &spec.containers).any(|one| one.name == NAME);
        Ok(all.into_iter().filter(is_replica).collect())
    }

    /// Waits for a ready pod.
    pub async fn ready(&self, cluster: &Cluster) -> Result<()> {
        let pod = self.pod(cluster).await?;
        let found = eventually("ready controller", LIMIT, || async {
            Ok(self.page(cluster, &pod, 8080, "readyz").await.ok().map(drop))
        });
        match found.await {
            Ok(()) => Ok(()),
            Err(error) => anyhow::bail!("{error:#}\n{}", cluster.describe(&self.namespace, &pod).await),
        }
    }

    pub async fn metrics(&self, cluster: &Cluster) -> Result<String> {
        self.metrics_of(cluster, &self.pod(cluster).await?).await
    }

    /// The metrics of one replica.
    pub async fn metrics_of(&self, cluster: &Cluster, pod: &str) -> Result<String> {
        self.page(cluster, pod, 9090, "metrics").await
    }

    /// The logs since the last start, of all replicas.
    pub async fn logs(&self, cluster: &Cluster) -> Result<String> {
        let mut pods = self.pods(cluster).await?.into_iter().filter_map(|pod| pod.metadata.name).peekable();
        ensure!(pods.peek().is_some(), "the controller has no pod");

        let mut logs = String::new();
        for pod in pods {
            logs += &cluster.logs(&self.namespace, &pod, NAME).await?;
        }

        Ok(logs)
    }

    /// Kills its process with SIGKILL.
    pub async fn kill(&self, cluster: &Cluster) -> Result<()> {
        cluster.kill(&self.namespace, &self.pod(cluster).await?, NAME).await
    }

    /// Through the API server's proxy, which also works from outside of the cluster.
    async fn page(&self, cluster: &Cluster, pod: &str, port: u16, page: &str) -> Result<String> {
        let path = format!("/api/v1/namespaces/{}/pods/{pod}:{port}/proxy/{page}", self.namespace);
        let request = http::Request::get(path).body(Vec::new())?;
        Ok(cluster.client.request_text(request).await?)
    }
}

/// Dozens of leftover replicas would slow down later cases.
impl Drop for Controller {
    fn drop(&mut self) {
        let deployments: Api<Deployment> = Api::namespaced(self.client.clone(), &self.namespace);
        let sets: Api<StatefulSet> = Api::namespaced(self.client.clone(), &self.namespace);
        tokio::spawn(async move {
            let (how, all) = (DeleteParams::background(), ListParams::default());
            let (deployments, sets) =
                tokio::join!(deployments.delete_collection(&how, &all), sets.delete_collection(&how, &all));
            for error in deployments.err().into_iter().chain(sets.err()) {
                eprintln!("a controller is left behind: {error}");
            }
        });
    }
}

/// The objects of a manifest.
pub fn documents(manifest: &str) -> Result<Vec<Value>> {
    serde_yaml::Deserializer::from_str(manifest)
        .map(|document| Value::deserialize(document).context("a manifest is not YAML"))
        .collect()
}

/// Several objects in one file for kubectl.
///
/// For a `kind: List`, kubectl requests the whole OpenAPI v2 document, and waits at most 32 s. A busy API server can
/// need longer to build it.
pub fn json_stream<'a>(objects: impl IntoIterator<Item = &'a Value>) -> String {
    objects.into_iter().map(Value::to_string).collect::<Vec<_>>().join("\n")
}

/// As `kubernetes-vault manifests --namespace` does.
pub fn rename(object: &mut Value, namespace: &str, rbac: Rbac) {
    let kind = object["kind"].as_str().unwrap_or_default().to_owned();
    if kind.starts_with("ClusterRole") {
        object["metadata"]["name"] = json!(format!("{NAME}-{namespace}"));
    } else {
        object["metadata"]["namespace"] = json!(namespace);
    }

    if kind == "ClusterRoleBinding" {
        object["roleRef"]["name"] = json!(format!("{NAME}-{namespace}"));
    }

    for subject in object.get_mut("subjects").and_then(Value::as_array_mut).into_iter().flatten() {
        subject["namespace"] = json!(namespace);
    }

    if rbac == Rbac::NoEvents
        && let Some(rules) = object.get_mut("rules").and_then(Value::as_array_mut)
    {
        rules.retain(|rule| rule["resources"] != json!(["events"]));
    }
}

fn deployment() -> Result<Value> {
    let mut object = documents(DEPLOYMENT)?.pop().context("no deployment")?;
    // The quick start's ConfigMap has another name.
    object["spec"]["template"]["spec"]["volumes"][0]["configMap"]["name"] = json!(NAME);
    Ok(object)
}

fn customise(pod: &mut Value, plan: &Plan) -> Result<()> {
    pod["containers"][0]["image"] = json!(plan.image);
    if !plan.init_containers.is_empty() {
        pod["initContainers"] = json!(plan.init_containers);
    }

    for (list, items) in
        [("/volumes", &plan.volumes), ("/containers/0/env", &plan.env), ("/containers/0/volumeMounts", &plan.mounts)]
    {
        for item in items {
            pod.pointer_mut(list).and_then(Value::as_array_mut).context(list)?.push(item.clone());
        }
    }

    Ok(())
}

/// The StatefulSet of `deploy/replicated`, with a readiness probe every second, because cases often wait for it.
pub fn stateful_set() -> Result<Value> {
    let mut set = documents(STATEFUL_SET)?.pop().context("no StatefulSet")?;
    set["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]["periodSeconds"] = json!(1);
    Ok(set)
}

/// The same pods as a Deployment that starts a new pod before it stops an old one.
pub fn surging_deployment() -> Result<Value> {
    let mut object = stateful_set()?;
    object["kind"] = json!("Deployment");

    let spec = object["spec"].as_object_mut().context("no spec")?;
    spec.remove("serviceName");
    spec.remove("podManagementPolicy");
    spec.insert("strategy".into(), json!({"rollingUpdate": {"maxUnavailable": 0, "maxSurge": 1}}));
    Ok(object)
}

/// The StatefulSet with one persistent volume per pod.
pub fn persistent_set(path: &str) -> Result<Value> {
    let mut set = stateful_set()?;
    let spec = &mut set["spec"]["template"]["spec"];
    let of_raft =
        |list: &mut Value| -> Option<usize> { list.as_array()?.iter().position(|item| item["name"] == "raft") };
    let volume = of_raft(&mut spec["volumes"]).context("no volume `raft`")?;
    let mount = of_raft(&mut spec["containers"][0]["volumeMounts"]).context("no mount of `raft`")?;

    spec["volumes"][volume] = json!({"name": "raft", "hostPath": {"path": path, "type": "DirectoryOrCreate"}});
    spec["containers"][0]["volumeMounts"][mount]["subPathExpr"] = json!("$(POD_NAME)");
    Ok(set)
}

/// A pod like the StatefulSet's, behind the same service but not part of the set.
pub fn lone_pod(namespace: &str, name: &str) -> Result<Value> {
    let template = stateful_set()?["spec"]["template"].take();
    let mut pod =
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});
    pod["metadata"]["name"] = json!(name);
    pod["metadata"]["namespace"] = json!(namespace);
    pod["spec"]["containers"][0]["image"] = json!(image("controller"));
    Ok(pod)
}

/// The value of a series (with its labels) on a metrics page.
pub fn sample<N: FromStr>(metrics: &str, series: &str) -> Option<N> {
    metrics.lines().find_map(|line| line.strip_prefix(series)?.trim().parse().ok())
}
