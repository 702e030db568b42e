//! The annotation `vault-all-keys`: the pod wants a variable for each key of these secrets.
//!
//! A line is `PATH [except=KEY]...`. It changes nothing in the pod, and lets `secrets` report a key that the pod lacks.

use std::fmt;

use crate::{Source, encode};

/// The annotation's name without its prefix.
pub const NAME: &str = "all-keys";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AllKeys {
    pub source: Source,
    /// These keys are left out on purpose. They are percent-encoded.
    except: Vec<String>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("a line of vault-all-keys is invalid. Write PATH, and except=KEY for each key that the pod leaves out")]
pub struct InvalidLine;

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
