//! Stops containers, sandboxes and pods.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::{Result, bail};
use k8s_openapi::api::core::v1::{ContainerStateTerminated, Pod};
use kube::Api;
use kube::api::{DeleteParams, Preconditions};
use rustix::process::Signal;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::super::container::{signal, signal_group};
use super::super::probes::execute;
use super::super::record::{Kind, State};
use super::{Command, Message, PodTask, RETRY};
use crate::network::{PodNetwork, next_pod_ip};

/// The default in Kubernetes.
const DEFAULT_GRACE_SECONDS: i64 = 30;
/// SIGKILL takes effect at once, except during an uninterruptible system call.
const KILL_LIMIT: Duration = Duration::from_secs(10);
/// The kubelet's shortest grace period, which is all that `RestartAllContainers` gives.
const RESTART_GRACE: Duration = Duration::from_secs(2);
const RESTARTING: &str = "RestartingAllContainers";

impl PodTask {
    fn grace(&self) -> Duration {
        let of_spec = self.pod.spec.as_ref().and_then(|spec| spec.termination_grace_period_seconds);
        let seconds = self.pod.metadata.deletion_grace_period_seconds.or(of_spec).unwrap_or(DEFAULT_GRACE_SECONDS);
        Duration::from_secs(u64::try_from(seconds).unwrap_or_default())
    }

    /// Sends SIGTERM now, and SIGKILL after the grace period.
    pub(super) fn end_container(&self, index: usize) {
        let Some(live) = &self.live[index] else {
            return;
        };
        signal(live.pid, Signal::TERM);

        let (sender, grace, start) = (self.sender.clone(), self.grace(), live.start);
        tokio::spawn(async move {
            sleep(grace).await;
            let _ = sender.send(Message::Overdue { index, start }).await;
        });
    }

    /// Stops a deleted pod: first its main containers, then its sidecars in reverse order. Then deletes the object.
    pub(super) async fn end(&mut self, updates: &mut watch::Receiver<Option<Pod>>) {
        let deadline = Instant::now() + self.grace();
        let _or_too_late = timeout_at(deadline, self.run_pre_stop_hooks()).await;

        self.signal_kinds(&[Kind::Init, Kind::Main], Signal::TERM);
        let mut deadline = self.wait_for_ends(&[Kind::Init, Kind::Main], deadline, updates).await;

        for index in (0..self.records.len()).rev() {
            if let (Kind::Sidecar, Some(live)) = (self.records[index].kind, &self.live[index]) {
                signal(live.pid, Signal::TERM);
                deadline = self.wait_while(|task| task.live[index].is_some(), deadline, updates).await;
            }
        }

        let all = [Kind::Init, Kind::Main, Kind::Sidecar];
        self.kill_groups();
        self.wait_for_ends(&all, Instant::now() + KILL_LIMIT, updates).await;
        while !self.gone && !self.publish().await {
            sleep(RETRY).await;
        }
        self.delete_object().await;
    }

    /// As with a kubelet, the hook of a sidecar does not wait for the main containers.
    async fn run_pre_stop_hooks(&mut self) {
        let hooks = self.containers.iter().zip(&self.live).filter_map(|(container, live)| {
            let hook = container.lifecycle.as_ref()?.pre_stop.as_ref()?.exec.as_ref()?;
            Some(execute(hook.command.as_deref()?, live.as_ref()?.pid))
        });
        for result in futures::future::join_all(hooks).await {
            if let Err(error) = result {
                self.record_warning("FailedPreStopHook", &format!("{error:#}")).await;
            }
        }
    }

    /// Removes all containers, and keeps the network and the volumes. As with a kubelet, the status then has no exit code
    /// or ID of theirs, and no back-off follows.
    pub(super) async fn restart_all(&mut self, updates: &mut watch::Receiver<Option<Pod>>) {
        let all = [Kind::Init, Kind::Main, Kind::Sidecar];
        self.signal_kinds(&all, Signal::TERM);
        self.wait_for_ends(&all, Instant::now() + RESTART_GRACE, updates).await;
        self.kill_groups();
        self.wait_for_ends(&all, Instant::now() + KILL_LIMIT, updates).await;

        for record in &mut self.records {
            record.state = State::Waiting { reason: RESTARTING.to_owned(), message: String::new() };
            record.last = Some(ContainerStateTerminated {
                exit_code: 137,
                reason: Some(RESTARTING.to_owned()),
                ..Default::default()
            });

            record.crashes = 0;
            record.due = None;
            record.id = None;
        }

        self.restarts_all = false;
    }

    fn signal_kinds(&self, kinds: &[Kind], kind_of_signal: Signal) {
        for (record, live) in self.records.iter().zip(&self.live) {
            if let (true, Some(live)) = (kinds.contains(&record.kind), live) {
                signal(live.pid, kind_of_signal);
            }
        }
    }

    fn kill_groups(&self) {
        for live in self.live.iter().flatten() {
            signal_group(live.pid, Signal::KILL);
            // A starting container has no process group yet.
            signal(live.pid, Signal::KILL);
        }
    }

    fn any_live(&self, kinds: &[Kind]) -> bool {
        self.records.iter().zip(&self.live).any(|(record, live)| live.is_some() && kinds.contains(&record.kind))
    }

    async fn wait_for_ends(
        &mut self,
        kinds: &[Kind],
        deadline: Instant,
        updates: &mut watch::Receiver<Option<Pod>>,
    ) -> Instant {
        self.wait_while(|task| task.any_live(kinds), deadline, updates).await
    }

    /// Returns the deadline, which another deletion may have brought forward.
    async fn wait_while(
        &mut self,
        condition: impl Fn(&Self) -> bool,
        mut deadline: Instant,
        updates: &mut watch::Receiver<Option<Pod>>,
    ) -> Instant {
        while condition(self) {
            if !self.gone {
                self.publish().await;
            }

            tokio::select! {
                Some(message) = self.receiver.recv() => self.handle_message(message).await,
                changed = updates.changed(), if !self.gone => {
                    self.update(changed.is_ok(), updates);
                    // After a forced deletion there is no grace period; a shorter one applies at once.
                    let grace = if self.gone { Duration::ZERO } else { self.grace() };
                    deadline = deadline.min(Instant::now() + grace);
                }
                () = sleep_until(deadline) => break,
            }
        }

        deadline
    }

    async fn delete_object(&self) {
        let pods: Api<Pod> = Api::namespaced(self.context.client.clone(), &self.namespace());
        let name = self.pod.metadata.name.clone().unwrap_or_default();

        let parameters = DeleteParams {
            grace_period_seconds: Some(0),
            preconditions: Some(Preconditions { uid: Some(self.uid.clone()), resource_version: None }),
            ..DeleteParams::default()
        };

        loop {
            match pods.delete(&name, &parameters).await {
                Ok(_) => return,
                Err(kube::Error::Api(answer)) if answer.code == 404 || answer.code == 409 => return,
                Err(error) => {
                    self.context.warn(&format!("cannot delete {name}: {error}"));
                    sleep(RETRY).await;
                }
            }
        }
    }

    /// Kills remaining processes, and removes the pod's network and volumes. Logs remain.
    pub(super) async fn clean_up(&mut self) {
        self.kill_groups();
        self.tasks.iter().for_each(AbortHandle::abort);

        for live in self.live.iter().flatten() {
            live.probes.as_ref().inspect(|probes| probes.abort());
        }

        if let Some(network) = self.network.take() {
            network.remove().await;
        }

        // The volumes may contain tokens. What cannot be removed disappears with the tmpfs.
        let _ = tokio::fs::remove_dir_all(self.directory.join("volumes")).await;
        self.context.note(&self.uid, |entry| {
            entry.network = None;
            entry.hosts = None;
            entry.gone = true;
        });
    }

    pub(super) async fn handle_command(&mut self, command: Command) {
        match command {
            Command::NewSandbox { ip, done } => {
                let result = self.new_sandbox(ip).await;
                // The caller may have stopped waiting.
                let _ = done.send(result);
            }
        }
    }

    /// Kills all containers without a status update. The init containers run again with a new address.
    async fn new_sandbox(&mut self, ip: Option<Ipv4Addr>) -> Result<()> {
        if !self.prepared || self.host_network() {
            bail!("the pod has no sandbox of its own yet");
        }

        self.kill_groups();
        let deadline = Instant::now() + KILL_LIMIT;
        while self.any_live(&[Kind::Init, Kind::Main, Kind::Sidecar]) {
            tokio::select! {
                Some(message) = self.receiver.recv() => self.handle_message(message).await,
                () = sleep_until(deadline) => bail!("the containers do not exit"),
            }
        }

        if let Some(network) = self.network.take() {
            network.remove().await;
        }

        self.network = Some(PodNetwork::create(ip.map_or_else(next_pod_ip, Ok)?, self.context.ipv6).await?);
        self.write_hosts()?;

        for record in &mut self.records {
            let waiting = State::Waiting { reason: "PodInitializing".to_owned(), message: String::new() };
            if let State::Terminated(end) = std::mem::replace(&mut record.state, waiting) {
                record.last = Some(end);
            }
            record.due = None;
            record.id = None;
        }

        // The status is written once the first container runs, so the state in between is not visible.
        let _ = self.advance().await;
        Ok(())
    }
}
