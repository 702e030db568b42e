//! The HTTP listeners for metrics and health, with or without TLS. They limit the number of connections
//! ([`ConnectionLimit`]) and the time of each step.

use std::io;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use util::accept;
use util::connection_limit::ConnectionLimit;
use util::log_limit::LogLimit;

/// The maximum of connections per listener, handshakes included. Scrapers and the kubelet need a handful. The rest
/// keeps slots free while other clients open thousands of connections.
const MAX_CONNECTIONS: usize = 192;

/// A handshake takes milliseconds, at most a second on a slow network.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// For receiving the head of a request.
const HEAD_TIMEOUT: Duration = Duration::from_secs(10);

/// The lifetime of a connection: a slow reader cannot keep its slot, and a scraper whose CA was removed must
/// authenticate again.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(60);

/// For finishing the current response after that.
const LAST_ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

const HEAD_BYTES_MAX: usize = 16 << 10;

/// Gets rejected connections, to count them.
pub trait RejectionObserver: Send + Sync + 'static {
    /// The metric's label for a failed handshake.
    fn cause(&self, error: &io::Error) -> &'static str;
    fn refused(&self, cause: &'static str);
}

#[derive(Clone, Default)]
pub struct Options {
    /// The current TLS configuration; `None` serves HTTP without TLS. A change applies to new connections only. While
    /// the value in the channel is `None`, every connection is closed.
    pub tls: Option<watch::Receiver<Option<Arc<ServerConfig>>>>,
    pub observer: Option<Arc<dyn RejectionObserver>>,
}

pub async fn serve(listener: TcpListener, routes: Router, options: Options, stop: CancellationToken) {
    let limit = ConnectionLimit::new(MAX_CONNECTIONS);
    let serving = Arc::new(Serving { routes, options, warned: LogLimit::default() });
    loop {
        let accepted = tokio::select! {
            () = stop.cancelled() => return,
            accepted = accept::or_pause("http", listener.accept()) => accepted,
        };
        let Some((stream, from)) = accepted else { continue };

        let serving = Arc::clone(&serving);
        let from = from.ip().to_canonical();
        let slot = limit.enter(from);
        tokio::spawn(async move {
            tokio::select! {
                () = serving.admit(stream, from) => {}
                () = slot.evicted() => serving.refuse(from, "too_many", "too many connections"),
            }
        });
    }
}

struct Serving {
    routes: Router,
    options: Options,
    warned: LogLimit<(IpAddr, &'static str)>,
}

impl Serving {
    async fn admit(&self, stream: impl AsyncRead + AsyncWrite + Unpin, from: IpAddr) {
        let Some(tls) = &self.options.tls else { return self.serve_connection(stream).await };
        let Some(config) = tls.borrow().clone() else { return };
        match timeout(HANDSHAKE_TIMEOUT, TlsAcceptor::from(config).accept(stream)).await {
            Ok(Ok(stream)) => self.serve_connection(stream).await,
            Ok(Err(error)) => {
                let cause = self.options.observer.as_ref().map_or("other", |observer| observer.cause(&error));
                self.refuse(from, cause, &error.to_string());
            }
            Err(_) => self.refuse(from, "handshake_timeout", "the handshake took too long"),
        }
    }

    async fn serve_connection(&self, stream: impl AsyncRead + AsyncWrite + Unpin) {
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEAD_TIMEOUT)
            .max_buf_size(HEAD_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), TowerToHyperService::new(self.routes.clone()));
        let mut connection = pin!(connection);
        let ended = tokio::select! {
            ended = connection.as_mut() => ended,
            () = sleep(CONNECTION_TIMEOUT) => {
                // Let the client finish reading the current response.
                connection.as_mut().graceful_shutdown();
                timeout(LAST_ANSWER_TIMEOUT, connection).await.unwrap_or(Ok(()))
            }
        };

        if let Err(error) = ended {
            tracing::debug!(%error, "an HTTP connection ended early");
        }
    }

    /// Logs once per address, cause and minute.
    fn refuse(&self, from: IpAddr, cause: &'static str, why: &str) {
        if let Some(observer) = &self.options.observer {
            observer.refused(cause);
        }
        if let Some(omitted) = self.warned.admit((from, cause)) {
            tracing::warn!(peer = %from, cause, omitted, "connection to the metrics or health port rejected: {why}");
        }
    }
}

#[cfg(test)]
mod tests;
