//! Tests of the listeners with real sockets.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::pki_types::PrivateKeyDer;
use rustls::{ClientConfig, ServerConfig};
use tls::crypto::AnyCertificate;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;

use super::*;

/// Longer than any step takes on a busy machine.
const TEST_TIMEOUT: Duration = Duration::from_secs(30);

struct FixedEndpoints;

impl Endpoints for FixedEndpoints {
    fn metrics(&self) -> Vec<u8> {
        b"a_metric 1\n".to_vec()
    }

    fn ready(&self) -> Result<(), String> {
        Err("this replica waits for Vault".to_owned())
    }

    fn started(&self) -> Result<(), String> {
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct Rejections(pub(super) Mutex<Vec<&'static str>>);

impl RejectionObserver for Rejections {
    fn cause(&self, _: &std::io::Error) -> &'static str {
        "other"
    }

    fn refused(&self, cause: &'static str) {
        self.0.lock().push(cause);
    }
}

async fn start(routes: Router, options: Options) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(serve(listener, routes, options, CancellationToken::new()));
    address
}

/// The response to `request`, until the server closes the connection.
async fn ask(mut stream: impl tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin, request: &[u8]) -> String {
    let mut answer = Vec::new();
    let exchange = async {
        // The server may reject the request while it is being written.
        let _ = stream.write_all(request).await;
        let _ = stream.flush().await;
        let _ = stream.read_to_end(&mut answer).await;
    };
    timeout(TEST_TIMEOUT, exchange).await.expect("no answer");
    String::from_utf8_lossy(&answer).into_owned()
}

async fn get(address: SocketAddr, path: &str) -> String {
    let request = format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    ask(TcpStream::connect(address).await.unwrap(), request.as_bytes()).await
}

#[tokio::test]
async fn endpoints_report_their_state() {
    let address = start(health_routes(Arc::new(FixedEndpoints)), Options::default()).await;
    for (path, status) in [("/livez", "200"), ("/startupz", "200"), ("/readyz", "503"), ("/metrics", "404")] {
        let answer = get(address, path).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{path}: {answer}");
    }
    assert!(get(address, "/readyz").await.ends_with("this replica waits for Vault\n"));
}

#[tokio::test]
async fn invalid_requests_do_not_stop_the_listener() {
    let address = start(metrics_routes(Arc::new(FixedEndpoints)), Options::default()).await;
    let huge = format!("GET /metrics HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(1 << 20));
    for (request, status) in [
        (huge.as_bytes(), "431"),
        (b"GET /metrics\r\n\r\n", "400"),
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "400"),
        (b"GET /../../etc/passwd HTTP/1.1\r\nConnection: close\r\n\r\n", "404"),
        (b"GET /%2e%2e/%2e%2e/etc/passwd HTTP/1.1\r\nConnection: close\r\n\r\n", "404"),
        (b"POST /metrics HTTP/1.1\r\nConnection: close\r\nContent-Length: 0\r\n\r\n", "405"),
    ] {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let _ = stream.write_all(request).await;
        let _ = stream.shutdown().await;
        let answer = ask(stream, b"").await;

        // If the server rejects a head that is still being sent, the connection may be reset before the response is
        // read.
        let is_reset = answer.is_empty() && status == "431";
        assert!(is_reset || answer.starts_with(&format!("HTTP/1.1 {status} ")), "{status}: {answer}");
    }

    assert!(get(address, "/metrics").await.ends_with("a_metric 1\n"));
}

pub(super) fn mk_config() -> Arc<ServerConfig> {
    let made = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
    let key = PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(tls::crypto::provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)
        .unwrap();
    Arc::new(config)
}

async fn connect_tls(address: SocketAddr) -> tokio_rustls::client::TlsStream<TcpStream> {
    let config = ClientConfig::builder_with_provider(Arc::new(tls::crypto::provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate::default()))
        .with_no_client_auth();
    let stream = TcpStream::connect(address).await.unwrap();
    let handshake = TlsConnector::from(Arc::new(config)).connect("localhost".try_into().unwrap(), stream);
    timeout(TEST_TIMEOUT, handshake).await.expect("no handshake").unwrap()
}

fn server_certificate(stream: &tokio_rustls::client::TlsStream<TcpStream>) -> Vec<u8> {
    stream.get_ref().1.peer_certificates().unwrap()[0].to_vec()
}

#[tokio::test]
async fn new_tls_configuration_applies_to_new_connections() {
    let (sender, config) = watch::channel(Some(mk_config()));
    let address = start(metrics_routes(Arc::new(FixedEndpoints)), Options { tls: Some(config), observer: None }).await;
    let old = connect_tls(address).await;
    let first = server_certificate(&old);
    sender.send_replace(Some(mk_config()));

    let new = connect_tls(address).await;
    assert_ne!(first, server_certificate(&new));

    let request = b"GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    for stream in [old, new] {
        assert!(ask(stream, request).await.ends_with("a_metric 1\n"));
    }
}

// More connections than there are slots. `make bench` tests 10,000.
#[tokio::test]
async fn unfinished_handshakes_do_not_block_scrapers() {
    let (_sender, config) = watch::channel(Some(mk_config()));
    let observer = Arc::new(Rejections::default());
    let options = Options { tls: Some(config), observer: Some(observer.clone()) };
    let address = start(metrics_routes(Arc::new(FixedEndpoints)), options).await;
    let mut half_open = Vec::new();
    for _ in 0..400 {
        half_open.push(TcpStream::connect(address).await.unwrap());
    }

    let request = b"GET /metrics HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    for _ in 0..3 {
        assert!(ask(connect_tls(address).await, request).await.ends_with("a_metric 1\n"));
    }

    let refused = observer.0.lock();
    assert!(refused.iter().filter(|cause| **cause == "too_many").count() >= 200, "{refused:?}");
}

// If the kubelet cannot connect, it restarts the container.
#[tokio::test]
async fn silent_connections_do_not_block_the_kubelet() {
    let address = start(health_routes(Arc::new(FixedEndpoints)), Options::default()).await;
    let mut silent = Vec::new();
    for _ in 0..400 {
        silent.push(TcpStream::connect(address).await.unwrap());
    }

    assert!(get(address, "/livez").await.starts_with("HTTP/1.1 200"), "not even from the same address");

    // The kubelet connects from another address.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
    let stream = socket.connect(address).await.unwrap();

    for _ in 0..400 {
        silent.push(TcpStream::connect(address).await.unwrap());
    }

    let request = b"GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    assert!(ask(stream, request).await.starts_with("HTTP/1.1 200"), "the connection was dropped");
}
