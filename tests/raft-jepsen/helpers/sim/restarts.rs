//! A Deployment whose secret changes during the faults. Each restart needs a cause, and the last change must arrive.
//!
//! It takes no random numbers, so that it does not change what a seed does to the deliveries.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use delivery::Ports;
use delivery::ports::{EventRecorder, Leadership, PodEvent, PodFeed, ReadError, Workloads};
use delivery::reports::{Reports, Restarts};
use domain::announcement::Announcement;
use domain::ids::{PodRef, Timestamp};
use domain::pod::{Phase, Pod};
use domain::problem::Problem;
use domain::proof::ProvenPod;
use domain::restart::{Obstacle, Origin, Owner, OwnerKind, RestartLimits, Status, Workload};
use futures::stream::{self, BoxStream, StreamExt};
use tokio::time::{Instant, sleep};

use super::environment::{Endpoint, Environment};
use super::ports::Controller;
use crate::helpers::history::Millis;

/// The second change often comes during the first rollout.
const CHANGES: [Millis; 3] = [1_500, 2_000, 4_500];
const ROLLOUT_TIME: Millis = 800;
const REPLICAS: u8 = 3;
const REPORT_INTERVAL: Duration = Duration::from_millis(500);
/// Until a request reaches the API server. A leader can be stopped in between.
const TRAVEL: Duration = Duration::from_millis(20);

#[derive(Default)]
pub(crate) struct Deployment {
    restarts: Vec<Millis>,
    pub(crate) problems: Vec<String>,
}

impl Deployment {
    /// The number of restarts that its running pods have seen.
    fn generation(&self, now: Millis) -> usize {
        self.restarts.iter().filter(|at| *at + ROLLOUT_TIME <= now).count()
    }

    /// Whether the secret has changed since that many restarts.
    fn has_changed_since(&self, generation: usize, now: Millis) -> bool {
        let started = generation.checked_sub(1).map_or(0, |last| self.restarts[last]);
        CHANGES.iter().any(|at| started < *at && *at <= now)
    }

    pub(crate) fn is_outdated(&self, now: Millis) -> bool {
        self.has_changed_since(self.generation(now), now)
    }
}

/// Takes the Deployment's reports during one leadership.
pub(super) async fn run(controller: Controller, ports: Ports, leadership: Leadership) {
    let api = Arc::new(Api(controller.clone()));
    let ports = Ports { feed: api.clone(), recorder: api.clone(), ..ports };

    // The clocks of controllers differ by more than any interval.
    let limits = RestartLimits { interval: Some(Duration::ZERO), ..RestartLimits::default() };
    let reports = Reports::default();
    tokio::select! {
        biased;
        () = reports.run(ports, leadership, Some(Restarts { workloads: api, limits })) => {}
        () = report(&controller, &reports) => {}
    }
}

async fn report(controller: &Controller, reports: &Reports) {
    let report = wire::report::Report { outdated: true, replaced_expires_in: Some(600), ..Default::default() };

    loop {
        sleep(REPORT_INTERVAL).await;
        let outdated_generation = {
            let env = controller.env.lock();
            env.deployment.is_outdated(env.now).then(|| env.deployment.generation(env.now))
        };

        let Some(generation) = outdated_generation else { continue };
        for n in 0..REPLICAS {
            let pod = pod(&format!("{generation}.{n}"));
            let token = ProvenPod { pod: pod.reference, service_account: pod.service_account };
            let deadline = Instant::now() + Duration::from_secs(10);
            let _repeated_later = reports.receive(&token, pod.ips[0], report, deadline).await;
        }
    }
}

/// `name` is GENERATION.NUMBER. It logs in with its service account, so it needs no binding.
fn pod(name: &str) -> Pod {
    let (generation, n) = numbers(name);
    Pod {
        reference: PodRef { namespace: "shop".into(), name: name.into(), uid: name.into() },
        node: "node-1".into(),
        service_account: "default".into(),
        host_network: false,
        deleting: false,
        grace_ends: None,
        phase: Phase::Running,
        ips: vec![IpAddr::from(Ipv4Addr::new(10, 9, generation, n))],
        login: Some(Box::default()),
        has_identity: false,
        has_keep: true,
        runs_to_completion: false,
        oversight: None,
        role_request: None,
    }
}

fn numbers(name: &str) -> (u8, u8) {
    let (generation, n) = name.split_once('.').expect("`report` names the pods");
    (generation.parse().expect("a number"), n.parse().expect("a number"))
}

fn timestamp(generation: usize) -> Option<Arc<str>> {
    (generation > 0).then(|| generation.to_string().into())
}

fn workload(reference: &Owner, env: &Environment) -> Workload {
    let restarts = &env.deployment.restarts;
    Workload {
        reference: reference.clone(),
        version: restarts.len().to_string().into(),
        restarted_at: timestamp(restarts.len()),
        restart_time: restarts.last().map(|at| Timestamp(super::EPOCH + at)),
        obstacle: None,
        template: restarts.len() as u64,
        operator: None,
        is_ordered: false,
        min_ready: Duration::ZERO,
        status: Status {
            is_current: true,
            has_completed: true,
            old_pods: u64::from(env.deployment.generation(env.now) < restarts.len()),
            ..Status::default()
        },
    }
}

struct Api(Controller);

impl Api {
    async fn reach(&self) -> Result<(), Obstacle> {
        sleep(TRAVEL).await;
        let is_cut = self.0.env.lock().net.is_cut(Endpoint::Node(self.0.ip), Endpoint::Api);
        if is_cut { Err(Obstacle::ApiServer("the API server cannot be reached".into())) } else { Ok(()) }
    }
}

#[async_trait]
impl Workloads for Api {
    async fn origin(&self, pod: &PodRef) -> Result<Option<(Pod, Origin)>, Problem> {
        self.reach().await.map_err(|obstacle| obstacle.problem())?;
        let name: Arc<str> = "web".into();
        let owner = Owner { namespace: pod.namespace.clone(), kind: OwnerKind::Deployment, uid: name.clone(), name };
        let restarted_at = timestamp(numbers(&pod.name).0.into());

        // No client undoes a restart here, so the pod's age does not matter.
        let origin = Origin {
            owner: Ok(owner),
            restarted_at,
            created: Timestamp(u64::MAX),
            ..Origin::blocked(Obstacle::NoOwner)
        };
        Ok(Some((self::pod(&pod.name), origin)))
    }

    async fn read(&self, owner: &Owner) -> Result<Workload, Obstacle> {
        self.reach().await?;
        Ok(workload(owner, &self.0.env.lock()))
    }

    async fn restart(&self, read: &Workload, _now: Timestamp) -> Result<Option<Workload>, Obstacle> {
        self.reach().await?;

        let mut env = self.0.env.lock();
        let (now, restarts) = (env.now, env.deployment.restarts.len());
        if *read.version != restarts.to_string() {
            return Ok(None);
        }
        if !env.deployment.has_changed_since(restarts, now) {
            env.deployment.problems.push(format!("controller {} restarts without a cause at {now} ms", self.0.n));
        }

        env.deployment.restarts.push(now);
        env.cover("a workload is restarted");
        Ok(Some(workload(&read.reference, &env)))
    }
}

#[async_trait]
impl PodFeed for Api {
    fn events(&self) -> BoxStream<'static, PodEvent> {
        stream::pending().boxed()
    }

    async fn read(&self, _namespace: &str, name: &str) -> Result<Option<Pod>, ReadError> {
        self.reach().await.map_err(|obstacle| ReadError(obstacle.problem().to_string()))?;
        Ok(Some(pod(name)))
    }
}

impl EventRecorder for Api {
    fn announce(&self, _pod: &PodRef, _what: Announcement) {}
}
