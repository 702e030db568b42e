//! With the volume at IDENTITY_PATH, only the controller gets the pod's token, and only the controller can push.

use std::sync::Arc;

use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, ServerConfig};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::support::fake_vault::{Answer, FakeVault};
use crate::support::harness::{Init, push_body, sandboxed_test};
use crate::support::identity::{AUDIENCE, Ca, URI, token, variable, volume};

const INIT: &str = "127.0.0.1:50000";
const GET_PROOF: &str = "GET /proof HTTP/1.1\r\nconnection: close\r\n\r\n";

/// Everything that the init container answers to `request`.
async fn ask(address: &str, certificate: Option<CertifiedKey>, request: &str) -> String {
    let builder = ClientConfig::builder_with_provider(crate::support::harness::tls_provider().into())
        .with_safe_default_protocol_versions();
    let builder =
        builder.unwrap().dangerous().with_custom_certificate_verifier(Arc::new(crypto::AnyCertificate::default()));
    let config = match certificate {
        Some(certificate) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certificate))),
        None => builder.with_no_client_auth(),
    };

    let stream = TcpStream::connect(address).await.unwrap();
    let connected = TlsConnector::from(Arc::new(config)).connect("pod".try_into().unwrap(), stream).await;
    let Ok(mut stream) = connected else { return String::new() };
    let mut answer = Vec::new();
    let _ = stream.write_all(request.as_bytes()).await;
    let _ = stream.read_to_end(&mut answer).await;
    String::from_utf8(answer).unwrap()
}

fn push(vault: &FakeVault, uid: &str) -> String {
    let body = push_body(&vault.address(), &format!(r#","podUID":"{uid}""#));
    format!("POST / HTTP/1.1\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

sandboxed_test!(false_controller_gets_no_token, async {
    let (ca, vault) = (Ca::new(), FakeVault::good().await);
    let volume = volume(&ca);
    let init = Init::listening(&[variable(&volume)]).await;
    for certificate in ca.false_certificates().map(Some).into_iter().chain([None]) {
        assert_eq!(ask(INIT, certificate.clone(), GET_PROOF).await, "");
        assert_eq!(ask(INIT, certificate, &push(&vault, "uid-1")).await, "");
    }
    let controller = || Some(ca.issue(Some(URI)));
    assert!(ask(INIT, controller(), GET_PROOF).await.ends_with(&token(AUDIENCE)));
    assert!(ask(INIT, controller(), &push(&vault, "uid-2")).await.starts_with("HTTP/1.1 421"));
    assert!(vault.seen().is_empty());
    assert!(ask(INIT, controller(), &push(&vault, "uid-1")).await.starts_with("HTTP/1.1 200"));
    assert_eq!(init.end().await.code, Some(0));
});

sandboxed_test!(a_recorded_exchange_cannot_be_replayed, async {
    let ca = Ca::new();
    let volume = volume(&ca);
    let mut init = Init::listening(&[variable(&volume)]).await;
    let relay = TcpListener::bind("127.0.0.1:50001").await.unwrap();
    let record = async {
        let (mut from_controller, mut to_controller) = relay.accept().await.unwrap().0.into_split();
        let (mut from_pod, mut to_pod) = TcpStream::connect(INIT).await.unwrap().into_split();
        tokio::spawn(async move { tokio::io::copy(&mut from_pod, &mut to_controller).await });
        let mut recorded = Vec::new();
        while let Ok(count @ 1..) = from_controller.read_buf(&mut recorded).await {
            to_pod.write_all(&recorded[recorded.len() - count..]).await.unwrap();
        }
        recorded
    };
    let (answer, recorded) = tokio::join!(ask("127.0.0.1:50001", Some(ca.issue(Some(URI))), GET_PROOF), record);
    assert!(answer.ends_with("CANARY"));
    let mut replay = TcpStream::connect(INIT).await.unwrap();
    replay.write_all(&recorded).await.unwrap();
    init.wait_for_log("cannot decrypt").await;
});

sandboxed_test!(a_changed_ca_applies_without_a_restart, async {
    let (old, new) = (Ca::new(), Ca::new());
    let volume = volume(&old);
    let mut init = Init::listening(&[variable(&volume)]).await;
    for (pem, line) in [(old.0.pem(), "not signed by a CA in ca.crt"), (String::new(), "ca.crt in IDENTITY_PATH")] {
        std::fs::write(volume.path().join("ca.crt"), pem).unwrap();
        assert_eq!(ask(INIT, Some(new.issue(Some(URI))), GET_PROOF).await, "");
        init.wait_for_log(line).await;
    }
    std::fs::write(volume.path().join("ca.crt"), format!("\u{feff}{}", new.0.pem().replace('\n', "\r\n"))).unwrap();
    assert!(ask(INIT, Some(new.issue(Some(URI))), GET_PROOF).await.ends_with("CANARY"));
});

sandboxed_test!(an_unusable_volume_ends_with_7, async {
    for (file, content, cause) in [
        ("token", None, "No such file"),
        ("token", Some("CANARY".to_owned()), "not the service account token of a pod"),
        ("token", Some(token("https://kubernetes.default.svc")), "its audience is not kubernetes-vault://"),
        ("token", Some("x".repeat(10_000)), "longer than 8192 bytes"),
        ("ca.crt", None, "No such file"),
        ("ca.crt", Some(String::new()), "no PEM certificate"),
    ] {
        let volume = volume(&Ca::new());
        let path = volume.path().join(file);
        content.map_or_else(|| std::fs::remove_file(&path), |content| std::fs::write(&path, content)).unwrap();
        let end = Init::start(&[variable(&volume)]).end().await;
        assert_eq!(end.code, Some(7), "{}", end.log);
        assert!(end.message.contains(path.to_str().unwrap()) && end.message.contains(cause), "{}", end.message);
    }
});

sandboxed_test!(a_call_shows_the_token_to_the_controller_only, async {
    std::fs::write("/etc/hosts", "127.0.0.1 kv.system.svc\n").unwrap();
    let ca = Ca::new();
    let volume = volume(&ca);
    // Its own port is taken, so it calls at once.
    let _taken = TcpListener::bind("0.0.0.0:50000").await.unwrap();
    let called = async |certificate: CertifiedKey| {
        let listener = TcpListener::bind("127.0.0.1:45680").await.unwrap();
        let init = Init::start(&[variable(&volume), ("CALL_AFTER", "1h")]);
        let builder = ServerConfig::builder_with_provider(crate::support::harness::tls_provider().into())
            .with_safe_default_protocol_versions();
        let config =
            builder.unwrap().with_no_client_auth().with_cert_resolver(Arc::new(SingleCertAndKey::from(certificate)));
        let mut request = Vec::with_capacity(4096);
        if let Ok(mut stream) = TlsAcceptor::from(Arc::new(config)).accept(listener.accept().await.unwrap().0).await {
            stream.read_buf(&mut request).await.unwrap();
        }
        init.stop().await;
        String::from_utf8(request).unwrap()
    };
    for certificate in ca.false_certificates() {
        assert_eq!(called(certificate).await, "");
    }
    assert!(called(ca.issue(Some(URI))).await.contains(&format!("Bearer {}", token(AUDIENCE))));
});

// Its failures would come before that of the push, which has the true cause.
sandboxed_test!(no_call_starts_during_a_push, async {
    std::fs::write("/etc/hosts", "127.0.0.1 kv.system.svc\n").unwrap();
    let ca = Ca::new();
    let volume = volume(&ca);
    let vault = FakeVault::start(|_, _| Answer::Hang).await;
    let controller = TcpListener::bind("127.0.0.1:45680").await.unwrap();
    let mut init = Init::listening(&[variable(&volume), ("CALL_AFTER", "1s")]).await;

    let request = push(&vault, "uid-1");
    // A whole further request takes longer than the connection of a call would.
    let later_push = async {
        init.wait_for_log("The call waits for the push").await;
        ask(INIT, Some(ca.issue(Some(URI))), &request).await
    };

    tokio::select! {
        biased;
        _ = controller.accept() => panic!("the call has not waited"),
        answer = ask(INIT, Some(ca.issue(Some(URI))), &request) => panic!("the push has ended: {answer}"),
        answer = later_push => assert!(answer.contains("409"), "{answer}"),
    }
    init.kill().await;
});
