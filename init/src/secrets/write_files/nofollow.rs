//! File operations below an open directory that never follow a symbolic link.
//!
//! Another container may be able to write to the volume. It must not make this one read or write elsewhere.

use std::fs::{File, FileTimes};
use std::io::{self, Read as _, Write as _};
use std::time::UNIX_EPOCH;

use references::line::NAME_BYTES_MAX;
use rustix::fd::{AsFd as _, BorrowedFd, OwnedFd};
use rustix::fs::{AtFlags, Dir, Mode, OFlags, fchmod, fstat, linkat, mkdirat, openat, statat, unlinkat};
use rustix::io::Errno;
use zeroize::Zeroizing;

use crate::secrets::tree::FILES_MAX;

/// All users can enter a directory. The mode of a file decides who reads it.
const DIRECTORY_MODE: Mode = Mode::from_raw_mode(0o755);

/// A generation, a name and a key are shorter. This limits the depth of a recursion.
const PATH_BYTES_MAX: usize = 3 * NAME_BYTES_MAX;

const FLAGS: OFlags = OFlags::NOFOLLOW.union(OFlags::CLOEXEC);

/// Opens the directory that contains `path`, and returns the last part of `path`. `create`: missing directories too.
pub(super) fn parent<'a>(root: BorrowedFd<'_>, path: &'a str, create: bool) -> io::Result<(OwnedFd, &'a str)> {
    let (directories, name) = path.rsplit_once('/').unwrap_or(("", path));
    let mut parent = root.try_clone_to_owned()?;
    for name in directories.split_terminator('/') {
        let is_new =
            create && mkdirat(&parent, name, DIRECTORY_MODE).map_or_else(ignore(Errno::EXIST), |()| Ok(true))?;
        parent = openat(&parent, name, FLAGS | OFlags::DIRECTORY, Mode::empty())?;

        if is_new {
            // The umask does not apply to fchmod. With the inherited setgid bit, files get the pod's fsGroup.
            fchmod(&parent, DIRECTORY_MODE | (Mode::from_raw_mode(fstat(&parent)?.st_mode) & Mode::SGID))?;
        }
    }

    Ok((parent, name))
}

/// Opens a directory. An empty `path` is `root`.
pub(super) fn directory(root: BorrowedFd<'_>, path: &str, create: bool) -> io::Result<OwnedFd> {
    Ok(parent(root, &format!("{path}/"), create)?.0)
}

/// Gives a file a second name, and creates the directories of that name.
pub(super) fn link(root: BorrowedFd<'_>, existing: &str, new: &str) -> io::Result<()> {
    let (from, existing) = parent(root, existing, false)?;
    let (to, new) = parent(root, new, true)?;
    Ok(linkat(from, existing, to, new, AtFlags::empty())?)
}

fn ignore(expected: Errno) -> impl Fn(Errno) -> Result<bool, Errno> {
    move |error| if error == expected { Ok(false) } else { Err(error) }
}

/// Creates a new file and its directories. It is not synced: after a crash of the node, the init container runs again.
pub(super) fn create(root: BorrowedFd<'_>, path: &str, mode: u32, content: &[u8]) -> io::Result<()> {
    let (parent, name) = parent(root, path, true)?;
    let mut file =
        File::from(openat(&parent, name, FLAGS | OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL, Mode::RUSR)?);
    file.write_all(content)?;
    file.set_times(FileTimes::new().set_accessed(UNIX_EPOCH))?;
    Ok(fchmod(&file, Mode::from_raw_mode(mode))?)
}

/// Returns the content of a file with at most `most` bytes. The buffer never grows.
pub(super) fn read(root: BorrowedFd<'_>, path: &str, most: usize) -> io::Result<Zeroizing<Vec<u8>>> {
    let (parent, name) = parent(root, path, false)?;
    // Without NONBLOCK, a named pipe would stop the process.
    let open = |flags| openat(&parent, name, FLAGS | OFlags::NONBLOCK | flags, Mode::empty());

    // Only the owner of a file may leave its access time alone.
    let mut file = File::from(open(OFlags::NOATIME).or_else(|_| open(OFlags::empty()))?);
    let length = usize::try_from(file.metadata()?.len()).ok().filter(|length| *length <= most);
    let mut content = Zeroizing::new(vec![0; length.ok_or(io::ErrorKind::FileTooLarge)?]);
    file.read_exact(&mut content)?;
    Ok(content)
}

/// Whether another program has read a file. [`create`] sets the access time to zero, and [`read`] leaves it alone.
pub(super) fn was_read(root: BorrowedFd<'_>, path: &str) -> io::Result<bool> {
    let (parent, name) = parent(root, path, false)?;
    Ok(statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?.st_atime != 0)
}

/// The names in a directory. `path` is empty, or ends with a slash.
pub(super) fn list(root: BorrowedFd<'_>, path: &str) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in Dir::read_from(parent(root, path, false)?.0)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if !matches!(name.as_str(), "." | "..") {
            names.push(name);
        }
    }

    Ok(names)
}

/// Adds the paths of all files below `path`, or `path` itself if it is not a directory.
pub(super) fn walk(root: BorrowedFd<'_>, path: String, files: &mut Vec<String>) -> io::Result<()> {
    if path.len() > PATH_BYTES_MAX || files.len() >= FILES_MAX {
        return Err(io::Error::other("it contains files of another program"));
    }

    match list(root, &format!("{path}/")) {
        Ok(names) => names.iter().try_for_each(|name| walk(root, format!("{path}/{name}"), files)),
        Err(e) if matches!(Errno::from_io_error(&e), Some(Errno::NOTDIR | Errno::LOOP)) => {
            files.push(path);
            Ok(())
        }
        Err(e) => Err(e),
    }
}

/// Removes a file if it exists, and then the directories that it leaves empty.
pub(super) fn remove(root: BorrowedFd<'_>, path: &str) -> io::Result<()> {
    let unlink =
        |path, flags| parent(root, path, false).and_then(|(parent, name)| Ok(unlinkat(parent.as_fd(), name, flags)?));
    match unlink(path, AtFlags::empty()) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
        _ => {}
    }

    let _ = path.rmatch_indices('/').try_for_each(|(end, _)| unlink(&path[..end], AtFlags::REMOVEDIR));
    Ok(())
}

/// Removes a directory with all that it contains, or a file.
pub(super) fn remove_all(root: BorrowedFd<'_>, path: &str) -> io::Result<()> {
    let (parent, name) = parent(root, path, false)?;
    match unlinkat(&parent, name, AtFlags::empty()) {
        Err(Errno::ISDIR) if path.len() <= PATH_BYTES_MAX => {}
        result => return Ok(result?),
    }

    for child in list(root, &format!("{path}/"))? {
        remove_all(root, &format!("{path}/{child}"))?;
    }

    Ok(unlinkat(&parent, name, AtFlags::REMOVEDIR)?)
}
