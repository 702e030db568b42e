//! Reads the Events that the controller wrote on a pod, for `explain`.
//!
//! Only `explain` needs this permission, and no manifest grants it.

use std::time::Duration;

use k8s_openapi::api::events::v1::Event;
use kube::Api;
use kube::api::ListParams;
use tokio::time::timeout;

use super::CONTROLLER;
use domain::ids::Timestamp;
use domain::pod_name::PodName;

/// An operator waits for it at a terminal.
const READ_LIMIT: Duration = Duration::from_secs(5);

/// A pod has a few Events for each of a dozen causes. The API server keeps them for an hour.
const MAX_EVENTS: u32 = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastEvent {
    pub uid: String,
    pub reason: String,
    pub note: String,
    pub count: u64,
    pub last: Option<Timestamp>,
}

#[derive(Debug, thiserror::Error)]
pub enum PastEventsError {
    #[error("the API server did not answer within {} s", READ_LIMIT.as_secs())]
    Timeout,
    #[error("the service account may not list events.events.k8s.io, a permission that only explain needs")]
    Forbidden,
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Connection(Box<kube::Error>),
}

/// The controller's Events on all pods that had this name, oldest first.
pub async fn past_events(client: &kube::Client, pod: &PodName) -> Result<Vec<PastEvent>, PastEventsError> {
    let events: Api<Event> = Api::namespaced(client.clone(), pod.namespace());
    let selected = format!("regarding.kind=Pod,regarding.name={},reportingController={CONTROLLER}", pod.name());
    let params = ListParams::default().fields(&selected).limit(MAX_EVENTS);
    let listed = timeout(READ_LIMIT, events.list(&params)).await.map_err(|_| PastEventsError::Timeout)?;
    let listed = listed.map_err(|error| match error {
        kube::Error::Api(status) if status.code == 403 => PastEventsError::Forbidden,
        kube::Error::Api(status) => PastEventsError::Refused(status.message),
        error => PastEventsError::Connection(Box::new(error)),
    })?;

    let mut past: Vec<PastEvent> = listed.items.into_iter().filter_map(|event| past_event(event, pod)).collect();
    past.sort_by_key(|event| event.last);
    Ok(past)
}

fn past_event(event: Event, pod: &PodName) -> Option<PastEvent> {
    let regarding = event.regarding?;
    // Do not rely on the selector: another pod's Events must not be shown.
    let is_match = event.reporting_controller.as_deref() == Some(CONTROLLER)
        && regarding.name.as_deref() == Some(pod.name())
        && regarding.namespace.as_deref() == Some(pod.namespace());
    let series = event.series;
    let last = series.as_ref().map(|series| series.last_observed_time.0).or(event.event_time.map(|time| time.0));

    is_match.then(|| PastEvent {
        uid: regarding.uid.unwrap_or_default(),
        reason: event.reason.unwrap_or_default(),
        note: event.note.unwrap_or_default(),
        count: series.and_then(|series| u64::try_from(series.count).ok()).unwrap_or(1),
        last: last.and_then(|time| u64::try_from(time.as_millisecond()).ok()).map(Timestamp),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, status};

    fn event(pod: &str, controller: &str, reason: &str, at: &str, series: &Value) -> Value {
        json!({
            "metadata": {"name": "x", "namespace": "team-a"}, "eventTime": at, "reason": reason, "note": "because",
            "reportingController": controller, "series": series,
            "regarding": {"kind": "Pod", "name": pod, "namespace": "team-a", "uid": "uid-1"},
        })
    }

    #[tokio::test]
    async fn only_the_controllers_events_are_returned() {
        let again = json!({"count": 7, "lastObservedTime": "2026-01-01T00:00:09.000000Z"});
        let items = [
            event("web", "kubernetes-vault", "VaultUnavailable", "2026-01-01T00:00:00.000000Z", &again),
            event("web", "kubernetes-vault", "SecretIdRetrying", "2026-01-01T00:00:05.000000Z", &Value::Null),
            event("web", "kubelet", "Pulled", "2026-01-01T00:00:01.000000Z", &Value::Null),
            event("web-2", "kubernetes-vault", "LedgerFull", "2026-01-01T00:00:01.000000Z", &Value::Null),
        ];

        let list = json!({"kind": "EventList", "apiVersion": "events.k8s.io/v1", "metadata": {}, "items": items});
        let api = FakeApi::new([], Answer::Json(200, list));
        let past = past_events(&api.client(), &"team-a/web".parse().unwrap()).await.unwrap();
        let found: Vec<(&str, u64)> = past.iter().map(|event| (event.reason.as_str(), event.count)).collect();
        assert_eq!(found, [("SecretIdRetrying", 1), ("VaultUnavailable", 7)]);

        let asked = &api.requests()[0];
        assert_eq!(asked.path, "/apis/events.k8s.io/v1/namespaces/team-a/events");
        assert!(asked.query.contains("regarding.name%3Dweb"), "{}", asked.query);
    }

    #[tokio::test]
    async fn a_missing_permission_is_named() {
        let api = FakeApi::new([], Answer::Json(403, status(403, "Forbidden", "no")));
        let why = past_events(&api.client(), &"team-a/web".parse().unwrap()).await.unwrap_err();
        assert!(why.to_string().contains("may not list events.events.k8s.io"), "{why}");
    }
}
