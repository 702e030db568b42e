//! Reused names and addresses, late statuses, and wrong annotations.

use anyhow::{Result, ensure};
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::{self, FakePod};

use crate::helpers::controller::Controller;
use crate::helpers::fault_proxy::FaultProxy;
use crate::helpers::pods::{Pod, annotations, create, custom_pod, init_failed, namespace};
use crate::helpers::suite::Suite;

testbed::cases! {
    Shared: same_named_pods_in_two_namespaces_are_served,
    Shared: a_recreated_pod_is_a_new_pod,
    Shared: an_address_of_two_pods_gets_no_push,
    Shared: a_reused_address_serves_the_new_pod,
    Shared: a_late_status_causes_no_surplus_secret_id,
    Shared: a_container_that_is_restarted_is_served_again,
    Shared: wrong_annotations_get_an_event,
    Shared: an_unknown_role_gets_an_event_and_few_retries,
    Shared: invalid_role_names_never_reach_vault,
}

fn uid(receiver: &Receiver) -> Value {
    receiver.pushes().first().map_or_default(|push| push.message["podUID"].clone())
}

async fn same_named_pods_in_two_namespaces_are_served(suite: &Suite) -> Result<()> {
    let stem = suite.name("twins");
    let (one, two) = (namespace(suite, &stem).await?, namespace(suite, &stem).await?);
    let _controller = Controller::start(suite, &format!("~^{stem}-")).await?;
    let mut served = Vec::new();
    for name in [&one, &two] {
        served.push(Pod::running(suite, name, "twin", &[Reaction::Accepts]).await?);
    }

    for (pod, receiver) in &served {
        receiver.wait_for(1).await?;
        pod.event(suite, "SecretIdDelivered").await?;
        ensure!(receiver.pushes()[0].message["podNamespace"] == pod.fake.namespace.as_str());
        ensure!(suite.secret_ids(&pod.role).await?.len() == 1 && receiver.pushes().len() == 1);
    }

    ensure!(uid(&served[0].1) != uid(&served[1].1));
    Ok(())
}

async fn a_recreated_pod_is_a_new_pod(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "reborn").await?;
    let (first, receiver) = Pod::running(suite, &namespace, "reborn", &[Reaction::Accepts]).await?;
    receiver.wait_for(1).await?;
    first.event(suite, "SecretIdDelivered").await?;
    fake_pods::delete(&suite.bed.client(), &first.fake).await?;

    // Same name, same address, even the same containerID.
    let second = Pod { fake: first.fake.clone(), role: first.role.clone(), ip: first.ip, id: first.id.clone() };
    create(suite, &second.fake).await?;
    second.run(suite).await?;

    let pushes = receiver.wait_for(2).await?;
    ensure!(pushes[0].message["podUID"] != pushes[1].message["podUID"], "the same pod was served twice");
    suite.wait_for_secret_ids(&first.role, 2).await
}

async fn an_address_of_two_pods_gets_no_push(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "shared").await?;
    // The other pod at this address has no annotations.
    let other = Pod::of(suite, FakePod::plain(&namespace, "stranger"), "none").await?;
    other.run(suite).await?;

    let mut pod = Pod::pending(suite, &namespace, "shared").await?;
    pod.ip = other.ip;

    let receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;
    let note = pod.event(suite, "PodAddressShared").await?;
    ensure!(note.contains(&pod.ip.to_string()), "{note}");
    ensure!(receiver.pushes().is_empty() && suite.secret_ids(&pod.role).await?.is_empty());

    fake_pods::delete(&suite.bed.client(), &other.fake).await?;
    receiver.wait_for(1).await?;
    pod.event(suite, "SecretIdDelivered").await.map(drop)
}

async fn a_reused_address_serves_the_new_pod(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "moved").await?;
    let old = Pod::pending(suite, &namespace, "old").await?;
    let proof = Reaction::Answers(421, "", "this is another pod");
    let receiver = old.run_with(suite, &[proof, Reaction::Accepts]).await?;
    receiver.wait_for(1).await?;
    suite.wait_for_secret_ids(&old.role, 0).await?;
    fake_pods::delete(&suite.bed.client(), &old.fake).await?;

    let mut new = Pod::pending(suite, &namespace, "new").await?;
    new.ip = old.ip;
    new.run(suite).await?;
    new.event(suite, "SecretIdDelivered").await?;
    ensure!(receiver.pushes().iter().skip(1).any(|push| push.message["podName"] == "new"));
    ensure!(suite.secret_ids(&new.role).await?.len() == 1);
    Ok(())
}

// The Go version issues surplus secret_ids here.
async fn a_late_status_causes_no_surplus_secret_id(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "lags").await?;
    let mut pods = Vec::new();
    for index in 0..5 {
        pods.push(Pod::running(suite, &namespace, &format!("lags-{index}"), &[Reaction::Accepts]).await?);
    }

    for (pod, receiver) in &pods {
        receiver.wait_for(1).await?;
        pod.event(suite, "SecretIdDelivered").await?;
    }

    // The containers are gone, but their statuses say "running", and each pod is updated again.
    let pods: Vec<Pod> = pods.into_iter().map(|(pod, _)| pod).collect();
    let api: Api<k8s_openapi::api::core::v1::Pod> = Api::namespaced(suite.bed.client(), &namespace);
    for round in 0..3 {
        for pod in &pods {
            let touch = json!({"metadata": {"labels": {"touched": round.to_string()}}});
            api.patch(&pod.fake.name, &PatchParams::default(), &Patch::Merge(touch)).await?;
        }
    }

    // The watch delivers in order: once this pod is served, the updates before it were processed.
    let (last, _receiver) = Pod::running(suite, &namespace, "last", &[Reaction::Accepts]).await?;
    last.event(suite, "SecretIdDelivered").await?;

    for pod in &pods {
        ensure!(suite.secret_ids(&pod.role).await?.len() == 1, "a surplus secret_id");
    }

    Ok(())
}

async fn a_container_that_is_restarted_is_served_again(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "restarts").await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "restarts", &[Reaction::Accepts]).await?;
    receiver.wait_for(1).await?;
    pod.exit(suite, 3, "the role_id was refused").await?;
    fake_pods::set_init_running(&suite.bed.client(), &pod.fake, pod.ip, &format!("{}-second", pod.id), 1).await?;
    receiver.wait_for(2).await?;
    suite.wait_for_secret_ids(&pod.role, 2).await
}

async fn wrong_annotations_get_an_event(suite: &Suite) -> Result<()> {
    let (namespace, _controller) = Controller::in_new_namespace(suite, "odd").await?;
    // The service account exists once a first pod could be created.
    Pod::pending(suite, &namespace, "first").await?;

    let names = |container: &str| json!({"/metadata/annotations": annotations("odd", container)});
    let only_role = json!({"/metadata/annotations": {"pod.boostport.com/vault-approle": "odd"}});
    let never = json!({"/spec/restartPolicy": "Never"});
    let (pending, ended) = (json!({"phase": "Pending"}), init_failed());
    for (name, change, status, words) in [
        ("nowhere", names("nowhere"), &pending, "no init container of that name"),
        ("ordinary", names("app"), &pending, "regular container"),
        ("half", only_role, &pending, "pod needs both"),
        ("ended", never, &ended, "exit code 7"),
    ] {
        let pod = custom_pod(suite, &namespace, name, &change, status).await?;
        let note = pod.event(suite, "SecretIdNotDelivered").await?;
        ensure!(note.contains(words), "{name}: {note}");
    }

    Ok(())
}

async fn an_unknown_role_gets_an_event_and_few_retries(suite: &Suite) -> Result<()> {
    let (namespace, controller) = Controller::in_new_namespace(suite, "unknown").await?;
    let role = suite.name("never-made");
    let pod = Pod::of(suite, FakePod::asking_for(&namespace, "unknown", &role), &role).await?;
    let receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;

    let note = pod.event(suite, "AppRoleRefused").await?;
    ensure!(note.contains("does not exist") && note.contains(&role), "{note}");

    let (other, _other) = Pod::running(suite, &namespace, "other", &[Reaction::Accepts]).await?;
    other.event(suite, "SecretIdDelivered").await?;

    let metrics = controller.local.metrics().await?;
    ensure!(!metrics.contains(&role) && metrics.contains(&other.role), "labels:\n{metrics}");

    let refusals = controller.log().matches("Vault issues no secret_id for this role").count();
    ensure!(refusals <= 4, "{refusals} requests for a role that does not exist");
    ensure!(receiver.pushes().is_empty());

    // Once the role exists the pod is served without any other change.
    suite.vault()?.create_approle("approle", &role, &["default"]).await?;
    pod.event(suite, "SecretIdDelivered").await.map(drop)
}

async fn invalid_role_names_never_reach_vault(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "names").await?;
    let proxy = FaultProxy::start(suite).await?;
    let _controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;

    let long = "a".repeat(10_000);
    let mut pods = Vec::new();
    for (index, role) in ["../../sys/seal", "a/b", "a%2fb", "a\nb", &long, "rôle", "", ".."].into_iter().enumerate() {
        let fake = FakePod::asking_for(&namespace, &format!("names-{index}"), role);
        let pod = Pod::of(suite, fake, role).await?;
        let receiver = pod.run_with(suite, &[Reaction::Accepts]).await?;
        pods.push((pod, receiver));
    }

    for (pod, receiver) in &pods {
        let note = pod.event(suite, "SecretIdNotDelivered").await?;
        ensure!(note.contains("is not a valid AppRole name"), "{note}");
        ensure!(receiver.pushes().is_empty());
    }

    let asked: Vec<String> = proxy.seen("").into_iter().map(|seen| seen.path).collect();
    ensure!(!asked.is_empty() && asked.iter().all(|path| path.starts_with("/v1/auth/token/")), "{asked:?}");
    Ok(())
}
