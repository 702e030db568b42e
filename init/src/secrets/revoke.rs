//! Revokes the init container's token and leases, and logs what stays valid.

use std::time::Duration;

use tokio::time::Instant;

use super::plan::Plan;
use super::read_vault::lifetime::Lifetime;
use super::read_vault::reader::Fetched;
use crate::log;
use crate::vault::{LeaseRequest, LoginAnswer, Vault, VaultError};

/// For the token, and again for all leases. The kubelet sends SIGKILL 30 s after SIGTERM.
const REVOKE_MAX: Duration = Duration::from_secs(3);

pub(super) async fn revoke(vault: &mut Vault, login: &LoginAnswer, plan: &Plan, answers: &[Fetched]) {
    let token = &login.client_token.0;
    // Vault revokes the leases of a token with it.
    let Err(failed) = vault.revoke_self(token, Instant::now() + REVOKE_MAX).await else {
        return log::debug("Revoked the token.");
    };

    let remedy = permission(&failed.error, "auth/token/revoke-self");
    let lease = login.lease_duration;
    let why = failed.error.text();
    log::error(&format!("Cannot revoke the token, so it stays valid for up to {lease} s: {why}.{remedy}"));

    // For example, Vault cannot revoke a batch token.
    let deadline = Instant::now() + REVOKE_MAX;
    for answer in answers {
        let Lifetime::Lease { id, length, .. } = &answer.lifetime else { continue };
        let namespace = plan.sources[answer.source].namespace();
        match vault.revoke_lease(&LeaseRequest { token, namespace, id, deadline }).await {
            Ok(()) => log::debug(&format!("Revoked the lease {id}.")),
            Err(error) => log::error(&format!(
                "Cannot revoke the lease {id}, so it stays valid for up to {} s: {}.{}",
                length.as_secs(),
                error.text(),
                permission(&error, "sys/leases/revoke")
            )),
        }
    }
}

fn permission(error: &VaultError, path: &str) -> String {
    match error {
        VaultError::Refused { status: 403, .. } => format!(" The token needs the permission `update` on {path}."),
        _ => String::new(),
    }
}
