//! The settings and caches that requests for `secret_id`s and their revocations share.

use std::sync::Arc;

use http::HeaderValue;
use tokio::sync::Semaphore;

use super::expiring_cache::ExpiringCache;
use super::session::Session;
use domain::ids::RoleName;

pub(super) struct Shared {
    pub(super) session: Arc<Session>,
    pub(super) mount: String,
    pub(super) namespace: Option<String>,
    pub(super) wrapping_ttl: HeaderValue,
    pub(super) pod_metadata: bool,
    /// The accessors of `secret_id`s that are so new that a standby may not know them yet.
    pub(super) recent_secret_ids: ExpiringCache<Arc<str>, ()>,
    pub(super) without_metadata: ExpiringCache<RoleName, ()>,
    /// Whether the policy allows destroying a role's `secret_id`s.
    pub(super) may_destroy: ExpiringCache<RoleName, bool>,
    pub(super) revocation_slots: Semaphore,
}
