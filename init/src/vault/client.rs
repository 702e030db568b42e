//! Sends a request to Vault: its headers, redirects and retries.

use std::time::Duration;

use hyper::Method;
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use wire::words;
use zeroize::Zeroizing;

use super::response::{CallError, VaultError, age, classify, date, same_server_path, unexpected, wait_before_retry};
use crate::config::Config;
use crate::net::endpoint::Endpoint;
use crate::net::http_client::{CONNECT_REMEDY, Client, Error, Problem, Reply, RequestParts};
use crate::net::proxy::ProxyError;
use crate::net::tls::{self, TrustError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    #[error("the namespace cannot be sent as a header")]
    Namespace,
}

/// How long lookups repeat before a wrapping token counts as unknown. A standby that serves reads (Vault Enterprise,
/// OpenBao) replicates a write of the active node within milliseconds, or within a second under load.
pub(crate) const UNKNOWN_FOR: Duration = Duration::from_millis(1500);

pub(crate) const UNKNOWN_WAIT: Duration = Duration::from_millis(250);

/// The writes that a node must have replicated before it answers.
const X_VAULT_INDEX: HeaderName = HeaderName::from_static("x-vault-index");

const X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// A value of 1 MiB fits, also as base64. That is the limit of a Kubernetes Secret, and of Vault's integrated storage.
const SECRET_BYTES_MAX: usize = 2 << 20;

/// How many redirects to the same server are followed. A standby behind a load balancer redirects to its own address.
const REDIRECTS_MAX: usize = 2;

#[derive(Deserialize)]
pub(super) struct Data<T> {
    pub(super) data: T,
}

/// What a client of Vault needs besides its address and CAs.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VaultOptions {
    pub(crate) namespace: Option<String>,
    pub(crate) server_name: Option<String>,
}

pub(crate) struct Vault {
    pub(super) client: Client,
    spares: Vec<Client>,
    namespace: Option<HeaderValue>,
    /// The latest write that a node must have replicated.
    index: Option<HeaderValue>,
    /// The time in Vault's last answer.
    pub(crate) time: Option<Timestamp>,
    /// How long the last answer has been in a cache, such as that of Vault Proxy. Its TTLs count from before that.
    pub(crate) age: Duration,
}

pub(super) struct Call<'a> {
    pub(super) method: Method,
    pub(super) path: &'a str,
    pub(super) token: Option<&'a str>,
    pub(super) body: Zeroizing<Vec<u8>>,
    /// Removed from error texts, because an answer may repeat them.
    pub(super) secrets: &'a [&'a str],
    pub(super) try_max: Option<Duration>,
}

impl Vault {
    /// Sends nothing yet. `bundle`: the CAs of Vault, unless its certificate is public.
    pub(crate) fn new(
        config: &Config,
        endpoint: Endpoint,
        bundle: Option<&[u8]>,
        options: &VaultOptions,
        index: Option<&str>,
    ) -> Result<Self, SetupError> {
        let public = config.public_roots.as_deref();
        let tls = if endpoint.https { Some(tls::client(bundle, public)?) } else { None };
        let proxy = match config.proxies.for_target(&endpoint)? {
            // The CA bundle is only for Vault. An https proxy needs a public certificate.
            Some(proxy) if proxy.endpoint.https => Some((proxy, Some(tls::client(None, public)?))),
            Some(proxy) => Some((proxy, None)),
            None => None,
        };
        let via = proxy.as_ref().map(|(p, _)| format!(" through the proxy {}", p.endpoint)).unwrap_or_default();
        crate::log::debug(&format!("Asking Vault at {endpoint}{via}."));
        let namespace = options.namespace.as_deref().map(HeaderValue::from_str).transpose();
        let namespace = namespace.map_err(|_| SetupError::Namespace)?;
        let index = index.and_then(|index| HeaderValue::from_str(index).ok());
        Ok(Self {
            client: Client::new(endpoint, options.server_name.clone(), tls, proxy),
            spares: Vec::new(),
            namespace,
            index,
            time: None,
            age: Duration::ZERO,
        })
    }

    /// A client with the same settings, and a connection of its own.
    pub(crate) fn another(&self) -> Self {
        self.with_client(self.client.another())
    }

    /// Starts to open more connections, for [`Vault::into_pool`].
    pub(crate) fn open_spares(&mut self, count: usize) {
        self.spares = (0..count).map(|_| self.client.another_opening()).collect();
    }

    /// One client for each connection. This one is the last.
    pub(crate) fn into_pool(mut self) -> Vec<Self> {
        let spares = std::mem::take(&mut self.spares);
        let mut pool: Vec<_> = spares.into_iter().map(|client| self.with_client(client)).collect();
        pool.push(self);
        pool
    }

    fn with_client(&self, client: Client) -> Self {
        Self { client, spares: Vec::new(), namespace: self.namespace.clone(), index: self.index.clone(), ..*self }
    }

    /// Sends a request, and retries until `deadline` if that can help.
    pub(super) async fn call(&mut self, call: &Call<'_>, deadline: Instant) -> Result<Zeroizing<Vec<u8>>, CallError> {
        let mut lost = false;
        let mut earlier = None;
        let mut unknown_since = None;
        for tries in 0.. {
            let this_try = call.try_max.map_or(deadline, |max| deadline.min(Instant::now() + max));
            let failed = match self.once(call, this_try).await {
                Ok(body) => return Ok(body),
                Err(failed) => failed,
            };
            lost |= failed.lost;
            // The earlier error says more than a timeout.
            let error = match (failed.error, earlier.take()) {
                (VaultError::Timeout(_), Some(earlier)) => earlier,
                (error, _) => error,
            };
            let jitter = crate::entropy::random().unwrap_or(0);
            let left = deadline.saturating_duration_since(Instant::now());
            let wait = if error.is_unknown_token() && !lost {
                let since: Instant = *unknown_since.get_or_insert_with(Instant::now);
                (since.elapsed() < UNKNOWN_FOR.min(left)).then_some(UNKNOWN_WAIT)
            } else {
                wait_before_retry(&error, tries, jitter, left)
            };
            let Some(wait) = wait else { return Err(CallError { error, lost }) };
            crate::log::debug(&format!("{} failed, trying again in {wait:?}: {}", call.path, error.text()));
            earlier = Some(error);
            tokio::time::sleep(wait).await;
        }
        // The loop always returns.
        Err(CallError { error: VaultError::Unreachable("no retries left".into()), lost })
    }

    pub(super) async fn once(&mut self, call: &Call<'_>, deadline: Instant) -> Result<Zeroizing<Vec<u8>>, CallError> {
        let reply = self.send(call, false, deadline).await?;
        if reply.status.is_success() {
            Ok(reply.body)
        } else {
            Err(classify(&reply, self.client.endpoint(), call.secrets))
        }
    }

    /// Returns the first answer that is not a redirect.
    pub(super) async fn send(
        &mut self,
        call: &Call<'_>,
        reads_secret: bool,
        deadline: Instant,
    ) -> Result<Reply, CallError> {
        let seen = |error| CallError { error, lost: false };
        let answer_max = reads_secret.then_some(SECRET_BYTES_MAX);
        let mut path = format!("{}/v1/{}", self.client.endpoint().base, call.path);
        for _ in 0..=REDIRECTS_MAX {
            let mut headers = self.headers(call.token).map_err(seen)?;
            if reads_secret {
                // The cache of Vault Proxy answers an equal request with the credentials that are to be replaced.
                headers.insert(X_REQUEST_ID, crate::entropy::random().unwrap_or(0).into());
            }
            let ask =
                RequestParts { method: call.method.clone(), path: &path, headers, body: call.body.clone(), answer_max };
            let reply = self.client.send(ask, deadline).await.map_err(|error| self.no_answer(error))?;
            self.time = date(&reply.headers);
            self.age = age(&reply.headers);
            self.index = reply.headers.get(X_VAULT_INDEX).cloned().or(self.index.take());
            if !reply.status.is_redirection() {
                return Ok(reply);
            }
            let own = self.client.endpoint();
            path = same_server_path(&reply, own).map_err(|why| seen(why.into_error(own)))?;
        }
        Err(seen(VaultError::Permanent(format!("{} redirects in a loop", self.client.endpoint()).into())))
    }

    /// Converts an error without an answer from Vault. Each text names the address.
    fn no_answer(&self, error: Error) -> CallError {
        let own = self.client.endpoint().to_string();
        let at = |why: Problem| Problem { text: words::unreachable(&own, &why.text), remedy: why.remedy };
        let (error, lost) = match error {
            Error::Connect(why) => (VaultError::Unreachable(at(why)), false),
            Error::Certificate(why) => (VaultError::Untrusted(at(why)), false),
            Error::Lost(why) => (VaultError::Unreachable(at(why.into())), true),
            Error::TooLarge(max) => {
                let text = format!("the answer is longer than {} MiB", max >> 20);
                (VaultError::Permanent(Problem::new(text, "Split the secret into smaller ones.")), true)
            }
            Error::ResolveTimeout(why) => (VaultError::Timeout(at(why)), false),
            Error::Timeout { sent: false } => {
                (VaultError::Timeout(at(Problem::new("no connection in time", CONNECT_REMEDY))), false)
            }
            Error::Timeout { sent: true } => (VaultError::Timeout(at("no answer in time".into())), true),
        };
        CallError { error, lost }
    }

    fn headers(&self, token: Option<&str>) -> Result<HeaderMap, VaultError> {
        let mut headers = HeaderMap::new();
        // Vault Agent and Vault Proxy can require this header as a protection against SSRF.
        headers.insert(HeaderName::from_static("x-vault-request"), HeaderValue::from_static("true"));
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let Some(token) = token {
            let mut value = HeaderValue::from_str(token).map_err(|_| VaultError::Refused {
                status: 0,
                words: "the token contains invalid characters".to_owned(),
            })?;
            value.set_sensitive(true);
            headers.insert(HeaderName::from_static("x-vault-token"), value);
        }
        if let Some(namespace) = &self.namespace {
            headers.insert(HeaderName::from_static("x-vault-namespace"), namespace.clone());
        }
        if let Some(index) = &self.index {
            headers.insert(X_VAULT_INDEX, index.clone());
        }
        Ok(headers)
    }
}

pub(super) fn parse<T: DeserializeOwned>(body: &[u8], what: &str) -> Result<T, CallError> {
    serde_json::from_slice(body).map_err(|_| CallError { error: VaultError::Permanent(unexpected(what)), lost: true })
}
