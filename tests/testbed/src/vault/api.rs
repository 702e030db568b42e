//! Calls Vault's HTTP API. Errors never contain a token.

use std::fmt;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use futures::future::{BoxFuture, FutureExt as _, TryFutureExt as _};
use reqwest::redirect::Policy;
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
pub struct StatusError {
    pub status: u16,
    request: String,
    message: String,
}

impl fmt::Display for StatusError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Vault answered {} with {}: {}", self.request, self.status, self.message)
    }
}

impl std::error::Error for StatusError {}

/// An operator's client, for the testbed's Vault or any other one.
pub struct VaultApi {
    pub(super) address: String,
    pub(super) client: VaultClient,
}

impl VaultApi {
    /// Trusts only the certificates in `ca` (PEM).
    pub fn new(address: &str, token: &str, ca: Option<&str>) -> Result<Self> {
        // The system's roots may be missing, and `VaultClient::new` needs them.
        let roots = Certificate::from_pem_bundle(ca.unwrap_or_default().as_bytes())?;
        let http =
            Client::builder().no_proxy().redirect(Policy::none()).timeout(CALL_LIMIT).tls_certs_only(roots).build();

        // The settings panic on an invalid address.
        reqwest::Url::parse(address).with_context(|| format!("{address} is not a valid address of Vault"))?;

        let client = VaultClient {
            http: rustify::clients::reqwest::Client::new(address, http.context("cannot create a client for Vault")?),
            middle: EndpointMiddleware { token: token.into(), version: "v1".into(), wrap: None, namespace: None },
            settings: VaultClientSettingsBuilder::default().address(address).build()?,
        };
        Ok(Self { address: address.to_owned(), client })
    }

    /// Sends all requests to this Vault namespace.
    #[must_use]
    pub fn in_namespace(mut self, namespace: Option<&str>) -> Self {
        self.client.middle.namespace = namespace.map(str::to_owned);
        self
    }

    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the JSON answer, or null if it is empty.
    pub async fn write(&self, path: &str, body: &Value) -> Result<Value> {
        self.call(Method::POST, path, Some(&self.client.middle.token), Some(body)).await
    }

    pub async fn read(&self, path: &str) -> Result<Value> {
        self.call(Method::GET, path, Some(&self.client.middle.token), None).await
    }

    /// Lists the keys; empty if the path does not exist.
    pub async fn list(&self, path: &str) -> Result<Vec<String>> {
        let url = format!("{path}?list=true");
        let answer = match self.call(Method::GET, &url, Some(&self.client.middle.token), None).await {
            Err(error) if error.downcast_ref::<StatusError>().is_some_and(|r| r.status == 404) => {
                return Ok(Vec::new());
            }
            answer => answer?,
        };
        Ok(serde_json::from_value(answer["data"]["keys"].clone())?)
    }

    pub async fn delete(&self, path: &str) -> Result<()> {
        self.call(Method::DELETE, path, Some(&self.client.middle.token), None).await.map(drop)
    }

    /// Sends a request with any token or none. A status other than 2xx is an error.
    pub async fn call(&self, method: Method, path: &str, token: Option<&str>, body: Option<&Value>) -> Result<Value> {
        let url = format!("{}/v1/{path}", self.address);
        let name = format!("{method} {url}");
        let mut request = self.client.http.http.request(method, url);
        if let Some(token) = token {
            request = request.header("X-Vault-Token", token);
        }

        if let Some(namespace) = &self.client.middle.namespace {
            request = request.header("X-Vault-Namespace", namespace);
        }
        if let Some(body) = body {
            request = request.json(body);
        }

        let answer = request.send().await.with_context(|| format!("{name} failed"))?;
        let status = answer.status();
        let text = answer.text().await.with_context(|| format!("{name}: the response is incomplete"))?;
        if !status.is_success() {
            let message = text.trim().to_owned();
            return Err(StatusError { status: status.as_u16(), request: name, message }.into());
        }

        if text.is_empty() {
            return Ok(Value::Null);
        }

        serde_json::from_str(&text).with_context(|| format!("{name}: the answer is not JSON"))
    }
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
