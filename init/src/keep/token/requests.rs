//! The requests of `keep`. Each one logs its own error, and returns what the machine needs to know.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::login_check;
use super::schedule::Answer;
use crate::config::Config;
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::token_file;
use crate::keep::events::Event;
use crate::log;
use crate::login::approle::push_handler::PushHandler;
use crate::login::approle::{call, server};
use crate::login::service_account::{LoginError, ServiceAccountLogin};
use crate::net::endpoint::Endpoint;
use crate::vault::{LeaseRequest, Secret, Vault, VaultError, seconds};

/// Vault's errors for a token that no longer exists. OpenBao and older versions only say "permission denied".
const TOKEN_IS_UNKNOWN: [&str; 2] = ["invalid token", "bad token"];

/// Vault answers 500 with this error, although it works.
const PAST_MAX_TTL: [&str; 1] = ["past the max TTL"];

/// What earlier answers have shown about the pod's role. All tokens of a pod have the same role.
#[derive(Default)]
pub(crate) struct Role {
    /// The role has `token_num_uses`, and a lookup would cost one.
    has_limited_uses: AtomicBool,
    /// A lookup of the token is denied, and no proxy has closed the other way to check it.
    avoids_lookup: AtomicBool,
}

impl Role {
    pub(crate) fn has_limited_uses(&self) -> bool {
        self.has_limited_uses.load(Ordering::Relaxed)
    }

    pub(crate) fn note_uses(&self, are_limited: bool) {
        self.has_limited_uses.fetch_or(are_limited, Ordering::Relaxed);
    }
}

/// One request with one token.
pub(crate) struct TokenRequest {
    pub(crate) context: Arc<Context>,
    pub(crate) role: Arc<Role>,
    pub(crate) vault_addr: String,
    pub(crate) token: Secret,
    /// For the log: "the token" or "a replaced token".
    pub(crate) name: &'static str,
    pub(crate) deadline: Instant,
}

impl TokenRequest {
    pub(crate) async fn renew(self) -> Answer {
        let renewed = async { self.vault()?.renew_self(&self.token.0, self.deadline).await };
        match renewed.await {
            Ok(renewal) => {
                self.role.note_uses(renewal.has_limited_uses);
                let cap = if renewal.is_capped { " It has reached its maximum TTL." } else { "" };
                log::debug(&format!("Renewed {} for {} s.{cap}", self.name, renewal.lease.as_secs()));
                Answer::Renewed { granted: renewal.lease, is_capped: renewal.is_capped }
            }
            Err(error) => self.failed("renew", &error),
        }
    }

    pub(crate) async fn lookup(self) -> Answer {
        self.try_lookup().await.unwrap_or_else(|error| self.failed("check", &error))
    }

    async fn try_lookup(&self) -> Result<Answer, VaultError> {
        let mut vault = self.vault()?;
        let mut undecided = Answer::Refused;
        if !self.role.has_limited_uses() && !self.role.avoids_lookup.load(Ordering::Relaxed) {
            match vault.lookup_self(&self.token.0, self.deadline).await {
                Ok(found) => {
                    self.role.note_uses(found.num_uses != 0);
                    log::debug(&format!("Vault accepts {}.", self.name));
                    return Ok(Answer::Valid((found.ttl > 0).then(|| seconds(found.ttl))));
                }
                Err(error) if classify(&error) == Answer::Forbidden => undecided = Answer::Forbidden,
                Err(error) => return Err(error),
            }
        }

        let accepted = vault.accepts(&self.token.0, self.deadline).await?;
        if accepted != Some(false) {
            self.role.avoids_lookup.store(accepted.is_some(), Ordering::Relaxed);
        }

        Ok(accepted.map_or(undecided, |accepted| if accepted { Answer::Valid(None) } else { Answer::Rejected }))
    }

    /// Returns whether the token no longer works. A failure does not fail the pod: the token expires by itself.
    pub(crate) async fn revoke(self) -> bool {
        let revoked = async {
            let mut vault = self.vault()?;
            let Err(failed) = vault.revoke_self(&self.token.0, self.deadline).await else { return Ok(()) };
            // The application may have revoked the token itself.
            match classify(&failed.error) {
                Answer::Unknown => Ok(()),
                Answer::Forbidden if vault.accepts(&self.token.0, self.deadline).await == Ok(Some(false)) => Ok(()),
                _ => Err(failed.error),
            }
        };

        let Err(error) = revoked.await else {
            log::debug(&format!("Revoked {}.", self.name));
            return true;
        };

        let remedy = match classify(&error) {
            Answer::Forbidden => " It needs the permission `update` on auth/token/revoke-self.",
            _ => "",
        };
        log::error(&format!(
            "Cannot revoke {}, so it stays valid until it expires: {}.{remedy}",
            self.name,
            error.text()
        ));

        false
    }

    pub(crate) fn about_lease<'a>(&'a self, namespace: &'a str, id: &'a str) -> LeaseRequest<'a> {
        LeaseRequest { token: &self.token.0, namespace, id, deadline: self.deadline }
    }

    fn failed(&self, verb: &str, error: &VaultError) -> Answer {
        let remedy = login_check::of(error).map(|(_, remedy)| remedy).or(error.remedy()).unwrap_or_default();
        log::error(format!("Cannot {verb} {}: {}. {remedy}", self.name, error.text()).trim_end());
        classify(error)
    }

    /// A new client for each request: the files may have changed, and no connection should stay open for hours.
    pub(crate) fn vault(&self) -> Result<Vault, VaultError> {
        let bundle = self.context.vault_cas().or_else(|| token_file::read_cas(&self.context.config.credentials_path));
        client(&self.context.config, &self.vault_addr, bundle.as_deref())
    }
}

/// A client with the namespace and the server name of the latest login.
pub(crate) fn client(config: &Config, address: &str, bundle: Option<&[u8]>) -> Result<Vault, VaultError> {
    let permanent = |why: String| VaultError::Permanent(why.into());
    let endpoint = Endpoint::parse(address).map_err(|why| permanent(why.to_string()))?;
    let options = token_file::read_options(&config.credentials_path).map_err(|e| permanent(e.to_string()))?;
    Vault::new(config, endpoint, bundle, &options, None).map_err(|why| permanent(why.to_string()))
}

/// Whether Vault says within `limit` that it no longer accepts the token in the file. This costs the token no use.
pub(crate) async fn is_token_revoked(config: &Config, limit: Duration) -> bool {
    let Ok(file) = token_file::read(&config.credentials_path) else { return false };
    let cas = token_file::read_cas(&config.credentials_path);
    let Ok(mut vault) = client(config, &file.vault_addr, cas.as_deref()) else { return false };
    vault.accepts(&file.client_token.0, Instant::now() + limit).await == Ok(Some(false))
}

pub(crate) fn classify(error: &VaultError) -> Answer {
    if let Some((answer, _)) = login_check::of(error) {
        return answer;
    }

    match error {
        _ if error.contains(&TOKEN_IS_UNKNOWN) => Answer::Unknown,
        _ if error.contains(&PAST_MAX_TTL) => Answer::Refused,
        VaultError::Refused { status: 403, .. } => Answer::Forbidden,
        VaultError::Refused { .. } => Answer::Refused,
        VaultError::Untrusted(_) => Answer::Untrusted,
        _ => Answer::Failed { retry_after: Duration::from_secs(error.retry_after().unwrap_or(0)) },
    }
}

/// Logs in with the service account once.
pub(crate) async fn log_in(login: Arc<ServiceAccountLogin>, limit: Duration) -> Result<Event, ExitError> {
    let (failure, retry_after) = match login.once(Instant::now() + limit).await {
        Ok(_) => return Ok(Event::CallEnded { retry_after: Duration::ZERO }),
        Err(LoginError::Unavailable(failure, error)) => (*failure, error.retry_after()),
        Err(LoginError::Denied(failure)) => (failure, None),
        Err(LoginError::Failed(failure)) if failure.cause == Cause::Login => (failure, None),
        // A restart checks the directory.
        Err(LoginError::Failed(failure)) => return Err(failure),
    };

    log::error(&format!("{} Trying again.", failure.what));
    Ok(Event::CallEnded { retry_after: Duration::from_secs(retry_after.unwrap_or(0)) })
}

/// Calls the controller once. `limit` and `stop` apply until the push starts, which must not be cancelled.
pub(crate) async fn call(
    handler: Arc<PushHandler>,
    limit: Duration,
    mut stop: watch::Receiver<bool>,
) -> Result<Event, ExitError> {
    let ended = |retry_after| Ok(Event::CallEnded { retry_after });
    let Some(identity) = &handler.context.identity_volume else { return ended(Duration::ZERO) };
    let connected = tokio::select! {
        connected = timeout(limit, Box::pin(call::controller(identity))) => connected,
        _ = stop.wait_for(|stop| *stop) => return ended(Duration::ZERO),
    };

    let (stream, peer) = match connected {
        Ok(Ok(connected)) => connected,
        Ok(Err(retry_after)) => return ended(retry_after),
        Err(_) => {
            call::log_no_answer(identity, limit);
            return ended(Duration::ZERO);
        }
    };

    match server::serve_call(Arc::clone(&handler), stream, peer).await {
        Ok(true) => log::debug("Replaced the token."),
        Ok(false) => log::error("The call returned no new token; the pod's Events name the cause. Trying again."),
        Err(failure) if failure.cause == Cause::TokenAddress => {
            log::error(&format!("{} {}", failure.what, failure.cause.advice()));
            return Ok(Event::CallUnusable);
        }
        // A restart reads VAULT_ROLE_ID again, and checks the directory.
        Err(failure) => return Err(failure),
    }

    ended(Duration::ZERO)
}
