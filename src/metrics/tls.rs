//! Metrics of certificates, their reloads, and rejected connections to the metrics port.

use metric_catalogue::{Label, Registrar, Section, Values, go_metric, metric};
use prometheus::{IntCounter, IntCounterVec, IntGaugeVec};

use super::Metrics;
use tls::x509::Validity;

/// What a certificate or CA is used for: the label `use`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TlsUse {
    Metrics,
    MetricsClients,
    Peers,
    Vault,
    VaultClient,
}

impl TlsUse {
    pub const ALL: [Self; 5] = [Self::Metrics, Self::MetricsClients, Self::Peers, Self::Vault, Self::VaultClient];

    pub fn label(self) -> &'static str {
        match self {
            Self::Metrics => "metrics",
            Self::MetricsClients => "metrics_clients",
            Self::Peers => "peers",
            Self::Vault => "vault",
            Self::VaultClient => "vault_client",
        }
    }
}

const USE: Label = Label {
    name: "use",
    values: Values::Known(&[
        ("metrics", "the certificate that `/metrics` is served with"),
        ("metrics_clients", "the CAs that verify scrapers"),
        ("peers", "the certificate for peers, and the CAs that verify peers"),
        ("vault", "the CAs that verify Vault"),
        ("vault_client", "the client certificate that Vault sees; its reloads are counted under `vault`"),
    ]),
};

const RESULT: Label = Label {
    name: "result",
    values: Values::Known(&[("ok", "the new ones are in use"), ("failed", "the old ones stay in use")]),
};

/// For all other causes.
const OTHER: &str = "other";

const REFUSALS: &[Label] = &[Label {
    name: "cause",
    values: Values::Known(&[
        ("no_certificate", "it has no client certificate, which is required"),
        ("bad_certificate", "its certificate is invalid: another CA, expired, or for another use"),
        ("handshake_timeout", "its handshake took too long"),
        ("not_tls", "it did not use TLS: usually plain HTTP"),
        ("too_many", "there were too many connections at once"),
        (OTHER, "any other cause; see the log"),
    ]),
}];

pub(super) struct TlsMetrics {
    renewals: IntCounter,
    renewal_failures: IntCounter,
    expiry: IntGaugeVec,
    lifetime: IntGaugeVec,
    reloads: IntCounterVec,
    failing: IntGaugeVec,
    ca_changes: IntCounter,
    refused: IntCounterVec,
}

impl TlsMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Certificates);
        let made = Self {
            expiry: metrics.gauges(
                metric(
                    "certificate_expiry_timestamp_seconds",
                    "Unix time at which the first certificate for this use expires. Absent if there is none.",
                )
                .by(&[USE]),
            )?,
            lifetime: metrics.gauges(
                metric(
                    "certificate_lifetime_seconds",
                    "The total lifetime of that certificate, to judge whether it is renewed in time.",
                )
                .by(&[USE]),
            )?,
            reloads: metrics.counters(
                metric("tls_reloads_total", "Attempts to load changed certificates, keys or CAs, by result.")
                    .by(&[USE, RESULT]),
            )?,
            failing: metrics.gauges(
                metric("tls_reload_failing", "1 while the last reload has failed, so the old content is in use.")
                    .by(&[USE]),
            )?,
            renewals: metrics.counter(go_metric(
                "vault_certificate_renewal_requests_total",
                "The total number of requests to renew the certificate for kubernetes-vault. One for each series of retries.",
            ))?,
            renewal_failures: metrics.counter(go_metric(
                "vault_certificate_renewal_request_failures_total",
                "The total number of requests to renew the certificate for kubernetes-vault that failed.",
            ))?,
            ca_changes: metrics.counter(metric(
                "vault_ca_changes_total",
                "How often the CA that was read from Vault had changed without being pinned by vault.tls.caFingerprint.",
            ))?,
            refused: metrics.counters(
                metric(
                    "metrics_connections_refused_total",
                    "Rejected connections to the metrics port, by cause.",
                )
                .by(REFUSALS),
            )?,
        };

        for used in TlsUse::ALL {
            made.failing.with_label_values(&[used.label()]);
        }

        Ok(made)
    }
}

impl Metrics {
    /// A request to Vault for a certificate ended. Called once per series of retries.
    pub fn certificate_renewed(&self, failed: bool) {
        self.tls.renewals.inc();
        if failed {
            self.tls.renewal_failures.inc();
        }
    }

    /// Sets the expiry of the certificates for `used`: that of the first one to expire. `None` removes the series.
    pub fn certificate_expires(&self, used: TlsUse, validity: Option<Validity>) {
        let label = [used.label()];
        let Some(validity) = validity else {
            for gauge in [&self.tls.expiry, &self.tls.lifetime] {
                // An error only means that it was absent already.
                _ = gauge.remove_label_values(&label);
            }
            return;
        };

        self.tls.expiry.with_label_values(&label).set(validity.not_after);
        self.tls.lifetime.with_label_values(&label).set(validity.lifetime());
    }

    /// New files for `used` were loaded; or that failed, and the old ones stay in use.
    pub fn tls_reloaded(&self, used: TlsUse, failed: bool) {
        let result = if failed { "failed" } else { "ok" };
        self.tls.reloads.with_label_values(&[used.label(), result]).inc();
        self.tls.failing.with_label_values(&[used.label()]).set(failed.into());
    }

    /// The CA that Vault provides has changed, and no fingerprint confirms the new one.
    pub fn vault_ca_changed(&self) {
        self.tls.ca_changes.inc();
    }

    /// A connection to the metrics port was rejected. An unknown `cause` counts as `other`.
    pub fn scraper_refused(&self, cause: &'static str) {
        let known =
            |label: &Label| matches!(label.values, Values::Known(all) if all.iter().any(|(one, _)| *one == cause));
        let cause = if REFUSALS.iter().any(known) { cause } else { OTHER };
        self.tls.refused.with_label_values(&[cause]).inc();
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{metrics, scrape, value};
    use super::*;

    #[test]
    fn missing_certificate_has_no_expiry_metric() {
        let metrics = metrics();
        let is_there = || scrape(&metrics).contains("certificate_expiry_timestamp_seconds{");
        assert!(!is_there());

        let validity = Validity { not_before: 1_799_000_000, not_after: 1_800_000_000 };
        metrics.certificate_expires(TlsUse::Peers, Some(validity));
        assert_eq!(value(&metrics, r#"certificate_expiry_timestamp_seconds{use="peers"}"#), Some(1_800_000_000.0));

        metrics.certificate_expires(TlsUse::Peers, None);
        metrics.certificate_expires(TlsUse::Peers, None);
        assert!(!is_there() && !scrape(&metrics).contains("certificate_lifetime_seconds{"));
    }

    // The alert compares it with the remaining time, so it must be the whole lifetime even if the process started late.
    #[test]
    fn lifetime_does_not_depend_on_the_start() {
        let metrics = metrics();
        let almost_over = Validity { not_before: 1_699_000_000, not_after: 1_700_000_060 };
        metrics.certificate_expires(TlsUse::Metrics, Some(almost_over));
        assert_eq!(value(&metrics, r#"certificate_lifetime_seconds{use="metrics"}"#), Some(1_000_060.0));
    }

    #[test]
    fn failing_gauge_is_reset_by_a_successful_reload() {
        let metrics = metrics();
        let failing = || value(&metrics, r#"tls_reload_failing{use="metrics"}"#);
        assert_eq!(failing(), Some(0.0));

        metrics.tls_reloaded(TlsUse::Metrics, true);
        assert_eq!(failing(), Some(1.0));

        metrics.tls_reloaded(TlsUse::Metrics, false);
        assert_eq!(failing(), Some(0.0));

        for result in ["ok", "failed"] {
            assert_eq!(value(&metrics, &format!(r#"tls_reloads_total{{result="{result}",use="metrics"}}"#)), Some(1.0));
        }

        assert_eq!(value(&metrics, r#"tls_reloads_total{result="failed",use="vault_client"}"#), Some(0.0));
    }

    #[test]
    fn renewals_count_failed_ones_too() {
        let metrics = metrics();
        metrics.certificate_renewed(true);
        metrics.certificate_renewed(false);
        assert_eq!(value(&metrics, "vault_certificate_renewal_requests_total"), Some(2.0));
        assert_eq!(value(&metrics, "vault_certificate_renewal_request_failures_total"), Some(1.0));
    }

    #[test]
    fn unknown_causes_count_as_other() {
        let metrics = metrics();
        metrics.scraper_refused("too_many");
        metrics.scraper_refused("made up");

        for (cause, times) in [("too_many", 1.0), ("other", 1.0), ("not_tls", 0.0)] {
            let series = format!(r#"metrics_connections_refused_total{{cause="{cause}"}}"#);
            assert_eq!(value(&metrics, &series), Some(times), "{series}");
        }

        assert!(!scrape(&metrics).contains("made up"));
    }

    #[test]
    fn each_use_is_documented() {
        let Values::Known(documented) = USE.values else { unreachable!("its values are known") };
        assert!(TlsUse::ALL.iter().map(|used| used.label()).eq(documented.iter().map(|(value, _)| *value)));
    }
}
