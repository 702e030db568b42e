//! What went wrong, and what to do about it.
//!
//! These are two fields, not one text to split: a cause may quote Vault or Kubernetes, with any punctuation.

use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Problem {
    /// One sentence without its period.
    cause: Arc<str>,
    remedy: Option<Arc<str>>,
}

impl Problem {
    pub fn new(cause: impl Into<Arc<str>>, remedy: impl Into<Arc<str>>) -> Self {
        Self { cause: cause.into(), remedy: Some(remedy.into()) }
    }

    pub fn cause(&self) -> &str {
        &self.cause
    }

    pub fn remedy(&self) -> Option<&str> {
        self.remedy.as_deref()
    }

    /// Puts `context` in front of the cause.
    #[must_use]
    pub fn within(&self, context: &str) -> Self {
        Self { cause: format!("{context}{}", self.cause).into(), remedy: self.remedy.clone() }
    }

    /// Puts `note` after the cause.
    #[must_use]
    pub fn followed_by(&self, note: &str) -> Self {
        Self { cause: format!("{}{note}", self.cause).into(), remedy: self.remedy.clone() }
    }
}

impl From<&str> for Problem {
    fn from(cause: &str) -> Self {
        Self { cause: cause.into(), remedy: None }
    }
}

impl From<String> for Problem {
    fn from(cause: String) -> Self {
        Self { cause: cause.into(), remedy: None }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.cause)?;
        self.remedy.iter().try_for_each(|remedy| write!(f, "; {remedy}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_never_split_into_a_remedy() {
        let said = Problem::from("Vault answers 500: a; b");
        assert_eq!((said.cause(), said.remedy()), ("Vault answers 500: a; b", None));
        let advised = Problem::new("Vault says \"a; b\"", "unseal it").within("login: ");
        assert_eq!(advised.remedy(), Some("unseal it"));
        assert_eq!(advised.to_string(), "login: Vault says \"a; b\"; unseal it");
    }
}
