//! Sends a request to Vault: its headers, redirects and retries.

use std::time::Duration;

use crypto::InvalidKeyExchange;
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use wire::words;
use zeroize::Zeroizing;

use super::response::{CallError, RedirectError, VaultError, age, classify, date, same_server_path, unexpected};
use super::retry::{self, CONNECTIONS_PER_TRY, GracePeriod, Retries};
use crate::config::Config;
use crate::net::endpoint::Endpoint;
use crate::net::http_client::{CONNECT_REMEDY, Client, Error, Problem, Reply, RequestParts};
use crate::net::proxy::{Proxy, ProxyError};
use crate::net::tls::{self, TrustError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    #[error("the controller has sent an unknown key exchange: {0}")]
    KeyExchange(#[from] InvalidKeyExchange),
    #[error("the namespace cannot be sent as a header")]
    Namespace,
}

/// The limit for one lookup. If Vault hangs, a second try fits into the time.
const LOOKUP_TRY_MAX: Duration = Duration::from_secs(5);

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
    /// The controller's choice. VAULT_TLS_KEY_EXCHANGE overrides it.
    pub(crate) key_exchange: Option<String>,
}

pub(crate) struct Vault {
    pub(super) client: Client,
    spares: Vec<Client>,
    /// Names the setting for the key exchange, if it may help.
    handshake_hint: &'static str,
    namespace: Option<HeaderValue>,
    /// The latest write that a node must have replicated.
    index: Option<HeaderValue>,
    /// The time in Vault's last answer.
    pub(crate) time: Option<Timestamp>,
    /// How long the last answer has been in a cache, such as that of Vault Proxy. Its TTLs count from before that.
    pub(crate) age: Duration,
    /// The last answer shows Vault as it was at this Unix time or later. It is on Vault's clock, because the command
    /// `secrets` cannot know how wrong this node's is.
    pub(crate) asked_seconds: Option<i64>,
}

pub(super) struct Call<'a> {
    pub(super) method: Method,
    pub(super) path: &'a str,
    pub(super) token: Option<&'a str>,
    pub(super) body: Zeroizing<Vec<u8>>,
    /// Removed from error texts, because an answer may repeat them.
    pub(super) secrets: &'a [&'a str],
    pub(super) kind: CallKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CallKind {
    Other,
    /// It changes nothing, so a try that hangs is soon given up.
    Lookup,
    /// It is not repeated if it may have spent the secret_id. Five refused logins would lock the AppRole for all pods.
    AppRoleLogin,
    /// Its answer may be long, and must not come from a cache.
    ReadSecret,
}

pub(super) struct FailedTry {
    pub(super) cause: CallError,
    /// The body of a 404.
    pub(super) not_found: Option<Zeroizing<Vec<u8>>>,
}

impl From<CallError> for FailedTry {
    fn from(cause: CallError) -> Self {
        Self { cause, not_found: None }
    }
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
        let key_exchange = match config.key_exchange {
            Some(own) => own,
            None => options.key_exchange.as_deref().unwrap_or_default().parse()?,
        };

        let public = config.public_roots.as_deref();
        let tls = if endpoint.https { Some(tls::client(bundle, public, key_exchange)?) } else { None };
        let proxy = match Proxy::choose(&config.proxies, &endpoint)? {
            // The CA bundle is only for Vault. An https proxy needs a public certificate.
            Some(proxy) if proxy.endpoint.https => Some((proxy, Some(tls::client(None, public, key_exchange)?))),
            Some(proxy) => Some((proxy, None)),
            None => None,
        };
        let via = proxy.as_ref().map_or_default(|(p, _)| format!(" through the proxy {}", p.endpoint));
        crate::log::debug(&format!("Asking Vault at {endpoint}{via}."));

        let namespace = options.namespace.as_deref().map(HeaderValue::from_str).transpose();
        let namespace = namespace.map_err(|_| SetupError::Namespace)?;
        let index = index.and_then(|index| HeaderValue::from_str(index).ok());
        Ok(Self {
            handshake_hint: key_exchange.hint(endpoint.https),
            client: Client::new(endpoint, options.server_name.clone(), tls, proxy),
            spares: Vec::new(),
            namespace,
            index,
            time: None,
            age: Duration::ZERO,
            asked_seconds: None,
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

    /// Checks that the CAs verify Vault's certificate.
    pub(crate) async fn try_connection(&self, deadline: Instant) -> Result<(), VaultError> {
        self.client.try_connection(deadline).await.map_err(|error| self.no_answer(error).error)
    }

    /// Sends a request, and retries until `deadline` if that can help.
    pub(super) async fn call(&mut self, call: &Call<'_>, deadline: Instant) -> Result<Zeroizing<Vec<u8>>, CallError> {
        let mut retries = Retries::until(deadline);
        let mut lost = false;
        let mut earlier = None;
        loop {
            let this_try = if call.kind == CallKind::Lookup { Instant::now() + LOOKUP_TRY_MAX } else { deadline };
            let failed = match self.once(call, this_try.min(deadline)).await {
                Ok(body) => return Ok(body),
                Err(failed) => failed,
            };
            lost |= failed.lost && call.kind != CallKind::Lookup;

            let wait = if lost && call.kind == CallKind::AppRoleLogin {
                None
            } else if failed.error.is_unknown_token() && !lost {
                retries.wait_within(GracePeriod::ONE_NODE)
            } else {
                retries.wait_after(&failed.error)
            };

            // The earlier error says more than a timeout.
            let error = match (failed.error, earlier) {
                (VaultError::Timeout(_), Some(earlier)) => earlier,
                (error, _) => error,
            };

            let Some(wait) = wait else { return Err(CallError { error, lost }) };
            crate::log::debug(&format!("{} failed, trying again in {wait:?}: {}", call.path, error.text()));
            earlier = Some(error);
            tokio::time::sleep(wait).await;
        }
    }

    pub(super) async fn once(&mut self, call: &Call<'_>, deadline: Instant) -> Result<Zeroizing<Vec<u8>>, CallError> {
        self.send(call, deadline).await.map_err(|failed| failed.cause)
    }

    /// One try. It leaves a node that is out of service for another one.
    pub(super) async fn send(&mut self, call: &Call<'_>, deadline: Instant) -> Result<Zeroizing<Vec<u8>>, FailedTry> {
        let mut result = self.send_to_one_node(call, deadline).await;
        for _ in 1..CONNECTIONS_PER_TRY {
            let earlier = match result {
                Err(failed) if retry::tries_another_node(&failed.cause) => failed.cause.error,
                _ => break,
            };
            crate::log::debug(&format!("{} failed, trying another connection: {}", call.path, earlier.text()));
            result = self.send_to_one_node(call, deadline).await;

            // The earlier error says more than a timeout.
            if let Err(FailedTry { cause: CallError { error: error @ VaultError::Timeout(_), .. }, .. }) = &mut result {
                *error = earlier;
                break;
            }
        }

        result
    }

    /// Follows redirects to the same address.
    async fn send_to_one_node(&mut self, call: &Call<'_>, deadline: Instant) -> Result<Zeroizing<Vec<u8>>, FailedTry> {
        let mut path = format!("{}/v1/{}", self.client.endpoint().base, call.path);
        // A standby also redirects a request that it has forwarded, if the active node has not answered.
        let mut was_redirected = false;
        for _ in 0..=REDIRECTS_MAX {
            let with_loss = move |failed: CallError| CallError { lost: failed.lost || was_redirected, ..failed };
            let reply = self.exchange(call, &path, deadline).await.map_err(with_loss)?;
            if reply.status.is_success() {
                return Ok(reply.body);
            }

            if !reply.status.is_redirection() {
                let cause = with_loss(classify(&reply, self.client.endpoint(), self.handshake_hint, call.secrets));
                if !retry::keeps_connection(&cause.error) {
                    self.client.disconnect();
                }

                return Err(FailedTry {
                    cause,
                    not_found: (reply.status == StatusCode::NOT_FOUND).then_some(reply.body),
                });
            }

            was_redirected = true;
            self.client.disconnect();
            path = same_server_path(&reply, self.client.endpoint()).map_err(|why| self.redirect_error(why))?;
        }

        Err(self.redirect_error(RedirectError::Loop).into())
    }

    async fn exchange(&mut self, call: &Call<'_>, path: &str, deadline: Instant) -> Result<Reply, CallError> {
        let mut headers = self.headers(call.token).map_err(|error| CallError { error, lost: false })?;
        let mut answer_max = None;
        if call.kind == CallKind::ReadSecret {
            answer_max = Some(SECRET_BYTES_MAX);
            // The cache of Vault Proxy answers an equal request with the credentials that are to be replaced.
            headers.insert(X_REQUEST_ID, crate::entropy::random().unwrap_or(0).into());
        }
        let request = RequestParts { method: call.method.clone(), path, headers, body: call.body.clone(), answer_max };

        let sent = Instant::now();
        let reply = self.client.send(request, deadline).await.map_err(|error| self.no_answer(error))?;
        self.time = date(&reply.headers);
        self.age = age(&reply.headers);

        let delay = sent.elapsed().saturating_add(self.age);
        self.asked_seconds = self.time.map(|time| time.as_second().saturating_sub_unsigned(delay.as_secs()));
        self.index = reply.headers.get(X_VAULT_INDEX).cloned().or(self.index.take());
        Ok(reply)
    }

    fn redirect_error(&self, why: RedirectError) -> CallError {
        CallError { error: why.into_error(self.client.endpoint()), lost: true }
    }

    /// Converts an error without an answer from Vault. Each text names the address.
    fn no_answer(&self, error: Error) -> CallError {
        let own = self.client.endpoint().to_string();
        let at = |why: Problem| Problem { text: words::unreachable(&own, &why.text), remedy: why.remedy };
        let with_hint = |why: Problem| at(Problem { text: format!("{}{}", why.text, self.handshake_hint), ..why });

        let (error, lost) = match error {
            Error::Connect(why) => (VaultError::Unreachable(at(why)), false),
            Error::Handshake(why) => (VaultError::Unreachable(with_hint(why)), false),
            Error::Certificate(why) => (VaultError::Untrusted(with_hint(why)), false),
            Error::Lost(why) => (VaultError::Unreachable(at(why.into())), true),
            Error::TooLarge(max) => {
                let text = format!("the answer is longer than {} MiB", max >> 20);
                (VaultError::Permanent(Problem::new(text, "Split the secret into smaller ones.")), true)
            }
            Error::ResolveTimeout(why) => (VaultError::Timeout(at(why)), false),
            Error::Timeout { sent: false } => {
                (VaultError::Timeout(with_hint(Problem::new("no connection in time", CONNECT_REMEDY))), false)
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
