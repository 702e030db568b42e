//! The requests for secrets. Each one tries once, because a second try may create a second lease.

use hyper::{Method, StatusCode};
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::client::{Call, Vault};
use super::response::{VaultError, classify};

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
        let call = Call { method, path, token: Some(token), body, secrets: &[token], try_max: None };
        let reply = self.send(&call, true, deadline).await;
        let reply = reply.map_err(|failed| FailedRead { error: failed.error, not_found: None })?;
        if reply.status.is_success() {
            return Ok(reply.body);
        }
        let error = classify(&reply, self.client.endpoint(), call.secrets).error;
        Err(FailedRead { error, not_found: (reply.status == StatusCode::NOT_FOUND).then_some(reply.body) })
    }
}
