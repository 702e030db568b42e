//! What the cases of this suite share. No case is in this directory.

pub(crate) mod clusters;
pub(crate) mod helm;
pub(crate) mod pages;
pub(crate) mod upgrades;

use std::time::Duration;

pub(crate) use support::shell;

/// For one step of a case, on two busy cores.
pub(crate) const LIMIT: Duration = Duration::from_secs(120);

/// If this variable is set, generated files are written instead of compared.
pub(crate) const UPDATE: &str = "KV_WRITE_DOCS";
