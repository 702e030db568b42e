//! Maps images to local programs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use super::root::SYSTEM;

/// A local program that runs instead of an image.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    pub(crate) program: PathBuf,
    pub(crate) arguments: Vec<String>,
    pub(crate) environment: Vec<(String, String)>,
    pub(crate) path: Option<String>,
    pub(crate) files: Vec<(PathBuf, String)>,
}

impl Image {
    /// Runs this program, which the container sees as `/<file name>`.
    pub fn new(program: impl Into<PathBuf>) -> Self {
        Self { program: program.into(), ..Self::default() }
    }

    /// The default arguments (CMD).
    #[must_use]
    pub fn args<I: IntoIterator<Item = S>, S: Into<String>>(mut self, arguments: I) -> Self {
        self.arguments = arguments.into_iter().map(Into::into).collect();
        self
    }

    /// A variable of the image (ENV).
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.environment.push((name.into(), value.into()));
        self
    }

    /// The path of the program in the container. Not below /usr, /bin or /lib, which come from this machine.
    #[must_use]
    pub fn at(mut self, path: &str) -> Self {
        self.path = Some(path.into());
        self
    }

    /// Adds a local file or directory, read-only, at a path in the container.
    #[must_use]
    pub fn file(mut self, source: impl Into<PathBuf>, path: &str) -> Self {
        self.files.push((source.into(), path.into()));
        self
    }

    pub(crate) fn entry_point(&self) -> String {
        self.path.clone().unwrap_or_else(|| {
            let name = self.program.file_name().unwrap_or_default();
            format!("/{}", name.to_string_lossy())
        })
    }
}

/// Images by name.
#[derive(Clone, Debug, Default)]
pub struct Images(BTreeMap<String, Image>);

impl Images {
    /// Adds an image under its full reference or its name without a tag.
    pub fn add(&mut self, name: &str, mut image: Image) -> Result<()> {
        ensure!(image.program.is_file(), "image {name}: there is no program {}", image.program.display());
        let libraries = library_folders(&image.program)?;
        image.files.extend(libraries.into_iter().map(|folder| (folder.clone(), folder.display().to_string())));
        self.0.insert(name.to_owned(), image);
        Ok(())
    }

    /// Finds an image by its full reference, else without tag and digest.
    pub(crate) fn find(&self, reference: &str) -> Option<&Image> {
        self.0.get(reference).or_else(|| self.0.get(without_tag(reference)))
    }
}

/// Directories of shared libraries outside of the system's ones, for example of RocksDB in the cache.
fn library_folders(program: &Path) -> Result<BTreeSet<PathBuf>> {
    // ldd fails for a static program, which needs none.
    let output = Command::new("ldd").arg(program).output().context("cannot start ldd: put it on PATH")?;
    let printed = String::from_utf8_lossy(&output.stdout);
    let libraries = printed.lines().filter_map(|line| line.split_once("=> /")?.1.split(" (").next());
    let outside = |path: &&str| !SYSTEM.iter().any(|folder| path.starts_with(&format!("{folder}/")));
    Ok(libraries.filter(outside).filter_map(|path| Some(Path::new("/").join(path).parent()?.to_owned())).collect())
}

/// `registry:5000/name:tag@sha256:…` is `registry:5000/name`.
fn without_tag(reference: &str) -> &str {
    let name = reference.split('@').next().unwrap_or(reference);
    match name.rsplit_once(':') {
        Some((before, tag)) if !tag.contains('/') => before,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_and_digests_are_optional() {
        assert_eq!(without_tag("a/b:1.2"), "a/b");
        assert_eq!(without_tag("host:5000/a"), "host:5000/a");
        assert_eq!(without_tag("host:5000/a:1@sha256:ff"), "host:5000/a");
        assert_eq!(without_tag("a"), "a");
    }

    #[test]
    fn a_full_reference_wins_over_the_name() {
        let mut images = Images::default();
        images.add("a", Image::new("/bin/sh")).unwrap();
        images.add("a:2", Image::new("/bin/sh").at("/two")).unwrap();
        assert_eq!(images.find("a:1").unwrap().entry_point(), "/sh");
        assert_eq!(images.find("a:2").unwrap().entry_point(), "/two");
        assert!(images.find("b").is_none());
    }

    #[test]
    fn a_missing_program_is_refused() {
        let error = Images::default().add("a", Image::new("/no/such")).unwrap_err();
        assert!(error.to_string().contains("/no/such"));
    }
}
