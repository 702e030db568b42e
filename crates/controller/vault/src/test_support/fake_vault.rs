//! A scripted Vault for tests. It can break connections, and records the requests.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::ServerConfig;
use secrecy::SecretString;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use crate::error::FatalError;
use crate::handle::Handle;
use crate::options::{Login, Options, Tls};
use crate::service::Service;
use crate::session::{Meter, State};
use delivery::ports::{SecretIdRequest, SecretIssuer};
use domain::binding::Terms;
use domain::ids::{PodRef, RoleName};
use wire::proxies::Proxies;

#[derive(Clone, Debug)]
pub(crate) struct ReceivedRequest {
    /// Connections are numbered from 0.
    pub(crate) connection: usize,
    pub(crate) path: String,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: String,
}

impl ReceivedRequest {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn token(&self) -> Option<&str> {
        self.header("x-vault-token")
    }
}

#[derive(Clone)]
pub(crate) enum Reply {
    Body(u16, String),
    WithHeaders(u16, Vec<(&'static str, String)>, String),
    Hangs,
    Resets,
    /// Half of the announced body.
    Truncated,
    /// A body that never ends.
    Endless,
    Garbage,
}

impl Reply {
    pub(crate) fn new(status: u16, body: &str) -> Self {
        Self::Body(status, body.to_owned())
    }
}

pub(crate) struct FakeVault {
    pub(crate) url: String,
    seen: Arc<Mutex<Vec<ReceivedRequest>>>,
}

impl FakeVault {
    pub(crate) async fn start(script: impl Fn(&ReceivedRequest) -> Reply + Send + Sync + 'static) -> Self {
        Self::serve(None, script).await
    }

    pub(crate) async fn serve(
        tls: Option<Arc<ServerConfig>>,
        script: impl Fn(&ReceivedRequest) -> Reply + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://{}", listener.local_addr().unwrap());
        let seen = Arc::new(Mutex::new(Vec::new()));

        let script = Arc::new(script);
        let acceptor = tls.map(TlsAcceptor::from);
        let all = Arc::clone(&seen);
        tokio::spawn(async move {
            for connection in 0.. {
                let Ok((stream, _)) = listener.accept().await else { return };
                let (script, seen, acceptor) = (Arc::clone(&script), Arc::clone(&all), acceptor.clone());
                tokio::spawn(async move {
                    match acceptor {
                        Some(acceptor) => {
                            if let Ok(stream) = acceptor.accept(stream).await {
                                serve_connection(stream, connection, &*script, &seen).await;
                            }
                        }
                        None => serve_connection(stream, connection, &*script, &seen).await,
                    }
                });
            }
        });

        Self { url, seen }
    }

    pub(crate) fn seen(&self) -> Vec<ReceivedRequest> {
        self.seen.lock().clone()
    }

    /// The requested paths, in order.
    pub(crate) fn paths(&self) -> Vec<String> {
        self.seen().into_iter().map(|seen| seen.path).collect()
    }

    pub(crate) fn count(&self, path: &str) -> usize {
        self.paths().iter().filter(|seen| *seen == path).count()
    }
}

async fn serve_connection(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    connection: usize,
    script: &(impl Fn(&ReceivedRequest) -> Reply + Sync),
    seen: &Mutex<Vec<ReceivedRequest>>,
) {
    let mut stream = BufReader::new(stream);
    while let Some(request) = read_request(&mut stream, connection).await {
        seen.lock().push(request.clone());
        let (status, headers, body) = match script(&request) {
            Reply::Body(status, body) => (status, Vec::new(), body),
            Reply::WithHeaders(status, headers, body) => (status, headers, body),
            Reply::Hangs => return std::future::pending().await,
            Reply::Resets => return,
            Reply::Garbage => return drop(stream.write_all(b"220 mail.example.com ESMTP\r\n").await),
            Reply::Truncated => {
                let head = b"HTTP/1.1 200 OK\r\ncontent-length: 1000\r\n\r\n{\"data\":{\"id\":\"";
                return drop(stream.write_all(head).await);
            }
            Reply::Endless => {
                let head = b"HTTP/1.1 200 OK\r\ncontent-length: 1073741824\r\n\r\n";
                let mut alive = stream.write_all(head).await.is_ok();
                while alive {
                    alive = stream.write_all(&[b' '; 65536]).await.is_ok();
                }
                return;
            }
        };

        let mut head = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n", body.len());
        for (name, value) in headers {
            write!(head, "{name}: {value}\r\n").unwrap();
        }

        let response = format!("{head}\r\n{body}");
        if stream.write_all(response.as_bytes()).await.is_err() {
            return;
        }
    }
}

async fn read_request(stream: &mut BufReader<impl AsyncRead + Unpin>, connection: usize) -> Option<ReceivedRequest> {
    let mut lines = Vec::new();
    loop {
        let mut line = String::new();
        if stream.read_line(&mut line).await.ok()? == 0 {
            return None;
        }

        match line.trim_end() {
            "" => break,
            line => lines.push(line.to_owned()),
        }
    }

    let mut first = lines.first()?.split(' ');
    let path = first.nth(1)?.to_owned();

    let headers: Vec<(String, String)> = lines[1..]
        .iter()
        .filter_map(|line| line.split_once(": "))
        .map(|(name, value)| (name.to_ascii_lowercase(), value.to_owned()))
        .collect();
    let length = headers.iter().find(|(name, _)| name == "content-length").map_or(0, |(_, v)| v.parse().unwrap());
    let mut body = vec![0; length];
    stream.read_exact(&mut body).await.ok()?;
    Some(ReceivedRequest { connection, path, headers, body: String::from_utf8(body).ok()? })
}

/// Records the calls.
#[derive(Default)]
pub(crate) struct RecordedMetrics {
    pub(crate) renewals: Mutex<Vec<bool>>,
    /// With the longest TTL so far.
    pub(crate) ttls: Mutex<Vec<Option<(u64, u64)>>>,
    pub(crate) states: Mutex<Vec<State>>,
    pub(crate) certificates: Mutex<Vec<bool>>,
    pub(crate) ca_changes: Mutex<usize>,
    pub(crate) reloads: Mutex<Vec<bool>>,
}

impl Meter for RecordedMetrics {
    fn renewal(&self, failed: bool) {
        self.renewals.lock().push(failed);
    }

    fn token_granted(&self, ttl_seconds: u64, longest_seconds: u64) {
        self.ttls.lock().push(Some((ttl_seconds, longest_seconds)));
    }

    fn token_gone(&self) {
        self.ttls.lock().push(None);
    }

    fn vault_state(&self, state: &State) {
        self.states.lock().push(state.clone());
    }

    fn certificate(&self, failed: bool) {
        self.certificates.lock().push(failed);
    }

    fn ca_changed(&self) {
        *self.ca_changes.lock() += 1;
    }

    fn reloaded(&self, failed: bool) {
        self.reloads.lock().push(failed);
    }

    fn tls_loaded(&self, _: Option<&str>, _: Option<&str>) {}
}

pub(crate) const CANARY: &str = "hvs.canary-of-the-tests";

pub(crate) fn mk_options(address: &str) -> Options {
    Options {
        address: address.to_owned(),
        namespace: None,
        approle_mount: "approle".to_owned(),
        wrapping_ttl: "60".to_owned(),
        pod_metadata: false,
        login: Login::Token { token: SecretString::from(CANARY), skip_token_role: true },
        tls: Tls::default(),
    }
}

/// The lookup of a valid token.
pub(crate) fn lookup(ttl: u64, renewable: bool) -> Reply {
    let body = serde_json::json!({"data": {
        "id": CANARY, "policies": ["default", "kubernetes-vault"], "renewable": renewable, "creation_ttl": 3600,
        "ttl": ttl, "explicit_max_ttl": 0, "role": "kubernetes-vault",
    }});
    Reply::Body(200, body.to_string())
}

/// The response to a login or a renewal.
pub(crate) fn granted(token: &str, ttl: u64) -> Reply {
    let auth = serde_json::json!({"client_token": token, "lease_duration": ttl, "renewable": true});
    Reply::Body(200, serde_json::json!({ "auth": auth }).to_string())
}

/// An error response of Vault.
pub(crate) fn errors(status: u16, text: &str) -> Reply {
    Reply::Body(status, serde_json::json!({ "errors": [text] }).to_string())
}

/// A service that runs against a [`FakeVault`].
pub(crate) struct Rig {
    pub(crate) fake: FakeVault,
    pub(crate) handle: Handle,
    pub(crate) metrics: Arc<RecordedMetrics>,
    pub(crate) cancel: CancellationToken,
    pub(crate) run: JoinHandle<Result<(), FatalError>>,
}

impl Rig {
    /// Starts a service. For requests that `script` does not answer, Vault accepts a static token.
    pub(crate) async fn start(script: impl Fn(&ReceivedRequest) -> Option<Reply> + Send + Sync + 'static) -> Self {
        Self::with(mk_options, script).await
    }

    pub(crate) async fn with(
        options: impl FnOnce(&str) -> Options,
        script: impl Fn(&ReceivedRequest) -> Option<Reply> + Send + Sync + 'static,
    ) -> Self {
        let fake = FakeVault::start(move |seen| {
            script(seen).unwrap_or_else(|| match seen.path.as_str() {
                "/v1/auth/token/lookup-self" => lookup(3600, true),
                "/v1/auth/token/renew-self" => granted(CANARY, 3600),
                "/v1/auth/token/revoke-self" => Reply::new(204, ""),
                path => errors(404, &format!("no handler for route {path:?}.")),
            })
        })
        .await;

        let metrics = Arc::new(RecordedMetrics::default());
        let meter: Arc<dyn Meter> = Arc::clone(&metrics) as _;
        let (service, handle) = Service::with_proxies(options(&fake.url), meter, Proxies::default()).unwrap();
        let cancel = CancellationToken::new();
        let run = tokio::spawn(service.run(cancel.clone()));
        Self { fake, handle, metrics, cancel, run }
    }

    pub(crate) async fn usable(self) -> Self {
        tokio::time::timeout(WAIT_LIMIT, self.handle.usable()).await.unwrap();
        self
    }

    pub(crate) async fn until(&self, condition: impl Fn(&Self) -> bool) {
        let waiting = async {
            while !condition(self) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(WAIT_LIMIT, waiting).await.expect("the condition never became true");
    }

    pub(crate) async fn fatal(self) -> FatalError {
        tokio::time::timeout(WAIT_LIMIT, self.run).await.unwrap().unwrap().unwrap_err()
    }
}

/// Enough for a busy machine.
const WAIT_LIMIT: Duration = Duration::from_secs(30);

pub(crate) fn mk_request(role: &str) -> SecretIdRequest {
    SecretIdRequest {
        terms: Terms::default(),
        role: RoleName::parse(role).unwrap(),
        pod: PodRef { namespace: "shop".into(), name: "web-0".into(), uid: "uid-1".into() },
        service_account: "web".into(),
        node: "node-1".into(),
        attempt: "attempt-1".into(),
    }
}
