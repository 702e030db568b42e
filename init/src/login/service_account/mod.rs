//! Logs in to Vault with the pod's service account token, without the controller.
//!
//! The kubelet replaces the token's file, so it is read for each login. A token for the controller is never used.

mod advice;
mod token;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

pub(crate) use self::advice::LoginError;
use self::token::AccountToken;
use crate::clock::{self, FOREVER};
use crate::config::ServiceAccount;
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::log;
use crate::secrets::deliver::Session;
use crate::secrets::read_vault::reader::open_connections;
use crate::vault::{GracePeriod, Retries, Vault, VaultError, VaultOptions};

/// For one try. Kubernetes auth asks the API server, and gives up after 30 s. Only then does Vault answer.
const TRY_MAX: Duration = Duration::from_secs(35);

/// The time to revoke a token that could not be written.
const REVOKE_MAX: Duration = Duration::from_secs(3);

pub(crate) struct ServiceAccountLogin {
    pub(super) context: Arc<Context>,
    pub(super) account: ServiceAccount,
}

impl ServiceAccountLogin {
    /// Tries until `deadline` while Vault is unavailable, and for a shorter time while it refuses without a cause.
    pub(super) async fn with_retries(&self, deadline: Option<Instant>) -> Result<Session, ExitError> {
        let deadline = deadline.unwrap_or_else(|| Instant::now() + FOREVER);
        let mut retries = Retries::until(deadline);
        let mut earlier = None;
        loop {
            let is_first_try = earlier.is_none();
            // A Vault that has just failed gets no handshakes in advance.
            let sources = self.context.sources_to_read().filter(|_| is_first_try).unwrap_or(0);
            let (failure, wait) = match (self.log_in(sources, deadline).await, earlier) {
                (Ok(session), _) => return Ok(session),
                (Err(LoginError::Failed(failure)), _) => (failure, None),
                (Err(LoginError::Denied(failure)), _) => (failure, retries.wait_within(GracePeriod::OTHER_SERVER)),
                // The earlier error says more than a timeout.
                (Err(LoginError::Unavailable(_, error @ VaultError::Timeout(_))), Some(earlier)) => {
                    (earlier, retries.wait_after(&error))
                }
                (Err(LoginError::Unavailable(failure, error)), _) => (*failure, retries.wait_after(&error)),
            };
            let Some(wait) = wait else { return Err(failure) };

            // With LOG_LEVEL=error, the log would otherwise be empty until TIMEOUT.
            let log = if is_first_try { log::error } else { log::debug };
            log(&format!("{} Trying again in {wait:?}.", failure.what));
            sleep(wait).await;
            earlier = Some(failure);
        }
    }

    /// Logs in, and writes the token's files.
    pub(crate) async fn once(&self, deadline: Instant) -> Result<Session, LoginError> {
        self.log_in(0, deadline).await
    }

    /// Meanwhile it opens the connections for reading this many sources.
    async fn log_in(&self, sources: usize, deadline: Instant) -> Result<Session, LoginError> {
        let Self { context, account } = self;
        let config = &context.config;
        let failed = |what: String| LoginError::Failed(ExitError::new(Cause::Login, what));
        let token = AccountToken::read(&account.token_path).map_err(|why| failed(advice::of_file(account, &why)))?;

        let bundle = context.vault_cas();
        let options = VaultOptions {
            namespace: config.vault_namespace.clone(),
            server_name: config.server_name.clone(),
            key_exchange: None,
        };
        let mut vault = Vault::new(config, account.address.endpoint.clone(), bundle.as_deref(), &options, None)
            .map_err(|why| failed(format!("Cannot log in: {why}.")))?;
        open_connections(&mut vault, sources);

        let limit = deadline.min(Instant::now() + TRY_MAX);
        let login = match vault.login_with_jwt(&account.mount, &account.role, &token.text, limit).await {
            Ok(login) => login,
            Err(answer) => {
                let times = advice::LoginTimes { node: clock::now(), vault: vault.time };
                return Err(advice::of_error(account, &token.claims, answer.error, times));
            }
        };

        let written = if account.is_kubernetes_auth && token.claims.is_long_lived() && !login.is_from_kubernetes_auth()
        {
            Err(ExitError::new(Cause::Login, advice::of_long_life(account)))
        } else {
            context.write_token(bundle.as_deref(), &login, &account.address.text, &options)
        };

        if let Err(failure) = written {
            if vault.revoke_self(&login.client_token.0, Instant::now() + REVOKE_MAX).await.is_err() {
                log::error(&format!("Cannot revoke the token with the accessor {}.", login.accessor));
            }
            return Err(LoginError::Failed(failure));
        }

        log::debug(&format!("Logged in at auth/{} with the role {}.", account.mount, account.role));
        Ok(Session { vault, login, attempt: None })
    }
}
