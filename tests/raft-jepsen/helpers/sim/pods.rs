//! Simulated pods: their init containers, and kubelets that report late.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use domain::ids::{AttemptId, ContainerId, PodRef, PodUid, Timestamp};
use domain::pod::{ContainerState, ContainerStatus, Phase, Pod, RoleRequest, Target, Termination};
use domain::proof::ProvenPod;

use super::environment::{Answer, Environment};
use super::vault::Token;
use crate::helpers::history::{EventKind, Millis, PROVEN_ROLE};
use crate::helpers::receivers::{Kind, Receiver, Reply, Taken, Worked};

/// The AppRoles of the pods. Each has a binding.
pub(crate) const ROLES: [&str; 3] = ["role-0", "role-1", "role-2"];

/// A pod that authenticates calls the controller if it has waited this long, as with `CALL_AFTER`.
const CALL_AFTER: Millis = 1_000;

/// The time limit of our init container's work: well below the limit of a push, as in production.
const WORK: Millis = 2_500;

/// A promiscuous receiver runs this long after its first push.
const PROMISCUOUS: Millis = 1_500;

pub(crate) struct Instance {
    pub(crate) receiver: Receiver,
    pub(crate) ip: IpAddr,
    pub(crate) container: String,
    pub(crate) listens: bool,
    pub(crate) ended: Option<(i32, Option<String>)>,
    started: Millis,
    pod: usize,
}

struct AppPod {
    reference: PodRef,
    kind: Kind,
    ip: IpAddr,
    role: Arc<str>,
    restarts: u32,
    last: Option<Termination>,
}

#[derive(Default)]
pub(crate) struct Pods {
    pods: Vec<AppPod>,
    pub(crate) instances: BTreeMap<u64, Instance>,
    by_ip: BTreeMap<IpAddr, u64>,
    free: Vec<IpAddr>,
    next: u64,
    /// Percentage of pushes whose connection breaks before the answer.
    pub(crate) loses_answers: u64,
    /// Whether another pod answers for the pods that authenticate.
    pub(crate) impostor: bool,
    /// The longest delay of a kubelet's report.
    pub(crate) report_lag: Millis,
}

impl Pods {
    /// The init container that listens at `ip`.
    pub(crate) fn at(&self, ip: IpAddr) -> Option<u64> {
        let instance = *self.by_ip.get(&ip)?;
        if self.impostor && self.token_of(instance).is_some() {
            let another = |id: &u64| self.token_of(*id).is_some_and(|token| token.pod != *self.pod_of(instance));
            return self.instances.keys().copied().rfind(another);
        }
        self.instances[&instance].listens.then_some(instance)
    }

    pub(crate) fn pod_of(&self, instance: u64) -> &PodRef {
        &self.pods[self.instances[&instance].pod].reference
    }

    /// The pod in the token of an init container, if it authenticates.
    pub(crate) fn token_of(&self, instance: u64) -> Option<ProvenPod> {
        let pod = &self.pods[self.instances[&instance].pod];
        (*pod.role == *PROVEN_ROLE).then(|| ProvenPod { pod: pod.reference.clone(), service_account: "default".into() })
    }

    /// The init containers that call the controller now.
    pub(crate) fn callers(&self, now: Millis) -> Vec<(u64, IpAddr, ProvenPod)> {
        let due =
            self.instances.iter().filter(|(_, instance)| instance.listens && instance.started + CALL_AFTER <= now);
        due.filter_map(|(id, instance)| Some((*id, instance.ip, self.token_of(*id)?))).collect()
    }

    /// Init containers that have not finished.
    pub(crate) fn waiting(&self) -> Vec<u64> {
        self.instances.iter().filter(|(_, instance)| instance.ended.is_none()).map(|(id, _)| *id).collect()
    }

    /// Pods whose init container has not succeeded yet.
    pub(crate) fn unserved(&self) -> usize {
        self.pods.len() - self.served().len()
    }

    fn served(&self) -> BTreeSet<usize> {
        let well = |instance: &&Instance| matches!(instance.ended, Some((0, _)));
        self.instances.values().filter(well).map(|instance| instance.pod).collect()
    }

    pub(crate) fn describe_unserved(&self) -> Vec<String> {
        let served = self.served();
        let unserved = self.pods.iter().enumerate().filter(|(number, _)| !served.contains(number));
        unserved.map(|(_, pod)| format!("{} {:?} at {}", pod.reference, pod.kind, pod.ip)).collect()
    }
}

impl Environment {
    pub(crate) fn start_pod(&mut self, kind: Kind, reuse: bool) {
        let number = self.pods.pods.len();
        let reused = if reuse { self.pods.free.pop() } else { None };
        if reused.is_some() {
            self.fault("IP reuse", "");
        }

        let reference = PodRef {
            namespace: "apps".into(),
            name: format!("app-{number}").into(),
            uid: PodUid::from(format!("app-uid-{number}").as_str()),
        };

        let ip = reused.unwrap_or_else(|| self.new_ip());
        let role =
            if kind == Kind::Rust && number.is_multiple_of(2) { PROVEN_ROLE } else { ROLES[number % ROLES.len()] }
                .into();
        self.pods.pods.push(AppPod { reference, kind, ip, role, restarts: 0, last: None });
        self.start_instance(number);
    }

    fn new_ip(&mut self) -> IpAddr {
        self.pods.next += 1;
        let [.., high, low] = u32::try_from(self.pods.next).unwrap_or(u32::MAX).to_be_bytes();
        Ipv4Addr::new(10, 1, high, low).into()
    }

    fn start_instance(&mut self, pod: usize) {
        self.pods.next += 1;
        let id = self.pods.next;
        let AppPod { reference, kind, ip, restarts, .. } = &self.pods.pods[pod];
        let (uid, kind, ip) = (reference.uid.clone(), *kind, *ip);
        let container = format!("containerd://{}-{restarts}", reference.name);
        let receiver = Receiver::new(kind, uid.clone());

        self.record(EventKind::Instance { instance: id, kind, pod: uid, container: container.clone() });
        self.pods
            .instances
            .insert(id, Instance { receiver, ip, container, listens: false, ended: None, started: self.now, pod });
        self.pods.by_ip.insert(ip, id);

        // A kubelet may report "running" before or after the init container listens.
        let listens_after = self.rng.between(1, 200);
        self.after(listens_after, move |env| {
            if let Some(instance) = env.pods.instances.get_mut(&id).filter(|instance| instance.ended.is_none()) {
                instance.listens = true;
            }
        });

        self.report_later(pod, Some(id));
    }

    /// Reports the pod's state after a delay. If an init container ended and another started meanwhile, the report
    /// skips the time between.
    fn report_later(&mut self, pod: usize, running: Option<u64>) {
        let lag = self.rng.between(1, self.pods.report_lag.max(1));
        self.after(lag, move |env| {
            let current = env.pods.by_ip.values().copied().filter(|id| env.pods.instances[id].pod == pod).max();
            // A later start has been reported, or will be.
            if running.is_some() && current != running {
                return;
            }

            let report = env.status(pod, running);
            let now = env.now;
            env.api.report(now, &report);
        });
    }

    fn status(&self, pod: usize, running: Option<u64>) -> Pod {
        let AppPod { reference, ip, role, restarts, last, .. } = &self.pods.pods[pod];
        let instance = running.map(|id| &self.pods.instances[&id]);
        let (phase, state) = match instance {
            Some(Instance { ended: Some((0, message)), container, .. }) => {
                (Phase::Pending, ContainerState::Terminated(termination(container, 0, message.as_deref(), self.now)))
            }
            Some(Instance { container, started, .. }) => {
                let since = Some(told_by_kubelet(*started));
                (Phase::Pending, ContainerState::Running { id: Some(ContainerId::from(container.as_str())), since })
            }
            None => {
                (Phase::Running, ContainerState::Terminated(last.clone().unwrap_or(termination("", 0, None, self.now))))
            }
        };

        let status = ContainerStatus { state, last: if instance.is_some() { last.clone() } else { None } };
        Pod {
            reference: reference.clone(),
            node: "node-1".into(),
            service_account: "default".into(),
            host_network: false,
            deleting: false,
            grace_ends: None,
            phase,
            ips: vec![*ip],
            login: None,
            has_identity: false,
            has_keep: false,
            runs_to_completion: false,
            oversight: None,
            role_request: Some(RoleRequest {
                role: Some(role.clone()),
                container: Some("init".into()),
                misspelt: None,
                target: Target::Init { sidecar: false, never_restarts: false, restarts: *restarts, status },
            }),
        }
    }

    /// Ends an init container. With exit code 0 the pod starts its containers; otherwise another init container starts.
    pub(crate) fn end_instance(&mut self, id: u64, code: i32) {
        let Some(instance) = self.pods.instances.get_mut(&id).filter(|instance| instance.ended.is_none()) else {
            return;
        };

        let message = instance.receiver.message().filter(|_| code == 0);
        instance.ended = Some((code, message.clone()));
        instance.listens = false;

        let (pod, container, ip) = (instance.pod, instance.container.clone(), instance.ip);
        self.record(EventKind::InstanceEnded { instance: id, code });
        self.pods.pods[pod].last = Some(termination(&container, code, message.as_deref(), self.now));

        if code == 0 {
            self.pods.free.push(ip);
            if self.rng.chance(50) {
                self.report_later(pod, Some(id));
            }

            let runs_after = self.rng.between(20, 400) + self.pods.report_lag;
            self.after(runs_after, move |env| env.report_later(pod, None));
            return;
        }

        self.pods.pods[pod].restarts += 1;
        if self.rng.chance(40) {
            self.fault("sandbox with a new IP", "");
            self.pods.by_ip.remove(&ip);
            self.pods.free.push(ip);
            self.pods.pods[pod].ip = self.new_ip();
            // A new sandbox: containers start again, and the old ones are no longer reported.
            self.pods.pods[pod].last = None;
        } else {
            self.fault("restart in place, no status in between", "");
        }

        let after = self.rng.between(10, 1_000);
        self.after(after, move |env| env.start_instance(pod));
    }

    pub(crate) fn take_push(
        &mut self,
        id: u64,
        attempt: AttemptId,
        meant_for: PodUid,
        secret: usize,
        answer: Answer<Reply>,
    ) {
        let Some(instance) = self.pods.instances.get_mut(&id).filter(|instance| instance.ended.is_none()) else {
            return;
        };

        let kind = instance.receiver.kind();
        let first = instance.receiver.accepted.is_empty();
        let taken = instance.receiver.push(&attempt, &meant_for);
        self.record(EventKind::Pushed { instance: id, attempt: attempt.clone(), meant_for });

        match taken {
            Taken::Answer(reply) => {
                if kind == Kind::Promiscuous {
                    self.record(EventKind::Accepted { instance: id, attempt });
                    let now = self.now;
                    self.vault.unwrap(secret, now);
                    if first {
                        self.after(PROMISCUOUS, move |env| env.end_instance(id, 0));
                    }
                }

                self.cover(match reply.status {
                    409 => "answer 409",
                    410 => "answer 410",
                    421 => "answer 421",
                    _ => "answer 200",
                });

                answer.send(self, 1, reply);
            }
            Taken::Work => {
                let breaks = self.rng.chance(self.pods.loses_answers);
                if breaks {
                    self.cover("answer to a push lost");
                }
                self.work(id, attempt, secret, (!breaks).then_some(answer));
            }
            Taken::AnswerAndWork(reply) => {
                // It may exit before the answer is sent.
                if self.rng.chance(20) {
                    drop(answer);
                    self.cover("Go: exit before the answer");
                } else {
                    answer.send(self, 1, reply);
                }

                self.work(id, attempt, secret, None);
            }
        }
    }

    /// Looks up the token, unwraps it and logs in.
    fn work(&mut self, id: u64, attempt: AttemptId, secret: usize, answer: Option<Answer<Reply>>) {
        let until = self.now + WORK;
        let takes = self.vault.takes();
        self.after(takes, move |env| {
            if env.vault.sealed {
                return env.worked(id, &attempt, Worked::NotNow, answer);
            }

            let now = env.now;
            match env.vault.unwrap(secret, now) {
                Token::Good => env.log_in(id, attempt, secret, until, answer),
                token => {
                    env.worked(id, &attempt, Worked::TokenRefused { used: token == Token::Used }, answer);
                }
            }
        });
    }

    fn log_in(&mut self, id: u64, attempt: AttemptId, secret: usize, until: Millis, answer: Option<Answer<Reply>>) {
        let takes = self.vault.takes();
        self.after(takes, move |env| {
            if !env.vault.logs_in(secret) {
                return env.worked(id, &attempt, Worked::TokenRefused { used: false }, answer);
            }
            if !env.vault.sealed && !env.vault.no_logins {
                return env.worked(id, &attempt, Worked::Done, answer);
            }

            if env.vault.no_logins {
                env.cover("login 503 after unwrap");
            }
            if env.now >= until || env.pods.instances.get(&id).is_none_or(|instance| instance.ended.is_some()) {
                return env.worked(id, &attempt, Worked::NotNow, answer);
            }

            env.after(500, move |env| env.log_in(id, attempt, secret, until, answer));
        });
    }

    fn worked(&mut self, id: u64, attempt: &AttemptId, worked: Worked, answer: Option<Answer<Reply>>) {
        // The init container was killed meanwhile, so its connection breaks.
        let Some(instance) = self.pods.instances.get_mut(&id).filter(|instance| instance.ended.is_none()) else {
            return;
        };
        let (reply, exit) = instance.receiver.worked(attempt, worked);

        if worked == Worked::Done {
            self.record(EventKind::Accepted { instance: id, attempt: attempt.clone() });
        }

        if let Some(answer) = answer {
            self.cover(match reply.status {
                422 => "answer 422",
                503 => "answer 503",
                _ => "answer 200",
            });
            answer.send(self, 1, reply);
        }

        if let Some(code) = exit {
            // It keeps running for a while so that the answer can be read.
            let most = if self.rng.chance(25) { 2_000 } else { 150 };
            let after = self.rng.between(10, most);
            self.after(after, move |env| env.end_instance(id, code));
        }
    }
}

fn termination(container: &str, exit_code: i32, message: Option<&str>, now: Millis) -> Termination {
    let (id, at) = (Some(ContainerId::from(container)), Some(told_by_kubelet(now)));
    Termination { id, exit_code, at, message: message.map(Into::into) }
}

fn told_by_kubelet(at: Millis) -> Timestamp {
    Timestamp((super::EPOCH + at) / 1_000 * 1_000)
}
