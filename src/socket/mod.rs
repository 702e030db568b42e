//! The control socket: `kubernetes-vault status`, `explain` and `recover` use it to ask the controller in the same
//! container.
//!
//! It is a Unix socket that only the controller's user can open. No secret goes through it.

mod client;
mod server;

use std::path::{Path, PathBuf};
use std::time::Duration;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

pub(crate) use self::client::{ClientError, ask};
pub(crate) use self::server::Socket;
use crate::commands::explain::Explanation;
use crate::commands::recover::Recovery;
use crate::commands::status::Status;
use domain::ids::NodeId;
use domain::pod_name::PodName;

/// The name of the socket in `raftDir`.
const FILE: &str = "control.sock";

/// The kernel allows 108 bytes, including the final zero.
const MAX_PATH_BYTES: usize = 107;

/// The time limit of an answer. `recover` asks each listed peer first, and a silent one takes long.
const ANSWER_LIMIT: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
#[error("{0} is longer than the {MAX_PATH_BYTES} bytes that the path of a Unix socket may have: use a shorter raftDir")]
pub struct PathTooLong(PathBuf);

fn socket_path(raft_dir: &Path) -> Result<PathBuf, PathTooLong> {
    let path = raft_dir.join(FILE);
    if path.as_os_str().len() > MAX_PATH_BYTES { Err(PathTooLong(path)) } else { Ok(path) }
}

/// The commands that the controller answers.
#[async_trait]
pub(crate) trait Control: Send + Sync + 'static {
    async fn status(&self) -> Status;

    /// The ConfigMap with the CAs as YAML. `None` if this replica has no certificate.
    fn ca(&self) -> Option<String> {
        None
    }

    /// The same CAs as PEM.
    fn cas(&self) -> Option<String> {
        None
    }

    async fn explain(&self, pod: &PodName) -> Explanation;

    /// Checks whether the cluster can be recovered after the permanent loss of its quorum. Recovers it only if
    /// `confirm` is set. The caller guarantees that the voters in `lost` are permanently lost.
    async fn recover(&self, confirm: bool, lost: &[NodeId]) -> Recovery;
}

/// A request is one line of JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "command", rename_all = "camelCase")]
pub(crate) enum Request {
    Status,
    Ca,
    /// For `check`.
    Cas,
    Explain {
        pod: PodName,
    },
    Recover {
        /// Recover the cluster if possible.
        confirm: bool,
        /// Voters that are permanently lost.
        lost: Vec<NodeId>,
    },
}

/// An answer is one line of JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Answer {
    Status(Box<Status>),
    Explanation(Box<Explanation>),
    Recovery(Recovery),
    /// A ConfigMap as YAML, or the CAs as PEM.
    Ca(String),
    /// The request was invalid, or took too long.
    Error(String),
}
