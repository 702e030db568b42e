//! Prepares a pod and starts its containers.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use k8s_openapi::api::core::v1::Container;
use k8s_openapi::jiff::Timestamp;
use tokio::time::{sleep, timeout};

use super::super::container::{self, PodSettings, Running};
use super::super::env::{Fields, check_sub_paths, resolve};
use super::super::probes::{self, Target};
use super::super::record::State;
use super::super::volumes::{self, TokenFile};
use super::super::{ContainerEntry, hosts};
use super::{Message, PodTask, RETRY, RunningContainer};
use crate::network::{IP_ANNOTATION, PodNetwork, next_pod_ip};

/// The pause before the next attempt to create a container.
const CREATE_RETRY: std::time::Duration = std::time::Duration::from_secs(1);

impl PodTask {
    /// Creates the pod's network, hosts file and volumes.
    pub(super) async fn prepare(&mut self) -> Result<()> {
        std::fs::create_dir_all(&self.directory)
            .with_context(|| format!("cannot create {}", self.directory.display()))?;

        if self.network.is_none() && !self.host_network() {
            self.network = Some(PodNetwork::create(self.wanted_ip()?, self.context.ipv6).await?);
        }

        self.write_hosts()?;
        let (ips, host_ip) = (self.ip_texts(), self.context.node_ip.to_string());
        let fields = Fields { pod: &self.pod, pod_ips: &ips, host_ip: &host_ip };
        let tokens = volumes::prepare(&self.context.client, &fields, &self.directory).await?;
        for token in tokens {
            self.renew_token(token);
        }

        self.refresh_volumes(ips);
        Ok(())
    }

    /// Updates volumes from changed ConfigMaps and Secrets, as a kubelet does. A changed annotation does that at once.
    fn refresh_volumes(&mut self, ips: Vec<String>) {
        let context = self.context.clone();
        let mut pods = self.for_volumes.subscribe();
        let directory = self.directory.clone();
        let host_ip = context.node_ip.to_string();
        let task = tokio::spawn(async move {
            loop {
                if let Ok(Err(_pod_is_gone)) = timeout(context.volume_refresh, pods.changed()).await {
                    return;
                }

                let pod = pods.borrow_and_update().clone();
                let fields = Fields { pod: &pod, pod_ips: &ips, host_ip: &host_ip };
                // Fails if an object was deleted; the pod keeps the old files.
                let _ = volumes::write(&context.client, &fields, &directory).await;
            }
        });

        self.tasks.push(task.abort_handle());
    }

    fn wanted_ip(&self) -> Result<Ipv4Addr> {
        let annotations = self.pod.metadata.annotations.as_ref();
        match annotations.and_then(|annotations| annotations.get(IP_ANNOTATION)) {
            Some(ip) => ip.parse().with_context(|| format!("annotation {IP_ANNOTATION}: {ip:?} is not an IP address")),
            None => next_pod_ip(),
        }
    }

    /// The pod's current or future addresses.
    pub(super) fn ip_texts(&self) -> Vec<String> {
        match &self.network {
            Some(network) => network.ips().iter().map(ToString::to_string).collect(),
            None => vec![self.context.node_ip.to_string()],
        }
    }

    /// Writes the hosts file, and stores its content for later updates.
    pub(super) fn write_hosts(&self) -> Result<()> {
        let path = self.directory.join("etc-hosts");
        self.context.note(&self.uid, |entry| {
            entry.network.clone_from(&self.network);
            entry.ips = self.ip_texts();
            entry.hostname.clone_from(&self.hostname);
            entry.hosts = Some(path.clone());
        });

        hosts::write(&path, &self.context.hosts_for(&self.pod, &self.ip_texts(), &self.hostname))
    }

    fn renew_token(&mut self, token: TokenFile) {
        let (context, pod) = (self.context.clone(), self.pod.clone());
        let task = tokio::spawn(async move {
            loop {
                sleep(token.renew_after()).await;
                while let Err(error) = token.renew(&context.client, &pod).await {
                    context.warn(&format!("{error:#}"));
                    sleep(RETRY).await;
                }
            }
        });
        self.tasks.push(task.abort_handle());
    }

    /// Starts a container. On failure its state gives the reason.
    pub(super) async fn start(&mut self, index: usize) {
        let error = match self.try_start(index).await {
            Ok(running) => return self.started(index, running),
            Err(error) => error,
        };
        let message = format!("{error:#}");
        self.record_warning("Failed", &message).await;

        let record = &mut self.records[index];
        let missing_image = error.is::<MissingImageError>();
        let reason = if missing_image { "ErrImagePull" } else { "CreateContainerConfigError" };

        if let State::Terminated(end) = &record.state {
            record.last = Some(end.clone());
        }

        record.state = State::Waiting { reason: reason.to_owned(), message };
        record.due = Some(Timestamp::now().saturating_add(CREATE_RETRY).unwrap_or(Timestamp::MAX));
    }

    async fn try_start(&self, index: usize) -> Result<Running> {
        let container = &self.containers[index];
        let name = container.image.clone().unwrap_or_default();
        let Some(image) = self.context.image(&name) else {
            bail!(MissingImageError(name));
        };

        let (ips, host_ip) = (self.ip_texts(), self.context.node_ip.to_string());
        let fields = Fields { pod: &self.pod, pod_ips: &ips, host_ip: &host_ip };
        let mut variables = self.context.cluster_variables();
        let (client, minor_version) = (&self.context.client, self.context.minor_version);
        variables.extend(resolve(client, container, &fields, &self.directory, minor_version).await?);
        check_sub_paths(container, &variables)?;

        let pod = PodSettings {
            hostname: &self.hostname,
            network: self.network.as_ref().map(|network| network.namespace.as_str()),
            directory: &self.directory,
            volumes: &self.volumes()?,
            variables,
        };
        container::start(container, &image, pod, self.records[index].starts).await
    }

    fn volumes(&self) -> Result<Vec<(String, PathBuf)>> {
        let volumes = self.pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
        volumes.map(|volume| Ok((volume.name.clone(), volumes::folder(&self.directory, volume)?))).collect()
    }

    fn started(&mut self, index: usize, running: Running) {
        let container = &self.containers[index];
        let record = &mut self.records[index];
        if let State::Terminated(end) = &record.state {
            record.last = Some(end.clone());
        }

        record.starts += 1;
        record.due = None;
        record.state = State::Running { since: running.started() };
        record.started = container.startup_probe.is_none();
        record.ready = record.started && container.readiness_probe.is_none();

        let id = container::new_id().unwrap_or_default();
        record.id = Some(id.clone());

        let (start, pid, files) = (record.starts, running.pid().unwrap_or_default(), running.files());
        let name = record.name.clone();
        self.live[index] = Some(RunningContainer { start, pid, probes: self.spawn_probes(index, start, pid) });
        self.context.note(&self.uid, |entry| {
            let logs = entry.containers.remove(&name).map_or_default(|entry| entry.logs);
            let logs = logs.into_iter().chain([files.log.clone()]).collect();
            entry.containers.insert(name, ContainerEntry { pid: Some(pid), id: id.clone(), logs });
        });

        let sender = self.sender.clone();
        tokio::spawn(async move {
            let end = running.wait(id).await;
            // Fails if the pod was deleted.
            let _ = sender.send(Message::Ended { index, start, end }).await;
        });
    }

    fn spawn_probes(&self, index: usize, start: i32, pid: u32) -> Option<tokio::task::AbortHandle> {
        let container: &Container = &self.containers[index];
        let any = [&container.startup_probe, &container.readiness_probe, &container.liveness_probe];
        if any.iter().all(|probe| probe.is_none()) {
            return None;
        }

        let ip = self.ips().into_iter().next()?;
        let report = move |result| Message::Probed { index, start, result };
        let task = probes::run(container.clone(), Target { ip, pid }, self.sender.clone(), report);
        Some(tokio::spawn(task).abort_handle())
    }
}

#[derive(Debug)]
struct MissingImageError(String);

impl std::fmt::Display for MissingImageError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "there is no program for image {:?}: set one with --image {0}=PATH or Builder::image", self.0)
    }
}

impl std::error::Error for MissingImageError {}
