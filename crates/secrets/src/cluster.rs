//! Lists the pods, and reads the logs of their sidecars. The role `view` allows both.

use std::cell::{Cell, OnceCell};
use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use kube::Client;
use kube::client::Body;
use references::encode;
use references::summary::TAIL_LINES;
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;
use verdicts::{Pod, PodObject, Selection};

use crate::error::Error;
use crate::flags::Flags;
use crate::kubeconfig;
use crate::request::{self, Reply, RequestError};

/// One page is in memory at a time, with about 10 kB for each pod.
const PAGE_PODS: usize = 250;
/// Kubernetes supports no more pods in a cluster.
const PODS_MAX: usize = 150_000;
/// The API server itself gives up after a minute.
const PAGE_LIMIT: Duration = Duration::from_secs(60);
/// A kubelet answers within milliseconds. A node that does not answer costs this time once.
const LOG_LIMIT: Duration = Duration::from_secs(8);
/// Each node has its own requests, so that a silent one delays no other.
const NODES_AT_ONCE: usize = 16;
const LOGS_PER_NODE: usize = 3;

const NOT_FINISHED: &str = "status.phase!=Succeeded,status.phase!=Failed";

pub(crate) struct Cluster {
    client: Client,
    /// This is the path and the selectors of the list.
    list: String,
}

/// What the requests for the logs of one node have shown.
struct Node {
    /// The last response of its kubelet, or the first request.
    last_sign: Cell<Instant>,
    outage: OnceCell<String>,
}

#[derive(Deserialize)]
struct Page {
    metadata: Value,
    items: Option<Vec<PodObject>>,
}

impl Cluster {
    pub(crate) async fn connect(flags: &Flags, namespace: Option<&str>) -> Result<Self, Error> {
        let client = kubeconfig::client(&flags.kubeconfig).await?;
        let namespace = namespace.unwrap_or(client.default_namespace());
        if namespace.is_empty() || !namespace.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') {
            return Err(Error::Namespace(namespace.to_owned()));
        }
        let scope = if flags.all_namespaces { String::new() } else { format!("namespaces/{namespace}/") };
        let labels = encode(flags.selector.as_deref().unwrap_or_default());
        let list = format!("/api/v1/{scope}pods?fieldSelector={}&labelSelector={labels}", encode(NOT_FINISHED));
        Ok(Self { client, list })
    }

    /// Returns the pods that have to do with us. A pod that is being deleted still has its secrets, so it counts.
    pub(crate) async fn pods(&self) -> Result<Vec<Pod>, Error> {
        let mut pods = Vec::new();
        let mut next = String::new();
        let mut page_size = PAGE_PODS;
        let mut seen = 0;
        while seen <= PODS_MAX {
            let reply = match self
                .get(&format!("{}&limit={page_size}&continue={}", self.list, encode(&next)), PAGE_LIMIT)
                .await
            {
                Err(RequestError::TooLarge) if page_size > 1 => {
                    page_size /= 2;
                    continue;
                }
                Err(error) => return Err(Error::List(error.to_string())),
                Ok(reply) if !reply.status.is_success() => return Err(Error::List(refusal(&reply))),
                Ok(reply) => reply,
            };
            // The parser's error may quote a variable.
            let invalid = |_| Error::List("the response is not a list of pods".to_owned());
            let page: Page = serde_json::from_slice(&reply.body).map_err(invalid)?;
            pods.extend(page.items.iter().flatten().filter_map(Pod::of));
            seen += page_size;
            next = page.metadata["continue"].as_str().unwrap_or_default().to_owned();
            if next.is_empty() {
                return Ok(pods);
            }
        }
        Err(Error::List(format!("there are more than {PODS_MAX}, so choose some with -n or -l")))
    }

    pub(crate) async fn read_logs(&self, pods: &mut [Pod], selection: &Selection) {
        let mut by_node: BTreeMap<String, Vec<&mut Pod>> = BTreeMap::new();
        for pod in pods.iter_mut().filter(|pod| pod.log_to_read(selection).is_some()) {
            by_node.entry(pod.node.clone()).or_default().push(pod);
        }
        let read_node = async |pods: Vec<&mut Pod>| {
            let node = Node { last_sign: Cell::new(Instant::now()), outage: OnceCell::new() };
            stream::iter(pods).for_each_concurrent(LOGS_PER_NODE, |pod| self.read_log(pod, &node)).await;
        };
        stream::iter(by_node.into_values()).for_each_concurrent(NODES_AT_ONCE, read_node).await;
    }

    async fn read_log(&self, pod: &mut Pod, node: &Node) {
        if let Some(why) = node.outage.get() {
            return pod.set_log(Err(why));
        }

        let container = pod.log_to_read(&Selection::default()).unwrap_or_default();
        let path = format!("/api/v1/namespaces/{}/pods/{}/log", pod.name.namespace, pod.name.name);
        let result = self.get(&format!("{path}?container={container}&tailLines={TAIL_LINES}"), LOG_LIMIT).await;

        let has_answered = match &result {
            Ok(reply) => !reply.status.is_server_error() && reply.status != 429,
            Err(error) => matches!(error, RequestError::TooLarge),
        };
        if has_answered {
            node.last_sign.set(Instant::now());
        }

        let why = match result {
            Ok(reply) if reply.status.is_success() => return pod.set_log(Ok(&String::from_utf8_lossy(&reply.body))),
            Ok(reply) => reply.status.to_string(),
            Err(error) => error.to_string(),
        };

        // One log can fail on a healthy node. So a node counts as silent only if none has come for the whole time.
        if node.last_sign.get().elapsed() >= LOG_LIMIT {
            node.outage.get_or_init(|| format!("the node {} does not answer ({why})", pod.node));
        }
        pod.set_log(Err(node.outage.get().unwrap_or(&why)));
    }

    async fn get(&self, path: &str, limit: Duration) -> Result<Reply, RequestError> {
        let request = || http::Request::get(path).body(Body::empty()).map_err(kube::Error::HttpError);
        let start = async || self.client.send(request()?).await;
        request::send(limit, async || start().await.map_err(kubeconfig::safe_error)).await
    }
}

fn refusal(reply: &Reply) -> String {
    let status: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
    status["message"].as_str().map_or_else(|| reply.status.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests;
