//! Simulated init containers: TLS servers that answer pushes according to a script.
//!
//! Start a [`Receiver`] at the pod's address before its init container is reported as running. The benchmark, which has
//! thousands of pods and one certificate, uses [`acceptor`] and [`read_push`] directly.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use parking_lot::Mutex;
use rcgen::CertificateParams;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use serde_json::Value;
use testbed::poll_until;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use wire::limits::PORT;

use crate::http1::{Request, read_request, respond};

/// For the wait for pushes, on a busy machine.
const LIMIT: Duration = Duration::from_secs(45);
/// A block of the endless answer.
const BLOCK: usize = 1 << 20;

pub type Connection = BufReader<TlsStream<TcpStream>>;

#[derive(Clone, Debug)]
pub enum Reaction {
    /// A complete answer: status, more header lines, body.
    Answers(u16, &'static str, &'static str),
    /// 200 and `attempt=<id>`, as our init container answers.
    Accepts,
    AcceptsAfter(Duration),
    /// Repeats the token and then the whole push in the body: the worst case for log safety.
    Echoes(u16),
    /// Reads the push, then closes the connection.
    Closes,
    /// Reads the push and never answers.
    Hangs,
    /// Sends half of the announced body.
    Truncates,
    /// Sends a body of 1 GiB.
    SendsOneGib,
    /// Answers in plain HTTP instead of TLS.
    PlainHttp,
    /// Accepts the connection and never starts the handshake.
    NoHandshake,
}

#[derive(Clone, Debug)]
pub struct Push {
    pub message: Value,
    pub at: Instant,
}

impl Push {
    pub fn attempt(&self) -> &str {
        self.message["attempt"].as_str().unwrap_or_default()
    }
}

/// Stops when dropped.
pub struct Receiver {
    pub ip: IpAddr,
    pushes: Arc<Mutex<Vec<Push>>>,
    task: JoinHandle<()>,
}

impl Receiver {
    /// The n-th push (or connection, if there is no handshake) gets the n-th reaction, later ones the last.
    pub async fn start(ip: IpAddr, script: &[Reaction]) -> Result<Self> {
        Self::listen(ip, script, usize::MAX, None).await
    }

    /// Shows `token` to any client, and accepts its push.
    pub async fn showing(ip: IpAddr, token: &str) -> Result<Self> {
        Self::listen(ip, &[Reaction::Accepts], usize::MAX, Some(token.to_owned())).await
    }

    /// Stops listening after its first push.
    pub async fn start_for_one(ip: IpAddr, reaction: Reaction) -> Result<Self> {
        Self::listen(ip, &[reaction], 1, None).await
    }

    async fn listen(ip: IpAddr, script: &[Reaction], connections: usize, token: Option<String>) -> Result<Self> {
        let tls = acceptor(WebPkiClientVerifier::no_client_auth(), token.is_some())?;
        let listener = TcpListener::bind(SocketAddr::new(ip, PORT)).await?;
        let pushes = Arc::new(Mutex::new(Vec::new()));
        let (script, shared) = (script.to_vec(), pushes.clone());
        let task = tokio::spawn(async move {
            for _ in 0..connections {
                let Ok((stream, _)) = listener.accept().await else { return };
                // Broken connections are expected here.
                tokio::spawn(serve(stream, tls.clone(), token.clone(), script.clone(), shared.clone()));
            }
        });

        Ok(Self { ip, pushes, task })
    }

    pub fn pushes(&self) -> Vec<Push> {
        self.pushes.lock().clone()
    }

    /// Waits until this many pushes have arrived.
    pub async fn wait_for(&self, count: usize) -> Result<Vec<Push>> {
        self.wait_within(count, LIMIT).await
    }

    pub async fn wait_within(&self, count: usize, limit: Duration) -> Result<Vec<Push>> {
        let what = format!("{count} pushes at {}", self.ip);
        poll_until(&what, limit, || async { Ok(Some(self.pushes()).filter(|pushes| pushes.len() >= count)) }).await
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(
    mut stream: TcpStream,
    tls: TlsAcceptor,
    token: Option<String>,
    script: Vec<Reaction>,
    pushes: Arc<Mutex<Vec<Push>>>,
) -> Result<()> {
    match script.first() {
        Some(Reaction::PlainHttp) => {
            stream.write_all(b"HTTP/1.1 400 Bad Request\r\nconnection: close\r\n\r\n").await?;
            return Ok(());
        }
        Some(Reaction::NoHandshake) => return std::future::pending().await,
        _ => {}
    }

    let (mut stream, body) = read_push(&tls, token.as_deref(), stream).await?;
    let message: Value = serde_json::from_slice(&body)?;
    let echo = format!("{} is no token: {message}", message["token"].as_str().unwrap_or_default());
    let attempt = message["attempt"].as_str().unwrap_or_default().to_owned();

    let index = {
        let mut pushes = pushes.lock();
        pushes.push(Push { message, at: Instant::now() });
        pushes.len() - 1
    };

    let reaction = script.get(index).or(script.last()).cloned().context("no script")?;
    match reaction {
        Reaction::Answers(status, head, body) => answer(&mut stream, status, head, body, body.len()).await,
        Reaction::Echoes(status) => answer(&mut stream, status, "", &echo, echo.len()).await,
        Reaction::Accepts | Reaction::AcceptsAfter(_) => {
            if let Reaction::AcceptsAfter(while_it_works) = reaction {
                tokio::time::sleep(while_it_works).await;
            }
            let body = format!("attempt={attempt}");
            answer(&mut stream, 200, "", &body, body.len()).await
        }
        Reaction::Truncates => answer(&mut stream, 200, "", "half", 100).await,
        Reaction::SendsOneGib => {
            answer(&mut stream, 200, "", "", 1 << 30).await.ok();
            let block = vec![b'x'; BLOCK];
            for _ in 0..1024 {
                stream.write_all(&block).await?;
            }
            Ok(())
        }
        Reaction::Hangs => std::future::pending().await,
        Reaction::Closes | Reaction::PlainHttp | Reaction::NoHandshake => Ok(()),
    }
}

/// The TLS server of an init container. With `shows_token`, it offers the protocol in which a pod authenticates.
pub fn acceptor(clients: Arc<dyn ClientCertVerifier>, shows_token: bool) -> Result<TlsAcceptor> {
    let key = testbed::new_key()?;
    let certificate = CertificateParams::new(vec!["init".to_owned()])?.self_signed(&key)?;
    let key = PrivateKeyDer::try_from(key.serialize_der()).map_err(anyhow::Error::msg)?;

    let mut config = ServerConfig::builder_with_provider(Arc::new(testbed::tls_provider()))
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(clients)
        .with_single_cert(vec![certificate.der().clone()], key)?;
    config.alpn_protocols.extend(shows_token.then(|| wire::proof::PROTOCOL.into()));
    // Each real init container is a new server, so no session can be resumed.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

/// Shows the pod's token if there is one, and reads a push. Returns the connection and the body.
pub async fn read_push(tls: &TlsAcceptor, token: Option<&str>, stream: TcpStream) -> Result<(Connection, Vec<u8>)> {
    // As in our init container.
    stream.set_nodelay(true)?;

    let mut stream = BufReader::new(tls.accept(stream).await?);
    if let Some(token) = token {
        read_request(&mut stream).await?;
        respond(&mut stream, 200, "", token.as_bytes(), token.len()).await?;
    }

    let Request { method, path, body, .. } = read_request(&mut stream).await?;
    ensure!(method == "POST" && path == "/", "not a push: {method} {path}");
    Ok((stream, body))
}

async fn answer(stream: &mut Connection, status: u16, head: &str, body: &str, length: usize) -> Result<()> {
    respond(stream, status, head, body.as_bytes(), length).await?;
    // The sender closes the connection after a complete answer; a truncated one is closed here.
    if body.len() == length {
        let _ = tokio::time::timeout(Duration::from_secs(5), stream.read_u8()).await;
    }
    Ok(())
}
