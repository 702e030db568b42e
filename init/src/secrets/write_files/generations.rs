//! A volume whose files change together, as in a mounted Secret.
//!
//! Each set of files is a directory, a *generation*. The symbolic link `..data` points to the current one, and is
//! replaced in one step. Each file at the top is a symbolic link to `..data/NAME`.
//!
//! A memory volume is sticky and writable by all. There `fs.protected_symlinks` lets only its owner follow a link at the
//! end of a path, and the application may be another user. So a file at the top is a hard link there.
//!
//! A directory is real and stays, so that a watch on it lasts. Its files are hard links, which work in a `subPath` mount.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use rustix::fd::{AsFd as _, BorrowedFd};
use rustix::fs::{AtFlags, Mode, fstat, readlinkat, statat};
use rustix::io::Errno;
use zeroize::Zeroizing;

use super::links::{DATA, Links, TEMPORARY, is_same_file};
use super::nofollow;
use crate::secrets::tree::{File, TOTAL_BYTES_MAX, Tree};

const GENERATION: &str = "..generation-";

#[derive(Clone, Copy)]
pub(super) struct Generations<'a>(pub(super) BorrowedFd<'a>);

impl<'a> Generations<'a> {
    /// The current files. Their modes are not read.
    pub(super) fn read(self) -> io::Result<Tree> {
        let mut tree = Tree::new();
        let mut left = TOTAL_BYTES_MAX;
        let Some(generation) = self.current()? else { return Ok(tree) };
        for path in self.paths(&generation)? {
            let content = nofollow::read(self.0, &format!("{generation}/{path}"), left)?;
            left -= content.len();
            tree.insert(path, File { mode: 0, content });
        }

        Ok(tree)
    }

    /// The current files with these names, and those below them. A name that does not exist is left out.
    pub(super) fn read_some(self, names: &BTreeSet<String>) -> io::Result<Tree> {
        let mut tree = Tree::new();
        let Some(generation) = self.current()? else { return Ok(tree) };

        let mut paths = Vec::new();
        for name in names {
            match nofollow::walk(self.0, format!("{generation}/{name}"), &mut paths) {
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                result => result?,
            }
        }

        let mut left = TOTAL_BYTES_MAX;
        for path in paths {
            let content = nofollow::read(self.0, &path, left)?;
            left -= content.len();
            tree.insert(path[generation.len() + 1..].to_owned(), File { mode: 0, content });
        }

        Ok(tree)
    }

    pub(super) fn was_read(self, path: &str) -> io::Result<bool> {
        self.current()?.map_or(Ok(false), |generation| nofollow::was_read(self.0, &format!("{generation}/{path}")))
    }

    /// Writes a generation that no name points to yet, and returns it. A file that is the same in `current` stays the
    /// same file, with its modification time.
    pub(super) fn prepare(self, tree: &Tree, current: &Tree) -> io::Result<String> {
        let random = crate::entropy::random().ok_or_else(|| io::Error::other("cannot get random bytes"))?;
        let generation = format!("{GENERATION}{random:016x}");
        let previous = self.current()?;

        // An edit may remove the last file.
        nofollow::directory(self.0, &generation, true)?;

        for (path, file) in tree {
            let new = format!("{generation}/{path}");
            match &previous {
                Some(previous) if current.get(path).is_some_and(|old| old.content == file.content) => {
                    nofollow::link(self.0, &format!("{previous}/{path}"), &new)?;
                }
                _ => nofollow::create(self.0, &new, file.mode, &file.content)?,
            }
        }

        Ok(generation)
    }

    /// Makes a generation the current one, and removes all others. It changes nothing that is already right.
    pub(super) fn activate(self, generation: &str) -> io::Result<()> {
        self.remove_links_to_directories()?;
        let paths = self.paths(generation)?;
        let others: Vec<_> = self.all()?.into_iter().filter(|other| other != generation).collect();
        for other in &others {
            self.paths(other)?.difference(&paths).try_for_each(|path| nofollow::remove(self.0, path))?;
        }

        let mut directories = by_directory(&paths);
        let top = directories.remove("").unwrap_or_default();

        // First, because an application that watches `..data` reads these files as soon as it changes.
        for (path, names) in directories {
            let source = nofollow::directory(self.0, &format!("{generation}/{path}"), false)?;
            let directory = nofollow::directory(self.0, path, true)?;
            Links { volume: self.0, directory: directory.as_fd() }.replace_together(source.as_fd(), &names)?;
        }

        self.activate_top(generation, &top)?;
        others.iter().try_for_each(|other| nofollow::remove_all(self.0, other))
    }

    fn activate_top(self, generation: &str, names: &[&str]) -> io::Result<()> {
        let links = self.top();
        let source = nofollow::directory(self.0, generation, false)?;
        let previous = self.current()?.map(|name| nofollow::directory(self.0, &name, false)).transpose()?;

        let is_sticky = self.is_sticky()?;
        if is_sticky {
            names.iter().try_for_each(|name| links.hard_link(source.as_fd(), name))?;
        }

        if !links.points_to(DATA, generation) {
            links.symlink(DATA, generation)?;
        }
        if is_sticky {
            return Ok(());
        }

        for name in names {
            let target = format!("{DATA}/{name}");
            // An equal link replaces that of a changed file, because a watcher may wait for its name.
            let is_unchanged = previous.as_ref().is_some_and(|old| is_same_file(old.as_fd(), source.as_fd(), name));
            if !is_unchanged || !links.points_to(name, &target) {
                links.symlink(name, &target)?;
            }
        }

        Ok(())
    }

    /// In a volume on disk, commit 43b6d7f made each directory at the top a symbolic link.
    fn remove_links_to_directories(self) -> io::Result<()> {
        let Some(generation) = self.current()? else { return Ok(()) };
        for path in self.paths(&generation)? {
            if let Some((name, _)) = path.split_once('/')
                && self.top().points_to(name, &format!("{DATA}/{name}"))
            {
                nofollow::remove(self.0, name)?;
            }
        }

        Ok(())
    }

    /// After an error or SIGKILL: makes all names agree with `..data`, and removes unfinished generations.
    pub(super) fn repair(self) -> io::Result<()> {
        self.current()?.map_or_else(|| self.clear(), |generation| self.activate(&generation))
    }

    /// Removes all that this module has written.
    pub(super) fn clear(self) -> io::Result<()> {
        self.remove_links_to_directories()?;
        for generation in self.all()? {
            let paths = self.paths(&generation)?;
            for path in by_directory(&paths).into_keys().filter(|path| !path.is_empty()) {
                if let Ok(directory) = nofollow::directory(self.0, path, false) {
                    Links { volume: self.0, directory: directory.as_fd() }.remove_temporary_names()?;
                }
            }

            for path in &paths {
                match nofollow::remove(self.0, path) {
                    // The directory of another program, which is why the name could not be created.
                    Err(e) if e.kind() == io::ErrorKind::IsADirectory => {}
                    result => result?,
                }
            }

            nofollow::remove_all(self.0, &generation)?;
        }

        [DATA, TEMPORARY].iter().try_for_each(|name| nofollow::remove(self.0, name))
    }

    fn all(self) -> io::Result<Vec<String>> {
        Ok(nofollow::list(self.0, "")?.into_iter().filter(|name| name.starts_with(GENERATION)).collect())
    }

    pub(super) fn current(self) -> io::Result<Option<String>> {
        // The link is read, because a list of the volume would grow with its files.
        let Ok(target) = readlinkat(self.0, DATA, Vec::new()) else { return Ok(None) };
        let name = target.to_string_lossy().into_owned();
        if !name.starts_with(GENERATION) || name.contains('/') {
            return Ok(None);
        }

        match statat(self.0, &name, AtFlags::SYMLINK_NOFOLLOW) {
            Ok(_) => Ok(Some(name)),
            Err(Errno::NOENT | Errno::NAMETOOLONG) => Ok(None),
            Err(e) => Err(e.into()),
        }
    }

    fn paths(self, generation: &str) -> io::Result<BTreeSet<String>> {
        let mut paths = Vec::new();
        nofollow::walk(self.0, generation.to_owned(), &mut paths)?;
        Ok(paths.iter().filter_map(|path| Some(path.split_once('/')?.1.to_owned())).collect())
    }

    fn top(self) -> Links<'a> {
        Links { volume: self.0, directory: self.0 }
    }

    fn is_sticky(self) -> io::Result<bool> {
        Ok(Mode::from_raw_mode(fstat(self.0)?.st_mode).contains(Mode::SVTX | Mode::WOTH))
    }
}

/// Reads a file from the current generation, because its name at the top of the volume may be any link.
pub(crate) fn read_current_file(volume: &Path, name: &str) -> io::Result<Zeroizing<Vec<u8>>> {
    let volume = std::fs::File::open(volume)?;
    let generation = Generations(volume.as_fd()).current()?.ok_or(io::ErrorKind::NotFound)?;
    nofollow::read(volume.as_fd(), &format!("{generation}/{name}"), TOTAL_BYTES_MAX)
}

/// For another process than the one that writes. Returns `None` while the current generation is `known`, and if it was
/// replaced during the read.
pub(crate) fn read_new_generation(volume: BorrowedFd<'_>, known: &str) -> io::Result<Option<(String, Tree)>> {
    let generations = Generations(volume);
    let Some(name) = generations.current()?.filter(|name| name != known) else { return Ok(None) };
    let tree = generations.read();

    if generations.current()?.as_ref() == Some(&name) { Ok(Some((name, tree?))) } else { Ok(None) }
}

/// The names of the files in each directory. The top has an empty path.
fn by_directory(paths: &BTreeSet<String>) -> BTreeMap<&str, Vec<&str>> {
    let mut directories: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for path in paths {
        let (directory, name) = path.rsplit_once('/').unwrap_or(("", path));
        directories.entry(directory).or_default().push(name);
    }
    directories
}

#[cfg(test)]
mod tests;
