//! Later tokens for a running pod: `keep`, calls, and a restart of all containers.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::Pod;
use kube::api::{Api, ApiResource, DynamicObject};
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{APP, field};

testbed::cases! {
    #[gate] Node: keep_replaces_token_before_max_ttl,
    Any: keep_revokes_token_at_the_end,
    #[slow] Any: a_pod_that_no_push_reaches_calls,
    Kind: restart_all_containers_brings_a_new_token,
}

async fn keep_replaces_token_before_max_ttl(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan { calls: true, ..Plan::new("keep") }).await?;
    replicas.settled(3).await?;

    let setup = &replicas.setup;
    cluster
        .vault
        .write("auth/approle/role/keep", &json!({"token_period": 0, "token_ttl": "30s", "token_max_ttl": "30s"}))
        .await?;

    let pod = setup.pod("web").authenticating();
    cluster.apply(&pod.with_keep()?).await?;

    let first = field(&pod.served().await?, "accessor")?.to_owned();
    let replaced = || async {
        let log = cluster.logs(setup.name, "web", "keep").await?;
        ensure!(log.contains("Replaced the token"), "{log}");
        Ok(Some(log))
    };
    let log = setup.with_logs(eventually("new token", LIMIT, replaced).await).await?;
    ensure!(log.contains("Renewed the token") && !log.contains("Removed vault-token"), "{log}");

    // An application that restarts finds the new token.
    cluster.kill(setup.name, "web", APP).await?;

    let restarted = || async { Ok((field(&pod.served().await?, "accessor")? != first).then_some(())) };
    eventually("application with the new token", LIMIT, restarted).await?;
    ensure!(setup.secret_ids().await?.len() == 2, "one secret_id for the start, and one for the call");
    cluster.delete_pod(setup.name, "web").await
}

/// Like the pod of a Job.
async fn keep_revokes_token_at_the_end(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("revoke")).await?;
    let pod = setup.pod("job");
    let mut object = pod.with_keep()?;
    object["spec"]["restartPolicy"] = json!("Never");

    let env = object["spec"]["containers"][0]["env"].as_array_mut().context("no environment")?;
    env.push(json!({"name": "EXIT_AFTER_SHOW", "value": "true"}));
    cluster.apply(&object).await?;
    pod.served().await?;
    cluster.pod_when(setup.name, "job", "success", |pod| pod["status"]["phase"] == "Succeeded").await?;
    eventually("revocation", LIMIT, || async { Ok(setup.logins().await?.is_empty().then_some(())) }).await
}

async fn a_pod_that_no_push_reaches_calls(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan { calls: true, ..Plan::new("call-after") }).await?;
    let pod = setup.pod("web").authenticating().init_env("CALL_AFTER", "10ms").container("later");

    // The annotation names an init container that never runs, so the controller does not dial.
    let mut object = pod.object()?;
    let mut later = object["spec"]["containers"][0].clone();
    (later["name"], later["image"], later["imagePullPolicy"]) =
        (json!("later"), json!("localhost/none"), json!("Never"));
    object["spec"]["initContainers"].as_array_mut().context("no init containers")?.push(later);
    cluster.apply(&object).await?;
    pod.event("SecretIdDelivered").await?;

    let ended = |pod: &Value| pod["status"]["initContainerStatuses"][0]["state"]["terminated"].is_object();
    cluster.pod_when(setup.name, "web", "end of the init container", ended).await?;
    pod.took_one_push().await?;
    ensure!(setup.logins().await?.len() == 1 && setup.secret_ids().await?.is_empty());
    cluster.delete_pod(setup.name, "web").await
}

async fn restart_all_containers_brings_a_new_token(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("restart-all")).await?;
    let pod = setup.pod("web").authenticating();
    let mut object = pod.object()?;
    let application = &mut object["spec"]["containers"][0];
    application["restartPolicy"] = json!("Always");
    application["restartPolicyRules"] =
        json!([{"action": "RestartAllContainers", "exitCodes": {"operator": "NotIn", "values": [0]}}]);

    let created = cluster.apply(&object).await;
    if cluster.client.apiserver_version().await?.minor.parse::<u32>()? < 36 {
        // Untyped, because our types of Kubernetes do not have the field.
        let pods =
            Api::<DynamicObject>::namespaced_with(cluster.client.clone(), setup.name, &ApiResource::erase::<Pod>(&()));
        let stored = pods.get_opt("web").await?;
        ensure!(
            stored.is_none_or(|pod| pod.data["spec"]["containers"][0]["restartPolicyRules"].is_null()),
            "docs/sidecar.md says that the rule needs Kubernetes 1.36"
        );
        return Ok(());
    }

    created?;
    let first = field(&pod.served().await?, "accessor")?.to_owned();
    cluster.kill(setup.name, "web", APP).await?;

    let restarted = || async { Ok((field(&pod.served().await?, "accessor")? != first).then_some(())) };
    setup.with_logs(eventually("application with a new token", LIMIT, restarted).await).await?;
    ensure!(setup.logins().await?.len() == 2);
    Ok(())
}
