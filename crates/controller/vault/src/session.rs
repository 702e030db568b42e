//! The state that all tasks share: the HTTP client, the current token, and whether Vault is usable. A token is removed
//! as soon as it is known to be invalid. State changes are logged, at most once a minute for each cause.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::Instant;

use super::auth::lease::Lease;
use super::auth::token::Token;
use super::transport::client::Client;
use super::transport::request::{ApiPath, Request};
use super::transport::response::{Data, TokenInfo};
use delivery::ports::VaultAddress;
use domain::problem::Problem;
use domain::vault_error::VaultError;
use util::log_limit::LogLimit;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum State {
    /// Not logged in since startup, and why.
    Starting(Problem),
    Usable,
    /// It was usable before. With the cause.
    Unavailable(Problem),
}

pub trait Meter: Send + Sync {
    /// A renewal of the token ended, including its retries.
    fn renewal(&self, failed: bool);
    /// The TTL just granted, and the longest one granted so far.
    fn token_granted(&self, ttl_seconds: u64, longest_seconds: u64);
    fn token_gone(&self);
    fn vault_state(&self, state: &State);
    /// A request for a certificate ended, including its retries.
    fn certificate(&self, failed: bool);
    /// The unpinned CA that verifies Vault has changed.
    fn ca_changed(&self);
    /// Changed TLS settings for Vault were applied, or could not be.
    fn reloaded(&self, failed: bool);
    /// The CAs that verify Vault, and the client certificate, as PEM; `None` if there is none.
    fn tls_loaded(&self, ca_bundle: Option<&str>, client_cert: Option<&str>);
}

/// How long a successful lookup counts. A burst of 403 responses causes one lookup, not hundreds.
const LOOKUP_VALID_FOR: Duration = Duration::from_secs(5);

pub(super) struct Session {
    client: RwLock<Option<Arc<Client>>>,
    address: RwLock<Arc<VaultAddress>>,
    token: watch::Sender<Option<Token>>,
    state: watch::Sender<State>,
    pub(super) meter: Arc<dyn Meter>,
    /// Notified when the current token is found to be invalid.
    pub(super) token_lost: Notify,
    last_valid: Mutex<Option<(Token, Instant)>>,
    pub(super) log_limit: LogLimit<String>,
    /// An outage was logged, so its end is logged too.
    outage_logged: AtomicBool,
}

impl Session {
    pub(super) fn new(address: VaultAddress, meter: Arc<dyn Meter>) -> Self {
        let state = State::Starting("not logged in yet".into());
        meter.vault_state(&state);

        Self {
            client: RwLock::default(),
            address: RwLock::new(Arc::new(address)),
            token: watch::Sender::new(None),
            state: watch::Sender::new(state),
            meter,
            token_lost: Notify::new(),
            last_valid: Mutex::new(None),
            log_limit: LogLimit::default(),
            outage_logged: AtomicBool::new(true),
        }
    }

    /// Replaces the client. Init containers receive `ca_bundle`, which verifies the same Vault.
    pub(super) fn set_client(&self, client: Arc<Client>, ca_bundle: Option<String>) {
        let mut address = self.address.write();
        *address = Arc::new(VaultAddress { ca_bundle, ..VaultAddress::clone(&address) });
        drop(address);
        *self.client.write() = Some(client);
    }

    pub(super) fn address(&self) -> Arc<VaultAddress> {
        Arc::clone(&self.address.read())
    }

    pub(super) fn client(&self) -> Option<Arc<Client>> {
        self.client.read().clone()
    }

    pub(super) fn ready(&self) -> Result<(Arc<Client>, Token), VaultError> {
        let token = self.token.borrow().clone();
        match (self.client(), token) {
            (Some(client), Some(token)) => Ok((client, token)),
            _ => Err(VaultError::NotLoggedIn(match &*self.state.borrow() {
                State::Starting(cause) | State::Unavailable(cause) => cause.clone(),
                State::Usable => "no token".into(),
            })),
        }
    }

    /// Completes when there is a checked token.
    pub(super) async fn usable(&self) {
        // It fails only if the sender is dropped, and `self` owns the sender.
        let _ = self.token.subscribe().wait_for(Option::is_some).await;
    }

    pub(super) fn watch(&self) -> watch::Receiver<State> {
        self.state.subscribe()
    }

    pub(super) fn is_unavailable(&self) -> bool {
        matches!(&*self.state.borrow(), State::Unavailable(_))
    }

    pub(super) fn is_current(&self, token: &Token) -> bool {
        self.token.borrow().as_ref().is_some_and(|current| current.is(token))
    }

    pub(super) fn adopt(&self, token: &Token, lease: &Lease) {
        self.token.send_replace(Some(token.clone()));
        self.meter.token_granted(lease.ttl().as_secs(), lease.longest_ttl().as_secs());
        self.set_state(&State::Usable);
    }

    pub(super) fn token_renewed(&self, lease: &Lease) {
        self.meter.token_granted(lease.ttl().as_secs(), lease.longest_ttl().as_secs());
        self.record_outcome(Ok(()));
    }

    /// Stops using `token`, if it is the current one.
    pub(super) fn drop_token(&self, token: &Token, cause: &str) {
        let dropped = self.token.send_if_modified(|current| {
            let is_current = current.as_ref().is_some_and(|current| current.is(token));
            if is_current {
                *current = None;
            }
            is_current
        });

        if dropped {
            self.meter.token_gone();
            self.set_state(&State::Unavailable(cause.into()));
            self.token_lost.notify_one();
        }
    }

    /// For shutdown: no further requests, and no warning.
    pub(super) fn close(&self) {
        self.token.send_replace(None);
        self.state.send_replace(State::Unavailable("the controller is stopping".into()));
        self.meter.token_gone();
    }

    /// Records a failed setup step that will be retried.
    pub(super) fn record_setup_error(&self, error: &VaultError) {
        if let Some(omitted) = self.log_limit.admit(error.label()) {
            tracing::warn!(cause = %error, omitted, "Vault is not usable yet; trying again");
        }
        self.set_state(&State::Starting(error.problem()));
    }

    /// Derives Vault's state from the outcome of a request.
    pub(super) fn record_outcome(&self, outcome: Result<(), &VaultError>) {
        match outcome {
            Ok(()) if self.is_unavailable() && self.token.borrow().is_some() => self.set_state(&State::Usable),
            Err(error) if error.concerns_all_requests() && self.token.borrow().is_some() => {
                self.set_state(&State::Unavailable(error.problem()));
            }
            _ => {}
        }
    }

    fn set_state(&self, new: &State) {
        let changed = self.state.send_if_modified(|state| {
            let changed = *state != *new;
            if changed {
                state.clone_from(new);
            }
            changed
        });
        if !changed {
            return;
        }

        self.meter.vault_state(new);
        match new {
            State::Usable if self.outage_logged.swap(false, Ordering::Relaxed) => tracing::info!("Vault is usable"),
            // Ignore details after the colon: the same cause with other details is not a new one.
            State::Unavailable(cause) if self.log_limit.admit(cause_without_detail(cause.cause())).is_some() => {
                self.outage_logged.store(true, Ordering::Relaxed);
                tracing::warn!(cause = %cause, "Vault is unavailable; requests wait");
            }
            _ => {}
        }
    }

    /// Asks Vault whether `token` is invalid: a 403 may also be about a role. One lookup at a time.
    pub(super) async fn is_invalid(&self, client: &Client, token: &Token) -> bool {
        let mut last_valid = self.last_valid.lock().await;
        if last_valid.as_ref().is_some_and(|(known, at)| known.is(token) && at.elapsed() < LOOKUP_VALID_FOR) {
            return false;
        }
        if !self.is_current(token) {
            // Another request found out first, or the token was replaced.
            return true;
        }

        match lookup_self(client, token).await {
            Err(VaultError::Forbidden(_)) => {
                self.drop_token(token, "the controller's Vault token was revoked or has expired");
                true
            }
            Ok(_) => {
                *last_valid = Some((token.clone(), Instant::now()));
                false
            }
            // Unknown. The next 403 asks again.
            Err(_) => false,
        }
    }
}

/// `auth/token/lookup-self`.
pub(super) async fn lookup_self(client: &Client, token: &Token) -> Result<TokenInfo, VaultError> {
    let request = Request::get(ApiPath::default().then("auth/token/lookup-self")).about(token);
    Ok(client.send(&request).await?.read::<Data<TokenInfo>>()?.data)
}

/// Addresses contain colons too, but without a space.
fn cause_without_detail(cause: &str) -> &str {
    cause.split(": ").next().unwrap_or(cause)
}
