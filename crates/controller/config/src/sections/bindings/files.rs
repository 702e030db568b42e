//! Reads the files of `bindings.path` into memory, within limits, and without parsing them.

use std::path::{Path, PathBuf};
use std::{fs, io};

use zeroize::Zeroizing;

use domain::binding::MAX_BINDINGS;

/// All files together. A ConfigMap holds no more.
pub(super) const MAX_BYTES: usize = 1024 * 1024;

/// One file for each binding. All files are read every ten seconds.
pub(super) const MAX_FILES: usize = MAX_BINDINGS;

/// The content of the files, in the order of their names. Equal contents give equal bindings.
#[derive(Clone, PartialEq, Eq)]
pub struct BindingContents(pub(super) Vec<(String, Zeroizing<Vec<u8>>)>);

/// The error names the path.
pub(super) fn read(path: &Path) -> Result<BindingContents, String> {
    let unreadable = |path: &Path, cause: io::Error| format!("{}: {cause}", path.display());
    let mut contents = Vec::new();
    let mut bytes = 0;
    for file in yaml_files(path).map_err(|cause| unreadable(path, cause))? {
        let content = util::files::read(&file).map_err(|cause| unreadable(&file, cause))?;
        bytes += content.len();
        if bytes > MAX_BYTES {
            return Err(format!("{}: more than {MAX_BYTES} bytes of bindings: use patterns", path.display()));
        }
        contents.push((file.file_name().unwrap_or(file.as_os_str()).display().to_string(), content));
    }

    Ok(BindingContents(contents))
}

/// The file at `path`, or the `*.yaml` files of the directory. Skips hidden names, such as the kubelet's `..data`.
fn yaml_files(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !fs::metadata(path)?.is_dir() {
        return Ok(vec![path.to_owned()]);
    }

    let mut files = Vec::new();
    for entry in fs::read_dir(path)? {
        let name = entry?.file_name();
        if name.to_str().is_some_and(|name| name.ends_with(".yaml") && !name.starts_with('.')) {
            files.push(path.join(name));
        }
        if files.len() > MAX_FILES {
            return Err(io::Error::other(format!("more than {MAX_FILES} files: put several bindings into one")));
        }
    }

    files.sort();
    Ok(files)
}
