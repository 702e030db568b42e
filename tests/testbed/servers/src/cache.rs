//! The cache directory for the servers.
//!
//! A release is prepared in a temporary directory and renamed when it is complete. A lock ensures that parallel
//! processes download a server only once.

use std::env;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use rustix::fs::statvfs;
use tempfile::TempDir;

/// Enough for a release and its archive, or for a build with Go's temporary files.
const NEEDED_MIB: u64 = 2_000;

/// `${KV_CACHE:-~/.cache/kubernetes-vault}`.
pub fn cache_directory() -> Result<PathBuf> {
    if let Some(path) = env::var_os("KV_CACHE").filter(|path| !path.is_empty()) {
        return Ok(PathBuf::from(path));
    }

    let home = env::var_os("HOME").context("neither KV_CACHE nor HOME is set")?;
    Ok(Path::new(&home).join(".cache/kubernetes-vault"))
}

pub(super) struct Cache(PathBuf);

impl Cache {
    pub(super) fn open() -> Result<Self> {
        Self::at(cache_directory()?.join("servers"))
    }

    pub(super) fn at(directory: PathBuf) -> Result<Self> {
        fs::create_dir_all(&directory)
            .with_context(|| format!("cannot create {}: set KV_CACHE to a writable directory", directory.display()))?;
        Ok(Self(directory))
    }

    /// The directory of a release, if it is cached.
    pub(super) fn find(&self, name: &str) -> Option<PathBuf> {
        Some(self.0.join(name)).filter(|directory| directory.is_dir())
    }

    /// Waits until no other process is getting this release.
    pub(super) fn lock(&self, name: &str) -> Result<File> {
        let path = self.0.join(format!(".{name}.lock"));
        let file = File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;
        if file.try_lock().is_err() {
            eprintln!("testbed: another process is getting {name}; waiting for it");
            file.lock().with_context(|| format!("cannot lock {}", path.display()))?;
        }

        Ok(file)
    }

    pub(super) fn check_space(&self) -> Result<()> {
        let disk = statvfs(&self.0).with_context(|| format!("cannot read the free space of {}", self.0.display()))?;
        let free = disk.f_bavail.saturating_mul(disk.f_frsize) >> 20;
        ensure!(
            free >= NEEDED_MIB,
            "{free} MiB are free in {}, and {NEEDED_MIB} are needed: free space, or set KV_CACHE to a directory on another disk",
            self.0.display()
        );
        Ok(())
    }

    /// Creates a temporary directory, and removes those of killed processes. The caller holds the lock.
    pub(super) fn work_directory(&self, name: &str) -> Result<TempDir> {
        let prefix = format!(".{name}-");
        for entry in fs::read_dir(&self.0).into_iter().flatten().flatten() {
            if entry.file_name().to_string_lossy().starts_with(&prefix) {
                // A remaining directory only uses disk space.
                let _ = fs::remove_dir_all(entry.path());
            }
        }

        tempfile::Builder::new().prefix(&prefix).tempdir_in(&self.0).context("cannot create a temporary directory")
    }

    /// Moves a complete release to its final name.
    pub(super) fn keep(&self, directory: &Path, name: &str) -> Result<PathBuf> {
        let kept = self.0.join(name);
        fs::rename(directory, &kept)
            .with_context(|| format!("cannot move {} to {}", directory.display(), kept.display()))?;
        Ok(kept)
    }
}
