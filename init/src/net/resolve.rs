//! Resolves host names with glibc's `getaddrinfo`, as the controller does.
//!
//! That call blocks and cannot be cancelled, but must never delay a deadline or the exit. It therefore runs on a
//! detached thread: tokio's runtime would wait for a `spawn_blocking` thread when it is dropped.

use std::io;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

/// The most lookups at a time, one for each name. A pod needs three names (Vault, a proxy and the controller), but
/// each push may bring another one.
const LOOKUPS_MAX: usize = 8;

/// How long addresses that came after their deadline are kept for the next try. Otherwise a lookup that is slower than
/// the deadline would never succeed. Longer than the minute between two retries of `keep`.
const LATE_ANSWER_AGE_MAX: Duration = Duration::from_secs(120);

/// glibc ignores further `nameserver` lines.
const NAME_SERVERS_MAX: usize = 3;

static RESOLVER: Resolver = Resolver::new(getaddrinfo);

/// The addresses of `host`. IPv4 comes first: it reaches Vault more often.
pub(crate) async fn lookup(host: &str, deadline: Instant) -> Result<Vec<IpAddr>, LookupError> {
    RESOLVER.lookup(host, deadline).await
}

#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum LookupError {
    #[error("no such name in /etc/hosts or DNS")]
    NoSuchName,
    #[error("the name has no address")]
    NoAddress,
    /// glibc does not tell which server failed, or whether it was silent or answered with an error.
    #[error("no answer, or a server failure, from {servers}")]
    NoAnswer { servers: String },
    #[error("no answer in time from {servers}")]
    Timeout { servers: String },
    #[error("{LOOKUPS_MAX} other lookups still wait for {servers}")]
    Busy { servers: String },
    #[error("cannot start a thread for the lookup: {0}")]
    Thread(#[source] Arc<io::Error>),
    #[error("getaddrinfo failed: {0}")]
    Other(#[source] Arc<io::Error>),
}

impl LookupError {
    /// `None` if the name itself is the likely cause: only the caller knows where it is configured.
    pub(crate) fn remedy(&self) -> Option<&'static str> {
        match self {
            Self::NoSuchName | Self::NoAddress | Self::Other(_) => None,
            Self::NoAnswer { .. } | Self::Timeout { .. } | Self::Busy { .. } => Some(
                "Let this pod reach its name servers on port 53 (NetworkPolicy, firewall), and check that they can \
                 resolve that name.",
            ),
            Self::Thread(_) => Some("Raise this pod's limit of processes or memory."),
        }
    }
}

type Addresses = Result<Vec<IpAddr>, LookupError>;

/// The answer and its time, once the thread has finished.
type Progress = watch::Receiver<Option<(Addresses, Instant)>>;

struct Resolver {
    resolve: fn(&str) -> Addresses,
    /// By name, the lookups whose answer no caller has received yet.
    lookups: Mutex<Vec<(String, Progress)>>,
}

impl Resolver {
    const fn new(resolve: fn(&str) -> Addresses) -> Self {
        Self { resolve, lookups: Mutex::new(Vec::new()) }
    }

    async fn lookup(&self, host: &str, deadline: Instant) -> Addresses {
        if let Ok(address) = host.parse() {
            return Ok(vec![address]);
        }

        let mut progress = self.join_or_start(host, Instant::now())?;
        if timeout_at(deadline, progress.wait_for(Option::is_some)).await.is_err() {
            return Err(LookupError::Timeout { servers: name_servers() });
        }

        self.lookups().retain(|(_, other)| !other.same_channel(&progress));
        let finished = progress.borrow().clone();
        let panicked = || Err(LookupError::Other(io::Error::other("the lookup panicked").into()));
        finished.map_or_else(panicked, |(answer, _)| answer)
    }

    fn join_or_start(&self, host: &str, now: Instant) -> Result<Progress, LookupError> {
        let mut lookups = self.lookups();
        lookups.retain(|(_, progress)| {
            progress.borrow().as_ref().is_none_or(|(answer, at)| answer.is_ok() && now < *at + LATE_ANSWER_AGE_MAX)
        });

        if let Some((_, progress)) = lookups.iter().find(|(name, _)| name == host) {
            return Ok(progress.clone());
        }
        if lookups.len() >= LOOKUPS_MAX {
            let finished = lookups.iter().position(|(_, progress)| progress.borrow().is_some());
            lookups.remove(finished.ok_or_else(|| LookupError::Busy { servers: name_servers() })?);
        }

        let (sender, progress) = watch::channel(None);
        let resolve = self.resolve;
        let name = host.to_owned();
        std::thread::Builder::new()
            .spawn(move || sender.send_replace(Some((resolve(&name), Instant::now()))))
            .map_err(|e| LookupError::Thread(e.into()))?;
        lookups.push((host.to_owned(), progress.clone()));
        Ok(progress)
    }

    fn lookups(&self) -> MutexGuard<'_, Vec<(String, Progress)>> {
        self.lookups.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn getaddrinfo(host: &str) -> Addresses {
    let mut addresses: Vec<_> = (host, 0).to_socket_addrs().map_err(classify)?.map(|found| found.ip()).collect();
    addresses.sort_by_key(IpAddr::is_ipv6);
    Ok(addresses)
}

/// The standard library hides glibc's error code. Its message is always in English, because no locale is set.
fn classify(error: io::Error) -> LookupError {
    match error.to_string().rsplit(": ").next() {
        Some("Name or service not known") => LookupError::NoSuchName,
        Some("No address associated with hostname") => LookupError::NoAddress,
        Some("Temporary failure in name resolution") => LookupError::NoAnswer { servers: name_servers() },
        _ => LookupError::Other(error.into()),
    }
}

/// The servers that glibc asks, for an error message.
fn name_servers() -> String {
    let text = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let servers = text.lines().filter_map(|line| line.strip_prefix("nameserver")?.split_whitespace().next());
    match servers.take(NAME_SERVERS_MAX).collect::<Vec<_>>().as_slice() {
        [] => "name server 127.0.0.1 (/etc/resolv.conf names none)".to_owned(),
        [server] => format!("name server {server}"),
        servers => format!("name servers {}", servers.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU8, Ordering};

    use super::*;

    fn blocks(_: &str) -> Addresses {
        loop {
            std::thread::park();
        }
    }

    fn later() -> Instant {
        Instant::now() + Duration::from_secs(60)
    }

    /// Runs a lookup to its end, as if its caller had given up.
    async fn abandon(resolver: &Resolver, host: &str, now: Instant) {
        resolver.join_or_start(host, now).unwrap().wait_for(Option::is_some).await.unwrap();
    }

    #[tokio::test]
    async fn blocked_threads_are_limited() {
        let resolver = Resolver::new(blocks);
        for name in (0..LOOKUPS_MAX).chain(0..LOOKUPS_MAX) {
            let answer = resolver.lookup(&format!("vault-{name}"), Instant::now()).await;
            assert!(matches!(answer, Err(LookupError::Timeout { .. })), "{answer:?}");
        }

        assert!(matches!(resolver.lookup("other", later()).await, Err(LookupError::Busy { .. })));
        for address in ["10.1.2.3", "fd00::1"] {
            assert!(resolver.lookup(address, later()).await.is_ok(), "an address needs no thread");
        }
    }

    #[tokio::test]
    async fn late_answer_is_used_once_while_it_is_fresh() {
        static CALLS: AtomicU8 = AtomicU8::new(0);

        let resolver = Resolver::new(|_| Ok(vec![[10, 0, 0, CALLS.fetch_add(1, Ordering::Relaxed)].into()]));
        let found = async || resolver.lookup("vault", later()).await.unwrap()[0].to_string();
        abandon(&resolver, "vault", Instant::now()).await;
        assert_eq!([found().await, found().await], ["10.0.0.0", "10.0.0.1"]);

        abandon(&resolver, "vault", Instant::now()).await;
        abandon(&resolver, "vault", Instant::now() + LATE_ANSWER_AGE_MAX).await;
        assert_eq!(found().await, "10.0.0.3");
    }

    #[tokio::test]
    async fn late_error_is_not_used() {
        static CALLS: AtomicU8 = AtomicU8::new(0);

        let resolver = Resolver::new(|_| match CALLS.fetch_add(1, Ordering::Relaxed) {
            0 => Err(LookupError::NoSuchName),
            _ => Ok(Vec::new()),
        });
        abandon(&resolver, "vault", Instant::now()).await;
        assert!(resolver.lookup("vault", later()).await.is_ok());
    }

    #[tokio::test]
    async fn late_answers_make_room_for_new_lookups() {
        let resolver = Resolver::new(|_| Ok(Vec::new()));
        for name in 0..=LOOKUPS_MAX {
            abandon(&resolver, &format!("vault-{name}"), Instant::now()).await;
        }
        assert_eq!(resolver.lookups().len(), LOOKUPS_MAX);
    }
}
