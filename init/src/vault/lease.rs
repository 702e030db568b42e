//! The requests about the lease of dynamic credentials. Each one tries once.

use std::time::Duration;

use hyper::Method;
use serde::Deserialize;
use serde::de::IgnoredAny;
use tokio::time::Instant;
use wire::gojson::{self, Value};
use zeroize::Zeroizing;

use super::client::{Call, CallKind, Data, Vault, parse};
use super::response::VaultError;
use super::token::seconds;

pub(crate) struct LeaseRequest<'a> {
    pub(crate) token: &'a str,
    /// Empty, or with a trailing slash.
    pub(crate) namespace: &'a str,
    pub(crate) id: &'a str,
    pub(crate) deadline: Instant,
}

#[derive(Deserialize)]
struct Renewed {
    lease_duration: i64,
}

#[derive(Deserialize)]
struct Found {
    ttl: i64,
    /// `None`: the lease never expires.
    expire_time: Option<IgnoredAny>,
}

impl Vault {
    /// Returns the new TTL.
    pub(crate) async fn renew_lease(&mut self, lease: &LeaseRequest<'_>) -> Result<Duration, VaultError> {
        let body = self.ask_about_lease("renew", lease).await?;
        let renewed: Renewed = parse(&body, "renewal").map_err(|failed| failed.error)?;
        Ok(seconds(renewed.lease_duration).saturating_sub(self.age))
    }

    /// Returns whether the lease is valid. A revoked lease stays, with no time left, until the database has deleted its user.
    pub(crate) async fn check_lease(&mut self, lease: &LeaseRequest<'_>) -> Result<bool, VaultError> {
        let body = self.ask_about_lease("lookup", lease).await?;
        let found: Data<Found> = parse(&body, "lookup").map_err(|failed| failed.error)?;
        Ok(found.data.ttl > 0 || found.data.expire_time.is_none())
    }

    /// The policy `default` does not allow this request.
    pub(crate) async fn revoke_lease(&mut self, lease: &LeaseRequest<'_>) -> Result<(), VaultError> {
        self.ask_about_lease("revoke", lease).await.map(drop)
    }

    async fn ask_about_lease(
        &mut self,
        verb: &str,
        lease: &LeaseRequest<'_>,
    ) -> Result<Zeroizing<Vec<u8>>, VaultError> {
        let call = Call {
            method: Method::PUT,
            path: &format!("{}sys/leases/{verb}", lease.namespace),
            token: Some(lease.token),
            body: gojson::object(&[("lease_id", Value::String(lease.id))]),
            secrets: &[lease.token, lease.id],
            kind: CallKind::Other,
        };
        self.once(&call, lease.deadline).await.map_err(|failed| failed.error)
    }
}
