//! A replica's TLS identity in its cluster: its certificate and key, the CAs that it trusts, and the TLS configurations
//! for both ends of a connection.
//!
//! **Replacing `raft.secrets` without an interruption.** A replica trusts certificates derived from each of its
//! secrets, and its own certificate comes from the first one. Complete each step on all replicas before the next: add
//! the new secret as the second one; swap the two; remove the old one. At every moment any two replicas trust each
//! other.

use std::io;
use std::sync::Arc;

use parking_lot::RwLock;
use rustls::client::Resumption;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, NoServerSessionStorage};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use secrecy::SecretString;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use super::derived_ca::{DerivedCa, SERVER_NAME};
use super::error::Error;
use super::issued_peer::{self, IssuedPeer};
use super::peer_connections::{PeerConnections, PeerStream};
use super::peer_files::{self, PeerFiles};
use super::verify::{Naming, PeerVerifier, Scope};
use crate::crypto::provider;
use crate::x509::{self, Validity};
use domain::format::Format;
use domain::ids::Timestamp;

/// What a connection between replicas is for. Each channel has its own ALPN protocol name, so a connection cannot be
/// redirected to the other port.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Channel {
    /// By default on port 45679.
    Raft,
    /// By default on port 45678.
    Gossip,
}

impl Channel {
    /// The ALPN name, and the format of the frames.
    fn protocol(self) -> (&'static [u8], Format) {
        match self {
            Self::Raft => (b"kv-raft/2", Format::V2),
            Self::Gossip => (b"kv-gossip/1", Format::V1),
        }
    }

    pub fn alpn(self) -> Vec<Vec<u8>> {
        vec![self.protocol().0.to_vec()]
    }

    /// The format of the protocol that a handshake has agreed on. TLS accepts a peer that names none. With certificates
    /// from files, that may be another program with the same certificate.
    fn format(self, agreed: Option<&[u8]>) -> io::Result<Format> {
        let (name, format) = self.protocol();
        if agreed != Some(name) {
            return Err(io::Error::new(io::ErrorKind::InvalidData, rustls::Error::NoApplicationProtocol));
        }

        Ok(format)
    }
}

struct ChannelConfigs {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

/// What [`ClusterIdentity::replace`] replaces as a whole.
struct TlsState {
    raft: ChannelConfigs,
    gossip: ChannelConfigs,
    calls: Arc<ServerConfig>,
    certificate: Arc<CertifiedKey>,
    cas: String,
    verifier: Arc<PeerVerifier>,
    validity: Option<Validity>,
}

/// Cheap to clone: clones share the identity, also after [`Self::replace`]. No `Debug`: it holds a key.
#[derive(Clone)]
pub struct ClusterIdentity {
    current: Arc<RwLock<Arc<TlsState>>>,
    connections: Arc<PeerConnections>,
}

impl TlsState {
    fn configs(&self, channel: Channel) -> &ChannelConfigs {
        match channel {
            Channel::Raft => &self.raft,
            Channel::Gossip => &self.gossip,
        }
    }
}

impl ClusterIdentity {
    /// Derives the identity from a shared secret: `raft.secrets`, or `vault.token`. This replica's certificate comes
    /// from the first secret; certificates from the second one are trusted as well.
    pub fn derive(scope: &Scope, first: &SecretString, second: Option<&SecretString>) -> Result<Self, Error> {
        let ca = DerivedCa::new(first, scope)?;
        let mut cas = vec![ca.certificate()?];
        if let Some(second) = second {
            cas.push(DerivedCa::new(second, scope)?.certificate()?);
        }

        let mut roots = RootCertStore::empty();
        cas.iter().try_for_each(|ca| roots.add(ca.clone())).map_err(Error::Setup)?;

        let leaf = ca.issue(scope)?;
        let verifier = verifier(scope, roots, Naming::UriOrService)?;
        Self::build(verifier, &cas, vec![leaf.certificate], leaf.key, None).map_err(Error::Setup)
    }

    /// Reads the identity from files. After a renewal, read them again and call [`Self::replace`]. Fails if peers would
    /// reject the certificate at `now`.
    pub fn from_files(scope: &Scope, paths: &PeerFiles, now: Timestamp) -> Result<Self, Error> {
        let read = peer_files::read(paths)?;
        let verifier = verifier(scope, read.roots, Naming::UriOrService)?;
        peer_files::check(paths, scope, &verifier, &read.chain, now)?;
        let validity = x509::validity(&read.chain).ok();
        Self::build(verifier, &read.cas, read.chain, read.key, validity)
            .map_err(|cause| peer_files::unusable_key(paths, &cause))
    }

    /// Uses a certificate that Vault's PKI issued, if peers would accept it at `now`. Peers need the URI here, not only
    /// the DNS name: a CA in Vault issues certificates for others too, and roles for the service's DNS name are common,
    /// e.g. for the metrics page.
    pub fn from_vault(scope: &Scope, issued: &IssuedPeer, now: Timestamp) -> Result<Self, Error> {
        let read = issued.read(now)?;
        let verifier = verifier(scope, read.roots, Naming::Uri)?;
        issued_peer::check(scope, &verifier, &read.chain, now)?;
        let validity = x509::validity(&read.chain).ok();
        Self::build(verifier, &read.cas, read.chain, read.key, validity).map_err(Error::issued)
    }

    /// Switches to the certificate and CAs of `other`. Closes the connections to peers that are no longer trusted, and
    /// returns their number.
    pub fn replace(&self, other: &Self) -> usize {
        let new = other.state();
        *self.current.write() = Arc::clone(&new);
        self.connections.recheck(|chain, at| new.verifier.trusts(chain, at))
    }

    /// `None` for a derived certificate, which never expires.
    pub fn validity(&self) -> Option<Validity> {
        self.state().validity
    }

    /// What this replica shows to pods.
    pub fn certificate(&self) -> Arc<CertifiedKey> {
        Arc::clone(&self.state().certificate)
    }

    /// The CAs of all replicas, as PEM. Pods verify the controller with them.
    pub fn cas(&self) -> String {
        self.state().cas.clone()
    }

    /// For calls from pods, which show a token instead of a certificate.
    pub fn call_server(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.state().calls)
    }

    /// Closes `stream` once its peer is no longer trusted. If the identity was replaced during the handshake, the peer
    /// is checked again: a slow handshake must not bypass the new CAs.
    fn watch<S>(
        &self,
        stream: S,
        format: Format,
        chain: &[CertificateDer<'_>],
        handshake_state: &Arc<TlsState>,
    ) -> io::Result<PeerStream<S>> {
        let watched = self.connections.watch(stream, format, chain);
        let now = self.state();
        if Arc::ptr_eq(&now, handshake_state) || now.verifier.trusts(chain, UnixTime::now()) {
            return Ok(watched);
        }

        let refused = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        Err(io::Error::new(io::ErrorKind::InvalidData, refused))
    }

    fn state(&self) -> Arc<TlsState> {
        Arc::clone(&self.current.read())
    }

    fn build(
        verifier: Arc<PeerVerifier>,
        cas: &[CertificateDer<'_>],
        chain: Vec<CertificateDer<'static>>,
        key: PrivateKeyDer<'static>,
        validity: Option<Validity>,
    ) -> Result<Self, rustls::Error> {
        let certificate = Arc::new(CertifiedKey::from_der(chain.clone(), key.clone_key(), &provider())?);
        let mut calls = server(Arc::new(NoClientAuth), chain.clone(), key.clone_key())?;
        calls.alpn_protocols = vec![wire::proof::PROTOCOL.into()];

        let server = server(verifier.clone(), chain.clone(), key.clone_key())?;
        let client = client(Arc::clone(&verifier), chain, key)?;
        let configs = |channel: Channel| {
            let mut server = server.clone();
            let mut client = client.clone();
            server.alpn_protocols = channel.alpn();
            client.alpn_protocols = channel.alpn();
            ChannelConfigs { server: Arc::new(server), client: Arc::new(client) }
        };

        let state = TlsState {
            raft: configs(Channel::Raft),
            gossip: configs(Channel::Gossip),
            calls: Arc::new(calls),
            certificate,
            cas: crate::pem::encode(cas),
            verifier,
            validity,
        };
        Ok(Self { current: Arc::new(RwLock::new(Arc::new(state))), connections: Arc::default() })
    }

    /// [`Self::accept`] also checks the ALPN protocol; direct users of this configuration must do so themselves.
    pub fn server(&self, channel: Channel) -> Arc<ServerConfig> {
        Arc::clone(&self.state().configs(channel).server)
    }

    /// [`Self::connect`] also checks the ALPN protocol; direct users of this configuration must do so themselves.
    pub fn client(&self, channel: Channel) -> Arc<ClientConfig> {
        Arc::clone(&self.state().configs(channel).client)
    }

    /// The name for a TLS connector, whatever the peer's address.
    pub fn server_name() -> ServerName<'static> {
        ServerName::try_from(SERVER_NAME).expect("a constant that is a DNS name")
    }

    /// Runs the server's handshake, without a timeout. [`super::explain`] explains its errors.
    pub async fn accept<S>(&self, channel: Channel, stream: S) -> io::Result<PeerStream<server::TlsStream<S>>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let state = self.state();
        let stream = TlsAcceptor::from(Arc::clone(&state.configs(channel).server)).accept(stream).await?;
        let session = stream.get_ref().1;
        let format = channel.format(session.alpn_protocol())?;
        let chain = session.peer_certificates().unwrap_or_default().to_vec();
        self.watch(stream, format, &chain, &state)
    }

    /// Runs the client's handshake, without a timeout. Whether the peer accepts this replica's certificate shows only
    /// with the first read. [`super::explain`] explains the errors of both.
    pub async fn connect<S>(&self, channel: Channel, stream: S) -> io::Result<PeerStream<client::TlsStream<S>>>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let state = self.state();
        let connector = TlsConnector::from(Arc::clone(&state.configs(channel).client));
        let stream = connector.connect(Self::server_name(), stream).await?;
        let session = stream.get_ref().1;
        let format = channel.format(session.alpn_protocol())?;
        let chain = session.peer_certificates().unwrap_or_default().to_vec();
        self.watch(stream, format, &chain, &state)
    }
}

fn verifier(scope: &Scope, roots: RootCertStore, naming: Naming) -> Result<Arc<PeerVerifier>, Error> {
    let verifier = PeerVerifier::new(scope.clone(), naming, roots, &Arc::new(provider()));
    verifier.map(Arc::new).map_err(|cause| Error::Setup(rustls::Error::General(cause.to_string())))
}

fn server(
    verifier: Arc<dyn ClientCertVerifier>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ServerConfig, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain, key)?;

    // Peers stay connected, so resumption saves nothing. It would skip the certificate check, and early data can be
    // replayed.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config.max_early_data_size = 0;
    Ok(config)
}

fn client(
    verifier: Arc<PeerVerifier>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, rustls::Error> {
    let mut config = ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_auth_cert(chain, key)?;
    config.resumption = Resumption::disabled();
    config.enable_early_data = false;

    // The name is the same for all peers, so there is no reason to send it.
    config.enable_sni = false;
    Ok(config)
}
