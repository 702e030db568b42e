//! TLS for the metrics listener: certificate and CAs from files or from Vault, reloaded on changes.
//!
//! If TLS is configured, metrics are never served without it. So the listener starts only after Vault has issued the
//! certificate.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rustls::ServerConfig;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::error::Error;
use super::reload;
use crate::admin;
use crate::metrics::{Metrics, TlsUse};
use config::{ClientCas, Config, PrometheusTls, ServingCertificate};
use domain::ids::Timestamp;
use tls::{self, ConfiguredFile, ScraperCas, ServerCertificate};
use util::clock::Clock;
use util::files::WatchedFiles;
use vault::{CertificateRequest, Handle, IssuedCertificate};

const CERT: &str = "prometheus.tls.certFile";
const KEY: &str = "prometheus.tls.certKey";
const CA: &str = "prometheus.tls.caCert";
/// The configuration key for error messages.
pub(crate) const CA_BACKENDS: &str = "prometheus.tls.vaultCABackends";

/// The parts of the TLS configuration.
struct Parts {
    shown: Option<ServerCertificate>,
    clients: Clients,
}

enum Clients {
    Any,
    /// Client certificates are required, but the CAs are not loaded yet.
    Pending,
    Known(ScraperCas),
}

pub(crate) struct ScraperTls {
    parts: Mutex<Parts>,
    config: watch::Sender<Option<Arc<ServerConfig>>>,
    metrics: Arc<Metrics>,
    clock: Arc<dyn Clock>,
}

impl ScraperTls {
    /// Loads the files and reloads them when they change; requests the rest from Vault. Runs until `stop`.
    ///
    /// # Errors
    /// A file that cannot be used.
    pub(crate) fn start(
        config: &Config,
        tls: &PrometheusTls,
        vault: &Handle,
        (metrics, clock): (Arc<Metrics>, Arc<dyn Clock>),
        tasks: &TaskTracker,
        stop: &CancellationToken,
    ) -> Result<Arc<Self>, Error> {
        let clients = if tls.clients.is_some() { Clients::Pending } else { Clients::Any };
        let parts = Mutex::new(Parts { shown: None, clients });
        let this = Arc::new(Self { parts, config: watch::Sender::new(None), metrics, clock });
        let spawn = |work: BoxFuture<'static, ()>| {
            let stop = stop.clone();
            tasks.spawn(async move { stop.run_until_cancelled(work).await });
        };
        match &tls.clients {
            None => {}
            Some(ClientCas::File(path)) => {
                let watched = WatchedFiles::new([path.clone()]);
                this.trust_cas_from_file(path).map_err(Error::ScraperTls)?;
                let (own, file) = (Arc::clone(&this), path.clone());
                let load = move || own.trust_cas_from_file(&file);
                let metrics = Arc::clone(&this.metrics);
                spawn(Box::pin(reload::run(watched, TlsUse::MetricsClients, metrics, load)));
            }
            Some(ClientCas::VaultPki(mounts)) => {
                let (own, vault, mounts) = (Arc::clone(&this), vault.clone(), mounts.clone());
                spawn(Box::pin(async move {
                    let failing = |failing| own.metrics.tls_reloaded(TlsUse::MetricsClients, failing);
                    vault
                        .run_ca_polling(CA_BACKENDS, &mounts, |bundle| own.trust_cas_from_vault(bundle), failing)
                        .await;
                }));
            }
        }
        match &tls.certificate {
            ServingCertificate::Files { cert, key } => {
                let watched = WatchedFiles::new([cert.clone(), key.clone()]);
                this.load_certificate_files(cert, key).map_err(Error::ScraperTls)?;
                let (own, files) = (Arc::clone(&this), (cert.clone(), key.clone()));
                let load = move || own.load_certificate_files(&files.0, &files.1);
                let metrics = Arc::clone(&this.metrics);
                spawn(Box::pin(reload::run(watched, TlsUse::Metrics, metrics, load)));
            }
            ServingCertificate::VaultPki { mount, role } => {
                let request = CertificateRequest {
                    mount: mount.clone(),
                    role: role.clone(),
                    common_name: config.kubernetes.service.clone(),
                    alt_names: std::env::var("HOSTNAME").unwrap_or_default(),
                    ip_sans: own_address().map(|ip| ip.to_string()).unwrap_or_default(),
                    ..CertificateRequest::default()
                };
                let (own, vault) = (Arc::clone(&this), vault.clone());
                let clock = own.clock.clone();
                spawn(Box::pin(async move {
                    let (now, never) = (move || clock.now().0 / 1000, Notify::new());
                    vault
                        .run_certificate_renewal(request, None, &never, now, |issued| {
                            own.use_issued_certificate(&issued)
                        })
                        .await;
                }));
            }
        }
        Ok(this)
    }

    /// The options of the listener, once certificate and CAs are loaded.
    pub(crate) async fn listening(self: &Arc<Self>) -> admin::Options {
        let mut config = self.config.subscribe();
        // The channel stays open, because `self` owns the sender.
        let _ = config.wait_for(Option::is_some).await;
        admin::Options { tls: Some(config), observer: Some(Arc::new(ScraperRejections(Arc::clone(&self.metrics)))) }
    }

    fn load_certificate_files(&self, cert: &Path, key: &Path) -> Result<(), tls::Error> {
        self.use_certificate(read_certificate(cert, key, self.clock.now())?)
    }

    fn use_issued_certificate(&self, issued: &IssuedCertificate) -> Result<(), tls::Error> {
        let shown =
            ServerCertificate::from_vault(&issued.certificate, &issued.ca_chain, &issued.private_key, self.clock.now());
        let taken = shown.and_then(|shown| self.use_certificate(shown));
        self.metrics.tls_reloaded(TlsUse::Metrics, taken.is_err());
        taken
    }

    fn trust_cas_from_file(&self, path: &Path) -> Result<(), tls::Error> {
        self.trust_cas(read_cas(path)?)
    }

    fn trust_cas_from_vault(&self, bundle: &str) -> Result<(), tls::Error> {
        let taken = ScraperCas::from_vault(bundle).and_then(|cas| self.trust_cas(cas));
        self.metrics.tls_reloaded(TlsUse::MetricsClients, taken.is_err());
        taken
    }

    fn use_certificate(&self, shown: ServerCertificate) -> Result<(), tls::Error> {
        let validity = shown.validity;
        self.change(|parts| parts.shown = Some(shown))?;
        self.metrics.certificate_expires(TlsUse::Metrics, Some(validity));
        Ok(())
    }

    fn trust_cas(&self, cas: ScraperCas) -> Result<(), tls::Error> {
        let validity = cas.validity;
        self.change(|parts| parts.clients = Clients::Known(cas))?;
        self.metrics.certificate_expires(TlsUse::MetricsClients, Some(validity));
        Ok(())
    }

    /// Changes one part, and rebuilds the TLS configuration. Each part was checked separately.
    fn change(&self, change: impl FnOnce(&mut Parts)) -> Result<(), tls::Error> {
        let mut parts = self.parts.lock();
        change(&mut parts);
        let (Some(shown), clients) = (&parts.shown, &parts.clients) else { return Ok(()) };
        let clients = match clients {
            Clients::Any => None,
            Clients::Pending => return Ok(()),
            Clients::Known(cas) => Some(cas),
        };
        self.config.send_replace(Some(tls::scraper_config(shown, clients)?));
        Ok(())
    }
}

/// Reads `prometheus.tls.certFile` and `prometheus.tls.certKey`, which must be valid at `now`.
pub(crate) fn read_certificate(cert: &Path, key: &Path, now: Timestamp) -> Result<ServerCertificate, tls::Error> {
    ServerCertificate::from_files(&ConfiguredFile::new(CERT, cert), &ConfiguredFile::new(KEY, key), now)
}

/// Reads `prometheus.tls.caCert`.
pub(crate) fn read_cas(path: &Path) -> Result<ScraperCas, tls::Error> {
    ScraperCas::from_file(&ConfiguredFile::new(CA, path))
}

/// Counts rejected scrapers.
pub(crate) struct ScraperRejections(pub(crate) Arc<Metrics>);

impl admin::RejectionObserver for ScraperRejections {
    fn cause(&self, error: &io::Error) -> &'static str {
        tls::scraper_error_label(error)
    }

    fn refused(&self, cause: &'static str) {
        self.0.scraper_refused(cause);
    }
}

/// The pod's IP address: from the downward API, or the source address of packets to the API server (none is sent).
fn own_address() -> Option<IpAddr> {
    if let Some(ip) = std::env::var("POD_IP").ok().and_then(|text| text.parse().ok()) {
        return Some(ip);
    }
    let server: IpAddr = std::env::var("KUBERNETES_SERVICE_HOST").ok()?.parse().ok()?;
    let any: SocketAddr = if server.is_ipv4() { "0.0.0.0:0".parse().ok()? } else { "[::]:0".parse().ok()? };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect((server, 443)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
