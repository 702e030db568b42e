//! What the reports of failing sidecars cost the controller.

mod restart;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;
use testbed::fake_pods::{self, simulated_ip};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio::time::{Instant, sleep_until};
use tokio_rustls::TlsConnector;
use wire::proof::{CALL_PORT, PROTOCOL};
use wire::report::{Failure, PATH, REPEAT_INTERVAL};

use self::restart::{ADDRESSES, USER};
use crate::delivery;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::receivers::container_id;
use crate::helpers::report::{Report, Target};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

const SECTION: &str = "pending";
const DELIVERIES: &str = "random";
/// A slow report must not delay the next ones.
const PARALLEL: usize = 256;

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("reports of sidecars");
    let sections = vec![("calls", json!({"address": format!(":{CALL_PORT}")})), ("restarts", json!({"enabled": true}))];
    let settings = Settings { sections, ..Settings::default() };
    let mut controller = Controller::start_with(rig, USER.to_owned(), "~.*", settings).await?;
    controller.wait_until_ready().await?;
    let sidecars = running_pods(rig, sizes.pending).await?;
    let healthy = delivery::latencies(rig, DELIVERIES, 0, sizes).await?.p50;
    Box::pin(restart::measure(rig, &controller, report)).await?;

    let before = controller.rss_kib()?;
    let measured = async {
        // Each pod has then been read once.
        tokio::time::sleep(REPEAT_INTERVAL + Duration::from_secs(5)).await;
        let counted = controller.metric("kubernetesvault_reporting_pods", "failing").await?;
        ensure!(counted >= f64::from(sizes.pending), "only {counted} pods report");
        Ok((delivery::latencies(rig, DELIVERIES, 1, sizes).await?.p50, controller.rss_kib()?))
    };
    let (failing, after) = tokio::select! {
        measured = measured => measured?,
        failed = report_forever(&sidecars) => return failed,
    };
    report.row("reports_rss_mib", (after - before) / 1_024.0, "MiB", Target::AtMost(20.0), "-");
    report.row("reports_slowdown", failing / healthy, "", Target::AtMost(1.2), "-");
    report.note(format!("reports: a delivery takes {healthy:.1} ms without them, and {failing:.1} ms with them"));
    controller.stop().await
}

/// Returns the address and the token of each.
async fn running_pods(rig: &Rig, count: u16) -> Result<Vec<(IpAddr, String)>> {
    let (pods, (_, audience)) = (rig.create_pods(SECTION, "failing", count.into()).await?, rig.controller_identity()?);
    fake_pods::for_all(&pods, async |n, pod| {
        let ip = simulated_ip(ADDRESSES + u16::try_from(n)?);
        fake_pods::set_running(&rig.client, pod, ip, &container_id(pod)).await?;
        Ok((ip, fake_pods::token(&rig.client, pod, &audience).await?))
    })
    .await
}

/// Each sidecar reports as often as `keep`, on a new connection. Returns at the first refusal.
async fn report_forever(sidecars: &[(IpAddr, String)]) -> Result<()> {
    let provider = Arc::new(tls::crypto::provider());
    let mut config = rustls::ClientConfig::builder_with_provider(provider.clone())
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(tls::crypto::AnyCertificate(provider)))
        .with_no_client_auth();
    config.alpn_protocols = vec![PROTOCOL.into()];
    config.resumption = rustls::client::Resumption::disabled();
    let (connector, start) = (TlsConnector::from(Arc::new(config)), Instant::now());
    let pace = REPEAT_INTERVAL / u32::try_from(sidecars.len())?;
    let due = stream::iter((0..).zip(sidecars.iter().cycle())).then(async |(n, sidecar)| {
        sleep_until(start + pace * n).await;
        Ok(sidecar)
    });
    due.try_for_each_concurrent(PARALLEL, |(ip, token)| send(&connector, *ip, token)).await
}

async fn send(connector: &TlsConnector, ip: IpAddr, token: &str) -> Result<()> {
    let mut report = wire::report::Report::default();
    report.failure = Some(Failure::Refused);
    let socket = TcpSocket::new_v4()?;
    socket.bind(SocketAddr::new(ip, 0))?;
    socket.set_nodelay(true)?;
    let mut stream = connector.connect(ip.into(), socket.connect(SocketAddr::new(ip, CALL_PORT)).await?).await?;
    let query = report.query();
    let request = format!(
        "POST {PATH}?{query} HTTP/1.1\r\nhost: a\r\nauthorization: Bearer {token}\r\nconnection: close\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let mut answer = Vec::with_capacity(1_024);
    stream.read_buf(&mut answer).await?;
    ensure!(answer.starts_with(b"HTTP/1.1 204"), "{}", String::from_utf8_lossy(&answer));
    Ok(())
}
