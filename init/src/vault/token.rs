//! The requests that a token makes about itself.

use std::time::Duration;

use hyper::Method;
use serde::Deserialize;
use tokio::time::{Instant, sleep};
use zeroize::Zeroizing;

use super::client::{Call, CallKind, Data, Vault, parse};
use super::response::{CallError, VaultError};
use super::retry::{GracePeriod, Retries};

/// `vault kv` asks this endpoint before each command. Vault checks the token and its addresses there, but needs no
/// policy and counts no use. Every token has a cubbyhole.
const PREFLIGHT: &str = "sys/internal/ui/mounts/cubbyhole";

/// The error at [`PREFLIGHT`] for a token that works, but may not use the mount.
pub(crate) const PREFLIGHT_DENIED: [&str; 1] = ["preflight capability check"];

/// Vault's warning if the maximum TTL has cut a lease. A period that is cut has another warning, and does not end.
const TTL_IS_CAPPED: &str = "TTL value is capped";

pub(crate) struct Renewal {
    pub(crate) lease: Duration,
    pub(crate) is_capped: bool,
    pub(crate) has_limited_uses: bool,
}

#[derive(Deserialize)]
struct Renewed {
    auth: RenewedAuth,
    warnings: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct RenewedAuth {
    #[serde(default)]
    lease_duration: i64,
    #[serde(default)]
    num_uses: i64,
}

#[derive(Deserialize)]
pub(crate) struct Found {
    /// In seconds. Zero: the token never expires.
    #[serde(default)]
    pub(crate) ttl: i64,
    /// Zero: no limit.
    #[serde(default)]
    pub(crate) num_uses: i64,
}

pub(crate) fn seconds(count: i64) -> Duration {
    Duration::from_secs(count.clamp(0, u32::MAX.into()).unsigned_abs())
}

impl Vault {
    pub(crate) async fn renew_self(&mut self, token: &str, deadline: Instant) -> Result<Renewal, VaultError> {
        let body = self.ask_once(Method::PUT, "auth/token/renew-self", token, deadline).await?;
        let Renewed { auth, warnings } = parse(&body, "renewal").map_err(|failed| failed.error)?;
        Ok(Renewal {
            lease: seconds(auth.lease_duration).saturating_sub(self.age),
            // A cache repeats its answer, so later renewals extend nothing either.
            is_capped: !self.age.is_zero() || warnings.iter().flatten().any(|warning| warning.contains(TTL_IS_CAPPED)),
            has_limited_uses: auth.num_uses != 0,
        })
    }

    pub(crate) async fn lookup_self(&mut self, token: &str, deadline: Instant) -> Result<Found, VaultError> {
        let body = self.ask_once(Method::GET, "auth/token/lookup-self", token, deadline).await?;
        Ok(parse::<Data<Found>>(&body, "lookup").map_err(|failed| failed.error)?.data)
    }

    pub(crate) async fn revoke_self(&mut self, token: &str, deadline: Instant) -> Result<(), CallError> {
        self.call(&with_token(Method::PUT, "auth/token/revoke-self", &[token]), deadline).await.map(drop)
    }

    /// Whether the token works from this pod. `None`: the endpoint is closed, for example by a proxy.
    pub(crate) async fn accepts(&mut self, token: &str, deadline: Instant) -> Result<Option<bool>, VaultError> {
        acceptance(self.ask_once(Method::GET, PREFLIGHT, token, deadline).await)
    }

    /// Like [`Vault::accepts`], with retries: a standby may not have replicated the login yet.
    pub(crate) async fn accepts_new(&mut self, token: &str, deadline: Instant) -> Result<Option<bool>, VaultError> {
        let mut retries = Retries::until(deadline);
        loop {
            let accepted = self.accepts(token, deadline).await;
            let wait = match &accepted {
                Ok(Some(false)) => retries.wait_within(GracePeriod::ONE_NODE),
                Ok(_) => None,
                Err(error) => retries.wait_after(error),
            };
            let Some(wait) = wait else { return accepted };
            sleep(wait).await;
        }
    }

    /// Tries once, because `keep` has its own schedule.
    async fn ask_once(
        &mut self,
        method: Method,
        path: &str,
        token: &str,
        deadline: Instant,
    ) -> Result<Zeroizing<Vec<u8>>, VaultError> {
        self.once(&with_token(method, path, &[token]), deadline).await.map_err(|failed| failed.error)
    }
}

fn with_token<'a>(method: Method, path: &'a str, token: &'a [&'a str; 1]) -> Call<'a> {
    Call { method, path, token: Some(token[0]), body: Zeroizing::default(), secrets: token, kind: CallKind::Other }
}

fn acceptance<T>(answer: Result<T, VaultError>) -> Result<Option<bool>, VaultError> {
    match answer {
        Ok(_) => Ok(Some(true)),
        Err(error @ VaultError::Refused { status: 403, .. }) => Ok(Some(error.contains(&PREFLIGHT_DENIED))),
        Err(VaultError::Refused { .. } | VaultError::NotFromVault { .. } | VaultError::Permanent(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
