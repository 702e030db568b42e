//! Calls the controller for a secret_id. The pod's token is sent only to a server with the controller's certificate.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::Bytes;
use hyper::header::{AUTHORIZATION, CONNECTION, HOST, HeaderValue, RETRY_AFTER, UPGRADE};
use hyper::{Method, Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::version::TLS13;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use wire::limits::ANSWER_BYTES_MAX;
use wire::proof::{CALL_PATH, CALL_PORT, NOT_THE_LEADER, PROTOCOL};
use zeroize::Zeroizing;

use crate::exit::{Cause, Failure};
use crate::files::identity_volume::IdentityVolume;
use crate::net::http_client::{self, CONNECT_MAX, Stream, describe};
use crate::net::{body, controller_verifier, resolve, tls};
use crate::{entropy, log};

/// glibc's two attempts at a silent name server. The next call joins a lookup that takes longer.
const RESOLVE_MAX: Duration = Duration::from_secs(10);

const CALL_REMEDY: &str = "It needs calls.address in its configuration, and NetworkPolicies must allow that port.";

const NAME_REMEDY: &str = "A pod with hostNetwork needs dnsPolicy: ClusterFirstWithHostNet to resolve the names of \
                           services. Otherwise check that the controller's service exists and has endpoints.";

/// When the next replica is dialled too. A replica on a lost node must not delay the call.
const NEXT_REPLICA_AFTER: Duration = Duration::from_millis(250);

/// For one replica. The leader reads the pod before it answers, which may take 10 s.
const ANSWER_MAX: Duration = Duration::from_secs(15);

/// Five replicas with two addresses each, and their successors during an update.
const ADDRESSES_MAX: usize = 20;

/// The controller gives a pod one secret_id a minute, so a longer wait gains nothing.
const RETRY_WAIT_MAX: Duration = Duration::from_secs(60);

enum CallError {
    /// Another replica may answer.
    Replica(String),
    /// The leader has refused, and says how long to wait.
    Refused(String, Duration),
}

/// Returns the connection over which the leader is about to push. Otherwise logs why not, and returns the least wait.
pub(crate) async fn controller(identity: &IdentityVolume) -> Result<(Box<dyn Stream>, IpAddr), Duration> {
    let cannot_call = |causes: &str, remedy: &str| {
        log_failure(identity, causes, remedy);
        Duration::ZERO
    };
    let host = &identity.controller_host;
    let addresses = resolve::lookup(host, Instant::now() + RESOLVE_MAX)
        .await
        .map_err(|why| cannot_call(&format!("cannot resolve it: {why}"), why.remedy().unwrap_or(NAME_REMEDY)))?;
    let connector = connector(identity).map_err(|failure| cannot_call(&failure.what, failure.cause.advice()))?;
    let mut addresses = addresses.into_iter().take(ADDRESSES_MAX);
    let (mut connections, mut causes) = (JoinSet::new(), Vec::new());
    loop {
        if let Some(address) = addresses.next() {
            let connector = connector.clone();
            connections.spawn(async move { (address, timeout(ANSWER_MAX, connect(connector, address)).await) });
        }
        let Ok(next) = timeout(NEXT_REPLICA_AFTER, connections.join_next()).await else { continue };
        let Some(Ok((address, connected))) = next else { return Err(cannot_call(&causes.join("; "), CALL_REMEDY)) };
        // One request at a time: the leader may have two addresses, and would refuse the second request.
        let answer = async { ask(identity, connected.map_err(|_| failed("no handshake in time"))??).await };
        match timeout(ANSWER_MAX, Box::pin(answer)).await {
            Ok(Ok(stream)) => return Ok((stream, address)),
            Ok(Err(CallError::Refused(why, wait))) => {
                log::error(&format!("The controller at {host} refuses the call: {why}. Trying again."));
                return Err(wait);
            }
            Ok(Err(CallError::Replica(why))) => causes.push(format!("{address}: {why}")),
            Err(_) => causes.push(format!("{address}: no answer in time")),
        }
    }
}

/// For a caller that gives [`controller`] less time than it may need.
pub(crate) fn log_no_answer(identity: &IdentityVolume, limit: Duration) {
    log_failure(identity, &format!("no answer from DNS or a leader within {} s", limit.as_secs()), CALL_REMEDY);
}

fn log_failure(identity: &IdentityVolume, causes: &str, remedy: &str) {
    let host = &identity.controller_host;
    log::error(&format!("Cannot call the controller at {host}:{CALL_PORT} ({causes}). Trying again. {remedy}"));
}

/// 1 s, 2 s, 4 s and so on.
pub(crate) fn retry_wait(failures: u32) -> Duration {
    entropy::jitter(Duration::from_secs(1 << failures.min(6)).min(RETRY_WAIT_MAX))
}

async fn ask(identity: &IdentityVolume, stream: Box<dyn Stream>) -> Result<Box<dyn Stream>, CallError> {
    let mut sender = http_client::handshake(stream, true).await.map_err(|_| failed("the connection broke"))?;
    let response = sender.send_request(request(identity)?).await.map_err(|e| failed(describe(&e)))?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let upgraded = hyper::upgrade::on(response).await.map_err(|e| failed(describe(&e)))?;
        return Ok(Box::new(TokioIo::new(upgraded)));
    }
    let (head, text) = response.into_parts();
    let text = body::read(text, ANSWER_BYTES_MAX, None).await.unwrap_or_default();
    let why = String::from_utf8_lossy(&text).into_owned();
    if head.status == NOT_THE_LEADER {
        return Err(CallError::Replica(why));
    }
    let seconds = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    Err(CallError::Refused(why, Duration::from_secs(seconds.unwrap_or(0)).min(RETRY_WAIT_MAX)))
}

fn connector(identity: &IdentityVolume) -> Result<TlsConnector, Failure> {
    let mut config = ClientConfig::builder_with_provider(Arc::new(tls::provider()))
        .with_protocol_versions(&[&TLS13])
        .map_err(|e| Failure::new(Cause::Internal, e.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(identity.verifier()?)
        .with_no_client_auth();
    config.alpn_protocols = vec![PROTOCOL.into()];
    Ok(Arc::new(config).into())
}

async fn connect(connector: TlsConnector, address: IpAddr) -> Result<Box<dyn Stream>, CallError> {
    let stream = timeout(CONNECT_MAX, TcpStream::connect(std::net::SocketAddr::new(address, CALL_PORT))).await;
    let stream = stream.map_err(|_| failed("no connection in time"))?.map_err(failed)?;
    let _ = stream.set_nodelay(true);
    // The same type as for Vault, so that the binary has the TLS client once.
    let stream: Box<dyn Stream> = Box::new(stream);
    let secured = connector.connect(address.into(), stream).await;
    Ok(Box::new(secured.map_err(|e| failed(controller_verifier::explain(&e)))?))
}

fn request(identity: &IdentityVolume) -> Result<Request<Full<Bytes>>, CallError> {
    let token = identity.token().map_err(|failure| failed(failure.what))?;
    let bearer = Zeroizing::new([b"Bearer ", token.trim_ascii()].concat());
    let mut bearer = HeaderValue::from_maybe_shared(Bytes::from_owner(bearer)).map_err(failed)?;
    bearer.set_sensitive(true);
    let mut request = Request::new(Full::default());
    *request.method_mut() = Method::POST;
    *request.uri_mut() = Uri::from_static(CALL_PATH);
    let headers = request.headers_mut();
    headers.insert(HOST, HeaderValue::from_str(&identity.controller_host).map_err(failed)?);
    headers.insert(AUTHORIZATION, bearer);
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static(PROTOCOL));
    Ok(request)
}

fn failed(why: impl std::fmt::Display) -> CallError {
    CallError::Replica(why.to_string())
}
