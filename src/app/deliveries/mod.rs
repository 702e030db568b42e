//! The deliveries of this replica while it leads: one task for each leadership.

pub(super) mod authentication;

use std::future::pending;
use std::sync::Arc;

use futures::future::join3;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::authentication::Authentication;
use super::error::Error;
use crate::metrics::Metrics;
use config::Config;
use delivery::explain::Queries;
use delivery::ports::Leadership;
use delivery::reports::warn_starting_pods;
use delivery::{Ports, Service};
use domain::limits::Limits;
use kubernetes::not_injected::NotInjectedPods;

/// The delivery tasks. One may still wait for its last pushes when the next leadership begins.
pub(super) struct Deliveries {
    ports: Ports,
    limits: Limits,
    ignores_missing_label: bool,
    metrics: Arc<Metrics>,
    queries: Queries,
    authentication: Authentication,
    not_injected: NotInjectedPods,
    pub(super) tasks: JoinSet<()>,
    current: Option<CancellationToken>,
}

impl Deliveries {
    pub(super) fn new(
        ports: Ports,
        config: &Config,
        metrics: Arc<Metrics>,
        queries: Queries,
        authentication: Authentication,
        not_injected: NotInjectedPods,
    ) -> Self {
        Self {
            ports,
            limits: config.limits,
            ignores_missing_label: config.kubernetes.ignore_missing_label,
            metrics,
            queries,
            authentication,
            not_injected,
            tasks: JoinSet::new(),
            current: None,
        }
    }

    pub(super) fn begin(&mut self, leadership: Leadership) {
        self.metrics.leadership_changed();
        self.current = Some(leadership.ended.clone());

        let ports = self.ports.clone();
        let limits = self.limits;
        let ignores_missing_label = self.ignores_missing_label;
        let metrics = self.metrics.clone();

        let queries = self.queries.open();
        let Authentication { calls, reports, restarts, ca, .. } = self.authentication.clone();
        let not_injected = self.not_injected.clone();
        self.tasks.spawn(async move {
            let ended = leadership.ended.clone();
            let take_reports = Box::pin(reports.run(ports.clone(), leadership.clone(), restarts));
            let delivery = Service::new(ports.clone(), leadership, limits).with_queries(queries).with_calls(calls);

            let publish_cas = async {
                if let Some(ca) = ca {
                    ca.run(ports.feed.events(), &*ports.recorder).await;
                }
            };

            let report = not_injected.report(&*ports.recorder, |count| metrics.set_not_injected_pods(count));
            let warn = warn_starting_pods(&ports, ignores_missing_label);
            let while_leading = async {
                ended.run_until_cancelled(Box::pin(join3(publish_cas, report, warn))).await;
                metrics.set_not_injected_pods(0);
                metrics.leadership_changed();
            };
            tokio::join!(delivery.run(), while_leading, take_reports);
        });
    }

    pub(super) fn stop_claiming(&mut self) {
        if let Some(current) = self.current.take() {
            current.cancel();
        }
    }

    pub(super) async fn drain(mut self) {
        while let Some(ended) = self.tasks.join_next().await {
            if ended.is_err() {
                tracing::error!("the delivery failed while it stopped; this is a bug");
            }
        }
    }
}

/// Completes when a delivery task panics: this replica would keep the lead and deliver nothing.
pub(super) async fn delivery_failure(deliveries: &mut JoinSet<()>) -> Error {
    loop {
        match deliveries.join_next().await {
            Some(Ok(())) => {}
            Some(Err(_)) => return Error::Ended("delivery"),
            None => return pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::timeout;

    use super::*;

    async fn bug() {
        panic!("a bug in the delivery");
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_panicked_delivery_is_a_failure() {
        let mut deliveries = JoinSet::new();
        deliveries.spawn(async {});
        assert!(timeout(Duration::from_secs(60), delivery_failure(&mut deliveries)).await.is_err());

        deliveries.spawn(async {});
        deliveries.spawn(bug());

        let result = timeout(Duration::from_secs(60), delivery_failure(&mut deliveries)).await;
        assert!(matches!(result, Ok(Error::Ended("delivery"))), "{result:?}");
    }
}
