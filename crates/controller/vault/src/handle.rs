//! The [`SecretIssuer`] that the delivery uses. Clones share their state.

use std::sync::Arc;

use async_trait::async_trait;
use secrecy::SecretString;
use tokio::sync::watch;

use super::secret_id::shared::Shared;
use super::secret_id::{revoke, wrap};
use super::session::{State, lookup_self};
use delivery::ports::{Revocation, SecretIdRequest, SecretIssuer, VaultAddress, WrappedSecretId};
use domain::ids::RoleName;
use domain::ledger::Accessors;
use domain::problem::Problem;
use domain::vault_error::VaultError;

#[derive(Clone)]
pub struct Handle {
    pub(super) shared: Arc<Shared>,
}

impl Handle {
    /// Says why Vault cannot be used now.
    pub fn problem(&self) -> Option<Problem> {
        match &*self.state().borrow() {
            State::Usable => None,
            State::Starting(cause) | State::Unavailable(cause) => Some(cause.clone()),
        }
    }

    /// Vault's current state and its changes.
    pub fn state(&self) -> watch::Receiver<State> {
        self.shared.session.watch()
    }
}

#[async_trait]
impl SecretIssuer for Handle {
    async fn usable(&self) {
        self.shared.session.usable().await;
    }

    fn login_problem(&self) -> Problem {
        match &*self.state().borrow() {
            State::Starting(cause) | State::Unavailable(cause) => cause.clone(),
            State::Usable => Problem::default(),
        }
    }

    async fn probe(&self) -> Result<(), Problem> {
        let (client, token) = self.shared.session.ready().map_err(|error| error.problem())?;
        lookup_self(&client, &token).await.map(drop).map_err(|error| error.problem())
    }

    async fn wrap(&self, request: &SecretIdRequest) -> Result<WrappedSecretId, VaultError> {
        wrap::wrap(&self.shared, request).await
    }

    async fn revoke(&self, role: &RoleName, accessors: &Accessors, token: Option<SecretString>) -> Revocation {
        revoke::revoke(&self.shared, role, accessors, token).await
    }

    fn address(&self) -> Arc<VaultAddress> {
        self.shared.session.address()
    }
}
