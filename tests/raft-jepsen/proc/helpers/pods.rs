//! Creates pods one after another, each with a simulated init container that waits for a push.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, Client};
use parking_lot::Mutex;
use support::simulated_init_container::{Push, Reaction, Receiver};
use testbed::fake_pods::{self, FakePod, simulated_ip};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// Between two pods. Gaps in the service are measured with this precision.
const EVERY: Duration = Duration::from_millis(150);
/// How long a receiver stays after its push, to record a second one.
const LINGER: Duration = Duration::from_secs(4);
/// Between two attempts at the API server.
const AGAIN: Duration = Duration::from_millis(200);
/// Between two checks for a push.
const LOOK: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Accepts one push and refuses all others.
    Rust,
    /// Answers each push with 200 and names no attempt, like the Go version.
    Go,
    /// Accepts all pushes and names each attempt, so that it hides no error of the senders.
    Promiscuous,
    /// Like `Rust`, but answers 503 to the first push.
    Refusing,
}

/// The first address of pods created after all faults, above all earlier ones.
const CALM: u16 = 50_000;
const CALM_PODS: u16 = 24;

/// An init container that has been served, and all its pushes.
pub(crate) struct Instance {
    pub(crate) kind: Kind,
    pub(crate) name: String,
    pub(crate) uid: String,
    pub(crate) pushes: Vec<Push>,
}

/// The state of all pods, shared with the fault injection.
#[derive(Clone, Default)]
pub(crate) struct Served {
    latest_start: Arc<Mutex<Option<Instant>>>,
    waiting: Arc<Mutex<BTreeMap<String, String>>>,
}

impl Served {
    /// The latest start among the init containers that got a push.
    pub(crate) fn latest_start(&self) -> Option<Instant> {
        *self.latest_start.lock()
    }

    fn pushed_to(&self, start: Instant) {
        let mut latest = self.latest_start.lock();
        *latest = (*latest).max(Some(start));
    }

    /// Pods that are not finished, and what each waits for.
    pub(crate) fn waiting(&self) -> String {
        let waiting = self.waiting.lock();
        waiting.iter().map(|(pod, step)| format!("{pod}: {step}\n")).collect()
    }

    fn step(&self, pod: &str, step: &str) {
        self.waiting.lock().insert(pod.to_owned(), step.to_owned());
    }

    /// Retries, because the control plane crashes now and then.
    async fn retried<T, Fut: Future<Output = Result<T>>>(
        &self,
        pod: &str,
        step: &str,
        mut act: impl FnMut() -> Fut,
    ) -> T {
        self.step(pod, step);
        loop {
            match act().await {
                Ok(done) => return done,
                Err(error) => self.step(pod, &format!("{step}: {error:#}")),
            }
            sleep(AGAIN).await;
        }
    }
}

pub(crate) struct Pods {
    client: Client,
    namespace: &'static str,
    served: Served,
}

impl Pods {
    pub(crate) fn new(client: Client, namespace: &'static str) -> (Served, Self) {
        let served = Served::default();
        (served.clone(), Self { client, namespace, served })
    }

    /// Creates pods until `stop`, then waits until all are served.
    pub(crate) async fn run(self, stop: watch::Receiver<bool>) -> Result<Vec<Instance>> {
        let mut waiting = FuturesUnordered::new();
        let mut done = Vec::new();
        let mut next = Instant::now();
        for index in 0_u16.. {
            while Instant::now() < next {
                tokio::select! {
                    () = sleep(next.saturating_duration_since(Instant::now())) => {}
                    Some(instance) = waiting.next() => done.push(instance?),
                }
            }

            if *stop.borrow() {
                break;
            }

            next = Instant::now() + EVERY;
            let kind = [Kind::Rust, Kind::Promiscuous, Kind::Go][usize::from(index % 3)];
            waiting.push(self.one(index, kind));
        }

        while let Some(instance) = waiting.next().await {
            done.push(instance?);
        }

        Ok(done)
    }

    /// Pods created after all faults: half refuse their first push, half accept any number.
    pub(crate) async fn calm(client: Client, namespace: &'static str) -> Result<Vec<Instance>> {
        let (_, pods) = Self::new(client, namespace);
        let kind = |index: u16| if index.is_multiple_of(2) { Kind::Refusing } else { Kind::Promiscuous };
        let all = (0..CALM_PODS).map(|index| pods.one(CALM + index, kind(index)));
        futures::future::try_join_all(all).await
    }

    /// A crashed API server may have created the pod without answering.
    async fn create(&self, pod: &FakePod) -> Result<Pod> {
        let pods: Api<Pod> = Api::namespaced(self.client.clone(), self.namespace);
        match pods.get_opt(&pod.name).await? {
            Some(created) => Ok(created),
            None => fake_pods::create_pending(&self.client, pod).await,
        }
    }

    async fn one(&self, index: u16, kind: Kind) -> Result<Instance> {
        let script: &[Reaction] = match kind {
            Kind::Rust => &[Reaction::Accepts, Reaction::Answers(410, "", "")],
            Kind::Refusing => &[Reaction::Answers(503, "", ""), Reaction::Accepts, Reaction::Answers(410, "", "")],
            Kind::Go => &[Reaction::Answers(200, "", "")],
            Kind::Promiscuous => &[Reaction::Accepts],
        };

        let (name, ip) = (format!("pod-{index}"), simulated_ip(index + 1));
        let receiver = Receiver::start(ip, script).await?;
        let pod = FakePod::asking_for(self.namespace, &name, self.namespace);
        let served = &self.served;
        let created = served.retried(&name, "to be created", || self.create(&pod)).await;
        let uid = created.metadata.uid.unwrap_or_default();
        let id = format!("containerd://{index:064}");
        let start = Instant::now();

        served.retried(&name, "to run", || fake_pods::set_init_running(&self.client, &pod, ip, &id, 0)).await;
        served.step(&name, "a push");

        let takes = usize::from(kind == Kind::Refusing);
        while receiver.pushes().len() <= takes {
            sleep(LOOK).await;
        }

        served.pushed_to(start);
        sleep(LINGER).await;

        let pushes = receiver.pushes();
        let attempt = pushes.get(takes).map_or_default(Push::attempt);
        let message = if kind == Kind::Go { String::new() } else { format!("attempt={attempt}") };
        let exit = || fake_pods::set_init_terminated(&self.client, &pod, &id, 0, &message);
        served.retried(&name, "to exit", exit).await;
        served.retried(&name, "its application", || fake_pods::set_running(&self.client, &pod, ip, &id)).await;
        served.retried(&name, "to be deleted", || fake_pods::delete(&self.client, &pod)).await;
        served.waiting.lock().remove(&name);
        Ok(Instance { kind, name, uid, pushes: receiver.pushes() })
    }
}
