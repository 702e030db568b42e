//! Reads the ends of the sidecars' logs.

use std::cell::{Cell, OnceCell};
use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use references::summary::TAIL_LINES;
use tokio::time::Instant;
use verdicts::{Pod, Selection};

use super::Cluster;
use crate::request::{BODY_BYTES_MAX, Limits, RequestError};

/// A kubelet answers within milliseconds. A node that does not answer costs this time once.
pub(super) const LOG_LIMIT: Duration = Duration::from_secs(8);
/// Each node has its own requests, so that a silent one delays no other.
pub const NODES_AT_ONCE: usize = 16;
pub const LOGS_PER_NODE: usize = 3;

/// A log that is too large consists mostly of long summaries, so one of its last lines is a summary too.
const FEWER_LINES: u32 = 10;

/// The path of a request for the log of one sidecar. It lacks the number of lines.
pub struct Log(String);

/// What the requests for the logs of one node have shown.
pub struct Node {
    name: String,
    /// The last response of its kubelet, or the first request.
    last_sign: Cell<Instant>,
    outage: OnceCell<String>,
}

impl Log {
    pub fn of(pod: &Pod, container: &str) -> Self {
        let path = format!("/api/v1/namespaces/{}/pods/{}/log", pod.name.namespace, pod.name.name);

        Self(format!("{path}?container={container}&tailLines="))
    }
}

impl Node {
    pub fn new(name: String) -> Self {
        Self { name, last_sign: Cell::new(Instant::now()), outage: OnceCell::new() }
    }
}

impl Cluster {
    pub async fn read_logs(&self, pods: &mut [Pod], selection: &Selection) {
        let mut by_node: BTreeMap<String, Vec<(Log, &mut Pod)>> = BTreeMap::new();
        for pod in pods {
            if let Some(container) = pod.log_to_read(selection) {
                by_node.entry(pod.node.clone()).or_default().push((Log::of(pod, container), pod));
            }
        }

        let nodes = stream::iter(by_node);
        nodes.for_each_concurrent(NODES_AT_ONCE, |(name, pods)| self.read_logs_of_node(Node::new(name), pods)).await;
    }

    async fn read_logs_of_node(&self, node: Node, pods: Vec<(Log, &mut Pod)>) {
        let read = async |(log, pod): (Log, &mut Pod)| {
            let text = self.read_log(&log, &node, BODY_BYTES_MAX).await;
            pod.set_log(text.as_deref().map_err(String::as_str));
        };

        stream::iter(pods).for_each_concurrent(LOGS_PER_NODE, read).await;
    }

    /// The error says why the log cannot be read.
    pub async fn read_log(&self, log: &Log, node: &Node, bytes_max: usize) -> Result<String, String> {
        if let Some(why) = node.outage.get() {
            return Err(why.clone());
        }

        let limits = || Limits { bytes: bytes_max, ..Limits::time(LOG_LIMIT) };
        let result = match self.get(&format!("{}{TAIL_LINES}", log.0), limits()).await {
            Err(RequestError::TooLarge(_)) => self.get(&format!("{}{FEWER_LINES}", log.0), limits()).await,
            result => result,
        };
        let has_answered = match &result {
            Ok(reply) => !reply.status.is_server_error() && reply.status != 429,
            Err(error) => matches!(error, RequestError::TooLarge(_)),
        };
        if has_answered {
            node.last_sign.set(Instant::now());
        }

        let why = match result {
            Ok(reply) if reply.status.is_success() => return Ok(String::from_utf8_lossy(&reply.body).into_owned()),
            Ok(reply) => reply.status.to_string(),
            Err(error) => error.to_string(),
        };

        // One log can fail on a healthy node. So a node counts as silent only if none has come for the whole time.
        if node.last_sign.get().elapsed() >= LOG_LIMIT {
            node.outage.get_or_init(|| format!("the node {} does not answer ({why})", node.name));
        }
        Err(node.outage.get().cloned().unwrap_or(why))
    }
}
