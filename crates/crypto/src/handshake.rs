//! Tells whether a connection has got as far as its TLS hello, and which key exchange it has agreed on.
//!
//! reqwest tells neither. But rustls asks its session store for a group when it writes a hello, and gives it the agreed
//! group at the end of a handshake of TLS 1.3. The store passes both on to the task that connects.

use rustls::NamedGroup;
use rustls::client::{ClientSessionMemoryCache, ClientSessionStore, Tls12ClientSessionValue, Tls13ClientSessionValue};
use rustls::pki_types::ServerName;
use tokio::sync::watch;

/// The default of rustls.
const SESSIONS_MAX: usize = 256;

tokio::task_local! {
    static CURRENT: Handshake;
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Progress {
    #[default]
    NoHello,
    HelloSent,
    Agreed(NamedGroup),
}

/// The last handshake of a request. A proxy with https:// has one before it.
#[derive(Clone, Default)]
pub struct Handshake(watch::Sender<Progress>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyExchange {
    Tls13(NamedGroup),
    /// rustls does not name the curve.
    Tls12,
}

impl Handshake {
    /// Runs a future that may connect with [`ClientConfigs`](crate::ClientConfigs).
    pub fn record<F: Future>(&self, future: F) -> impl Future<Output = F::Output> + use<F> {
        CURRENT.scope(self.clone(), future)
    }

    /// If not, a failure has nothing to do with the hello. Or the request has used an open connection.
    pub fn has_sent_hello(&self) -> bool {
        *self.0.borrow() != Progress::NoHello
    }

    /// With TLS 1.2 this stays false.
    pub fn has_finished(&self) -> bool {
        matches!(*self.0.borrow(), Progress::Agreed(_))
    }

    /// Returns when the request of this task has sent a hello, which may be never.
    pub async fn wait_for_hello() {
        let handshake = CURRENT.try_with(Self::clone).unwrap_or_default();

        // This cannot fail, because `handshake` is a sender.
        let _ = handshake.0.subscribe().wait_for(|progress| *progress != Progress::NoHello).await;
    }

    /// Call this only after the server has answered.
    pub fn key_exchange(&self) -> Option<KeyExchange> {
        match *self.0.borrow() {
            Progress::NoHello => None,
            Progress::HelloSent => Some(KeyExchange::Tls12),
            Progress::Agreed(group) => Some(KeyExchange::Tls13(group)),
        }
    }
}

fn report(progress: Progress) {
    // reqwest finishes a connection in another task if its request has found an idle one. That task has no handshake.
    let _ = CURRENT.try_with(|handshake| handshake.0.send_replace(progress));
}

#[derive(Debug)]
pub(crate) struct RecordingStore(ClientSessionMemoryCache);

impl RecordingStore {
    pub(crate) fn new() -> Self {
        Self(ClientSessionMemoryCache::new(SESSIONS_MAX))
    }
}

impl ClientSessionStore for RecordingStore {
    fn kx_hint(&self, server: &ServerName<'_>) -> Option<NamedGroup> {
        report(Progress::HelloSent);
        self.0.kx_hint(server)
    }

    fn set_kx_hint(&self, server: ServerName<'static>, group: NamedGroup) {
        report(Progress::Agreed(group));
        self.0.set_kx_hint(server, group);
    }

    fn set_tls12_session(&self, server: ServerName<'static>, session: Tls12ClientSessionValue) {
        self.0.set_tls12_session(server, session);
    }

    fn tls12_session(&self, server: &ServerName<'_>) -> Option<Tls12ClientSessionValue> {
        self.0.tls12_session(server)
    }

    fn remove_tls12_session(&self, server: &ServerName<'static>) {
        self.0.remove_tls12_session(server);
    }

    fn insert_tls13_ticket(&self, server: ServerName<'static>, ticket: Tls13ClientSessionValue) {
        self.0.insert_tls13_ticket(server, ticket);
    }

    fn take_tls13_ticket(&self, server: &ServerName<'static>) -> Option<Tls13ClientSessionValue> {
        self.0.take_tls13_ticket(server)
    }
}
