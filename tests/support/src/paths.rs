//! The directories that tests read and write at run time.

use std::env::var_os;
use std::path::{Path, PathBuf};

/// The root of the repository, which may be read-only. `KV_REPOSITORY` names it for a test program that was built
/// elsewhere.
#[must_use]
pub fn repository() -> PathBuf {
    let at_build = || Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).expect("this is tests/support").into();
    var_os("KV_REPOSITORY").map_or_else(at_build, PathBuf::from)
}

/// Cargo's target directory, which may not exist yet.
#[must_use]
pub fn target_directory() -> PathBuf {
    // The scripts run cargo in the root, but cargo runs the tests in tests/.
    repository().join(var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}
