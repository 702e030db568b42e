//! The metrics of the watcher, which is a process of its own.
//!
//! Must never happen: a name that the controller has too, or a label with a path or a key.

use parking_lot::Mutex;
use prometheus::{Encoder as _, IntCounterVec, IntGauge, IntGaugeVec, Registry, TextEncoder};
use secrets::watch::{Outcome, Snapshot};

use super::catalogue::{Description, Label, Registrar, Section, Values, metric, raise, whole};

const NAMESPACE: Label = Label { name: "namespace", values: Values::Open("the namespace of the workload") };
const KIND: Label =
    Label { name: "kind", values: Values::Open("such as `Deployment`, or `Pod` for a pod without an owner") };
const WORKLOAD: Label = Label { name: "workload", values: Values::Open("its name") };
const STATE: Label =
    Label { name: "state", values: Values::Open("one of [the states of `secrets`](find-old-secrets.md)") };

const SERVER: Label = Label {
    name: "server",
    values: Values::Known(&[
        ("cluster", "the API server has shown the pods of each watched namespace"),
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
        let mut metrics = Registrar::new();
        metrics.begin(Section::Watcher);

        let help = "Pods by the worst state of their secrets. A state without a pod has no series.";
        let pods = metrics.gauges(metric("workload_pods", help).by(&[NAMESPACE, KIND, WORKLOAD, STATE]))?;

        let help =
            "The earliest expiry of a credential in the workload's pods that nothing will renew, as a Unix time.";
        let expiry =
            metrics.gauges(metric("workload_expiry_timestamp_seconds", help).by(&[NAMESPACE, KIND, WORKLOAD]))?;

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
        self.pods.reset();
        self.expiry.reset();

        for (name, workload) in &snapshot.workloads {
            for (state, count) in &workload.pods {
                let labels = [&name.namespace, &name.kind, &name.name, &state.to_string()];
                self.pods.with_label_values(&labels).set((*count).into());
            }

            if let Some(seconds) = workload.expiry_seconds {
                self.expiry.with_label_values(&[&name.namespace, &name.kind, &name.name]).set(seconds);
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
