//! Sends a call or a report to the controller's leader. The pod's token goes only to a server with the controller's
//! certificate.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{AUTHORIZATION, CONNECTION, HOST, HeaderValue, RETRY_AFTER, UPGRADE};
use hyper::{Method, Request, Response, StatusCode};
use rustls::ClientConfig;
use rustls::version::TLS13;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use wire::limits::ANSWER_BYTES_MAX;
use wire::proof::{CALL_PATH, CALL_PORT, NOT_THE_LEADER, PROTOCOL};
use wire::report::{self, Report, Restartable};
use zeroize::Zeroizing;

use super::identity_volume::IdentityVolume;
use super::verifier;
use crate::exit::{Cause, ExitError};
use crate::net::http_client::{self, CONNECT_MAX, Stream, describe};
use crate::net::{body, resolve};

/// glibc's two attempts at a silent name server. The next call joins a lookup that takes longer.
const RESOLVE_MAX: Duration = Duration::from_secs(10);

pub(crate) const CALL_REMEDY: &str =
    "It needs calls.address in its configuration, and NetworkPolicies must allow that port.";

const NAME_REMEDY: &str = "A pod with hostNetwork needs dnsPolicy: ClusterFirstWithHostNet to resolve the names of \
                           services. Otherwise check that the controller's service exists and has endpoints.";

/// When the next replica is dialled too. A replica on a lost node must not delay the call.
const NEXT_REPLICA_AFTER: Duration = Duration::from_millis(250);

/// For one replica. The leader reads the pod before it answers, which may take 10 s.
const ANSWER_MAX: Duration = Duration::from_secs(15);

/// Five replicas with two addresses each, and their successors during an update.
const ADDRESSES_MAX: usize = 20;

/// The controller gives a pod one secret_id a minute, so a longer wait gains nothing.
pub(crate) const RETRY_WAIT_MAX: Duration = Duration::from_secs(60);

/// For one report, with all replicas.
pub(crate) const REPORT_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy)]
pub(crate) enum Purpose<'a> {
    Call,
    Report(&'a Report),
}

pub(crate) enum LeaderError {
    /// What each replica has answered, or why none was reached.
    Unreachable { causes: String, remedy: &'static str },
    /// The leader has refused, and says how long to wait.
    Refused { why: String, wait: Duration },
}

enum ReplicaError {
    /// Another replica may answer.
    Failed(String),
    Refused {
        why: String,
        wait: Duration,
    },
}

/// The leader's answer to a report.
#[derive(Clone, Copy)]
pub(crate) struct Accepted {
    pub(crate) is_restart_under_way: bool,
    pub(crate) restarts_in_place: bool,
    pub(crate) restartable: Restartable,
}

pub(crate) async fn report(identity: &IdentityVolume, report: &Report) -> Result<Accepted, LeaderError> {
    let late = |_| LeaderError::Unreachable { causes: "no answer in time".to_owned(), remedy: CALL_REMEDY };
    let (response, _) = timeout(REPORT_MAX, send(identity, Purpose::Report(report))).await.map_err(late)??;

    let headers = response.headers();
    Ok(Accepted {
        is_restart_under_way: headers.contains_key(report::RESTART_HEADER),
        restarts_in_place: headers.contains_key(report::IN_PLACE_HEADER),
        restartable: headers
            .get(report::RESTARTABLE_HEADER)
            .map_or(Restartable::Unknown, |code| Restartable::parse(code.as_bytes())),
    })
}

/// Tries each replica. Returns the answer with which the leader accepts the request, and its address.
pub(crate) async fn send(
    identity: &IdentityVolume,
    purpose: Purpose<'_>,
) -> Result<(Response<Incoming>, IpAddr), LeaderError> {
    let unreachable = |causes: String, remedy| LeaderError::Unreachable { causes, remedy };
    let addresses = resolve::lookup(&identity.controller_host, Instant::now() + RESOLVE_MAX)
        .await
        .map_err(|why| unreachable(format!("cannot resolve it: {why}"), why.remedy().unwrap_or(NAME_REMEDY)))?;
    let connector = connector(identity).map_err(|failure| unreachable(failure.what, failure.cause.advice()))?;
    let mut addresses = addresses.into_iter().take(ADDRESSES_MAX);

    let mut connections = JoinSet::new();
    let mut causes = Vec::new();
    loop {
        if let Some(address) = addresses.next() {
            let connector = connector.clone();
            connections.spawn(async move { (address, timeout(ANSWER_MAX, connect(connector, address)).await) });
        }

        let Ok(next) = timeout(NEXT_REPLICA_AFTER, connections.join_next()).await else { continue };
        let Some(Ok((address, connected))) = next else { break };

        // One request at a time: the leader may have two addresses, and would refuse the second request.
        let answer = async { ask(identity, purpose, connected.map_err(|_| failed("no handshake in time"))??).await };
        match timeout(ANSWER_MAX, Box::pin(answer)).await {
            Ok(Ok(response)) => return Ok((response, address)),
            Ok(Err(ReplicaError::Refused { why, wait })) => return Err(LeaderError::Refused { why, wait }),
            Ok(Err(ReplicaError::Failed(why))) => causes.push(format!("{address}: {why}")),
            Err(_) => causes.push(format!("{address}: no answer in time")),
        }
    }

    Err(unreachable(causes.join("; "), CALL_REMEDY))
}

async fn ask(
    identity: &IdentityVolume,
    purpose: Purpose<'_>,
    stream: Box<dyn Stream>,
) -> Result<Response<Incoming>, ReplicaError> {
    let mut sender = http_client::handshake(stream, true).await.map_err(|_| failed("the connection broke"))?;
    let response = sender.send_request(request(identity, purpose)?).await.map_err(|e| failed(describe(&e)))?;
    match purpose {
        Purpose::Call if response.status() == StatusCode::SWITCHING_PROTOCOLS => return Ok(response),
        Purpose::Report(_) if response.status() == report::ACCEPTED => return Ok(response),
        _ => {}
    }

    let (head, text) = response.into_parts();
    let text = body::read(text, ANSWER_BYTES_MAX, None).await.unwrap_or_default();
    let why = String::from_utf8_lossy(&text).into_owned();
    if head.status == NOT_THE_LEADER {
        return Err(ReplicaError::Failed(why));
    }

    let seconds = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    Err(ReplicaError::Refused { why, wait: Duration::from_secs(seconds.unwrap_or(0)).min(RETRY_WAIT_MAX) })
}

fn connector(identity: &IdentityVolume) -> Result<TlsConnector, ExitError> {
    let mut config = ClientConfig::builder_with_provider(Arc::new(crypto::provider()))
        .with_protocol_versions(&[&TLS13])
        .map_err(|e| ExitError::new(Cause::Internal, e.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(identity.verifier()?)
        .with_no_client_auth();
    config.alpn_protocols = vec![PROTOCOL.into()];
    Ok(Arc::new(config).into())
}

async fn connect(connector: TlsConnector, address: IpAddr) -> Result<Box<dyn Stream>, ReplicaError> {
    let stream = timeout(CONNECT_MAX, TcpStream::connect(std::net::SocketAddr::new(address, CALL_PORT))).await;
    let stream = stream.map_err(|_| failed("no connection in time"))?.map_err(failed)?;
    let _ = stream.set_nodelay(true);

    // The same type as for Vault, so that the binary has the TLS client once.
    let stream: Box<dyn Stream> = Box::new(stream);
    let secured = connector.connect(address.into(), stream).await;
    Ok(Box::new(secured.map_err(|e| failed(verifier::explain(&e)))?))
}

fn request(identity: &IdentityVolume, purpose: Purpose<'_>) -> Result<Request<Full<Bytes>>, ReplicaError> {
    let token = identity.token().map_err(|failure| failed(failure.what))?;
    let bearer = Zeroizing::new([b"Bearer ", token.trim_ascii()].concat());
    let mut bearer = HeaderValue::from_maybe_shared(Bytes::from_owner(bearer)).map_err(failed)?;
    bearer.set_sensitive(true);

    let mut request = Request::new(Full::default());
    *request.method_mut() = Method::POST;

    let (target, connection) = match purpose {
        Purpose::Call => (CALL_PATH.to_owned(), "upgrade"),
        Purpose::Report(report) => (format!("{}?{}", report::PATH, report.query()), "close"),
    };
    *request.uri_mut() = target.parse().map_err(failed)?;

    let headers = request.headers_mut();
    headers.insert(HOST, HeaderValue::from_str(&identity.controller_host).map_err(failed)?);
    headers.insert(AUTHORIZATION, bearer);
    headers.insert(CONNECTION, HeaderValue::from_static(connection));

    if matches!(purpose, Purpose::Call) {
        headers.insert(UPGRADE, HeaderValue::from_static(PROTOCOL));
    }

    Ok(request)
}

fn failed(why: impl std::fmt::Display) -> ReplicaError {
    ReplicaError::Failed(why.to_string())
}
