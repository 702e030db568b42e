//! The node agent: it does the work of a kubelet for one node.
//!
//! It watches the node's pods and runs a task for each ([`pod`]). Statuses change in the order of a real kubelet
//! ([`plan`], [`record`]). A pod with an unsupported field is rejected, so that no field is silently ignored
//! ([`unsupported`]).

mod container;
mod context;
mod env;
mod env_file;
mod events;
mod expand;
mod hosts;
mod images;
mod node;
mod plan;
mod pod;
mod probes;
mod record;
mod retry;
mod root;
mod unsupported;
mod volumes;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use futures::{StreamExt as _, pin_mut};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::runtime::{WatchStreamExt as _, watcher};
use kube::{Api, ResourceExt as _};
use rustix::process::Signal;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::AbortHandle;

pub(crate) use container::CONTAINER_ARG;
pub(crate) use context::AgentOptions;
use context::{Command, ContainerEntry, Context, Entry};
pub(crate) use env_file::{FEATURE_SINCE_MINOR, QUOTES_SINCE_MINOR};
pub use images::{Image, Images};
use pod::PodTask;
pub(crate) use root::become_container;

use crate::disk::Disk;
use crate::log_server;
use crate::network::PodNetwork;

/// A kubelet waits ten seconds before the second restart, and doubles the delay each time.
pub const KUBELET_RESTART_BASE: Duration = Duration::from_secs(10);
/// A kubelet checks for changed ConfigMaps and Secrets about once a minute.
pub(crate) const KUBELET_VOLUME_REFRESH: Duration = Duration::from_secs(60);
/// The queue length; a case sends one command at a time.
const COMMANDS: usize = 4;

pub struct NodeAgent {
    context: Arc<Context>,
    tasks: Vec<AbortHandle>,
}

impl NodeAgent {
    /// Registers the node and starts to run its pods.
    pub(crate) async fn start(options: AgentOptions) -> Result<Self> {
        node::register(&options.client, &options.node, IpAddr::V4(options.node_ip), options.minor_version).await?;
        let context = Arc::new(Context::new(options));
        let heartbeat = tokio::spawn(node::heartbeat(context.client.clone(), context.node.clone()));

        let pods = tokio::spawn(watch_pods(context.clone()));
        let slices = tokio::spawn(watch_slices(context.clone()));
        let reader = Self { context: context.clone(), tasks: Vec::new() };
        let logs: log_server::Logs = Arc::new(move |namespace, pod, container| reader.logs(namespace, pod, container));
        let logs = log_server::start(&context.client, &context.node, context.node_ip, logs).await?;
        let tasks = [heartbeat, pods, slices, logs].map(|task| task.abort_handle()).to_vec();
        Ok(Self { context, tasks })
    }

    #[must_use]
    pub fn name(&self) -> &str {
        &self.context.node
    }

    #[must_use]
    pub fn ip(&self) -> Ipv4Addr {
        self.context.node_ip
    }

    /// Whether the node runs or has run this pod.
    #[must_use]
    pub fn knows(&self, namespace: &str, pod: &str) -> bool {
        self.context.find(namespace, pod, |_| ()).is_ok()
    }

    /// Maps an image to a local program, for containers that start later.
    pub fn add_image(&self, name: &str, image: Image) -> Result<()> {
        self.context.add_image(name, image)
    }

    /// Mounts a separate disk of `bytes` at a path of the node, for hostPath volumes of later pods.
    pub fn mount_disk(&self, path: &str, bytes: u64) -> Result<Disk> {
        Ok(Disk::new(volumes::mount_disk(&self.context.directory, path, bytes)?, bytes))
    }

    /// The local directory of a hostPath.
    pub fn host_path(&self, path: &str) -> Result<PathBuf> {
        volumes::in_agent(&self.context.directory, path)
    }

    /// The local directory of a pod's emptyDir.
    pub fn empty_dir(&self, namespace: &str, pod: &str, volume: &str) -> Result<PathBuf> {
        let uid = self.context.find(namespace, pod, |entry| entry.pod.uid().unwrap_or_default())?;
        Ok(self.context.directory.join("pods").join(uid).join("volumes/kubernetes.io~empty-dir").join(volume))
    }

    /// The output of a container since its last start.
    pub fn logs(&self, namespace: &str, pod: &str, container: &str) -> Result<String> {
        let files = self.log_files(namespace, pod, container)?;
        let last = files.last().context("the container has not been started")?;
        let text = std::fs::read(last).with_context(|| format!("cannot read {}", last.display()))?;
        Ok(String::from_utf8_lossy(&text).into_owned())
    }

    /// The log files of a container, one for each start, oldest first. They remain after the pod is deleted.
    pub fn log_files(&self, namespace: &str, pod: &str, container: &str) -> Result<Vec<PathBuf>> {
        self.container(namespace, pod, container, |entry| entry.logs.clone())
    }

    /// The log files of all pods that the node ever ran.
    #[must_use]
    pub fn all_log_files(&self) -> Vec<PathBuf> {
        self.context.all_log_files()
    }

    /// The log files of all containers with this name in a namespace, including those of deleted pods.
    #[must_use]
    pub fn namespace_log_files(&self, namespace: &str, container: &str) -> Vec<PathBuf> {
        self.context.namespace_log_files(namespace, container)
    }

    /// The process id of a running container, inside the testbed.
    pub fn pid(&self, namespace: &str, pod: &str, container: &str) -> Result<u32> {
        self.container(namespace, pod, container, |entry| entry.pid)?
            .with_context(|| format!("container {container} of {namespace}/{pod} does not run"))
    }

    /// Sends a signal to the first process of a container.
    pub fn signal(&self, namespace: &str, pod: &str, container: &str, signal: Signal) -> Result<()> {
        container::signal(self.pid(namespace, pod, container)?, signal);
        Ok(())
    }

    /// Runs a command in a container like `kubectl exec`, with the environment of its first process.
    pub async fn exec(
        &self,
        namespace: &str,
        pod: &str,
        container: &str,
        command: &[&str],
    ) -> Result<std::process::Output> {
        let pid = self.pid(namespace, pod, container)?;
        let command: Vec<String> = command.iter().map(ToString::to_string).collect();
        probes::inside(pid, &command).output().await.context("cannot start nsenter")
    }

    /// A pod's network, to cut its link or drop packets.
    pub fn network(&self, namespace: &str, pod: &str) -> Result<PodNetwork> {
        let network = self.context.find(namespace, pod, |entry| entry.network.clone())?;
        network.with_context(|| format!("{namespace}/{pod} has no network of its own"))
    }

    /// Restarts a pod's sandbox: all containers are killed, and the init containers run again with a new address or
    /// `ip`. The API server keeps the old status until the first container runs.
    pub async fn restart_sandbox(&self, namespace: &str, pod: &str, ip: Option<Ipv4Addr>) -> Result<()> {
        let commands = self.context.find(namespace, pod, |entry| entry.commands.clone())?;
        let (done, answer) = oneshot::channel();
        let command = Command::NewSandbox { ip, done };
        commands.send(command).await.ok().with_context(|| format!("{namespace}/{pod} is gone"))?;
        answer.await.with_context(|| format!("{namespace}/{pod} is gone"))?
    }

    /// With `true`, status updates are held back. With `false`, the latest status of each pod is written.
    pub fn hold_statuses(&self, hold: bool) {
        self.context.hold_statuses(hold);
    }

    /// Stops the heartbeat and ignores new pods. Running pods end with the testbed.
    pub(crate) fn stop(&self) {
        self.tasks.iter().for_each(AbortHandle::abort);
    }

    fn container<T>(
        &self,
        namespace: &str,
        pod: &str,
        container: &str,
        get: impl FnOnce(&ContainerEntry) -> T,
    ) -> Result<T> {
        let found = self.context.find(namespace, pod, |entry| entry.containers.get(container).map(get))?;
        found.with_context(|| format!("{namespace}/{pod} has not started a container {container}"))
    }
}

impl Drop for NodeAgent {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Sends each change of a pod to its task.
async fn watch_pods(context: Arc<Context>) {
    let pods: Api<Pod> = Api::all(context.client.clone());
    let config = watcher::Config::default().fields(&format!("spec.nodeName={}", context.node));
    let events = watcher(pods, config).backoff(watcher::DefaultBackoff::default());
    pin_mut!(events);

    let mut workers: BTreeMap<String, watch::Sender<Option<Pod>>> = BTreeMap::new();
    let mut listed: Vec<String> = Vec::new();
    while let Some(event) = events.next().await {
        match event {
            Ok(watcher::Event::Init) => listed.clear(),
            Ok(watcher::Event::InitApply(pod)) => {
                listed.extend(pod.uid());
                apply(&context, &mut workers, pod);
            }
            Ok(watcher::Event::InitDone) => {
                workers.retain(|uid, sender| listed.contains(uid) || forget(sender));
            }
            Ok(watcher::Event::Apply(pod)) => apply(&context, &mut workers, pod),
            Ok(watcher::Event::Delete(pod)) => {
                let uid = pod.uid().unwrap_or_default();
                workers.retain(|known, sender| *known != uid || forget(sender));
            }
            Err(error) => context.warn(&format!("the watch of pods was interrupted: {error}")),
        }
    }
}

fn apply(context: &Arc<Context>, workers: &mut BTreeMap<String, watch::Sender<Option<Pod>>>, pod: Pod) {
    let uid = pod.uid().unwrap_or_default();
    if let Some(sender) = workers.get(&uid) {
        // Fails if the task has ended, which is fine.
        let _ = sender.send(Some(pod));
        return;
    }

    let phase = pod.status.as_ref().and_then(|status| status.phase.as_deref());
    let finished = matches!(phase, Some("Succeeded" | "Failed"));
    if finished && pod.metadata.deletion_timestamp.is_none() {
        return;
    }

    let (sender, updates) = watch::channel(Some(pod.clone()));
    let (command_sender, commands) = mpsc::channel(COMMANDS);
    context.enter(uid.clone(), Entry::new(&pod, command_sender));
    workers.insert(uid, sender);

    let worker = PodTask::new(context.clone(), pod);
    tokio::spawn(worker.run(updates, commands));
}

/// Tells a pod's task that the pod is deleted. Always returns false, for `retain`.
fn forget(sender: &watch::Sender<Option<Pod>>) -> bool {
    let _ = sender.send(None);
    false
}

/// Updates the hosts files when the endpoints of services change.
async fn watch_slices(context: Arc<Context>) {
    let slices: Api<EndpointSlice> = Api::all(context.client.clone());
    let events = watcher(slices, watcher::Config::default()).backoff(watcher::DefaultBackoff::default());
    pin_mut!(events);

    while let Some(event) = events.next().await {
        let changed = match event {
            Ok(watcher::Event::Apply(slice) | watcher::Event::InitApply(slice)) => context.name_slice(&slice),
            Ok(watcher::Event::Delete(slice)) => context.forget_slice(&slice),
            Ok(watcher::Event::Init | watcher::Event::InitDone) | Err(_) => false,
        };
        if changed {
            context.write_all_hosts();
        }
    }
}

/// The agent that runs a pod.
pub(crate) fn agent_of<'a>(agents: &'a [NodeAgent], namespace: &str, pod: &str) -> Result<&'a NodeAgent> {
    match agents.iter().find(|agent| agent.knows(namespace, pod)) {
        Some(agent) => Ok(agent),
        None => bail!("no node has a pod {namespace}/{pod}"),
    }
}
