//! Connects to Vault, logs in, and keeps the token valid until shutdown. Nothing uses Vault before the token has passed
//! its checks. A refusal by Vault during the start ends the service; temporary errors are retried forever.

use std::sync::Arc;
use std::time::Duration;

use http::HeaderValue;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use url::Url;

use super::auth::login;
use super::auth::token_renewer::TokenRenewer;
use super::connection::Connector;
use super::error::{FatalError, SetupError};
use super::handle::Handle;
use super::options::Options;
use super::secret_id::expiring_cache::ExpiringCache;
use super::secret_id::revoke::{CAPABILITY_AGE, LAG, MAX_AT_ONCE};
use super::secret_id::shared::Shared;
use super::session::{Meter, Session};
use super::transport::proxies;
use crypto::KeyExchange;
use delivery::ports::VaultAddress;
use domain::backoff;
use wire::proxies::Proxies;

/// A corrected policy is noticed within the hour.
const METADATA_AGE: Duration = Duration::from_secs(3600);

pub struct Service {
    options: Options,
    url: Url,
    proxies: Proxies,
    session: Arc<Session>,
}

impl Service {
    /// Runs the checks of the configuration that need no Vault, and sends no request.
    pub fn new(options: Options, meter: Arc<dyn Meter>) -> Result<(Self, Handle), FatalError> {
        Self::with_proxies(options, meter, proxies::from_env())
    }

    pub(super) fn with_proxies(
        options: Options,
        meter: Arc<dyn Meter>,
        proxies: Proxies,
    ) -> Result<(Self, Handle), FatalError> {
        let url = options.url()?;
        options.check_mounts()?;
        options.login.check()?;

        let wrapping_ttl = HeaderValue::from_str(options.wrapping_ttl.trim());
        let wrapping_ttl = wrapping_ttl.map_err(|_| FatalError::Header { key: "vault.wrappingTTL" })?;
        let namespace = options.namespace.clone().filter(|namespace| !namespace.is_empty());
        let address = VaultAddress {
            address: options.address.clone(),
            ca_bundle: None,
            namespace: namespace.clone(),
            server_name: options.tls.server_name.clone(),
            key_exchange: (options.tls.key_exchange == KeyExchange::Classical).then_some(KeyExchange::CLASSICAL),
        };

        let session = Arc::new(Session::new(address, meter));
        let shared = Shared {
            session: Arc::clone(&session),
            mount: options.approle_mount.trim_matches('/').to_owned(),
            namespace,
            wrapping_ttl,
            pod_metadata: options.pod_metadata,
            recent_secret_ids: ExpiringCache::new(LAG),
            without_metadata: ExpiringCache::new(METADATA_AGE),
            may_destroy: ExpiringCache::new(CAPABILITY_AGE),
            revocation_slots: Semaphore::new(MAX_AT_ONCE),
        };
        Ok((Self { options, url, proxies, session }, Handle { shared: Arc::new(shared) }))
    }

    /// Runs until `cancel`. Fails if Vault refuses the controller, or if a configured file cannot be used.
    pub async fn run(self, cancel: CancellationToken) -> Result<(), FatalError> {
        let connector = self.connector();
        // Before the first read of the files, so that no change is missed.
        let watched = connector.watched();
        let client = tokio::select! {
            () = cancel.cancelled() => return Ok(()),
            connected = self.retry(|| connector.connect()) => connected?,
        };

        let log_in_and_renew = async {
            let log_in = async || {
                // A corrected CA may have replaced the client since the last try.
                let client = self.session.client().unwrap_or_else(|| Arc::clone(&client));
                login::get_verified_token(&client, &self.options.login).await
            };
            let token = tokio::select! {
                () = cancel.cancelled() => return Ok(()),
                token = self.retry(log_in) => token?,
            };

            tracing::info!(vault.addr = %self.options.address, "logged in to Vault");
            let client = self.session.client().unwrap_or(client);
            TokenRenewer::new(Arc::clone(&self.session), client, &self.options.login, token).run(&cancel).await;
            Ok(())
        };

        tokio::select! {
            ended = log_in_and_renew => ended,
            () = connector.run(watched) => Ok(()),
        }
    }

    fn connector(&self) -> Connector<'_> {
        Connector { options: &self.options, url: &self.url, proxies: &self.proxies, session: &self.session }
    }

    /// Retries `step` until it succeeds or fails for good.
    async fn retry<T, F: Future<Output = Result<T, SetupError>>>(&self, step: impl Fn() -> F) -> Result<T, FatalError> {
        let mut failures = 0;
        loop {
            let error = match step().await {
                Ok(done) => return Ok(done),
                Err(SetupError::Fatal(fatal)) => return Err(fatal),
                Err(SetupError::Retryable(error)) => error,
            };

            failures += 1;
            self.session.record_setup_error(&error);

            let wait = backoff::VAULT.wait(failures, rand::random());
            tokio::time::sleep(error.retry_after().map_or(wait, |asked| asked.max(wait))).await;
        }
    }
}

#[cfg(test)]
mod tests;
