//! Writes the generated files.
//!
//! Overwrites only files that start with the generated header: users keep their own manifests in the same directory. To
//! protect an edited file, remove its first line.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::error::Error;

/// The first line of every generated file. It must not change, or files of earlier versions would not be overwritten.
pub(super) const GENERATED_HEADER: &str =
    "# Made by `kubernetes-vault manifests`. To change it, use its flags or an overlay of your own: docs/install.md";

pub(super) struct File {
    /// Relative to the output directory.
    pub(super) path: String,
    pub(super) text: String,
}

/// Writes all files below `directory`, or none if one would overwrite another program's file.
pub(super) fn write_all(directory: &Path, files: &[File]) -> Result<Vec<PathBuf>, Error> {
    let mut paths = Vec::new();
    for file in files {
        let path = directory.join(&file.path);
        if !may_overwrite(&path, &file.text)? {
            return Err(Error::NotGenerated(path));
        }
        paths.push(path);
    }

    for (file, path) in files.iter().zip(&paths) {
        let parent = path.parent().unwrap_or(directory);
        fs::create_dir_all(parent).map_err(|cause| Error::Write { path: parent.to_owned(), cause })?;
        fs::write(path, &file.text).map_err(|cause| Error::Write { path: path.clone(), cause })?;
    }

    Ok(paths)
}

fn may_overwrite(path: &Path, text: &str) -> Result<bool, Error> {
    match fs::read(path) {
        Ok(found) => Ok(found.starts_with(GENERATED_HEADER.as_bytes()) || found == text.as_bytes()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(true),
        Err(cause) => Err(Error::Write { path: path.to_owned(), cause }),
    }
}
