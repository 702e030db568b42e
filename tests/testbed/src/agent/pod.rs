//! A task for each pod, which starts, watches, restarts and stops its containers.
//!
//! Only this task writes the pod's status, after each change, so that updates stay in order.

mod end;
mod restart_rules;
mod start;
mod status;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, Once};
use std::time::Duration;

use k8s_openapi::api::core::v1::{Container, ContainerStateTerminated, Pod, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use rustix::process::Signal;
use tokio::sync::{mpsc, watch};
use tokio::task::AbortHandle;
use tokio::time::sleep;

use super::container::signal_group;
use super::context::{Command, Context};
use super::events;
use super::plan::{self, Step, plan};
use super::probes::ProbeResult;
use super::record::{Kind, Record, State};
use super::unsupported::unsupported;
use crate::network::PodNetwork;

/// The queue length: more messages than the containers and probes of a pod send at once.
const MESSAGES: usize = 256;
/// The pause after an error, for example a missing ConfigMap or an unreachable API server.
const RETRY: Duration = Duration::from_millis(250);
const FOREVER: Duration = Duration::from_secs(86_400);

#[derive(Debug)]
enum Message {
    Ended {
        index: usize,
        start: i32,
        end: ContainerStateTerminated,
    },
    Probed {
        index: usize,
        start: i32,
        result: ProbeResult,
    },
    /// The grace period of an unhealthy container has ended.
    Overdue {
        index: usize,
        start: i32,
    },
}

#[derive(Debug)]
struct RunningContainer {
    start: i32,
    pid: u32,
    probes: Option<AbortHandle>,
}

pub(crate) struct PodTask {
    context: Arc<Context>,
    pod: Pod,
    uid: String,
    directory: PathBuf,
    hostname: String,
    restart_policy: String,
    containers: Vec<Container>,
    records: Vec<Record>,
    live: Vec<Option<RunningContainer>>,
    network: Option<PodNetwork>,
    prepared: bool,
    failure: Option<(String, String)>,
    start_time: Time,
    published: Option<PodStatus>,
    /// The last warning, which is not repeated.
    last_event: String,
    tasks: Vec<AbortHandle>,
    /// The task that updates the volumes reads the pod from here.
    for_volumes: watch::Sender<Pod>,
    sender: mpsc::Sender<Message>,
    receiver: mpsc::Receiver<Message>,
    gone: bool,
    restart_rules: BTreeSet<(usize, i64)>,
    /// A container has exited with a code of these rules.
    restarts_all: bool,
}

impl PodTask {
    pub(crate) fn new(context: Arc<Context>, pod: Pod) -> Self {
        let spec = pod.spec.clone().unwrap_or_default();
        let inits = spec.init_containers.unwrap_or_default();
        let has_init = !inits.is_empty();
        let kind = |container: &Container| match container.restart_policy.as_deref() {
            Some("Always") => Kind::Sidecar,
            _ => Kind::Init,
        };

        let image = |container: &Container| container.image.clone().unwrap_or_default();
        let records: Vec<Record> = inits
            .iter()
            .map(|container| Record::new(&container.name, &image(container), kind(container), true))
            .chain(spec.containers.iter().map(|c| Record::new(&c.name, &image(c), Kind::Main, has_init)))
            .collect();
        let (sender, receiver) = mpsc::channel(MESSAGES);
        let uid = pod.metadata.uid.clone().unwrap_or_default();

        Self {
            directory: context.directory.join("pods").join(&uid),
            hostname: spec.hostname.or_else(|| pod.metadata.name.clone()).unwrap_or_default(),
            restart_policy: spec.restart_policy.unwrap_or_else(|| "Always".to_owned()),
            containers: inits.into_iter().chain(spec.containers).collect(),
            live: records.iter().map(|_| None).collect(),
            records,
            network: None,
            prepared: false,
            failure: None,
            start_time: Time(Timestamp::now()),
            published: None,
            last_event: String::new(),
            tasks: Vec::new(),
            for_volumes: watch::Sender::new(pod.clone()),
            sender,
            receiver,
            gone: false,
            restart_rules: BTreeSet::new(),
            restarts_all: false,
            context,
            pod,
            uid,
        }
    }

    /// Runs until the pod is deleted, which `None` in `updates` reports.
    pub(crate) async fn run(
        mut self,
        mut updates: watch::Receiver<Option<Pod>>,
        mut commands: mpsc::Receiver<Command>,
    ) {
        self.refuse_unknown_fields().await;
        self.warn_about_run_as_user();
        self.restart_rules = self.read_restart_rules().await;

        while !self.gone {
            if self.pod.metadata.deletion_timestamp.is_some() {
                self.end(&mut updates).await;
                break;
            }
            if self.restarts_all {
                self.restart_all(&mut updates).await;
                continue;
            }

            let written = self.publish().await;
            let (changed, wake) = if self.failure.is_some() { (false, FOREVER) } else { self.advance().await };
            if changed {
                continue;
            }

            let wake = if written { wake } else { wake.min(RETRY) };
            tokio::select! {
                Some(message) = self.receiver.recv() => self.handle_message(message).await,
                Some(command) = commands.recv() => self.handle_command(command).await,
                changed = updates.changed() => self.update(changed.is_ok(), &mut updates),
                () = sleep(wake) => {}
            }
        }

        self.clean_up().await;
    }

    fn update(&mut self, alive: bool, updates: &mut watch::Receiver<Option<Pod>>) {
        match updates.borrow_and_update().clone() {
            Some(mut pod) if alive => {
                // The local status is newer than the one from the API server.
                pod.status = self.pod.status.take();
                if pod.metadata.annotations != self.pod.metadata.annotations {
                    self.for_volumes.send_replace(pod.clone());
                }
                self.pod = pod;
            }
            _ => self.gone = true,
        }
    }

    async fn refuse_unknown_fields(&mut self) {
        let unknown = unsupported(&self.pod);
        if unknown.is_empty() {
            return;
        }

        let message = format!("the testbed's kubelet does not support {}", unknown.join(", "));
        self.record_warning("UnsupportedByTestbed", &message).await;
        self.failure = Some(("UnsupportedByTestbed".to_owned(), message));
    }

    /// Prints once that `runAsUser` is ignored: a rootless namespace has only one user id.
    fn warn_about_run_as_user(&self) {
        static SAID: Once = Once::new();

        let of_pod = self.pod.spec.as_ref().and_then(|spec| spec.security_context.as_ref()?.run_as_user);
        let of_containers =
            self.containers.iter().filter_map(|container| container.security_context.as_ref()?.run_as_user);
        if of_pod.into_iter().chain(of_containers).any(|user| user != 0) {
            SAID.call_once(|| {
                eprintln!("testbed: runAsUser is ignored: containers run as the one user id that is mapped");
            });
        }
    }

    /// Records a warning Event, unless it was the last one.
    async fn record_warning(&mut self, reason: &str, message: &str) {
        if self.last_event != message {
            message.clone_into(&mut self.last_event);
            events::warn(&self.context.client, &self.context.node, &self.pod, reason, message).await;
        }
    }

    /// Runs the next steps. Returns whether anything changed, and when to check again.
    async fn advance(&mut self) -> (bool, Duration) {
        if !self.prepared {
            if let Err(error) = self.prepare().await {
                self.record_warning("FailedMount", &format!("{error:#}")).await;
                return (false, RETRY);
            }
            self.prepared = true;
        }

        let now = Timestamp::now();
        let plan = plan(&self.records, &self.restart_policy, now);
        for step in &plan.steps {
            match *step {
                Step::Start(index) => self.start(index).await,
                Step::BackOff(index) => back_off(&mut self.records[index], &self.pod),
                Step::StopSidecars => return (false, self.stop_sidecars()),
            }
        }

        let wake = plan.wake.map_or(FOREVER, |wake| wake.duration_since(now).unsigned_abs());
        (!plan.steps.is_empty(), wake)
    }

    /// Stops the last sidecar that runs. Its exit leads to the next call.
    fn stop_sidecars(&self) -> Duration {
        for (record, live) in self.records.iter().zip(&self.live).rev() {
            if let (Kind::Sidecar, Some(live)) = (record.kind, live) {
                super::container::signal(live.pid, Signal::TERM);
                break;
            }
        }

        FOREVER
    }

    async fn handle_message(&mut self, message: Message) {
        match message {
            Message::Ended { index, start, end } => {
                let current = self.live[index].as_ref().is_some_and(|live| live.start == start);
                if let (true, Some(live)) = (current, self.live[index].take()) {
                    live.probes.inspect(AbortHandle::abort);
                    self.restarts_all |= self.restart_rules.contains(&(index, end.exit_code.into()));
                    plan::ended(&mut self.records[index], end, self.context.restart_base);
                    self.context.note(&self.uid, |entry| {
                        if let Some(container) = entry.containers.get_mut(&self.records[index].name) {
                            container.pid = None;
                        }
                    });
                }
            }
            Message::Probed { index, start, result } => {
                if self.live[index].as_ref().is_some_and(|live| live.start == start) {
                    self.handle_probe(index, result).await;
                }
            }
            Message::Overdue { index, start } => {
                if let Some(live) = self.live[index].as_ref().filter(|live| live.start == start) {
                    signal_group(live.pid, Signal::KILL);
                }
            }
        }
    }

    async fn handle_probe(&mut self, index: usize, result: ProbeResult) {
        let record = &mut self.records[index];
        match result {
            ProbeResult::Started => {
                record.started = true;
                record.ready = self.containers[index].readiness_probe.is_none();
            }
            ProbeResult::Ready(ready) => record.ready = ready,
            ProbeResult::Unhealthy(message) => {
                self.record_warning("Unhealthy", &message).await;
                self.end_container(index);
            }
        }
    }
}

fn back_off(record: &mut Record, pod: &Pod) {
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    let message = format!("back-off restarting failed container {} of pod {name}", record.name);
    let waiting = State::Waiting { reason: "CrashLoopBackOff".to_owned(), message };
    if let State::Terminated(end) = std::mem::replace(&mut record.state, waiting) {
        record.last = Some(end);
    }
}
