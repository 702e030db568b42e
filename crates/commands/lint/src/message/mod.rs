//! The code, the cause and the remedy of each finding. A code is part of the JSON output, and never changes.
//!
//! A message may have names and parsed references, but no other part of a value.

mod pods;
mod readers;
mod references;
mod unchecked;

use std::collections::BTreeSet;

use serde::{Serialize, Serializer};

pub(crate) use self::pods::*;
pub(crate) use self::readers::*;
pub(crate) use self::references::*;
pub(crate) use self::unchecked::*;

/// A longer list of names would hide the remedy.
const NAMES_MAX: usize = 50;

const IGNORE: &str = "the annotation pod.boostport.com/vault-unresolved-references: ignore";
const ADD_LABEL: &str = "Give the pod template the label pod.boostport.com/vault-approle or vault-role";
const USE_LABEL: &str =
    "Remove the pod's own init container of kubernetes-vault and its annotation, and use the label.";
const OWN_SECRET: &str = "an existing Secret, which you also pass to lint with --existing FILE";
const REAL_SECRET: &str = "a Secret that the chart kubernetes-vault-secrets writes (docs/kubernetes-secrets.md)";

/// The text lists the findings in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Severity {
    /// It never changes the exit code.
    Note,
    Advice,
    /// lint cannot tell whether this part is right. It shows no reference.
    Unchecked,
    /// The same for a part with a reference, so `--fix` stops.
    UncheckedReference,
    Error,
}

impl Severity {
    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Note => "note",
            Self::Advice => "advice",
            Self::Unchecked | Self::UncheckedReference => "unchecked",
            Self::Error => "error",
        }
    }

    pub(crate) fn is_unchecked(self) -> bool {
        matches!(self, Self::Unchecked | Self::UncheckedReference)
    }
}

impl Serialize for Severity {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.word())
    }
}

#[derive(Clone)]
pub(crate) struct Message {
    pub(crate) severity: Severity,
    pub(crate) code: &'static str,
    pub(crate) cause: String,
    pub(crate) remedy: String,
}

/// What a pod template needs for one reference in a Secret or ConfigMap.
pub(crate) enum Need<'a> {
    Object(&'a str),
    Variable { container: &'a str, name: &'a str, object: &'a str },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Malformed {
    NoKey,
    NotBase64,
    NotText,
    Notation,
    VariableName,
    DefinedTwice,
    UrlEncoded,
    InvalidLine,
    UnknownContainer,
    RepeatedLine,
    Comment,
}

fn error(code: &'static str, cause: impl Into<String>, remedy: impl Into<String>) -> Message {
    Message { severity: Severity::Error, code, cause: cause.into(), remedy: remedy.into() }
}

fn advice(code: &'static str, cause: impl Into<String>, remedy: impl Into<String>) -> Message {
    Message { severity: Severity::Advice, ..error(code, cause, remedy) }
}

fn unchecked(code: &'static str, cause: impl Into<String>, remedy: impl Into<String>) -> Message {
    Message { severity: Severity::Unchecked, ..error(code, cause, remedy) }
}

/// The remedy names the way out, because `--fix` stops.
fn unchecked_reference(code: &'static str, cause: impl Into<String>, remedy: impl std::fmt::Display) -> Message {
    let remedy = format!("{remedy} If you have checked that it works, add --allow-unchecked KIND/NAME.");

    Message { severity: Severity::UncheckedReference, ..error(code, cause, remedy) }
}

fn note(code: &'static str, cause: impl Into<String>, remedy: impl Into<String>) -> Message {
    Message { severity: Severity::Note, ..error(code, cause, remedy) }
}

fn listed(names: &BTreeSet<String>) -> String {
    let first: Vec<&str> = names.iter().take(NAMES_MAX).map(String::as_str).collect();
    match names.len() - first.len() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
