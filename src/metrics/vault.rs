//! Metrics of Vault: its state, the controller's token, and requests for `secret_id`s.

use metric_catalogue::{Label, OptionalGauge, Registrar, Section, Values, go_metric, metric, whole};
use prometheus::{IntCounter, IntCounterVec, IntGauge};

use super::delivery::APPROLE;
use super::{Metrics, TlsUse};
use domain::vault_error::VaultError;
use tls::x509::validity_in;

const ERRORS: &[Label] = &[Label {
    name: "cause",
    values: Values::Known(&[
        ("unknown_role", "the AppRole does not exist"),
        ("forbidden", "the controller's policy does not cover the role"),
        ("rejected", "Vault refuses the request for another reason; the Event has Vault's message"),
        ("wrong_answer", "its answer is unusable: another creation path, or not wrapped"),
        ("sealed", "it is sealed"),
        ("standby", "it is a standby that does not forward requests"),
        ("rate_limited", "it returns 429"),
        ("unavailable", "it returns another 5xx"),
        ("redirected", "it redirects to another host, to which the token is not sent"),
        ("unreachable", "no connection, a broken one, or a certificate that does not verify"),
        ("timed_out", "no answer in time"),
        ("not_logged_in", "the controller's token is invalid, or there is none yet"),
    ]),
}];

pub(super) struct VaultMetrics {
    usable: IntGauge,
    requests: IntCounterVec,
    failures: IntCounterVec,
    errors: IntCounterVec,
    token_expiry: OptionalGauge,
    token_ttl: OptionalGauge,
    renewals: IntCounter,
    renewal_failures: IntCounter,
}

impl VaultMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Vault);

        Ok(Self {
            usable: metrics.gauge(metric(
                "vault_usable",
                "1 while this replica is logged in to Vault and its last request was served.",
            ))?,
            requests: metrics.counters(
                go_metric("vault_secret_id_requests_total", "The total number of requests for an approle's secret_id. Failed ones included.")
                    .by(APPROLE),
            )?,
            failures: metrics.counters(
                go_metric(
                    "vault_secret_id_requests_failures_total",
                    "The total number of requests for an approle's secret_id that failed.",
                )
                .by(APPROLE),
            )?,
            errors: metrics.counters(
                metric("vault_secret_id_failures_total", "Requests for a secret_id that failed, by cause.").by(ERRORS),
            )?,
            token_expiry: metrics.optional_gauge(metric(
                "vault_token_expiry_timestamp_seconds",
                "Unix time at which this replica's Vault token expires. Absent if there is none.",
            ))?,
            token_ttl: metrics.optional_gauge(metric(
                "vault_token_ttl_seconds",
                "The longest TTL that Vault has granted for that token. It is renewed at half of its current TTL.",
            ))?,
            renewals: metrics.counter(go_metric(
                "vault_token_renewal_requests_total",
                "The total number of requests to renew the auth token for kubernetes-vault. One for each series of retries.",
            ))?,
            renewal_failures: metrics.counter(go_metric(
                "vault_token_renewal_request_failures_total",
                "The total number of requests to renew the auth token for kubernetes-vault that failed.",
            ))?,
        })
    }

    /// `label` is the label of the AppRole.
    pub(super) fn requested(&self, label: &str, error: Option<&VaultError>) {
        self.requests.with_label_values(&[label]).inc();
        if let Some(error) = error {
            self.failures.with_label_values(&[label]).inc();
            self.errors.with_label_values(&[error.label()]).inc();
        }
    }
}

impl vault::Meter for Metrics {
    fn renewal(&self, failed: bool) {
        self.vault.renewals.inc();
        if failed {
            self.vault.renewal_failures.inc();
        }
    }

    fn token_granted(&self, ttl_seconds: u64, longest_seconds: u64) {
        self.vault.token_ttl.set(Some(whole(longest_seconds)));
        self.vault.token_expiry.set(Some(self.now_seconds().saturating_add(whole(ttl_seconds))));
    }

    fn token_gone(&self) {
        self.vault.token_ttl.set(None);
        self.vault.token_expiry.set(None);
    }

    fn vault_state(&self, state: &vault::State) {
        self.vault.usable.set(matches!(state, vault::State::Usable).into());
    }

    fn certificate(&self, failed: bool) {
        self.certificate_renewed(failed);
    }

    fn ca_changed(&self) {
        self.vault_ca_changed();
    }

    fn reloaded(&self, failed: bool) {
        self.tls_reloaded(TlsUse::Vault, failed);
    }

    fn tls_loaded(&self, ca_bundle: Option<&str>, client_cert: Option<&str>) {
        self.certificate_expires(TlsUse::Vault, ca_bundle.and_then(validity_in));
        self.certificate_expires(TlsUse::VaultClient, client_cert.and_then(validity_in));
    }
}
