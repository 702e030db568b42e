//! Requests wrapped `secret_id`s for pods, and revokes the unused ones.

pub(crate) mod capabilities;
pub(crate) mod expiring_cache;
pub(crate) mod revoke;
pub(crate) mod shared;
pub(crate) mod wrap;
