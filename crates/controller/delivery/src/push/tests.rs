//! The client against well-behaved and broken servers, over loopback sockets.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Instant;

use rustls::SupportedProtocolVersion;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::*;
use crate::ports::{PushRequest, VaultAddress, WrappedSecretId};
use domain::delivery::Answer;
use domain::ids::{AttemptId, PodRef, PodUid};

const LOCAL: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

fn request() -> PushRequest {
    PushRequest {
        attempt: AttemptId::from("a1"),
        pod: PodRef { namespace: "apps".into(), name: "web-0".into(), uid: PodUid::from("uid-1") },
        secret: WrappedSecretId {
            token: "hvs.EXAMPLE".to_owned().into(),
            creation_time: "2026-11-23T13:57:34.233297Z".parse().unwrap(),
            ttl_seconds: 60,
            accessors: domain::ledger::Accessors::default(),
            index: None,
        },
        vault: Arc::new(VaultAddress {
            address: "http://vault:8200".into(),
            ca_bundle: None,
            namespace: None,
            server_name: None,
            key_exchange: None,
        }),
        verify_token: false,
    }
}

fn acceptor() -> TlsAcceptor {
    server(rustls::DEFAULT_VERSIONS, None)
}

/// `clients`: demand a certificate of this CA.
fn server(versions: &[&'static SupportedProtocolVersion], clients: Option<CertificateDer<'static>>) -> TlsAcceptor {
    let key = rcgen::KeyPair::generate().unwrap();
    let certificate = rcgen::CertificateParams::new(vec!["127.0.0.1".into()]).unwrap().self_signed(&key).unwrap();
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let provider = Arc::new(::tls::crypto::provider());
    let verifier = clients.map_or_else(WebPkiClientVerifier::no_client_auth, |ca| {
        let mut roots = rustls::RootCertStore::empty();
        roots.add(ca).unwrap();
        WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone()).build().unwrap()
    });

    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .unwrap()
        .with_client_cert_verifier(verifier)
        .with_single_cert(vec![certificate.der().clone()], key)
        .unwrap();
    TlsAcceptor::from(Arc::new(config))
}

async fn read_request(stream: &mut TlsStream<TcpStream>) -> String {
    let mut seen = Vec::new();
    let mut chunk = [0; 4096];
    while !seen.ends_with(b"}") {
        let read = stream.read(&mut chunk).await.unwrap();
        assert_ne!(read, 0, "the sender went before its body was complete");
        seen.extend_from_slice(&chunk[..read]);
    }

    String::from_utf8(seen).unwrap()
}

/// Pushes once to a server that sends `answer` after the request, and then closes the connection unless `hang`.
async fn exchange(answer: impl Into<Vec<u8>>, hang: bool) -> (Answer, String) {
    exchange_of(&request(), answer, hang).await
}

async fn exchange_of(pushed: &PushRequest, answer: impl Into<Vec<u8>>, hang: bool) -> (Answer, String) {
    let listener = TcpListener::bind((LOCAL, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let answer = answer.into();
    let receiver = tokio::spawn(async move {
        let (stream, _) = listener.accept().await.unwrap();
        let mut stream = acceptor().accept(stream).await.unwrap();
        let request = read_request(&mut stream).await;
        let _ = stream.write_all(&answer).await;
        let _ = stream.flush().await;

        if hang {
            let mut rest = [0; 1];
            let _ = stream.read(&mut rest).await;
        }

        request
    });

    let mut pod_client = TlsPodClient::with_port(port).unwrap();
    pod_client.limits.answer = Duration::from_millis(400);

    let connection = pod_client.dial(&[LOCAL]).await.unwrap();
    let answer = connection.push(pushed).await;
    (answer, receiver.await.unwrap())
}

// The answer's text goes into the log and into an Event.
#[tokio::test]
async fn the_token_is_removed_from_answers() {
    for echo in ["bad token hvs.EXAMPLE", "bad token hvs.\u{1}EXA\u{2}MPLE", &format!("{:190}hvs.EXAMPLE", "x")] {
        let said = format!("HTTP/1.1 400 -\r\nContent-Length: {}\r\n\r\n{echo}", echo.len());
        let (answer, _) = exchange(said, false).await;
        let Answer::Final(cause) = answer else { panic!("{answer:?}") };
        let text = cause.to_string();
        assert!(text.contains("[token]") && !text.contains("hvs."), "{text}");
    }
}

#[tokio::test]
async fn the_push_extends_the_go_versions_push() {
    let (answer, request) = exchange("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nattempt=a1", false).await;
    let (head, body) = request.split_once("\r\n\r\n").unwrap();
    assert!(head.starts_with("POST / HTTP/1.1\r\n"), "{head}");

    let lower = head.to_lowercase();
    assert!(lower.contains("\r\ncontent-type: application/json"), "{head}");
    assert!(lower.contains("\r\nhost: 127.0.0.1:"), "{head}");

    let go_fields = r#"{"token":"hvs.EXAMPLE","creationTime":"2026-11-23T13:57:34.233297Z","ttl":60,"vaultAddr":"http://vault:8200","vaultCAs":null"#;
    let added_fields = r#","attempt":"a1","podName":"web-0","podNamespace":"apps","podUID":"uid-1"}"#;
    assert_eq!(body, format!("{go_fields}{added_fields}"));
    assert_eq!(answer, Answer::Accepted { named: Some(AttemptId::from("a1")) });
}

#[tokio::test]
async fn the_push_has_the_configured_server_name() {
    let mut pushed = request();
    Arc::make_mut(&mut pushed.vault).server_name = Some("vault.internal".into());
    let (_, request) = exchange_of(&pushed, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", false).await;
    assert!(request.ends_with(r#","podUID":"uid-1","vaultServerName":"vault.internal"}"#), "{request}");
}

#[tokio::test]
async fn all_pushes_have_vaults_cas_and_share_their_bytes() {
    let mut pushed = request();
    Arc::make_mut(&mut pushed.vault).ca_bundle = Some("PEM".into());

    let (_, request) = exchange_of(&pushed, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n", false).await;
    assert!(request.contains(r#"8200","vaultCAs":"UEVN","attempt":"a1","#), "{request}");

    let bundle = exchange::CaBundle::default();
    assert_eq!(bundle.encoded(&pushed.vault).as_ptr(), bundle.encoded(&pushed.vault).as_ptr());

    Arc::make_mut(&mut pushed.vault).ca_bundle = None;
    assert_eq!(&bundle.encoded(&pushed.vault)[..], br#","vaultCAs":null"#);
}

#[tokio::test]
async fn every_answer_has_its_meaning() {
    let of = |text: &str| text.as_bytes().to_vec();
    let empty = |status: &str| format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n").into_bytes();
    let cause = |text: &str| Problem::from(format!("it answered {text}"));
    let complete = [
        (empty("200 OK"), false, Answer::Accepted { named: None }),
        (empty("409 Conflict"), true, Answer::Busy(cause("409"))),
        (
            of("HTTP/1.1 410 Gone\r\nContent-Length: 9\r\n\r\nattempt=x"),
            false,
            Answer::DoneEarlier { named: Some("x".into()), cause: cause("410: attempt=x") },
        ),
        (
            of("HTTP/1.1 422 X\r\nContent-Length: 13\r\n\r\nused: already"),
            false,
            Answer::TokenRefused { used: true, cause: cause("422: used: already") },
        ),
        (empty("307 Temporary Redirect\r\nLocation: https://elsewhere/"), false, Answer::Final(cause("307"))),
        (
            empty("503 X\r\nRetry-After: 7"),
            false,
            Answer::Unable { retry_after: Some(Duration::from_secs(7)), cause: cause("503") },
        ),
    ];

    for (sent, hang, expected) in complete {
        assert_eq!(exchange(sent, hang).await.0, expected);
    }

    let incomplete = [
        (of(""), false),
        (of(""), true),
        (of("HTTP/1.1 200 OK\r\nContent-Le"), false),
        (of("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nab"), false),
        (of("SSH-2.0-OpenSSH_9.2\r\n"), true),
        ([of("HTTP/1.1 200 OK\r\nContent-Length: 1073741824\r\n\r\n"), vec![b'x'; 1 << 20]].concat(), true),
        ([of("HTTP/1.1 200 OK\r\nX: "), vec![b'x'; 1 << 20]].concat(), true),
    ];

    for (sent, hang) in incomplete {
        let shown = String::from_utf8_lossy(&sent[..sent.len().min(60)]).into_owned();
        assert!(matches!(exchange(sent, hang).await.0, Answer::Unknown(_)), "{shown:?}");
    }
}

#[test]
fn domain_knows_the_status_codes_of_wire() {
    use wire::answer::*;
    let statuses = [DONE, TOO_SLOW, BUSY, DONE_EARLIER, NOT_THIS_POD, TOKEN_REFUSED, CANNOT_NOW];
    let labels = statuses.map(|status| Answer::complete(status, &"".into(), None, false, None).label());
    assert_eq!(labels, ["accepted", "unable", "busy", "done_earlier", "wrong_pod", "token_refused", "unable"]);
}

#[tokio::test]
async fn nothing_is_sent_without_a_handshake() {
    let refused = TlsPodClient::with_port(1).unwrap();
    assert!(refused.dial(&[LOCAL]).await.is_err());

    let listener = TcpListener::bind((LOCAL, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();

    let plain = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
        let mut seen = Vec::new();
        let _ = stream.read_to_end(&mut seen).await;
        seen
    });

    let error = TlsPodClient::with_port(port).unwrap().dial(&[LOCAL]).await.err().unwrap();
    assert!(error.to_string().contains("127.0.0.1"), "{error}");

    let seen = plain.await.unwrap();
    assert!(!String::from_utf8_lossy(&seen).contains("POST"));
}

// A service mesh with STRICT mTLS. Vault must not be asked for a secret_id first.
#[tokio::test]
async fn peer_that_demands_a_certificate_fails_the_dial() {
    let ca = rcgen::generate_simple_self_signed(vec!["mesh".into()]).unwrap().cert.der().clone();
    for version in [&rustls::version::TLS13, &rustls::version::TLS12] {
        let listener = TcpListener::bind((LOCAL, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let acceptor = server(&[version], Some(ca.clone()));
        let proxy = tokio::spawn(async move { acceptor.accept(listener.accept().await.unwrap().0).await.err() });

        let error = TlsPodClient::with_port(port).unwrap().dial(&[LOCAL]).await.err().unwrap().to_string();
        assert!(error.contains("service mesh") && error.contains("docs/service-mesh.md"), "{version:?}: {error}");
        assert!(proxy.await.unwrap().is_some());
    }
}

#[tokio::test]
async fn after_a_dial_timeout_the_next_address_is_tried() {
    let silent = TcpListener::bind("127.0.0.2:0").await.unwrap();
    let port = silent.local_addr().unwrap().port();
    let good = TcpListener::bind((LOCAL, port)).await.unwrap();
    tokio::spawn(async move {
        let (stream, _) = good.accept().await.unwrap();
        let _stream = acceptor().accept(stream).await.unwrap();
        std::future::pending::<()>().await;
    });

    let mut pod_client = TlsPodClient::with_port(port).unwrap();
    pod_client.limits.dial = Duration::from_millis(300);

    let before = Instant::now();
    pod_client.dial(&["127.0.0.2".parse().unwrap(), LOCAL]).await.unwrap();
    assert!(before.elapsed() >= Duration::from_millis(300));
}

#[tokio::test]
async fn a_push_can_ask_to_verify_the_token() {
    for verify_token in [false, true] {
        let (_, sent) = exchange_of(&PushRequest { verify_token, ..request() }, "", false).await;
        let (_, body) = sent.split_once("\r\n\r\n").unwrap();
        assert_eq!(wire::Push::decode(body.as_bytes()).unwrap().verify_token, verify_token);
    }
}
