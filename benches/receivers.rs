//! Simulated init containers: TLS servers in one process, each on its pod's address.
//!
//! Each accepts one push, reports when the POST had arrived, and then closes its port.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use rustls::ServerConfig;
use rustls::crypto::ring;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{NoServerSessionStorage, WebPkiClientVerifier};
use testbed::fake_pods::{self, FakePod, simulated_ip};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use wire::limits;

use crate::rig::{PROVEN, Rig};

/// The size of the queue of results: more than any section has pods.
const ARRIVALS: usize = 8_192;

pub(crate) struct Arrival {
    pub(crate) ip: IpAddr,
    pub(crate) at: Instant,
}

pub(crate) struct Receivers {
    tls: TlsAcceptor,
    /// The tokens of pods that authenticate.
    tokens: HashMap<IpAddr, Arc<str>>,
    tell: mpsc::Sender<Arrival>,
    arrivals: mpsc::Receiver<Arrival>,
}

impl Receivers {
    pub(crate) fn new() -> Result<Self> {
        let (tell, arrivals) = mpsc::channel(ARRIVALS);
        Ok(Self { tls: acceptor(None)?, tokens: HashMap::new(), tell, arrivals })
    }

    /// Receivers for `pods`, whose addresses follow `first`. In the section of proofs, they verify the controller and
    /// show their tokens.
    pub(crate) async fn of(rig: &Rig, pods: &[FakePod], first: u16) -> Result<Self> {
        if pods.iter().all(|pod| pod.namespace != PROVEN) {
            return Self::new();
        }
        let scope = tls::Scope { namespace: "default".into(), service: "kubernetes".into(), cluster: String::new() };
        let (cas, audience) =
            (tls::ClusterIdentity::derive(&scope, &rig.token.as_str().into(), None)?.cas(), scope.audience());
        let tokens = fake_pods::for_all(pods, |_, pod| fake_pods::token(&rig.client, pod, &audience)).await?;
        let tokens = (first..).map(simulated_ip).zip(tokens.into_iter().map(Arc::from)).collect();
        Ok(Self { tls: acceptor(Some(&cas))?, tokens, ..Self::new()? })
    }

    /// Listens on a pod's address until a push was accepted.
    pub(crate) async fn listen(&self, ip: IpAddr) -> Result<()> {
        let listener = TcpListener::bind((ip, limits::PORT)).await.with_context(|| format!("cannot listen on {ip}"))?;
        let (tls, tell) = (self.tls.clone(), self.tell.clone());
        let token = self.tokens.get(&ip).cloned();
        tokio::spawn(async move {
            let mut connections = JoinSet::new();
            loop {
                tokio::select! {
                    Ok((stream, _)) = listener.accept() => drop(connections.spawn(serve(tls.clone(), token.clone(), stream))),
                    // A broken connection, or one without a push, leaves it waiting, as with our init container.
                    Some(Ok(Ok(at))) = connections.join_next() => {
                        let _ = tell.send(Arrival { ip, at }).await;
                        return;
                    }
                }
            }
        });
        Ok(())
    }

    /// Waits for this many pushes. Returns when each arrived.
    pub(crate) async fn collect(&mut self, count: usize, limit: Duration) -> Result<HashMap<IpAddr, Instant>> {
        let mut seen = HashMap::new();
        let all = async {
            while seen.len() < count {
                let Some(arrival) = self.arrivals.recv().await else { break };
                seen.insert(arrival.ip, arrival.at);
            }
        };
        if timeout(limit, all).await.is_err() {
            bail!("{} of {count} pushes arrived within {limit:?}", seen.len());
        }
        Ok(seen)
    }
}

fn acceptor(controller_cas: Option<&str>) -> Result<TlsAcceptor> {
    let verifier = match controller_cas {
        Some(pem) => {
            let cas = tls::pem::certificates(pem.as_bytes()).map_err(anyhow::Error::msg)?;
            WebPkiClientVerifier::builder(tls::x509::roots(cas)?.into()).build()?
        }
        None => WebPkiClientVerifier::no_client_auth(),
    };
    let key = rcgen::KeyPair::generate()?;
    let certificate = rcgen::CertificateParams::new(vec!["simulated".to_owned()])?.self_signed(&key)?;
    let private = PrivateKeyDer::try_from(key.serialize_der()).map_err(anyhow::Error::msg)?;
    let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(verifier)
        .with_single_cert(vec![certificate.der().clone()], private)?;
    config.alpn_protocols.extend(controller_cas.map(|_| wire::proof::PROTOCOL.into()));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

/// Handles one connection. Returns when its POST was complete.
async fn serve(tls: TlsAcceptor, token: Option<Arc<str>>, stream: TcpStream) -> Result<Instant> {
    // As in our init container.
    stream.set_nodelay(true)?;
    let mut stream = tls.accept(stream).await?;
    let mut request = Vec::with_capacity(1_024);
    if let Some(token) = token {
        while !request.ends_with(b"\r\n\r\n") {
            ensure!(stream.read_buf(&mut request).await? > 0, "the sender went");
        }
        request.clear();
        stream
            .write_all(format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{token}", token.len()).as_bytes())
            .await?;
    }
    let body = loop {
        ensure!(stream.read_buf(&mut request).await? > 0, "the sender went");
        if let Some(body) = complete(&request)? {
            break body;
        }
    };
    let at = Instant::now();
    let push = wire::Push::decode(body)?;
    let answer = push.attempt.as_deref().map(wire::attempt_body).unwrap_or_default();
    let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", answer.len());
    stream.write_all(format!("{head}{answer}").as_bytes()).await?;
    stream.shutdown().await?;
    Ok(at)
}

/// The body, once it is complete.
fn complete(request: &[u8]) -> Result<Option<&[u8]>> {
    let Some(end) = request.windows(4).position(|window| window == b"\r\n\r\n") else { return Ok(None) };
    let head = std::str::from_utf8(&request[..end])?.to_ascii_lowercase();
    ensure!(head.starts_with("post / http/1.1"), "not a push: {head}");
    let length = head.lines().find_map(|line| line.strip_prefix("content-length:"));
    let length: usize = length.context("no length")?.trim().parse()?;
    let body = &request[end + 4..];
    Ok((body.len() >= length).then_some(body))
}
