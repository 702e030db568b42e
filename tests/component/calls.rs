//! The port for calls, with simulated callers.

use std::net::IpAddr;
use std::sync::Arc;

use anyhow::{Result, ensure};
use testbed::fake_pods;
use tls::crypto::AnyCertificate;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use wire::proof::CALL_PORT;

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: stolen_token_fails_from_another_address,
    Shared: calls_are_limited_to_one_a_minute,
    Shared: a_call_gets_one_secret_id_despite_crashes,
    Shared: a_call_beyond_the_limits_gets_retry_after,
    Shared: a_pod_may_call_during_its_grace_period,
    Shared: a_port_in_use_stops_the_controller,
}

/// A controller, the address of its port for calls, and a running pod.
async fn start(suite: &Suite, settings: Settings) -> Result<(Controller, IpAddr, Pod)> {
    let (namespace, address) = (namespace(suite, "calls").await?, suite.address());
    let sections = format!("calls: {{address: '{address}:{CALL_PORT}'}}\n{}", settings.sections);
    let controller = Controller::start_with(suite, &namespace, Settings { sections, ..settings }).await?;
    Ok((controller, address, running(suite, &namespace, "web").await?))
}

async fn running(suite: &Suite, namespace: &str, name: &str) -> Result<Pod> {
    let pod = Pod::pending(suite, namespace, name).await?;
    pod.run_application(suite).await?;
    Ok(pod)
}

/// Calls, accepts a push, and returns everything that the controller has sent.
async fn call_once(from: IpAddr, to: IpAddr, token: &str) -> Result<String> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;

    let config = rustls::ClientConfig::builder_with_provider(testbed::tls_provider().into())
        .with_safe_default_protocol_versions()?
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
    let sent = testbed::poll_until("an answer to the call", LIMIT, answered).await?;
    ensure!(sent.starts_with(&format!("HTTP/1.1 {status}")), "not {status}: {:?}", sent.lines().next());
    Ok(sent)
}

async fn stolen_token_fails_from_another_address(suite: &Suite) -> Result<()> {
    let (controller, address, pod) = start(suite, Settings::default()).await?;
    ensure!(!controller.run(&["check", "--output=json"]).await?.text.contains("value mesh"));

    let stolen = pod.token(suite).await?;
    ensure!(call(suite.address(), address, &stolen, 403).await?.contains("not in the pod's status"));
    ensure!(pod.event(suite, "CallRefused").await?.contains("not in the pod's status"));

    // The controller cannot tell this from a proxy.
    let name = format!("{}/web", pod.fake.namespace);
    for command in [&["check", "--output=json"][..], &["explain", "pod", &name, "--output=json"]] {
        let output = controller.run(command).await?.text;
        ensure!(output.contains("value mesh"), "{output}");
    }

    call(pod.ip, address, "forged", 401).await?;
    let unwatched = running(suite, &namespace(suite, "unwatched").await?, "web").await?;
    ensure!(call(unwatched.ip, address, &unwatched.token(suite).await?, 403).await?.contains("watchNamespace"));
    fake_pods::delete(&suite.bed.client(), &pod.fake).await?;
    call(pod.ip, address, &stolen, 404).await?;
    let successor = running(suite, &pod.fake.namespace, "web").await?;
    call(successor.ip, address, &stolen, 404).await?;
    for role in [&pod.role, &unwatched.role, &successor.role] {
        ensure!(suite.secret_ids(role).await?.is_empty());
    }
    Ok(())
}

async fn calls_are_limited_to_one_a_minute(suite: &Suite) -> Result<()> {
    let (_controller, address, pod) = start(suite, Settings::default()).await?;
    // More than the port admits. They displace only each other.
    let mut idle = Vec::new();
    for _ in 0..300 {
        idle.push(TcpStream::connect((address, CALL_PORT)).await?);
    }

    let token = pod.token(suite).await?;
    ensure!(call(pod.ip, address, &token, 101).await?.contains("\"podName\":\"web\""));

    pod.event(suite, "SecretIdDelivered").await?;
    ensure!(call(pod.ip, address, &token, 429).await?.contains("retry-after: "));
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}

async fn a_call_gets_one_secret_id_despite_crashes(suite: &Suite) -> Result<()> {
    let vault = FaultProxy::start(suite).await?;
    let (mut controller, address, pod) = start(suite, vault.settings()).await?;
    let token = pod.token(suite).await?;
    vault.inject("/secret-id", Fault::Hang, 1);

    let crash = async {
        vault.wait_for("/secret-id").await?;
        controller.crash().await
    };
    let (interrupted, ()) = tokio::try_join!(call(pod.ip, address, &token, 101), crash)?;
    ensure!(!interrupted.contains("podName"));

    // A call in the same second has the same key in the ledger, so it gets no push.
    let pushed = || async { Ok(call(pod.ip, address, &token, 101).await?.contains("podName").then_some(())) };
    testbed::poll_until("a push", LIMIT, pushed).await?;
    pod.event(suite, "SecretIdDelivered").await?;
    controller.crash().await?;
    call(pod.ip, address, &token, 429).await?;
    ensure!(suite.secret_ids(&pod.role).await?.len() == 1);
    Ok(())
}

async fn a_call_beyond_the_limits_gets_retry_after(suite: &Suite) -> Result<()> {
    let sections = "limits: {perNamespacePerSecond: 0.01}\n".to_owned();
    let (_controller, address, first) = start(suite, Settings { sections, ..Settings::default() }).await?;
    let second = running(suite, &first.fake.namespace, "second").await?;
    call(first.ip, address, &first.token(suite).await?, 101).await?;

    let sent = call_once(second.ip, address, &second.token(suite).await?).await?;
    let says = ["HTTP/1.1 503", "retry-after: 5\r\n", "limits.perNamespacePerSecond"];
    ensure!(says.iter().all(|words| sent.contains(words)), "{:?}", sent.lines().next());

    second.event(suite, "SecretIdDelayed").await?;
    ensure!(suite.secret_ids(&second.role).await?.is_empty());
    Ok(())
}

async fn a_pod_may_call_during_its_grace_period(suite: &Suite) -> Result<()> {
    let (_controller, address, pod) = start(suite, Settings::default()).await?;
    let token = pod.token(suite).await?;
    let delete = ["delete", "pod", "web", "-n", &pod.fake.namespace, "--grace-period=3600", "--wait=false"];
    suite.bed.kubectl(&delete).await?;
    ensure!(call(pod.ip, address, &token, 101).await?.contains("podName"));
    Ok(())
}

async fn a_port_in_use_stops_the_controller(suite: &Suite) -> Result<()> {
    let in_use = TcpListener::bind((suite.address(), CALL_PORT)).await?;
    let settings =
        Settings { sections: format!("calls: {{address: '{}'}}", in_use.local_addr()?), ..Settings::default() };
    let controller = Controller::spawn(suite, &namespace(suite, "calls").await?, settings).await?;
    controller.local.process.wait().await?.expect(1, &["cannot listen on calls.address", "free port"])
}
