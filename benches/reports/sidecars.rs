//! Simulated sidecars that report.

use std::collections::HashSet;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::{Result, ensure};
use domain::call::CallError;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::time::{Instant, sleep_until};
use tokio_rustls::TlsConnector;
use wire::proof::{CALL_PORT, PROTOCOL};
use wire::report::{PATH, REPEAT_INTERVAL};

/// A slow report must not delay the next ones. The controller takes 256 at once.
const PARALLEL: usize = 224;

/// Each sidecar reports as often as `keep`, on a new connection, until its pod is gone. Returns at the first other refusal.
pub(super) async fn report_forever(sidecars: &[(IpAddr, String)], query: &str) -> Result<()> {
    let connector = connector()?;
    let head = format!("POST {PATH}?{query} HTTP/1.1\r\nconnection: close\r\n");

    let start = Instant::now();
    let pace = REPEAT_INTERVAL / u32::try_from(sidecars.len())?;
    let due = stream::iter((0..).zip(sidecars.iter().cycle())).then(async |(n, sidecar)| {
        sleep_until(start + pace * n).await;
        Ok(sidecar)
    });

    let gone = Mutex::default();
    due.try_for_each_concurrent(PARALLEL, |(ip, token)| report(&connector, *ip, token, &head, &gone)).await
}

async fn report(
    connector: &TlsConnector,
    ip: IpAddr,
    token: &str,
    head: &str,
    gone: &Mutex<HashSet<IpAddr>>,
) -> Result<()> {
    if gone.lock().contains(&ip) {
        return Ok(());
    }

    let answer = request(connector, ip, token, head).await?;
    if answer.starts_with(&format!("HTTP/1.1 {}", CallError::Gone.status().0)) {
        gone.lock().insert(ip);
        return Ok(());
    }

    ensure!(answer.starts_with("HTTP/1.1 204"), "{answer}");
    Ok(())
}

pub(super) fn connector() -> Result<TlsConnector> {
    let provider = Arc::new(tls::crypto::provider());
    let mut config = rustls::ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(tls::crypto::AnyCertificate(provider)))
        .with_no_client_auth();
    config.alpn_protocols = vec![PROTOCOL.into()];
    config.resumption = rustls::client::Resumption::disabled();

    Ok(TlsConnector::from(Arc::new(config)))
}

/// Sends `head` with the token, and returns the start of the answer.
pub(super) async fn request(connector: &TlsConnector, ip: IpAddr, token: &str, head: &str) -> Result<String> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::new(ip, 0))?;
    socket.set_nodelay(true)?;
    let mut stream = connector.connect(ip.into(), socket.connect(SocketAddr::new(ip, CALL_PORT)).await?).await?;

    stream.write_all(format!("{head}host: a\r\nauthorization: Bearer {token}\r\n\r\n").as_bytes()).await?;
    // In a busy task, TLS may only buffer the request, and a read does not send it.
    stream.flush().await?;

    let mut answer = Vec::with_capacity(1_024);
    stream.read_buf(&mut answer).await?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}
