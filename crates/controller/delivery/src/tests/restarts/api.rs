//! The API server, as the leader sees it. A pod is named APPLICATION.NUMBER, and a workload by its index.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::stream::{self, BoxStream, StreamExt as _};
use parking_lot::Mutex;

use super::application::{Application, Fault};
use super::kubernetes::{Kind, PodState, Template};
use crate::clock::Clock as _;
use crate::ports::{EventRecorder, PodEvent, PodFeed, ReadError, Workloads};
use crate::tests::env::TestEnv;
use crate::tests::fixtures;
use domain::announcement::Announcement;
use domain::ids::{PodRef, Timestamp};
use domain::pod::Pod;
use domain::problem::Problem;
use domain::restart::{LastStart, Obstacle, Origin, Owner, OwnerKind, Workload};

/// The time limit of a request.
const HANG: Duration = Duration::from_secs(10);

pub(super) struct Api {
    /// Each with its namespace.
    pub(super) applications: Mutex<Vec<(&'static str, Application)>>,
    pub(super) reads: Mutex<usize>,
    pub(super) clock: TestEnv,
}

pub(super) fn pod(namespace: &str, application: usize, number: usize) -> Pod {
    let address = format!("10.{}.{}.{}", application / 256, application % 256, number % 256);
    let mut pod = fixtures::pod(&format!("{application}.{number}"), &address);
    pod.reference.namespace = namespace.into();
    pod
}

pub(super) fn numbers(pod: &str) -> Option<(usize, usize)> {
    let (application, number) = pod.split_once('.')?;
    Some((application.parse().unwrap(), number.parse().unwrap()))
}

fn timestamp(template: Template) -> Option<Arc<str>> {
    template.restarted_at.map(|at| at.0.to_string().into())
}

fn workload(reference: &Owner, application: &Application) -> Workload {
    let template = application.workload.template;
    let mut hasher = DefaultHasher::new();
    template.hash(&mut hasher);

    Workload {
        reference: reference.clone(),
        version: hasher.finish().to_string().into(),
        template: hasher.finish(),
        restarted_at: timestamp(template),
        restart_time: template.restarted_at,
        obstacle: application.obstacle.clone(),
        operator: (application.spec.fault == Some(Fault::Reverts)).then(|| "Database main".into()),
        is_ordered: application.spec.kind == Kind::OrderedReady,
        min_ready: Duration::ZERO,
        status: application.workload.status(),
    }
}

impl Api {
    pub(super) fn with<T>(&self, index: usize, action: impl FnOnce(&mut Application) -> T) -> T {
        action(&mut self.applications.lock()[index].1)
    }
}

#[async_trait]
impl Workloads for Api {
    async fn origin(&self, pod: &PodRef) -> Result<Option<(Pod, Origin)>, Problem> {
        *self.reads.lock() += 1;
        let (index, number) = numbers(&pod.name).unwrap();
        Ok(self.with(index, |application| {
            let found = application.workload.pods.iter().find(|other| other.number == number)?;
            let kind =
                if application.spec.kind == Kind::Deployment { OwnerKind::Deployment } else { OwnerKind::StatefulSet };
            let name: Arc<str> = index.to_string().into();
            let start_time = Duration::from_secs(application.spec.start_seconds);
            let start = LastStart {
                at: found.started,
                unready_since: found.started,
                restarts: found.restarts,
                allowed: start_time,
            };

            let origin = Origin {
                owner: Ok(Owner { namespace: pod.namespace.clone(), kind, uid: name.clone(), name }),
                restarted_at: timestamp(found.template),
                created: found.created,
                is_ready: found.state == PodState::Ready,
                start_time: (found.state == PodState::Ready).then_some(start_time),
                in_place: application.spec.in_place.then_some(start),
            };
            Some((self::pod(&pod.namespace, index, number), origin))
        }))
    }

    async fn read(&self, owner: &Owner) -> Result<Workload, Obstacle> {
        *self.reads.lock() += 1;
        let (namespace, application) = &self.applications.lock()[owner.name.parse::<usize>().unwrap()];
        if *owner.namespace == **namespace { Ok(workload(owner, application)) } else { Err(Obstacle::OwnerGone) }
    }

    async fn restart(&self, read: &Workload, now: Timestamp) -> Result<Option<Workload>, Obstacle> {
        let index = read.reference.name.parse().unwrap();
        self.with(index, |application| application.count_patch(now));

        match self.with(index, |application| application.spec.fault) {
            Some(Fault::Refuses) => return Err(Obstacle::ApiServer("a policy refuses it".into())),
            Some(Fault::Hangs) => {
                tokio::time::sleep(HANG).await;
                return Err(Obstacle::ApiServer("no answer".into()));
            }
            _ => {}
        }

        self.with(index, |application| {
            if workload(&read.reference, application).version != read.version {
                return Ok(None);
            }
            application.restart(now);
            Ok(Some(workload(&read.reference, application)))
        })
    }
}

#[async_trait]
impl PodFeed for Api {
    fn events(&self) -> BoxStream<'static, PodEvent> {
        stream::pending().boxed()
    }

    async fn read(&self, namespace: &str, name: &str) -> Result<Option<Pod>, ReadError> {
        let (index, number) = numbers(name).unwrap();
        let exists = self.with(index, |application| application.workload.pods.iter().any(|pod| pod.number == number));
        Ok(exists.then(|| pod(namespace, index, number)))
    }
}

impl EventRecorder for Api {
    fn announce(&self, object: &PodRef, what: Announcement) {
        self.clock.announce(object, what.clone());
        if let Some((index, number)) = numbers(&object.name) {
            self.with(index, |application| application.announce(number, what, self.clock.now()));
        }
    }
}
