//! A server that acts like the init container of the Go version: it answers 200 before it has processed the push, and
//! never answers a second one.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result};
use support::process::LIMIT;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::task::AbortOnDropHandle;

use crate::helpers::go_controller::content_length;
use crate::helpers::pod::PORT;
use crate::helpers::tls::{self, Versions};

const PUSHES: usize = 16;

#[derive(Debug)]
pub(crate) struct Received {
    pub(crate) head: String,
    pub(crate) body: String,
    pub(crate) server_name: Option<String>,
    pub(crate) alpn: Option<Vec<u8>>,
}

pub(crate) struct GoInit {
    received: mpsc::Receiver<Received>,
    posts: Arc<AtomicUsize>,
    task: AbortOnDropHandle<()>,
}

#[derive(Clone)]
struct Handler {
    status: &'static str,
    sender: mpsc::Sender<Received>,
    posts: Arc<AtomicUsize>,
}

impl GoInit {
    /// Listens on the address of a simulated pod.
    pub(crate) async fn listen(ip: IpAddr, versions: Versions) -> Result<Self> {
        Self::answering(ip, versions, "200 OK").await
    }

    pub(crate) async fn answering(ip: IpAddr, versions: Versions, status: &'static str) -> Result<Self> {
        let listener = TcpListener::bind((ip, PORT)).await.with_context(|| format!("cannot listen on {ip}"))?;
        let acceptor = tls::self_signed(ip, versions)?;
        let (sender, received) = mpsc::channel(PUSHES);

        let posts = Arc::new(AtomicUsize::new(0));
        let handler = Handler { status, sender, posts: posts.clone() };
        let task = tokio::spawn(async move {
            // Connections end with this task, like those of a process.
            let mut connections = tokio::task::JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                connections.spawn(handler.clone().serve(acceptor.clone(), stream));
            }
        });
        Ok(Self { received, posts, task: AbortOnDropHandle::new(task) })
    }

    pub(crate) async fn pushed(&mut self) -> Result<Received> {
        timeout(LIMIT, self.received.recv()).await.context("no push in time")?.context("the server has ended")
    }

    /// Stops the server and waits for that, so that the address is free.
    pub(crate) async fn end(self) {
        self.task.abort();
        let _ = self.task.await;
    }

    /// The number of pushes, including unanswered ones.
    pub(crate) fn posts(&self) -> usize {
        self.posts.load(Ordering::SeqCst)
    }
}

impl Handler {
    /// A client may disconnect early; only complete pushes count.
    async fn serve(self, acceptor: TlsAcceptor, stream: TcpStream) -> Result<()> {
        let mut stream = acceptor.accept(stream).await?;
        let (server_name, alpn) = {
            let (_, connection) = stream.get_ref();
            (connection.server_name().map(str::to_owned), connection.alpn_protocol().map(<[u8]>::to_vec))
        };

        let mut bytes = Vec::new();
        let (head, body) = loop {
            if let Some(message) = complete(&bytes)? {
                break message;
            }
            if stream.read_buf(&mut bytes).await? == 0 {
                return Ok(());
            }
        };

        if self.posts.fetch_add(1, Ordering::SeqCst) > 0 && self.status.starts_with("200") {
            // Go's handler waits for a reader that never comes.
            let _ = self.sender.send(Received { head, body, server_name, alpn }).await;
            return std::future::pending().await;
        }

        let answer =
            format!("HTTP/1.1 {}\r\nDate: Mon, 23 Nov 2026 13:58:04 GMT\r\nContent-Length: 0\r\n\r\n", self.status);
        stream.write_all(answer.as_bytes()).await?;
        stream.flush().await?;

        let _ = self.sender.send(Received { head, body, server_name, alpn }).await;
        // Go keeps the connection open for another request.
        let _ = stream.read_buf(&mut bytes).await;
        Ok(())
    }
}

fn complete(bytes: &[u8]) -> Result<Option<(String, String)>> {
    let text = std::str::from_utf8(bytes)?;
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return Ok(None) };
    let length = content_length(head).context("a push without Content-Length")?;
    Ok((body.len() >= length).then(|| (head.to_owned(), body.to_owned())))
}
