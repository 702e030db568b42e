//! The scripted Vault.

use std::sync::Arc;

use async_trait::async_trait;
use secrecy::SecretString;

use super::{Call, TestEnv};
use crate::ports::{Revocation, SecretIdRequest, SecretIssuer, VaultAddress, WrappedSecretId};
use domain::ids::RoleName;
use domain::ledger::Accessors;
use domain::problem::Problem;
use domain::vault_error::VaultError;

#[async_trait]
impl SecretIssuer for TestEnv {
    async fn usable(&self) {
        loop {
            let changed = self.changed.notified();
            if self.with(|state| state.not_logged_in.is_none()) {
                return;
            }
            changed.await;
        }
    }

    fn login_problem(&self) -> Problem {
        self.with(|state| state.not_logged_in.unwrap_or_default().into())
    }

    async fn probe(&self) -> Result<(), Problem> {
        if self.with(|state| state.sealed) { Err("Vault is sealed".into()) } else { Ok(()) }
    }

    async fn wrap(&self, request: &SecretIdRequest) -> Result<WrappedSecretId, VaultError> {
        self.record(Call::Wrap(request.role.to_string()));
        let takes = self.with(|state| state.vault_takes);
        if !takes.is_zero() {
            tokio::time::sleep(takes).await;
        }

        let number = self.with(|state| {
            if state.sealed {
                return Err(VaultError::Sealed);
            }

            let error = &state.vault_errors;
            if let Some(error) = error.get(request.role.as_str()).or_else(|| error.get(&*request.pod.name)) {
                return Err(error.clone());
            }

            state.wraps += 1;
            Ok(state.wraps)
        })?;

        Ok(WrappedSecretId {
            token: SecretString::from(format!("token-{number}")),
            creation_time: jiff::Timestamp::UNIX_EPOCH,
            ttl_seconds: 86_400,
            index: None,
            accessors: Accessors {
                wrapping: format!("wrapping-{number}").into(),
                secret_id: Some(format!("secret-{number}").into()),
            },
        })
    }

    async fn revoke(&self, _role: &RoleName, accessors: &Accessors, token: Option<SecretString>) -> Revocation {
        let name = accessors.secret_id.as_deref().unwrap_or_default().to_owned();
        self.record(Call::Revoke(name, token.is_some()));
        Revocation::Destroyed
    }

    fn address(&self) -> Arc<VaultAddress> {
        Arc::new(VaultAddress {
            address: "http://vault:8200".into(),
            ca_bundle: None,
            namespace: None,
            server_name: None,
            key_exchange: None,
        })
    }
}
