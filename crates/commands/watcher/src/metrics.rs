//! The metrics of the watcher.
//!
//! Must never happen: a name that the controller has too, or a label with a key or the name of a secret.

use metric_catalogue::{Description, Label, Registrar, Section, Values, metric, raise, whole};
use parking_lot::Mutex;
use prometheus::{Encoder as _, IntCounterVec, IntGauge, IntGaugeVec, Registry, TextEncoder};

use crate::{Name, Outcome, Snapshot, Workload};

const NAMESPACE: Label = Label { name: "namespace", values: Values::Open("the namespace of the workload") };
const KIND: Label =
    Label { name: "kind", values: Values::Open("such as `Deployment`, or `Pod` for a pod without an owner") };
const WORKLOAD: Label = Label { name: "workload", values: Values::Open("its name") };
const STATE: Label =
    Label { name: "state", values: Values::Open("one of [the states of `secrets`](find-old-secrets.md)") };

const MOUNT: Label =
    Label { name: "mount", values: Values::Open("the first segment of the path, with its Vault namespace") };
const WATCHED_NAMESPACE: Label =
    Label { name: "watched_namespace", values: Values::Open("a name in `watcher.namespaces`") };

const SERVER: Label = Label {
    name: "server",
    values: Values::Known(&[
        ("cluster", "the API server has shown the pods of each of its namespaces"),
        ("vault", "Vault has accepted the watcher's token"),
    ]),
};

const RESULT: Label = Label {
    name: "result",
    values: Values::Known(&[
        ("patched", "the pod has got the annotation"),
        ("repeated", "it has got the same value again, because another client had changed it"),
        ("refused", "the patch has failed, or no admission policy limits the watcher"),
        ("skipped", "the selector excludes the pod, or it is gone"),
    ]),
};

pub struct WatcherMetrics {
    registry: Registry,
    described: Vec<Description>,
    pods: IntGaugeVec,
    expiry: IntGaugeVec,
    runs_to_completion: IntGaugeVec,
    certificate_expiry: IntGaugeVec,
    other_version_pods: IntGaugeVec,
    denied_pods: IntGaugeVec,
    namespace_visible: IntGaugeVec,
    last_success: IntGaugeVec,
    vault_delay: IntGauge,
    unchecked_pods: IntGauge,
    refreshes: IntCounterVec,
    /// Each scrape replaces all series of workloads.
    encoding: Mutex<()>,
}

impl WatcherMetrics {
    /// # Errors
    /// Two metrics have the same name, which is a bug.
    pub fn new() -> prometheus::Result<Self> {
        let mut metrics = Registrar::default();
        metrics.begin(Section::Watcher);

        let help = "Pods by the worst state of their secrets. A state without a pod has no series.";
        let pods = metrics.gauges(metric("workload_pods", help).by(&[NAMESPACE, KIND, WORKLOAD, STATE]))?;

        let help =
            "The earliest expiry of a credential in the workload's pods that nothing will renew, as a Unix time.";
        let expiry =
            metrics.gauges(metric("workload_expiry_timestamp_seconds", help).by(&[NAMESPACE, KIND, WORKLOAD]))?;

        let help = "1 if that expiry is only in pods that are meant to end, because their restartPolicy is not Always.";
        let runs_to_completion =
            metrics.gauges(metric("workload_runs_to_completion", help).by(&[NAMESPACE, KIND, WORKLOAD]))?;

        let help =
            "The earliest expiry of a certificate that the workload's pods have read from a KV secret, as a Unix time.";
        let certificate_expiry = metrics
            .gauges(metric("workload_certificate_expiry_timestamp_seconds", help).by(&[NAMESPACE, KIND, WORKLOAD]))?;

        let help = "Outdated pods of which only the version is known. Their values may be the same as Vault's.";
        let other_version_pods =
            metrics.gauges(metric("workload_other_version_pods", help).by(&[NAMESPACE, KIND, WORKLOAD]))?;

        let help = "Pods that have read a secret on a mount for which Vault answers the watcher with 403.";
        let denied_pods =
            metrics.gauges(metric("workload_denied_pods", help).by(&[NAMESPACE, KIND, WORKLOAD, MOUNT]))?;

        let help = "1 if the watcher sees the pods of this namespace, and otherwise 0. A watcher for all namespaces has no series.";
        let namespace_visible = metrics.gauges(metric("watcher_namespace_visible", help).by(&[WATCHED_NAMESPACE]))?;

        let help = "When the watcher has last succeeded with this server, as a Unix time. 0 before the first success.";
        let last_success = metrics.gauges(metric("watcher_last_success_timestamp_seconds", help).by(&[SERVER]))?;

        let help = "How long the most overdue path has waited for its request. It grows if the rate limit makes a round longer.";
        let vault_delay = metrics.gauge(metric("watcher_vault_delay_seconds", help))?;

        let help =
            "Pods whose log cannot be read, or for one of whose paths Vault has given no answer. A 403 is an answer.";
        let unchecked_pods = metrics.gauge(metric("watcher_unchecked_pods", help))?;

        let help = "Tries to set vault-refresh on a pod.";
        let refreshes = metrics.counters(metric("watcher_refreshes_total", help).by(&[RESULT]))?;

        let (registry, described) = metrics.finish();
        Ok(Self {
            registry,
            described,
            pods,
            expiry,
            runs_to_completion,
            certificate_expiry,
            other_version_pods,
            denied_pods,
            namespace_visible,
            last_success,
            vault_delay,
            unchecked_pods,
            refreshes,
            encoding: Mutex::new(()),
        })
    }

    pub fn descriptions(&self) -> &[Description] {
        &self.described
    }

    /// Returns the content of `/metrics`.
    pub fn encode(&self, snapshot: &Snapshot) -> Vec<u8> {
        let _one_at_a_time = self.encoding.lock();
        self.set_workloads(snapshot);

        for (namespace, is_visible) in &snapshot.visible_namespaces {
            self.namespace_visible.with_label_values(&[namespace]).set((*is_visible).into());
        }

        self.last_success.with_label_values(&["cluster"]).set(snapshot.cluster_seen_seconds);
        self.last_success.with_label_values(&["vault"]).set(snapshot.vault_accepted_seconds);
        self.vault_delay.set(whole(snapshot.vault_delay.as_secs()));
        self.unchecked_pods.set(whole(snapshot.unchecked_pods));
        for (outcome, count) in &snapshot.refreshes {
            raise(&self.refreshes.with_label_values(&[result(*outcome)]), *count);
        }

        let mut body = Vec::new();
        if let Err(error) = TextEncoder::new().encode(&self.registry.gather(), &mut body) {
            tracing::error!(%error, "metrics could not be written");
        }
        body
    }

    fn set_workloads(&self, snapshot: &Snapshot) {
        for gauges in [
            &self.pods,
            &self.expiry,
            &self.runs_to_completion,
            &self.certificate_expiry,
            &self.other_version_pods,
            &self.denied_pods,
        ] {
            gauges.reset();
        }

        for (name, workload) in &snapshot.workloads {
            self.set_workload(name, workload);
        }
    }

    fn set_workload(&self, name: &Name, workload: &Workload) {
        let Name { namespace, kind, name } = name;

        for (state, count) in &workload.pods {
            self.pods.with_label_values(&[namespace, kind, name, &state.to_string()]).set((*count).into());
        }
        for (mount, count) in &workload.denied_pods {
            self.denied_pods.with_label_values(&[namespace, kind, name, mount]).set((*count).into());
        }

        let runs_to_completion = workload.expiry_seconds.is_some() && !workload.has_expiry_in_lasting_pod;
        for (gauges, value) in [
            (&self.expiry, workload.expiry_seconds),
            (&self.runs_to_completion, runs_to_completion.then_some(1)),
            (&self.certificate_expiry, workload.certificate_expiry_seconds),
            (&self.other_version_pods, (workload.other_version_pods > 0).then_some(workload.other_version_pods.into())),
        ] {
            if let Some(value) = value {
                gauges.with_label_values(&[namespace, kind, name]).set(value);
            }
        }
    }
}

fn result(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Patched => "patched",
        Outcome::Repeated => "repeated",
        Outcome::Refused => "refused",
        Outcome::Skipped => "skipped",
    }
}
