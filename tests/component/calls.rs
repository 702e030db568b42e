//! The port for calls, with simulated callers.

use std::net::IpAddr;
use std::sync::Arc;

use anyhow::{Result, ensure};
use testbed::fake_pods;
use tls::crypto::AnyCertificate;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use wire::proof::CALL_PORT;

use crate::controller::{Controller, Pod, Settings, namespace};
use crate::fault_proxy::{Fault, FaultProxy};
use crate::proofs::token;
use crate::suite::{Suite, cases};

cases! { ALL:
    stolen_token_fails_from_another_address,
    calls_are_limited_to_one_a_minute,
    a_call_gets_one_secret_id_despite_crashes,
}

/// A controller, the address of its port for calls, and a running pod.
async fn start(suite: &Suite, vault: Option<String>) -> Result<(Controller, IpAddr, Pod)> {
    let (namespace, address) = (namespace(suite, "calls").await?, suite.address());
    let settings =
        Settings { vault, sections: format!("calls: {{address: '{address}:{CALL_PORT}'}}\n"), ..Settings::default() };
    let controller = Controller::start_with(suite, &namespace, settings).await?;
    Ok((controller, address, running(suite, &namespace).await?))
}

async fn running(suite: &Suite, namespace: &str) -> Result<Pod> {
    let pod = Pod::pending(suite, namespace, "web").await?;
    fake_pods::set_running(&suite.bed.client(), &pod.fake, pod.ip, &pod.id).await?;
    Ok(pod)
}

/// Calls, accepts a push, and returns everything that the controller has sent.
async fn call_once(from: IpAddr, to: IpAddr, token: &str) -> Result<String> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    let config = rustls::ClientConfig::builder()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate::default()));
    let connector = TlsConnector::from(Arc::new(config.with_no_client_auth()));
    let mut stream = connector.connect(to.into(), socket.connect((to, CALL_PORT).into()).await?).await?;
    let request = format!(
        "POST /v1/call HTTP/1.1\r\nconnection: upgrade\r\nupgrade: kv-push/1\r\nauthorization: Bearer {token}\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let mut sent = Vec::new();
    while let Ok(1..) = stream.read_buf(&mut sent).await {
        if sent.ends_with(b"}") {
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await?;
        }
    }
    Ok(String::from_utf8(sent)?)
}

/// Like a pod, calls again while the controller does not lead yet, or still works on the previous call.
async fn call(from: IpAddr, to: IpAddr, token: &str, status: u16) -> Result<String> {
    let is_final = |sent: &String| !sent.starts_with("HTTP/1.1 421") && !sent.starts_with("HTTP/1.1 503");
    let answered = || async { Ok(Some(call_once(from, to, token).await?).filter(is_final)) };
    let sent = testbed::poll_until("an answer to the call", crate::suite::LIMIT, answered).await?;
    ensure!(sent.starts_with(&format!("HTTP/1.1 {status}")), "not {status}: {:?}", sent.lines().next());
    Ok(sent)
}

async fn stolen_token_fails_from_another_address(suite: &Suite) -> Result<()> {
    let (_controller, address, pod) = start(suite, None).await?;
    let stolen = token(suite, &pod).await?;
    ensure!(call(suite.address(), address, &stolen, 403).await?.contains("not in the pod's status"));
    call(pod.ip, address, "forged", 401).await?;
    let unwatched = running(suite, &namespace(suite, "unwatched").await?).await?;
    ensure!(call(unwatched.ip, address, &token(suite, &unwatched).await?, 403).await?.contains("watchNamespace"));
    fake_pods::delete(&suite.bed.client(), &pod.fake).await?;
    call(pod.ip, address, &stolen, 404).await?;
    let successor = running(suite, &pod.fake.namespace).await?;
    call(successor.ip, address, &stolen, 404).await?;
    for role in [&pod.role, &unwatched.role, &successor.role] {
        ensure!(suite.secret_ids(role).await?.is_empty());
    }
    Ok(())
}

async fn calls_are_limited_to_one_a_minute(suite: &Suite) -> Result<()> {
    let (_controller, address, pod) = start(suite, None).await?;
    // More than the port admits. They displace only each other.
    let mut idle = Vec::new();
    for _ in 0..300 {
        idle.push(TcpStream::connect((address, CALL_PORT)).await?);
    }
    let token = token(suite, &pod).await?;
    ensure!(call(pod.ip, address, &token, 101).await?.contains("\"podName\":\"web\""));
    pod.event(suite, "SecretIdDelivered").await?;
    ensure!(call(pod.ip, address, &token, 429).await?.contains("retry-after: "));
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}

async fn a_call_gets_one_secret_id_despite_crashes(suite: &Suite) -> Result<()> {
    let vault = FaultProxy::start(suite).await?;
    let (mut controller, address, pod) = start(suite, Some(vault.url())).await?;
    let token = token(suite, &pod).await?;
    vault.inject("/secret-id", Fault::Hang, 1);
    let crash = async {
        vault.wait_for("/secret-id").await?;
        controller.crash().await
    };
    let (interrupted, ()) = tokio::try_join!(call(pod.ip, address, &token, 101), crash)?;
    ensure!(!interrupted.contains("podName"));
    // A call in the same second has the same key in the ledger, so it gets no push.
    let pushed = || async { Ok(call(pod.ip, address, &token, 101).await?.contains("podName").then_some(())) };
    testbed::poll_until("a push", crate::suite::LIMIT, pushed).await?;
    controller.crash().await?;
    call(pod.ip, address, &token, 429).await?;
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}
