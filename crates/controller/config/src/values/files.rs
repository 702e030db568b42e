//! Checks at startup that the files named in the configuration can be read.
//!
//! A path is repeated in a message only if it cannot be a secret that was written to the wrong key.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use crate::yaml::keys::looks_like_token;
use crate::yaml::section::{Context, Located};

pub(crate) fn readable(setting: Located<String>, cx: &mut Context<'_>) -> Option<PathBuf> {
    let Located { value, location } = setting;
    if is_content(&value) {
        cx.problem(&location, "must be the path of a file, not its content");
        return None;
    }

    let path = PathBuf::from(&value);
    if let Err(error) = try_read(&path) {
        // A variable in the path may contain a token: `/certs/$VAULT_TOKEN`.
        let shown = if wire::words::has_token(&value) { "(withheld)" } else { &value };
        cx.problem(&location, format!("names a file that cannot be read: {shown}: {error}"));
        return None;
    }

    Some(path)
}

/// The value is a token or a PEM block instead of a path.
fn is_content(value: &str) -> bool {
    value.contains("-----BEGIN") || value.chars().any(char::is_control) || looks_like_token(value)
}

fn try_read(path: &Path) -> io::Result<()> {
    if !fs::metadata(path)?.is_file() {
        // Opening a pipe would block until something writes to it.
        return Err(io::Error::other("not a regular file"));
    }
    File::open(path)?.read(&mut [0; 1]).map(drop)
}
