//! Where the configuration is read from: `--config`, then the variable [`LOCAL_CONFIG`], then the default path.
//!
//! The content must never be printed: it may hold a token.

use std::ffi::OsString;
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

/// The default path, relative to the working directory.
pub const DEFAULT_PATH: &str = "kubernetes-vault.yml";

/// The default path for the image's entry point. Pods of the Go version mount their ConfigMap there and pass no
/// argument.
pub const IMAGE_PATH: &str = "/kubernetes-vault/kubernetes-vault.yml";

/// An environment variable that may hold the whole configuration. The Go version's entry point writes it to a file;
/// this version does not, because the root file system may be read-only.
pub const LOCAL_CONFIG: &str = "KUBERNETES_VAULT_LOCAL_CONFIG";

/// A larger file is not a configuration, but a wrong path or a device.
const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// No `Debug`: it may hold the configuration, and that may hold a token.
#[derive(Clone)]
pub struct Source(Kind);

#[derive(Clone)]
enum Kind {
    File(PathBuf),
    Variable(Zeroizing<Vec<u8>>),
}

impl Source {
    pub fn file(path: impl Into<PathBuf>) -> Self {
        Self(Kind::File(path.into()))
    }

    /// `named` is the path of `--config`; an empty `variable` counts as unset.
    pub fn choose(named: Option<&Path>, variable: Option<OsString>, default: &str) -> Self {
        match (named, variable.filter(|text| !text.is_empty())) {
            (Some(path), _) => Self::file(path),
            (None, Some(text)) => Self(Kind::Variable(Zeroizing::new(text.into_encoded_bytes()))),
            (None, None) => Self::file(default),
        }
    }

    pub(super) fn read(&self) -> io::Result<Zeroizing<Vec<u8>>> {
        match &self.0 {
            Kind::File(path) => read_file(path),
            Kind::Variable(text) => Ok(text.clone()),
        }
    }
}

/// The path, or the name of the variable.
impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Kind::File(path) => path.display().fmt(f),
            Kind::Variable(_) => write!(f, "${LOCAL_CONFIG}"),
        }
    }
}

fn read_file(path: &Path) -> io::Result<Zeroizing<Vec<u8>>> {
    let mut bytes = Zeroizing::new(Vec::new());
    File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other(format!("larger than {MAX_FILE_BYTES} bytes")));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(named: Option<&str>, variable: Option<&str>) -> String {
        Source::choose(named.map(Path::new), variable.map(OsString::from), IMAGE_PATH).to_string()
    }

    #[test]
    fn flag_overrides_variable_and_default() {
        assert_eq!(chosen(Some("/a.yml"), Some("vault: {}")), "/a.yml");
        assert_eq!(chosen(None, Some("vault: {}")), "$KUBERNETES_VAULT_LOCAL_CONFIG");
        assert_eq!(chosen(None, Some("")), IMAGE_PATH);
        assert_eq!(chosen(None, None), IMAGE_PATH);
    }

    #[test]
    fn variable_is_read_unchanged() {
        let source = Source::choose(None, Some("log: {}\n".into()), DEFAULT_PATH);
        assert_eq!(source.read().unwrap().as_slice(), b"log: {}\n");
    }
}
