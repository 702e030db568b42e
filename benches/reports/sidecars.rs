//! Simulated sidecars that report.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::{Result, ensure};
use domain::call::CallError;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::time::{Instant, sleep_until};
use tokio_rustls::TlsConnector;
use wire::proof::{CALL_PORT, PROTOCOL};
use wire::report::{PATH, REPEAT_INTERVAL};

/// A slow report must not delay the next ones. The controller closes a connection if it has more than 256, and it counts
/// each for a moment after its answer.
const PARALLEL: usize = 224;

/// Each sidecar reports as often as `keep`, on a new connection. Returns at the first refusal of a pod that still exists.
pub(super) async fn report_forever(sidecars: &[(IpAddr, String)], query: &str) -> Result<()> {
    let provider = Arc::new(tls::crypto::provider());
    let mut config = rustls::ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(tls::crypto::AnyCertificate(provider)))
        .with_no_client_auth();
    config.alpn_protocols = vec![PROTOCOL.into()];
    config.resumption = rustls::client::Resumption::disabled();
    let connector = TlsConnector::from(Arc::new(config));
    let start = Instant::now();
    let pace = REPEAT_INTERVAL / u32::try_from(sidecars.len())?;
    let due = stream::iter((0..).zip(sidecars.iter().cycle())).then(async |(n, sidecar)| {
        sleep_until(start + pace * n).await;
        Ok(sidecar)
    });
    due.try_for_each_concurrent(PARALLEL, |(ip, token)| send(&connector, *ip, token, query)).await
}

async fn send(connector: &TlsConnector, ip: IpAddr, token: &str, query: &str) -> Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::new(ip, 0))?;
    socket.set_nodelay(true)?;
    let mut stream = connector.connect(ip.into(), socket.connect(SocketAddr::new(ip, CALL_PORT)).await?).await?;
    let request = format!(
        "POST {PATH}?{query} HTTP/1.1\r\nhost: a\r\nauthorization: Bearer {token}\r\nconnection: close\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    // In a busy task, TLS may only buffer the request, and a read does not send it.
    stream.flush().await?;
    let mut answer = Vec::with_capacity(1_024);
    stream.read_buf(&mut answer).await?;
    let is_gone = answer.starts_with(format!("HTTP/1.1 {}", CallError::Gone.status().0).as_bytes());
    ensure!(answer.starts_with(b"HTTP/1.1 204") || is_gone, "{}", String::from_utf8_lossy(&answer));
    Ok(())
}
