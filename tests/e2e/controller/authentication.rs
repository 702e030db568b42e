//! Real pods verify the controller, by the CAs that it publishes with the rights of `deploy/`.

use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, DeleteParams};
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{NAME, stateful_set};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{INIT, Workload};
use tls::Channel;
use tokio::net::TcpStream;
use wire::limits::PORT;

use crate::helpers::unauthorized_peers::UnauthorizedPeers;

const MAP: &str = "kubernetes-vault-ca";

testbed::cases! {
    Testbed: false_controllers_and_relays_get_nothing,
    #[slow] Testbed: both_cas_are_trusted_during_rotation,
    Testbed: ca_is_published_with_narrow_rights,
}

async fn published(cluster: &Cluster, namespace: &str) -> Result<String> {
    let map = Api::<ConfigMap>::namespaced(cluster.client.clone(), namespace).get(MAP).await?;
    map.data.and_then(|mut data| data.remove("ca.crt")).context("no ca.crt")
}

/// Creates `pod` with these CAs instead of the published ones.
async fn create_trusting(setup: &Setup, pod: &Workload<'_>, cas: &str) -> Result<()> {
    let metadata = json!({"name": "own-cas", "namespace": setup.name});
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"ca.crt": cas}});
    setup.cluster.apply(&map).await?;
    let mut object = pod.object()?;
    object["spec"]["volumes"][1]["projected"]["sources"][1]["configMap"]["name"] = json!("own-cas");
    setup.cluster.apply(&object).await.map(drop)
}

async fn false_controllers_and_relays_get_nothing(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("false")).await?;
    // The CAs are published for the first pod that can be served.
    setup.pod("first").authenticating().create().await?.served().await?;

    let mut clients = UnauthorizedPeers::of(&setup.controller.namespace, &setup.token, Channel::Raft)?.towards_pods();
    let cas = published(&cluster, setup.name).await? + &clients.add_other_names()?;

    // The annotation names no init container yet, so the real one waits.
    let pod = setup.pod("web").authenticating().container("none");
    create_trusting(&setup, &pod, &cas).await?;
    pod.waiting().await?;

    let status = cluster.pods(setup.name).get("web").await?.status;
    let address: Ipv4Addr = status.and_then(|status| status.pod_ip).context("no address")?.parse()?;
    eventually("open port", LIMIT, || async { Ok(TcpStream::connect((address, PORT)).await.ok()) }).await?;
    clients.cannot_replay(address, PORT).await?;

    let rejected =
        || async { Ok(cluster.logs(setup.name, "web", INIT).await?.contains("cannot decrypt").then_some(())) };
    eventually("rejection of the replay", LIMIT, rejected).await?;
    clients.are_refused(address, PORT).await?;
    ensure!(setup.logins().await?.len() == 1);

    let annotation = format!("pod.boostport.com/vault-init-container={INIT}");
    cluster.bed()?.kubectl(&["annotate", "--overwrite", "-n", setup.name, "pod", "web", &annotation]).await?;
    pod.served().await.map(drop)
}

async fn ca_is_published_with_narrow_rights(cluster: Arc<Cluster>) -> Result<()> {
    let setup = Setup::up(&cluster, Plan::new("narrow")).await?;
    let system = &setup.controller.namespace;
    let account = format!("--as=system:serviceaccount:{system}:{NAME}");
    for denied in [&["create", "configmap", "other"][..], &["get", "configmaps"]] {
        let answer = cluster.bed()?.kubectl(&[denied, &["-n", setup.name, &account]].concat()).await;
        ensure!(answer.is_err_and(|error| format!("{error:#}").contains("forbidden")), "it may {denied:?}");
    }
    setup.pod("first").authenticating().create().await?.served().await?;
    let printed = cluster.exec(system, &setup.controller.pod(&cluster).await?, NAME, &[NAME, "ca"]).await?;
    let mut map: Value = serde_yaml::from_slice(&printed.stdout)?;
    ensure!(map["data"]["ca.crt"] == published(&cluster, setup.name).await?, "{map}");

    // A deleted ConfigMap comes back for the next pod.
    Api::<ConfigMap>::namespaced(cluster.client.clone(), setup.name).delete(MAP, &DeleteParams::default()).await?;
    setup.pod("second").authenticating().create().await?.served().await?;

    // One that another owner declares stays, even if it is wrong.
    let declared = cluster.bed()?.control_plane().ca();
    (map["metadata"]["namespace"], map["data"]["ca.crt"]) = (json!(setup.name), json!(declared));
    cluster.apply(&map).await?;
    let pod = setup.pod("third").authenticating().create().await?;
    pod.event_saying("InitContainerUnreachable", "its ca.crt is from another CA").await?;
    let refused =
        || async { Ok(setup.controller.logs(&cluster).await?.contains("if another owner declares").then_some(())) };
    setup.with_logs(eventually("warning about the ConfigMap", LIMIT, refused).await).await?;
    ensure!(published(&cluster, setup.name).await? == declared && setup.logins().await?.len() == 2);
    Ok(())
}

async fn both_cas_are_trusted_during_rotation(cluster: Arc<Cluster>) -> Result<()> {
    let [old, new, next] = [(); 3].map(|()| format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>()));
    let with = |first: &str, second: &str| -> Result<Value> {
        let mut set = stateful_set()?;
        set["spec"]["replicas"] = json!(1);
        let env = set["spec"]["template"]["spec"]["containers"][0]["env"].as_array_mut().context("no environment")?;
        env.extend([json!({"name": "FIRST", "value": first}), json!({"name": "SECOND", "value": second})]);
        Ok(set)
    };
    let raft = json!({"secrets": ["$FIRST", "$SECOND"]});
    let replicas =
        Replicas::up(&cluster, Plan { raft, replicas: Some(vec![with(&old, &new)?]), ..Plan::new("rotation") }).await?;
    let setup = &replicas.setup;
    setup.pod("before").authenticating().create().await?.served().await?;
    let before = published(&cluster, setup.name).await?;

    // No pod is starting, but the running one needs the new CAs.
    replicas.patch("StatefulSet", &json!({"spec": with(&new, &next)?["spec"]})).await?;
    let updated = || async { Ok((published(&cluster, setup.name).await? != before).then_some(())) };
    setup.with_logs(eventually("new CAs", LIMIT, updated).await).await?;

    // A pod whose kubelet still has the earlier ConfigMap trusts the new certificate.
    let during = setup.pod("during").authenticating();
    create_trusting(setup, &during, &before).await?;
    during.served().await?;
    setup.pod("after").authenticating().create().await?.served().await.map(drop)
}
