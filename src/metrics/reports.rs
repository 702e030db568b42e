//! Metrics of the reports of `keep`, and of restarts.

use std::collections::BTreeMap;

use metric_catalogue::{Label, Registrar, Section, Values, metric, whole};
use parking_lot::Mutex;
use prometheus::{IntCounterVec, IntGauge, IntGaugeVec};

use domain::ids::RoleName;
use domain::report::Summary;

/// The size of the series of pods in a scrape. With names of 20 bytes, 40 fit. Further pods share one label.
const MAX_POD_SERIES_BYTES: usize = 5 << 10;

/// The size of a series without its two names.
const SERIES_BYTES: usize = 96;

/// No namespace and no AppRole can have this name.
const OTHER: &str = "(other)";

const POD_LABELS: &[Label] = &[
    Label {
        name: "condition",
        values: Values::Known(&[
            (
                "expiring",
                "a credential expires soon and is not replaced in time, or an outdated pod keeps its StatefulSet down",
            ),
            ("failing", "`keep` cannot refresh a secret or the token, or the application does not reload"),
            ("outdated", "the pod waits for a restart"),
        ]),
    },
    Label { name: "pod_namespace", values: Values::Open("the pods' namespace, or `(other)` after about 40 series") },
    Label { name: "approle", values: Values::Open("their AppRole. Empty if they log in with their service account") },
];

const REPORT_RESULTS: &[Label] = &[Label {
    name: "result",
    values: Values::Known(&[("accepted", "by the leader"), ("refused", "the log has the cause")]),
}];

const RESTART_RESULTS: &[Label] = &[Label {
    name: "result",
    values: Values::Known(&[("restarted", "the rollout has begun"), ("failed", "the pod's Event has the cause")]),
}];

pub(super) struct ReportMetrics {
    pub(super) reports: IntCounterVec,
    pub(super) restarts: IntCounterVec,
    pub(super) rollouts: IntGauge,
    pub(super) often_restarted: IntGauge,
    pods: IntGaugeVec,
    /// Copied to `pods` for each scrape, so that none sees half of an update.
    pub(super) summary: Mutex<Summary>,
}

impl ReportMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Kubernetes);

        Ok(Self {
            pods: metrics
                .gauges(metric("reporting_pods", "On the leader: pods whose keep reports this.").by(POD_LABELS))?,
            reports: metrics.counters(metric("reports_total", "Reports of keep, by result.").by(REPORT_RESULTS))?,
            restarts: metrics
                .counters(metric("restarts_total", "Attempts to restart a workload.").by(RESTART_RESULTS))?,
            rollouts: metrics.gauge(metric(
                "restarts_in_flight",
                "On the leader: rollouts that it has started, and has not yet seen to finish.",
            ))?,
            often_restarted: metrics.gauge(metric(
                "often_restarted_workloads",
                "On the leader: workloads that it has restarted seven times or more in the last hour.",
            ))?,
            summary: Mutex::default(),
        })
    }

    pub(super) fn observe(&self) {
        let summary = self.summary.lock();
        // Ordered by condition, so that the most urgent one keeps its names.
        let mut series = BTreeMap::new();
        for ((namespace, role), counts) in summary.iter() {
            let role = role.as_ref().map_or("", RoleName::as_str);
            let all = [("expiring", counts.expiring), ("failing", counts.failing), ("outdated", counts.outdated)];
            series.extend(
                all.into_iter().filter(|(_, count)| *count > 0).map(|(name, count)| ([name, namespace, role], count)),
            );
        }

        self.pods.reset();
        let mut bytes = 0;
        for ([condition, namespace, role], count) in series {
            bytes += SERIES_BYTES + namespace.len() + role.len();
            let labels =
                if bytes <= MAX_POD_SERIES_BYTES { [condition, namespace, role] } else { [condition, OTHER, OTHER] };
            self.pods.with_label_values(&labels).add(whole(count));
        }
    }
}
