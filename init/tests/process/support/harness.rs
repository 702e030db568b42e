//! Runs the init container, sends pushes to it, and collects its output.

use std::future::Future;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use crypto::AnyCertificate;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, Request};
use hyper_util::rt::TokioIo;
use references::summary::{Summary, certificate_expiry_in};
use rustix::process::{Pid, Signal, kill_process};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, SupportedProtocolVersion};
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader, Lines};
use tokio::net::TcpStream;
use tokio::process::{Child, ChildStderr, Command};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub(crate) const ROLE_ID: &str = "CANARY-role-id";
pub(crate) const WRAPPING_TOKEN: &str = "hvs.CANARY-wrapping-token";
pub(crate) const SECRET_ID: &str = "CANARY-secret-id";
pub(crate) const CLIENT_TOKEN: &str = "hvs.CANARY-client-token";

/// An address that is not a loopback one, because proxies do not apply to those. It exists only in this namespace.
pub(crate) const OTHER_ADDRESS: &str = "10.9.9.9";

/// Longer than any case: a push takes up to 20 s, and the machine may be slow.
pub(crate) const CASE_TIMEOUT: Duration = Duration::from_secs(60);

const INSIDE: &str = "KUBERNETES_VAULT_TEST_INSIDE";

/// Replaces `/dev`, because creating the termination log in the real one needs root. Replaces `/etc` and hides nscd, so
/// that names resolve as in the image, and a test can write `/etc/hosts` and `/etc/resolv.conf`.
const SCRIPT: &str = r#"set -e
mkdir "$2/dev" "$2/etc"
touch "$2/dev/null" "$2/dev/termination-log"
if [ -e /etc/ld.so.cache ]; then cp /etc/ld.so.cache "$2/etc"; fi
if [ -d /var/run/nscd ]; then mount -t tmpfs tmpfs /var/run/nscd; fi
mount --bind /dev/null "$2/dev/null"
mount --rbind "$2/dev" /dev
mount --bind "$2/etc" /etc
ip link set lo up
ip addr add 10.9.9.9/32 dev lo
exec "$0" --exact "$1" --ignored --nocapture
"#;

/// The programs that a minimal system may lack, with their packages in Debian and Ubuntu.
const PROGRAMS: [(&str, &str); 3] = [("unshare", "util-linux"), ("mount", "mount"), ("ip", "iproute2")];

/// A test in its own namespaces: `sandboxed_test!(name, async { ... });`
macro_rules! sandboxed_test {
    ($(#[$meta:meta])* $name:ident, $body:expr) => {
        $(#[$meta])*
        #[test]
        #[ignore = "needs user namespaces: make test runs it"]
        fn $name() {
            $crate::support::harness::sandbox(concat!(module_path!(), "::", stringify!($name)), $body);
        }
    };
}
pub(crate) use sandboxed_test;

/// Starts this test binary again in new namespaces, and runs `body` there.
pub(crate) fn sandbox(test: &str, body: impl Future<Output = ()>) {
    if std::env::var_os(INSIDE).is_some() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        return runtime.block_on(async { timeout(CASE_TIMEOUT, body).await.expect("the case hangs") });
    }

    let (_, name) = test.split_once("::").unwrap();
    // `ip` may be in a directory that only root has in its PATH.
    let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
    for (program, package) in PROGRAMS {
        let found = std::env::split_paths(&path).any(|directory| directory.join(program).is_file());
        assert!(found, "this test needs `{program}`: install the package {package}");
    }

    let mounts = tempfile::tempdir().unwrap();
    let output = std::process::Command::new("unshare")
        .args(["--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child"])
        .args(["sh", "-c", SCRIPT])
        .arg(std::env::current_exe().unwrap())
        .arg(name)
        .arg(mounts.path())
        .env("PATH", path)
        .env(INSIDE, "1")
        .output()
        .unwrap();

    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(
        output.status.success() || !out.is_empty(),
        "this test needs user namespaces ({}): allow them, on Ubuntu with \
         `sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0`",
        err.lines().next().unwrap_or_default()
    );
    assert!(output.status.success() && out.contains("1 passed"), "{out}\n{err}");
}

/// The volume after the login of an init container of any version.
pub(crate) fn files_with_token(token: &str, vault_addr: &str, lease: u32, renewable: bool) -> TempDir {
    let files = tempfile::tempdir().unwrap();
    let content = format!(
        r#"{{"clientToken":"{token}","accessor":"a","leaseDuration":{lease},"renewable":{renewable},"vaultAddr":"{vault_addr}"}}"#
    );
    std::fs::write(files.path().join("vault-token"), content).unwrap();
    make_first_renewal_due(&files, lease);
    files
}

/// Moves the time of the login back, so that `keep` renews the token at its start.
pub(crate) fn make_first_renewal_due(files: &TempDir, lease: u32) {
    let file = std::fs::File::open(files.path().join("vault-token")).unwrap();
    let age = (Duration::from_secs(lease.into()) / 6).min(Duration::from_secs(180));
    file.set_modified(file.metadata().unwrap().modified().unwrap() - age).unwrap();
}

pub(crate) struct Init {
    child: Child,
    log: Lines<BufReader<ChildStderr>>,
    seen: String,
    directory: TempDir,
}

pub(crate) struct End {
    pub(crate) code: Option<i32>,
    pub(crate) log: String,
    pub(crate) out: String,
    pub(crate) message: String,
    /// These two end the termination message, and `message` has the lines before them.
    pub(crate) summary: Option<Summary>,
    pub(crate) certificate_expiry: Option<i64>,
    pub(crate) directory: TempDir,
}

impl Init {
    /// Starts it with these variables, VAULT_ROLE_ID and CREDENTIALS_PATH. An empty value unsets one of those.
    pub(crate) fn start(env: &[(&str, &str)]) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), env, &[])
    }

    pub(crate) fn start_in(directory: TempDir, env: &[(&str, &str)], args: &[&str]) -> Self {
        let _ = std::fs::write("/dev/termination-log", "");
        let program =
            std::env::var_os("KV_INIT_BIN").unwrap_or_else(|| env!("CARGO_BIN_EXE_kubernetes-vault-init").into());
        let mut child = Command::new(program)
            .args(args)
            .env_clear()
            .env("VAULT_ROLE_ID", ROLE_ID)
            .env("CREDENTIALS_PATH", directory.path())
            .envs(env.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let log = BufReader::new(child.stderr.take().unwrap()).lines();
        Self { child, log, seen: String::new(), directory }
    }

    pub(crate) async fn listening(env: &[(&str, &str)]) -> Self {
        let mut init = Self::start(env);
        init.wait_for_log("Listening on port").await;
        init
    }

    /// Returns the next line that contains `text`.
    pub(crate) async fn wait_for_log(&mut self, text: &str) -> String {
        loop {
            let line = self.log.next_line().await.unwrap();
            let line = line.unwrap_or_else(|| panic!("no {text:?} in the log:\n{}", self.seen));
            self.seen.push_str(&line);
            self.seen.push('\n');

            if line.contains(text) {
                return line;
            }
        }
    }

    /// Returns the first summary that is wanted. The standard output is incomplete afterwards.
    pub(crate) async fn wait_for_summary(&mut self, is_wanted: impl Fn(&Summary) -> bool) -> Summary {
        let mut lines = BufReader::new(self.child.stdout.as_mut().unwrap()).lines();

        loop {
            let line = lines.next_line().await.unwrap().unwrap();
            let summary = Summary::last_in(&line).unwrap().unwrap();
            if is_wanted(&summary) {
                return summary;
            }
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Runs a probe or a hook in this container.
    pub(crate) async fn exec(&self, args: &[&str]) -> End {
        let env = [("CREDENTIALS_PATH", self.directory.path().to_str().unwrap())];
        Self::start_in(tempfile::tempdir().unwrap(), &env, args).end().await
    }

    pub(crate) async fn kill(mut self) -> End {
        self.child.start_kill().unwrap();
        self.end().await
    }

    /// Sends SIGTERM and waits for the exit.
    pub(crate) async fn stop(self) -> End {
        let pid = Pid::from_raw(self.child.id().unwrap().cast_signed()).unwrap();
        kill_process(pid, Signal::TERM).unwrap();
        self.end().await
    }

    /// Waits for its exit, and fails if its output contains a secret.
    pub(crate) async fn end(mut self) -> End {
        while let Some(line) = self.log.next_line().await.unwrap() {
            self.seen.push_str(&line);
            self.seen.push('\n');
        }

        let mut out = String::new();
        self.child.stdout.take().unwrap().read_to_string(&mut out).await.unwrap();

        let code = self.child.wait().await.unwrap().code();
        let message = std::fs::read_to_string("/dev/termination-log").unwrap();
        for output in [&self.seen, &out, &message] {
            assert!(!output.contains("CANARY"), "a secret got out:\n{output}");
        }

        let summary = Summary::last_in(&message).and_then(Result::ok);
        let certificate_expiry = certificate_expiry_in(&message);
        let message = message.split("secrets={").next().unwrap().trim_end_matches('\n').to_owned();
        End { code, log: self.seen, out, message, summary, certificate_expiry, directory: self.directory }
    }
}

impl End {
    pub(crate) fn file(&self, name: &str) -> String {
        std::fs::read_to_string(self.directory.path().join(name))
            .unwrap_or_else(|e| panic!("{name}: {e}\n{}", self.log))
    }

    pub(crate) fn files(&self) -> Vec<String> {
        names(self.directory.path())
    }

    /// The last log line, or an empty string.
    pub(crate) fn last_line(&self) -> &str {
        self.log.lines().last().unwrap_or_default()
    }
}

pub(crate) fn names(path: &Path) -> Vec<String> {
    let mut names: Vec<_> =
        std::fs::read_dir(path).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// A push as the controller sends it, with `more` appended, for example `,"attempt":"a"`.
pub(crate) fn push_body(vault_addr: &str, more: &str) -> String {
    let now = jiff::Timestamp::now();
    format!(
        r#"{{"token":"{WRAPPING_TOKEN}","creationTime":"{now}","ttl":60,"vaultAddr":"{vault_addr}","vaultCAs":null{more}}}"#
    )
}

/// The same with a CA bundle.
pub(crate) fn push_body_with_ca(vault_addr: &str, pem: &str) -> String {
    push_body(vault_addr, "").replace("null", &format!("\"{}\"", wire::base64_encode(pem.as_bytes())))
}

#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) status: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: String,
}

pub(crate) async fn post(body: impl Into<Bytes>) -> Reply {
    request(Method::POST, "/", &[], body).await
}

pub(crate) async fn request(
    method: Method,
    path: &str,
    headers: &[(&'static str, &str)],
    body: impl Into<Bytes>,
) -> Reply {
    let stream = connect("127.0.0.1:50000", rustls::DEFAULT_VERSIONS).await;
    send(stream, method, path, headers, body).await
}

pub(crate) async fn send(
    stream: TlsStream<TcpStream>,
    method: Method,
    path: &str,
    headers: &[(&'static str, &str)],
    body: impl Into<Bytes>,
) -> Reply {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.unwrap();
    tokio::spawn(connection);

    let mut request = Request::new(Full::new(body.into()));
    *request.method_mut() = method;
    *request.uri_mut() = path.parse().unwrap();
    request.headers_mut().insert("host", HeaderValue::from_static("pod:50000"));

    for (name, value) in headers {
        request.headers_mut().insert(HeaderName::from_static(name), HeaderValue::from_str(value).unwrap());
    }

    let response = sender.send_request(request).await.unwrap();
    let (head, body) = response.into_parts();
    let body = body.collect().await.unwrap().to_bytes().to_vec();
    Reply { status: head.status.as_u16(), headers: head.headers, body: String::from_utf8(body).unwrap() }
}

/// A TLS connection to the init container, without verification.
pub(crate) async fn connect(address: &str, versions: &[&'static SupportedProtocolVersion]) -> TlsStream<TcpStream> {
    let address: SocketAddr = address.parse().unwrap();
    let provider = Arc::new(tls_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .unwrap()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(AnyCertificate::default()))
        .with_no_client_auth();
    let stream = TcpStream::connect(address).await.unwrap();
    TlsConnector::from(Arc::new(config)).connect(ServerName::from(address.ip()), stream).await.unwrap()
}

pub(crate) fn tls_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::aws_lc_rs::default_provider()
}
