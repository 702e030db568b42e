//! Sends the requests of the steps that [`Scheduler`] starts.

use parking_lot::Mutex;

use crate::context::Ports;
use crate::ports::Workloads;
use domain::announcement::Announcement;
use domain::ids::{PodRef, Term};
use domain::report::Table;
use domain::restart::{Obstacle, Owner, Request, Scheduler, Status, Step};
use util::log_limit::LogLimit;

pub(super) struct Restarter<'a> {
    pub(super) ports: &'a Ports,
    pub(super) term: Term,
    pub(super) workloads: &'a dyn Workloads,
    pub(super) table: &'a Mutex<Table>,
    pub(super) scheduler: &'a Mutex<Scheduler>,
    pub(super) log_limit: LogLimit,
}

impl Restarter<'_> {
    pub(super) async fn run(&self, step: Step) {
        let owner = match step {
            Step::Read(owner) => {
                let _in_the_scheduler = self.read(&owner).await;
                owner
            }
            Step::Restart(request) => {
                if let Err(obstacle) = self.restart(&request).await {
                    self.log_failure(&request, &obstacle);
                    self.scheduler.lock().on_failed(&request.owner, Some(obstacle), self.ports.clock.now());
                }
                request.owner
            }
        };
        self.scheduler.lock().on_step_ended(&owner);
    }

    async fn read(&self, owner: &Owner) -> Result<(), Obstacle> {
        let result = self.workloads.read(owner).await;
        self.scheduler.lock().on_read(owner, result.clone(), self.ports.clock.now());
        result.map(drop)
    }

    async fn restart(&self, request: &Request) -> Result<(), Obstacle> {
        let Ports { clock, issuer, ledger, .. } = self.ports;
        let vault_error = issuer.probe().await.err();
        self.scheduler.lock().on_vault_answered(vault_error.clone(), clock.now());

        if let Some(cause) = vault_error {
            self.log_failure(request, &Obstacle::VaultUnavailable(cause));
            return Ok(());
        }

        let is_fresh = self.scheduler.lock().is_fresh(request, clock.now());
        if !is_fresh {
            self.read(&request.owner).await?;

            // After the workload, because a rollout that has just ended may have replaced the pod.
            let found = self.workloads.origin(&request.pod).await.map_err(Obstacle::ApiServer)?;
            self.table.lock().refresh(&request.pod.uid, found.map(|(_, origin)| origin));
        }

        let current = self.table.lock().request(&request.pod.uid);
        let Some(request) = current.filter(|current| current.owner == request.owner) else { return Ok(()) };
        let now = clock.now();
        let Some(workload) = self.scheduler.lock().due_workload(&request, now).cloned() else { return Ok(()) };

        // FENCING: only a leader with a valid lease may restart a workload.
        if !ledger.holds_lease(self.term) {
            self.scheduler.lock().on_failed(&request.owner, None, now);
            return Ok(());
        }

        match self.workloads.restart(&workload, now).await? {
            Some(restarted) => {
                self.scheduler.lock().on_restarted(restarted, now);
                self.announce(&request, workload.status);
            }
            None => self.scheduler.lock().on_failed(&request.owner, None, now),
        }

        Ok(())
    }

    /// Also on the workload, because the pod is about to be deleted.
    fn announce(&self, request: &Request, status: Status) {
        let Request { pod, owner, .. } = request;
        tracing::info!(%pod, workload = %owner, "restarted a workload with outdated secrets");

        let left = request.expires.map(|expires| expires.since(self.ports.clock.now()));
        let workload =
            PodRef { namespace: owner.namespace.clone(), name: owner.name.clone(), uid: (*owner.uid).into() };
        for object in [pod, &workload] {
            self.ports.recorder.announce(object, Announcement::Restarted(owner.clone(), left));
            // Only a warning, because a PodDisruptionBudget may already prevent it.
            if status.may_evict_whole_version {
                self.ports.recorder.announce(object, Announcement::RestartMayDropRequests(owner.clone()));
            }
        }

        self.ports.metrics.restart_tried("restarted");
    }

    fn log_failure(&self, request: &Request, obstacle: &Obstacle) {
        self.ports.metrics.restart_tried("failed");
        if let Some(omitted) = self.log_limit.admit("restart") {
            tracing::warn!(pod = %request.pod, omitted, "cannot restart the workload of a pod: {}", obstacle.problem());
        }
    }
}
