//! The mark with which `keep` tells the init container that the volumes are ready for a restart in place.
//!
//! A process may be killed between any two writes here. The model in `keep/tests/restarts.rs` tries each of them.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::directory::Directory;
use super::state_files::{KNOWN_VERSION, LAST_RESTART, RESTART_MARK};
use crate::clock::{Clocks, Time};
use crate::exit::ExitError;

/// A version has 29 bytes for each volume.
const BYTES_MAX: usize = 64 << 10;

/// The files in the credentials directory that belong to our user.
pub(crate) trait OwnFiles {
    fn load(&self, name: &str) -> Option<Vec<u8>>;
    fn store(&self, name: &str, content: &[u8]) -> Result<(), ExitError>;
    fn delete(&self, name: &str) -> Result<(), ExitError>;
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Mark {
    pub(crate) volumes_version: String,
    /// The secrets are not synced to a disk, so they do not count after a reboot.
    pub(crate) boot_id: String,
    /// The token or a secret expires then, on the boot clock.
    pub(crate) valid_until: Time,
    /// How often `keep` has exited for this restart.
    pub(crate) exits: u32,
    /// The init container tries a login first, and uses the files only if that fails.
    pub(crate) needs_login: bool,
}

impl Mark {
    /// `keep` calls this just before it exits.
    pub(crate) fn leave(&self, files: &impl OwnFiles, now: Clocks) -> Result<(), ExitError> {
        files.store(LAST_RESTART, now.wall.as_secs().to_string().as_bytes())?;
        self.save(files)
    }

    pub(crate) fn read(files: &impl OwnFiles) -> Option<Self> {
        serde_json::from_slice(&files.load(RESTART_MARK)?).ok()
    }

    pub(crate) fn is_valid(&self, volumes_version: &str, boot_id: &str, now: Time) -> bool {
        self.volumes_version == volumes_version && self.boot_id == boot_id && now < self.valid_until
    }

    /// The file stays until `keep` starts. If the init container is killed now, its next run can still use the volumes.
    pub(crate) fn consume(&mut self, files: &impl OwnFiles) -> Result<(), ExitError> {
        files.delete(KNOWN_VERSION)?;
        self.needs_login = true;
        self.save(files)
    }

    fn save(&self, files: &impl OwnFiles) -> Result<(), ExitError> {
        let content = serde_json::to_vec(self).expect("strings and numbers can be encoded");
        files.store(RESTART_MARK, &content)
    }
}

/// Whether the init container has run since `keep` last saved what the application has.
pub(crate) fn has_init_container_run(files: &impl OwnFiles) -> bool {
    files.load(KNOWN_VERSION).is_none()
}

/// `keep` calls this at its start. Returns how many of its exits have not restarted the other containers.
pub(crate) fn withdraw(files: &impl OwnFiles) -> Result<u32, ExitError> {
    let Some(mark) = Mark::read(files) else { return Ok(0) };
    if has_init_container_run(files) {
        return files.delete(RESTART_MARK).map(|()| 0);
    }
    let expired = Mark { valid_until: Time::ZERO, ..mark };
    expired.save(files).map(|()| expired.exits)
}

/// When `interval` has passed since the last exit for a restart.
pub(crate) fn after_last_exit(files: &impl OwnFiles, interval: Duration, now: Clocks) -> Time {
    let seconds = files.load(LAST_RESTART).and_then(|text| str::from_utf8(&text).ok()?.parse().ok());
    // The wall clock may have been set back since.
    let age = seconds.map_or(interval, |seconds| now.wall.saturating_sub(Duration::from_secs(seconds)));
    now.boot + interval.saturating_sub(age)
}

impl OwnFiles for Directory {
    fn load(&self, name: &str) -> Option<Vec<u8>> {
        self.read_own(name, BYTES_MAX).ok().map(|content| content.to_vec())
    }

    fn store(&self, name: &str, content: &[u8]) -> Result<(), ExitError> {
        self.write_private(name, content)
    }

    fn delete(&self, name: &str) -> Result<(), ExitError> {
        self.remove(name)
    }
}
