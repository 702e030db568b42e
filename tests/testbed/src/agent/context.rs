//! The state that the pods of a node share: client, images, names, and an entry for each pod.
//!
//! Entries remain after a pod is deleted, for access to its logs.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Client;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::Instant;

use super::hosts::{self, Names};
use super::images::{Image, Images};
use crate::network::PodNetwork;

/// Limits the warnings of a node, because a stopped API server causes thousands.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

/// Status updates at the same time. A kubelet sends one. With hundreds, a busy API server finishes none of them in time,
/// and their retries keep it busy.
const STATUS_WRITES_MAX: usize = 8;

pub(crate) struct AgentOptions {
    pub(crate) client: Client,
    pub(crate) node: String,
    pub(crate) node_ip: Ipv4Addr,
    /// The kubelet that it stands for: 37 for Kubernetes 1.37.
    pub(crate) minor_version: u32,
    pub(crate) images: Images,
    pub(crate) directory: PathBuf,
    pub(crate) api_server: (Ipv4Addr, u16),
    pub(crate) restart_base: Duration,
    pub(crate) ipv6: bool,
    pub(crate) volume_refresh: Duration,
    pub(crate) names: Vec<(String, String)>,
}

#[derive(Debug)]
pub(crate) enum Command {
    /// Kills all containers, and gives the pod a new network, with this address if set.
    NewSandbox { ip: Option<std::net::Ipv4Addr>, done: oneshot::Sender<anyhow::Result<()>> },
}

pub(crate) struct Context {
    pub(super) client: Client,
    pub(super) node: String,
    pub(super) node_ip: Ipv4Addr,
    pub(super) minor_version: u32,
    pub(super) directory: PathBuf,
    pub(super) restart_base: Duration,
    pub(super) ipv6: bool,
    pub(super) volume_refresh: Duration,
    pub(super) status_writes: Semaphore,
    api_server: (Ipv4Addr, u16),
    images: Mutex<Images>,
    names: Mutex<Names>,
    entries: Mutex<BTreeMap<String, Entry>>,
    held: AtomicBool,
    last_warning: Mutex<Option<Instant>>,
}

/// The data of a pod that [`NodeAgent`](super::NodeAgent) reads.
#[derive(Debug)]
pub(super) struct Entry {
    namespace: String,
    name: String,
    pub(super) pod: Pod,
    order: usize,
    pub(super) gone: bool,
    pub(super) network: Option<PodNetwork>,
    pub(super) ips: Vec<String>,
    pub(super) hostname: String,
    pub(super) hosts: Option<PathBuf>,
    pub(super) containers: BTreeMap<String, ContainerEntry>,
    pub(super) commands: mpsc::Sender<Command>,
}

#[derive(Debug)]
pub(super) struct ContainerEntry {
    pub(super) pid: Option<u32>,
    #[expect(dead_code, reason = "shown by Debug, when a case prints what it found")]
    pub(super) id: String,
    pub(super) logs: Vec<PathBuf>,
}

impl Entry {
    pub(super) fn new(pod: &Pod, commands: mpsc::Sender<Command>) -> Self {
        Self {
            namespace: pod.metadata.namespace.clone().unwrap_or_default(),
            name: pod.metadata.name.clone().unwrap_or_default(),
            pod: pod.clone(),
            order: 0,
            gone: false,
            network: None,
            ips: Vec::new(),
            hostname: String::new(),
            hosts: None,
            containers: BTreeMap::new(),
            commands,
        }
    }
}

impl Context {
    pub(super) fn new(options: AgentOptions) -> Self {
        let names = Names::new(options.names);
        Self {
            client: options.client,
            node: options.node,
            node_ip: options.node_ip,
            minor_version: options.minor_version,
            directory: options.directory,
            restart_base: options.restart_base,
            ipv6: options.ipv6,
            volume_refresh: options.volume_refresh,
            api_server: options.api_server,
            images: Mutex::new(options.images),
            names: Mutex::new(names),
            entries: Mutex::default(),
            status_writes: Semaphore::new(STATUS_WRITES_MAX),
            held: AtomicBool::new(false),
            last_warning: Mutex::default(),
        }
    }

    pub(super) fn image(&self, reference: &str) -> Option<Image> {
        self.images.lock().find(reference).cloned()
    }

    pub(super) fn add_image(&self, name: &str, image: Image) -> Result<()> {
        self.images.lock().add(name, image)
    }

    /// The variables for access to the API server. They have its address on the bridge, because there is no
    /// kube-proxy.
    pub(super) fn cluster_variables(&self) -> Vec<(String, String)> {
        let (ip, port) = self.api_server;
        [("HOST", ip.to_string()), ("PORT", port.to_string()), ("PORT_HTTPS", port.to_string())]
            .map(|(name, value)| (format!("KUBERNETES_SERVICE_{name}"), value))
            .to_vec()
    }

    pub(super) fn enter(&self, uid: String, mut entry: Entry) {
        let mut entries = self.entries.lock();
        entry.order = entries.len();
        entries.insert(uid, entry);
    }

    pub(super) fn note(&self, uid: &str, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.entries.lock().get_mut(uid) {
            change(entry);
        }
    }

    /// Reads a pod's entry. If several pods had the name, a running one comes first, then the latest.
    pub(super) fn find<T>(&self, namespace: &str, pod: &str, get: impl FnOnce(&Entry) -> T) -> Result<T> {
        let entries = self.entries.lock();
        let named = entries.values().filter(|entry| entry.namespace == namespace && entry.name == pod);
        let entry = named.max_by_key(|entry| (!entry.gone, entry.order));
        entry.map(get).with_context(|| format!("node {} has no pod {namespace}/{pod}", self.node))
    }

    pub(super) fn all_log_files(&self) -> Vec<PathBuf> {
        let entries = self.entries.lock();
        entries.values().flat_map(|entry| entry.containers.values()).flat_map(|entry| entry.logs.clone()).collect()
    }

    pub(super) fn namespace_log_files(&self, namespace: &str, container: &str) -> Vec<PathBuf> {
        let entries = self.entries.lock();
        let there = entries.values().filter(|entry| entry.namespace == namespace);
        there.filter_map(|entry| entry.containers.get(container)).flat_map(|entry| entry.logs.clone()).collect()
    }

    pub(super) fn hosts_for(&self, pod: &Pod, ips: &[String], hostname: &str) -> String {
        self.names.lock().file_for(pod, ips, hostname)
    }

    pub(super) fn name_slice(&self, slice: &EndpointSlice) -> bool {
        self.names.lock().apply(slice)
    }

    pub(super) fn forget_slice(&self, slice: &EndpointSlice) -> bool {
        self.names.lock().remove(slice)
    }

    pub(super) fn write_all_hosts(&self) {
        for entry in self.entries.lock().values() {
            let Some(path) = &entry.hosts else { continue };
            let text = self.hosts_for(&entry.pod, &entry.ips, &entry.hostname);
            if let Err(error) = hosts::write(path, &text) {
                self.warn(&format!("{error:#}"));
            }
        }
    }

    pub(super) fn hold_statuses(&self, hold: bool) {
        self.held.store(hold, Ordering::Relaxed);
    }

    pub(super) fn statuses_are_held(&self) -> bool {
        self.held.load(Ordering::Relaxed)
    }

    /// Prints a warning, unless another one was printed shortly before.
    pub(super) fn warn(&self, message: &str) {
        let mut last_warning = self.last_warning.lock();
        if last_warning.is_none_or(|last| last.elapsed() >= WARNING_INTERVAL) {
            *last_warning = Some(Instant::now());
            eprintln!("testbed: {}: {message}", self.node);
        }
    }
}
