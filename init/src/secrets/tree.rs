//! The files of a volume in memory, and their limits.

use std::collections::BTreeMap;

pub(crate) use references::line::FILES_MAX;
use zeroize::Zeroizing;

/// For all responses together, also while they arrive, and for all files together. Both count against the container's
/// memory limit.
pub(crate) const TOTAL_BYTES_MAX: usize = 8 << 20;

#[derive(Clone)]
pub(crate) struct File {
    pub(crate) mode: u32,
    pub(crate) content: Zeroizing<Vec<u8>>,
}

/// Files by their paths.
pub(crate) type Tree = BTreeMap<String, File>;
