//! Connects to init containers: one TLS connection with the proof, if the pod authenticates, and one POST.
//!
//! Never uses a proxy, follows a redirect or sends a body again: the caller decides whether to retry.

mod exchange;
mod tls;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use self::exchange::TlsPodConnection;
use crate::ports::{DialError, PodClient, PodConnection, TokenVerifier};
use ::tls::ClusterIdentity;
use domain::problem::Problem;
use domain::proof::{Proof, ProvenPod, TokenError};
use util::causes::with_causes;

#[derive(Clone, Copy, Debug)]
struct Limits {
    /// TCP connection and handshake with one address. Pods are milliseconds away.
    dial: Duration,
    answer: Duration,
}

const LIMITS: Limits = Limits { dial: Duration::from_secs(1), answer: wire::limits::SENDER_WAIT };

/// The init container only reads a file.
const PROOF_LIMIT: Duration = Duration::from_secs(2);

/// An init container asks for a certificate only together with its own protocol.
const MESH_HINT: &str = "the server requires a client certificate, so it is the proxy of a service mesh, not the init \
                         container (docs/service-mesh.md)";

pub struct TlsPodClient {
    tls: ClientConfig,
    /// `None` if this replica has no certificate.
    authentication: Option<(ClusterIdentity, Arc<dyn TokenVerifier>)>,
    port: u16,
    limits: Limits,
    bundle: Arc<exchange::CaBundle>,
}

impl TlsPodClient {
    pub fn new() -> Result<Self, rustls::Error> {
        Self::with_port(wire::limits::PORT)
    }

    /// For tests: another port than that of init containers.
    pub fn with_port(port: u16) -> Result<Self, rustls::Error> {
        Ok(Self { tls: tls::client_config()?, authentication: None, port, limits: LIMITS, bundle: Arc::default() })
    }

    /// Shows `identity` to pods that ask for it, and verifies their tokens.
    #[must_use]
    pub fn authenticating(self, identity: ClusterIdentity, tokens: Arc<dyn TokenVerifier>) -> Self {
        Self { authentication: Some((identity, tokens)), ..self }
    }

    /// Turns the connection of a call into one for a push.
    pub(crate) async fn reverse(
        &self,
        stream: Upgraded,
        peer: SocketAddr,
        caller: ProvenPod,
    ) -> hyper::Result<Box<dyn PodConnection>> {
        let mut connection = TlsPodConnection::new(peer, stream, self.limits.answer, Arc::clone(&self.bundle)).await?;
        connection.proof = Proof::Valid(caller);
        Ok(Box::new(connection))
    }

    async fn handshake(&self, peer: SocketAddr) -> std::io::Result<TlsStream<TcpStream>> {
        let stream = TcpStream::connect(peer).await?;
        stream.set_nodelay(true)?;

        let certificate = tls::ClientCertificate::new(self.authentication.as_ref().map(|(own, _)| own.certificate()));
        let mut tls = self.tls.clone();
        tls.client_auth_cert_resolver = certificate.clone();

        let connected =
            TlsConnector::from(Arc::new(tls)).connect(ServerName::IpAddress(peer.ip().into()), stream).await;
        if certificate.was_requested() && !connected.as_ref().is_ok_and(authenticates) {
            return Err(std::io::Error::other(MESH_HINT));
        }

        connected
    }

    async fn open(&self, peer: SocketAddr, stream: TlsStream<TcpStream>) -> Result<Box<dyn PodConnection>, DialError> {
        let has_proof = authenticates(&stream);
        let connection =
            TlsPodConnection::new(peer, TokioIo::new(stream), self.limits.answer, Arc::clone(&self.bundle));
        let mut connection = connection.await.map_err(|error| DialError::Unreachable(with_causes(&error)))?;
        if has_proof {
            connection.proof = self.proof(&mut connection).await?;
        }

        Ok(Box::new(connection))
    }

    async fn proof(&self, connection: &mut TlsPodConnection) -> Result<Proof, DialError> {
        let Some((_, tokens)) = &self.authentication else {
            let remedy = "set raft.secrets or raft.tls in the controller's configuration";
            return Err(DialError::Rejected(Problem::new("the controller has no certificate", remedy)));
        };

        match timeout(PROOF_LIMIT, connection.token()).await {
            Ok(Ok(Some(token))) => {
                Ok(tokens.verify(&token, connection.peer()).await.map_or_else(Proof::Invalid, Proof::Valid))
            }
            Ok(Ok(None)) => Ok(Proof::Invalid(TokenError::Unreadable)),
            // With TLS 1.3, a rejected certificate shows only now.
            Ok(Err(error)) => Err(DialError::Rejected(Problem::new(
                format!("it closed the connection after the handshake ({})", with_causes(&error)),
                "its log says why: its ca.crt is from another CA, its token's audience names another controller, or the \
                 controller's certificate does not have the expected URI (docs/operations.md#between-replicas)",
            ))),
            Err(_) => Err(DialError::Unreachable(format!("{}: no proof within {PROOF_LIMIT:?}", connection.peer()))),
        }
    }
}

fn authenticates(stream: &TlsStream<TcpStream>) -> bool {
    stream.get_ref().1.alpn_protocol() == Some(wire::proof::PROTOCOL.as_bytes())
}

#[async_trait]
impl PodClient for TlsPodClient {
    async fn dial(&self, addresses: &[IpAddr]) -> Result<Box<dyn PodConnection>, DialError> {
        let mut causes = Vec::new();
        for address in addresses {
            let peer = SocketAddr::new(*address, self.port);
            match timeout(self.limits.dial, self.handshake(peer)).await {
                Ok(Ok(stream)) => return self.open(peer, stream).await,
                Ok(Err(error)) => causes.push(format!("{address}: {error}")),
                Err(_) => causes.push(format!("{address}: no handshake within {:?}", self.limits.dial)),
            }
        }

        Err(DialError::Unreachable(causes.join(", ")))
    }
}

#[cfg(test)]
mod tests;
