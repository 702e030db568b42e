//! This replica's peer certificate: loaded at startup, reloaded on renewal.

mod stored;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::sleep;

use super::error::Error;
use super::monitoring::state::Startup;
use crate::metrics::{Metrics, TlsUse};
use crate::tasks::Tasks;
use crate::tls_reload;
use config::{Config, PeerIdentity, PeerPki};
use delivery::clock::Clock;
use delivery::ports::SecretIssuer;
use domain::backoff;
use options::certificates::PEERS_CA_BACKENDS;
use options::scope;
use tls::{self, ClusterIdentity, IssuedPeer, PEER_TTL, PeerFiles, Scope};
use util::causes::with_causes;
use util::files::WatchedFiles;
use vault::{CA_PROPAGATION_TIME, CertificateRequest, Handle, IssuedCertificate, SetupError};

/// The minimum interval of log lines while the first certificate is missing. The attempts between two lines count as
/// one renewal in the metrics.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Deps<'a> {
    pub(super) config: &'a Config,
    pub(super) vault: Handle,
    pub(super) metrics: Arc<Metrics>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) startup: &'a Startup,
    pub(super) tasks: &'a Tasks,
}

/// Creates the configured identity, and keeps it up to date. Waits for Vault if Vault must issue the certificate.
///
/// # Errors
/// A file that cannot be used.
pub(super) async fn establish(deps: Deps<'_>) -> Result<Option<ClusterIdentity>, Error> {
    let scope = scope(deps.config);
    let identity = match &deps.config.raft.identity {
        PeerIdentity::Files(files) => from_files(&deps, scope, files)?,
        PeerIdentity::VaultPki(pki) => from_vault(deps, scope, pki).await,
        PeerIdentity::Secrets(first, second) => ClusterIdentity::derive(&scope, first, second.as_ref())?,
        PeerIdentity::Token(token) => ClusterIdentity::derive(&scope, token, None)?,
        PeerIdentity::None { why } => {
            tracing::info!("replicas cannot authenticate each other, so this must be the only one: {why}");
            return Ok(None);
        }
    };
    Ok(Some(identity))
}

/// How peers authenticate each other, in words.
pub(super) fn description(identity: &PeerIdentity) -> &'static str {
    match identity {
        PeerIdentity::Files(_) => "certificates of raft.tls",
        PeerIdentity::VaultPki(_) => "certificates of raft.tls from Vault",
        PeerIdentity::Secrets(..) => "keys derived from raft.secrets",
        PeerIdentity::Token(_) => "a key derived from vault.token",
        PeerIdentity::None { .. } => "none: this must be the only replica",
    }
}

/// Uses `new` from now on.
fn replace(identity: &ClusterIdentity, new: &ClusterIdentity, metrics: &Metrics) {
    let disconnected = identity.replace(new);
    metrics.certificate_expires(TlsUse::Peers, identity.validity());
    if disconnected > 0 {
        tracing::warn!(connections = disconnected, "disconnected peers whose certificates are no longer accepted");
    }
}

fn from_files(deps: &Deps<'_>, scope: Scope, files: &PeerFiles) -> Result<ClusterIdentity, Error> {
    let paths = files.clone();
    let watched = WatchedFiles::new([files.cert.clone(), files.key.clone(), files.ca.clone()]);
    let identity = ClusterIdentity::from_files(&scope, &paths, deps.clock.now())?;
    let clock = deps.clock.clone();

    let metrics = deps.metrics.clone();
    metrics.certificate_expires(TlsUse::Peers, identity.validity());

    let own = identity.clone();
    let load = move || {
        let new = ClusterIdentity::from_files(&scope, &paths, clock.now())?;
        replace(&own, &new, &metrics);
        Ok(())
    };
    deps.tasks.spawn(tls_reload::run(watched, TlsUse::Peers, deps.metrics.clone(), load));
    Ok(identity)
}

/// The certificate that Vault issued, and the identity made from it.
struct IssuedIdentity {
    scope: Scope,
    issued: Mutex<IssuedPeer>,
    identity: ClusterIdentity,
    /// The latest state, to be written to disk.
    latest: watch::Sender<IssuedPeer>,
    new_ca: Notify,
    metrics: Arc<Metrics>,
    clock: Arc<dyn Clock>,
}

impl IssuedIdentity {
    /// Changes the certificate or the CAs, and rebuilds the identity.
    fn change(&self, change: impl FnOnce(&IssuedPeer) -> IssuedPeer) -> Result<(), tls::Error> {
        let mut issued = self.issued.lock();
        let changed = change(&issued);
        let new = ClusterIdentity::from_vault(&self.scope, &changed, self.clock.now());
        self.metrics.tls_reloaded(TlsUse::Peers, new.is_err());
        replace(&self.identity, &new?, &self.metrics);
        self.latest.send_replace(changed.clone());
        *issued = changed;
        Ok(())
    }

    fn renew(&self, new: IssuedCertificate) -> Result<(), tls::Error> {
        self.change(|former| with_certificate(former.clone(), new))
    }

    fn trust_cas(&self, cas: &str) -> Result<(), tls::Error> {
        if self.issued.lock().cas == cas {
            return Ok(());
        }
        self.change(|former| former.with_cas(cas, self.clock.now()))?;
        self.new_ca.notify_one();
        Ok(())
    }

    /// Renews the certificate once all replicas trust a new CA: a replica that starts later may trust only the new one.
    async fn renew_after_ca_change(&self, renew: &Notify) {
        loop {
            self.new_ca.notified().await;
            sleep(CA_PROPAGATION_TIME).await;
            renew.notify_one();
        }
    }
}

async fn from_vault(deps: Deps<'_>, scope: Scope, pki: &PeerPki) -> ClusterIdentity {
    let request = CertificateRequest {
        mount: pki.mount.clone(),
        role: pki.role.clone(),
        uri_sans: scope.uri(),
        ttl: format!("{}s", PEER_TTL.as_secs()),
        ..CertificateRequest::default()
    };

    let path = deps.config.raft_dir.join(stored::CERTIFICATE_FILE);
    let origin = format!("{}/issue/{}", pki.mount, pki.role);
    let loaded = stored::read(&path, &origin).and_then(|loaded| {
        let identity = ClusterIdentity::from_vault(&scope, &loaded, deps.clock.now())?;
        Ok((loaded, identity))
    });
    let is_new = loaded.is_err();

    let (issued, identity) = match loaded {
        Ok(loaded) => loaded,
        Err(why) => {
            tracing::info!(cause = with_causes(&why), "requesting a certificate for peers from Vault");
            first_certificate(&deps, &request, &scope, &origin, &pki.cas).await
        }
    };

    let Deps { vault, metrics, clock, tasks, .. } = deps;
    let (latest, changes) = watch::channel(issued.clone());

    let validity = identity.validity();
    metrics.certificate_expires(TlsUse::Peers, validity);

    let issued = Mutex::new(issued);
    let new_ca = Notify::new();
    let issued_identity =
        IssuedIdentity { scope, issued, identity: identity.clone(), latest, new_ca, metrics, clock: clock.clone() };

    let mounts = pki.cas.clone();
    tasks.spawn(async move {
        let renew_now = Notify::new();
        let renew = vault.run_certificate_renewal(
            request,
            validity,
            &renew_now,
            || clock.now().0 / 1000,
            |new| issued_identity.renew(new),
        );
        let failing = |failing| issued_identity.metrics.tls_reloaded(TlsUse::Peers, failing);
        let trust_cas =
            vault.run_ca_polling(PEERS_CA_BACKENDS, &mounts, |bundle| issued_identity.trust_cas(bundle), failing);

        tokio::join!(
            renew,
            trust_cas,
            issued_identity.renew_after_ca_change(&renew_now),
            stored::write_changes(path, changes, is_new)
        )
    });

    identity
}

fn with_certificate(former: IssuedPeer, new: IssuedCertificate) -> IssuedPeer {
    IssuedPeer { certificate: new.certificate, ca_chain: new.ca_chain, key: new.private_key, ..former }
}

/// Requests the first certificate, and retries until Vault issues it.
async fn first_certificate(
    deps: &Deps<'_>,
    request: &CertificateRequest,
    scope: &Scope,
    origin: &str,
    cas: &[String],
) -> (IssuedPeer, ClusterIdentity) {
    let Deps { vault, metrics, clock, startup, .. } = deps;
    startup.set_waits_for("Vault, which issues the first certificate for peers");

    let mut failures = 0;
    let mut last_logged = None::<tokio::time::Instant>;
    loop {
        // Vault's own state is logged elsewhere.
        vault.usable().await;

        let (why, backoff) = match issue(vault, request, origin, cas).await {
            Ok(issued) => match ClusterIdentity::from_vault(scope, &issued, clock.now()) {
                Ok(identity) => {
                    metrics.certificate_renewed(false);
                    startup.set_waits_for("its storage and the API server");
                    return (issued, identity);
                }
                // An operator must change the role. Retry rarely, because Vault stores each certificate until it
                // expires.
                Err(error) => (with_causes(&error), backoff::ROLE),
            },
            Err(error) => (error.to_string(), backoff::VAULT),
        };
        startup.set_waits_for(&format!("a certificate for peers from Vault ({origin}): {why}"));

        if last_logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            tracing::warn!(cause = why, "waiting for a certificate for peers from Vault ({origin})");
            metrics.certificate_renewed(true);
            last_logged = Some(tokio::time::Instant::now());
        }

        failures += 1;
        sleep(backoff.wait(failures, rand::random())).await;
    }
}

async fn issue(
    vault: &Handle,
    request: &CertificateRequest,
    origin: &str,
    cas: &[String],
) -> Result<IssuedPeer, SetupError> {
    let cas = vault.ca_certificates(PEERS_CA_BACKENDS, cas).await?;
    let issued = vault.issue_certificate(request).await.map_err(SetupError::Retryable)?;
    Ok(IssuedPeer {
        origin: origin.to_owned(),
        certificate: issued.certificate,
        ca_chain: issued.ca_chain,
        key: issued.private_key,
        cas,
        former: Vec::new(),
    })
}
