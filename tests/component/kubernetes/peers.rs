//! Peer discovery with the real API server and its endpoints controllers.

use std::net::IpAddr;

use anyhow::{Context as _, Result, ensure};
use domain::ids::PodUid;
use domain::peers::PodState;
use k8s_openapi::api::core::v1::Service;
use kube::Api;
use kube::api::PostParams;
use kubernetes::peers::{OwnPod, Peer, PeerDirectory, PeerWatcher};
use serde_json::{Value, json};
use testbed::fake_pods::{self, FakePod};
use testbed::poll_until;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::helpers::accounts::limited;
use crate::helpers::pods::{create, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: unready_and_terminating_pods_are_peers,
    Shared: the_go_versions_rights_are_enough_to_find_peers,
    Shared: a_peer_without_a_running_container_is_absent,
    Shared: our_manifests_grant_enough_rights_to_find_peers,
    Shared: an_unlisted_pod_is_not_gone,
    Shared: unlisted_pods_of_the_same_owner_are_found,
}

/// A namespace with the headless service `kv`.
async fn service(suite: &Suite, stem: &str) -> Result<String> {
    let namespace = namespace(suite, stem).await?;
    let service: Service = serde_json::from_value(json!({"metadata": {"name": "kv"}, "spec": {
        "clusterIP": "None", "selector": {"app": "kv"}, "publishNotReadyAddresses": true,
    }}))?;
    Api::<Service>::namespaced(suite.bed.client(), &namespace).create(&PostParams::default(), &service).await?;
    Ok(namespace)
}

/// A running pod behind the service.
async fn replica(suite: &Suite, namespace: &str, name: &str) -> Result<(FakePod, IpAddr)> {
    let pod = FakePod::plain(namespace, name);
    create(suite, &pod).await?;
    let ip = suite.address();
    fake_pods::set_running(&suite.bed.client(), &pod, ip, "containerd://a").await?;
    suite.bed.kubectl(&["label", "pod", name, "-n", namespace, "app=kv"]).await?;
    Ok((pod, ip))
}

async fn peers_when(directory: &PeerDirectory, what: &str, holds: impl Fn(&[Peer]) -> bool) -> Result<Vec<Peer>> {
    poll_until(what, LIMIT, || async {
        let peers = directory.list().await?;
        Ok(holds(&peers).then_some(peers))
    })
    .await
}

/// The rights that the Go version's manifests grant.
fn go_version_rights() -> Value {
    json!([{"apiGroups": [""], "resources": ["endpoints"], "verbs": ["get"]}])
}

async fn unready_and_terminating_pods_are_peers(suite: &Suite) -> Result<()> {
    let namespace = service(suite, "peers").await?;
    let directory = PeerDirectory::new(suite.bed.client(), &namespace, "kv");
    let watcher = PeerWatcher::new(directory.clone());
    let stop = CancellationToken::new();
    tokio::spawn(watcher.run(stop.clone()));

    let mut changes = directory.changed();
    let (_, first) = replica(suite, &namespace, "kv-0").await?;
    replica(suite, &namespace, "kv-1").await?;

    let peers = peers_when(&directory, "two peers", |peers| peers.len() == 2).await?;
    let peer = peers.iter().find(|peer| &*peer.pod == "kv-0").context("kv-0 is not listed")?;
    ensure!(peer.addresses == [first] && !peer.terminating, "{peer:?}");

    timeout(LIMIT, changes.wait_for(|count| *count > 0)).await.context("no change was reported")??;
    changes.mark_unchanged();

    // No kubelet acts on the deletion, so the pod stays in this state.
    suite.bed.kubectl(&["delete", "pod", "kv-1", "-n", &namespace, "--wait=false", "--grace-period=600"]).await?;
    timeout(LIMIT, changes.changed()).await.context("its end was not reported")??;

    let ending = |peers: &[Peer]| peers.iter().any(|peer| &*peer.pod == "kv-1" && peer.terminating);
    peers_when(&directory, "a peer that is ending", ending).await?;

    let own = OwnPod { name: Some("kv-0".into()), ..OwnPod::default() };
    ensure!(directory.own_pod(&own).await?.as_ref() == Some(&peer.uid), "our own pod is not found by its name");

    stop.cancel();
    Ok(())
}

async fn the_go_versions_rights_are_enough_to_find_peers(suite: &Suite) -> Result<()> {
    let namespace = service(suite, "peers-old").await?;
    let client = limited(suite, &namespace, go_version_rights()).await?;
    let directory = PeerDirectory::new(client, &namespace, "kv");
    ensure!(directory.list().await?.is_empty(), "a service without pods has peers");

    let (pod, ip) = replica(suite, &namespace, "kv-0").await?;
    let peers = peers_when(&directory, "one peer", |peers| peers.len() == 1).await?;
    ensure!(peers[0].addresses == [ip], "{peers:?}");

    fake_pods::delete(&suite.bed.client(), &pod).await?;
    let states = directory.pod_states(&peers).await?;
    ensure!(states.get(&peers[0].uid) == Some(&PodState::Unknown), "{states:?}");

    peers_when(&directory, "no peer", <[Peer]>::is_empty).await?;
    Ok(())
}

async fn a_peer_without_a_running_container_is_absent(suite: &Suite) -> Result<()> {
    let namespace = service(suite, "peers-down").await?;
    let directory = PeerDirectory::new(suite.bed.client(), &namespace, "kv");
    let (pod, _) = replica(suite, &namespace, "kv-0").await?;
    let peers = peers_when(&directory, "one peer", |peers| peers.len() == 1).await?;
    let uid: PodUid = peers[0].uid.clone();
    ensure!(directory.pod_state("kv-0", &uid).await? == PodState::Running);

    let waiting = json!({"status": {"containerStatuses": [{"name": "app", "image": "i", "imageID": "", "ready": false,
        "restartCount": 3, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]}});
    let patch = waiting.to_string();
    let arguments = ["patch", "pod", "kv-0", "-n", &namespace, "--subresource=status", "--type=merge", "-p", &patch];
    suite.bed.kubectl(&arguments).await?;

    let state = directory.pod_state("kv-0", &uid).await?;
    ensure!(state == PodState::NotRunning, "{state:?}");

    fake_pods::delete(&suite.bed.client(), &pod).await?;
    create(suite, &pod).await?;
    ensure!(directory.pod_state("kv-0", &uid).await? == PodState::Gone, "another pod of its name was taken for it");
    Ok(())
}

/// A client that may only list pods, as the shipped Role allows.
async fn pod_lister(suite: &Suite, namespace: &str) -> Result<PeerDirectory> {
    let rules = json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["list"]}]);
    Ok(PeerDirectory::new(limited(suite, namespace, rules).await?, namespace, "kv"))
}

async fn an_unlisted_pod_is_not_gone(suite: &Suite) -> Result<()> {
    let namespace = service(suite, "peers-label").await?;
    let admin = PeerDirectory::new(suite.bed.client(), &namespace, "kv");
    let mut pods = Vec::new();
    for name in ["own", "relabelled", "evicted", "recreated"] {
        pods.push(replica(suite, &namespace, name).await?.0);
    }

    let peers = peers_when(&admin, "four peers", |peers| peers.len() == 4).await?;
    let uid = |pod: &FakePod| Some(peers.iter().find(|peer| *peer.pod == pod.name)?.uid.clone());
    let uids: Vec<PodUid> = pods.iter().filter_map(uid).collect();
    suite.bed.kubectl(&["label", "pod", "relabelled", "-n", &namespace, "app-"]).await?;

    let failed = json!({"status": {"phase": "Failed", "reason": "Evicted"}}).to_string();
    let evict = ["patch", "pod", "evicted", "-n", &namespace, "--subresource=status", "--type=merge", "-p", &failed];
    suite.bed.kubectl(&evict).await?;
    fake_pods::delete(&suite.bed.client(), &pods[3]).await?;
    create(suite, &pods[3]).await?;
    peers_when(&admin, "one peer", |peers| peers.len() == 1).await?;

    let states = pod_lister(suite, &namespace).await?.pods_by_uid(&uids[0], &uids[1..]).await?;
    let states: Vec<_> = uids[1..].iter().filter_map(|uid| states.get(uid).copied()).collect();
    ensure!(states == [PodState::Running, PodState::Gone, PodState::Gone], "{states:?}");

    let elsewhere = service(suite, "peers-label-old").await?;
    let forbidden = PeerDirectory::new(limited(suite, &elsewhere, go_version_rights()).await?, &namespace, "kv");
    let states = forbidden.pods_by_uid(&uids[0], &uids[1..]).await?;
    ensure!(states.is_empty(), "known without the permission: {states:?}");
    ensure!(forbidden.unlisted_siblings(&uids[0], &[]).await?.is_empty());
    Ok(())
}

async fn unlisted_pods_of_the_same_owner_are_found(suite: &Suite) -> Result<()> {
    let namespace = service(suite, "peers-owner").await?;
    // Any existing object can be an owner.
    let owner = |kind: &'static str, name: &'static str| {
        let namespace = &namespace;
        async move {
            let uid =
                suite.bed.kubectl(&["get", kind, name, "-n", namespace, "-o", "jsonpath={.metadata.uid}"]).await?;
            anyhow::Ok(json!([{"apiVersion": "v1", "kind": kind, "name": name, "uid": uid.trim(), "controller": true}]))
        }
    };

    let (ours, other) = (owner("Service", "kv").await?, owner("Namespace", "default").await?);
    for (name, generate_name, owners) in [
        ("own", "kv-", &ours),
        ("listed", "kv-", &ours),
        ("hidden", "kv-", &ours),
        ("released", "kv-", &Value::Null),
        ("of-another-owner", "kv-", &other),
        ("stranger", "web-", &Value::Null),
    ] {
        replica(suite, &namespace, name).await?;
        let patch = json!({"metadata": {"generateName": generate_name, "ownerReferences": owners}}).to_string();
        suite.bed.kubectl(&["patch", "pod", name, "-n", &namespace, "--type=merge", "-p", &patch]).await?;
    }

    let admin = PeerDirectory::new(suite.bed.client(), &namespace, "kv");
    let peers = peers_when(&admin, "six peers", |peers| peers.len() == 6).await?;
    let uid = |name: &str| peers.iter().find(|peer| *peer.pod == *name).map(|peer| peer.uid.clone()).context("no peer");
    let found = pod_lister(suite, &namespace).await?.unlisted_siblings(&uid("own")?, &[uid("listed")?]).await?;
    let mut names: Vec<&str> = found.iter().filter(|peer| !peer.addresses.is_empty()).map(|peer| &*peer.pod).collect();
    names.sort_unstable();
    ensure!(names == ["hidden", "released"], "{found:?}");
    Ok(())
}

/// The Role from deploy/base, in another namespace and for another service.
async fn our_manifests_grant_enough_rights_to_find_peers(suite: &Suite) -> Result<()> {
    let namespace = service(suite, "peers-role").await?;
    let rules = include_str!("../../../deploy/base/rbac.yaml");
    let rules = serde_yaml::Deserializer::from_str(rules)
        .map(<Value as serde::Deserialize>::deserialize)
        .collect::<Result<Vec<_>, _>>()?;
    let role = rules.iter().find(|object| object["kind"] == "Role").context("the base has no Role")?;
    let mut rules = role["rules"].clone();
    for rule in rules.as_array_mut().into_iter().flatten().filter(|rule| rule["resourceNames"].is_array()) {
        rule["resourceNames"] = json!(["kv"]);
    }

    let client = limited(suite, &namespace, rules).await?;
    let directory = PeerDirectory::new(client, &namespace, "kv");
    let watcher = PeerWatcher::new(directory.clone());
    let stop = CancellationToken::new();
    tokio::spawn(watcher.run(stop.clone()));

    let mut changes = directory.changed();
    replica(suite, &namespace, "kv-0").await?;

    let peers = peers_when(&directory, "one peer", |peers| peers.len() == 1).await?;
    ensure!(directory.pod_states(&peers).await?.into_values().all(|state| state == PodState::Running));

    changes.mark_unchanged();
    // The fallback polls Endpoints every 15 s; only the watch shows that this pod is ending.
    suite.bed.kubectl(&["delete", "pod", "kv-0", "-n", &namespace, "--wait=false", "--grace-period=600"]).await?;
    timeout(LIMIT, changes.changed()).await.context("its end was not reported")??;
    peers_when(&directory, "a peer that is ending", |peers| peers.iter().any(|peer| peer.terminating)).await?;
    stop.cancel();
    Ok(())
}
