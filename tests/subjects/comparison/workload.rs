//! A pod, and the object that creates it.

use serde_json::{Value, json};

use super::profile::Login;
use crate::injection::PREFIX;

/// A StatefulSet's pod starts slowly, so the other pod can become unready during a rollout.
pub(super) const STARTUP_SECONDS: u64 = 20;

pub(super) const STAY: &str = "trap exit TERM; sleep 3600 & wait";
pub(super) const PASSWORD: &str = "vault:secret/shop/default#password";
pub(super) const USER: &str = "vault:database/creds/app#username";
pub(super) const RELOAD: &str = "http://127.0.0.1:9090/-/reload";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Pod,
    Job,
    Deployment,
    DaemonSet,
    /// This and the next two are StatefulSets.
    OrderedReady,
    Parallel,
    OnDelete,
}

impl Kind {
    pub(super) fn is_stateful_set(self) -> bool {
        matches!(self, Self::OrderedReady | Self::Parallel | Self::OnDelete)
    }
}

pub(super) struct Workload {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) login: Login,
    pub(super) pod: Value,
    /// Each release must run it, unless it refuses it. A random workload may have an error.
    pub(super) is_valid: bool,
}

impl Workload {
    /// Its pod has no container and no label of ours yet.
    pub(super) fn new(name: String, kind: Kind, login: Login) -> Self {
        let spec = json!({"terminationGracePeriodSeconds": 5, "initContainers": [], "containers": [], "volumes": []});
        let metadata = json!({"name": name, "labels": {"app": name}});
        let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec});

        if kind == Kind::Job {
            pod["spec"]["restartPolicy"] = json!("Never");
        }
        Self { name, kind, login, pod, is_valid: false }
    }

    pub(super) fn option(&self, name: &str) -> Option<&str> {
        self.pod["metadata"]["annotations"][format!("{PREFIX}{name}")].as_str()
    }

    pub(super) fn annotate(&mut self, name: &str, value: &str) {
        self.pod["metadata"]["annotations"][format!("{PREFIX}{name}")] = json!(value);
    }

    pub(super) fn set_label(&mut self, value: &str) {
        self.pod["metadata"]["labels"][format!("{PREFIX}{}", self.login.label())] = json!(value);
    }

    pub(super) fn add_application(&mut self, mut container: Value) {
        if self.kind.is_stateful_set() {
            container["readinessProbe"] =
                json!({"exec": {"command": ["true"]}, "initialDelaySeconds": STARTUP_SECONDS, "timeoutSeconds": 10});
        }
        push(&mut self.pod["spec"]["containers"], container);
    }

    pub(super) fn object(&self) -> Value {
        let template = json!({"metadata": self.pod["metadata"], "spec": self.pod["spec"]});
        let (version, kind, mut spec) = match self.kind {
            Kind::Pod => return self.pod.clone(),
            // The number of retries would depend on timing.
            Kind::Job => ("batch/v1", "Job", json!({"backoffLimit": 0})),
            Kind::Deployment => ("apps/v1", "Deployment", json!({})),
            Kind::DaemonSet => ("apps/v1", "DaemonSet", json!({})),
            Kind::OrderedReady => ("apps/v1", "StatefulSet", json!({"replicas": 2})),
            Kind::Parallel => ("apps/v1", "StatefulSet", json!({"replicas": 2, "podManagementPolicy": "Parallel"})),
            Kind::OnDelete => ("apps/v1", "StatefulSet", json!({"updateStrategy": {"type": "OnDelete"}})),
        };

        spec["template"] = template;
        if self.kind != Kind::Job {
            spec["selector"] = json!({"matchLabels": {"app": self.name}});
        }

        // The pods of a workload that had its fault before the upgrade must go on. This does not reach them.
        let metadata = json!({"name": self.name, "annotations": {format!("{PREFIX}unresolved-references"): "ignore"}});
        json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})
    }
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub(super) fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    items(&pod["spec"]["initContainers"]).chain(items(&pod["spec"]["containers"]))
}

pub(super) fn push(list: &mut Value, item: Value) {
    list.as_array_mut().expect("each list is created empty").push(item);
}
