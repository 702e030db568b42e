//! TLS for the metrics listener: certificate and CAs from files or from Vault, reloaded on changes.
//!
//! If TLS is configured, metrics are never served without it. So the listener starts only after Vault has issued the
//! certificate.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::ServerConfig;
use tokio::sync::{Notify, watch};

use crate::metrics::{Metrics, TlsUse};
use crate::tasks::Tasks;
use crate::tls_reload;
use config::{ClientCas, Config, PrometheusTls, ServingCertificate};
use delivery::clock::Clock;
use options::certificates::{METRICS_CA_BACKENDS, read_cas, read_certificate};
use tls::{self, ScraperCas, ServerCertificate};
use util::files::WatchedFiles;
use vault::{CertificateRequest, Handle, IssuedCertificate};

/// The parts of the TLS configuration.
struct Parts {
    certificate: Option<ServerCertificate>,
    clients: Clients,
}

enum Clients {
    Any,
    /// Client certificates are required, but the CAs are not loaded yet.
    Pending,
    Known(ScraperCas),
}

pub(super) struct MetricsTls {
    parts: Mutex<Parts>,
    config: watch::Sender<Option<Arc<ServerConfig>>>,
    metrics: Arc<Metrics>,
    clock: Arc<dyn Clock>,
}

impl MetricsTls {
    /// Loads the files and reloads them when they change; requests the rest from Vault.
    ///
    /// # Errors
    /// A file that cannot be used.
    pub(super) fn start(
        config: &Config,
        tls: &PrometheusTls,
        vault: &Handle,
        metrics: Arc<Metrics>,
        clock: Arc<dyn Clock>,
        tasks: &Tasks,
    ) -> Result<Arc<Self>, tls::Error> {
        let clients = if tls.clients.is_some() { Clients::Pending } else { Clients::Any };
        let parts = Mutex::new(Parts { certificate: None, clients });
        let this = Arc::new(Self { parts, config: watch::Sender::new(None), metrics, clock });

        match &tls.clients {
            None => {}
            Some(ClientCas::File(path)) => {
                let watched = WatchedFiles::new([path.clone()]);
                this.trust_cas_from_file(path)?;

                let own = Arc::clone(&this);
                let file = path.clone();
                let load = move || own.trust_cas_from_file(&file);
                tasks.spawn(tls_reload::run(watched, TlsUse::MetricsClients, this.metrics.clone(), load));
            }
            Some(ClientCas::VaultPki(mounts)) => {
                let own = Arc::clone(&this);
                let vault = vault.clone();
                let mounts = mounts.clone();
                tasks.spawn(async move {
                    let failing = |failing| own.metrics.tls_reloaded(TlsUse::MetricsClients, failing);
                    vault
                        .run_ca_polling(
                            METRICS_CA_BACKENDS,
                            &mounts,
                            |bundle| own.trust_cas_from_vault(bundle),
                            failing,
                        )
                        .await;
                });
            }
        }

        match &tls.certificate {
            ServingCertificate::Files { cert, key } => {
                let watched = WatchedFiles::new([cert.clone(), key.clone()]);
                this.load_certificate_files(cert, key)?;

                let own = Arc::clone(&this);
                let files = (cert.clone(), key.clone());
                let load = move || own.load_certificate_files(&files.0, &files.1);
                tasks.spawn(tls_reload::run(watched, TlsUse::Metrics, this.metrics.clone(), load));
            }
            ServingCertificate::VaultPki { mount, role } => {
                let request = CertificateRequest {
                    mount: mount.clone(),
                    role: role.clone(),
                    common_name: config.kubernetes.service.clone(),
                    alt_names: std::env::var("HOSTNAME").unwrap_or_default(),
                    ip_sans: own_address().map_or_default(|ip| ip.to_string()),
                    ..CertificateRequest::default()
                };

                let own = Arc::clone(&this);
                let vault = vault.clone();
                let clock = own.clock.clone();
                tasks.spawn(async move {
                    let now = move || clock.now().0 / 1000;
                    let never = Notify::new();
                    vault
                        .run_certificate_renewal(request, None, &never, now, |issued| {
                            own.use_issued_certificate(&issued)
                        })
                        .await;
                });
            }
        }

        Ok(this)
    }

    /// The current TLS configuration, once certificate and CAs are loaded.
    pub(super) async fn loaded(&self) -> watch::Receiver<Option<Arc<ServerConfig>>> {
        let mut config = self.config.subscribe();
        // The channel stays open, because `self` owns the sender.
        let _ = config.wait_for(Option::is_some).await;
        config
    }

    fn load_certificate_files(&self, cert: &Path, key: &Path) -> Result<(), tls::Error> {
        self.use_certificate(read_certificate(cert, key, self.clock.now())?)
    }

    fn use_issued_certificate(&self, issued: &IssuedCertificate) -> Result<(), tls::Error> {
        let certificate =
            ServerCertificate::from_vault(&issued.certificate, &issued.ca_chain, &issued.private_key, self.clock.now());
        let result = certificate.and_then(|certificate| self.use_certificate(certificate));
        self.metrics.tls_reloaded(TlsUse::Metrics, result.is_err());
        result
    }

    fn trust_cas_from_file(&self, path: &Path) -> Result<(), tls::Error> {
        self.trust_cas(read_cas(path)?)
    }

    fn trust_cas_from_vault(&self, bundle: &str) -> Result<(), tls::Error> {
        let result = ScraperCas::from_vault(bundle).and_then(|cas| self.trust_cas(cas));
        self.metrics.tls_reloaded(TlsUse::MetricsClients, result.is_err());
        result
    }

    fn use_certificate(&self, certificate: ServerCertificate) -> Result<(), tls::Error> {
        let validity = certificate.validity;
        self.change(|parts| parts.certificate = Some(certificate))?;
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

        let (Some(certificate), clients) = (&parts.certificate, &parts.clients) else { return Ok(()) };
        let clients = match clients {
            Clients::Any => None,
            Clients::Pending => return Ok(()),
            Clients::Known(cas) => Some(cas),
        };
        self.config.send_replace(Some(tls::scraper_config(certificate, clients)?));
        Ok(())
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
