//! The files with the Vault token: written after each login, and read by `keep`.

use std::io;
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use wire::gojson::{self, Value};
use wire::limits::BODY_BYTES_MAX;
use zeroize::Zeroizing;

use super::directory::{Directory, read_file};
use crate::clock;
use crate::exit::ExitError;
use crate::vault::{LoginAnswer, Secret, VaultOptions};

pub(crate) const NAME: &str = "vault-token";
pub(crate) const CA: &str = "ca.crt";
const BARE: &str = "token";
/// Not part of `vault-token`, which has the bytes of the Go version.
const OPTIONS: &str = ".vault-options";
/// With `token_num_uses`: how many the token in the file had when `keep` got it.
const USES: &str = ".token-uses";

pub(crate) const NAMES: [&str; 5] = [NAME, CA, BARE, OPTIONS, USES];

/// A Vault token has some hundred bytes.
const BYTES_MAX: usize = 64 << 10;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TokenFile {
    pub(crate) client_token: Secret,
    /// In seconds. Zero: the token never expires.
    pub(crate) lease_duration: u32,
    pub(crate) renewable: bool,
    pub(crate) vault_addr: String,
    /// The time from the login until the file was read.
    #[serde(skip)]
    pub(crate) age: Duration,
}

/// Writes `vault-token` last, so that the other files exist when it appears.
pub(crate) fn write(
    directory: &Directory,
    login: &LoginAnswer,
    address: &str,
    options: &VaultOptions,
    bare: bool,
) -> Result<(), ExitError> {
    if options.namespace.is_none() && options.server_name.is_none() {
        directory.remove(OPTIONS)?;
    } else {
        let namespace = options.namespace.as_deref().map_or(Value::Null, Value::String);
        let server_name = options.server_name.as_deref().map_or(Value::Null, Value::String);
        directory.write(OPTIONS, &gojson::object(&[("namespace", namespace), ("serverName", server_name)]))?;
    }
    write_uses(directory, login, 0)?;
    if bare {
        directory.write_replaceable(BARE, login.client_token.0.as_bytes())?;
    }
    directory.write(NAME, &content(login, address))
}

/// `spent`: the requests that the init container has made with the token.
pub(crate) fn write_uses(directory: &Directory, login: &LoginAnswer, spent: usize) -> Result<(), ExitError> {
    if login.num_uses == 0 {
        return directory.remove(USES);
    }
    directory.write(USES, login.num_uses.saturating_sub(spent).to_string().as_bytes())
}

/// `None`: there is no limit.
pub(crate) fn read_uses(directory: &Path) -> Option<u32> {
    str::from_utf8(&read_file(&directory.join(USES), BYTES_MAX).ok()?).ok()?.parse().ok()
}

fn content(login: &LoginAnswer, address: &str) -> Zeroizing<Vec<u8>> {
    gojson::object(&[
        ("clientToken", Value::String(&login.client_token.0)),
        ("accessor", Value::String(&login.accessor)),
        ("leaseDuration", Value::Number(login.lease_duration)),
        ("renewable", Value::Bool(login.renewable)),
        ("vaultAddr", Value::String(address)),
    ])
}

pub(crate) fn remove(directory: &Directory, bare: bool) -> Result<(), ExitError> {
    directory.remove(NAME)?;
    if bare { directory.remove(BARE) } else { Ok(()) }
}

/// The token's files before a login that may have to be undone.
pub(crate) struct Backup([Option<Zeroizing<Vec<u8>>>; NAMES.len()]);

impl Backup {
    pub(crate) fn take(directory: &Path) -> Self {
        Self(NAMES.map(|name| read_file(&directory.join(name), BODY_BYTES_MAX).ok()))
    }

    /// An error with one file does not skip the others.
    pub(crate) fn restore(&self, directory: &Directory) -> Result<(), ExitError> {
        let results = NAMES.into_iter().zip(&self.0).map(|(name, content)| match content {
            Some(content) if name == BARE => directory.write_replaceable(name, content),
            Some(content) => directory.write(name, content),
            None => directory.remove(name),
        });
        results.collect::<Vec<_>>().into_iter().collect()
    }
}

pub(crate) fn read_options(directory: &Path) -> io::Result<VaultOptions> {
    let Ok(options) = read_file(&directory.join(OPTIONS), BYTES_MAX) else { return Ok(VaultOptions::default()) };
    serde_json::from_slice(&options)
        .map_err(|_| io::Error::other(format!("the init container did not write {OPTIONS}")))
}

pub(crate) fn read_cas(directory: &Path) -> Option<Vec<u8>> {
    read_file(&directory.join(CA), BODY_BYTES_MAX).ok().map(|pem| pem.to_vec())
}

pub(crate) fn read(directory: &Path) -> io::Result<TokenFile> {
    let path = directory.join(NAME);
    // The parser's error may quote the content.
    let invalid = |_| io::Error::other("the init container did not write it");
    let mut file: TokenFile = serde_json::from_slice(&read_file(&path, BYTES_MAX)?).map_err(invalid)?;
    let written = path.metadata()?.modified()?;
    file.age = std::time::SystemTime::from(clock::now()).duration_since(written).unwrap_or_default();
    Ok(file)
}
