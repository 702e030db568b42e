//! The requests for secrets. Each one tries once, because a second try may create a second lease.

use hyper::Method;
use serde::Deserialize;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::client::{Call, CallKind, Data, Vault, parse};
use super::response::VaultError;
use crate::net::budget::{Budget, Reservation};

pub(crate) struct FailedRead {
    pub(crate) error: VaultError,
    /// The body of a 404. KV says there whether a version is deleted or destroyed.
    pub(crate) not_found: Option<Zeroizing<Vec<u8>>>,
}

#[derive(Deserialize)]
struct CertificateStatus {
    revocation_time: i64,
}

impl Vault {
    /// This request needs no token. With `no_store`, Vault knows a certificate only after its revocation.
    pub(crate) async fn is_revoked(&mut self, path: &str, deadline: Instant) -> Result<bool, VaultError> {
        let body = Zeroizing::default();
        let call = Call { method: Method::GET, path, token: None, body, secrets: &[], kind: CallKind::ReadSecret };
        match self.send(&call, deadline).await {
            Ok(body) => {
                let status: Data<CertificateStatus> = parse(&body, "lookup").map_err(|failed| failed.error)?;
                Ok(status.data.revocation_time > 0)
            }
            Err(failed) if failed.not_found.as_ref().is_some_and(|body| body.trim_ascii() == br#"{"errors":[]}"#) => {
                Ok(false)
            }
            Err(failed) => Err(failed.cause.error),
        }
    }

    /// Each response counts against `budget`, until [`Vault::take_reservation`].
    pub(crate) fn reserve_from(&mut self, budget: &Budget) {
        self.client.reservation = budget.reservation();
    }

    /// Returns the bytes of the latest response.
    pub(crate) fn take_reservation(&mut self) -> Reservation {
        std::mem::take(&mut self.client.reservation)
    }

    pub(crate) async fn read(
        &mut self,
        method: Method,
        path: &str,
        body: Zeroizing<Vec<u8>>,
        token: &str,
        deadline: Instant,
    ) -> Result<Zeroizing<Vec<u8>>, FailedRead> {
        let call = Call { method, path, token: Some(token), body, secrets: &[token], kind: CallKind::ReadSecret };
        let result = self.send(&call, deadline).await;
        result.map_err(|failed| FailedRead { error: failed.cause.error, not_found: failed.not_found })
    }
}
