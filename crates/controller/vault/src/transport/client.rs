//! The HTTP client for Vault. It follows no redirect to another host and limits the size and time of responses.
//! `retry.rs` decides which requests it repeats.

use std::error::Error as StdError;
use std::time::Duration;

use http::header::{CONTENT_TYPE, LOCATION, RETRY_AFTER};
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use rustls::ClientConfig;
use tokio::time::Instant;
use url::Url;
use wire::proxies::Proxies;
use zeroize::Zeroizing;

use super::connections::{CONNECT_TIMEOUT, Connection, Connections};
use super::http_status::classify;
use super::no_response::{expects_tls, no_response};
use super::proxies;
use super::request::{ApiPath, Request};
use super::response::Response;
use super::retry::{Failure, Retries, keeps_connection};
use crate::error::FatalError;
use crate::options::Tls;
use domain::vault_error::VaultError;
use util::causes::with_causes;

/// For a whole request. Vault answers in milliseconds, with slow storage in a second or two. A later wrapping token
/// would already have lost much of its TTL.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Responses have a few KiB; PEM bundles with many CAs may be larger.
const MAX_BODY: usize = 1024 * 1024;

const X_VAULT_TOKEN: HeaderName = HeaderName::from_static("x-vault-token");
const X_VAULT_REQUEST: HeaderName = HeaderName::from_static("x-vault-request");
const X_VAULT_NAMESPACE: HeaderName = HeaderName::from_static("x-vault-namespace");
const X_VAULT_WRAP_TTL: HeaderName = HeaderName::from_static("x-vault-wrap-ttl");
const X_VAULT_INDEX: HeaderName = HeaderName::from_static("x-vault-index");
/// Set by the cache of Vault Agent and Vault Proxy.
const X_CACHE: HeaderName = HeaderName::from_static("x-cache");

pub(crate) struct Client {
    connections: Connections,
    /// `vault.addr` up to and including `/v1/`.
    base: Url,
    /// `vault.addr`, for messages.
    address: String,
    /// The expected issuer of Vault's certificate, for messages.
    issuers: String,
    /// Names the setting for the key exchange, if it may help.
    handshake_hint: &'static str,
    /// `vault.namespace`.
    namespace: Option<HeaderValue>,
}

enum ResponseOrRedirect {
    Response(Response),
    Redirect(u16, Url),
}

impl Client {
    /// `settings` let error messages name the expected issuer of Vault's certificate, and the setting for the key exchange.
    pub(crate) fn new(
        address: &Url,
        namespace: Option<&str>,
        tls: Option<ClientConfig>,
        settings: &Tls,
        proxies: &Proxies,
    ) -> Result<Self, FatalError> {
        let namespace = namespace.map(HeaderValue::from_str).transpose();
        let namespace = namespace.map_err(|_| FatalError::Header { key: "vault.namespace" })?;

        // reqwest needs a TLS configuration even for plain http, and would otherwise choose its own.
        let tls = match tls {
            Some(tls) => tls,
            None => super::tls::client_config(&super::tls::Trust::Public, &Tls::default())?,
        };

        let connections = Connections::new(tls, proxies::for_url(proxies, address)?);
        let connections = connections.map_err(|cause| FatalError::Client(with_causes(&cause.without_url())))?;
        let address_text = address.as_str().trim_end_matches('/').to_owned();
        Ok(Self {
            connections,
            base: base(address)?,
            address: address_text,
            issuers: settings.issuers(),
            handshake_hint: settings.key_exchange.hint(address.scheme() == "https"),
            namespace,
        })
    }

    /// The parent namespaces, the nearest first; the last one is the root.
    pub(crate) fn namespaces_above(&self) -> Vec<String> {
        let mut left =
            self.namespace.as_ref().and_then(|name| name.to_str().ok()).unwrap_or_default().trim_matches('/');
        let mut above = Vec::new();
        while !left.is_empty() {
            left = left.rsplit_once('/').map_or("", |(parent, _)| parent);
            above.push(left.to_owned());
        }

        above
    }

    /// Sends a request. Only a 2xx response is a success.
    pub(crate) async fn send(&self, request: &Request) -> Result<Response, VaultError> {
        let response = self.exchange(request).await?;
        if response.is_success() { Ok(response) } else { Err(classify(&response)) }
    }

    /// Sends a request and returns any complete response but a redirect.
    pub(crate) async fn exchange(&self, request: &Request) -> Result<Response, VaultError> {
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        let mut retries = Retries::start();
        let response = loop {
            let result = self.send_following_redirect(request, deadline).await;
            match retries.wait_after(&result) {
                Some(wait) => tokio::time::sleep(wait).await,
                None => break result.map_err(|failure| failure.error)?,
            }
        };

        if response.status == 400 && self.address.starts_with("http://") && wire::words::asks_for_https(&response.body)
        {
            return Err(VaultError::Unreachable(expects_tls(&self.address)));
        }

        Ok(response)
    }

    /// A standby behind a load balancer may redirect to that same address, so a redirect takes another connection.
    async fn send_following_redirect(&self, request: &Request, deadline: Instant) -> Result<Response, Failure> {
        let url = self.base.join(request.path.encoded());
        let url = url.map_err(|_| VaultError::Unreachable("invalid request path".into()))?;
        let to = match self.send_to_one_node(request, url, deadline).await? {
            ResponseOrRedirect::Response(response) => return Ok(response),
            ResponseOrRedirect::Redirect(_, to) => to,
        };

        match self.send_to_one_node(request, to, deadline).await? {
            ResponseOrRedirect::Response(response) => Ok(response),
            ResponseOrRedirect::Redirect(_, to) => {
                Err(VaultError::Redirected(format!("{}, for the second time", host(&to))).into())
            }
        }
    }

    /// Returns a redirect only if it may be followed.
    async fn send_to_one_node(
        &self,
        request: &Request,
        url: Url,
        deadline: Instant,
    ) -> Result<ResponseOrRedirect, Failure> {
        let connection = self.connections.take().map_err(|error| self.request_error(error))?;

        let mut result = self.send_once(&connection, request, url.clone(), deadline).await;
        if let Ok(ResponseOrRedirect::Redirect(status, to)) = &result {
            // Only 307 and 308 preserve the method POST.
            let keeps_method = matches!(status, 307 | 308) || request.method == Method::GET;
            if !keeps_method || !same_origin(&url, to) {
                let is_standby =
                    *status == 307 && url.path() == to.path() && self.is_standby(&connection, deadline).await;
                result = Err(if is_standby { VaultError::Standby } else { VaultError::Redirected(host(to)) }.into());
            }
        }

        let has_worked = matches!(&result, Ok(ResponseOrRedirect::Response(response)) if keeps_connection(response));
        self.connections.release(connection, has_worked);
        result
    }

    async fn send_once(
        &self,
        connection: &Connection,
        request: &Request,
        url: Url,
        deadline: Instant,
    ) -> Result<ResponseOrRedirect, Failure> {
        let mut builder = connection.http.request(request.method.clone(), url.clone());
        builder = builder.timeout(deadline.saturating_duration_since(Instant::now()));
        // Vault Agent and Vault Proxy can be configured to reject requests without it.
        builder = builder.header(X_VAULT_REQUEST, HeaderValue::from_static("true"));

        if let Some(token) = &request.token {
            builder = builder.header(X_VAULT_TOKEN, token.header());
        }
        if let Some(ttl) = &request.wrap_ttl {
            builder = builder.header(X_VAULT_WRAP_TTL, ttl.clone());
        }
        if let Some(index) = &request.index {
            builder = builder.header(X_VAULT_INDEX, index);
        }

        match (&request.namespace, &self.namespace) {
            (Some(namespace), _) if namespace.is_empty() => {}
            (Some(namespace), _) => builder = builder.header(X_VAULT_NAMESPACE, namespace),
            (None, Some(namespace)) => builder = builder.header(X_VAULT_NAMESPACE, namespace.clone()),
            (None, None) => {}
        }

        if let Some(body) = &request.body {
            builder = builder.header(CONTENT_TYPE, HeaderValue::from_static("application/json")).body(body.clone());
        }

        let response = builder
            .send()
            .await
            .map_err(|error| Failure { has_no_connection: error.is_connect(), error: self.request_error(error) })?;

        let status = response.status().as_u16();
        if let Some(location) = response.headers().get(LOCATION).filter(|_| matches!(status, 301..=303 | 307 | 308)) {
            let to = location.to_str().ok().and_then(|location| url.join(location).ok());
            let to = to.ok_or_else(|| VaultError::Redirected("an unknown address".to_owned()))?;
            return Ok(ResponseOrRedirect::Redirect(status, to));
        }

        let text = |name: HeaderName| response.headers().get(name)?.to_str().ok().map(str::to_owned);
        let index = text(X_VAULT_INDEX);
        let from_cache = text(X_CACHE).is_some();
        let retry_after = retry_after(response.headers());
        let body = self.read(response).await?;
        let asked_with = request.token.clone().or_else(|| request.secret.clone());
        let hint = if crypto::is_misrouted(status, &body) { self.handshake_hint } else { "" };
        Ok(ResponseOrRedirect::Response(Response { status, retry_after, body, asked_with, index, from_cache, hint }))
    }

    async fn read(&self, mut response: reqwest::Response) -> Result<Zeroizing<Vec<u8>>, VaultError> {
        let expected = response.content_length().and_then(|length| usize::try_from(length).ok()).unwrap_or(0);
        // Growing the buffer would leave copies that are not wiped.
        let mut body = Zeroizing::new(Vec::with_capacity(expected.clamp(TYPICAL_BODY, MAX_BODY)));
        while let Some(chunk) = response.chunk().await.map_err(|error| self.request_error(error))? {
            if body.len() + chunk.len() > MAX_BODY {
                return Err(VaultError::WrongAnswer(format!("it is longer than {MAX_BODY} bytes").into()));
            }
            body.extend_from_slice(&chunk);
        }

        Ok(body)
    }

    /// The error for a request without a complete response.
    fn request_error(&self, error: reqwest::Error) -> VaultError {
        let error = error.without_url();
        if error.is_timeout() && !error.is_connect() {
            return VaultError::TimedOut(self.address.clone());
        }

        let problem = no_response(&self.address, &error, &causes(&error), &self.issuers);
        let hint = if crypto::request_error::may_be_handshake(&error) { self.handshake_hint } else { "" };
        VaultError::Unreachable(problem.followed_by(hint))
    }

    /// A standby that does not forward requests redirects them to the active node. `sys/health`, which needs no token,
    /// identifies it.
    async fn is_standby(&self, connection: &Connection, deadline: Instant) -> bool {
        let request = Request::get(ApiPath::default().then("sys/health"));
        let Ok(url) = self.base.join(request.path.encoded()) else { return false };
        let Ok(ResponseOrRedirect::Response(health)) = self.send_once(connection, &request, url, deadline).await else {
            return false;
        };
        matches!(health.status, 472..=474) || health.says_standby()
    }
}

fn causes(error: &reqwest::Error) -> String {
    match error.source() {
        _ if error.is_timeout() => format!("no connection within {} s", CONNECT_TIMEOUT.as_secs()),
        // The outermost error only says that a request failed.
        Some(cause) => with_causes(cause),
        None => error.to_string(),
    }
}

/// `address` with `/v1/`. The address may have a path, e.g. behind a reverse proxy.
fn base(address: &Url) -> Result<Url, FatalError> {
    let mut base = address.clone();
    base.set_query(None);
    base.set_fragment(None);
    base.path_segments_mut()
        .map_err(|()| FatalError::Address("it is not a valid base URL".to_owned()))?
        .pop_if_empty()
        .extend(["v1", ""]);

    Ok(base)
}

fn same_origin(a: &Url, b: &Url) -> bool {
    a.scheme() == b.scheme() && a.host() == b.host() && a.port_or_known_default() == b.port_or_known_default()
}

fn host(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// `Retry-After` in seconds. Neither Vault nor common proxies send the form with a date.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok().map(Duration::from_secs)
}

/// More than any response with a secret needs.
const TYPICAL_BODY: usize = 4 * 1024;

#[cfg(test)]
mod tests;
