//! A scripted API server for tests. It gives the scripted answers in order, then one answer forever, and records all
//! requests.
//!
//! After a streaming list it repeats the rest of the script in the next watch, as the real server does. It is a
//! service without a socket, so that tests can pause time.

use std::collections::VecDeque;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::time::Instant;

/// What follows the last line of a watch.
#[derive(Clone, Copy)]
pub(crate) enum StreamEnd {
    Close,
    CloseAfter(Duration),
    Break,
    Hang,
}

#[derive(Clone)]
pub(crate) enum Answer {
    Json(u16, Value),
    Lines(Vec<String>, StreamEnd),
    Never,
}

#[derive(Clone, Debug)]
pub(crate) struct RecordedRequest {
    pub(crate) at: Instant,
    pub(crate) method: String,
    pub(crate) path: String,
    pub(crate) query: String,
    pub(crate) body: Value,
}

impl RecordedRequest {
    pub(crate) fn is_list(&self) -> bool {
        !self.query.contains("watch=true")
    }
}

pub(crate) struct FakeApi {
    script: Mutex<VecDeque<Answer>>,
    afterwards: Answer,
    asked: Mutex<Vec<RecordedRequest>>,
    /// The answers to requests for a table, which are not recorded. After them, no pod runs.
    tables: Mutex<VecDeque<Answer>>,
}

impl FakeApi {
    pub(crate) fn new(script: impl IntoIterator<Item = Answer>, afterwards: Answer) -> Arc<Self> {
        let script = Mutex::new(script.into_iter().collect());
        Arc::new(Self { script, afterwards, asked: Mutex::default(), tables: Mutex::default() })
    }

    pub(crate) fn client(self: &Arc<Self>) -> kube::Client {
        let api = Arc::clone(self);
        let router = Router::new().fallback(move |request: Request| {
            let api = Arc::clone(&api);
            async move { api.answer(request).await }
        });
        kube::Client::new(router, "default")
    }

    pub(crate) fn requests(&self) -> Vec<RecordedRequest> {
        self.asked.lock().clone()
    }

    pub(crate) fn set_tables(&self, answers: impl IntoIterator<Item = Answer>) {
        *self.tables.lock() = answers.into_iter().collect();
    }

    async fn answer(&self, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let answer = if head.headers.get("accept").is_some_and(|kind| kind.to_str().unwrap().contains("as=Table")) {
            // As an older server in a quiet cluster: its cache does not reach the version of a list.
            if head.uri.query().unwrap_or_default().contains("resourceVersion=") {
                Answer::Json(504, status(504, "Timeout", "Too large resource version"))
            } else {
                self.tables.lock().pop_front().unwrap_or_else(|| table(&[], ""))
            }
        } else {
            let body = to_bytes(body, 1 << 20).await.unwrap();
            self.asked.lock().push(RecordedRequest {
                at: Instant::now(),
                method: head.method.to_string(),
                path: head.uri.path().to_owned(),
                query: head.uri.query().unwrap_or_default().to_owned(),
                body: serde_json::from_slice(&body).unwrap_or_default(),
            });

            self.script.lock().pop_front().unwrap_or_else(|| self.afterwards.clone())
        };

        match answer {
            Answer::Never => pending().await,
            Answer::Json(code, value) => Response::builder().status(code).body(Body::from(value.to_string())).unwrap(),
            Answer::Lines(mut lines, mut then) => {
                let end = lines.iter().position(|line| line.contains("initial-events-end"));
                let lists = head.uri.query().unwrap_or_default().contains("sendInitialEvents");
                if let Some(end) =
                    end.filter(|end| lists && (lines.len() > end + 1 || !matches!(then, StreamEnd::Hang)))
                {
                    let rest = lines.split_off(end + 1);
                    self.script.lock().push_front(Answer::Lines(rest, std::mem::replace(&mut then, StreamEnd::Hang)));
                }

                let lines = stream::iter(lines.into_iter().map(|line| Ok(line + "\n")));
                let end = stream::once(async move {
                    match then {
                        StreamEnd::Close => None,
                        StreamEnd::CloseAfter(wait) => {
                            tokio::time::sleep(wait).await;
                            None
                        }
                        StreamEnd::Break => Some(Err(std::io::Error::other("connection reset by peer"))),
                        StreamEnd::Hang => pending().await,
                    }
                });

                let end = end.filter_map(|end: Option<Result<String, _>>| async move { end });
                Response::new(Body::from_stream(lines.chain(end)))
            }
        }
    }
}

/// A page of a table of running pods, from their Ready and Node. The columns are not in the usual order.
pub(crate) fn table(pods: &[(&str, &str)], more: &str) -> Answer {
    let columns = ["Name", "Node", "Status", "Restarts", "Ready"].map(|name| json!({"name": name}));
    let rows: Value = pods.iter().map(|(ready, node)| json!({"cells": ["web", node, "Unknown", 0, ready]})).collect();
    Answer::Json(200, json!({"metadata": {"continue": more}, "columnDefinitions": columns, "rows": rows}))
}

pub(crate) fn line(kind: &str, object: &Value) -> String {
    json!({"type": kind, "object": object}).to_string()
}

/// `initial_end`: the bookmark that completes a streaming list.
pub(crate) fn bookmark(version: &str, initial_end: bool) -> String {
    let annotations = if initial_end { json!({"k8s.io/initial-events-end": "true"}) } else { Value::Null };
    let metadata = json!({"resourceVersion": version, "creationTimestamp": null, "annotations": annotations});
    line("BOOKMARK", &json!({"kind": "Pod", "apiVersion": "v1", "metadata": metadata}))
}

pub(crate) fn status(code: u16, reason: &str, message: &str) -> Value {
    json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure", "code": code, "reason": reason, "message": message})
}

pub(crate) fn page(version: &str, more: &str, items: &[Value]) -> Value {
    json!({"kind": "PodList", "apiVersion": "v1", "metadata": {"resourceVersion": version, "continue": more}, "items": items})
}

pub(crate) fn pod(namespace: &str, name: &str, version: &str) -> Value {
    json!({
        "metadata": {
            "namespace": namespace, "name": name, "uid": format!("uid-{name}"), "resourceVersion": version,
            "annotations": {
                "pod.boostport.com/vault-approle": "sample", "pod.boostport.com/vault-init-container": "install",
            },
        },
        "spec": {"initContainers": [{"name": "install"}], "containers": [{"name": "app"}]},
        "status": {"phase": "Pending", "podIP": "10.0.0.7", "initContainerStatuses": [
            {"name": "install", "containerID": "containerd://a", "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}},
        ]},
    })
}
