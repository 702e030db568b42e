//! Revokes `secret_id`s that were issued but never used. After a few retries a `secret_id` is left to expire with its
//! wrapping token.

use std::time::Duration;

use secrecy::{ExposeSecret, SecretString};

use super::capabilities::{Destroy, capabilities, destroy_path, grants};
use super::shared::Shared;
use crate::auth::token::Token;
use crate::transport::client::Client;
use crate::transport::request::{ApiPath, Empty, Request};
use delivery::ports::Revocation;
use domain::backoff::Backoff;
use domain::ids::RoleName;
use domain::ledger::Accessors;
use domain::vault_error::VaultError;

/// The tries for each method. More would delay the pod's delivery for something that expires anyway.
const TRIES: u32 = 3;

const RETRY: Backoff = Backoff { initial: Duration::from_millis(200), max: Duration::from_secs(1) };

/// The limit for the whole revocation, including the wait for a slot, since the pod's next attempt waits for it. A
/// wrapping token lives 60 s by default; after half of that, letting it expire is as good.
const LIMIT: Duration = Duration::from_secs(30);

/// A younger `secret_id` that Vault does not find may still exist: a standby may not know it yet.
pub(crate) const LAG: Duration = Duration::from_secs(2);

/// The pause before looking for a young `secret_id` again. It is old enough by the last of the [`TRIES`].
const LAG_WAIT: Duration = Duration::from_secs(1);

/// How long a known capability is used.
pub(crate) const CAPABILITY_AGE: Duration = Duration::from_secs(600);

/// Parallel revocations. A burst of failed deliveries must not keep Vault from serving waiting pods.
pub(crate) const MAX_AT_ONCE: usize = 16;

/// Destroys the `secret_id` by accessor, else unwraps it, else leaves it to expire.
pub(crate) async fn revoke(
    shared: &Shared,
    role: &RoleName,
    accessors: &Accessors,
    token: Option<SecretString>,
) -> Revocation {
    let revocation = async {
        // The semaphore is never closed.
        let _permit = shared.revocation_slots.acquire().await;
        destroy_or_unwrap(shared, role, accessors, token).await
    };
    tokio::time::timeout(LIMIT, revocation).await.unwrap_or(Revocation::LeftToExpire)
}

async fn destroy_or_unwrap(
    shared: &Shared,
    role: &RoleName,
    accessors: &Accessors,
    token: Option<SecretString>,
) -> Revocation {
    let Some(client) = shared.session.client() else { return Revocation::LeftToExpire };
    if let Some(accessor) = &accessors.secret_id
        && destroy_if_allowed(shared, &client, role, accessor).await
    {
        return Revocation::Destroyed;
    }

    if let Some(token) = token.and_then(|token| Token::parse(token.expose_secret()))
        && unwrap_and_drop(&client, &token).await
    {
        return Revocation::Unwrapped;
    }

    Revocation::LeftToExpire
}

/// Returns whether the `secret_id` certainly no longer exists.
pub(crate) async fn destroy_if_allowed(shared: &Shared, client: &Client, role: &RoleName, accessor: &str) -> bool {
    let path = destroy_path(&shared.mount, role);
    if !may_destroy(shared, client, role, &path).await {
        return false;
    }

    for failures in 1..=TRIES {
        let Ok((_, token)) = shared.session.ready() else { return false };
        let request = Request::post(path.clone(), &Destroy { secret_id_accessor: accessor }).with_token(&token);
        match destroy(client, &request).await {
            Destruction::Done => return true,
            Destruction::NotFound if shared.recent_secret_ids.get(&accessor.into()).is_none() => return true,
            Destruction::NotFound => {
                tokio::time::sleep(LAG_WAIT).await;
                continue;
            }
            Destruction::Refused => {
                // The policy was changed since the last look at the capabilities.
                shared.may_destroy.remove(role);
                return false;
            }
            Destruction::Failed => {}
        }

        if failures < TRIES {
            tokio::time::sleep(RETRY.wait(failures, rand::random())).await;
        }
    }

    false
}

enum Destruction {
    Done,
    NotFound,
    Refused,
    Failed,
}

async fn destroy(client: &Client, request: &Request) -> Destruction {
    let Ok(response) = client.exchange(request).await else { return Destruction::Failed };
    let words = response.errors().unwrap_or_default();
    match response.status {
        200..=299 => Destruction::Done,
        // The accessor does not exist, so neither does the `secret_id`. Vault reports this with 404 or 500. The same
        // holds for a deleted role.
        404 | 500 if words.contains("failed to find accessor entry") => Destruction::NotFound,
        404 | 500 if words.contains("role") && words.contains("does not exist") => Destruction::Done,
        404 if words.is_empty() && response.errors().is_some() => Destruction::NotFound,
        400 | 403 | 404 | 405 => Destruction::Refused,
        _ => Destruction::Failed,
    }
}

/// Whether the policy allows it. If Vault cannot say, returns true: the attempt will show.
async fn may_destroy(shared: &Shared, client: &Client, role: &RoleName, path: &ApiPath) -> bool {
    if let Some(known) = shared.may_destroy.get(role) {
        return known;
    }

    let Ok((_, token)) = shared.session.ready() else { return false };
    let allowed = match capabilities(client, &token, &[path.plain().to_owned()]).await {
        Ok(granted) => grants(&granted, path.plain(), "update"),
        // A policy without "default" may not read its capabilities. Nor may an expired token, which says nothing about
        // the policy.
        Err(VaultError::Forbidden(_)) if !shared.session.is_invalid(client, &token).await => false,
        Err(VaultError::Forbidden(_)) => return false,
        Err(_) => return true,
    };
    shared.may_destroy.insert(role.clone(), allowed);

    if !allowed && let Some(omitted) = shared.session.log_limit.admit("may not destroy") {
        tracing::warn!(
            omitted,
            missing = %format!("\"update\" on {}", path.plain()),
            "the policy does not allow destroying unused secret_ids; the controller unwraps those whose wrapping token \
             it still holds, and the others expire"
        );
    }

    allowed
}

/// Unwraps the `secret_id` and wipes it unread. Returns whether that used up the wrapping token.
async fn unwrap_and_drop(client: &Client, token: &Token) -> bool {
    for failures in 1..=TRIES {
        let request = Request::post(ApiPath::default().then("sys/wrapping/unwrap"), &Empty {}).with_token(token);
        match client.exchange(&request).await {
            Ok(response) if response.is_success() => return true,
            // The token has expired or was used by another client: nothing is left to do.
            Ok(response) if matches!(response.status, 400 | 403 | 404) => return false,
            Ok(_) | Err(_) => {}
        }

        if failures < TRIES {
            tokio::time::sleep(RETRY.wait(failures, rand::random())).await;
        }
    }

    false
}

#[cfg(test)]
mod tests;
