//! Reads and watches the small files that the configuration names. Limits their size, never blocks on a pipe, and wipes
//! what it read. The commands also replace a file here.

use std::fs::{self, File};
use std::io::{self, Read, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use aws_lc_rs::digest::{Context, SHA256};
use zeroize::Zeroizing;

/// Certificate chains, CA bundles and tokens take a few kilobytes; a larger file is the wrong one.
const BYTES_MAX: u64 = 1024 * 1024;

/// The files are small and mostly cached. The kubelet itself takes up to a minute to update a mounted Secret.
pub const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Reads a regular file of at most a mebibyte, without a byte order mark. The content may be a key, so it is wiped on
/// drop.
pub fn read(path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    let size = match fs::metadata(path)? {
        about if about.is_file() => about.len(),
        _ => return Err(io::Error::other("not a regular file")),
    };

    // Growing the buffer would leave copies that are not wiped.
    let mut bytes = Zeroizing::new(Vec::with_capacity(usize::try_from(size.min(BYTES_MAX)).unwrap_or_default() + 1));
    File::open(path)?.take(BYTES_MAX + 1).read_to_end(&mut bytes)?;

    if bytes.len() as u64 > BYTES_MAX {
        return Err(io::Error::other(format!("larger than {BYTES_MAX} bytes")));
    }

    // In a CA bundle, the mark would hide the first certificate from applications. A token never has one.
    let mark_length = bytes.len() - wire::byte_order_mark::strip_from_bytes(&bytes).len();
    bytes.drain(..mark_length);
    Ok(bytes)
}

/// Replaces a user's file in one step. It keeps its permissions, and a link keeps pointing to it.
pub fn replace(path: &Path, text: &str) -> io::Result<()> {
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.into());
    let mut file = temporary_beside(&target)?;
    file.write_all(text.as_bytes())?;
    if let Ok(old) = target.metadata() {
        file.as_file().set_permissions(old.permissions())?;
    }

    file.as_file().sync_all()?;
    file.persist(&target).map(drop).map_err(|error| error.error)
}

pub fn temporary_beside(path: &Path) -> io::Result<tempfile::NamedTempFile> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let readable = std::os::unix::fs::PermissionsExt::from_mode(0o666);

    tempfile::Builder::new().permissions(readable).tempfile_in(directory.unwrap_or(Path::new(".")))
}

/// Detects changed files by content: the kubelet updates a mounted Secret by swapping a symlink, which file times and
/// inodes do not show. A missing or unreadable file counts as a content of its own.
#[derive(Default)]
pub struct WatchedFiles {
    paths: Vec<PathBuf>,
    seen: Option<[u8; 32]>,
}

impl WatchedFiles {
    /// Takes the current content as unchanged.
    pub fn new(paths: impl IntoIterator<Item = PathBuf>) -> Self {
        let mut watched = Self { paths: paths.into_iter().collect(), seen: None };
        watched.changed();
        watched
    }

    /// Whether a file has changed since the last call. Reads all files; they are small enough to do so on the async
    /// runtime.
    pub fn changed(&mut self) -> bool {
        let mut context = Context::new(&SHA256);
        for path in &self.paths {
            match read(path) {
                Ok(bytes) => {
                    context.update(&[0]);
                    context.update(&(bytes.len() as u64).to_be_bytes());
                    context.update(&bytes);
                }
                Err(_) => context.update(&[1]),
            }
        }

        let now = context.finish().as_ref().try_into().ok();
        let changed = now != self.seen;
        self.seen = now;
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_mark_is_left_out() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for (content, read_as) in [("\u{feff}hvs.a\r\n", "hvs.a\r\n"), ("\u{feff}", ""), ("a\u{feff}", "a\u{feff}")] {
            fs::write(file.path(), content).unwrap();
            assert_eq!(read(file.path()).unwrap().as_slice(), read_as.as_bytes());
        }
    }

    #[test]
    fn each_change_is_reported_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        fs::write(path("one"), "1").unwrap();

        let mut watched = WatchedFiles::new([path("one"), path("two")]);
        assert!(!watched.changed());

        fs::write(path("two"), "").unwrap();
        assert!(watched.changed(), "a new file");

        fs::write(path("one"), "2").unwrap();
        assert!(watched.changed());

        fs::remove_file(path("two")).unwrap();
        assert!(watched.changed(), "a removed file");
        assert!(!watched.changed());
    }

    // The kubelet's layout: the file is a symlink to `..data/tls.crt`, and `..data` is swapped.
    #[test]
    fn a_swapped_link_is_a_change() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for (version, content) in [("v1", "old"), ("v2", "new")] {
            fs::create_dir(path(version)).unwrap();
            fs::write(path(version).join("tls.crt"), content).unwrap();
        }

        std::os::unix::fs::symlink("v1", path("..data")).unwrap();
        std::os::unix::fs::symlink("..data/tls.crt", path("tls.crt")).unwrap();

        let mut watched = WatchedFiles::new([path("tls.crt")]);
        std::os::unix::fs::symlink("v2", path("..data_tmp")).unwrap();
        fs::rename(path("..data_tmp"), path("..data")).unwrap();
        assert!(watched.changed());
        assert!(!watched.changed());
    }

    #[test]
    fn folders_and_large_files_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        assert!(read(folder.path()).unwrap_err().to_string().contains("not a regular file"));
        let large = folder.path().join("large");
        fs::write(&large, vec![b'x'; 1024 * 1024 + 1]).unwrap();
        assert!(read(&large).unwrap_err().to_string().contains("larger than"));
    }
}
