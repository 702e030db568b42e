//! Simulated pods: the API server has them, and a case writes their statuses as a kubelet would.

use std::collections::BTreeMap;
use std::net::IpAddr;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::{Pod as ApiPod, ServiceAccount};
use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use serde_json::{Value, json};
use support::simulated_init_container::{Reaction, Receiver};
use testbed::fake_pods::{self, FakePod};
use testbed::poll_until;

use crate::helpers::suite::{LIMIT, Suite};

pub(crate) const AUDIENCE: &str = "kubernetes-vault://default/kubernetes";

pub(crate) struct Pod {
    pub(crate) fake: FakePod,
    pub(crate) role: String,
    pub(crate) ip: IpAddr,
    pub(crate) id: String,
}

impl Pod {
    /// A pod with an AppRole of its own, whose init container has not started.
    pub(crate) async fn pending(suite: &Suite, namespace: &str, name: &str) -> Result<Self> {
        let role = suite.approle(name).await?;
        Self::of(suite, FakePod::asking_for(namespace, name, &role), &role).await
    }

    pub(crate) async fn of(suite: &Suite, fake: FakePod, role: &str) -> Result<Self> {
        create(suite, &fake).await?;
        let id = format!("containerd://{}", suite.name(&fake.name));
        Ok(Self { role: role.to_owned(), ip: suite.address(), id, fake })
    }

    /// Reports the init container as running.
    pub(crate) async fn run(&self, suite: &Suite) -> Result<()> {
        fake_pods::set_init_running(&suite.bed.client(), &self.fake, self.ip, &self.id, 0).await
    }

    /// A new pod whose init container runs, and reacts to pushes as in `script`.
    pub(crate) async fn running(
        suite: &Suite,
        namespace: &str,
        name: &str,
        script: &[Reaction],
    ) -> Result<(Self, Receiver)> {
        let pod = Self::pending(suite, namespace, name).await?;
        pod.run_with(suite, script).await.map(|receiver| (pod, receiver))
    }

    /// Starts a receiver at the pod's address, and then reports the init container as running.
    pub(crate) async fn run_with(&self, suite: &Suite, script: &[Reaction]) -> Result<Receiver> {
        let receiver = Receiver::start(self.ip, script).await?;
        self.run(suite).await.map(|()| receiver)
    }

    /// Reports the init container as ended.
    pub(crate) async fn exit(&self, suite: &Suite, code: i32, message: &str) -> Result<()> {
        fake_pods::set_init_terminated(&suite.bed.client(), &self.fake, &self.id, code, message).await
    }

    /// Reports the application as running.
    pub(crate) async fn run_application(&self, suite: &Suite) -> Result<()> {
        fake_pods::set_running(&suite.bed.client(), &self.fake, self.ip, &self.id).await
    }

    /// The pod's service account token for the controller.
    pub(crate) async fn token(&self, suite: &Suite) -> Result<String> {
        fake_pods::token(&suite.bed.client(), &self.fake, AUDIENCE).await
    }

    /// Waits for an Event with this reason and returns its note.
    pub(crate) async fn event(&self, suite: &Suite, reason: &str) -> Result<String> {
        let what = format!("Event {reason} on {}/{}", self.fake.namespace, self.fake.name);
        let found = poll_until(&what, LIMIT, || async { Ok(self.events(suite).await?.remove(reason)) }).await;
        found.with_context(|| what)
    }

    /// Notes of the pod's Events by reason.
    pub(crate) async fn events(&self, suite: &Suite) -> Result<BTreeMap<String, String>> {
        let events: Api<Event> = Api::namespaced(suite.bed.client(), &self.fake.namespace);
        let all = events.list(&ListParams::default()).await?;
        let of_pod = all.items.into_iter().filter(|event| {
            event.regarding.as_ref().and_then(|pod| pod.name.as_deref()) == Some(self.fake.name.as_str())
        });
        Ok(of_pod.map(|event| (event.reason.unwrap_or_default(), event.note.unwrap_or_default())).collect())
    }
}

/// A new namespace in which pods can be created.
pub(crate) async fn namespace(suite: &Suite, stem: &str) -> Result<String> {
    let name = suite.name(stem);
    fake_pods::create_namespace(&suite.bed.client(), &name).await?;

    // After outages of the API server, the controller manager can take a minute to create this account.
    let account: ServiceAccount = serde_json::from_value(json!({"metadata": {"name": "default"}}))?;
    match Api::namespaced(suite.bed.client(), &name).create(&PostParams::default(), &account).await {
        Err(kube::Error::Api(answer)) if answer.code == 409 => Ok(name),
        answer => answer.map(|_| name).context("cannot create the default service account"),
    }
}

/// A new namespace may lack its service account for a few seconds.
pub(crate) async fn create(suite: &Suite, fake: &FakePod) -> Result<ApiPod> {
    let client = suite.bed.client();
    poll_until(&format!("pod {}", fake.name), LIMIT, || async {
        match fake_pods::create_pending(&client, fake).await {
            Ok(pod) => Ok(Some(pod)),
            Err(error) if format!("{error:#}").contains("serviceaccount") => Ok(None),
            Err(error) => Err(error),
        }
    })
    .await
}

/// Creates a pod with our annotations, and sets its status. `change` has JSON pointers and their new values.
pub(crate) async fn custom_pod(
    suite: &Suite,
    namespace: &str,
    name: &str,
    change: &Value,
    status: &Value,
) -> Result<Pod> {
    let role = "odd";
    let fake = FakePod::asking_for(namespace, name, role);
    let container = |name: &str| json!({"name": name, "image": "simulated"});
    let mut object = json!({
        "metadata": {"name": name, "namespace": namespace, "annotations": fake.annotations},
        "spec": {
            "nodeName": fake_pods::NODE, "automountServiceAccountToken": false, "terminationGracePeriodSeconds": 0,
            "initContainers": [container("init")], "containers": [container("app")],
        },
    });

    for (pointer, value) in change.as_object().context("no object")? {
        let (parent, key) = pointer.rsplit_once('/').context("not a JSON pointer")?;
        object.pointer_mut(parent).with_context(|| format!("no {parent}"))?[key] = value.clone();
    }

    let api: Api<ApiPod> = Api::namespaced(suite.bed.client(), namespace);
    api.create(&PostParams::default(), &serde_json::from_value(object)?).await?;

    let status = Patch::Merge(json!({"status": status}));
    api.patch_status(name, &PatchParams::default(), &status).await?;
    Ok(Pod { fake, role: role.to_owned(), ip: suite.address(), id: "containerd://odd".to_owned() })
}

pub(crate) fn annotations(role: &str, container: &str) -> Value {
    json!({"pod.boostport.com/vault-approle": role, "pod.boostport.com/vault-init-container": container})
}

/// A status for [`custom_pod`].
pub(crate) fn init_running(ip: IpAddr, restarts: u32) -> Value {
    json!({"phase": "Pending", "podIP": ip, "podIPs": [{"ip": ip}], "initContainerStatuses": [{
        "name": "init", "image": "simulated", "imageID": "", "ready": false, "restartCount": restarts,
        "containerID": "containerd://odd", "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}},
    }]})
}

/// A status for [`custom_pod`], with exit code 7.
pub(crate) fn init_failed() -> Value {
    json!({"phase": "Pending", "initContainerStatuses": [{
        "name": "init", "image": "simulated", "imageID": "", "ready": false, "restartCount": 0, "containerID": "containerd://x",
        "state": {"terminated": {"exitCode": 7, "containerID": "containerd://x"}},
    }]})
}

/// A pod whose `hostNetwork` the proxy makes undecodable.
pub(crate) async fn undecodable_pod(suite: &Suite, namespace: &str, name: &str) -> Result<()> {
    // The service account exists once another pod could be created.
    create(suite, &FakePod::plain(namespace, &format!("before-{name}"))).await?;

    let pod = serde_json::from_value(json!({
        "metadata": {"name": name},
        "spec": {"nodeName": fake_pods::NODE, "hostNetwork": true, "automountServiceAccountToken": false,
                 "containers": [{"name": "app", "image": "simulated"}]},
    }))?;

    let pods: Api<ApiPod> = Api::namespaced(suite.bed.client(), namespace);
    pods.create(&PostParams::default(), &pod).await?;
    Ok(())
}
