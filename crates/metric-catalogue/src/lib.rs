//! Registers metrics together with their description, from which docs/metrics.md is generated.
//!
//! All combinations of known label values start at zero, so that alerts do not miss the first event.

use std::fmt;

use prometheus::core::Collector;
use prometheus::proto::MetricType;
use prometheus::{Histogram, HistogramOpts, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Opts, Registry};

const PREFIX: &str = "kubernetesvault_";

/// The sections of docs/metrics.md, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    /// Whether init containers get their secrets, and how fast.
    Delivery,
    /// Requests to Vault, and the controller's token.
    Vault,
    Cluster,
    /// The watch on pods, and Events.
    Kubernetes,
    Certificates,
    Process,
    Watcher,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Counter,
    Gauge,
    Histogram,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Counter => "counter",
            Self::Gauge => "gauge",
            Self::Histogram => "histogram",
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Label {
    pub name: &'static str,
    pub values: Values,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Values {
    /// All values, each with its meaning.
    Known(&'static [(&'static str, &'static str)]),
    /// Any value, up to a limit; described in words.
    Open(&'static str),
}

/// The description of a metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    pub section: Section,
    pub name: String,
    pub kind: Kind,
    /// The meaning, with the unit.
    pub help: String,
    pub labels: &'static [Label],
    /// Whether the Go version has this metric, too.
    pub in_go_version: bool,
}

/// What is needed to register a metric.
#[derive(Clone, Copy)]
pub struct Definition {
    name: &'static str,
    help: &'static str,
    labels: &'static [Label],
    in_go_version: bool,
}

/// A metric that the Go version does not have; `name` has no prefix.
pub const fn metric(name: &'static str, help: &'static str) -> Definition {
    Definition { name, help, labels: &[], in_go_version: false }
}

/// A metric of the Go version. Do not change its name, type, labels or meaning: users' dashboards need them.
pub const fn go_metric(name: &'static str, help: &'static str) -> Definition {
    Definition { name, help, labels: &[], in_go_version: true }
}

impl Definition {
    pub const fn by(self, labels: &'static [Label]) -> Self {
        Self { labels, ..self }
    }

    fn opts(&self) -> Opts {
        Opts::new(format!("{PREFIX}{}", self.name), self.help)
    }

    fn label_names(&self) -> Vec<&'static str> {
        self.labels.iter().map(|label| label.name).collect()
    }
}

/// A gauge that is absent while it has no value, because a zero would be misleading.
pub struct OptionalGauge(IntGaugeVec);

impl OptionalGauge {
    pub fn set(&self, value: Option<i64>) {
        match value {
            Some(value) => self.0.with_label_values::<&str>(&[]).set(value),
            // An error only means that it was absent already.
            None => _ = self.0.remove_label_values::<&str>(&[]),
        }
    }
}

/// Registers metrics and collects their descriptions.
pub struct Registrar {
    registry: Registry,
    section: Section,
    described: Vec<Description>,
}

impl Default for Registrar {
    fn default() -> Self {
        Self { registry: Registry::new(), section: Section::Delivery, described: Vec::new() }
    }
}

impl Registrar {
    /// Metrics that are registered from here on belong to `section`.
    pub fn begin(&mut self, section: Section) {
        self.section = section;
    }

    /// The registry and the descriptions, sorted by section.
    pub fn finish(mut self) -> (Registry, Vec<Description>) {
        self.described.sort_by_key(|described| described.section);
        (self.registry, self.described)
    }

    pub fn counter(&mut self, of: Definition) -> prometheus::Result<IntCounter> {
        self.add(Kind::Counter, of, IntCounter::with_opts(of.opts())?)
    }

    /// All combinations of known label values start at zero.
    pub fn counters(&mut self, of: Definition) -> prometheus::Result<IntCounterVec> {
        let made = self.add(Kind::Counter, of, IntCounterVec::new(of.opts(), &of.label_names())?)?;
        for values in combinations(of.labels) {
            made.with_label_values(&values);
        }
        Ok(made)
    }

    pub fn gauge(&mut self, of: Definition) -> prometheus::Result<IntGauge> {
        self.add(Kind::Gauge, of, IntGauge::with_opts(of.opts())?)
    }

    /// A series appears when it is set for the first time.
    pub fn gauges(&mut self, of: Definition) -> prometheus::Result<IntGaugeVec> {
        self.add(Kind::Gauge, of, IntGaugeVec::new(of.opts(), &of.label_names())?)
    }

    pub fn optional_gauge(&mut self, of: Definition) -> prometheus::Result<OptionalGauge> {
        Ok(OptionalGauge(self.gauges(of)?))
    }

    pub fn histogram(&mut self, of: Definition, buckets: &[f64]) -> prometheus::Result<Histogram> {
        let opts = HistogramOpts { common_opts: of.opts(), buckets: buckets.to_vec() };
        self.add(Kind::Histogram, of, Histogram::with_opts(opts)?)
    }

    /// Registers a collector that describes itself, such as that of the process.
    pub fn external(&mut self, collector: impl Collector + 'static) -> prometheus::Result<()> {
        self.described.extend(collector.collect().iter().map(|family| Description {
            section: self.section,
            name: family.name().to_owned(),
            kind: match family.get_field_type() {
                MetricType::COUNTER => Kind::Counter,
                MetricType::HISTOGRAM => Kind::Histogram,
                _ => Kind::Gauge,
            },
            help: family.help().to_owned(),
            labels: &[],
            in_go_version: true,
        }));

        self.registry.register(Box::new(collector))
    }

    fn add<C: Collector + Clone + 'static>(&mut self, kind: Kind, of: Definition, made: C) -> prometheus::Result<C> {
        self.registry.register(Box::new(made.clone()))?;
        self.described.push(Description {
            section: self.section,
            name: format!("{PREFIX}{}", of.name),
            kind,
            help: of.help.to_owned(),
            labels: of.labels,
            in_go_version: of.in_go_version,
        });

        Ok(made)
    }
}

pub fn whole(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// Raises a counter to a value that was counted elsewhere.
pub fn raise(counter: &IntCounter, counted: u64) {
    counter.inc_by(counted.saturating_sub(counter.get()));
}

/// All combinations of the values of `labels`; none if a label accepts any value.
fn combinations(labels: &[Label]) -> Vec<Vec<&'static str>> {
    labels.iter().fold(vec![Vec::new()], |so_far, label| {
        let Values::Known(values) = label.values else { return Vec::new() };
        so_far.iter().flat_map(|begun| values.iter().map(|(value, _)| [begun.as_slice(), &[*value]].concat())).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLOURS: Label =
        Label { name: "colour", values: Values::Known(&[("red", "as blood"), ("blue", "as the sky")]) };
    const SIZES: Label = Label { name: "size", values: Values::Known(&[("s", "small"), ("l", "large")]) };
    const POD: Label = Label { name: "pod", values: Values::Open("a pod") };

    #[test]
    fn known_label_values_start_at_zero() {
        assert_eq!(combinations(&[COLOURS, SIZES]).len(), 4);
        assert_eq!(combinations(&[COLOURS])[1], ["blue"]);
        assert_eq!(combinations(&[COLOURS, POD]), [] as [Vec<&str>; 0]);

        let mut metrics = Registrar::default();
        metrics.counters(metric("things_total", "Things.").by(&[COLOURS, SIZES])).unwrap();
        metrics.counters(metric("pods_total", "Pods.").by(&[POD])).unwrap();

        let (registry, described) = metrics.finish();
        assert_eq!(registry.gather().iter().map(|family| family.get_metric().len()).collect::<Vec<_>>(), [4]);
        assert_eq!(described.len(), 2, "a metric without a series is described all the same");
    }

    #[test]
    fn duplicate_names_are_rejected() {
        let mut metrics = Registrar::default();
        metrics.counter(metric("things_total", "Things.")).unwrap();
        assert!(metrics.gauge(metric("things_total", "Things.")).is_err());
    }

    #[test]
    fn optional_gauges_are_absent_without_a_value() {
        let mut metrics = Registrar::default();
        let age = metrics.optional_gauge(metric("age_seconds", "An age.")).unwrap();
        let (registry, _) = metrics.finish();
        age.set(None);
        assert!(registry.gather().is_empty());

        age.set(Some(0));
        assert_eq!(registry.gather()[0].get_metric()[0].get_gauge().get_value().to_string(), "0");

        age.set(None);
        assert!(registry.gather().is_empty());
    }
}
