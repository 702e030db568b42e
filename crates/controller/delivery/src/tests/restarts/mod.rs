//! Restarts, against a model of Kubernetes, in simulated time.
//!
//! `application.rs` has the properties. `scenarios.rs` searches for a violation, and `scripts/seeded-restart-bugs` checks
//! that it finds each bug of `seeded-bugs.txt`.

mod api;
mod application;
mod examples;
mod kubernetes;
mod reports;
mod scenarios;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use wire::report::{Failure, Report};

use self::api::Api;
use self::application::{Application, Change, Spec};
use super::env::TestEnv;
use super::fixtures::token_of;
use crate::Ports;
use crate::clock::Clock as _;
use crate::reports::{Reports, Restarts};
use domain::pod::Pod;
use domain::restart::RestartLimits;

/// Pods report more often than `keep` does, which gives a loop more chances.
const STEP: u64 = 10;

struct Rig {
    env: TestEnv,
    reports: Reports,
    api: Arc<Api>,
    limits: RestartLimits,
    /// What each outdated pod also reports.
    failure: Option<Failure>,
}

impl Rig {
    async fn new(specs: impl IntoIterator<Item = (&'static str, Spec)>) -> Self {
        Self::with_limits(specs, RestartLimits::default()).await
    }

    /// A leader that has led for 30 s, and so knows which places are taken.
    async fn with_limits(specs: impl IntoIterator<Item = (&'static str, Spec)>, limits: RestartLimits) -> Self {
        let env = TestEnv::new();
        let applications = specs.into_iter().map(|(namespace, spec)| (namespace, Application::new(spec))).collect();
        let api = Arc::new(Api { applications: Mutex::new(applications), reads: Mutex::new(0), clock: env.clone() });
        let rig = Self { env, reports: Reports::default(), api, limits, failure: None };
        rig.lead();
        rig.env.advance(30).await;
        rig
    }

    fn lead(&self) {
        let reports = self.reports.clone();
        let ports = Ports { feed: self.api.clone(), recorder: self.api.clone(), ..self.env.ports() };
        let leadership = self.env.leadership();
        let restarts = Restarts { workloads: self.api.clone(), limits: self.limits };
        tokio::spawn(async move { reports.run(ports, leadership, Some(restarts)).await });
    }

    async fn replace_leader(&mut self) {
        self.env.ended.cancel();
        self.env = self.env.next_leader();
        self.reports = Reports::default();
        self.lead();
        self.each(Application::leader_changed);
        self.env.advance(1).await;
    }

    fn each(&self, mut action: impl FnMut(&mut Application)) {
        self.api.applications.lock().iter_mut().for_each(|(_, application)| action(application));
    }

    fn change_secret(&self, is_wrong: bool) {
        self.each(|application| application.change_secret(Change { at: self.env.now(), is_wrong }));
    }

    fn due_reports(&self) -> Vec<(Pod, Report)> {
        let mut all = Vec::new();
        for (index, (namespace, application)) in self.api.applications.lock().iter().enumerate() {
            for pod in application.reporting_pods() {
                let left = application.expiry(pod).unwrap().since(self.env.now());
                let replaced_expires_in = Some(left.as_secs().try_into().unwrap());
                let report = Report { outdated: true, failure: self.failure, replaced_expires_in, ..Report::default() };
                all.push((api::pod(namespace, index, pod.number), report));
            }
        }

        all
    }

    async fn run_for(&self, seconds: u64) {
        for _ in 0..seconds / STEP {
            for (pod, report) in self.due_reports() {
                let answer = self.reports.receive(&token_of(&pod), pod.ips[0], report, deadline()).await;
                if answer.is_ok_and(|answer| answer.restarts_in_place) {
                    let (index, number) = api::numbers(&pod.reference.name).unwrap();
                    self.api.with(index, |application| application.restart_in_place(number, self.env.now()));
                }
            }
            self.env.advance(STEP / 2).await;
            self.each(|application| application.tick(self.env.now()));
            self.env.advance(STEP / 2).await;
        }
    }

    /// No pod would notice a change that is more frequent than its reports.
    async fn keep_changing(&self, seconds: u64) {
        for _ in 0..seconds / STEP {
            self.change_secret(false);
            self.run_for(STEP).await;
        }
    }

    fn violation(&self) -> Option<String> {
        self.api.applications.lock().iter().find_map(|(_, application)| application.violations.first().cloned())
    }
}

/// Of a report that arrives now.
fn deadline() -> Instant {
    Instant::now() + Duration::from_secs(10)
}
