//! Watches the pods. kube's watcher does not show a quiet watch that is alive, which the metrics need.

use std::time::Duration;

use http::Method;
use http_body_util::BodyExt as _;
use references::encode;
use serde::Deserialize;
use tokio::time::timeout;
use util::causes::with_causes;
use verdicts::PodObject;

use super::Cluster;
use crate::request::BODY_BYTES_MAX;

/// The API server ends each watch after this time. That shows that it is alive, even if no pod changes.
const WATCH_TIME: Duration = Duration::from_secs(30);
/// Without an end by then, the connection is dead.
const WATCH_LIMIT: Duration = Duration::from_secs(45);

const GONE: u16 = 410;

pub enum PodEvent<'a> {
    /// The API server has accepted the watch.
    Started,
    Changed(&'a PodObject),
    Deleted(&'a PodObject),
    Bookmark,
}

/// After each of these, only a new list shows the pods.
#[derive(Debug, thiserror::Error)]
pub enum WatchError {
    #[error("the resource version has expired")]
    Expired,
    #[error("cannot watch the pods: {0}")]
    Failed(String),
}

#[derive(Deserialize)]
struct Event<T> {
    #[serde(rename = "type")]
    kind: String,
    object: T,
}

/// What an error or a bookmark has in place of a pod.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Head {
    code: u16,
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    resource_version: String,
}

impl Cluster {
    /// Reports the events after `version`. Returns the version at which the next watch goes on.
    pub async fn watch(&self, version: &str, on_event: impl FnMut(PodEvent<'_>)) -> Result<String, WatchError> {
        match timeout(WATCH_LIMIT, self.read_events(version.to_owned(), on_event)).await {
            Ok(result) => result,
            Err(_) => Err(WatchError::Failed(format!("no response within {} s", WATCH_LIMIT.as_secs()))),
        }
    }

    async fn read_events(
        &self,
        mut version: String,
        mut on_event: impl FnMut(PodEvent<'_>),
    ) -> Result<String, WatchError> {
        let options = format!("watch=true&allowWatchBookmarks=true&timeoutSeconds={}", WATCH_TIME.as_secs());
        let path =
            format!("{}&labelSelector={}&{options}&resourceVersion={}", self.list, self.labels, encode(&version));

        let response = self.start(Method::GET, &path, "").await.map_err(|error| failed(&error))?;
        if !response.status().is_success() {
            return Err(of_code(response.status().as_u16()));
        }

        on_event(PodEvent::Started);

        let mut body = response.into_body();
        let mut line = Vec::new();
        while let Some(frame) = body.frame().await {
            let Ok(data) = frame.map_err(|error| failed(&error))?.into_data() else { continue };

            for part in data.split_inclusive(|byte| *byte == b'\n') {
                line.extend(part);
                if line.len() > BODY_BYTES_MAX {
                    return Err(WatchError::Failed("an event is too large".to_owned()));
                }
                if part.ends_with(b"\n") {
                    version = report(&std::mem::take(&mut line), &mut on_event)?;
                }
            }
        }

        if line.is_empty() { Ok(version) } else { Err(WatchError::Failed("the last event is cut".to_owned())) }
    }
}

/// Returns the event's resource version.
fn report(line: &[u8], on_event: &mut impl FnMut(PodEvent<'_>)) -> Result<String, WatchError> {
    // The parser's error may quote a variable.
    let invalid = |_| WatchError::Failed("an event is not about a pod".to_owned());
    let head: Event<Head> = serde_json::from_slice(line).map_err(invalid)?;

    match head.kind.as_str() {
        "ERROR" => return Err(of_code(head.object.code)),
        "BOOKMARK" => on_event(PodEvent::Bookmark),
        kind => {
            let pod = &serde_json::from_slice::<Event<PodObject>>(line).map_err(invalid)?.object;
            on_event(if kind == "DELETED" { PodEvent::Deleted(pod) } else { PodEvent::Changed(pod) });
        }
    }

    Ok(head.object.metadata.resource_version)
}

fn of_code(code: u16) -> WatchError {
    if code == GONE { WatchError::Expired } else { WatchError::Failed(format!("the API server answers {code}")) }
}

fn failed(error: &(dyn std::error::Error + 'static)) -> WatchError {
    WatchError::Failed(with_causes(error))
}
