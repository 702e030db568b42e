//! A Vault server with scripted answers.

use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;

use http_body_util::{BodyExt as _, Either, Full};
use hyper::body::{Body, Bytes, Frame, Incoming};
use hyper::header::{HeaderName, HeaderValue};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio_rustls::TlsAcceptor;

use super::harness::{CLIENT_TOKEN, SECRET_ID};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Seen {
    /// Connections are numbered from 0.
    pub(crate) connection: usize,
    pub(crate) method: String,
    /// Path and query, or the full URL in a request to a proxy.
    pub(crate) target: String,
    pub(crate) token: String,
    pub(crate) namespace: String,
    pub(crate) index: String,
    pub(crate) proxy_authorization: String,
    pub(crate) user_agent: String,
    pub(crate) body: String,
}

pub(crate) enum Answer {
    Json(u16, String),
    WithHeaders(u16, &'static [(&'static str, &'static str)], String),
    /// A redirect: the status and the Location.
    Redirect(u16, String),
    Hang,
    /// The start of a body without a length, as Vault sends a long one. The rest never comes.
    Unfinished(String),
    /// Reads the request and closes the connection.
    Disconnect,
    /// A good answer, after [`FakeVault::release`].
    WhenReleased,
    /// This answer, after [`FakeVault::release`].
    Held(Box<Answer>),
}

struct UnfinishedBody(Option<Bytes>);

impl Body for UnfinishedBody {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        self.0.take().map_or(Poll::Pending, |start| Poll::Ready(Some(Ok(Frame::data(start)))))
    }
}

/// The answer of a working Vault to `path` (without `/v1/`).
pub(crate) fn good(path: &str) -> Answer {
    let body = match path {
        "sys/wrapping/lookup" => {
            r#"{"data":{"creation_path":"auth/approle/role/app/secret-id","creation_ttl":60}}"#.to_owned()
        }
        "sys/wrapping/unwrap" => {
            format!(r#"{{"data":{{"secret_id":"{SECRET_ID}","secret_id_accessor":"accessor-1"}}}}"#)
        }
        "auth/approle/login" => format!(
            r#"{{"auth":{{"client_token":"{CLIENT_TOKEN}","accessor":"accessor-2","lease_duration":21600,"renewable":true}}}}"#
        ),
        REVOKE => return Answer::Json(204, String::new()),
        _ => return errors(404, ""),
    };
    Answer::Json(200, body)
}

pub(crate) const RENEW: &str = "auth/token/renew-self";
pub(crate) const LOOKUP: &str = "auth/token/lookup-self";
pub(crate) const REVOKE: &str = "auth/token/revoke-self";
pub(crate) const PREFLIGHT: &str = "sys/internal/ui/mounts/cubbyhole";

/// The answer to a renewal.
pub(crate) fn lease(seconds: u32) -> Answer {
    Answer::Json(200, format!(r#"{{"auth":{{"client_token":"{CLIENT_TOKEN}","lease_duration":{seconds}}}}}"#))
}

/// Vault's answer for a wrong address, and OpenBao's for a revoked token too.
pub(crate) fn denied() -> Answer {
    errors(403, "permission denied")
}

/// The answers to a token that works, but lacks the policy `default`.
pub(crate) fn without_default_policy(path: &str) -> Answer {
    match path {
        PREFLIGHT => {
            errors(403, "preflight capability check returned 403, please ensure client's policies grant access")
        }
        RENEW | LOOKUP | REVOKE => errors(403, r"1 error occurred:\n\t* permission denied\n\n"),
        _ => good(path),
    }
}

pub(crate) fn errors(status: u16, text: &str) -> Answer {
    Answer::Json(status, format!(r#"{{"errors":["{text}"]}}"#))
}

pub(crate) fn unknown_token() -> Answer {
    errors(400, "wrapping token is not valid or does not exist")
}

/// Gets the path without `/v1/`, and the number of earlier requests for it.
type Script = dyn Fn(&str, usize) -> Answer + Send + Sync;

/// Gets the number of the connection.
type Delay = fn(usize) -> Duration;

struct Shared {
    script: Box<Script>,
    tls: Mutex<Option<TlsAcceptor>>,
    handshake_delay: Mutex<Option<Delay>>,
    seen: Mutex<Vec<Seen>>,
    connections: AtomicUsize,
    arrived: Notify,
    release: Notify,
}

pub(crate) struct FakeVault {
    shared: Arc<Shared>,
    pub(crate) port: u16,
    /// The CA of its certificate as PEM; empty without TLS.
    pub(crate) ca: String,
}

impl FakeVault {
    pub(crate) async fn start(script: impl Fn(&str, usize) -> Answer + Send + Sync + 'static) -> Self {
        Self::serve(script, None).await
    }

    pub(crate) async fn good() -> Self {
        Self::start(|path, _| good(path)).await
    }

    /// Has a certificate for 127.0.0.1 and vault.test, from its own CA.
    pub(crate) async fn with_tls() -> Self {
        Self::serve(|path, _| good(path), Some(tls())).await
    }

    /// New connections get a certificate from a new CA.
    pub(crate) fn change_ca(&mut self) {
        let (acceptor, ca) = tls();
        *self.shared.tls.lock().unwrap() = Some(acceptor);
        self.ca = ca;
    }

    /// Imitates a frozen node, or a slow network.
    pub(crate) fn delay_handshakes(&self, delay: Delay) {
        *self.shared.handshake_delay.lock().unwrap() = Some(delay);
    }

    async fn serve(
        script: impl Fn(&str, usize) -> Answer + Send + Sync + 'static,
        tls: Option<(TlsAcceptor, String)>,
    ) -> Self {
        let listener = TcpListener::bind("0.0.0.0:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (acceptor, ca) = tls.unzip();
        let shared = Arc::new(Shared {
            tls: Mutex::new(acceptor),
            script: Box::new(script),
            handshake_delay: Mutex::default(),
            seen: Mutex::default(),
            connections: AtomicUsize::new(0),
            arrived: Notify::new(),
            release: Notify::new(),
        });

        let state = Arc::clone(&shared);
        tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                tokio::spawn(accept(stream, Arc::clone(&state)));
            }
        });

        Self { shared, port, ca: ca.unwrap_or_default() }
    }

    pub(crate) fn address(&self) -> String {
        let scheme = if self.ca.is_empty() { "http" } else { "https" };
        format!("{scheme}://127.0.0.1:{}", self.port)
    }

    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.shared.seen.lock().unwrap().clone()
    }

    pub(crate) fn connections(&self) -> usize {
        self.shared.connections.load(Ordering::Relaxed)
    }

    /// The requested paths, in order.
    pub(crate) fn paths(&self) -> Vec<String> {
        self.seen().iter().map(|seen| seen.target.trim_start_matches("/v1/").to_owned()).collect()
    }

    /// Waits for a request to `path`.
    pub(crate) async fn wait_for_request(&self, path: &str) {
        self.wait_until(|| self.paths().iter().any(|seen| seen == path)).await;
    }

    /// Tests the condition after each request.
    pub(crate) async fn wait_until(&self, condition: impl Fn() -> bool) {
        while !condition() {
            self.shared.arrived.notified().await;
        }
    }

    /// The tokens of the requests to `path`, in order.
    pub(crate) fn tokens_at(&self, path: &str) -> Vec<String> {
        self.seen().into_iter().filter(|seen| seen.target.ends_with(path)).map(|seen| seen.token).collect()
    }

    pub(crate) fn release(&self) {
        self.shared.release.notify_one();
    }
}

async fn accept(stream: TcpStream, shared: Arc<Shared>) {
    let connection = shared.connections.fetch_add(1, Ordering::Relaxed);
    let delay = shared.handshake_delay.lock().unwrap().map(|delay| delay(connection));
    if let Some(delay) = delay {
        tokio::time::sleep(delay).await;
    }

    let acceptor = shared.tls.lock().unwrap().clone();
    match acceptor {
        None => serve_connection(stream, connection, shared).await,
        Some(acceptor) => {
            if let Ok(stream) = acceptor.accept(stream).await {
                serve_connection(stream, connection, shared).await;
            }
        }
    }
}

async fn serve_connection(stream: impl AsyncRead + AsyncWrite + Unpin, connection: usize, shared: Arc<Shared>) {
    let service = service_fn(move |request| answer(request, connection, Arc::clone(&shared)));
    let _ = hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}

/// An error closes the connection.
async fn answer(
    request: Request<Incoming>,
    connection: usize,
    shared: Arc<Shared>,
) -> Result<Response<Either<Full<Bytes>, UnfinishedBody>>, &'static str> {
    let header = |name: &str| request.headers().get(name).map_or_default(|value| value.to_str().unwrap().to_owned());
    let mut seen = Seen {
        connection,
        method: request.method().to_string(),
        target: request.uri().to_string(),
        token: header("x-vault-token"),
        namespace: header("x-vault-namespace"),
        index: header("x-vault-index"),
        user_agent: header("user-agent"),
        proxy_authorization: header("proxy-authorization"),
        body: String::new(),
    };

    let path = request.uri().path().trim_start_matches("/v1/").to_owned();
    seen.body = String::from_utf8(request.into_body().collect().await.unwrap().to_bytes().to_vec()).unwrap();

    let before = {
        let mut all = shared.seen.lock().unwrap();
        let before = all.iter().filter(|other| other.target == seen.target).count();
        all.push(seen);
        before
    };

    shared.arrived.notify_one();
    let response = |status: u16, body: String| {
        let mut response = Response::new(Either::Left(Full::new(Bytes::from(body))));
        *response.status_mut() = StatusCode::from_u16(status).unwrap();
        response
    };

    let put = |mut response: Response<_>, name: &'static str, value: &str| {
        response.headers_mut().insert(HeaderName::from_static(name), HeaderValue::from_str(value).unwrap());
        response
    };

    let never = std::future::pending::<!>();
    let answer = match (shared.script)(&path, before) {
        Answer::WhenReleased => Answer::Held(Box::new(good(&path))),
        answer => answer,
    };
    match answer {
        Answer::Json(status, body) => Ok(response(status, body)),
        Answer::WithHeaders(status, headers, body) => {
            Ok(headers.iter().fold(response(status, body), |response, (name, value)| put(response, name, value)))
        }
        Answer::Redirect(status, location) => Ok(put(response(status, String::new()), "location", &location)),
        Answer::Hang => match never.await {},
        Answer::Unfinished(start) => Ok(Response::new(Either::Right(UnfinishedBody(Some(start.into()))))),
        Answer::Disconnect => Err("as the script says"),
        Answer::WhenReleased => unreachable!(),
        Answer::Held(answer) => {
            shared.release.notified().await;
            let Answer::Json(status, body) = *answer else { unreachable!() };
            Ok(response(status, body))
        }
    }
}

fn tls() -> (TlsAcceptor, String) {
    let ca_key = rcgen::KeyPair::generate().unwrap();
    let mut ca = rcgen::CertificateParams::default();
    ca.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);

    let ca_certificate = ca.self_signed(&ca_key).unwrap();
    let issuer = rcgen::Issuer::new(ca, ca_key);
    let key = rcgen::KeyPair::generate().unwrap();
    let names = vec!["127.0.0.1".to_owned(), "vault.test".to_owned()];
    let certificate = rcgen::CertificateParams::new(names).unwrap().signed_by(&key, &issuer).unwrap();

    let key = PrivateKeyDer::from(PrivatePkcs8KeyDer::from(key.serialize_der()));
    let config = ServerConfig::builder_with_provider(Arc::new(crate::support::harness::tls_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], key)
        .unwrap();
    (TlsAcceptor::from(Arc::new(config)), ca_certificate.pem())
}
