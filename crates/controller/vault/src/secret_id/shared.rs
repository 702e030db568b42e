//! The settings and caches that requests for `secret_id`s and their revocations share.

use std::sync::Arc;

use http::HeaderValue;
use tokio::sync::Semaphore;

use super::expiring_cache::ExpiringCache;
use crate::session::Session;
use domain::ids::RoleName;

pub(crate) struct Shared {
    pub(crate) session: Arc<Session>,
    pub(crate) mount: String,
    pub(crate) namespace: Option<String>,
    pub(crate) wrapping_ttl: HeaderValue,
    pub(crate) pod_metadata: bool,
    /// The accessors of `secret_id`s that are so new that a standby may not know them yet.
    pub(crate) recent_secret_ids: ExpiringCache<Arc<str>, ()>,
    pub(crate) without_metadata: ExpiringCache<RoleName, ()>,
    /// Whether the policy allows destroying a role's `secret_id`s.
    pub(crate) may_destroy: ExpiringCache<RoleName, bool>,
    pub(crate) revocation_slots: Semaphore,
}
