//! The connection to Vault, and its renewal when the CAs or the client certificate change.
//!
//! Files are checked every few seconds and PKI mounts every minute, or more often while Vault is unavailable. New
//! settings are tried against Vault before they are used; if that fails, the old ones stay in use. During a root
//! rotation the PKI mount may already return the new root while Vault still presents a certificate of the old one. Then
//! the controller and the pods trust both, until the new root alone suffices.

use std::mem::take;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use url::Url;

use super::error::{FatalError, SetupError};
use super::options::{Ca, Options};
use super::session::Session;
use super::transport::ca;
use super::transport::client::Client;
use super::transport::request::{ApiPath, Request};
use super::transport::tls::{config_for, read_text};
use domain::vault_error::VaultError;
use util::files::{POLL_INTERVAL, WatchedFiles};
use wire::proxies::Proxies;

/// One small request.
const MOUNT_POLL_INTERVAL: Duration = Duration::from_secs(60);

/// How long an old root stays trusted after Vault last needed it. The nodes of a Vault cluster get their new
/// certificates one after another, and each check reaches only one node.
const OLD_ROOT_OVERLAP: Duration = Duration::from_secs(600);

pub(super) struct Connector<'a> {
    pub(super) options: &'a Options,
    pub(super) url: &'a Url,
    pub(super) proxies: &'a Proxies,
    pub(super) session: &'a Arc<Session>,
}

/// The result of checking the configured TLS settings.
enum Reload {
    Unchanged,
    Replaced,
    /// The old root and the new one are both trusted.
    BothTrusted,
    /// The old settings stay in use, and why.
    Rejected(String),
    /// Vault does not answer with the old settings either, which is reported elsewhere.
    NoResponse,
}

struct ReloadState {
    watched: WatchedFiles,
    polled: Instant,
    /// Changed files are not in use yet: Vault may be sealed, or a file half written.
    files_pending: bool,
    failure_reported: bool,
    /// When Vault last needed the old root, during a rotation.
    old_root_needed: Option<Instant>,
}

impl ReloadState {
    fn new(watched: WatchedFiles) -> Self {
        Self { watched, polled: Instant::now(), files_pending: false, failure_reported: false, old_root_needed: None }
    }
}

impl Connector<'_> {
    pub(super) async fn connect(&self) -> Result<Arc<Client>, SetupError> {
        let bundle = ca::load(self.options, self.url, self.proxies, None).await?;
        let client = Arc::new(self.client(bundle.as_deref())?);

        if let (Ca::Pki { fingerprints, .. }, Some(bundle)) = (&self.options.tls.ca, &bundle)
            && fingerprints.is_empty()
        {
            tracing::warn!(
                sha256 = ca::fingerprints(bundle),
                "these CA certificates were fetched from Vault without verification and are trusted from now on; pin \
                 them with vault.tls.caFingerprint"
            );
        }

        self.adopt(&client, bundle);
        Ok(client)
    }

    /// Call this before the files are first read, so that no change is missed.
    pub(super) fn watched(&self) -> WatchedFiles {
        WatchedFiles::new(self.paths())
    }

    pub(super) async fn run(&self, watched: WatchedFiles) {
        if self.url.scheme() != "https" {
            return std::future::pending().await;
        }

        let mut state = ReloadState::new(watched);
        loop {
            sleep(POLL_INTERVAL).await;
            self.reload_if_due(&mut state).await;
        }
    }

    /// Checks the settings if something may have changed, and reports the result.
    async fn reload_if_due(&self, state: &mut ReloadState) {
        let changed = state.watched.changed();
        state.files_pending |= changed;

        let asks = matches!(self.options.tls.ca, Ca::Pki { .. })
            && (state.polled.elapsed() >= MOUNT_POLL_INTERVAL || self.session.is_unavailable());
        if !(state.files_pending || state.old_root_needed.is_some() || asks) {
            return;
        }

        state.polled = Instant::now();
        let overlap_is_over = state.old_root_needed.is_none_or(|at| at.elapsed() >= OLD_ROOT_OVERLAP);
        match self.reload(state.files_pending, overlap_is_over).await {
            Reload::NoResponse => {}
            Reload::Unchanged => {
                // The rejected settings are no longer configured, or work by now.
                if take(&mut state.failure_reported) {
                    self.session.meter.reloaded(false);
                }
                if overlap_is_over {
                    state.old_root_needed = None;
                }
            }
            Reload::Replaced => {
                tracing::info!("the TLS settings for Vault have changed and are used from now on");
                self.session.meter.reloaded(false);
                state.files_pending = false;
                state.failure_reported = false;
                state.old_root_needed = None;
            }
            Reload::BothTrusted => {
                if state.old_root_needed.is_none() {
                    tracing::warn!(
                        "Vault has a new CA but still presents a certificate of the old one: both are trusted until it \
                         changes"
                    );
                }

                if state.old_root_needed.is_none() || state.files_pending || state.failure_reported {
                    self.session.meter.reloaded(false);
                }

                state.files_pending = false;
                state.failure_reported = false;
                state.old_root_needed = Some(Instant::now());
            }
            Reload::Rejected(cause) => {
                if changed || !state.failure_reported {
                    tracing::warn!(cause, "new TLS settings for Vault cannot be used; the old ones stay in use");
                    self.session.meter.reloaded(true);
                    state.failure_reported = true;
                }
            }
        }
    }

    fn paths(&self) -> Vec<PathBuf> {
        let mut paths = Vec::new();
        if let Ca::File(path) = &self.options.tls.ca {
            paths.push(path.clone());
        }
        if let Some(client) = &self.options.tls.client {
            paths.extend([client.certificate.clone(), client.key.clone()]);
        }

        paths
    }

    /// Applies the configured settings if Vault accepts them.
    ///
    /// `own_certificate_changed`: reconnect even if the CAs are the same. `overlap_is_over`: the old root was not
    /// needed for [`OLD_ROOT_OVERLAP`] and may be dropped.
    async fn reload(&self, own_certificate_changed: bool, overlap_is_over: bool) -> Reload {
        let Some(current) = self.session.client() else { return Reload::Unchanged };
        let used = self.session.address().ca_bundle.clone();
        let configured = match self.load(&current).await {
            // The old client certificate may have expired. Vault then answers only to the new one.
            Err(SetupError::Retryable(_)) if own_certificate_changed => match self.client(used.as_deref()) {
                Ok(renewed) => self.load(&renewed).await,
                Err(fatal) => Err(fatal.into()),
            },
            loaded => loaded,
        };

        let configured = match configured {
            Ok(configured) => configured,
            Err(SetupError::Retryable(_)) => return Reload::NoResponse,
            Err(SetupError::Fatal(fatal)) => return Reload::Rejected(util::causes::with_causes(&fatal)),
        };
        if configured == used && !own_certificate_changed {
            return Reload::Unchanged;
        }

        let is_pki = matches!(self.options.tls.ca, Ca::Pki { .. });
        let cause = match self.connect_with(configured.as_deref()).await {
            // Keep the old root for now, but use a new client certificate at once.
            Ok(_) if is_pki && !overlap_is_over && configured != used => {
                let renewed =
                    if own_certificate_changed { self.connect_with(used.as_deref()).await.ok() } else { None };
                let Some(client) = renewed else { return Reload::Unchanged };
                return self.switch_to(client, used.clone(), used.as_deref(), Reload::BothTrusted);
            }
            Ok(client) => return self.switch_to(client, configured, used.as_deref(), Reload::Replaced),
            Err(error) => error.to_string(),
        };

        if check_health(&current).await.is_err() {
            return Reload::NoResponse;
        }

        // Only the CAs of a mount may be combined with the old ones; the CAs of a file are used exactly as configured.
        let (true, Some(old), Some(new)) = (is_pki, used.as_deref(), configured) else {
            return Reload::Rejected(cause);
        };

        let both = match ca::union(old, &new) {
            Ok(both) => both,
            Err(fatal) => return Reload::Rejected(fatal.to_string()),
        };
        match self.connect_with(Some(&both)).await {
            Ok(_) if both == old && !own_certificate_changed => Reload::BothTrusted,
            Ok(client) => self.switch_to(client, Some(both), Some(old), Reload::BothTrusted),
            Err(_) => Reload::Rejected(cause),
        }
    }

    /// The configured CAs. `client` fetches them if they come from Vault.
    async fn load(&self, client: &Client) -> Result<Option<String>, SetupError> {
        ca::load(self.options, self.url, self.proxies, Some(client)).await
    }

    fn switch_to(&self, client: Client, bundle: Option<String>, before: Option<&str>, outcome: Reload) -> Reload {
        if let Ca::Pki { fingerprints, .. } = &self.options.tls.ca
            && fingerprints.is_empty()
            && bundle.as_deref() != before
        {
            tracing::warn!(
                sha256 = bundle.as_deref().map(ca::fingerprints),
                sha256_before = before.map(ca::fingerprints),
                "Vault's CA has changed, and nothing pins it (vault.tls.caFingerprint does)"
            );
            self.session.meter.ca_changed();
        }

        self.adopt(&Arc::new(client), bundle);
        outcome
    }

    fn adopt(&self, client: &Arc<Client>, bundle: Option<String>) {
        let chain = self.options.tls.client.as_ref();
        let chain = chain.and_then(|client| read_text("vault.tls.clientCert", &client.certificate).ok());
        self.session.meter.tls_loaded(bundle.as_deref(), chain.as_deref());
        self.session.set_client(Arc::clone(client), bundle);
    }

    /// A client that trusts `bundle`, once Vault has answered it.
    async fn connect_with(&self, bundle: Option<&str>) -> Result<Client, SetupError> {
        let client = self.client(bundle)?;
        check_health(&client).await.map_err(SetupError::Retryable)?;
        Ok(client)
    }

    fn client(&self, bundle: Option<&str>) -> Result<Client, FatalError> {
        let tls = config_for(self.url, bundle, &self.options.tls)?;
        Client::new(self.url, self.options.namespace.as_deref(), tls, &self.options.tls, self.proxies)
    }
}

/// A sealed Vault answers, too.
async fn check_health(client: &Client) -> Result<(), VaultError> {
    client.exchange(&Request::get(ApiPath::default().then("sys/health"))).await.map(drop)
}

#[cfg(test)]
mod tests;
