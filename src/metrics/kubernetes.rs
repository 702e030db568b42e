//! Metrics of the watch on pods, and of Events.

use metric_catalogue::{Label, Registrar, Section, Values, metric, raise, whole};
use prometheus::{IntCounter, IntCounterVec, IntGauge};

use super::Metrics;

const RESULTS: &[Label] = &[Label {
    name: "result",
    values: Values::Known(&[
        ("written", "created, or its count was increased"),
        ("dropped", "never tried: the queue was full, or the permission to write Events is missing in that namespace"),
        ("failed", "the API server rejected it"),
    ]),
}];

#[derive(Clone, Copy, Debug, Default)]
pub struct WatchSample {
    /// Whether the list of pods is up to date.
    pub fresh: bool,
    pub restarts: u64,
    pub errors: u64,
    pub undecodable: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct EventsSample {
    pub written: u64,
    pub dropped: u64,
    /// Rejected by the API server.
    pub failed: u64,
}

pub(super) struct KubernetesMetrics {
    fresh: IntGauge,
    restarts: IntCounter,
    errors: IntCounter,
    undecodable: IntCounter,
    not_injected: IntGauge,
    events: IntCounterVec,
}

impl KubernetesMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Kubernetes);

        Ok(Self {
            fresh: metrics.gauge(metric(
                "watch_fresh",
                "1 while the list of pods is complete and the API server has answered the watch within the last minute.",
            ))?,
            restarts: metrics.counter(metric(
                "watch_restarts_total",
                "How often all pending pods were listed: once at startup, and each time the watch could not resume.",
            ))?,
            errors: metrics.counter(metric(
                "watch_errors_total",
                "Failures of the watch: lost or refused connections, error responses, timeouts.",
            ))?,
            undecodable: metrics.counter(metric(
                "watch_undecodable_pods_total",
                "How often a pod could not be decoded. It is not served; the log names it.",
            ))?,
            not_injected: metrics.gauge(metric(
                "not_injected_pods",
                "On the leader: pods that have the label, but no init container. They get no secrets.",
            ))?,
            events: metrics.counters(metric("events_total", "Kubernetes Events on pods, by result.").by(RESULTS))?,
        })
    }

    pub(super) fn observe(&self, watch: &WatchSample, events: &EventsSample) {
        self.fresh.set(watch.fresh.into());
        raise(&self.restarts, watch.restarts);
        raise(&self.errors, watch.errors);
        raise(&self.undecodable, watch.undecodable);

        for (result, times) in [("written", events.written), ("dropped", events.dropped), ("failed", events.failed)] {
            raise(&self.events.with_label_values(&[result]), times);
        }
    }
}

impl Metrics {
    pub fn set_not_injected_pods(&self, count: usize) {
        self.kubernetes.not_injected.set(whole(count as u64));
    }
}
