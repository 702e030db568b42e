//! Decides which AppRoles become label values.
//!
//! The author of a pod must not be able to create labels: a role becomes one only after Vault has issued a `secret_id`
//! for it, and the total size is limited.

use std::collections::BTreeSet;

use domain::ids::RoleName;
use parking_lot::Mutex;

/// The label for other roles.
pub(super) const UNKNOWN_ROLE: &str = "unknown";

/// The maximum size of all role labels in a scrape, in bytes. Some Prometheus servers limit the size of a scrape, so it
/// stays below 72 KiB. Everything else needs the rest. With names of 20 bytes, 75 roles fit.
pub(super) const MAX_ROLE_BYTES: usize = 30 << 10;

/// The series of a role: requests and pushes, and the failures of both.
pub(super) const SERIES_OF_A_ROLE: usize = 4;

/// The size of a series without the role's name, with a count of ten digits.
pub(super) const SERIES_BYTES: usize = 82;

#[derive(Default)]
pub(super) struct Roles {
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    names: BTreeSet<RoleName>,
    bytes: usize,
}

impl Roles {
    /// `issued`: Vault has just issued a `secret_id` for this role.
    pub(super) fn label<'a>(&self, role: &'a RoleName, issued: bool) -> &'a str {
        let mut known = self.known.lock();
        if known.names.contains(role) {
            return role.as_str();
        }

        let bytes = known.bytes + SERIES_OF_A_ROLE * (SERIES_BYTES + role.as_str().len());
        if !issued || bytes > MAX_ROLE_BYTES {
            return UNKNOWN_ROLE;
        }

        known.bytes = bytes;
        known.names.insert(role.clone());
        role.as_str()
    }
}
