//! Limits the connections and requests of the port for calls. Past a limit, a request gets 503 at once.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use domain::call::CallError;
use util::connection_limit::{ConnectionLimit, Slot};

/// Connections that have not sent their request yet. Each connection costs 30 KiB.
const MAX_IDLE_CONNECTIONS: usize = 256;

/// Calls that are not admitted yet, and as many reports.
const MAX_REQUESTS: usize = 256;

/// Reports whose token is being checked. Each may need a TokenReview.
pub const MAX_REPORT_CHECKS: usize = 64;

/// Of each kind, so that one client cannot exhaust the limits. Pods with `hostNetwork` share an address.
const MAX_REQUESTS_OF_ADDRESS: usize = 8;

pub struct RequestLimits {
    idle_connections: Arc<ConnectionLimit>,
    calls: Requests,
    reports: Requests,
    report_checks: Semaphore,
}

/// The requests of one kind that are in progress.
struct Requests {
    permits: Semaphore,
    by_address: Mutex<HashMap<IpAddr, usize>>,
}

/// The request counts until this is dropped.
pub(super) struct RequestPermit<'a> {
    requests: &'a Requests,
    from: IpAddr,
    _permit: SemaphorePermit<'a>,
}

/// It names no wait: the pods' own grows, and differs between them, so they do not return together.
pub(crate) fn busy() -> CallError {
    CallError::Unavailable("the controller is busy with other pods".into())
}

impl Default for RequestLimits {
    fn default() -> Self {
        Self {
            idle_connections: ConnectionLimit::new(MAX_IDLE_CONNECTIONS),
            calls: Requests::new(),
            reports: Requests::new(),
            report_checks: Semaphore::new(MAX_REPORT_CHECKS),
        }
    }
}

impl RequestLimits {
    pub(super) fn for_connection(&self, from: IpAddr) -> Slot {
        self.idle_connections.enter(from)
    }

    pub(super) fn for_call(&self, from: IpAddr) -> Result<RequestPermit<'_>, CallError> {
        self.calls.take(from)
    }

    pub(super) fn for_report(&self, from: IpAddr) -> Result<RequestPermit<'_>, CallError> {
        self.reports.take(from)
    }

    pub(super) fn for_report_check(&self) -> Result<SemaphorePermit<'_>, CallError> {
        self.report_checks.try_acquire().map_err(|_| busy())
    }
}

impl Requests {
    fn new() -> Self {
        Self { permits: Semaphore::new(MAX_REQUESTS), by_address: Mutex::default() }
    }

    fn take(&self, from: IpAddr) -> Result<RequestPermit<'_>, CallError> {
        let permit = self.permits.try_acquire().map_err(|_| busy())?;

        let mut by_address = self.by_address.lock();
        let count = by_address.entry(from).or_default();
        if *count >= MAX_REQUESTS_OF_ADDRESS {
            return Err(CallError::Unavailable("too many requests from this address are in progress".into()));
        }

        *count += 1;
        Ok(RequestPermit { requests: self, from, _permit: permit })
    }
}

impl Drop for RequestPermit<'_> {
    fn drop(&mut self) {
        if let Entry::Occupied(mut count) = self.requests.by_address.lock().entry(self.from) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}
