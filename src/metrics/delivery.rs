//! Metrics of deliveries: whether init containers get their secrets.

use std::time::Duration;

use metric_catalogue::{Label, OptionalGauge, Registrar, Section, Values, go_metric, metric, whole};
use prometheus::{Histogram, IntCounterVec, IntGauge};

use super::Metrics;
use super::roles::Roles;
use delivery::ports::{self, Incident, Revocation};
use domain::delivery::Answer;
use domain::ids::RoleName;
use domain::limits::Limit;
use domain::report::Summary;
use domain::vault_error::VaultError;

/// In seconds: from the fastest delivery to the default TIMEOUT of an init container.
const DELIVERY_BUCKETS: &[f64] =
    &[0.005, 0.01, 0.015, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 20.0, 30.0, 60.0, 120.0, 300.0];

pub(super) const APPROLE: &[Label] = &[Label {
    name: "approle",
    values: Values::Open("the AppRole; `unknown` until Vault has issued for it, and beyond about 75 AppRoles"),
}];

const OUTCOMES: &[Label] = &[Label {
    name: "outcome",
    values: Values::Known(&[
        ("accepted", "the init container has its `secret_id`"),
        ("busy", "it is busy with another push, and is asked again"),
        ("done_earlier", "it had accepted another push"),
        ("wrong_pod", "another pod answers at this address"),
        ("token_refused", "it could not use the wrapping token: expired, used, or with another creation path"),
        ("unable", "Vault did not answer it, or its disk is full; another attempt follows"),
        ("refused", "it refuses permanently; a `PushRefused` Event says why"),
        ("unknown", "no complete answer came; the init container's exit code settles it"),
    ]),
}];

const INCIDENTS: &[Label] = &[Label {
    name: "kind",
    values: Values::Known(&[
        ("unreached", "an init container did not accept a connection; a few are normal while it starts to listen"),
        ("never_sent", "a `secret_id` was issued, and then not sent"),
        ("answer_lost", "Vault may have issued a `secret_id` whose answer was lost; its wrapping token expires"),
        ("fate_unknown", "a `secret_id` was not revoked, because it may be in use"),
        ("token_used_by_another", "**security**: a wrapping token was used before its init container unwrapped it"),
        ("reopened", "an init container still ran after it had accepted, and was served again"),
        ("ledger_full", "a claim was refused because the ledger is full"),
        ("too_many_pods", "a pod was skipped because too many are starting"),
        ("not_bound", "no binding allows a pod to have its AppRole; it is refused if bindings are enforced"),
        ("pod_impostor", "**security**: another pod keeps answering at a pod's address; it gets nothing"),
    ]),
}];

const PROOFS: &[Label] = &[Label {
    name: "result",
    values: Values::Known(&[
        ("ok", "the pod has shown its token"),
        ("none", "the pod does not authenticate"),
        ("expired", "the token has expired, or is not valid yet"),
        ("audience", "the token is for another audience"),
        ("signature", "this cluster's API server did not sign the token, or a TokenReview has rejected it"),
        ("unreadable", "the answer is not the token of a pod"),
        ("no_keys", "the API server's published keys cannot decide, and there is no TokenReview"),
        ("another_pod", "the token belongs to another pod"),
    ]),
}];

const CALLS: &[Label] = &[Label {
    name: "result",
    values: Values::Known(&[
        ("delivered", "the pod has its `secret_id`"),
        ("failed", "Vault or the push failed; the pod calls again"),
        ("not_proven", "the token is not valid"),
        ("forbidden", "no binding matches, the namespace is not served, or the address is not the pod's"),
        ("gone", "the pod or its grace period has ended"),
        ("not_leading", "the pod tries the next replica; this is normal"),
        ("too_soon", "within the last minute, the pod accepted the push of a call, or three failed"),
        ("unavailable", "Vault or the API server cannot be used, or a limit delays the call"),
    ]),
}];

const REVOCATIONS: &[Label] = &[Label {
    name: "how",
    values: Values::Known(&[
        ("destroyed", "by its accessor; the policy must allow that"),
        ("unwrapped", "its wrapping token was used up, and the result dropped"),
        ("left_to_expire", "neither was possible; the wrapping token expires"),
    ]),
}];

const LIMITS: &[Label] = &[Label {
    name: "limit",
    values: Values::Known(&[
        ("in_flight", "concurrent pushes"),
        ("vault", "requests to Vault per second"),
        ("role", "deliveries per second for one AppRole"),
        ("namespace", "deliveries per second for one namespace"),
        ("pod", "a pod whose init container fails repeatedly"),
    ]),
}];

/// The waiting pods in this replica's watch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Waiting {
    pub pods: u64,
    /// How long the oldest has been waiting.
    pub oldest: Duration,
    /// Pods that are not served until they are changed.
    pub refused: u64,
}

pub(super) struct DeliveryMetrics {
    waiting: IntGauge,
    oldest_waiting: IntGauge,
    refused_pods: IntGauge,
    delivery: Histogram,
    last: OptionalGauge,
    pushes: IntCounterVec,
    push_failures: IntCounterVec,
    outcomes: IntCounterVec,
    queued: IntGauge,
    in_flight: IntGauge,
    limited: IntCounterVec,
    incidents: IntCounterVec,
    revoked: IntCounterVec,
    proofs: IntCounterVec,
    calls: IntCounterVec,
    pub(super) roles: Roles,
}

impl DeliveryMetrics {
    pub(super) fn new(metrics: &mut Registrar) -> prometheus::Result<Self> {
        metrics.begin(Section::Delivery);

        Ok(Self {
            waiting: metrics.gauge(metric(
                "waiting_pods",
                "Pods whose annotated init container runs: they wait for their secret_id, or have just got it. Every \
                 replica counts them.",
            ))?,
            oldest_waiting: metrics.gauge(metric(
                "oldest_waiting_pod_seconds",
                "How long the oldest waiting pod has waited, over all runs of its init container; 0 while none waits.",
            ))?,
            refused_pods: metrics.gauge(metric(
                "refused_pods",
                "Pending pods that are not served until they are changed. A SecretIdNotDelivered or \
                 AppRoleNotAllowed Event on each says why.",
            ))?,
            delivery: metrics.histogram(
                metric("delivery_seconds", "From the init container's start to its answer that it has its secret_id."),
                DELIVERY_BUCKETS,
            )?,
            last: metrics.optional_gauge(metric(
                "last_delivery_timestamp_seconds",
                "Unix time of this replica's last delivery; absent before the first.",
            ))?,
            pushes: metrics.counters(
                go_metric(
                    "server_secret_pushes_total",
                    "The total number of secrets pushed. Attempts, failed ones included.",
                )
                .by(APPROLE),
            )?,
            push_failures: metrics.counters(
                go_metric("server_secret_push_failures_total", "The total number of secret pushes that failed.")
                    .by(APPROLE),
            )?,
            outcomes: metrics.counters(metric("push_outcomes_total", "Pushes by result.").by(OUTCOMES))?,
            queued: metrics
                .gauge(metric("queue_pods", "Pods that wait for a free worker. Only the leader reports it."))?,
            in_flight: metrics
                .gauge(metric("in_flight_pods", "Pods that a worker is serving. Only the leader reports it."))?,
            limited: metrics
                .counters(metric("limited_total", "Deliveries that had to wait for a limit, by limit.").by(LIMITS))?,
            incidents: metrics
                .counters(metric("incidents_total", "Unusual events during deliveries, by kind.").by(INCIDENTS))?,
            proofs: metrics.counters(
                metric("proofs_total", "Checks of the identity of pods before a push, by result.").by(PROOFS),
            )?,
            calls: metrics.counters(metric("calls_total", "Calls from pods for another secret_id.").by(CALLS))?,
            revoked: metrics.counters(
                metric(
                    "secret_ids_neutralised_total",
                    "secret_ids that were refused or never sent, by how they were revoked.",
                )
                .by(REVOCATIONS),
            )?,
            roles: Roles::default(),
        })
    }

    pub(super) fn observe(&self, seen: &Waiting) {
        self.waiting.set(whole(seen.pods));
        self.oldest_waiting.set(whole(seen.oldest.as_secs()));
        self.refused_pods.set(whole(seen.refused));
    }
}

fn revocation_label(how: Revocation) -> &'static str {
    match how {
        Revocation::Destroyed => "destroyed",
        Revocation::Unwrapped => "unwrapped",
        Revocation::LeftToExpire => "left_to_expire",
    }
}

impl ports::DeliveryMetrics for Metrics {
    fn secret_id_requested(&self, role: &RoleName, error: Option<&VaultError>) {
        let label = self.delivery.roles.label(role, error.is_none());
        self.vault.requested(label, error);
    }

    fn pushed(&self, role: &RoleName, answer: &Answer) {
        let label = self.delivery.roles.label(role, false);
        self.delivery.pushes.with_label_values(&[label]).inc();
        self.delivery.outcomes.with_label_values(&[answer.label()]).inc();
        if !matches!(answer, Answer::Accepted { .. }) {
            self.delivery.push_failures.with_label_values(&[label]).inc();
        }
    }

    fn delivered(&self, after: Duration) {
        self.delivery.delivery.observe(after.as_secs_f64());
        self.delivery.last.set(Some(self.now_seconds()));
    }

    fn record_incident(&self, what: Incident, times: u64) {
        self.delivery.incidents.with_label_values(&[what.label()]).inc_by(times);
    }

    fn proof_checked(&self, result: &'static str) {
        self.delivery.proofs.with_label_values(&[result]).inc();
    }

    fn called(&self, result: &'static str) {
        self.delivery.calls.with_label_values(&[result]).inc();
    }

    fn reported(&self, result: &'static str) {
        self.reports.reports.with_label_values(&[result]).inc();
    }

    fn reports_changed(&self, pods: &Summary, rollouts: usize) {
        self.reports.summary.lock().clone_from(pods);
        self.reports.rollouts.set(whole(rollouts as u64));
    }

    fn often_restarted(&self, workloads: usize) {
        self.reports.often_restarted.set(whole(workloads as u64));
    }

    fn restart_tried(&self, result: &'static str) {
        self.reports.restarts.with_label_values(&[result]).inc();
    }

    fn revoked(&self, how: Revocation) {
        self.delivery.revoked.with_label_values(&[revocation_label(how)]).inc();
    }

    fn limited(&self, limit: Limit) {
        self.delivery.limited.with_label_values(&[limit.label()]).inc();
    }

    fn load(&self, queued: usize, in_flight: usize) {
        self.delivery.queued.set(whole(queued as u64));
        self.delivery.in_flight.set(whole(in_flight as u64));
    }
}
