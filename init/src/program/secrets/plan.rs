//! Parses SECRET_FILES and SECRET_ENV: what to read from Vault, and where to write it.
//!
//! In a plan, no name leaves its directory, and no two entries write to the same place.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use super::reference::{self, Reference, ReferenceError, Source};
use crate::exit::Failure;
use crate::variables::{flag, interval, invalid};

const SECRETS_PATH: &str = "/vault/secrets";
const SECRET_ENV_PATH: &str = "/vault/env";

/// The default of Vault Agent, too.
const REFRESH_INTERVAL: Duration = Duration::from_secs(300);

/// Each reference may cost a request, and `keep` has a schedule for each.
const REFERENCES_MAX: usize = 256;

/// The longest file name in Linux. It also applies to a whole path, and so limits the depth.
pub(super) const NAME_BYTES_MAX: usize = 255;

/// The longest name of a container in Kubernetes.
const CONTAINER_BYTES_MAX: usize = 63;

/// How much of an invalid line is quoted, so that the remedy fits into the log line.
const QUOTED_BYTES_MAX: usize = 200;

/// All containers that mount the volume can read the file, whatever their user.
pub(super) const MODE: u32 = 0o444;

pub(crate) struct Plan {
    /// In the order of their first use.
    pub(crate) sources: Vec<Source>,
    /// SECRET_REFRESH_INTERVAL: how often `keep` reads a static secret again.
    pub(crate) refresh_interval: Duration,
    /// DISCARD_TOKEN: the token is never written, and is revoked after the last read.
    pub(crate) discard_token: bool,
    pub(super) entries: Vec<Entry>,
    pub(super) files_path: PathBuf,
    pub(super) env_path: PathBuf,
}

/// One line.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) target: Target,
    /// An index into [`Plan::sources`].
    pub(super) source: usize,
    /// `None`: the whole secret.
    pub(super) key: Option<String>,
    pub(super) is_base64: bool,
    pub(super) mode: u32,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Target {
    File(String),
    /// One file for each key. The name ends with a slash.
    Directory(String),
    Variable {
        container: String,
        name: String,
    },
}

#[derive(Debug, thiserror::Error)]
enum LineError {
    #[error(transparent)]
    Reference(#[from] ReferenceError),
    #[error("it has no reference. Write NAME=REFERENCE, without spaces around =")]
    NoReference,
    #[error(
        "the name is not a path inside the directory. Use at most {NAME_BYTES_MAX} bytes, and no part that is empty, is \
         `.`, or starts with `..`"
    )]
    FileName,
    #[error(
        "the name is not CONTAINER/VARIABLE. A variable starts with a letter or _, and continues with letters, digits, \
         _, . or -"
    )]
    VariableName,
    #[error(
        "an option is unknown or repeated. Write each reference on its own line, and a space in it as %20. Files take \
         format=json, decode=base64 and mode=0440; variables take decode=base64"
    )]
    Option,
    #[error("the mode is not an octal number from 0400 to 0777. Write for example mode=0440")]
    Mode,
    #[error("it has no key. Add #KEY directly after the path, or for a whole secret use NAME/= or format=json")]
    NoKey,
    #[error("a variable takes one key. Add #KEY directly after the path")]
    VariableWithoutKey,
    #[error("a directory gets all keys. Remove #KEY, or the / after the name")]
    DirectoryWithKey,
    #[error("format=json writes the whole secret into one file. Use it without NAME/, #KEY and decode")]
    Json,
    #[error("an earlier line has {0}. Use another name")]
    Conflict(String),
    #[error("there are more than {REFERENCES_MAX} references. Use NAME/= or format=json for whole secrets")]
    TooMany,
}

type TargetParser = fn(&str) -> Result<Target, LineError>;

impl Plan {
    /// `None`: the pod has no references.
    pub(crate) fn read(get: &dyn Fn(&str) -> Option<String>) -> Result<Option<Self>, Failure> {
        let path = |name, default: &str| PathBuf::from(get(name).as_deref().unwrap_or(default));
        let mut plan = Self {
            sources: Vec::new(),
            refresh_interval: interval(get, "SECRET_REFRESH_INTERVAL", REFRESH_INTERVAL)?,
            discard_token: flag(get, "DISCARD_TOKEN", false)?,
            entries: Vec::new(),
            files_path: path("SECRETS_PATH", SECRETS_PATH),
            env_path: path("SECRET_ENV_PATH", SECRET_ENV_PATH),
        };
        for (variable, target) in [("SECRET_FILES", file as TargetParser), ("SECRET_ENV", variable)] {
            let text = get(variable).unwrap_or_default();
            // A file from a Windows editor may start with a byte order mark.
            let lines = text.trim_start_matches('\u{feff}').lines().flat_map(|line| line.split('\r'));
            for (index, line) in lines.enumerate() {
                plan.add(line, target).map_err(|why| {
                    let quoted = line[..line.floor_char_boundary(QUOTED_BYTES_MAX)].trim();
                    invalid(format!("Invalid {variable}, line {} ({quoted}): {why}.", index + 1))
                })?;
            }
        }
        if plan.entries.is_empty() && plan.discard_token {
            return Err(invalid("DISCARD_TOKEN needs SECRET_FILES or SECRET_ENV: the pod would get nothing."));
        }
        Ok((!plan.entries.is_empty()).then_some(plan))
    }

    fn add(&mut self, line: &str, target: TargetParser) -> Result<(), LineError> {
        let line = without_quotes(line);
        let mut words = line.split_whitespace().take_while(|word| !word.starts_with('#'));
        let Some(first) = words.next() else { return Ok(()) };
        let pair = first.split_once('=').filter(|(_, reference)| !reference.is_empty());
        let (name, reference) = pair.ok_or(LineError::NoReference)?;
        let target = target(name)?;
        let Reference { source, key } = reference::parse(reference.strip_prefix("vault:").unwrap_or(reference))?;
        let index = self.sources.iter().position(|other| *other == source).unwrap_or(self.sources.len());
        let entry = Entry::new(target, index, key, words)?;
        match self.entries.iter().find(|other| other.target.overlaps(&entry.target)) {
            // An admission policy that runs twice may repeat a line.
            Some(other) if *other == entry => return Ok(()),
            Some(other) => return Err(LineError::Conflict(other.target.to_string())),
            None if self.entries.len() == REFERENCES_MAX => return Err(LineError::TooMany),
            None => self.entries.push(entry),
        }
        if index == self.sources.len() {
            self.sources.push(source);
        }
        Ok(())
    }
}

impl Entry {
    fn new<'a>(
        target: Target,
        source: usize,
        key: Option<String>,
        options: impl Iterator<Item = &'a str>,
    ) -> Result<Self, LineError> {
        let (mut is_json, mut is_base64, mut mode) = (false, false, None);
        for option in options {
            match option.to_ascii_lowercase().split_once('=') {
                Some(("decode", "base64")) if !is_base64 => is_base64 = true,
                _ if target.is_variable() => return Err(LineError::Option),
                Some(("format", "json")) if !is_json => is_json = true,
                Some(("mode", digits)) if mode.is_none() => {
                    // `keep` must be able to read the file back.
                    let number = u32::from_str_radix(digits, 8).ok().filter(|mode| (0o400..=0o777).contains(mode));
                    mode = Some(number.ok_or(LineError::Mode)?);
                }
                _ => return Err(LineError::Option),
            }
        }
        match (&target, &key) {
            (Target::File(_), None) if is_json && !is_base64 => {}
            _ if is_json => return Err(LineError::Json),
            (Target::File(_), None) => return Err(LineError::NoKey),
            (Target::Variable { .. }, None) => return Err(LineError::VariableWithoutKey),
            (Target::Directory(_), Some(_)) => return Err(LineError::DirectoryWithKey),
            _ => {}
        }
        Ok(Self { target, source, key, is_base64, mode: mode.unwrap_or(MODE) })
    }
}

/// Removes the quotes of `NAME="REFERENCE OPTION"`, which a shell or an env file would need.
fn without_quotes(line: &str) -> String {
    let unquoted = line.split_once('=').and_then(|(name, rest)| {
        let quote = rest.chars().next().filter(|first| matches!(first, '"' | '\''))?;
        let (inside, after) = rest[1..].split_once(quote)?;
        Some(format!("{name}={inside}{after}"))
    });
    unquoted.unwrap_or_else(|| line.to_owned())
}

fn file(name: &str) -> Result<Target, LineError> {
    let directory = name.strip_suffix('/');
    if name.len() > NAME_BYTES_MAX || !directory.unwrap_or(name).split('/').all(is_file_name) {
        return Err(LineError::FileName);
    }
    Ok(if directory.is_some() { Target::Directory(name.to_owned()) } else { Target::File(name.to_owned()) })
}

/// Names that start with `..` are reserved, as in a mounted Secret.
pub(super) fn is_file_name(name: &str) -> bool {
    !matches!(name, "" | ".")
        && !name.starts_with("..")
        && name.len() <= NAME_BYTES_MAX
        && !name.contains(|c: char| c == '/' || c.is_control())
}

fn variable(name: &str) -> Result<Target, LineError> {
    let (container, name) = name.split_once('/').ok_or(LineError::VariableName)?;
    let is_valid = (1..=CONTAINER_BYTES_MAX).contains(&container.len())
        && container.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
        && name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
    let target = Target::Variable { container: container.to_owned(), name: name.to_owned() };
    is_valid.then_some(target).ok_or(LineError::VariableName)
}

impl Target {
    pub(super) fn is_variable(&self) -> bool {
        matches!(self, Self::Variable { .. })
    }

    /// Whether both have the same name, or one is inside the other.
    fn overlaps(&self, other: &Self) -> bool {
        let (Self::File(one) | Self::Directory(one), Self::File(two) | Self::Directory(two)) = (self, other) else {
            return self == other;
        };
        one.split_terminator('/').zip(two.split_terminator('/')).all(|(one, two)| one == two)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(name) => write!(f, "the file {name}"),
            Self::Directory(name) => write!(f, "the directory {name}"),
            Self::Variable { container, name } => write!(f, "the variable {container}/{name}"),
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
