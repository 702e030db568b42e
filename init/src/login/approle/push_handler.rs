//! Processes one push: checks and unwraps the token, logs in, and writes the credentials.
//!
//! Any answer but 200, 409 and 410 promises that nothing of the push will be used. Unwrapped secrets are then
//! dropped, and an issued token is revoked.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;
use tokio::time::Instant;
use wire::answer::{self, TokenFault, attempt_body};
use wire::gojson::{self, Value};
use wire::limits::{LOOKUP_MAX, WORK_MAX};
use wire::proof::VAULT_FILE;
use wire::{Push, duration, words};

use super::outcome::{PushError, PushOutcome};
use super::push_slot::PushResult;
use crate::config::{AppRole, Mode};
use crate::context::Context;
use crate::exit::{Cause, ExitError};
use crate::files::token_file;
use crate::net::endpoint::Endpoint;
use crate::secrets::deliver::Session;
use crate::secrets::read_vault::reader::open_connections;
use crate::variables::Command;
use crate::vault::creation_path;
use crate::vault::{self, CallError, LoginAnswer, SecretId, Vault, VaultError, VaultOptions};
use crate::{clock, log};

/// Vault's errors for an unknown role_id, in old and new versions.
const UNKNOWN_ROLE_ID: [&str; 2] = ["invalid role ID", "invalid role_id"];

/// The error in later versions. A performance standby also sends it for a secret_id that it has not replicated yet.
/// The role_id therefore counts as wrong only after a second refused secret_id.
const EITHER_ID: [&str; 1] = ["invalid role or secret ID"];

const OUTDATED_REMEDY: &str = "The kubelet updates that file within two minutes. If the ConfigMap is in Git, print it again with `kubernetes-vault ca`.";

const LOCKED_REMEDY: &str = "If `vault read sys/locked-users` lists the role_id, stop the client that uses a wrong secret_id, \
                             and run `vault write -f sys/locked-users/MOUNT_ACCESSOR/unlock/ROLE_ID`. Otherwise check \
                             whether the role's entity is disabled.";

/// The time to revoke a token that could not be written.
const REVOKE_MAX: std::time::Duration = std::time::Duration::from_secs(3);

pub(crate) struct PushHandler {
    pub(crate) context: Arc<Context>,
    pub(crate) role: AppRole,
    /// Vault has refused a login without saying which id is wrong.
    refused_before: AtomicBool,
    session: Mutex<Option<Session>>,
}

impl PushHandler {
    pub(crate) fn new(context: Arc<Context>, mut role: AppRole) -> Self {
        if let Some(volume) = &context.identity_volume {
            role.pod.uid = Some(volume.pod_uid.clone());
        }
        Self { context, role, refused_before: AtomicBool::new(false), session: Mutex::default() }
    }

    /// `None` if no push was accepted, or if this process has no secrets to read.
    pub(crate) fn take_session(&self) -> Option<Session> {
        self.session.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    pub(crate) async fn handle(&self, push: &mut Push) -> PushOutcome {
        let outcome = match self.process_with_named_vault(push).await {
            Ok(()) => PushOutcome {
                status: answer::DONE,
                body: push.attempt.as_deref().map_or_default(attempt_body),
                retry_after: None,
                result: PushResult::Accepted { attempt: push.attempt.clone() },
                failure: None,
            },
            Err(error) => error.into_outcome(),
        };

        if !matches!(outcome.result, PushResult::Accepted { .. }) {
            let next = if outcome.failure.is_some() { "Giving up." } else { "Waiting for another push." };
            // The last log line contains the advice.
            let what = outcome.failure.as_ref().map_or_else(|| outcome.body.replace('\n', " "), |end| end.what.clone());
            let line = format!("Push not accepted ({}): {what} {next}", outcome.status);

            let is_keep = self.context.config.command == Command::Keep;
            if outcome.status == answer::TOKEN_REFUSED || (is_keep && outcome.failure.is_none()) {
                log::error(&line);
            } else {
                log::debug(&line);
            }
        }

        outcome
    }

    /// The controller's Vault token can issue the certificate with which a sender pushes. It cannot change the ConfigMap,
    /// so that decides which server gets the role_id.
    async fn process_with_named_vault(&self, push: &mut Push) -> Result<(), PushError> {
        let started = Instant::now();
        let Some(volume) = &self.context.identity_volume else {
            return self.process(push, started).await;
        };

        let named =
            volume.named_vault().map_err(|failure| unavailable(failure.what.trim_end_matches('.').to_owned()))?;
        let Some(named) = named else {
            log::debug(&format!("IDENTITY_PATH has no {VAULT_FILE}, so the push may choose the Vault."));
            return self.process(push, started).await;
        };

        let is_other_vault = push.vault_addr != named.addr || push.namespace != named.namespace;
        push.vault_addr = named.addr;
        push.vault_cas = named.ca_cert.map(String::into_bytes);
        push.vault_server_name = named.server_name;
        push.vault_key_exchange = named.key_exchange;
        push.namespace = named.namespace;

        match self.process(push, started).await {
            // This is no sign of a theft.
            Err(PushError::Token(TokenFault::Used, ..)) if is_other_vault => {
                let text = format!("the push is for another Vault than the one in {VAULT_FILE} of the CA ConfigMap");
                Err(PushError::Unavailable(text, Some(OUTDATED_REMEDY), None))
            }
            result => result,
        }
    }

    async fn process(&self, push: &Push, started: Instant) -> Result<(), PushError> {
        // Checked before unwrapping, so that the push stays usable.
        self.context.directory.check()?;

        // Vault checks the expiry, because this node's clock may be wrong.
        if push.ttl_secs <= 0 {
            let text = format!("its TTL is {} seconds", push.ttl_secs);
            return Err(PushError::Token(TokenFault::Expired, text, None));
        }

        let address = self.context.config.vault_addr.as_ref().map_or(push.vault_addr.as_str(), |a| a.text.as_str());
        let own_cas = self.context.vault_cas();
        let bundle = own_cas.as_deref().or(push.vault_cas.as_deref());

        if self.context.config.mode == Mode::WrappedSecretId {
            let content = gojson::object(&[
                ("roleId", Value::String(&self.role.role_id)),
                ("wrappedSecretId", Value::String(&push.token)),
                ("vaultAddr", Value::String(address)),
                ("ttl", Value::Number(push.ttl_secs)),
            ]);
            return Ok(self.write(bundle, "vault-wrapped-secret-id", &content)?);
        }

        let (endpoint, server_name) = self
            .context
            .config
            .vault_endpoint(push)
            .map_err(|why| unavailable(format!("vaultAddr cannot be used: {why}")))?;
        let key_exchange = self.context.config.pushed_key_exchange(push);
        let options = VaultOptions { namespace: self.namespace(push).map(str::to_owned), server_name, key_exchange };

        let mut vault = Vault::new(&self.context.config, endpoint, bundle, &options, push.vault_index.as_deref())
            .map_err(|why| unavailable(why.to_string()))?;
        let (mount, secret_id) = self.unwrap(&mut vault, push, started).await?;

        if self.context.config.mode == Mode::SecretId {
            let content = gojson::object(&[
                ("roleId", Value::String(&self.role.role_id)),
                ("secretId", Value::String(&secret_id.secret_id.0)),
                ("accessor", Value::String(&secret_id.secret_id_accessor)),
                ("vaultAddr", Value::String(address)),
            ]);
            return Ok(self.write(bundle, "vault-secret-id", &content)?);
        }

        let login = self.login(&mut vault, &mount, &secret_id, started).await?;
        if push.verify_token {
            verify(&mut vault, &login, started).await?;
        }

        let written = self.context.write_token(bundle, &login, address, &options);
        if let Err(failure) = written {
            discard(&mut vault, &login, started).await;
            return Err(PushError::Fatal(failure));
        }

        if self.context.sources_to_read().is_some() {
            let session = Session { vault, login, attempt: push.attempt.clone() };
            *self.session.lock().unwrap_or_else(PoisonError::into_inner) = Some(session);
        }

        Ok(())
    }

    /// Writes the CA bundle first, so that it exists when the credentials appear.
    fn write(&self, bundle: Option<&[u8]>, name: &str, content: &[u8]) -> Result<(), ExitError> {
        if let Some(pem) = bundle {
            self.context.directory.write(token_file::CA, pem)?;
        }
        self.context.directory.write(name, content)
    }

    fn namespace<'a>(&'a self, push: &'a Push) -> Option<&'a str> {
        self.context.config.vault_namespace.as_deref().or(push.namespace.as_deref())
    }

    /// Unwraps the secret_id, and returns it with its AppRole mount.
    async fn unwrap(&self, vault: &mut Vault, push: &Push, started: Instant) -> Result<(String, SecretId), PushError> {
        let path = vault.lookup(&push.token, started + LOOKUP_MAX).await;
        let path = path.map_err(|failed| self.token_error(failed, push, vault.time))?;
        let Some(mount) = creation_path::mount(&path, self.namespace(push)) else {
            let text = format!(
                "it was created at {path}, not at auth/<mount>/role/<role>/secret-id. SECURITY: an attacker may have \
                 intercepted the push and replaced the secret_id"
            );
            return Err(PushError::Token(TokenFault::Path, text, None));
        };

        // The handshakes take as long as the next two requests.
        open_connections(vault, self.context.sources_to_read().unwrap_or(0));

        let unwrapped = vault.unwrap(&push.token, started + WORK_MAX).await;
        let body = unwrapped.map_err(|failed| self.token_error(failed, push, vault.time))?;
        match vault::secret_id_in(&body) {
            Some(secret_id) => Ok((mount, secret_id)),
            None => Err(PushError::Token(TokenFault::Path, "there is no secret_id in it".to_owned(), None)),
        }
    }

    /// Explains why the wrapping token could not be looked up or unwrapped. `time`: Vault's clock.
    fn token_error(&self, failed: CallError, push: &Push, time: Option<Timestamp>) -> PushError {
        let error = token_error(failed, push, time);
        let (PushError::Token(TokenFault::Used, text, _), Some(own)) = (&error, &self.context.config.vault_addr) else {
            return error;
        };

        let pushed = Endpoint::parse(&push.vault_addr).ok().filter(|pushed| !pushed.same_server(&own.endpoint));
        let Some(pushed) = pushed else { return error };
        let remedy = format!(
            "First check VAULT_ADDR of this init container: it points to {}, and the controller's Vault is at {pushed}. If \
             both are the same Vault, look for the token's use in its audit log.",
            own.endpoint
        );
        PushError::Token(TokenFault::Used, text.clone(), Some(remedy))
    }

    async fn login(
        &self,
        vault: &mut Vault,
        mount: &str,
        secret_id: &SecretId,
        started: Instant,
    ) -> Result<LoginAnswer, PushError> {
        let role_id = &self.role.role_id;
        let failed = match vault.login(mount, role_id, &secret_id.secret_id.0, started + WORK_MAX).await {
            Ok(login) => {
                self.refused_before.store(false, Ordering::Relaxed);
                return Ok(login);
            }
            Err(failed) => failed,
        };
        let text = format!("login at auth/{mount}: {}", failed.error.text());

        let mut again = false;
        if failed.error.contains(&EITHER_ID) && !failed.lost {
            again = self.refused_before.swap(true, Ordering::Relaxed);
        }
        if again || failed.error.contains(&UNKNOWN_ROLE_ID) {
            let what = format!("Vault does not know VAULT_ROLE_ID at auth/{mount}.");
            return Err(PushError::Fatal(ExitError::new(Cause::RoleId, what)));
        }

        Err(match &failed.error {
            VaultError::MfaRequired => PushError::Token(
                TokenFault::Refused,
                text,
                Some(format!("Ask an administrator to {}.", words::mfa_remedy(mount))),
            ),
            VaultError::Refused { status: 403, .. } => PushError::Token(
                TokenFault::Refused,
                format!("{text}; Vault may have locked the AppRole after failed logins"),
                Some(LOCKED_REMEDY.to_owned()),
            ),
            // An earlier try may have used the secret_id up; then the refusal does not mean that it is wrong.
            VaultError::Refused { .. } if !failed.lost => PushError::Token(
                TokenFault::Refused,
                format!("{text}; VAULT_ROLE_ID may not belong to the role in pod.boostport.com/vault-approle"),
                Some(format!("Compare VAULT_ROLE_ID with `vault read auth/{mount}/role/<role>/role-id`.")),
            ),
            error => PushError::Unavailable(text, error.remedy(), error.retry_after()),
        })
    }
}

fn unavailable(why: String) -> PushError {
    PushError::Unavailable(why, None, None)
}

/// Tries a token that is bound to addresses, because the login does not check them.
async fn verify(vault: &mut Vault, login: &LoginAnswer, started: Instant) -> Result<(), PushError> {
    match vault.accepts_new(&login.client_token.0, started + WORK_MAX).await {
        Ok(Some(true)) => Ok(()),
        Ok(None) => {
            log::error("Cannot check that the token works from this pod: sys/internal/ui/mounts is not served.");
            Ok(())
        }
        // Vault would refuse to revoke it, too.
        Ok(Some(false)) => Err(PushError::Fatal(ExitError::new(
            Cause::TokenAddress,
            "Vault does not accept the new token from this pod: the address that Vault sees is not in tokenCIDRs.",
        ))),
        Err(error) => {
            discard(vault, login, started).await;
            let text = format!("check of the new token: {}", error.text());
            Err(PushError::Unavailable(text, error.remedy(), error.retry_after()))
        }
    }
}

/// Revokes a token that is not written.
async fn discard(vault: &mut Vault, login: &LoginAnswer, started: Instant) {
    let deadline = (started + WORK_MAX).min(Instant::now() + REVOKE_MAX);
    if vault.revoke_self(&login.client_token.0, deadline).await.is_err() {
        log::error(&format!(
            "The token with accessor {} could not be written and could not be revoked; it expires in {} seconds.",
            login.accessor, login.lease_duration
        ));
    }
}

/// Like [`PushHandler::token_error`], without the advice about VAULT_ADDR.
fn token_error(failed: CallError, push: &Push, time: Option<Timestamp>) -> PushError {
    let text = failed.error.text();
    if !failed.error.is_unknown_token() {
        return match failed.error {
            VaultError::Refused { .. } => PushError::Token(TokenFault::Refused, text, None),
            error => PushError::Unavailable(text, error.remedy(), error.retry_after()),
        };
    }

    if failed.lost {
        let text = "the connection broke while Vault unwrapped the secret_id, which is lost".to_owned();
        return PushError::Unavailable(text, None, None);
    }

    let left = push.expires_at().duration_since(time.unwrap_or_else(clock::now));
    if !left.is_positive() {
        return PushError::Token(TokenFault::Expired, "it expired before it was used".to_owned(), None);
    }

    let text = format!(
        "Vault does not know it after several tries, although it expires only in {}. SECURITY: ANOTHER CLIENT MAY HAVE \
         UNWRAPPED IT, and then has a secret_id of this role",
        duration::format(jiff::SignedDuration::from_secs(left.as_secs()))
    );
    let remedy = "First check that VAULT_ADDR is the controller's Vault, and that no standby of Vault lags behind. Then look for the token's use in Vault's audit log.";
    PushError::Token(TokenFault::Used, text, Some(remedy.to_owned()))
}

#[cfg(test)]
mod tests;
