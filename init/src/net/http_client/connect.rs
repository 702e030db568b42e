//! Opens a connection: chooses the address and the TLS hello, and passes a proxy.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use crypto::{Handshake, Hello, Hellos};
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
use crate::log;
use crate::net::endpoint::Endpoint;
use crate::net::proxy::Proxy;
use crate::net::resolve::{self, LookupError};

impl Client {
    fn first_hop(&self) -> &Endpoint {
        self.proxy.as_ref().map_or(&self.endpoint, |(proxy, _)| &proxy.endpoint)
    }

    pub(super) async fn open(&self, deadline: Instant) -> Result<Connection, Error> {
        let server = self.endpoint.to_string();
        let mut hellos = Hellos::for_address(&server);
        let connection = self.open_with(&mut hellos, deadline).await?;

        // Only the first answer shows whether a hybrid hello has worked.
        if connection.hello == Some(Hello::Classical) {
            on_success(&mut hellos, Hello::Classical);
        }
        Ok(connection)
    }

    /// Returns the result of the first connection that succeeds or fails, unless another TLS hello may help.
    pub(super) async fn open_with(&self, hellos: &mut Hellos<'_>, deadline: Instant) -> Result<Connection, Error> {
        let mut addresses = addresses(&self.first_hop().host, deadline).await?;
        let time_left = deadline.saturating_duration_since(Instant::now());
        let interval = NEXT_CONNECTION_AFTER.min(time_left / PARALLEL_CONNECTIONS_MAX);

        let mut connections = JoinSet::new();
        for number in 1..=PARALLEL_CONNECTIONS_MAX {
            let hello = hellos.next();
            let handshake = Handshake::default();
            connections.spawn(self.another().try_hello(addresses.clone(), hello, handshake.clone()));

            let is_last = number == PARALLEL_CONNECTIONS_MAX;
            let until = if is_last { deadline } else { Instant::now() + interval };
            if let Ok(Some(ended)) = timeout_at(until.min(deadline), connections.join_next()).await {
                let (result, sent_hello) = ended.map_err(|panic| Error::Connect(panic.to_string().into()))?;
                let Some(sent_hello) = sent_hello else { return result };

                if let Err(Error::Connect(problem) | Error::Certificate(problem)) = &result
                    && hellos.on_failure(sent_hello, &problem.text)
                    && !is_last
                {
                    continue;
                }

                return result.map(|connection| Connection { hello: Some(sent_hello), ..connection });
            }

            if handshake.has_sent_hello() {
                hellos.on_failure(hello, "no answer to the TLS hello");
            }

            // The connection hangs at the first address that has not refused it.
            FAILED.sort(&mut addresses);
            if let Some(address) = addresses.first() {
                FAILED.add(*address);
            }
        }
        Err(Error::Timeout { sent: false })
    }

    /// Also returns the hello, if it was sent.
    async fn try_hello(
        self,
        addresses: Vec<IpAddr>,
        hello: Hello,
        handshake: Handshake,
    ) -> (Result<Connection, Error>, Option<Hello>) {
        let result = handshake.record(self.connect(addresses, hello)).await;
        (result, handshake.has_sent_hello().then_some(hello))
    }

    async fn connect(self, mut addresses: Vec<IpAddr>, hello: Hello) -> Result<Connection, Error> {
        FAILED.sort(&mut addresses);
        let (tcp, address) = dial(self.first_hop(), addresses).await?;
        let sender = self.start_http(Box::new(tcp), hello).await.inspect_err(|_| FAILED.add(address))?;
        Ok(Connection { sender, address, hello: None })
    }

    async fn start_http(&self, tcp: Box<TcpStream>, hello: Hello) -> Result<Sender, Error> {
        let stream: Box<dyn Stream> = match &self.proxy {
            None => tcp,
            Some((proxy, tls)) => {
                let stream = secured(tcp, &proxy.endpoint, None, tls.as_ref().map(|tls| tls.get(hello))).await?;
                if self.endpoint.https { tunnel(stream, proxy, &self.endpoint).await? } else { stream }
            }
        };

        let tls = self.tls.as_ref().map(|tls| tls.get(hello));
        let stream = secured(stream, &self.endpoint, self.server_name.as_deref(), tls).await?;
        handshake(stream, false).await
    }
}

pub(super) fn on_success(hellos: &mut Hellos<'_>, hello: Hello) {
    if let Some(warning) = hellos.on_success(hello) {
        log::warning(&format!("{warning}."));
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
            Error::Connect(Problem::new(words::speaks_http(&endpoint.to_string()), SCHEME_REMEDY))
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
        _ => Error::Connect(text.into()),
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
