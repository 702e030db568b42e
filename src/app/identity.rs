//! This replica's peer certificate: loaded at startup, reloaded on renewal.
//!
//! A certificate from Vault is stored in `raftDir`, so that a replica can start while Vault is sealed. Only the
//! controller's user may read its key.

use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::error::Error;
use super::reload;
use super::replica_pages::StartWaits;
use crate::metrics::{Metrics, TlsUse};
use config::{Config, PeerIdentity, PeerPki};
use delivery::ports::SecretIssuer;
use domain::backoff;
use tls::{self, ClusterIdentity, IssuedPeer, PEER_TTL, PeerFiles, Scope};
use util::causes::with_causes;
use util::clock::Clock;
use util::files::{self, WatchedFiles};
use vault::{CA_PROPAGATION_TIME, CertificateRequest, Handle, IssuedCertificate, SetupError};

/// The file in `raftDir`.
const CERTIFICATE_FILE: &str = "peer-certificate.json";

/// The configuration key for error messages.
pub(crate) const CA_BACKENDS: &str = "raft.tls.vaultCABackends";

/// The minimum interval of log lines while the first certificate is missing. The attempts between two lines count as
/// one renewal in the metrics.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Deps<'a> {
    pub(crate) config: &'a Config,
    pub(crate) vault: Handle,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) waits: &'a StartWaits,
    pub(crate) tasks: &'a TaskTracker,
    pub(crate) stop: CancellationToken,
}

/// Only certificates of this scope belong to peers.
pub(crate) fn scope(config: &Config) -> Scope {
    Scope {
        namespace: config.kubernetes.service_namespace.clone(),
        service: config.kubernetes.service.clone(),
        cluster: config.raft.cluster_name.clone(),
    }
}

/// Creates the configured identity, and keeps it up to date until `stop`. Waits for Vault if Vault has to issue the
/// certificate.
///
/// # Errors
/// A file that cannot be used.
pub(crate) async fn establish(deps: Deps<'_>) -> Result<Option<ClusterIdentity>, Error> {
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
pub(crate) fn description(by: &PeerIdentity) -> &'static str {
    match by {
        PeerIdentity::Files(_) => "certificates of raft.tls",
        PeerIdentity::VaultPki(_) => "certificates of raft.tls from Vault",
        PeerIdentity::Secrets(..) => "keys derived from raft.secrets",
        PeerIdentity::Token(_) => "a key derived from vault.token",
        PeerIdentity::None { .. } => "none: this must be the only replica",
    }
}

/// Uses `new` from now on.
fn replace(identity: &ClusterIdentity, new: &ClusterIdentity, metrics: &Metrics) {
    let parted = identity.replace(new);
    metrics.certificate_expires(TlsUse::Peers, identity.validity());
    if parted > 0 {
        tracing::warn!(connections = parted, "disconnected peers whose certificates are no longer accepted");
    }
}

fn from_files(deps: &Deps<'_>, scope: Scope, files: &PeerFiles) -> Result<ClusterIdentity, Error> {
    let paths = files.clone();
    let watched = WatchedFiles::new([files.cert.clone(), files.key.clone(), files.ca.clone()]);
    let identity = ClusterIdentity::from_files(&scope, &paths, deps.clock.now())?;
    let (clock, metrics) = (deps.clock.clone(), deps.metrics.clone());
    metrics.certificate_expires(TlsUse::Peers, identity.validity());
    let (own, stop) = (identity.clone(), deps.stop.clone());
    let load = move || {
        let new = ClusterIdentity::from_files(&scope, &paths, clock.now())?;
        replace(&own, &new, &metrics);
        Ok(())
    };
    let follow = reload::run(watched, TlsUse::Peers, deps.metrics.clone(), load);
    deps.tasks.spawn(async move { stop.run_until_cancelled(follow).await });
    Ok(identity)
}

/// The certificate that Vault issued, and the identity made from it.
struct IssuedIdentity {
    scope: Scope,
    issued: Mutex<IssuedPeer>,
    identity: ClusterIdentity,
    /// The latest state, to be written to disk.
    keep: watch::Sender<IssuedPeer>,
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
        self.keep.send_replace(changed.clone());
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
    let Deps { config, vault, metrics, clock, waits, tasks, stop } = deps;
    let request = CertificateRequest {
        mount: pki.mount.clone(),
        role: pki.role.clone(),
        uri_sans: scope.uri(),
        ttl: format!("{}s", PEER_TTL.as_secs()),
        ..CertificateRequest::default()
    };
    let path = config.raft_dir.join(CERTIFICATE_FILE);
    let origin = format!("{}/issue/{}", pki.mount, pki.role);
    let kept = read(&path, &origin).and_then(|kept| {
        let identity = ClusterIdentity::from_vault(&scope, &kept, clock.now())?;
        Ok((kept, identity))
    });
    let is_new = kept.is_err();
    let (issued, identity) = match kept {
        Ok(kept) => kept,
        Err(why) => {
            tracing::info!(cause = with_causes(&why), "requesting a certificate for peers from Vault");
            first(&vault, &request, &scope, (&origin, &pki.cas), &*clock, (&metrics, waits)).await
        }
    };
    let (keep, kept) = watch::channel(issued.clone());
    let shown = identity.validity();
    metrics.certificate_expires(TlsUse::Peers, shown);
    let (issued, new_ca) = (Mutex::new(issued), Notify::new());
    let issued_identity =
        IssuedIdentity { scope, issued, identity: identity.clone(), keep, new_ca, metrics, clock: clock.clone() };
    let mounts = pki.cas.clone();
    let follow = async move {
        let sooner = Notify::new();
        let renew = vault.run_certificate_renewal(
            request,
            shown,
            &sooner,
            || clock.now().0 / 1000,
            |new| issued_identity.renew(new),
        );
        let failing = |failing| issued_identity.metrics.tls_reloaded(TlsUse::Peers, failing);
        let trust_cas = vault.run_ca_polling(CA_BACKENDS, &mounts, |bundle| issued_identity.trust_cas(bundle), failing);
        tokio::join!(renew, trust_cas, issued_identity.renew_after_ca_change(&sooner), keep_on_disk(path, kept, is_new))
    };
    tasks.spawn(async move { stop.run_until_cancelled(follow).await });
    identity
}

/// Writes the state to disk: immediately if `is_new`, and after each change. A slow disk blocks only this task.
async fn keep_on_disk(path: PathBuf, mut issued: watch::Receiver<IssuedPeer>, is_new: bool) {
    if is_new {
        issued.mark_changed();
    }
    while let Ok(()) = issued.changed().await {
        let (path, issued) = (path.clone(), issued.borrow_and_update().clone());
        let _ = tokio::task::spawn_blocking(move || keep(&path, &issued)).await;
    }
}

fn with_certificate(former: IssuedPeer, new: IssuedCertificate) -> IssuedPeer {
    IssuedPeer { certificate: new.certificate, ca_chain: new.ca_chain, key: new.private_key, ..former }
}

/// Requests the first certificate, and retries until Vault issues it.
async fn first(
    vault: &Handle,
    request: &CertificateRequest,
    scope: &Scope,
    (origin, cas): (&str, &[String]),
    clock: &dyn Clock,
    (metrics, waits): (&Metrics, &StartWaits),
) -> (IssuedPeer, ClusterIdentity) {
    waits.tell("Vault, which issues the first certificate for peers");
    let (mut failures, mut announced) = (0, None::<tokio::time::Instant>);
    loop {
        // Vault's own state is logged elsewhere.
        vault.usable().await;
        let (why, again) = match ask(vault, request, (origin, cas)).await {
            Ok(issued) => match ClusterIdentity::from_vault(scope, &issued, clock.now()) {
                Ok(identity) => {
                    metrics.certificate_renewed(false);
                    return (issued, identity);
                }
                // An operator has to change the role. Retry rarely, because Vault stores each certificate until it
                // expires.
                Err(error) => (with_causes(&error), backoff::ROLE),
            },
            Err(error) => (error.to_string(), backoff::VAULT),
        };
        waits.tell(&format!("a certificate for peers from Vault ({origin}): {why}"));
        if announced.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
            tracing::warn!(cause = why, "waiting for a certificate for peers from Vault ({origin})");
            metrics.certificate_renewed(true);
            announced = Some(tokio::time::Instant::now());
        }
        failures += 1;
        sleep(again.wait(failures, rand::random())).await;
    }
}

async fn ask(vault: &Handle, request: &CertificateRequest, from: (&str, &[String])) -> Result<IssuedPeer, SetupError> {
    let (origin, cas) = from;
    let cas = vault.ca_certificates(CA_BACKENDS, cas).await?;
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

#[derive(Debug, thiserror::Error)]
enum StoredError {
    #[error("raftDir has none")]
    Missing,
    #[error("{}", .0.display())]
    Read(PathBuf, #[source] io::Error),
    #[error(transparent)]
    Unusable(#[from] tls::Error),
    #[error("the one in raftDir is from {0}")]
    AnotherOrigin(String),
}

/// Reads the stored certificate, if it came from `origin`.
fn read(path: &Path, origin: &str) -> Result<IssuedPeer, StoredError> {
    let bytes = files::read(path).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => StoredError::Missing,
        _ => StoredError::Read(path.to_owned(), error),
    })?;
    let kept = IssuedPeer::from_bytes(&bytes)?;
    if kept.origin == origin { Ok(kept) } else { Err(StoredError::AnotherOrigin(kept.origin.clone())) }
}

/// Stores `issued`. If that fails, the replica continues without it.
fn keep(path: &Path, issued: &IssuedPeer) {
    if let Err(error) = write(path, &issued.to_bytes()) {
        tracing::warn!(
            path = %path.display(),
            %error,
            "cannot store the certificate for peers; after a restart this replica has to wait for Vault"
        );
    }
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)?;
    }
    // Replace the file atomically: a partly written one would be found only when Vault is sealed.
    let new = path.with_extension("new");
    let _ = std::fs::remove_file(&new);
    let mut file = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    std::fs::rename(&new, path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn stored_certificate_is_private_and_atomic() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("raft").join(CERTIFICATE_FILE);
        for content in ["one", "two"] {
            write(&path, content.as_bytes()).unwrap();
            assert_eq!(std::fs::read_to_string(&path).unwrap(), content);
            assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        }
        assert_eq!(std::fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);
    }

    #[test]
    fn stored_certificate_of_another_role_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(CERTIFICATE_FILE);
        assert_eq!(read(&path, "pki/issue/peer").err().unwrap().to_string(), "raftDir has none");
        let issued = IssuedPeer {
            origin: "pki/issue/peer".to_owned(),
            certificate: String::new(),
            ca_chain: Vec::new(),
            key: "key".into(),
            cas: String::new(),
            former: Vec::new(),
        };
        keep(&path, &issued);
        assert!(read(&path, "pki/issue/peer").is_ok());
        assert_eq!(
            read(&path, "pki/issue/other").err().unwrap().to_string(),
            "the one in raftDir is from pki/issue/peer"
        );
    }
}
