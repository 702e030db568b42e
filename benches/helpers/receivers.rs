//! Simulated init containers: TLS servers in one process, each on its pod's address.
//!
//! Each accepts one push, reports when the POST had arrived, and then closes its port.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rustls::server::WebPkiClientVerifier;
use support::{http1, simulated_init_container};
use testbed::fake_pods::{self, FakePod, simulated_ip};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use wire::limits;

use crate::helpers::rig::{PROVEN, Rig};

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

        let (cas, audience) = rig.controller_identity()?;
        let tokens = fake_pods::for_all(pods, |_, pod| fake_pods::token(&rig.client, pod, &audience)).await?;
        let tokens = (first..).map(simulated_ip).zip(tokens.into_iter().map(Arc::from)).collect();
        Ok(Self { tls: acceptor(Some(&cas))?, tokens, ..Self::new()? })
    }

    /// Starts the init containers of `pods`, whose addresses follow `first`, and waits until each has its push.
    pub(crate) async fn serve_all(rig: &Rig, pods: &[FakePod], first: u16, limit: Duration) -> Result<()> {
        let mut receivers = Self::new()?;
        let address = |number: usize| simulated_ip(first + u16::try_from(number).unwrap_or_default());
        for number in 0..pods.len() {
            receivers.listen(address(number)).await?;
        }

        let started = fake_pods::for_all(pods, |n, pod| async move {
            fake_pods::set_init_running(&rig.client, pod, address(n), &container_id(pod), 0).await
        });
        tokio::try_join!(started, receivers.collect(pods.len(), limit)).map(drop)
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

pub(crate) fn container_id(pod: &FakePod) -> String {
    format!("containerd://{}", pod.name)
}

fn acceptor(controller_cas: Option<&str>) -> Result<TlsAcceptor> {
    let verifier = match controller_cas {
        Some(pem) => {
            let cas = tls::pem::certificates(pem.as_bytes()).map_err(anyhow::Error::msg)?;
            WebPkiClientVerifier::builder_with_provider(tls::x509::roots(cas)?.into(), testbed::tls_provider().into())
                .build()?
        }
        None => WebPkiClientVerifier::no_client_auth(),
    };
    simulated_init_container::acceptor(verifier, controller_cas.is_some())
}

/// Handles one connection. Returns when its POST was complete.
async fn serve(tls: TlsAcceptor, token: Option<Arc<str>>, stream: TcpStream) -> Result<Instant> {
    let (mut stream, body) = simulated_init_container::read_push(&tls, token.as_deref(), stream).await?;
    let at = Instant::now();
    let push = wire::Push::decode(&body)?;
    let answer = push.attempt.as_deref().map_or_default(wire::attempt_body);
    http1::respond(&mut stream, 200, "connection: close\r\n", answer.as_bytes(), answer.len()).await?;
    stream.shutdown().await?;
    Ok(at)
}
