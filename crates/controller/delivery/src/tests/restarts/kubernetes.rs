//! What the controller manager does with the pods of one workload. `tests/fixtures/rollouts.tsv` binds it to the real one.

use domain::ids::Timestamp;
use domain::restart::Status;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Kind {
    /// With `maxSurge` 1 and `maxUnavailable` 0.
    #[default]
    Deployment,
    OrderedReady,
    Parallel,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Template {
    pub(super) release: usize,
    /// Its pods never become ready.
    pub(super) is_broken: bool,
    pub(super) restarted_at: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PodState {
    Starting,
    Ready,
    /// It was ready before.
    Unready,
}

#[derive(Clone, Debug)]
pub(super) struct Pod {
    /// Stands for its UID.
    pub(super) number: usize,
    pub(super) ordinal: usize,
    pub(super) template: Template,
    pub(super) created: Timestamp,
    /// Its containers have the values of this time.
    pub(super) started: Timestamp,
    pub(super) restarts: u32,
    pub(super) state: PodState,
}

#[derive(Default)]
pub(super) struct Workload {
    pub(super) kind: Kind,
    pub(super) replicas: usize,
    pub(super) template: Template,
    /// The template before the last change.
    pub(super) previous: Option<Template>,
    /// The oldest first.
    pub(super) pods: Vec<Pod>,
    /// When the template was last changed, or an old pod replaced.
    pub(super) progressed: Timestamp,
    /// The last template whose pods were all available.
    completed: Template,
    created_pods: usize,
}

impl Workload {
    pub(super) fn new(kind: Kind, replicas: usize) -> Self {
        Self { kind, replicas, ..Self::default() }
    }

    pub(super) fn set_template(&mut self, template: Template, now: Timestamp) {
        self.previous = Some(self.template);
        self.template = template;
        self.progressed = now;
    }

    /// `kubectl rollout undo`.
    pub(super) fn undo(&mut self, now: Timestamp) {
        if let Some(previous) = self.previous {
            self.set_template(previous, now);
        }
    }

    pub(super) fn delete_oldest_pod(&mut self, now: Timestamp) {
        if self.pods.is_empty() {
            return;
        }

        let deleted = self.pods.remove(0);
        // Its ReplicaSet replaces it, also if that is an old one.
        if self.kind == Kind::Deployment {
            self.create(0, deleted.template, now);
        }
    }

    pub(super) fn status(&self) -> Status {
        let new_pods = self.count(|pod| pod.template == self.template);
        Status {
            is_current: true,
            wanted: self.replicas as u64,
            old_pods: (self.pods.len() - new_pods) as u64,
            new_pods: new_pods as u64,
            available: self.count(is_ready) as u64,
            has_completed: self.completed == self.template,
            is_past_deadline: false,
            ..Status::default()
        }
    }

    /// Creates and deletes pods until it has to wait.
    pub(super) fn reconcile(&mut self, now: Timestamp) {
        while if self.kind == Kind::Deployment { self.step_deployment(now) } else { self.step_stateful_set(now) } {}
        if self.pods.len() == self.replicas && self.pods.iter().all(|pod| is_ready(pod) && !self.is_old(pod)) {
            self.completed = self.template;
        }
    }

    /// Returns whether it has changed a pod.
    fn step_deployment(&mut self, now: Timestamp) -> bool {
        let new_pods = self.count(|pod| !self.is_old(pod));
        if new_pods < self.replicas && self.pods.len() <= self.replicas {
            self.create(0, self.template, now);
            return true;
        }
        if new_pods > self.replicas {
            return self.delete_last(|this, pod| !this.is_old(pod), now);
        }

        let new_unready = self.count(|pod| !self.is_old(pod) && !is_ready(pod));
        if self.pods.len() <= self.replicas + new_unready {
            return false;
        }
        if self.delete_last(|this, pod| this.is_old(pod) && !is_ready(pod), now) {
            return true;
        }

        self.count(is_ready) > self.replicas && self.delete_last(Self::is_old, now)
    }

    fn step_stateful_set(&mut self, now: Timestamp) -> bool {
        for ordinal in 0..self.replicas {
            let Some(pod) = self.pods.iter().find(|pod| pod.ordinal == ordinal) else {
                self.create(ordinal, self.template, now);
                return true;
            };
            if self.kind == Kind::OrderedReady && !is_ready(pod) {
                return false;
            }
        }

        if self.delete_last(|this, pod| pod.ordinal >= this.replicas, now) {
            return true;
        }
        if self.delete_last(|this, pod| this.is_old(pod) && !is_ready(pod), now) {
            return true;
        }

        let highest = self.pods.iter().filter(|pod| self.is_old(pod)).map(|pod| pod.ordinal).max();
        self.pods.iter().all(is_ready) && self.delete_last(|_, pod| Some(pod.ordinal) == highest, now)
    }

    fn create(&mut self, ordinal: usize, template: Template, now: Timestamp) {
        self.pods.push(Pod {
            number: self.created_pods,
            ordinal,
            template,
            created: now,
            started: now,
            restarts: 0,
            state: PodState::Starting,
        });
        self.created_pods += 1;
    }

    fn delete_last(&mut self, matches: impl Fn(&Self, &Pod) -> bool, now: Timestamp) -> bool {
        let Some(index) = self.pods.iter().rposition(|pod| matches(self, pod)) else { return false };
        let deleted = self.pods.remove(index);
        if self.is_old(&deleted) {
            self.progressed = now;
        }
        true
    }

    fn is_old(&self, pod: &Pod) -> bool {
        pod.template != self.template
    }

    fn count(&self, matches: impl Fn(&Pod) -> bool) -> usize {
        self.pods.iter().filter(|pod| matches(pod)).count()
    }
}

fn is_ready(pod: &Pod) -> bool {
    pod.state == PodState::Ready
}

#[test]
fn model_gives_the_rows_of_the_real_controllers() {
    let table = include_str!("../../../../../../tests/fixtures/rollouts.tsv");
    let now = Timestamp(0);
    let mut workload = Workload::default();
    for (number, row) in table.lines().enumerate().filter(|(_, row)| !row.starts_with('#')) {
        let columns: Vec<&str> = row.split('\t').collect();
        let mut change =
            |from, to| workload.pods.iter_mut().filter(|pod| pod.state == from).for_each(|pod| pod.state = to);
        match columns[..2] {
            ["Deployment", "create"] => workload = Workload::new(Kind::Deployment, 2),
            ["OrderedReady", "create"] => workload = Workload::new(Kind::OrderedReady, 2),
            ["Parallel", "create"] => workload = Workload::new(Kind::Parallel, 2),
            [_, "start"] => change(PodState::Starting, PodState::Ready),
            [_, "fail"] => change(PodState::Ready, PodState::Unready),
            [_, "release"] => workload.set_template(Template { release: number, ..workload.template }, now),
            [_, "undo"] => workload.undo(now),
            [_, "delete"] => workload.delete_oldest_pod(now),
            _ => panic!("{row}"),
        }

        workload.reconcile(now);
        let status = workload.status();
        let rollout = if status.is_rolling_out(workload.kind == Kind::OrderedReady) { "under way" } else { "none" };
        let found = format!("{}\t{}\t{}\t{rollout}", status.old_pods, status.new_pods, status.available);
        assert_eq!(found, columns[2..].join("\t"), "line {}", number + 1);
    }
}
