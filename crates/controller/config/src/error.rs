//! Problems and warnings of a configuration, one line each: the key, the line of the file, what is accepted.
//!
//! A message never contains a value of the file, because a token may be at the wrong key. Paths of files are the
//! exception: see `files`.

use std::fmt;
use std::io;

/// A problem, or a warning about something that works but is probably a mistake.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Diagnostic {
    /// The full key, `vault.addr`; empty for the file as a whole.
    pub(super) key: String,
    pub(super) line: Option<usize>,
    /// Continues a sentence that starts with the key.
    pub(super) text: String,
}

impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = if self.key.is_empty() { "the file" } else { &self.key };
        match self.line {
            Some(line) => write!(f, "{key} (line {line}) {}", self.text),
            None => write!(f, "{key} {}", self.text),
        }
    }
}

/// `Display` gives the complete report, which may take several lines.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read the configuration file {path}: {cause}; give its path with --config")]
    Read { path: String, cause: io::Error },
    #[error("{}", report(.problems, .warnings))]
    Invalid {
        /// Never empty.
        problems: Vec<Diagnostic>,
        /// A misspelt key is often the reason why the right one is missing.
        warnings: Vec<Diagnostic>,
    },
}

impl ConfigError {
    /// Empty if the file could not be read.
    pub fn problems(&self) -> &[Diagnostic] {
        match self {
            Self::Read { .. } => &[],
            Self::Invalid { problems, .. } => problems,
        }
    }
}

fn report(problems: &[Diagnostic], warnings: &[Diagnostic]) -> String {
    let mut out = format!("the configuration has {}", list("problem", problems));
    if !warnings.is_empty() {
        out.push_str(&format!("\n\nand {}", list("warning", warnings)));
    }
    out
}

fn list(noun: &str, diagnostics: &[Diagnostic]) -> String {
    let plural = if diagnostics.len() == 1 { "" } else { "s" };
    let mut out = format!("{} {noun}{plural}:\n", diagnostics.len());
    for diagnostic in diagnostics {
        out.push_str(&format!("\n* {diagnostic}"));
    }
    out
}
