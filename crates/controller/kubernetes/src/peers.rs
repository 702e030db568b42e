//! Finds the controller's peers: the pods behind its service, and whether the controller runs in them.
//!
//! Decisions about Raft members depend on this. So each list is read again, never from a cache, and is complete or an
//! error, and a peer that could not be read is never reported absent.
//!
//! Needs `list` and `watch` on `endpointslices`, or `get` on `endpoints`, which is all that the Go version's
//! permissions allow. For the state of peers it needs `list` on `pods` in the service's namespace.

mod own;
mod parse;
mod pods;
mod siblings;
#[cfg(test)]
mod tests;
mod unlisted;
mod watcher;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use k8s_openapi::api::core::v1::Endpoints;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::Api;
use kube::api::ListParams;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

pub use self::own::OwnPod;
pub use self::parse::Peer;
pub use self::watcher::PeerWatcher;
use crate::access::{AccessError, answered};

/// A slice holds up to 100 endpoints. A longer list is an error.
const MAX_SLICES: u32 = 50;
/// While listing slices is forbidden, Endpoints are read instead. Permissions may be granted later.
const FORBIDDEN_FOR: Duration = Duration::from_secs(600);
/// An API server that has just started answers 403 until it has read the roles. So a 403 counts only if it is repeated
/// after this time.
const FORBIDDEN_AFTER: Duration = Duration::from_secs(5);
/// Selects the slices of a service.
const SERVICE_LABEL: &str = "kubernetes.io/service-name";

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} cannot be read: {cause}{remedy}")]
pub struct PeersError {
    what: String,
    cause: String,
    remedy: &'static str,
    /// The HTTP status, if there was an answer.
    code: Option<u16>,
}

impl PeersError {
    fn new(what: String, error: AccessError) -> Self {
        match error {
            AccessError::Unauthenticated(cause) => {
                Self { what, cause, remedy: " (is the service account's token mounted and valid?)", code: Some(401) }
            }
            AccessError::Answered { code, message } => Self { what, cause: message, remedy: "", code: Some(code) },
            AccessError::Unreachable(cause) => failed(what, cause),
            AccessError::TooManyPages(_) => failed(what, error.to_string()),
        }
    }

    /// Whether the service account lacks the permission.
    pub fn is_forbidden(&self) -> bool {
        self.code == Some(403)
    }

    pub fn is_missing(&self) -> bool {
        self.code == Some(404)
    }
}

/// Cheap to clone.
#[derive(Clone)]
pub struct PeerDirectory {
    client: kube::Client,
    namespace: Arc<str>,
    service: Arc<str>,
    shared: Arc<Shared>,
}

/// Whether slices can be listed.
#[derive(Clone, Copy, Debug)]
enum SliceAccess {
    Allowed,
    /// The first 403 came at this time.
    RefusedSince(Instant),
    /// Slices are not requested before this time.
    NoneUntil(Instant),
}

struct Shared {
    slice_access: Mutex<SliceAccess>,
    warned_slices: AtomicBool,
    warned_pods: AtomicBool,
    warned_size: AtomicBool,
    changes: watch::Sender<u64>,
    urgent: watch::Sender<bool>,
}

struct Listed {
    peers: Vec<Peer>,
    /// The version from which the slices can be watched. `None` if read from Endpoints.
    version: Option<String>,
}

impl PeerDirectory {
    /// [`PeerDirectory::changed`] needs a running [`PeerWatcher`]. Sends no request.
    pub fn new(client: kube::Client, namespace: &str, service: &str) -> Self {
        let shared = Shared {
            slice_access: Mutex::new(SliceAccess::Allowed),
            warned_slices: AtomicBool::new(false),
            warned_pods: AtomicBool::new(false),
            warned_size: AtomicBool::new(false),
            changes: watch::Sender::new(0),
            urgent: watch::Sender::new(false),
        };
        Self { client, namespace: namespace.into(), service: service.into(), shared: Arc::new(shared) }
    }

    /// All current peers, sorted by UID: also this pod, and pods that are not ready or terminating. Empty if the
    /// service has no pods or does not exist.
    pub async fn list(&self) -> Result<Vec<Peer>, PeersError> {
        Ok(self.read().await?.peers)
    }

    /// Increases when the peers may have changed. Call [`PeerDirectory::list`] then.
    pub fn changed(&self) -> watch::Receiver<u64> {
        self.shared.changes.subscribe()
    }

    /// Set while a cluster forms or a peer is lost. If slices cannot be watched, Endpoints are then read every 2 s
    /// instead of every 15 s.
    pub fn urgent(&self, urgent: bool) {
        self.shared.urgent.send_if_modified(|now| std::mem::replace(now, urgent) != urgent);
    }

    async fn read(&self) -> Result<Listed, PeersError> {
        if self.may_list_slices() {
            match self.slices().await {
                Err(error) if matches!(error.code, Some(403 | 404)) => self.without_slices(&error),
                Ok(listed) => {
                    *self.shared.slice_access.lock() = SliceAccess::Allowed;
                    return Ok(listed);
                }
                failed => return failed,
            }
        }

        self.endpoints().await
    }

    fn may_list_slices(&self) -> bool {
        !matches!(*self.shared.slice_access.lock(), SliceAccess::NoneUntil(until) if Instant::now() < until)
    }

    fn without_slices(&self, error: &PeersError) {
        let now = Instant::now();
        let mut access = self.shared.slice_access.lock();
        let refused_since = match *access {
            SliceAccess::RefusedSince(since) => since,
            _ => now,
        };

        if error.is_forbidden() && now < refused_since + FORBIDDEN_AFTER {
            *access = SliceAccess::RefusedSince(refused_since);
            return;
        }

        *access = SliceAccess::NoneUntil(now + FORBIDDEN_FOR);
        drop(access);

        let warned = self.shared.warned_slices.swap(true, Relaxed);
        if !warned {
            let namespace = &*self.namespace;
            let reason = fallback_reason(error);
            tracing::warn!(namespace, "peers are read from Endpoints every few seconds: {reason}");
        }
    }

    async fn slices(&self) -> Result<Listed, PeersError> {
        let api: Api<EndpointSlice> = Api::namespaced(self.client.clone(), &self.namespace);
        let what = || format!("the EndpointSlices of the service {}/{}", self.namespace, self.service);
        let list = self.ask(what, api.list(&self.slices_of_ours().limit(MAX_SLICES))).await?;
        if list.metadata.continue_.is_some_and(|more| !more.is_empty()) {
            return Err(failed(what(), format!("there are more than {MAX_SLICES}")));
        }

        let version = list.metadata.resource_version.filter(|version| !version.is_empty());
        let version = version.ok_or_else(|| failed(what(), "the list has no resourceVersion"))?;
        Ok(Listed { peers: parse::from_slices(&list.items), version: Some(version) })
    }

    fn slices_of_ours(&self) -> ListParams {
        ListParams::default().labels(&format!("{SERVICE_LABEL}={}", self.service))
    }

    async fn endpoints(&self) -> Result<Listed, PeersError> {
        let peers = match self.endpoints_as_they_are().await {
            Ok(found) => parse::from_endpoints(&found),
            Err(error) if error.code == Some(404) => Vec::new(),
            Err(error) => return Err(error),
        };
        Ok(Listed { peers, version: None })
    }

    async fn endpoints_as_they_are(&self) -> Result<Endpoints, PeersError> {
        let api: Api<Endpoints> = Api::namespaced(self.client.clone(), &self.namespace);
        let what = || format!("the Endpoints {}/{}", self.namespace, self.service);
        let found = self.ask(what, api.get(&self.service)).await?;
        if parse::is_truncated(&found) {
            return Err(failed(what(), "the list was truncated at 1,000 addresses"));
        }

        Ok(found)
    }

    /// The number of the service's addresses, including those without a pod: the Go version's gauge. Needs only `get`
    /// on `endpoints`. A missing service is an error.
    pub async fn count(&self) -> Result<usize, PeersError> {
        Ok(parse::count(&self.endpoints_as_they_are().await?))
    }

    async fn ask<T>(
        &self,
        what: impl Fn() -> String,
        request: impl Future<Output = Result<T, kube::Error>>,
    ) -> Result<T, PeersError> {
        answered(request).await.map_err(|error| PeersError::new(what(), error))
    }
}

/// Why EndpointSlices are not used. Only a missing right has a remedy.
fn fallback_reason(error: &PeersError) -> String {
    if error.code == Some(404) {
        return "the API server has no EndpointSlices (discovery.k8s.io/v1), which came with Kubernetes 1.21"
            .to_owned();
    }

    format!(
        "{error}; Endpoints do not show whether a peer is terminating (grant list and watch on \
         endpointslices.discovery.k8s.io in this namespace)"
    )
}

fn failed(what: String, cause: impl Into<String>) -> PeersError {
    PeersError { what, cause: cause.into(), remedy: "", code: None }
}
