//! Calls Vault's HTTP API. Errors never contain a token.

use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use futures::future::{BoxFuture, FutureExt as _, TryFutureExt as _};
use reqwest::{Certificate, Client, Method};
use serde_json::Value;
use vaultrs::api::EndpointMiddleware;
use vaultrs::client::{VaultClient, VaultClientSettingsBuilder};
use vaultrs::error::ClientError;

/// The root token of all testbeds. Vault is only reachable in the private network.
pub const ROOT_TOKEN: &str = "testbed-root-token";

/// Short, so that a test fails soon if Vault is paused.
const CALL_LIMIT: Duration = Duration::from_secs(20);

/// A status other than 2xx.
#[derive(Debug)]
pub(super) struct StatusError {
    pub(super) status: u16,
    request: String,
    message: String,
}

impl fmt::Display for StatusError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Vault answered {} with {}: {}", self.request, self.status, self.message)
    }
}

impl std::error::Error for StatusError {}

pub(super) fn client(address: &str, ca: Option<&str>) -> Result<VaultClient> {
    // Trusts only the testbed's CA. The system's roots may be missing, and `VaultClient::new` needs them.
    let roots = ca.map(|pem| Certificate::from_pem(pem.as_bytes())).transpose()?;
    let http = Client::builder().no_proxy().timeout(CALL_LIMIT).tls_certs_only(roots).build();
    Ok(VaultClient {
        http: rustify::clients::reqwest::Client::new(address, http.context("cannot make a client for Vault")?),
        middle: EndpointMiddleware { token: ROOT_TOKEN.into(), version: "v1".into(), wrap: None, namespace: None },
        settings: VaultClientSettingsBuilder::default().address(address).build()?,
    })
}

/// A typed call. The future is boxed because it is large. Errors have Vault's own words, which the text of
/// `ClientError` lacks.
pub(super) fn typed<'a, T: 'a>(
    call: impl Future<Output = Result<T, ClientError>> + Send + 'a,
) -> BoxFuture<'a, Result<T>> {
    let explain = |error| match error {
        ClientError::APIError { code, errors } => anyhow!("Vault answered with {code}: {}", errors.join("; ")),
        other => other.into(),
    };
    call.map_err(explain).boxed()
}

pub(super) async fn call(
    http: &Client,
    method: Method,
    url: &str,
    token: Option<&str>,
    body: Option<&Value>,
) -> Result<Value> {
    let name = format!("{method} {url}");
    let mut request = http.request(method, url);
    if let Some(token) = token {
        request = request.header("X-Vault-Token", token);
    }
    if let Some(body) = body {
        request = request.json(body);
    }
    let answer = request.send().await.with_context(|| format!("{name} failed"))?;
    let status = answer.status();
    let text = answer.text().await.with_context(|| format!("{name}: the answer broke off"))?;
    if !status.is_success() {
        let message = text.trim().to_owned();
        return Err(StatusError { status: status.as_u16(), request: name, message }.into());
    }
    if text.is_empty() {
        return Ok(Value::Null);
    }
    serde_json::from_str(&text).with_context(|| format!("{name}: the answer is not JSON"))
}
