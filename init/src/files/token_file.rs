//! The files with the Vault token: written after each login, and read by `keep`.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;
use wire::gojson::{self, Value};
use wire::limits::BODY_BYTES_MAX;
use zeroize::Zeroizing;

use super::directory::{Directory, read_file};
use super::state_files::{TOKEN_USES, VAULT_OPTIONS};
use crate::exit::ExitError;
use crate::vault::{LoginAnswer, Secret, VaultOptions};
use crate::{clock, log};

pub(crate) const NAME: &str = "vault-token";
pub(crate) const CA: &str = "ca.crt";
const BARE: &str = "token";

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

/// The files that belong to the token. `bare`: the pod has asked for the file `token`.
pub(crate) fn names(directory: &Directory, bare: bool) -> Vec<&'static str> {
    let mut names = vec![NAME, VAULT_OPTIONS, TOKEN_USES];
    names.extend(is_ours(directory, CA).then_some(CA));
    names.extend((bare && is_ours(directory, BARE)).then_some(BARE));
    names
}

/// A container of another user may write its own `token` or `ca.crt`. If `vault-token` is foreign too, then the init
/// container has that other user.
fn is_ours(directory: &Directory, name: &str) -> bool {
    !directory.is_foreign(name) || directory.is_foreign(NAME)
}

pub(crate) fn remove_cas(directory: &Directory) -> Result<(), ExitError> {
    if is_ours(directory, CA) { directory.remove(CA) } else { Ok(()) }
}

/// Writes `vault-token` last, so that the other files exist when it appears.
pub(crate) fn write(
    directory: &Directory,
    login: &LoginAnswer,
    address: &str,
    options: &VaultOptions,
    bare: bool,
) -> Result<(), ExitError> {
    let fields = [
        ("namespace", &options.namespace),
        ("serverName", &options.server_name),
        ("keyExchange", &options.key_exchange),
    ];
    if fields.iter().all(|(_, value)| value.is_none()) {
        directory.remove(VAULT_OPTIONS)?;
    } else {
        let fields = fields.map(|(key, value)| (key, value.as_deref().map_or(Value::Null, Value::String)));
        directory.write(VAULT_OPTIONS, &gojson::object(&fields))?;
    }

    write_uses(directory, login, 0)?;
    if bare && directory.check_replaceable(BARE).is_err() {
        log::warning(
            "A container of another user has written the file `token`, so only vault-token has the new token.",
        );
    } else if bare {
        directory.write_replaceable(BARE, login.client_token.0.as_bytes())?;
    }

    directory.write(NAME, &content(login, address))
}

/// `spent`: the requests that the init container has made with the token.
pub(crate) fn write_uses(directory: &Directory, login: &LoginAnswer, spent: usize) -> Result<(), ExitError> {
    if login.num_uses == 0 {
        return directory.remove(TOKEN_USES);
    }
    directory.write(TOKEN_USES, login.num_uses.saturating_sub(spent).to_string().as_bytes())
}

/// `None`: there is no limit.
pub(crate) fn read_uses(directory: &Path) -> Option<u32> {
    str::from_utf8(&read_file(&directory.join(TOKEN_USES), BYTES_MAX).ok()?).ok()?.parse().ok()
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
    let has_bare = bare && is_ours(directory, BARE);
    directory.remove(NAME)?;
    if has_bare { directory.remove(BARE) } else { Ok(()) }
}

/// The token's files before a login that may have to be undone.
pub(crate) struct Backup(BTreeMap<&'static str, Option<Zeroizing<Vec<u8>>>>);

impl Backup {
    pub(crate) fn take(directory: &Directory, bare: bool) -> Self {
        let read = |name| (name, directory.read_own(name, BODY_BYTES_MAX).ok());
        Self(names(directory, bare).into_iter().map(read).collect())
    }

    /// An error with one file does not skip the others.
    pub(crate) fn restore(&self, directory: &Directory) -> Result<(), ExitError> {
        let results = self.0.iter().map(|(&name, content)| match content {
            Some(content) if name == BARE => directory.write_replaceable(name, content),
            Some(content) => directory.write(name, content),
            None => directory.remove(name),
        });
        results.collect::<Vec<_>>().into_iter().collect()
    }
}

pub(crate) fn read_options(directory: &Path) -> io::Result<VaultOptions> {
    let Ok(options) = read_file(&directory.join(VAULT_OPTIONS), BYTES_MAX) else { return Ok(VaultOptions::default()) };
    serde_json::from_slice(&options)
        .map_err(|_| io::Error::other(format!("the init container did not write {VAULT_OPTIONS}")))
}

pub(crate) fn read_cas(directory: &Path) -> Option<Vec<u8>> {
    read_file(&directory.join(CA), BODY_BYTES_MAX).ok().map(|pem| pem.to_vec())
}

pub(crate) fn read(directory: &Path) -> io::Result<TokenFile> {
    let path = directory.join(NAME);
    // The parser's error may quote the content.
    let invalid = |_| io::Error::other("the init container did not write it");
    let mut file: TokenFile = serde_json::from_slice(&read_file(&path, BYTES_MAX)?).map_err(invalid)?;
    let written = path.symlink_metadata()?.modified()?;
    file.age = std::time::SystemTime::from(clock::now()).duration_since(written).unwrap_or_default();
    Ok(file)
}
