//! Makes the copies of Secrets and ConfigMaps follow the edits of their objects.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::os::unix::fs::DirEntryExt as _;
use std::path::PathBuf;
use std::time::Duration;

use crate::clock::Time;
use crate::exit::ExitError;
use crate::secrets::plan::Plan;
use crate::secrets::plan::template::Resolved;
use crate::secrets::write_files::Volumes;
use crate::{log, variables};

/// A look lists one directory for each object. The kubelet itself takes up to a minute.
const INTERVAL: Duration = Duration::from_secs(2);

/// The entries of the objects' directories, with their inodes. For an update, the kubelet replaces the link `..data`, and
/// only then adds the links of new keys.
type Version = BTreeSet<(OsString, u64)>;

#[derive(Default)]
pub(crate) struct Edits {
    /// In the order of the plan's volumes.
    copies: Vec<Followed>,
    next_at: Time,
}

struct Followed {
    objects: Vec<PathBuf>,
    /// Of the objects at the last look. `None` before the first.
    version: Option<Version>,
    is_refused: bool,
}

impl Edits {
    pub(crate) fn open(plan: Option<&Plan>) -> Result<Self, ExitError> {
        // Each edit by Helm replaces a pod that writes Secrets.
        let resolved = plan.filter(|plan| !plan.writes_secrets).and_then(|plan| plan.resolved.as_ref());
        let Some(resolved) = resolved else { return Ok(Self::default()) };
        let follow = |objects| Followed { objects, version: None, is_refused: false };
        let copies = resolved.object_paths(&variables::get)?.into_iter().map(follow).collect();
        Ok(Self { copies, next_at: Time::ZERO })
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        (!self.copies.is_empty()).then_some(self.next_at)
    }

    /// A copy keeps an earlier text than its object has.
    pub(crate) fn has_refused_one(&self) -> bool {
        self.copies.iter().any(|copy| copy.is_refused)
    }

    /// Returns whether a file has changed.
    pub(crate) fn step(&mut self, volumes: &Volumes, now: Time) -> bool {
        let Some(resolved) = volumes.plan.resolved.as_ref().filter(|_| self.next_at <= now) else { return false };
        self.next_at = now + INTERVAL;

        let mut has_changed = false;
        for (volume, copy) in self.copies.iter_mut().enumerate() {
            has_changed |= copy.follow(volumes, resolved, volume);
        }

        has_changed
    }
}

impl Followed {
    fn follow(&mut self, volumes: &Volumes, resolved: &Resolved, volume: usize) -> bool {
        let version = self.read_version();
        if self.version.as_ref() == Some(&version) {
            return false;
        }

        let edit = volumes.plan.read_edit(resolved, volume, &variables::get);

        // The files may be of two versions.
        if self.read_version() != version {
            return false;
        }

        self.version = Some(version);
        let written = edit.and_then(|edit| volumes.apply_edit(resolved, edit));
        self.is_refused = written.is_err();

        let name = resolved.volume_name(volume);
        match &written {
            Ok(true) => log::debug(&format!("Updated the volume {name} after an edit.")),
            Ok(false) => {}
            Err(failure) => log::error(&format!(
                "The volume {name} keeps its last text. {} Restart the pod to get the edit.",
                failure.what
            )),
        }

        written.unwrap_or(false)
    }

    fn read_version(&self) -> Version {
        let entries = self.objects.iter().flat_map(std::fs::read_dir).flatten().flatten();
        entries.map(|entry| (entry.file_name(), entry.ino())).collect()
    }
}
