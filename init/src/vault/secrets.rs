//! The requests for secrets. Each one tries once, because a second try may create a second lease.

use hyper::Method;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::client::{Call, CallKind, Vault};
use super::response::VaultError;

pub(crate) struct FailedRead {
    pub(crate) error: VaultError,
    /// The body of a 404. KV says there whether a version is deleted or destroyed.
    pub(crate) not_found: Option<Zeroizing<Vec<u8>>>,
}

impl Vault {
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
