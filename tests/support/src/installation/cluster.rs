//! A cluster and a Vault, wherever they run, as most cases use them.
//!
//! Owns: waiting with a deadline, and the few operations that the testbed does differently.

use std::process::Output;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use k8s_openapi::api::core::v1::{Pod, ServiceAccount};
use k8s_openapi::api::events::v1::Event;
use kube::api::{
    ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, LogParams, Patch, PatchParams,
};
use kube::{Api, Client};
use serde_json::{Value, json};
use testbed::{Image, Signal, Testbed, VaultOptions};

use super::nodes::Nodes;
use super::vault::Vault;
use super::workload::APP;
use crate::programs;

/// For one step of a case, on two busy cores.
pub const LIMIT: Duration = Duration::from_secs(90);
const LOOK: Duration = Duration::from_millis(100);
/// Instead of the kubelet's ten seconds, to keep crash loops short.
const RESTART_BASE: Duration = Duration::from_millis(300);
/// Cluster-scoped kinds in our manifests.
const CLUSTER_WIDE: [&str; 4] = ["Namespace", "ClusterRole", "ClusterRoleBinding", "PriorityClass"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// Testbeds that the suite starts.
    Testbed,
    /// A cluster of `kind/up`, whose nodes can be reached.
    Kind,
    /// A cluster that the user names explicitly.
    Attached,
}

impl Place {
    /// `KV_E2E`: unset, `kind` or `attach`.
    pub fn chosen() -> Result<Self> {
        match std::env::var("KV_E2E").as_deref() {
            Err(_) | Ok("") => Ok(Self::Testbed),
            // Checked before the first case: the suite refuses a cluster that `kind/up` did not make.
            Ok("kind") => Nodes::of_ours().map(|_| Self::Kind),
            Ok("attach") => Ok(Self::Attached),
            Ok(other) => bail!("KV_E2E={other} is no place to run at; those are kind and attach"),
        }
    }
}

/// The full name of one of our images: by digest if `KV_E2E_DIGESTS` names the file that `make images` writes,
/// otherwise by tag.
pub fn image(name: &str) -> String {
    static DIGESTS: LazyLock<Option<Value>> = LazyLock::new(|| {
        let path = std::env::var_os("KV_E2E_DIGESTS")?;
        let text = std::fs::read(&path).expect("KV_E2E_DIGESTS names a file that can be read");
        Some(serde_json::from_slice(&text).expect("KV_E2E_DIGESTS names the digests.json of `make images`"))
    });

    match DIGESTS.as_ref().and_then(|digests| digests[name]["manifest"].as_str()) {
        Some(digest) => format!("localhost/kubernetes-vault/{name}@{digest}"),
        None => format!("localhost/kubernetes-vault/{name}:{}", env!("CARGO_PKG_VERSION")),
    }
}

pub struct Cluster {
    pub client: Client,
    pub vault: Vault,
    bed: Option<Arc<Testbed>>,
    /// Replaces the testbed's Vault.
    own_vault: Option<testbed::Vault>,
    nodes: Option<Nodes>,
}

impl Cluster {
    pub async fn start(tls: bool) -> Result<Self> {
        let bed = programs::testbed_with_images()?
            .image("shell", Image::new("/bin/sh"))
            .vault(VaultOptions { tls, ..VaultOptions::default() })
            .restart_base(RESTART_BASE)
            .start()
            .await?;
        Self::on_testbed(Arc::new(bed), None).await
    }

    /// The same testbed with a new Vault over TLS, which a case can seal or audit while other cases run.
    pub async fn with_own_vault(&self) -> Result<Arc<Self>> {
        let bed = self.bed.clone().context("this case needs the testbed")?;
        let vault = testbed::Vault::start_another(&VaultOptions { tls: true, ..VaultOptions::default() }).await?;
        Self::on_testbed(bed, Some(vault)).await.map(Arc::new)
    }

    async fn on_testbed(bed: Arc<Testbed>, own_vault: Option<testbed::Vault>) -> Result<Self> {
        let server = own_vault.as_ref().map_or_else(|| bed.vault(), Ok)?;
        let vault = Vault::new(server.address(), server.address(), testbed::ROOT_TOKEN, server.ca())?;
        vault.enable_approle().await?;
        Ok(Self { client: bed.client(), vault, bed: Some(bed), own_vault, nodes: None })
    }

    /// Uses the cluster of `KUBECONFIG` and the Vault of `VAULT_ADDR`; pods reach Vault at `POD_VAULT_ADDR`. At
    /// `Place::Kind`, any cluster that `kind/up` did not make is refused.
    pub async fn attach(place: Place) -> Result<Self> {
        // It fails if there is a provider already.
        let _ = testbed::tls_provider().install_default();
        let nodes = if place == Place::Kind { Some(Nodes::of_ours()?) } else { None };

        let variable = |name: &str| std::env::var(name).with_context(|| format!("{name} is not set"));
        let address = variable("VAULT_ADDR")?;
        let ca = std::env::var("VAULT_CACERT").ok().map(std::fs::read_to_string).transpose()?;
        let for_pods = std::env::var("POD_VAULT_ADDR").unwrap_or_else(|_| address.clone());
        let vault = Vault::new(&address, &for_pods, &variable("VAULT_TOKEN")?, ca)?;
        vault.enable_approle().await?;
        Ok(Self { client: Client::try_default().await?, vault, bed: None, own_vault: None, nodes })
    }

    /// The testbed, for cases that need one.
    pub fn bed(&self) -> Result<&Testbed> {
        self.bed.as_deref().context("this case needs the testbed")
    }

    /// The server that [`Self::with_own_vault`] started.
    pub fn own_vault(&self) -> Result<&testbed::Vault> {
        self.own_vault.as_ref().context("this case needs its own Vault")
    }

    /// The nodes of a kind cluster, for cases that need them.
    pub fn nodes(&self) -> Result<&Nodes> {
        self.nodes.as_ref().context("this case needs a kind cluster")
    }

    /// Whether the logs of all containers can be read, also of deleted ones.
    pub fn has_log_files(&self) -> bool {
        self.bed.is_some()
    }

    pub async fn stop(&self) {
        if let Some(bed) = &self.bed {
            bed.stop().await;
        }
    }

    /// Creates a namespace in which pods can be created.
    pub async fn namespace(&self, name: &str) -> Result<()> {
        self.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})).await?;
        let accounts: Api<ServiceAccount> = Api::namespaced(self.client.clone(), name);
        eventually("default service account", LIMIT, || async { Ok(accounts.get_opt("default").await?.map(drop)) })
            .await
    }

    pub async fn apply(&self, object: &Value) -> Result<()> {
        let text = |key: &str| object[key].as_str().with_context(|| format!("a manifest without {key}"));
        let (version, kind) = (text("apiVersion")?, text("kind")?);
        let (group, version) = version.split_once('/').unwrap_or(("", version));
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
        let api: Api<DynamicObject> = if CLUSTER_WIDE.contains(&kind) {
            Api::all_with(self.client.clone(), &resource)
        } else {
            let namespace = object["metadata"]["namespace"].as_str().context("a manifest without a namespace")?;
            Api::namespaced_with(self.client.clone(), namespace, &resource)
        };

        let name = object["metadata"]["name"].as_str().context("a manifest without a name")?;
        let applied = api.patch(name, &PatchParams::apply("e2e").force(), &Patch::Apply(object)).await;
        applied.map(drop).with_context(|| format!("cannot apply {kind} {name}"))
    }

    pub fn pods(&self, namespace: &str) -> Api<Pod> {
        Api::namespaced(self.client.clone(), namespace)
    }

    /// Waits until the condition holds for a pod. Returns it as JSON.
    pub async fn pod_when(
        &self,
        namespace: &str,
        name: &str,
        what: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        let pods = self.pods(namespace);
        let what = format!("{namespace}/{name}: {what}");
        let found = eventually(&what, LIMIT, || async {
            let pod = serde_json::to_value(pods.get(name).await?)?;
            Ok(holds(&pod).then_some(pod))
        });

        match found.await {
            Ok(pod) => Ok(pod),
            Err(error) => bail!("{error:#}\n{}", self.describe(namespace, name).await),
        }
    }

    /// Deletes a pod without a grace period, and waits until it is gone.
    pub async fn delete_pod(&self, namespace: &str, name: &str) -> Result<()> {
        self.delete(namespace, name, &DeleteParams::default().grace_period(0)).await
    }

    /// Deletes a pod with its grace period, and waits until it is gone.
    pub async fn delete_pod_gracefully(&self, namespace: &str, name: &str) -> Result<()> {
        self.delete(namespace, name, &DeleteParams::default()).await
    }

    async fn delete(&self, namespace: &str, name: &str, parameters: &DeleteParams) -> Result<()> {
        let pods = self.pods(namespace);
        let uid = pods.get(name).await?.metadata.uid;
        pods.delete(name, parameters).await?;

        eventually(&format!("end of {namespace}/{name}"), LIMIT, || async {
            let left = pods.get_opt(name).await?;
            Ok(left.is_none_or(|pod| pod.metadata.uid != uid).then_some(()))
        })
        .await
    }

    /// The container's log since its last start.
    pub async fn logs(&self, namespace: &str, pod: &str, container: &str) -> Result<String> {
        if let Some(bed) = &self.bed {
            return bed.logs(namespace, pod, container);
        }
        let parameters = LogParams { container: Some(container.to_owned()), ..LogParams::default() };
        Ok(self.pods(namespace).logs(pod, &parameters).await?)
    }

    /// How often a container was started, also after its pod is gone. Testbed only.
    pub fn starts(&self, namespace: &str, pod: &str, container: &str) -> Result<usize> {
        Ok(self.bed()?.node_of(namespace, pod)?.log_files(namespace, pod, container)?.len())
    }

    /// Kills a container's process, or deletes its pod where the process cannot be reached.
    pub async fn kill(&self, namespace: &str, pod: &str, container: &str) -> Result<()> {
        if let Some(bed) = &self.bed {
            return bed.node_of(namespace, pod)?.signal(namespace, pod, container, Signal::KILL);
        }
        if let Some(nodes) = &self.nodes {
            return nodes.kill(&self.pods(namespace).get(pod).await?, container).await;
        }

        self.pods(namespace).delete(pod, &DeleteParams::default().grace_period(0)).await?;
        Ok(())
    }

    /// Runs a command in a container. Needs access to the nodes.
    pub async fn exec(&self, namespace: &str, pod: &str, container: &str, command: &[&str]) -> Result<Output> {
        if let Some(bed) = &self.bed {
            return bed.node_of(namespace, pod)?.exec(namespace, pod, container, command).await;
        }
        self.nodes()?.exec_in(&self.pods(namespace).get(pod).await?, container, command).await
    }

    /// Stops a pod's sandbox, as a node restart does: its init containers run again, at a new address. Needs access to
    /// the nodes.
    pub async fn restart_sandbox(&self, namespace: &str, pod: &str) -> Result<()> {
        if let Some(bed) = &self.bed {
            return bed.node_of(namespace, pod)?.restart_sandbox(namespace, pod, None).await;
        }
        self.nodes()?.stop_sandbox(&self.pods(namespace).get(pod).await?).await
    }

    /// Runs a shell script in a container. Testbed only.
    pub async fn shell(&self, namespace: &str, pod: &str, container: &str, script: &str) -> Result<String> {
        let node = self.bed()?.node_of(namespace, pod)?;
        // The PATH of an image may only have the image's own program.
        let script = format!("PATH=$PATH:/usr/bin:/bin; {script}");
        let output = node.exec(namespace, pod, container, &["/bin/sh", "-c", &script]).await?;
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(output.status.success(), "a script in {namespace}/{pod} failed: {error}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// A file that the init container wrote for the application. Testbed only.
    pub async fn shell_file(&self, namespace: &str, pod: &str, file: &str) -> Result<String> {
        self.shell(namespace, pod, APP, &format!("cat /var/run/secrets/boostport.com/{file}")).await
    }

    pub async fn events(&self, namespace: &str, pod: &str) -> Result<Vec<Event>> {
        let events: Api<Event> = Api::namespaced(self.client.clone(), namespace);
        let all = events.list(&ListParams::default()).await?;
        let is_wanted = |event: &Event| {
            event.regarding.as_ref().is_some_and(|object| object.name.as_deref() == Some(pod))
                && event.reporting_controller.as_deref() == Some("kubernetes-vault")
        };
        Ok(all.items.into_iter().filter(is_wanted).collect())
    }

    /// Waits for an Event with this reason and these words. Returns its note.
    pub async fn event(&self, namespace: &str, pod: &str, reason: &str, words: &str) -> Result<String> {
        let what = format!("Event {reason} {words}");
        let found = eventually(&what, LIMIT, || async {
            let events = self.events(namespace, pod).await?;
            let of_reason = events.into_iter().filter(|event| event.reason.as_deref() == Some(reason));
            Ok(of_reason.filter_map(|event| event.note).find(|note| note.contains(words)))
        });
        match found.await {
            Ok(note) => Ok(note),
            Err(error) => bail!("{error:#}\n{}", self.describe(namespace, pod).await),
        }
    }

    /// Status, Events and logs of a pod, for error messages.
    pub async fn describe(&self, namespace: &str, name: &str) -> String {
        let mut text = String::new();
        if let Ok(pod) = self.pods(namespace).get(name).await {
            let status = serde_json::to_value(&pod.status).unwrap_or_default();
            for kind in ["phase", "initContainerStatuses", "containerStatuses"] {
                text += &format!("{kind}: {}\n", status[kind]);
            }

            for container in
                pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers))
            {
                let log = self.logs(namespace, name, &container.name).await.unwrap_or_else(|error| error.to_string());
                text += &format!("--- log of {}\n{}\n", container.name, tail(&log));
            }
        }

        for event in self.events(namespace, name).await.unwrap_or_default() {
            text += &format!("--- Event {}: {}\n", event.reason.unwrap_or_default(), event.note.unwrap_or_default());
        }

        text
    }
}

pub fn tail(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    lines[lines.len().saturating_sub(60)..].join("\n")
}

/// Polls until `check` returns a value. Errors count as "not yet", since servers may be down.
pub async fn eventually<T, F, Fut>(what: &str, limit: Duration, mut check: F) -> Result<T>
where
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<Option<T>>>,
{
    let deadline = Instant::now() + limit;
    loop {
        let last = match check().await {
            Ok(Some(found)) => return Ok(found),
            Ok(None) => None,
            Err(error) => Some(error),
        };

        if Instant::now() >= deadline {
            let message = format!("no {what} within {} s", limit.as_secs());
            return Err(match last {
                Some(error) => error.context(message),
                None => anyhow!(message),
            });
        }

        tokio::time::sleep(LOOK).await;
    }
}
