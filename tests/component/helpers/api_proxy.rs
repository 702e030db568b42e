//! A proxy in front of the API server that ends watches or replaces a word in what passes.
//!
//! Plain TCP from the client, TLS to the API server. Clients have to bring a token.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_rustls::TlsConnector;
use tokio_util::task::AbortOnDropHandle;

use crate::helpers::accounts::kubeconfig;
use crate::helpers::controller::Settings;
use crate::helpers::suite::Suite;

/// Stops when dropped.
pub(crate) struct ApiProxy {
    kubeconfig: PathBuf,
    end_watches: watch::Sender<bool>,
    watches: Arc<AtomicUsize>,
    _task: AbortOnDropHandle<()>,
}

/// A word and its replacement. Both have the same length, so that lengths in headers stay right.
pub(crate) type Replacement = (&'static str, &'static str);

#[derive(Clone)]
struct Route {
    server: SocketAddr,
    tls: TlsConnector,
    replacement: Option<Replacement>,
    end_watches: watch::Receiver<bool>,
    watches: Arc<AtomicUsize>,
}

impl ApiProxy {
    pub(crate) async fn start(suite: &Suite, replacement: Option<Replacement>) -> Result<Self> {
        let plane = suite.bed.control_plane();
        let mut roots = rustls::RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(plane.ca().as_bytes())?)?;

        let tls = rustls::ClientConfig::builder_with_provider(testbed::tls_provider().into())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let port = plane.url().rsplit(':').next().context("no port")?.parse()?;
        let listener = TcpListener::bind(SocketAddr::new(suite.address(), 6443)).await?;
        let address = listener.local_addr()?;

        let (end_watches, ends_watches) = watch::channel(false);
        let watches = Arc::new(AtomicUsize::new(0));
        let route = Route {
            server: SocketAddr::new(plane.ip().into(), port),
            tls: TlsConnector::from(Arc::new(tls)),
            replacement,
            end_watches: ends_watches,
            watches: watches.clone(),
        };

        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // Broken connections are expected here.
                tokio::spawn(route.clone().pass(stream));
            }
        });

        let kubeconfig = admin_kubeconfig(suite, address).await?;
        Ok(Self { kubeconfig, end_watches, watches, _task: AbortOnDropHandle::new(task) })
    }

    /// A kubeconfig of an administrator, for this proxy.
    pub(crate) fn kubeconfig(&self) -> PathBuf {
        self.kubeconfig.clone()
    }

    /// For a controller behind this proxy.
    pub(crate) fn settings(&self) -> Settings {
        Settings { kubeconfig: Some(self.kubeconfig()), ..Settings::default() }
    }

    /// While `on`, each watch ends as soon as it has begun. Open watches end at once.
    pub(crate) fn end_watches(&self, on: bool) {
        self.end_watches.send_replace(on);
    }

    /// Watches begun so far, apart from those of labelled pods.
    pub(crate) fn watches(&self) -> usize {
        self.watches.load(Ordering::Relaxed)
    }
}

async fn admin_kubeconfig(suite: &Suite, address: SocketAddr) -> Result<PathBuf> {
    let name = suite.name("proxied");
    let bed = &suite.bed;
    bed.kubectl(&["create", "serviceaccount", &name, "-n", "default"]).await?;

    let (role, account) = ("--clusterrole=cluster-admin", format!("--serviceaccount=default:{name}"));
    bed.kubectl(&["create", "clusterrolebinding", &name, role, &account]).await?;

    let token = bed.kubectl(&["create", "token", &name, "-n", "default"]).await?;
    kubeconfig(suite, &format!("http://{address}"), &token)
}

impl Route {
    async fn pass(mut self, inner: TcpStream) -> Result<()> {
        let outer = TcpStream::connect(self.server).await?;
        let outer = self.tls.connect(ServerName::IpAddress(self.server.ip().into()), outer).await?;
        let (from_client, to_client) = split(inner);
        let (from_server, to_server) = split(outer);
        let (asked, is_watch) = watch::channel(false);

        let mut end_watches = self.end_watches.clone();
        let broken = end_watches.wait_for(|on| *on);
        let watched = is_watch.clone();
        let end_of_watch = async move {
            // Only watches are ended; other requests may finish.
            if broken.await.is_ok() && *watched.borrow() {
                return;
            }
            std::future::pending::<()>().await;
        };

        tokio::select! {
            done = self.clone().requests(from_client, to_server, asked) => done,
            done = self.answers(from_server, to_client, is_watch) => done,
            () = end_of_watch => Ok(()),
        }
    }

    async fn requests(
        self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
        asked: watch::Sender<bool>,
    ) -> Result<()> {
        let mut buffer = vec![0; 64 << 10];
        loop {
            let read = from.read(&mut buffer).await?;
            if read == 0 {
                return Ok(());
            }

            // A request's first line arrives in one piece.
            let request = String::from_utf8_lossy(&buffer[..read]);
            if request.contains("watch=") {
                self.watches.fetch_add(usize::from(!request.contains("vault-approle")), Ordering::Relaxed);
                asked.send_replace(true);
            }

            to.write_all(&buffer[..read]).await?;
            to.flush().await?;
        }
    }

    async fn answers(
        &mut self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
        is_watch: watch::Receiver<bool>,
    ) -> Result<()> {
        let mut buffer = vec![0; 64 << 10];
        loop {
            let read = from.read(&mut buffer).await?;
            if read == 0 {
                return Ok(());
            }
            if let Some((word, other)) = self.replacement {
                replace(&mut buffer[..read], word.as_bytes(), other.as_bytes());
            }

            to.write_all(&buffer[..read]).await?;
            if *is_watch.borrow() && *self.end_watches.borrow() {
                return Ok(());
            }
        }
    }
}

fn replace(bytes: &mut [u8], word: &[u8], other: &[u8]) {
    let at: Vec<usize> =
        bytes.windows(word.len()).enumerate().filter(|(_, part)| *part == word).map(|(at, _)| at).collect();
    for start in at {
        bytes[start..start + word.len()].copy_from_slice(other);
    }
}
