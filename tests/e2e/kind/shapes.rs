//! Common kinds of pods: jobs, sidecars, StatefulSets, restricted namespaces and host networking.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Namespace;
use kube::api::{Api, Patch, PatchParams};
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::NAME;
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{APP, field};

testbed::cases! {
    Kind: all_pods_run_in_restricted_namespaces,
    Kind: a_job_and_a_native_sidecar_get_a_token,
    Kind: same_named_stateful_sets_get_one_token_per_pod,
    Kind: a_pod_on_its_nodes_network_is_served_and_warned,
}

/// The API server refuses pods that violate the profile: a pod that exists complies.
async fn all_pods_run_in_restricted_namespaces(cluster: Arc<Cluster>) -> Result<()> {
    let name = "restricted";
    for namespace in [name.to_owned(), format!("{name}-system")] {
        cluster.namespace(&namespace).await?;
        let labels = json!({"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}});
        let namespaces: Api<Namespace> = Api::all(cluster.client.clone());
        namespaces.patch(&namespace, &PatchParams::default(), &Patch::Merge(&labels)).await?;
    }

    let replicas = Replicas::up(&cluster, Plan::new(name)).await?;
    replicas.settled(3).await?;
    replicas.setup.pod("web").create().await?.served_once().await?;
    replicas.served_once(1).await
}

/// A job's pod ends. A native sidecar is an init container that keeps running; it starts after the annotated one.
async fn a_job_and_a_native_sidecar_get_a_token(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("shapes")).await?;
    let mut template = setup.pod("template").object()?;
    template["spec"]["restartPolicy"] = json!("Never");
    env(&mut template["spec"]["containers"][0])?.push(json!({"name": "EXIT_AFTER_SHOW", "value": "true"}));
    let job = json!({
        "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "report", "namespace": setup.name},
        "spec": {
            "completions": 2, "backoffLimit": 0,
            "template": {"metadata": {"annotations": template["metadata"]["annotations"]}, "spec": template["spec"]},
        },
    });
    cluster.apply(&job).await?;

    let mut pod = setup.pod("sidecar").object()?;
    let mut sidecar = pod["spec"]["containers"][0].clone();
    sidecar["name"] = json!("sidecar");
    sidecar["restartPolicy"] = json!("Always");
    pod["spec"]["initContainers"].as_array_mut().context("no init containers")?.push(sidecar);
    cluster.apply(&pod).await?;

    let jobs: Api<k8s_openapi::api::batch::v1::Job> = Api::namespaced(cluster.client.clone(), setup.name);
    let done = eventually("two completions of the job", LIMIT, || async {
        let status = jobs.get("report").await?.status.unwrap_or_default();
        ensure!(status.failed.unwrap_or_default() == 0, "a pod of the job failed");
        Ok((status.succeeded == Some(2)).then_some(()))
    });
    setup.with_logs(done.await).await?;

    let secret = format!("Read secret/data/{}/greeting:", setup.name);
    for container in ["sidecar", APP] {
        let what = format!("secret in the log of {container}");
        let read = eventually(&what, LIMIT, || async {
            let log = cluster.logs(setup.name, "sidecar", container).await?;
            Ok(log.contains(&secret).then_some(()))
        });
        setup.with_logs(read.await).await?;
    }

    let logins = setup.logins().await?.len();
    ensure!(logins == 3, "{logins} logins of two completions and a pod with a sidecar");
    ensure!(setup.secret_ids().await?.is_empty(), "secret_ids are left");
    Ok(())
}

/// Pods of one name in two namespaces, and a pod that is created again under its name.
async fn same_named_stateful_sets_get_one_token_per_pod(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { watch: Some("~^sets(-too)?$".into()), ..Plan::new("sets") }).await?;
    cluster.namespace("sets-too").await?;

    for namespace in ["sets", "sets-too"] {
        let pod = setup.pod("db").namespace(namespace).object()?;
        let labels = json!({"app": "db"});
        let set = json!({
            "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db", "namespace": namespace},
            "spec": {
                "replicas": 2, "serviceName": "db", "selector": {"matchLabels": labels},
                "template": {
                    "metadata": {"labels": labels, "annotations": pod["metadata"]["annotations"]}, "spec": pod["spec"],
                },
            },
        });
        cluster.apply(&set).await?;
    }

    let mut accessors = Vec::new();
    for namespace in ["sets", "sets-too"] {
        for name in ["db-0", "db-1"] {
            let pod = setup.pod(name).namespace(namespace);
            accessors.push(field(&pod.served_once().await?, "accessor")?.to_owned());
        }
    }

    cluster.delete_pod_gracefully("sets", "db-0").await?;

    let again = eventually("token of the new db-0", LIMIT, || async {
        let log = setup.pod("db-0").served().await?;
        let accessor = field(&log, "accessor")?.to_owned();
        Ok((!accessors.contains(&accessor)).then_some(accessor))
    });
    let again = setup.with_logs(again.await).await?;
    accessors.push(again);
    accessors.sort();

    let mut logins = setup.logins().await?;
    logins.sort();
    ensure!(accessors == logins, "tokens {accessors:?}, logins {logins:?}");
    Ok(())
}

/// Any process of the node can listen on the pod's port: the pod is served, with a warning Event.
async fn a_pod_on_its_nodes_network_is_served_and_warned(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("host")).await?;
    let mut pod = setup.pod("web").object()?;
    pod["spec"]["hostNetwork"] = json!(true);

    // Kubernetes requires this of pods with host networking, and only defaults it on `create`.
    for container in pod["spec"]["initContainers"].as_array_mut().into_iter().flatten() {
        for port in container["ports"].as_array_mut().into_iter().flatten() {
            port["hostPort"] = port["containerPort"].clone();
        }
    }

    cluster.apply(&pod).await?;
    let pod = setup.pod("web");
    pod.served_once().await?;
    pod.event("HostNetworkPod").await?;
    // The controller's own pod has not moved.
    ensure!(setup.controller.pod(&cluster).await?.starts_with(NAME), "no controller");
    Ok(())
}

fn env(container: &mut Value) -> Result<&mut Vec<Value>> {
    container["env"].as_array_mut().context("a container without variables")
}
