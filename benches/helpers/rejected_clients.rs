//! Clients that a replica rejects: TLS handshakes at its metrics port and its Raft port, at a fixed rate.
//!
//! Each client completes the protocol with a certificate of another CA, so that the replica does all of its work before
//! it rejects it. They use several addresses: a replica drops a client with too many connections before it does any
//! work.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use secrecy::SecretString;
use testbed::fake_pods::simulated_ip;
use tls::crypto::AnyCertificate;
use tls::{Channel, ClusterIdentity, Scope};
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{interval, timeout};
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;

use crate::helpers::certificates::Certificates;

/// Handshakes per second on both ports together, like an aggressive scanner.
pub(crate) const RATE: u32 = 200;
/// The first of the clients' addresses, and how many there are.
const ADDRESSES: u16 = 51_401;
const COUNT: u16 = 16;
/// Between two connections: ten thousand take so long that pods are served meanwhile.
const HALF_OPEN_EVERY: Duration = Duration::from_millis(2);
/// For one handshake. With [`RATE`] it limits how many are open.
const LIMIT: Duration = Duration::from_secs(5);

/// Opens `count` connections to `to` that never start a handshake. They stay open until dropped.
pub(crate) async fn half_open(to: SocketAddr, count: u16) -> Result<Vec<TcpStream>> {
    let (mut open, mut turns) = (Vec::new(), interval(HALF_OPEN_EVERY));
    for number in 0..count {
        turns.tick().await;
        open.push(dial(simulated_ip(ADDRESSES + number % COUNT), to).await?);
    }
    Ok(open)
}

async fn dial(from: IpAddr, to: SocketAddr) -> Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::new(from, 0))?;
    let dialled = timeout(LIMIT, socket.connect(to)).await;
    dialled.with_context(|| format!("{to} does not answer"))?.with_context(|| format!("{to} is not to be reached"))
}

/// The connector and server name for one port.
#[derive(Clone)]
struct Client {
    connector: TlsConnector,
    name: ServerName<'static>,
}

/// The clients for both ports.
#[derive(Clone)]
pub(crate) struct RejectedClients {
    clients: [Client; 2],
}

#[derive(Default)]
pub(crate) struct Handshakes {
    /// Complete handshakes that were rejected, for each port.
    pub(crate) refused: [u32; 2],
    /// Handshakes per second on both ports.
    pub(crate) rate: f64,
    /// The first unexpected result.
    pub(crate) odd: Option<anyhow::Error>,
}

impl RejectedClients {
    pub(crate) fn new() -> Result<Self> {
        // From another secret: everything is right except the CA.
        let scope = Scope { namespace: "default".to_owned(), service: "kubernetes".to_owned(), cluster: String::new() };
        let secret = SecretString::from("hvs.a-token-of-another-installation");
        let peer = ClusterIdentity::derive(&scope, &secret, None)?.client(Channel::Raft);
        let scraper = Certificates::new("another CA")?.scraper_config()?;

        Ok(Self {
            clients: [
                Client::new(scraper, ServerName::try_from("kubernetes-vault")?),
                Client::new(ClientConfig::clone(&peer), ClusterIdentity::server_name()),
            ],
        })
    }

    /// Connects to `ports` in turn (metrics, Raft) until `stop`.
    pub(crate) async fn connect(self, ports: [SocketAddr; 2], stop: CancellationToken) -> Handshakes {
        let (mut handshakes, mut under_way, since) = (Handshakes::default(), JoinSet::new(), Instant::now());
        // Missed ticks on a busy machine are made up for.
        let mut turns = interval(Duration::from_secs(1) / RATE);
        let mut number = 0_usize;
        loop {
            tokio::select! {
                () = stop.cancelled() => break,
                Some(Ok(ended)) = under_way.join_next() => handshakes.count(ended),
                _ = turns.tick() => {
                    let (port, from) = (number % 2, ADDRESSES + u16::try_from(number / 2).unwrap_or_default() % COUNT);
                    let (client, to) = (self.clients[port].clone(), ports[port]);
                    under_way.spawn(async move { (port, client.connect(simulated_ip(from), to).await) });
                    number = (number + 1) % (2 * usize::from(COUNT));
                }
            }
        }

        let lasted = since.elapsed().as_secs_f64();
        while let Some(Ok(ended)) = under_way.join_next().await {
            handshakes.count(ended);
        }

        handshakes.rate = f64::from(handshakes.refused.iter().sum::<u32>()) / lasted;
        handshakes
    }
}

impl Handshakes {
    fn count(&mut self, (port, ended): (usize, Result<()>)) {
        match ended {
            Ok(()) => self.refused[port] += 1,
            Err(error) if self.odd.is_none() => self.odd = Some(error),
            Err(_) => {}
        }
    }
}

impl Client {
    fn new(mut config: ClientConfig, name: ServerName<'static>) -> Self {
        config.dangerous().set_certificate_verifier(Arc::new(AnyCertificate::default()));
        Self { connector: TlsConnector::from(Arc::new(config)), name }
    }

    /// A complete handshake and the rejection after it.
    async fn connect(self, from: IpAddr, to: SocketAddr) -> Result<()> {
        let exchange = async {
            let stream = dial(from, to).await?;
            let shaken = self.connector.connect(self.name, stream).await;

            // With TLS 1.3 the client learns of the rejection at its first read.
            let mut stream = shaken.with_context(|| format!("{to} hung up before the handshake was over"))?;
            let mut answer = Vec::new();
            let ended = stream.read_to_end(&mut answer).await;
            ensure!(ended.is_err() && answer.is_empty(), "{to} accepted a client of another CA");
            Ok(())
        };
        timeout(LIMIT, exchange).await.with_context(|| format!("{to} did not close the connection"))?
    }
}
