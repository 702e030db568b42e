//! `keep`: renews the Vault token, replaces it before it expires, and revokes it at the end.
//!
//! A replaced token is not revoked, because the application's leases depend on it. An expired token is removed, so that
//! an application that restarts fails at once.

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::config::Config;
use crate::endpoint::Endpoint;
use crate::exit::{Cause, Failure};
use crate::push_handler::PushHandler;
use crate::token_file::{self, TokenFile};
use crate::vault::{Vault, VaultError};
use crate::{call, entropy, log, receive};

/// For one renewal. Vault answers within milliseconds.
const RENEW_MAX: Duration = Duration::from_secs(10);

/// The kubelet leaves a sidecar this long, if the application has used up the grace period.
const REVOKE_MAX: Duration = Duration::from_secs(2);

/// Vault's errors for a token that no longer exists. "permission denied" alone may also mean a missing policy.
const TOKEN_IS_GONE: [&str; 2] = ["invalid token", "bad token"];

/// What the token needs next.
enum Next {
    RenewAfter(Duration),
    /// Vault has not answered.
    Retry,
    Replace,
}

/// Runs until there is no token, and no way to get one.
pub(crate) async fn run(handler: &Arc<PushHandler>) -> Result<(), Failure> {
    let config = handler.config();
    if config.identity_volume.is_none() {
        log::debug("There is no volume at IDENTITY_PATH: the token is renewed, but cannot be replaced.");
    }
    let mut failures = 0;
    loop {
        match token_file::read(&config.credentials_path) {
            Ok(token) => {
                failures = 0;
                Box::pin(hold(handler, &token)).await?;
            }
            Err(e) if config.identity_volume.is_none() => {
                let path = config.credentials_path.join(token_file::NAME);
                return Err(Failure::new(Cause::NoToken, format!("Cannot use {}: {e}.", path.display())));
            }
            Err(_) => {
                if let Some(wait) = replace(handler).await? {
                    sleep(call::retry_wait(failures).max(wait)).await;
                    failures += 1;
                }
            }
        }
    }
}

/// Keeps one token, until it is replaced or removed.
async fn hold(handler: &Arc<PushHandler>, token: &TokenFile) -> Result<(), Failure> {
    let lease = Duration::from_secs(token.lease_duration.into());
    if lease.is_zero() {
        return pending().await;
    }
    // An earlier start of this container may have renewed the token, so its age says nothing.
    let left = if token.renewable { lease } else { lease.saturating_sub(token.age) };
    let (expires, expiry) = watch::channel(Instant::now() + left);
    let work = async {
        if !token.renewable {
            sleep(left.saturating_sub(lease / 3)).await;
        }
        let mut failures = 0;
        while Instant::now() < *expires.borrow() {
            let next =
                if token.renewable { renew(handler.config(), token, lease, &expires).await } else { Next::Replace };
            let least = match next {
                Next::RenewAfter(wait) => {
                    failures = 0;
                    sleep(wait).await;
                    continue;
                }
                Next::Retry => Duration::ZERO,
                Next::Replace => match replace(handler).await? {
                    Some(wait) => wait,
                    None => return Ok(()),
                },
            };
            let retry = Instant::now() + call::retry_wait(failures).max(least);
            let wake = retry.min(*expires.borrow());
            sleep_until(wake).await;
            failures += 1;
        }
        remove(handler, token);
        Ok(())
    };
    tokio::select! {
        result = work => result,
        // A push that is under way must not be cancelled, and must not delay the removal either.
        result = async {
            expired(expiry).await;
            remove(handler, token);
            pending().await
        } => result,
    }
}

async fn expired(mut expiry: watch::Receiver<Instant>) {
    loop {
        let at = *expiry.borrow_and_update();
        if !matches!(timeout_at(at, expiry.changed()).await, Ok(Ok(()))) {
            return;
        }
    }
}

/// Removes `token`, unless a push has replaced it.
fn remove(handler: &PushHandler, token: &TokenFile) {
    let current = token_file::read(&handler.config().credentials_path);
    if current.is_ok_and(|current| current.client_token.0 == token.client_token.0) {
        handler.remove_token();
        log::error("The token has expired or was revoked, and there is no new one yet. Removed vault-token.");
    }
}

async fn renew(config: &Config, token: &TokenFile, first_lease: Duration, expires: &watch::Sender<Instant>) -> Next {
    let asked = Instant::now();
    // No answer counts after the expiry, because the file is removed then.
    let deadline = (asked + RENEW_MAX).min(*expires.borrow());
    let renewed =
        async { vault(config, token)?.renew_self(&token.client_token.0, deadline).await.map_err(|e| e.error) };
    match renewed.await {
        Ok(lease) => {
            expires.send_replace(asked + lease);
            log::debug(&format!("Renewed the token for {} s.", lease.as_secs()));
            // A short lease means that the maximum TTL is near. Or the AppRole's TTL was lowered: then go on renewing.
            let is_short = lease < first_lease / 2 && config.identity_volume.is_some();
            if is_short { Next::Replace } else { Next::RenewAfter(entropy::jitter(lease / 2)) }
        }
        Err(error) => {
            log::error(
                format!("Cannot renew the token: {}. {}", error.text(), error.remedy().unwrap_or_default()).trim_end(),
            );
            if error.contains(&TOKEN_IS_GONE) {
                expires.send_replace(asked);
            }
            if matches!(error, VaultError::Refused { .. }) { Next::Replace } else { Next::Retry }
        }
    }
}

/// Calls the controller once. Returns `None` if there is a new token, otherwise the least wait before the next call.
async fn replace(handler: &Arc<PushHandler>) -> Result<Option<Duration>, Failure> {
    let Some(identity) = &handler.config().identity_volume else { return Ok(Some(Duration::ZERO)) };
    let (stream, peer) = match call::controller(identity).await {
        Ok(connected) => connected,
        Err(wait) => return Ok(Some(wait)),
    };
    if receive::serve_call(Arc::clone(handler), stream, peer).await? {
        log::debug("Replaced the token.");
        return Ok(None);
    }
    log::error("The call brought no new token; the pod's Events name the cause. Trying again.");
    Ok(Some(Duration::ZERO))
}

/// Revokes the token, unless REVOKE_TOKEN is false. A failure does not fail the pod: the token expires by itself.
pub(crate) async fn stop(handler: &PushHandler) {
    let config = handler.config();
    let Some(token) = token_file::read(&config.credentials_path).ok().filter(|_| config.revoke_token) else { return };
    let deadline = Instant::now() + REVOKE_MAX;
    let revoked =
        async { vault(config, &token)?.revoke_self(&token.client_token.0, deadline).await.map_err(|e| e.error) };
    match revoked.await {
        Ok(()) => {
            handler.remove_token();
            log::debug("Revoked the token. Exiting.");
        }
        Err(error) => {
            log::error(&format!("Cannot revoke the token, so it stays valid until it expires: {}.", error.text()));
        }
    }
}

/// A new client for each request, so that no connection stays open for hours.
fn vault(config: &Config, token: &TokenFile) -> Result<Vault, VaultError> {
    let bundle = config.vault_cas.as_deref().or(token.cas.as_ref().map(|pem| pem.as_slice()));
    let permanent = |why: String| VaultError::Permanent(why.into());
    let endpoint = Endpoint::parse(&token.vault_addr).map_err(|why| permanent(why.to_string()))?;
    Vault::new(config, endpoint, bundle, &token.options, None).map_err(|why| permanent(why.to_string()))
}
