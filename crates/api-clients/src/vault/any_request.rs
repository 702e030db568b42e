//! Sends any request to Vault.

use std::time::Duration;

use http::Method;
use serde_json::Value;

use super::{REQUEST_LIMIT, Vault};
use crate::document::{self, Response};
use crate::request::{Limits, RequestError};

/// Vault revokes all tokens of an auth method before it answers its deletion. It gives up after 90 seconds.
const DELETION_LIMIT: Duration = Duration::from_secs(100);
/// A new CA needs an RSA key.
const WRITE_LIMIT: Duration = Duration::from_secs(30);

impl Vault {
    /// `path` is percent-encoded, and follows `/v1/`.
    pub async fn request(&self, method: Method, path: &str, body: &Value) -> Result<Response, RequestError> {
        let limits = Limits::time(match method {
            Method::GET => REQUEST_LIMIT,
            Method::DELETE => DELETION_LIMIT,
            _ => WRITE_LIMIT,
        });
        let url = format!("{}/v1/{path}", self.address);
        let reply = self.send_within(limits, method, &url, document::text(body).as_bytes()).await?;

        match self.misrouted(&reply) {
            Some(why) => Err(RequestError::Connection(why)),
            None => Ok(reply.into()),
        }
    }
}
