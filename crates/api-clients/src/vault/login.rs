//! The watcher's login, and the check of its token. vaultrs defines the requests, and our transport sends them.
//!
//! Must never happen: a token in an error, or in a function of vaultrs that logs.

use std::time::Duration;

use http::StatusCode;
use rustify::Endpoint;
use vaultrs::api::auth::kubernetes::requests::LoginWithKubernetesRequest;
use vaultrs::api::token::requests::LookupTokenSelfRequest;
use vaultrs::api::{EndpointError, EndpointResult};
use zeroize::{Zeroize as _, Zeroizing};

use super::{FIREWALL, Token, Vault, responses};
use crate::request::RequestError;

/// Vault's errors are a sentence each. A proxy may send more.
const MESSAGE_CHARS_MAX: usize = 300;

#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    #[error("Vault does not answer")]
    Request(#[from] RequestError),
    #[error("Vault answers {status}: {message}")]
    Refused { status: StatusCode, message: String, retry_after: Option<Duration> },
    #[error("{FIREWALL}")]
    Firewall,
    #[error("the address of Vault or the auth mount is invalid")]
    Url,
    #[error("Vault's response has no token")]
    NoToken,
}

impl LoginError {
    /// An ingress may replace the body of Vault's own 403 with its error page.
    pub fn is_denied(&self) -> bool {
        matches!(self, Self::Firewall | Self::Refused { status: StatusCode::FORBIDDEN, .. })
    }

    /// Returns the pause that a busy Vault has asked for.
    pub fn retry_after(&self) -> Option<Duration> {
        if let Self::Refused { retry_after, .. } = self { *retry_after } else { None }
    }
}

impl Vault {
    /// Kubernetes auth and JWT auth take the same request. Returns the token and its TTL, which is zero if it has none.
    pub async fn log_in(&self, mount: &str, role: &str, jwt: &[u8]) -> Result<(Token, Duration), LoginError> {
        let jwt = String::from_utf8_lossy(jwt.trim_ascii()).into_owned();
        let mut login = LoginWithKubernetesRequest { mount: mount.trim_matches('/').into(), role: role.into(), jwt };

        let body = self.call(&login).await;
        login.jwt.zeroize();

        let response: EndpointResult<()> = serde_json::from_slice(&body?).map_err(|_| LoginError::NoToken)?;
        let auth = response.auth.ok_or(LoginError::NoToken)?;
        Ok((auth.client_token.into_bytes().into(), Duration::from_secs(auth.lease_duration)))
    }

    pub async fn check_token(&self) -> Result<(), LoginError> {
        self.call(&LookupTokenSelfRequest {}).await.map(drop)
    }

    /// Both responses contain the token.
    async fn call(&self, endpoint: &impl Endpoint) -> Result<Zeroizing<Vec<u8>>, LoginError> {
        let (head, body) = endpoint.request(&self.address).map_err(|_| LoginError::Url)?.into_parts();
        let body = Zeroizing::new(body);

        // vaultrs adds the version in a middleware of its own client.
        let url = format!("{}/v1/{}", self.address, endpoint.path().trim_start_matches('/'));
        let reply = self.send(head.method, &url, &body).await?;
        if reply.status.is_success() {
            return Ok(reply.body.into());
        }

        if let Some(why) = self.misrouted(&reply) {
            return Err(RequestError::Connection(why).into());
        }
        if reply.status == StatusCode::FORBIDDEN && !responses::has_errors(&reply.body) {
            return Err(LoginError::Firewall);
        }

        let errors = serde_json::from_slice(&reply.body).map(|found: EndpointError| found.errors.join(", "));
        let message = errors.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
        let message = message.chars().take(MESSAGE_CHARS_MAX).collect();
        Err(LoginError::Refused { status: reply.status, message, retry_after: reply.retry_after })
    }
}
