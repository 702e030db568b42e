//! Resolves host names as glibc does, and therefore as the controller does: /etc/hosts first, then the name servers
//! of /etc/resolv.conf.
//!
//! The init container is linked with musl. Its resolver gives up where glibc and Go continue: at a search domain that
//! answers without an address, at a server that denies the name for IPv6, and at a `search` line of more than 255
//! bytes.

mod message;
mod settings;

use std::io::Read as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

use self::message::{Kind, Query, Reply};
use self::settings::Settings;

/// The longest part of a file that is read. With `hostNetwork` a pod gets the node's /etc/hosts, which may be long.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The longest UDP answer. The standard allows 512 bytes, but some servers send more.
const UDP_BYTES_MAX: usize = 1500;

/// How long to wait for the second address family once the first one has an address. Some servers never answer for
/// IPv6.
const OTHER_FAMILY_MAX: Duration = Duration::from_millis(500);

/// The addresses of `host`, at least one. IPv4 comes first: it reaches Vault more often.
pub(crate) async fn lookup(host: &str) -> Result<Vec<IpAddr>, LookupError> {
    if let Some(address) = settings::numeric(host) {
        return Ok(vec![address]);
    }
    let listed = settings::listed(&text("/etc/hosts"), host);
    if !listed.is_empty() {
        return Ok(listed);
    }
    let hostname = text("/proc/sys/kernel/hostname");
    Resolver::new(Settings::parse(&text("/etc/resolv.conf"), hostname.trim())).search(host).await
}

/// Reads the beginning of a file. An unreadable file counts as empty, as in glibc.
fn text(path: impl AsRef<Path>) -> String {
    let mut bytes = Vec::new();
    if let Ok(file) = std::fs::File::open(path) {
        // What was read before an error is used.
        let _ = file.take(FILE_BYTES_MAX).read_to_end(&mut bytes);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub(crate) struct LookupError {
    why: String,
    /// No name server answered, so the next search domain would fail, too.
    no_answer: bool,
}

struct Resolver {
    settings: Settings,
    /// The server that answered last. A dead server then costs its timeout once, not for each search domain.
    first: AtomicUsize,
}

impl Resolver {
    fn new(settings: Settings) -> Self {
        Self { settings, first: AtomicUsize::new(0) }
    }

    /// Tries each search domain until one gives an address.
    async fn search(&self, host: &str) -> Result<Vec<IpAddr>, LookupError> {
        let mut last = LookupError { why: "no name server knows an address for it".to_owned(), no_answer: false };
        for name in self.settings.names(host) {
            match self.both_families(&name).await {
                Ok(addresses) if !addresses.is_empty() => return Ok(addresses),
                Ok(_) => {}
                Err(error) if error.no_answer => return Err(error),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    async fn both_families(&self, name: &str) -> Result<Vec<IpAddr>, LookupError> {
        let (v4, v6) = (self.ask(name, Kind::A), self.ask(name, Kind::Aaaa));
        tokio::pin!(v4, v6);
        let late = || Ok(Vec::new());
        let (v4, v6) = tokio::select! {
            found = &mut v4 => {
                let wait = other_family_wait(&found);
                (found, timeout(wait, v6).await.unwrap_or_else(|_| late()))
            }
            found = &mut v6 => {
                let wait = other_family_wait(&found);
                (timeout(wait, v4).await.unwrap_or_else(|_| late()), found)
            }
        };
        match (v4, v6) {
            (Ok(v4), Ok(v6)) => Ok([v4, v6].concat()),
            (Ok(found), Err(_)) | (Err(_), Ok(found)) if !found.is_empty() => Ok(found),
            (Err(error), _) | (_, Err(error)) => Err(error),
        }
    }

    /// The addresses of one family; empty if the name has none.
    async fn ask(&self, name: &str, kind: Kind) -> Result<Vec<IpAddr>, LookupError> {
        // A long host name with a long search domain may exceed the limits of DNS.
        let Some(query) = Query::new(name, kind) else { return Ok(Vec::new()) };
        let servers = &self.settings.servers;
        let mut error = LookupError { why: String::new(), no_answer: true };
        for attempt in 0..self.settings.attempts {
            let first = self.first.load(Ordering::Relaxed);
            for turn in 0..servers.len() {
                let index = (first + turn) % servers.len();
                let server = servers[index];
                let wait = self.settings.timeout * (1 << attempt);
                let why = match timeout(wait, self.exchange(server, &query)).await {
                    Ok(Ok(Reply::Addresses(found))) => {
                        self.first.store(index, Ordering::Relaxed);
                        return Ok(found);
                    }
                    Ok(Ok(Reply::Truncated | Reply::Failed)) => {
                        error.no_answer = false;
                        "has no answer".to_owned()
                    }
                    Ok(Err(error)) => format!("cannot be asked: {error}"),
                    Err(_) => "does not answer".to_owned(),
                };
                error.why = format!("name server {} {why}", server.ip());
            }
        }
        Err(error)
    }

    /// Each question uses its own socket: some networks lose the second of two questions from the same port.
    async fn exchange(&self, server: SocketAddr, query: &Query) -> std::io::Result<Reply> {
        if !self.settings.tcp_only {
            let any: IpAddr =
                if server.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
            let socket = UdpSocket::bind((any, 0)).await?;
            socket.connect(server).await?;
            socket.send(query.bytes()).await?;
            let mut answer = [0; UDP_BYTES_MAX];
            loop {
                let length = socket.recv(&mut answer).await?;
                match query.read(&answer[..length]) {
                    // An answer to an earlier question, or a forged one.
                    None => {}
                    Some(Reply::Truncated) => break,
                    Some(reply) => return Ok(reply),
                }
            }
        }
        let mut stream = TcpStream::connect(server).await?;
        let length = u16::try_from(query.bytes().len()).unwrap_or_default();
        stream.write_all(&[&length.to_be_bytes()[..], query.bytes()].concat()).await?;
        let mut answer = vec![0; usize::from(stream.read_u16().await?)];
        stream.read_exact(&mut answer).await?;
        Ok(query.read(&answer).unwrap_or(Reply::Failed))
    }
}

fn other_family_wait(found: &Result<Vec<IpAddr>, LookupError>) -> Duration {
    if found.as_ref().is_ok_and(|found| !found.is_empty()) { OTHER_FAMILY_MAX } else { Duration::MAX }
}

#[cfg(test)]
mod tests;
