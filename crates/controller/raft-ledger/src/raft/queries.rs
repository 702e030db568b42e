//! Queries of operators, which a follower passes to its leader. This package does not read their text.
//!
//! A query changes nothing and is never stored. It has its own connection.

use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use super::rpc::client::{CallError, Link};
use super::rpc::message::{Address, MemberRequest, MemberResponse, Request, Response};
use super::running::Running;

/// The longest query names a pod, and has about 400 bytes.
pub(super) const MAX_QUERY_BYTES: usize = 4 << 10;

/// An explanation with a hundred Events has about 100 KiB.
pub(super) const MAX_ANSWER_BYTES: usize = 512 << 10;

/// Queries that wait at the leader: enough for a few users and a script on each follower.
pub(super) const MAX_WAITING: usize = 16;

/// How often a follower checks that the node that it waits for still leads.
const LEADER_POLL: Duration = Duration::from_millis(50);

/// A query that this node got as the leader.
pub struct Query {
    pub text: String,
    /// Dropping it refuses the query.
    pub answer: oneshot::Sender<String>,
}

/// Why a follower has no answer of the leader.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    #[error("the leader is changing")]
    LeaderChanges,
    /// The leader's own words.
    #[error("the leader does not answer: {0}")]
    Unable(String),
    #[error(transparent)]
    Call(CallError),
}

#[derive(Default)]
pub(super) struct Queries {
    /// `None` until the program has started.
    inbox: Mutex<Option<mpsc::Sender<Query>>>,
}

impl Queries {
    pub(super) fn open_inbox(&self) -> mpsc::Receiver<Query> {
        let (inbox, queries) = mpsc::channel(MAX_WAITING);
        *self.inbox.lock() = Some(inbox);
        queries
    }

    /// Passes a follower's query to the program.
    pub(super) async fn answer(&self, text: String) -> Result<String, &'static str> {
        if text.len() > MAX_QUERY_BYTES {
            return Err("the query is too long");
        }

        let inbox = self.inbox.lock().clone().ok_or("it is starting")?;
        let (answer, answered) = oneshot::channel();
        inbox.try_send(Query { text, answer }).map_err(|_| "it has too many queries, or is stopping")?;

        let answer = answered.await.map_err(|_| "it does not know the query, or timed out")?;
        if answer.len() > MAX_ANSWER_BYTES { Err("its answer is too long") } else { Ok(answer) }
    }
}

pub(super) async fn ask(running: &Running, text: String, limit: Duration) -> Result<String, QueryError> {
    let (target, ip) = running.leader().ok_or(QueryError::LeaderChanges)?;

    let links = &running.links;
    let address = Address { cluster: links.cluster, epoch: links.epoch, source: links.node, target };
    let request = Request::Member(address, MemberRequest::Query(text));
    let mut link = Link::new(links.network.clone(), SocketAddr::new(ip, links.port));

    let lost = async {
        while running.leader().is_some_and(|(leader, _)| leader == target) {
            sleep(LEADER_POLL).await;
        }
    };

    let response = tokio::select! {
        response = link.call(&request, limit) => response,
        () = lost => return Err(QueryError::LeaderChanges),
    };
    match response {
        Ok(Response::Member(MemberResponse::Answer(answer))) => answer.map_err(QueryError::Unable),
        Ok(_) => Err(QueryError::LeaderChanges),
        Err(error) => Err(QueryError::Call(error)),
    }
}
