//! An HTTP/1.1 client for Vault and the API server: one connection, with or without TLS, directly or through a proxy.
//!
//! It uses `hyper` directly. `reqwest` would make the image much larger, and its errors do not say whether a request
//! may have reached Vault.

mod connect;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use crypto::OneKeyShare;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{HOST, HeaderMap, HeaderValue, PROXY_AUTHORIZATION, USER_AGENT};
use hyper::{Method, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use wire::addresses::FailedAddresses;
use wire::words;
use zeroize::Zeroizing;

use super::body;
use super::budget::Reservation;
use super::endpoint::Endpoint;
use super::proxy::Proxy;

/// The time limit for one address. Shorter than the limit of a request, so that the next address is tried.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(3);

/// A frozen server accepts a connection, but never finishes the handshake. After this time another connection starts,
/// for which a load balancer may choose another server. The first one continues, because the network may only be slow.
const NEXT_CONNECTION_AFTER: Duration = Duration::from_secs(2);

/// With one frozen server of three, all of these connections reach it once in 6,561 requests.
const PARALLEL_CONNECTIONS_MAX: u32 = 8;

/// For a connection that no request waits for yet. After a failure, the request opens its own, and reports the error.
const OPEN_EARLY_MAX: Duration = NEXT_CONNECTION_AFTER.saturating_mul(PARALLEL_CONNECTIONS_MAX);

/// The longest answer, except for secrets. Those of Vault have about a kilobyte.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// All clients share this, because `keep` makes a new one for each request.
static FAILED: FailedAddresses = FailedAddresses::new();

const BUFFER_BYTES_MAX: usize = 64 << 10;

pub(crate) const CLIENT_CERTIFICATE_REMEDY: &str = "Vault requires a client certificate, which pods do not have. Give them \
                                                    a listener without tls_require_and_verify_client_cert.";
pub(crate) const SCHEME_REMEDY: &str =
    "Correct http:// or https:// in the controller's vault.addr, or in VAULT_ADDR of this init container.";

pub(crate) const CONNECT_REMEDY: &str =
    "Let this pod connect to that address (NetworkPolicy, firewall, service mesh), or correct the address.";
const NAME_REMEDY: &str = "Pods must resolve that name: correct it in the controller's vault.addr, or set VAULT_ADDR in \
                           this init container.";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) text: String,
    pub(crate) remedy: Option<&'static str>,
}

impl Problem {
    pub(crate) fn new(text: impl Into<String>, remedy: &'static str) -> Self {
        Self { text: text.into(), remedy: Some(remedy) }
    }
}

impl From<String> for Problem {
    fn from(text: String) -> Self {
        Self { text, remedy: None }
    }
}

impl From<&str> for Problem {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

#[derive(Debug)]
pub(crate) enum Error {
    /// No connection: the request was not sent.
    Connect(Problem),
    /// The TLS handshake failed: the request was not sent.
    Handshake(Problem),
    /// The server's certificate was rejected: the request was not sent, and a retry would fail, too.
    Certificate(Problem),
    /// The connection broke after the request was sent: Vault may have processed it.
    Lost(String),
    /// The answer is longer than this `answer_max`.
    TooLarge(usize),
    /// The deadline passed before or after the request was sent.
    Timeout { sent: bool },
    /// The deadline passed while the host name was being resolved.
    ResolveTimeout(Problem),
}

impl Error {
    pub(crate) fn cause(self) -> String {
        match self {
            Self::Connect(why) | Self::Handshake(why) | Self::Certificate(why) | Self::ResolveTimeout(why) => why.text,
            Self::Lost(why) => why,
            Self::Timeout { .. } | Self::TooLarge(_) => "no complete answer in time".to_owned(),
        }
    }
}

pub(crate) struct Reply {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Zeroizing<Vec<u8>>,
}

pub(crate) struct RequestParts<'a> {
    pub(crate) method: Method,
    pub(crate) path: &'a str,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Zeroizing<Vec<u8>>,
    /// For an answer whose length depends on the user. Without it, a long answer counts as a broken connection.
    pub(crate) answer_max: Option<usize>,
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

type Sender = SendRequest<Full<Bytes>>;

struct Connection {
    sender: Sender,
    address: IpAddr,
}

pub(crate) struct Client {
    endpoint: Endpoint,
    /// The name in the server's certificate, if it is not the endpoint's host.
    server_name: Option<String>,
    tls: Option<Arc<ClientConfig>>,
    proxy: Option<(Proxy, Option<Arc<ClientConfig>>)>,
    connection: Option<Connection>,
    /// A connection that is opened before its first request. The set cancels its task when it is dropped.
    opening: JoinSet<Option<Connection>>,
    /// It counts the body of the latest response.
    pub(crate) reservation: Reservation,
}

impl Client {
    /// `tls` is required for https. `proxy` has its own TLS configuration if it is an https proxy.
    pub(crate) fn new(
        endpoint: Endpoint,
        server_name: Option<String>,
        tls: Option<Arc<ClientConfig>>,
        proxy: Option<(Proxy, Option<Arc<ClientConfig>>)>,
    ) -> Self {
        let reservation = Reservation::default();
        Self { endpoint, server_name, tls, proxy, connection: None, opening: JoinSet::new(), reservation }
    }

    pub(crate) fn another(&self) -> Self {
        Self::new(self.endpoint.clone(), self.server_name.clone(), self.tls.clone(), self.proxy.clone())
    }

    /// Like [`Client::another`], but it starts to connect now.
    pub(crate) fn another_opening(&self) -> Self {
        // Nothing waits for this connection yet, so it may need another round trip.
        let mut client = self.another();
        if let Some(tls) = &mut client.tls {
            Arc::make_mut(tls).kx_selector = &OneKeyShare;
        }

        let mut opening = JoinSet::new();
        opening.spawn(async move { client.open(Instant::now() + OPEN_EARLY_MAX).await.ok() });
        Self { opening, ..self.another() }
    }

    pub(crate) fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// The next request opens a new connection, to another address if the name has one.
    pub(crate) fn disconnect(&mut self) {
        if let Some(connection) = self.connection.take() {
            FAILED.add(connection.address);
        }
    }

    /// Verifies the server's certificate, and sends no request.
    pub(crate) async fn try_connection(&self, deadline: Instant) -> Result<(), Error> {
        self.open(deadline).await.map(drop)
    }

    /// Sends one request, and never repeats it.
    pub(crate) async fn send(&mut self, parts: RequestParts<'_>, deadline: Instant) -> Result<Reply, Error> {
        let mut connection = self.connected(deadline).await?;

        let reply = self.exchange(&mut connection.sender, parts, deadline).await;
        match reply {
            Ok(_) => self.connection = Some(connection),
            Err(_) => FAILED.add(connection.address),
        }
        reply
    }

    /// For a response that is a stream. It returns at the first data, at the end of the stream, and after an error.
    pub(crate) async fn wait_for_data(mut self, parts: RequestParts<'_>, deadline: Instant) {
        let first_data = async {
            let mut connection = self.connected(deadline).await.ok()?;
            let response = connection.sender.send_request(self.request(parts).ok()?).await.ok()?;
            response.into_body().frame().await
        };

        let _ = timeout_at(deadline, first_data).await;
    }

    async fn exchange(
        &mut self,
        sender: &mut Sender,
        parts: RequestParts<'_>,
        deadline: Instant,
    ) -> Result<Reply, Error> {
        let answer_max = parts.answer_max;
        let request = self.request(parts)?;
        let answered = timeout_at(deadline, async {
            let response = sender.send_request(request).await?;
            let (head, body) = response.into_parts();
            let limit = answer_max.unwrap_or(ANSWER_BYTES_MAX);
            let body = body::read_within(body, limit, None, &mut self.reservation).await;
            Ok::<_, hyper::Error>((head, body))
        })
        .await;

        let (head, body) = match answered {
            Err(_) => return Err(Error::Timeout { sent: true }),
            // With TLS 1.3, the alert comes after the client's part of the handshake.
            Ok(Err(e)) if asks_for_certificate(&e) => {
                return Err(Error::Connect(Problem::new(describe(&e), CLIENT_CERTIFICATE_REMEDY)));
            }
            // hyper reports this if the connection was closed before the request was sent.
            Ok(Err(e)) if e.is_canceled() => return Err(Error::Connect(describe(&e).into())),
            // The server answered plain HTTP with a TLS alert.
            Ok(Err(e)) if e.is_parse() && !self.endpoint.https => {
                return Err(Error::Connect(Problem::new(
                    words::speaks_https(&self.endpoint.to_string()),
                    SCHEME_REMEDY,
                )));
            }
            Ok(Err(e)) => return Err(Error::Lost(describe(&e))),
            Ok(Ok((head, Ok(body)))) => (head, body),
            Ok(Ok((_, Err(e)))) => {
                let exceeded = answer_max.filter(|_| matches!(e, body::Error::TooLarge));
                return Err(
                    exceeded.map_or_else(|| Error::Lost(format!("the response is incomplete: {e}")), Error::TooLarge)
                );
            }
        };
        Ok(Reply { status: head.status, headers: head.headers, body })
    }

    fn request(&self, parts: RequestParts<'_>) -> Result<Request<Full<Bytes>>, Error> {
        // An HTTP proxy expects the full URL; a server or a tunnel expects the path.
        let through_proxy = self.proxy.as_ref().filter(|_| !self.endpoint.https);
        let uri = match through_proxy {
            Some(_) => format!("http://{}{}", self.endpoint.authority, parts.path),
            None => parts.path.to_owned(),
        };

        let invalid = |_| Error::Connect("invalid request URL".into());
        let uri: Uri = uri.parse().map_err(invalid)?;

        // hyper then wipes the buffer when it is done with it.
        let mut request = Request::new(Full::new(Bytes::from_owner(parts.body)));
        *request.method_mut() = parts.method;
        *request.uri_mut() = uri;
        *request.headers_mut() = parts.headers;

        let host = HeaderValue::from_str(&self.endpoint.authority)
            .map_err(|_| Error::Connect("invalid Host header".into()))?;
        request.headers_mut().insert(HOST, host);
        request.headers_mut().insert(USER_AGENT, user_agent());

        if let Some(value) = through_proxy.and_then(|(proxy, _)| proxy_header(proxy)) {
            request.headers_mut().insert(PROXY_AUTHORIZATION, value);
        }

        Ok(request)
    }

    /// Returns the open connection, or opens one.
    async fn connected(&mut self, deadline: Instant) -> Result<Connection, Error> {
        let late = |_| Error::Timeout { sent: false };
        let mut opening = std::mem::take(&mut self.opening);
        if let Some(opened) = timeout_at(deadline, opening.join_next()).await.map_err(late)? {
            self.connection = opened.ok().flatten();
        }

        if let Some(mut connection) = self.connection.take()
            && timeout_at(deadline, connection.sender.ready()).await.map_err(late)?.is_ok()
        {
            return Ok(connection);
        }

        self.open(deadline).await
    }
}

fn asks_for_certificate(error: &(dyn std::error::Error + 'static)) -> bool {
    use rustls::AlertDescription::{BadCertificate, CertificateRequired};
    let causes = std::iter::successors(Some(error), |cause| cause.source());
    let mut of_tls = causes.filter_map(|cause| cause.downcast_ref::<std::io::Error>()?.get_ref()?.downcast_ref());
    of_tls.any(|error| matches!(error, rustls::Error::AlertReceived(BadCertificate | CertificateRequired)))
}

pub(crate) async fn handshake(stream: Box<dyn Stream>, upgrades: bool) -> Result<Sender, Error> {
    let (sender, connection) = http1::Builder::new()
        .max_buf_size(BUFFER_BYTES_MAX)
        .handshake(TokioIo::new(stream))
        .await
        .map_err(|e| Error::Connect(describe(&e).into()))?;

    // The task ends when the sender is dropped or the server disconnects. The sender gets the error, too.
    if upgrades {
        tokio::spawn(async move { connection.with_upgrades().await.ok() });
    } else {
        tokio::spawn(async move { connection.await.ok() });
    }

    Ok(sender)
}

/// Some firewalls refuse a request without one.
fn user_agent() -> HeaderValue {
    HeaderValue::from_static(concat!("kubernetes-vault-init/", env!("CARGO_PKG_VERSION")))
}

fn proxy_header(proxy: &Proxy) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_str(proxy.authorization.as_ref()?).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// hyper's `Display` omits the cause.
pub(crate) fn describe(error: &hyper::Error) -> String {
    use std::error::Error as _;
    error.source().map_or_else(|| error.to_string(), |source| format!("{error}: {source}"))
}
