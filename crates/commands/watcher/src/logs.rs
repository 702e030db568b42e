//! Reads the logs that are due. Each node has its own requests, so that a silent one delays no other.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::pin::pin;

use api_clients::clock::now_seconds;
use api_clients::cluster::{Cluster, LOGS_PER_NODE, Log, NODES_AT_ONCE, Node, PodReference};
use futures::stream::FuturesUnordered;
use futures::{StreamExt as _, stream};
use tokio::time::{Instant, sleep};
use util::log_limit::LogLimit;

use super::TICK;
use super::entry::LogRead;
use super::state::State;

/// A pod chooses the size of its log, and 48 are in memory at once. A hundred usual lines have some ten kB.
const LOG_BYTES_MAX: usize = 2 << 20;

struct Reader<'a> {
    cluster: &'a Cluster,
    state: &'a RefCell<State>,
    warnings: LogLimit<String>,
}

pub(super) async fn follow(cluster: &Cluster, state: &RefCell<State>) -> ! {
    let reader = Reader { cluster, state, warnings: LogLimit::default() };
    let mut reading = FuturesUnordered::new();
    let mut busy_nodes = BTreeSet::new();
    let mut waiting = Vec::new();

    // It outlives a pass, so that reads which keep ending do not delay the next one.
    let mut pause = pin!(sleep(TICK));

    loop {
        tokio::select! {
            Some(node) = reading.next() => {
                busy_nodes.remove(&node);
            }
            () = &mut pause, if waiting.is_empty() => {
                pause.set(sleep(TICK));
                waiting = Vec::from_iter(state.borrow().due_logs(Instant::now(), &busy_nodes));
            }
        }

        while reading.len() < NODES_AT_ONCE
            && let Some((node, logs)) = waiting.pop()
        {
            busy_nodes.insert(node.clone());
            reading.push(reader.read_node(node, logs));
        }
    }
}

impl Reader<'_> {
    async fn read_node(&self, name: String, logs: Vec<(PodReference, Log)>) -> String {
        let node = Node::new(name.clone());

        stream::iter(&logs).for_each_concurrent(LOGS_PER_NODE, |(pod, log)| self.read(pod, log, &node)).await;
        name
    }

    async fn read(&self, pod: &PodReference, log: &Log, node: &Node) {
        let started_at = Instant::now();
        let started_seconds = now_seconds();
        let text = self.cluster.read_log(log, node, LOG_BYTES_MAX).await;

        let read = LogRead::new(text, started_at, started_seconds);
        if let Some(why) = self.state.borrow_mut().set_log(pod, read)
            && let Some(omitted) = self.warnings.admit(&pod.namespace)
        {
            tracing::warn!(namespace = pod.namespace, pod = pod.name, omitted, "cannot use the sidecar's log: {why}");
        }
    }
}
