//! Metrics of the bindings.

use metric_catalogue::{Registrar, Section, metric, whole};
use prometheus::IntGauge;

use super::Metrics;
use domain::binding::Rules;

pub(super) struct BindingMetrics {
    count: IntGauge,
    enforced: IntGauge,
    failing: IntGauge,
}

impl BindingMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Delivery);

        Ok(Self {
            count: metrics.gauge(metric("bindings", "Bindings in use."))?,
            enforced: metrics.gauge(metric(
                "bindings_enforced",
                "1 if pods that no binding matches are refused; 0 if every pod may use every AppRole.",
            ))?,
            failing: metrics.gauge(metric(
                "bindings_reload_failing",
                "1 while the binding files have an error, so the previous bindings stay in use.",
            ))?,
        })
    }
}

impl Metrics {
    pub fn bindings_loaded(&self, rules: &Rules) {
        self.bindings.count.set(whole(rules.count() as u64));
        self.bindings.enforced.set(rules.is_enforced().into());
        self.bindings.failing.set(0);
    }

    pub fn bindings_failing(&self) {
        self.bindings.failing.set(1);
    }
}
