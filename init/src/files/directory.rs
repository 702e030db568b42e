//! The credentials directory. Each file appears complete and with its final mode, or not at all.
//!
//! Other containers of the pod can write to the directory. It is therefore opened once and used through its
//! descriptor, names of temporary files are random, and symbolic links are not followed.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use rustix::fd::{AsFd as _, BorrowedFd, OwnedFd};
use rustix::fs::{AtFlags, Dir, Mode, OFlags, fchmod, fstat, openat, renameat, statat, unlinkat};
use rustix::io::Errno;
use zeroize::Zeroizing;

use crate::exit::{Cause, ExitError};

/// All containers of the pod can read the files, whatever their user, and none can change them.
const FILE_MODE: Mode = Mode::from_raw_mode(0o444);

/// Only the user of this container can read the file.
const PRIVATE_MODE: Mode = Mode::RUSR;

/// The prefix of temporary files. Tools that list credentials skip names with a dot.
const TEMPORARY: &str = ".kubernetes-vault-init.";

/// Without NONBLOCK, a named pipe would stop the process.
const READ_FLAGS: OFlags = OFlags::NOFOLLOW.union(OFlags::NONBLOCK).union(OFlags::CLOEXEC);

pub(crate) struct Directory {
    fd: OwnedFd,
    /// For errors: the variable and its value.
    name: String,
}

impl Directory {
    pub(crate) fn open(path: &Path) -> Result<Self, ExitError> {
        Self::open_as("CREDENTIALS_PATH", path)
    }

    /// Opens the directory in `variable`, removes temporary files of an earlier run, and checks that it is writable.
    pub(crate) fn open_as(variable: &str, path: &Path) -> Result<Self, ExitError> {
        // Without a trailing slash or dot, with which the kernel would follow a symbolic link.
        let plain: std::path::PathBuf = path.components().collect();
        let name = format!("{variable} ({})", path.display());
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let fd = rustix::fs::open(&plain, flags, Mode::empty()).map_err(|e| {
            let is_link = std::fs::symlink_metadata(&plain).is_ok_and(|meta| meta.is_symlink());
            let why = if is_link { "it is a symbolic link".to_owned() } else { io::Error::from(e).to_string() };
            unwritable(&name, &why)
        })?;

        let directory = Self { fd, name };
        directory.sweep();
        directory.check()?;
        Ok(directory)
    }

    /// Checks that a file can be created.
    pub(crate) fn check(&self) -> Result<(), ExitError> {
        self.make_temporary()
            .and_then(|(_, name)| Ok(unlinkat(&self.fd, &name, AtFlags::empty())?))
            .map_err(|e| self.unwritable(&e.to_string()))
    }

    /// Writes a file, and replaces an existing one or a symbolic link.
    pub(crate) fn write(&self, name: &str, content: &[u8]) -> Result<(), ExitError> {
        self.replace(name, content, FILE_MODE).map_err(|e| self.error(name, &e))
    }

    pub(crate) fn write_private(&self, name: &str, content: &[u8]) -> Result<(), ExitError> {
        self.replace(name, content, PRIVATE_MODE).map_err(|e| self.error(name, &e))
    }

    /// A container with our user and a writable mount may overwrite this file.
    pub(crate) fn write_replaceable(&self, name: &str, content: &[u8]) -> Result<(), ExitError> {
        self.replace(name, content, FILE_MODE | Mode::WUSR).map_err(|e| self.error(name, &e))
    }

    /// Refuses a symbolic link, and a file of another user.
    pub(crate) fn read_own(&self, name: &str, most: usize) -> io::Result<Zeroizing<Vec<u8>>> {
        let file = openat(&self.fd, name, READ_FLAGS, Mode::empty())?;
        if fstat(&file)?.st_uid != rustix::process::geteuid().as_raw() {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        read_open_file(file.into(), most)
    }

    /// Removes a file, if it exists.
    pub(crate) fn remove(&self, name: &str) -> Result<(), ExitError> {
        match unlinkat(&self.fd, name, AtFlags::empty()) {
            Ok(()) | Err(Errno::NOENT) => Ok(()),
            Err(e) => Err(self.error(name, &e.into())),
        }
    }

    /// Checks that an existing file can be replaced. In a sticky directory, such as a memory volume, only its owner can.
    pub(crate) fn check_replaceable(&self, name: &str) -> Result<(), ExitError> {
        let Ok(file) = statat(&self.fd, name, AtFlags::SYMLINK_NOFOLLOW) else { return Ok(()) };
        let owner = file.st_uid;
        let user = rustix::process::geteuid().as_raw();
        // This cannot remove a file, but the kernel checks the permission before the type.
        if owner == user || unlinkat(&self.fd, name, AtFlags::REMOVEDIR) != Err(Errno::PERM) {
            return Ok(());
        }

        let why = format!(
            "{name} belongs to user {owner}, this container runs as user {user}, and in this volume only the owner can \
             replace a file. Give `keep` and the init container the same runAsUser"
        );
        Err(self.unwritable(&why))
    }

    /// Whether the file exists, and belongs to another user.
    pub(crate) fn is_foreign(&self, name: &str) -> bool {
        let user = rustix::process::geteuid().as_raw();
        statat(&self.fd, name, AtFlags::SYMLINK_NOFOLLOW).is_ok_and(|file| file.st_uid != user)
    }

    pub(crate) fn fd(&self) -> BorrowedFd<'_> {
        self.fd.as_fd()
    }

    /// Whether both are one directory, also if it is mounted twice.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        let id = |directory: &Self| fstat(&directory.fd).map(|stat| (stat.st_dev, stat.st_ino));
        id(self).is_ok_and(|own| id(other) == Ok(own))
    }

    pub(crate) fn unwritable(&self, why: &str) -> ExitError {
        unwritable(&self.name, why)
    }

    fn error(&self, name: &str, error: &io::Error) -> ExitError {
        self.unwritable(&format!("{name}: {error}"))
    }

    fn replace(&self, name: &str, content: &[u8], mode: Mode) -> io::Result<()> {
        let (mut file, temporary) = self.make_temporary()?;
        let placed = file
            .write_all(content)
            // The umask does not apply to fchmod.
            .and_then(|()| Ok(fchmod(&file, mode)?))
            // DURABILITY: after a crash of the node the name must not exist without the content.
            .and_then(|()| file.sync_all())
            .and_then(|()| Ok(renameat(&self.fd, &temporary, &self.fd, name)?));
        if placed.is_err() {
            let _ = unlinkat(&self.fd, &temporary, AtFlags::empty());
            return placed;
        }

        // DURABILITY: the rename has to survive a crash, too.
        Ok(rustix::fs::fsync(&self.fd)?)
    }

    fn make_temporary(&self) -> io::Result<(File, String)> {
        let random =
            crate::entropy::random().ok_or_else(|| io::Error::other("cannot get random bytes from the kernel"))?;
        let name = format!("{TEMPORARY}{random:016x}");
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let fd = openat(&self.fd, &name, flags, Mode::RUSR | Mode::WUSR)?;
        Ok((File::from(fd), name))
    }

    /// Removes temporary files of a run that was killed. Files that cannot be removed are left.
    fn sweep(&self) {
        let Ok(entries) = Dir::read_from(&self.fd) else {
            return;
        };
        for entry in entries.flatten() {
            if entry.file_name().to_bytes().starts_with(TEMPORARY.as_bytes()) {
                let _ = unlinkat(&self.fd, entry.file_name(), AtFlags::empty());
            }
        }
    }
}

/// Reads a regular file of at most `most` bytes, in a volume to which other containers may write.
pub(crate) fn read_file(path: &Path, most: usize) -> io::Result<Zeroizing<Vec<u8>>> {
    match rustix::fs::open(path, READ_FLAGS, Mode::empty()) {
        Err(Errno::LOOP) => Err(io::Error::other("it is a symbolic link")),
        opened => read_open_file(opened?.into(), most),
    }
}

/// Reads a file that the kubelet has written. Such a file is a link, and no container can replace it.
pub(crate) fn read_projected_file(path: &Path, most: usize) -> io::Result<Zeroizing<Vec<u8>>> {
    read_open_file(File::open(path)?, most)
}

/// The buffer never grows, so it leaves no copy of a secret.
fn read_open_file(mut file: File, most: usize) -> io::Result<Zeroizing<Vec<u8>>> {
    let metadata = file.metadata()?;
    if !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }

    let length = usize::try_from(metadata.len()).ok().filter(|length| *length <= most);
    let length = length.ok_or_else(|| io::Error::other(format!("it is longer than {most} bytes")))?;
    let mut content = Zeroizing::new(vec![0; length]);
    file.read_exact(&mut content)?;
    Ok(content)
}

fn unwritable(name: &str, why: &str) -> ExitError {
    ExitError::new(Cause::Directory, format!("Cannot write to {name}: {why}."))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    fn names(path: &Path) -> Vec<String> {
        let mut names: Vec<_> =
            std::fs::read_dir(path).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    #[test]
    fn file_is_complete_and_readable_by_all() {
        let dir = tempfile::tempdir().unwrap();
        let directory = Directory::open(dir.path()).ok().unwrap();
        assert!(names(dir.path()).is_empty());

        for content in ["first", "second, over a file of mode 0444"] {
            directory.write("vault-token", content.as_bytes()).ok().unwrap();
            let path = dir.path().join("vault-token");
            assert_eq!(std::fs::read_to_string(&path).unwrap(), content);
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o7777, 0o444);
            assert_eq!(names(dir.path()), ["vault-token"]);
        }
    }

    #[test]
    fn symlink_is_replaced_and_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let victim = dir.path().join("victim");
        std::fs::write(&victim, "untouched").unwrap();
        symlink(&victim, dir.path().join("vault-token")).unwrap();
        Directory::open(dir.path()).ok().unwrap().write("vault-token", b"x").ok().unwrap();
        assert_eq!(std::fs::read_to_string(&victim).unwrap(), "untouched");
        assert!(!dir.path().join("vault-token").is_symlink());
    }

    #[test]
    fn only_a_file_of_our_user_is_our_own() {
        let dir = tempfile::tempdir().unwrap();
        let directory = Directory::open(dir.path()).unwrap();
        directory.write("own", b"x").unwrap();
        symlink("own", dir.path().join("link")).unwrap();

        // Only root can give a file away, and for any other user a file of root is foreign.
        directory.write("foreign", b"x").unwrap();

        let is_root = std::os::unix::fs::chown(dir.path().join("foreign"), Some(4711), None).is_ok();
        let names = ["own", "link", if is_root { "foreign" } else { "/etc/passwd" }];
        assert_eq!(names.map(|name| directory.read_own(name, 1 << 20).is_ok()), [true, false, false]);
    }

    #[test]
    fn symlinked_directory_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("real")).unwrap();
        symlink(dir.path().join("real"), dir.path().join("link")).unwrap();

        for name in ["link", "link/", "link/.", "link//"] {
            let failure = Directory::open(&dir.path().join(name)).err().unwrap();
            assert!(failure.what.contains("symbolic link"), "{}", failure.what);
        }

        assert!(Directory::open(&dir.path().join("link/../real/")).is_ok());
    }

    #[test]
    fn failed_write_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("vault-token/x")).unwrap();
        let failure = Directory::open(dir.path()).ok().unwrap().write("vault-token", b"x").err().unwrap();
        assert_eq!(failure.cause, Cause::Directory);
        assert_eq!(names(dir.path()), ["vault-token"]);
    }

    #[test]
    fn old_temporary_files_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(".kubernetes-vault-init.0123"), "half a tok").unwrap();
        std::fs::write(dir.path().join("other"), "").unwrap();
        assert!(Directory::open(dir.path()).is_ok());
        assert_eq!(names(dir.path()), ["other"]);
    }

    #[test]
    fn unwritable_directory_is_refused() {
        for path in ["/nonexistent/x", "/proc/self/status", "/proc/self"] {
            let failure = Directory::open(Path::new(path)).err().unwrap();
            assert_eq!(failure.cause, Cause::Directory);
            assert!(failure.what.contains(path), "{}", failure.what);
        }
    }
}
