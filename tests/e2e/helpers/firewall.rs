//! A firewall in front of Vault that does not pass a TLS hello of two packets.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::Result;
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use tokio::io::{AsyncWriteExt as _, copy, copy_bidirectional, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_util::task::AbortOnDropHandle;

/// The payload of a packet in a usual overlay network.
const PACKET_BYTES: u16 = 1_400;

/// A record with the fatal alert `decode_error`.
const ALERT: [u8; 7] = [21, 3, 3, 0, 2, 2, 50];

/// What it does with a long hello.
#[derive(Clone, Copy)]
pub(crate) enum Reaction {
    Silence,
    Reset,
    Alert,
    /// Like an ingress controller that finds no server name in the first packet: it ends TLS, and sends plain HTTP to Vault.
    OwnCertificate,
    /// The same, with a certificate that the case adds to the CAs.
    TrustedCertificate,
}

pub(crate) struct Firewall {
    pub(crate) url: String,
    /// Its own, as PEM. It signs itself, and has Vault's address.
    pub(crate) certificate: String,
    long_hellos: Arc<AtomicUsize>,
    _task: AbortOnDropHandle<()>,
}

impl Firewall {
    /// It listens at Vault's address, which is in Vault's certificate.
    pub(crate) async fn start(vault_url: &str, reaction: Reaction) -> Result<Self> {
        let vault: SocketAddr = vault_url.trim_start_matches("https://").parse()?;
        let listener = TcpListener::bind((vault.ip(), 0)).await?;
        let url = format!("https://{}", listener.local_addr()?);

        let (acceptor, certificate) = own_certificate(vault.ip())?;

        let long_hellos = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&long_hellos);
        let task = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(serve(client, vault, reaction, acceptor.clone(), Arc::clone(&counter)));
            }
        });

        Ok(Self { url, certificate, long_hellos, _task: AbortOnDropHandle::new(task) })
    }

    pub(crate) fn long_hellos(&self) -> usize {
        self.long_hellos.load(Ordering::Relaxed)
    }
}

async fn serve(
    mut client: TcpStream,
    vault: SocketAddr,
    reaction: Reaction,
    tls: TlsAcceptor,
    counter: Arc<AtomicUsize>,
) -> Result<()> {
    let mut header = [0; 5];
    client.peek(&mut header).await?;
    if u16::from_be_bytes([header[3], header[4]]) < PACKET_BYTES {
        copy_bidirectional(&mut client, &mut TcpStream::connect(vault).await?).await?;
        return Ok(());
    }

    counter.fetch_add(1, Ordering::Relaxed);
    match reaction {
        // The kernel resets a connection that is closed with unread bytes.
        Reaction::Reset => return Ok(()),
        Reaction::Silence => {}
        Reaction::Alert => client.write_all(&ALERT).await?,
        Reaction::OwnCertificate | Reaction::TrustedCertificate => {
            copy_bidirectional(&mut tls.accept(client).await?, &mut TcpStream::connect(vault).await?).await?;
            return Ok(());
        }
    }

    copy(&mut client, &mut sink()).await?;
    Ok(())
}

fn own_certificate(ip: IpAddr) -> Result<(TlsAcceptor, String)> {
    let made = rcgen::generate_simple_self_signed([ip.to_string()])?;
    let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());

    let config = ServerConfig::builder_with_provider(testbed::tls_provider().into())
        .with_safe_default_protocol_versions()?
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)?;
    Ok((Arc::new(config).into(), made.cert.pem()))
}
