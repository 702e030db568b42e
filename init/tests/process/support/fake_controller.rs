//! The controller's side of a call or a report, at `kv.system.svc`.

use std::sync::Arc;

use rustls::ServerConfig;
use rustls::sign::SingleCertAndKey;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::identity::{AUDIENCE, Ca, URI, token, volume};

pub(crate) struct FakeController {
    listener: TcpListener,
    acceptor: TlsAcceptor,
    /// The volume of a pod that trusts this controller.
    pub(crate) identity: TempDir,
}

impl FakeController {
    pub(crate) async fn start() -> Self {
        std::fs::write("/etc/hosts", "127.0.0.3 kv.system.svc\n").unwrap();

        let ca = Ca::new();
        let builder = ServerConfig::builder_with_provider(crate::support::harness::tls_provider().into())
            .with_safe_default_protocol_versions();
        let certificate = Arc::new(SingleCertAndKey::from(ca.issue(Some(URI))));
        let config = builder.unwrap().with_no_client_auth().with_cert_resolver(certificate);
        let listener = TcpListener::bind("127.0.0.3:45680").await.unwrap();
        Self { listener, acceptor: Arc::new(config).into(), identity: volume(&ca) }
    }

    /// Waits for a call, and answers it with `head`.
    pub(crate) async fn answer(&self, head: &str) -> TlsStream<TcpStream> {
        loop {
            let (target, mut stream) = self.request().await;
            // A pod that needs a call may report that, too.
            if target == "/v1/call" {
                stream.write_all(format!("HTTP/1.1 {head}\r\n\r\n").as_bytes()).await.unwrap();
                return stream;
            }
        }
    }

    /// Waits for a report, and answers it with `head`. Returns its query.
    pub(crate) async fn report(&self, head: &str) -> String {
        let (target, mut stream) = self.request().await;
        stream.write_all(format!("HTTP/1.1 {head}\r\n\r\n").as_bytes()).await.unwrap();
        stream.shutdown().await.unwrap();
        target.strip_prefix("/v1/report?").unwrap().to_owned()
    }

    /// The target of the next POST, which must have the pod's token for the controller.
    async fn request(&self) -> (String, TlsStream<TcpStream>) {
        let mut stream = self.acceptor.accept(self.listener.accept().await.unwrap().0).await.unwrap();
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            request.push(stream.read_u8().await.unwrap().into());
        }

        assert!(request.contains(&token(AUDIENCE)));
        (request.strip_prefix("POST ").unwrap().split(' ').next().unwrap().to_owned(), stream)
    }

    /// Waits for a call, pushes `body` for the pod, and returns the status of the pod's answer.
    pub(crate) async fn push(&self, body: &str) -> u16 {
        let mut stream = self.answer("101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: kv-push/1").await;
        let body = body.replacen('{', r#"{"podUID":"uid-1","#, 1);
        let push = format!("POST / HTTP/1.1\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(push.as_bytes()).await.unwrap();

        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer.split(' ').nth(1).unwrap().parse().unwrap()
    }
}
