//! Opens a connection: chooses the address, and passes a proxy.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::header::{HOST, HeaderValue, PROXY_AUTHORIZATION};
use hyper::{Method, Request, Response};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use wire::words;

use super::{
    CLIENT_CERTIFICATE_REMEDY, CONNECT_MAX, CONNECT_REMEDY, Client, Connection, Error, FAILED, NAME_REMEDY,
    NEXT_CONNECTION_AFTER, PARALLEL_CONNECTIONS_MAX, Problem, SCHEME_REMEDY, Sender, Stream, asks_for_certificate,
    describe, handshake, proxy_header,
};
use crate::net::endpoint::Endpoint;
use crate::net::proxy::Proxy;
use crate::net::resolve::{self, LookupError};

impl Client {
    fn first_hop(&self) -> &Endpoint {
        self.proxy.as_ref().map_or(&self.endpoint, |(proxy, _)| &proxy.endpoint)
    }

    /// Returns the result of the first connection that succeeds or fails.
    pub(super) async fn open(&self, deadline: Instant) -> Result<Connection, Error> {
        let mut addresses = addresses(&self.first_hop().host, deadline).await?;
        let time_left = deadline.saturating_duration_since(Instant::now());
        let interval = NEXT_CONNECTION_AFTER.min(time_left / PARALLEL_CONNECTIONS_MAX);

        let mut connections = JoinSet::new();
        for number in 1..=PARALLEL_CONNECTIONS_MAX {
            connections.spawn(self.another().connect(addresses.clone()));

            let is_last = number == PARALLEL_CONNECTIONS_MAX;
            let until = if is_last { deadline } else { Instant::now() + interval };
            if let Ok(Some(ended)) = timeout_at(until.min(deadline), connections.join_next()).await {
                return ended.map_err(|panic| Error::Connect(panic.to_string().into()))?;
            }

            // The connection hangs at the first address that has not refused it.
            FAILED.sort(&mut addresses);
            if let Some(address) = addresses.first() {
                FAILED.add(*address);
            }
        }
        Err(Error::Timeout { sent: false })
    }

    async fn connect(self, mut addresses: Vec<IpAddr>) -> Result<Connection, Error> {
        FAILED.sort(&mut addresses);
        let (tcp, address) = dial(self.first_hop(), addresses).await?;
        let sender = self.start_http(Box::new(tcp)).await.inspect_err(|_| FAILED.add(address))?;
        Ok(Connection { sender, address })
    }

    async fn start_http(&self, tcp: Box<TcpStream>) -> Result<Sender, Error> {
        let stream: Box<dyn Stream> = match &self.proxy {
            None => tcp,
            Some((proxy, tls)) => {
                let stream = secured(tcp, &proxy.endpoint, None, tls.as_ref()).await?;
                if self.endpoint.https { tunnel(stream, proxy, &self.endpoint).await? } else { stream }
            }
        };

        let stream = secured(stream, &self.endpoint, self.server_name.as_deref(), self.tls.as_ref()).await?;
        handshake(stream, false).await
    }
}

async fn addresses(host: &str, deadline: Instant) -> Result<Vec<IpAddr>, Error> {
    resolve::lookup(host, deadline).await.map_err(|why| {
        let problem = Problem::new(format!("cannot resolve {host}: {why}"), why.remedy().unwrap_or(NAME_REMEDY));
        if matches!(why, LookupError::Timeout { .. }) {
            Error::ResolveTimeout(problem)
        } else {
            Error::Connect(problem)
        }
    })
}

async fn dial(endpoint: &Endpoint, addresses: Vec<IpAddr>) -> Result<(TcpStream, IpAddr), Error> {
    let mut last = format!("{} has no address", endpoint.host);
    for address in addresses {
        let address = SocketAddr::new(address, endpoint.port);
        match timeout(CONNECT_MAX, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => {
                // Each request is one small write, which Nagle's algorithm would only delay.
                let _ = stream.set_nodelay(true);
                return Ok((stream, address.ip()));
            }
            Ok(Err(e)) => last = format!("cannot connect to {address}: {e}"),
            Err(_) => {
                last = format!("cannot connect to {address}: no answer within {CONNECT_MAX:?}");
            }
        }

        FAILED.add(address.ip());
    }

    Err(Error::Connect(Problem::new(last, CONNECT_REMEDY)))
}

/// Starts TLS on `stream` if `endpoint` is https. `name`: the name in the certificate, if it is not the host.
async fn secured(
    stream: Box<dyn Stream>,
    endpoint: &Endpoint,
    name: Option<&str>,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Stream>, Error> {
    if !endpoint.https {
        return Ok(stream);
    }

    let tls = tls.ok_or_else(|| Error::Connect("no TLS configuration".into()))?;
    let name = name.unwrap_or(&endpoint.host);
    let name = ServerName::try_from(name.to_owned())
        .map_err(|_| Error::Certificate(format!("{name} is not a valid TLS server name").into()))?;
    match TlsConnector::from(Arc::clone(tls)).connect(name, stream).await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(e) => Err(handshake_error(endpoint, &e)),
    }
}

/// Explains a failed TLS handshake.
fn handshake_error(endpoint: &Endpoint, error: &std::io::Error) -> Error {
    use rustls::{CertificateError as C, Error as E, InvalidMessage};

    let text = format!("TLS with {}: {error}", endpoint.authority);
    match error.get_ref().and_then(|inner| inner.downcast_ref::<E>()) {
        Some(E::InvalidMessage(InvalidMessage::InvalidContentType)) => {
            Error::Handshake(Problem::new(words::speaks_http(&endpoint.to_string()), SCHEME_REMEDY))
        }
        Some(E::InvalidCertificate(why)) => Error::Certificate(Problem::new(
            text,
            match why {
                C::Expired | C::ExpiredContext { .. } | C::NotValidYet | C::NotValidYetContext { .. } => {
                    "Renew Vault's certificate, or set the clock of this pod's node."
                }
                C::NotValidForName | C::NotValidForNameContext { .. } => {
                    "Use an address that is in Vault's certificate, or set vault.tls.serverName in the controller's \
                     configuration."
                }
                _ => {
                    "The CA of Vault's certificate must be in the controller's vault.tls, or in VAULT_CACERT of this \
                     init container."
                }
            },
        )),
        _ if asks_for_certificate(error) => Error::Connect(Problem::new(text, CLIENT_CERTIFICATE_REMEDY)),
        _ => Error::Handshake(text.into()),
    }
}

/// Opens a tunnel through `proxy` to `target`.
async fn tunnel(stream: Box<dyn Stream>, proxy: &Proxy, target: &Endpoint) -> Result<Box<dyn Stream>, Error> {
    let failed = |why: String| Error::Connect(format!("proxy {}: {why}", proxy.endpoint.authority).into());
    let host = if target.host.contains(':') { format!("[{}]", target.host) } else { target.host.clone() };
    let authority = format!("{host}:{}", target.port);

    let mut request = Request::new(Full::new(Bytes::new()));
    *request.method_mut() = Method::CONNECT;
    *request.uri_mut() = authority.parse().map_err(|_| failed("invalid host name".to_owned()))?;

    let header = HeaderValue::from_str(&authority).map_err(|_| failed("invalid host name".to_owned()))?;
    request.headers_mut().insert(HOST, header);
    request.headers_mut().insert(hyper::header::USER_AGENT, super::user_agent());

    if let Some(value) = proxy_header(proxy) {
        request.headers_mut().insert(PROXY_AUTHORIZATION, value);
    }

    let mut sender = handshake(stream, true).await?;
    let response: Response<Incoming> = sender.send_request(request).await.map_err(|e| failed(describe(&e)))?;
    if !response.status().is_success() {
        return Err(failed(format!("it answered {} to CONNECT", response.status())));
    }

    let upgraded = hyper::upgrade::on(response).await.map_err(|e| failed(describe(&e)))?;
    Ok(Box::new(TokioIo::new(upgraded)))
}
