//! A proxy in front of Vault that injects faults and records requests.
//!
//! Accepts plain HTTP, or TLS with a given certificate. One request per connection.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use reqwest::{Certificate, Client};
use support::http1::{read_request, respond};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::task::AbortOnDropHandle;

use crate::helpers::controller::Settings;
use crate::helpers::suite::{LIMIT, Suite};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Hang,
    /// The connection is reset before the request reaches Vault.
    Reset,
    /// Half of the body of Vault's answer.
    Truncate,
    /// Vault executes the request, but the answer is lost.
    LoseAnswer,
    /// Status, headers and body, without asking Vault.
    Answer(u16, Vec<(&'static str, String)>, &'static str),
}

#[derive(Clone, Debug)]
pub(crate) struct Seen {
    pub(crate) path: String,
    pub(crate) body: String,
}

#[derive(Default)]
struct Script {
    /// Part of the path, the fault, and how many more times it happens.
    faults: Vec<(&'static str, Fault, usize)>,
    seen: Vec<Seen>,
}

/// Stops when dropped.
pub(crate) struct FaultProxy {
    address: SocketAddr,
    scheme: &'static str,
    script: Arc<Mutex<Script>>,
    _task: AbortOnDropHandle<()>,
}

impl FaultProxy {
    pub(crate) async fn start(suite: &Suite) -> Result<Self> {
        Self::listen(suite, suite.address(), None).await
    }

    /// The same over TLS, at this address.
    pub(crate) async fn start_tls(suite: &Suite, ip: IpAddr, tls: rustls::ServerConfig) -> Result<Self> {
        Self::listen(suite, ip, Some(TlsAcceptor::from(Arc::new(tls)))).await
    }

    async fn listen(suite: &Suite, ip: IpAddr, tls: Option<TlsAcceptor>) -> Result<Self> {
        let vault = suite.vault()?;
        let ca = Certificate::from_pem(vault.ca().context("Vault serves no TLS")?.as_bytes())?;
        let http = Client::builder().no_proxy().tls_certs_only([ca]).build()?;

        let upstream = vault.address().to_owned();
        let listener = TcpListener::bind(SocketAddr::new(ip, 8200)).await?;
        let address = listener.local_addr()?;
        let script = Arc::new(Mutex::new(Script::default()));
        let shared = script.clone();
        let scheme = if tls.is_some() { "https" } else { "http" };

        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (shared, http, upstream, tls) = (shared.clone(), http.clone(), upstream.clone(), tls.clone());
                // Broken connections are expected here.
                tokio::spawn(async move {
                    match tls {
                        Some(tls) => serve(tls.accept(stream).await?, shared, http, upstream).await,
                        None => serve(stream, shared, http, upstream).await,
                    }
                });
            }
        });
        Ok(Self { address, scheme, script, _task: AbortOnDropHandle::new(task) })
    }

    /// The value for `vault.addr`.
    pub(crate) fn url(&self) -> String {
        format!("{}://{}", self.scheme, self.address)
    }

    /// For a controller behind this proxy.
    pub(crate) fn settings(&self) -> Settings {
        Settings { vault: Some(self.url()), ..Settings::default() }
    }

    /// The next `times` requests whose path contains `part` get `fault`.
    pub(crate) fn inject(&self, part: &'static str, fault: Fault, times: usize) {
        self.script.lock().faults.push((part, fault, times));
    }

    pub(crate) fn heal(&self) {
        self.script.lock().faults.clear();
    }

    /// The requests whose path contains `part`, in order.
    pub(crate) fn seen(&self, part: &str) -> Vec<Seen> {
        self.script.lock().seen.iter().filter(|seen| seen.path.contains(part)).cloned().collect()
    }

    pub(crate) async fn wait_for(&self, part: &str) -> Result<Seen> {
        testbed::poll_until(part, LIMIT, || async { Ok(self.seen(part).pop()) }).await
    }
}

impl Script {
    fn take(&mut self, path: &str) -> Option<Fault> {
        let (_, fault, left) = self.faults.iter_mut().find(|(part, _, left)| *left > 0 && path.contains(part))?;
        *left -= 1;
        Some(fault.clone())
    }
}

trait Connection: AsyncRead + AsyncWrite + Unpin {
    fn tcp(&self) -> &TcpStream;
}

impl Connection for TcpStream {
    fn tcp(&self) -> &TcpStream {
        self
    }
}

impl Connection for TlsStream<TcpStream> {
    fn tcp(&self) -> &TcpStream {
        self.get_ref().0
    }
}

async fn serve(stream: impl Connection, script: Arc<Mutex<Script>>, http: Client, upstream: String) -> Result<()> {
    let mut stream = BufReader::new(stream);
    let request = read_request(&mut stream).await?;
    let fault = {
        let mut script = script.lock();
        let body = String::from_utf8_lossy(&request.body).into_owned();
        script.seen.push(Seen { path: request.path.clone(), body });
        script.take(&request.path)
    };

    match &fault {
        Some(Fault::Hang) => return std::future::pending().await,
        Some(Fault::Reset) => {
            stream.get_ref().tcp().set_zero_linger()?;
            return Ok(());
        }
        Some(Fault::Answer(status, headers, body)) => {
            let head: String = headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")).collect();
            return write(&mut stream, *status, &head, body.as_bytes(), body.len()).await;
        }
        Some(Fault::Truncate | Fault::LoseAnswer) | None => {}
    }

    let mut forwarded = http.request(request.method, format!("{upstream}{}", request.path)).body(request.body);
    for (name, value) in &request.headers {
        if name.starts_with("x-vault") || name == "content-type" {
            forwarded = forwarded.header(name, value);
        }
    }

    let answer = forwarded.send().await?;
    let status = answer.status().as_u16();
    let body = answer.bytes().await?;
    match fault {
        Some(Fault::LoseAnswer) => Ok(()),
        Some(Fault::Truncate) => write(&mut stream, status, "", &body[..body.len() / 2], body.len()).await,
        _ => write(&mut stream, status, "content-type: application/json\r\n", &body, body.len()).await,
    }
}

async fn write(
    stream: &mut BufReader<impl Connection>,
    status: u16,
    head: &str,
    body: &[u8],
    length: usize,
) -> Result<()> {
    respond(stream, status, &format!("{head}connection: close\r\n"), body, length).await?;
    Ok(stream.shutdown().await?)
}
