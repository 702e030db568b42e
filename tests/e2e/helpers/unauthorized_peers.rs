//! Clients that speak the peers' protocol without being a peer.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rcgen::{CertificateParams, KeyPair, SanType};
use rustls::ClientConfig;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use secrecy::SecretString;
use support::certificates::new_ca;
use support::installation::controller::NAME;
use tls::crypto::AnyCertificate;
use tls::{Channel, ClusterIdentity, Scope};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, duplex, split};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// The controller allows 2 s for a handshake.
pub(crate) const CLOSE_LIMIT: Duration = Duration::from_secs(15);
const PIPE: usize = 64 << 10;

/// Wrong credentials for the cluster of `token` in `namespace`, each with the expected reason for the refusal.
pub(crate) struct UnauthorizedPeers {
    valid: ClientConfig,
    others: Vec<(&'static str, ClientConfig)>,
}

impl UnauthorizedPeers {
    pub(crate) fn of(namespace: &str, token: &str, channel: Channel) -> Result<Self> {
        let identity = |namespace: &str, token: &str| {
            let (namespace, service) = (namespace.to_owned(), NAME.to_owned());
            let scope = Scope { namespace, service, cluster: String::new() };
            ClusterIdentity::derive(&scope, &SecretString::from(token), None)
        };

        let valid = identity(namespace, token)?;
        let certified = |identity: &ClusterIdentity| trusting_any(ClientConfig::clone(&identity.client(channel)));
        let others = vec![
            ("no certificate", trusting_any(without_certificate(&valid.client(channel))?)),
            ("the certificate of another token", certified(&identity(namespace, "hvs.another-token-of-that-length")?)),
            ("the certificate of the same token in another namespace", certified(&identity("elsewhere", token)?)),
        ];
        Ok(Self { valid: certified(&valid), others })
    }

    /// Adds certificates for another controller and for the metrics page. Returns their CA, for the server to trust.
    pub(crate) fn add_other_names(&mut self) -> Result<String> {
        let ca = new_ca("other names")?;
        for (shows, name) in [
            ("another URI", SanType::URI("kubernetes-vault://team/kubernetes-vault/peer".try_into()?)),
            ("a DNS name alone", SanType::DnsName(NAME.try_into()?)),
        ] {
            let (key, mut params, mut config) =
                (KeyPair::generate()?, CertificateParams::default(), self.valid.clone());
            params.subject_alt_names.push(name);

            let chain = vec![params.signed_by(&key, &ca)?.into()];
            let certified = CertifiedKey::from_der(chain, key.into(), &testbed::tls_provider())?;
            config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certified));
            self.others.push((shows, config));
        }

        Ok(ca.pem())
    }

    /// The same credentials, for the port of an init container.
    pub(crate) fn towards_pods(mut self) -> Self {
        for config in self.others.iter_mut().map(|(_, config)| config).chain([&mut self.valid]) {
            config.alpn_protocols = vec![wire::proof::PROTOCOL.into()];
        }
        self
    }

    /// The server closes each connection without sending application data.
    pub(crate) async fn are_refused(&self, address: Ipv4Addr, port: u16) -> Result<()> {
        for (shows, config) in &self.others {
            let stream = TcpStream::connect((address, port)).await?;
            let connector = TlsConnector::from(Arc::new(config.clone()));

            // With TLS 1.3 the client's handshake succeeds before the server rejects its certificate.
            let connected = timeout(CLOSE_LIMIT, connector.connect(ClusterIdentity::server_name(), stream)).await?;
            let mut stream = connected.with_context(|| format!("port {port}, {shows}"))?;
            let mut answer = Vec::new();
            let ended = timeout(CLOSE_LIMIT, stream.read_to_end(&mut answer)).await;
            let ended = ended.with_context(|| format!("port {port} does not close a connection with {shows}"))?;
            ensure!(ended.is_err() && answer.is_empty(), "port {port} answered {answer:?} to a client with {shows}");
        }

        Ok(())
    }

    /// A recorded handshake is of no use to another client.
    pub(crate) async fn cannot_replay(&self, address: Ipv4Addr, port: u16) -> Result<()> {
        let stream = TcpStream::connect((address, port)).await?;
        let (near, far) = duplex(PIPE);
        let ((mut client_bytes, mut client_answers), (mut from, mut to)) = (split(far), stream.into_split());
        let forwards = tokio::spawn(async move {
            let (mut recorded, mut piece) = (Vec::new(), [0; 4096]);
            while let Ok(read @ 1..) = client_bytes.read(&mut piece).await {
                recorded.extend_from_slice(&piece[..read]);
                if to.write_all(&piece[..read]).await.is_err() {
                    break;
                }
            }

            recorded
        });

        let answers = tokio::spawn(async move { copy(&mut from, &mut client_answers).await });
        let connector = TlsConnector::from(Arc::new(self.valid.clone()));
        let valid = timeout(CLOSE_LIMIT, connector.connect(ClusterIdentity::server_name(), near)).await?;
        drop(valid.with_context(|| format!("port {port} rejects a peer"))?);

        let recorded = forwards.await?;
        answers.abort();

        let mut thief = TcpStream::connect((address, port)).await?;
        thief.write_all(&recorded).await?;

        let ended = timeout(CLOSE_LIMIT, thief.read_to_end(&mut Vec::new())).await;
        ended.with_context(|| format!("port {port} does not close a connection with a replayed handshake"))?.ok();
        Ok(())
    }
}

fn trusting_any(mut config: ClientConfig) -> ClientConfig {
    config.dangerous().set_certificate_verifier(Arc::new(AnyCertificate::default()));
    config
}

fn without_certificate(like: &ClientConfig) -> Result<ClientConfig> {
    let builder =
        ClientConfig::builder_with_provider(Arc::new(testbed::tls_provider())).with_safe_default_protocol_versions()?;
    let mut config =
        builder.dangerous().with_custom_certificate_verifier(Arc::new(AnyCertificate::default())).with_no_client_auth();
    config.alpn_protocols.clone_from(&like.alpn_protocols);
    Ok(config)
}
