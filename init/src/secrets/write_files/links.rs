//! Replaces the names in a directory of a volume. A name is never missing, and a watcher gets an event for each.

use std::io;

use rustix::fd::{AsFd as _, BorrowedFd};
use rustix::fs::{AtFlags, FileType, linkat, readlinkat, renameat, statat, symlinkat, unlinkat};

use super::nofollow;

/// The symbolic link to the current files, as in a mounted Secret.
pub(super) const DATA: &str = "..data";
pub(super) const TEMPORARY: &str = "..new";

/// The directories that [`DATA`] points to during [`Links::switch_together`].
const BEFORE: &str = "..before";
const AFTER: &str = "..after";

#[derive(Clone, Copy)]
pub(super) struct Links<'a> {
    /// Temporary names are created here, where they disturb no watcher of `directory`.
    pub(super) volume: BorrowedFd<'a>,
    pub(super) directory: BorrowedFd<'a>,
}

impl Links<'_> {
    /// Makes each name a hard link to its file in `source`. All files change in one step.
    pub(super) fn replace_together(self, source: BorrowedFd<'_>, names: &[&str]) -> io::Result<()> {
        let changes = |name: &&str| inode(self.directory, name).is_some_and(|old| Some(old) != inode(source, name));
        let changed: Vec<&str> = names.iter().copied().filter(changes).collect();
        // After a kill the names may still lead through these directories.
        if changed.len() > 1 && self.temporary_names()?.is_empty() {
            self.switch_together(source, &changed)?;
        }

        names.iter().try_for_each(|name| self.hard_link(source, name))?;
        self.remove_temporary_names()
    }

    /// For a moment, the directory is laid out like a mounted Secret. No link leaves it, so that a `subPath` works.
    pub(super) fn switch_together(self, source: BorrowedFd<'_>, names: &[&str]) -> io::Result<()> {
        for (files, copy) in [(self.directory, BEFORE), (source, AFTER)] {
            let copy = nofollow::directory(self.directory, copy, true)?;
            names.iter().try_for_each(|name| linkat(files, *name, copy.as_fd(), *name, AtFlags::empty()))?;
        }

        self.symlink(DATA, BEFORE)?;
        names.iter().try_for_each(|name| self.symlink(name, &format!("{DATA}/{name}")))?;
        self.symlink(DATA, AFTER)
    }

    pub(super) fn remove_temporary_names(self) -> io::Result<()> {
        self.temporary_names()?.iter().try_for_each(|name| nofollow::remove_all(self.directory, name))
    }

    fn temporary_names(self) -> io::Result<Vec<String>> {
        let mut names = nofollow::list(self.directory, "")?;
        names.retain(|name| [DATA, BEFORE, AFTER].contains(&name.as_str()));
        Ok(names)
    }

    /// Does nothing if the link is right.
    pub(super) fn hard_link(self, source: BorrowedFd<'_>, name: &str) -> io::Result<()> {
        if is_same_file(source, self.directory, name) {
            return Ok(());
        }
        let _ = unlinkat(self.volume, TEMPORARY, AtFlags::empty());
        linkat(source, name, self.volume, TEMPORARY, AtFlags::empty())?;
        Ok(renameat(self.volume, TEMPORARY, self.directory, name)?)
    }

    pub(super) fn symlink(self, name: &str, target: &str) -> io::Result<()> {
        let _ = unlinkat(self.volume, TEMPORARY, AtFlags::empty());
        symlinkat(target, self.volume, TEMPORARY)?;
        Ok(renameat(self.volume, TEMPORARY, self.directory, name)?)
    }

    pub(super) fn points_to(self, name: &str, target: &str) -> bool {
        readlinkat(self.directory, name, Vec::new()).is_ok_and(|link| link.as_bytes() == target.as_bytes())
    }
}

pub(super) fn is_same_file(one: BorrowedFd<'_>, other: BorrowedFd<'_>, name: &str) -> bool {
    inode(one, name).is_some_and(|number| Some(number) == inode(other, name))
}

/// `None` unless the name is a regular file.
fn inode(directory: BorrowedFd<'_>, name: &str) -> Option<u64> {
    let file = statat(directory, name, AtFlags::SYMLINK_NOFOLLOW).ok()?;
    FileType::from_raw_mode(file.st_mode).is_file().then_some(file.st_ino)
}
