//! The annotation `vault-all-keys`: the pod wants a variable for each key of these secrets.
//!
//! A line is `PATH [except=KEY]...`. It changes nothing in the pod, and lets `secrets` report a key that the pod lacks.

use std::fmt;

use crate::line::REFERENCES_MAX;
use crate::variable::is_valid_name;
use crate::{Source, encode};

/// The annotation's name without its prefix.
pub const NAME: &str = "all-keys";

/// Kubernetes allows no longer key in a Secret.
const KEY_BYTES_MAX: usize = 253;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AllKeys {
    pub source: Source,
    /// These keys are left out on purpose. They are percent-encoded.
    except: Vec<String>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("a line of vault-all-keys is invalid. Write PATH, and except=KEY for each key that the pod leaves out")]
pub struct InvalidLine;

/// Why some keys of a secret get no variable.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeysError {
    #[error("the pod would have {0} references, and takes {REFERENCES_MAX}. Use a file with format=export.")]
    TooMany(usize),
    #[error(
        "these keys cannot be the names of variables: {0:?}. A name starts with a letter or _, and continues with \
         letters, digits, _, . or -. Rename each, or leave it out with --except KEY."
    )]
    Names(Vec<String>),
    #[error("the secret has no key for a variable. Check the path.")]
    None,
}

/// Fails unless each key can be a variable of the same name. `references` counts all of the pod, with these.
pub fn check_keys(keys: &[&str], references: usize) -> Result<(), KeysError> {
    match references {
        0 => return Err(KeysError::None),
        1..=REFERENCES_MAX => {}
        _ => return Err(KeysError::TooMany(references)),
    }

    let invalid = keys.iter().filter(|key| !is_valid_name(key) || key.len() > KEY_BYTES_MAX);
    let invalid = Vec::from_iter(invalid.map(|key| (*key).to_owned()));
    if invalid.is_empty() { Ok(()) } else { Err(KeysError::Names(invalid)) }
}

pub fn parse(text: &str) -> Result<Vec<AllKeys>, InvalidLine> {
    text.lines().filter(|line| !line.trim().is_empty()).map(parse_line).collect()
}

fn parse_line(line: &str) -> Result<AllKeys, InvalidLine> {
    let mut words = line.split_whitespace();
    let reference = crate::parse(words.next().unwrap_or_default()).map_err(|_| InvalidLine)?;
    let except: Option<Vec<String>> = words.map(|word| word.strip_prefix("except=").map(str::to_owned)).collect();

    match except {
        Some(except) if reference.key.is_none() => Ok(AllKeys { source: reference.source, except }),
        _ => Err(InvalidLine),
    }
}

impl AllKeys {
    pub fn new(source: Source, except: &[String]) -> Self {
        Self { source, except: except.iter().map(|key| encode(key).to_string()).collect() }
    }

    /// Also leaves out the keys that `other` leaves out.
    pub fn merge(&mut self, other: &Self) {
        self.except.extend(other.except.iter().cloned());
        self.except.sort();
        self.except.dedup();
    }

    /// Returns the line of `vault-secret-env` for a key.
    pub fn line(&self, key: &str) -> String {
        format!("{key}={}#{}", self.source, encode(key))
    }

    pub fn wants(&self, key: &str) -> bool {
        !self.except.contains(&encode(key).to_string())
    }
}

impl fmt::Display for AllKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.source)?;
        self.except.iter().try_for_each(|key| write!(f, " except={key}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_keeps_any_key_and_path() {
        let source = crate::parse("~/my%20shop/db?version=2").unwrap().source;
        let written = AllKeys::new(source, &["a b\nc".to_owned(), "except=%".to_owned()]);

        let read = parse(&format!("\r\n{written}\r\nkv/b\n")).unwrap();
        assert_eq!((read.len(), &read[0]), (2, &written));
        assert!(!read[0].wants("a b\nc") && !read[0].wants("except=%") && read[0].wants("a"));
    }

    #[test]
    fn key_or_second_path_is_an_error() {
        for line in ["kv/a#key", "kv/a kv/b", "kv", "true"] {
            assert_eq!(parse(line), Err(InvalidLine), "{line}");
        }
    }
}
