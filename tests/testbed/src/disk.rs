//! A disk of a node that a case can fill.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use rustix::fs::{FallocateFlags, fallocate};

const BALLAST: &str = "ballast";
/// The smallest unit of free space.
const BLOCK: [u8; 4096] = [0; 4096];

#[derive(Debug)]
pub struct Disk {
    folder: PathBuf,
    bytes: u64,
}

impl Disk {
    pub(crate) fn new(folder: PathBuf, bytes: u64) -> Self {
        Self { folder, bytes }
    }

    /// Fills the disk, and releases space that files have reserved beyond their end: a database could continue in it
    /// for thousands of writes. Other processes must not write in the meantime.
    pub fn fill(&self) -> Result<()> {
        for entry in fs::read_dir(&self.folder)? {
            let entry = entry?;
            if entry.metadata()?.is_file() {
                self.release_reserved(&entry.path())?;
            }
        }

        let mut ballast = File::create(self.folder.join(BALLAST))?;
        loop {
            match ballast.write_all(&BLOCK) {
                Ok(()) => {}
                Err(error) if error.kind() == ErrorKind::StorageFull => return Ok(()),
                Err(error) => return Err(error).context("cannot fill the disk"),
            }
        }
    }

    pub fn clear(&self) -> Result<()> {
        fs::remove_file(self.folder.join(BALLAST)).context("the disk was not filled")
    }

    fn release_reserved(&self, file: &Path) -> Result<()> {
        let failed = || format!("cannot free the space that is reserved for {}", file.display());
        let file = File::options().write(true).open(file).with_context(failed)?;
        let end = file.metadata()?.len().next_multiple_of(BLOCK.len() as u64);
        fallocate(&file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, end, self.bytes).with_context(failed)
    }
}
