//! The client of the control socket, used by the commands. Each error says what to check, because users run these
//! commands when something is wrong.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;
use tokio::time::timeout;

use super::{ANSWER_LIMIT, Answer, PathTooLong, Request, socket_path};

/// Far above the longest answer: the status of five voters has 2 KiB, an explanation with its Events 20 KiB.
const MAX_ANSWER_BYTES: u64 = 1 << 20;

/// Longer than the controller's own limit, so that its error message arrives.
const TIMEOUT: Duration = ANSWER_LIMIT.saturating_add(Duration::from_secs(5));

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error(transparent)]
    TooLong(#[from] PathTooLong),
    #[error(
        "there is no {0}: is the controller running in this container, with the same raftDir in its configuration? \
         After a start it may still be waiting for the API server or Vault: see its log"
    )]
    NoSocket(PathBuf),
    /// The file exists, but no process listens.
    #[error("no process listens at {0}: the controller that created it has exited")]
    NotListening(PathBuf),
    /// The file belongs to another user.
    #[error("no permission to open {0}: run this as the controller's user, or as root")]
    Denied(PathBuf),
    #[error("the controller at {0} did not answer in {seconds} s", seconds = TIMEOUT.as_secs())]
    TimedOut(PathBuf),
    #[error("the connection to the controller at {path} was lost")]
    ConnectionLost {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    /// The answer comes from another program or another version.
    #[error("the answer from {path} is invalid: does the controller run the same version?")]
    InvalidAnswer {
        path: PathBuf,
        #[source]
        cause: serde_json::Error,
    },
    /// The controller's own error message.
    #[error("the controller answers: {0}")]
    Controller(String),
}

/// Sends `request` to the controller whose `raftDir` is `directory`.
pub(crate) async fn ask(directory: &Path, request: &Request) -> Result<Answer, ClientError> {
    let path = socket_path(directory)?;
    let exchanged = timeout(TIMEOUT, exchange(&path, request)).await;
    let line = match exchanged {
        Ok(Ok(line)) => line,
        Ok(Err(cause)) => return Err(connect_error(path, cause)),
        Err(_) => return Err(ClientError::TimedOut(path)),
    };

    match serde_json::from_slice(&line) {
        Ok(Answer::Error(why)) => Err(ClientError::Controller(why)),
        Ok(answer) => Ok(answer),
        Err(cause) => Err(ClientError::InvalidAnswer { path, cause }),
    }
}

async fn exchange(path: &Path, request: &Request) -> io::Result<Vec<u8>> {
    let mut stream = UnixStream::connect(path).await?;
    let mut line = serde_json::to_vec(request)?;
    line.push(b'\n');
    stream.write_all(&line).await?;

    let mut answer = Vec::new();
    stream.take(MAX_ANSWER_BYTES).read_to_end(&mut answer).await?;

    if answer.is_empty() {
        return Err(io::Error::other("it was closed without an answer, perhaps because of too many connections"));
    }

    Ok(answer)
}

fn connect_error(path: PathBuf, cause: io::Error) -> ClientError {
    match cause.kind() {
        io::ErrorKind::NotFound => ClientError::NoSocket(path),
        io::ErrorKind::ConnectionRefused => ClientError::NotListening(path),
        io::ErrorKind::PermissionDenied => ClientError::Denied(path),
        _ => ClientError::ConnectionLost { path, cause },
    }
}
