//! Handshakes between both ends in one process, over an in-memory pipe.

mod derived;
mod from_files;
mod from_vault;
mod go_version;
mod replacement;
mod scrapers;
mod unauthenticated;

use std::io;
use std::sync::Arc;

use crate::crypto::AnyCertificate;
use rustls::ClientConfig;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use secrecy::SecretString;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio_rustls::TlsConnector;

use super::*;

const TOKEN: &str = "hvs.canarycanarycanarycanary";

/// Enough for a handshake: no test waits for the peer to read.
const PIPE_BYTES: usize = 64 * 1024;

fn scope() -> Scope {
    Scope { namespace: "kube-system".to_owned(), service: "kubernetes-vault".to_owned(), cluster: String::new() }
}

fn secret(text: &str) -> SecretString {
    SecretString::from(text)
}

fn derived(text: &str, scope: &Scope) -> ClusterIdentity {
    ClusterIdentity::derive(scope, &secret(text), None).unwrap()
}

/// Accepts a connection, reads a request and answers it. Returns the request.
async fn serve(identity: &ClusterIdentity, pipe: DuplexStream) -> io::Result<Vec<u8>> {
    let mut stream = identity.accept(Channel::Raft, pipe).await?;
    let mut received = vec![0; 4];
    stream.read_exact(&mut received).await?;
    stream.write_all(b"pong").await?;
    stream.flush().await?;
    Ok(received)
}

/// Connects, sends a request and returns the answer.
async fn call<S>(stream: impl Future<Output = io::Result<S>>) -> io::Result<Vec<u8>>
where
    S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin,
{
    let mut stream = stream.await?;
    stream.write_all(b"ping").await?;
    stream.flush().await?;
    let mut received = vec![0; 4];
    stream.read_exact(&mut received).await?;
    Ok(received)
}

type Outcome = Result<Vec<u8>, PeerTlsError>;

/// The results of the client and of the server.
async fn connect_both(client: &ClusterIdentity, server: &ClusterIdentity) -> (Outcome, Outcome) {
    let (near, far) = duplex(PIPE_BYTES);
    let (called, served) = tokio::join!(call(client.connect(Channel::Raft, near)), serve(server, far));
    (called.map_err(|error| explain(&error)), served.map_err(|error| explain(&error)))
}

async fn assert_connect(one: &ClusterIdentity, other: &ClusterIdentity) {
    for (client, server) in [(one, other), (other, one)] {
        assert_eq!(connect_both(client, server).await, (Ok(b"pong".to_vec()), Ok(b"ping".to_vec())));
    }
}

/// Connects with a client that accepts any server, so that only the server can reject.
async fn connect_accepting(config: ClientConfig, server: &ClusterIdentity) -> (Outcome, Outcome) {
    let (near, far) = duplex(PIPE_BYTES);
    let connector = TlsConnector::from(Arc::new(config));
    let connect = connector.connect(ClusterIdentity::server_name(), near);
    let (called, served) = tokio::join!(call(connect), serve(server, far));
    (called.map_err(|error| explain(&error)), served.map_err(|error| explain(&error)))
}

/// A client with the certificate `own`, or none, that accepts any server.
fn accepting_client(
    own: Option<(Vec<CertificateDer<'static>>, PrivateKeyDer<'static>)>,
    versions: &[&'static rustls::SupportedProtocolVersion],
) -> ClientConfig {
    let builder = ClientConfig::builder_with_provider(Arc::new(crate::crypto::provider()))
        .with_protocol_versions(versions)
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate::default()));
    let mut config = match own {
        Some((chain, key)) => builder.with_client_auth_cert(chain, key).unwrap(),
        None => builder.with_no_client_auth(),
    };

    config.alpn_protocols = Channel::Raft.alpn();
    config
}
