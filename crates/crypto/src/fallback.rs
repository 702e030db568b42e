//! Chooses the hello for each new connection to Vault.
//!
//! Some firewalls and proxies read only the first packet of a hello, and then drop the connection or answer it
//! themselves. So the classical hello follows a hybrid one that has failed in any way.
//!
//! Must never happen: the classical hello is used for ever, or without a warning.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::Hello;

/// One failure may come from a node of Vault that has just stopped, so the first fallback is short.
const FIRST_FALLBACK: Duration = Duration::from_mins(1);

/// Longer than a sidecar's usual pause between two connections. A repaired firewall is noticed after this time.
const LATER_FALLBACK: Duration = Duration::from_hours(1);

/// A failure within this time gets a second hybrid hello. That costs little, and a load balancer may then choose a node
/// that works.
const QUICK_FAILURE: Duration = Duration::from_millis(200);

/// A process has one Vault, but a pod can be told a new address.
const ADDRESSES_MAX: usize = 16;

/// When the last fallback of an address ends, until the hybrid hello works there again. All clients of the process share
/// this, because some live for only one request.
static FALLBACK_ENDS: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

fn fallback_ends() -> MutexGuard<'static, BTreeMap<String, Instant>> {
    FALLBACK_ENDS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An ingress controller that finds no server name in the first packet ends TLS itself, and its certificate may be valid
/// for Vault's name too. It then has no route, or sends plain HTTP to Vault. Vault has not executed such a request.
pub fn is_from_another_server(status: u16, is_json: bool) -> bool {
    matches!(status, 400 | 404) && !is_json
}

/// The hellos of the connections that one request tries.
pub struct Hellos<'a> {
    address: &'a str,
    next: Hello,
    hybrid_failure: Option<String>,
    /// `None` after the first failure.
    started: Option<Instant>,
}

impl<'a> Hellos<'a> {
    /// `address` appears in the warning.
    pub fn for_address(address: &'a str) -> Self {
        let is_in_fallback = fallback_ends().get(address).is_some_and(|end| Instant::now() < *end);
        let next = if is_in_fallback { Hello::Classical } else { Hello::Hybrid };

        Self { address, next, hybrid_failure: None, started: Some(Instant::now()) }
    }

    pub fn next(&self) -> Hello {
        self.next
    }

    /// A handshake has failed or hangs, after its hello was sent. Returns whether another hello may help.
    ///
    /// The classical one is always the last, because a firewall may have caused the error of the other.
    pub fn on_failure(&mut self, hello: Hello, cause: &str) -> bool {
        let is_quick = self.started.take().is_some_and(|started| started.elapsed() < QUICK_FAILURE);

        if hello == Hello::Hybrid {
            if !is_quick {
                self.give_up_hybrid(cause);
            }
            return true;
        }

        if self.hybrid_failure.is_some() {
            return false;
        }

        self.next = Hello::Hybrid;
        true
    }

    /// The answer to a hybrid hello [is not from Vault](is_from_another_server).
    pub fn on_another_server(&mut self, status: u16) {
        self.give_up_hybrid(&format!("another server than Vault has answered {status}"));
    }

    fn give_up_hybrid(&mut self, cause: &str) {
        // A cause may quote the names in a certificate, and goes to a terminal.
        self.hybrid_failure = Some(cause.replace(char::is_control, " "));
        self.next = Hello::Classical;
    }

    /// A connection has worked. Returns a warning if a fallback starts now.
    #[must_use]
    pub fn on_success(&mut self, hello: Hello) -> Option<Warning> {
        let mut ends = fallback_ends();
        let hybrid_failure = self.hybrid_failure.take();
        self.next = hello;

        if hello == Hello::Hybrid {
            ends.remove(self.address);
            return None;
        }

        let cause = hybrid_failure?;
        let now = Instant::now();
        let duration = match ends.get(self.address) {
            // A parallel request was faster.
            Some(end) if now < *end => return None,
            Some(_) => LATER_FALLBACK,
            None => FIRST_FALLBACK,
        };

        if ends.len() >= ADDRESSES_MAX {
            ends.pop_first();
        }
        ends.insert(self.address.to_owned(), now + duration);

        Some(Warning { address: self.address.to_owned(), cause, duration })
    }
}

/// Its text has no dot at the end.
pub struct Warning {
    address: String,
    cause: String,
    duration: Duration,
}

impl fmt::Display for Warning {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "Connections to {} have no post-quantum key exchange for the next {} min. A connection with it has failed \
             ({}), and one without it has worked. If this repeats, let each firewall and proxy on the way pass a TLS \
             hello of two packets",
            self.address,
            self.duration.as_secs() / 60,
            self.cause
        )
    }
}
