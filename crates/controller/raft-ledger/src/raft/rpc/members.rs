//! Requests between members besides Raft: to join, to leave, to commit a fact. A member that does not lead names the
//! leader.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::client::{CallError, Link, Links};
use super::message::{Address, MemberRequest, MemberResponse, Request, Response};
use domain::ids::NodeId;

/// For one request and its answer.
const ASK_LIMIT: Duration = Duration::from_secs(1);

/// The first member, and the leader that it names.
const MAX_ASKED: usize = 2;

#[derive(Debug, thiserror::Error)]
pub enum AskError {
    #[error("no leader is known")]
    NoLeader,
    #[error("{0} knows no leader")]
    KnowsNoLeader(SocketAddr),
    #[error("the leader is changing")]
    LeaderChanges,
    /// The member's own words.
    #[error("{0}")]
    Unable(String),
    #[error("{0} is no longer node {1} of this Raft group")]
    AnotherNode(SocketAddr, NodeId),
    #[error("the answer does not match the request")]
    Unexpected,
    #[error(transparent)]
    Call(#[from] CallError),
}

impl Links {
    /// Asks `member`, and if it does not lead, the leader that it names. After an error the request may still be
    /// handled.
    pub async fn ask(&self, member: (NodeId, IpAddr), request: MemberRequest) -> Result<MemberResponse, AskError> {
        let mut asked = member;
        for _ in 0..MAX_ASKED {
            match self.ask_once(asked, request.clone()).await? {
                MemberResponse::NotLeader(Some(leader)) => asked = leader,
                MemberResponse::NotLeader(None) => {
                    return Err(AskError::KnowsNoLeader(SocketAddr::new(asked.1, self.port)));
                }
                response => return Ok(response),
            }
        }

        Err(AskError::LeaderChanges)
    }

    /// Asks only `member`, which names the leader if it does not lead.
    pub async fn ask_once(
        &self,
        (target, ip): (NodeId, IpAddr),
        request: MemberRequest,
    ) -> Result<MemberResponse, AskError> {
        let (cluster, epoch, source) = (self.cluster, self.epoch, self.node);
        let address = SocketAddr::new(ip, self.port);
        let request = Request::Member(Address { cluster, epoch, source, target }, request);
        match Link::new(self.network.clone(), address).call(&request, ASK_LIMIT).await? {
            Response::Member(response) => Ok(response),
            Response::Unable(why) => Err(AskError::Unable(why)),
            _ => Err(AskError::AnotherNode(address, target)),
        }
    }
}
