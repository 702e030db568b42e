//! The controller's side of the control socket.
//!
//! The file has mode 0600 before the first client can connect. A file that is not a socket is never removed, and
//! symbolic links are not followed.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixSocket, UnixStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::{ANSWER_LIMIT, Answer, Control, PathTooLong, Request, socket_path};

/// Enough for a few users and a script.
const MAX_CONNECTIONS: usize = 8;

const BACKLOG: u32 = 16;

/// The longest valid request names a pod and has about 400 bytes.
const MAX_REQUEST_BYTES: usize = 4 << 10;

/// For receiving the request, and again for sending the answer.
const TRANSFER_LIMIT: Duration = Duration::from_secs(5);

/// For checking whether a process still listens on an old socket.
const PROBE_LIMIT: Duration = Duration::from_secs(1);

type ControlOrRefusal = Result<Arc<dyn Control>, String>;

/// Why there is no control socket. The controller works without it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BindError {
    #[error(transparent)]
    TooLong(#[from] PathTooLong),
    #[error("another process listens at {0}; two controllers must not share a raftDir")]
    Occupied(PathBuf),
    /// Another file has this name.
    #[error("{0} exists and is not a socket: remove it to use `status`, `explain` and `recover`")]
    NotASocket(PathBuf),
    #[error("{path} cannot be {operation}")]
    Io {
        path: PathBuf,
        operation: &'static str,
        #[source]
        cause: io::Error,
    },
}

pub(crate) struct Socket {
    listener: UnixListener,
    path: PathBuf,
    /// Device and inode, to recognize the file when this socket is closed.
    file: (u64, u64),
}

impl Socket {
    /// Creates the socket in `directory`, and replaces one that an earlier process has left.
    pub(crate) async fn bind(directory: &Path) -> Result<Self, BindError> {
        let path = socket_path(directory)?;
        remove_stale(&path).await?;

        let failed = |operation| {
            let path = path.clone();
            move |cause| BindError::Io { path, operation, cause }
        };
        let socket = UnixSocket::new_stream().map_err(failed("created"))?;
        // Fails if the file exists, even as a symbolic link. Clients cannot connect before `listen`.
        socket.bind(&path).map_err(failed("created"))?;
        fs::set_permissions(&path, Permissions::from_mode(0o600)).map_err(failed("given mode 0600"))?;

        let made = fs::symlink_metadata(&path).map_err(failed("read"))?;
        let listener = socket.listen(BACKLOG).map_err(failed("listened on"))?;
        Ok(Self { listener, file: (made.dev(), made.ino()), path })
    }

    /// Answers requests until `stop`.
    pub(crate) async fn serve(self, control: Arc<dyn Control>, stop: CancellationToken) {
        self.serve_with(|| Ok(control.clone()), stop).await;
    }

    /// Answers each request with an error, until this future is dropped.
    pub(crate) async fn refuse_all(self, why: impl Fn() -> String) {
        self.serve_with(|| Err(why()), CancellationToken::new()).await;
    }

    async fn serve_with(self, control: impl Fn() -> ControlOrRefusal, stop: CancellationToken) {
        let connections = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        loop {
            let accepted = tokio::select! {
                () = stop.cancelled() => return,
                accepted = util::accept::or_pause("control socket", self.listener.accept()) => accepted,
            };
            let Some((stream, _)) = accepted else { continue };

            // At the limit, close new connections: the existing ones have a time limit.
            let Ok(place) = connections.clone().try_acquire_owned() else { continue };
            let control = control();
            let stop = stop.clone();
            tokio::spawn(async move {
                let _place = place;
                tokio::select! {
                    () = stop.cancelled() => {}
                    done = serve_connection(stream, control) => {
                        if let Err(error) = done {
                            tracing::debug!(%error, "a connection to the control socket failed");
                        }
                    }
                }
            });
        }
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        let there = fs::symlink_metadata(&self.path);
        if there.is_ok_and(|found| (found.dev(), found.ino()) == self.file) {
            let _ = fs::remove_file(&self.path);
        }
    }
}

async fn remove_stale(path: &Path) -> Result<(), BindError> {
    let failed = |operation| move |cause| BindError::Io { path: path.to_owned(), operation, cause };
    match fs::symlink_metadata(path) {
        Ok(found) if !found.file_type().is_socket() => return Err(BindError::NotASocket(path.to_owned())),
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(failed("read")(error)),
    }

    match timeout(PROBE_LIMIT, UnixStream::connect(path)).await {
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {
            fs::remove_file(path).map_err(failed("removed"))
        }
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Ok(Err(error)) => Err(failed("connected to")(error)),
        Ok(Ok(_)) | Err(_) => Err(BindError::Occupied(path.to_owned())),
    }
}

async fn serve_connection(mut stream: UnixStream, control: ControlOrRefusal) -> io::Result<()> {
    let answer = match timeout(TRANSFER_LIMIT, read_line(&mut stream)).await {
        Ok(line) => match (parse_request(&line?), control) {
            (Ok(request), Ok(control)) => answer(request, &*control).await,
            (Ok(_), Err(why)) => Answer::Error(why),
            (Err(error), _) => Answer::Error(error.to_string()),
        },
        Err(_) => Answer::Error("no request arrived in time".to_owned()),
    };

    let mut line = serde_json::to_vec(&answer)?;
    line.push(b'\n');
    timeout(TRANSFER_LIMIT, stream.write_all(&line)).await?
}

/// Reads until the end of the line or of the input, or the length limit.
async fn read_line(stream: &mut UnixStream) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    let limit = MAX_REQUEST_BYTES as u64 + 1;
    BufReader::new(stream.take(limit)).read_until(b'\n', &mut line).await?;
    Ok(line)
}

#[derive(Debug, thiserror::Error)]
enum RequestError {
    #[error("a request has at most {MAX_REQUEST_BYTES} bytes")]
    TooLong,
    #[error("a request is one line, and this one does not end")]
    Incomplete,
    #[error("invalid request: {0}")]
    Invalid(#[from] serde_json::Error),
}

fn parse_request(line: &[u8]) -> Result<Request, RequestError> {
    if line.len() > MAX_REQUEST_BYTES {
        return Err(RequestError::TooLong);
    }
    Ok(serde_json::from_slice(line.strip_suffix(b"\n").ok_or(RequestError::Incomplete)?)?)
}

async fn answer(request: Request, control: &dyn Control) -> Answer {
    let no_certificate =
        || Answer::Error("The controller has no certificate: set raft.secrets or raft.tls.".to_owned());
    let answered = timeout(ANSWER_LIMIT, async {
        match request {
            Request::Status => Answer::Status(Box::new(control.status().await)),
            Request::Ca => control.ca().map_or_else(no_certificate, Answer::Ca),
            Request::Cas => control.cas().map_or_else(no_certificate, Answer::Ca),
            Request::Explain { pod } => Answer::Explanation(Box::new(control.explain(&pod).await)),
            Request::Recover { confirm, lost } => Answer::Recovery(control.recover(confirm, &lost).await),
        }
    });
    answered.await.unwrap_or_else(|_| Answer::Error("the controller took too long to answer".to_owned()))
}

#[cfg(test)]
mod tests;
