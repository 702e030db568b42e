//! The texts of Secrets and ConfigMaps, split at their references.
//!
//! A text is split once, before any value is read. So a value from Vault is never searched for references.

use std::path::PathBuf;

use zeroize::Zeroizing;

use super::objects::{Destination, StartFiles};

/// What SECRET_RESOLVE adds to a plan.
pub(super) struct Resolved {
    /// The directories of the copies.
    pub(super) volumes: Vec<PathBuf>,
    /// The containers that need a file of variables, even an empty one.
    pub(super) containers: Vec<String>,
    pub(super) templates: Vec<Template>,
    /// `None` in `keep`, which finds them in the volumes.
    pub(super) start_files: Option<StartFiles>,
}

pub(super) struct Template {
    /// The object and the key.
    pub(super) origin: String,
    pub(super) destination: Destination,
    pub(super) segments: Vec<Segment>,
}

pub(super) enum Segment {
    Text(Zeroizing<String>),
    Part {
        /// An index into the plan's entries.
        number: usize,
        adds_quotes: bool,
    },
}

impl Template {
    /// The pieces of the content, in order. `part` returns the value of an entry.
    pub(super) fn pieces<'a>(&'a self, part: impl Fn(usize) -> &'a [u8]) -> Vec<&'a [u8]> {
        let mut pieces = Vec::new();
        for segment in &self.segments {
            match segment {
                Segment::Text(text) => pieces.push(text.as_bytes()),
                Segment::Part { number, adds_quotes: false } => pieces.push(part(*number)),
                Segment::Part { number, adds_quotes: true } => pieces.extend([b"\"", part(*number), b"\""]),
            }
        }
        pieces
    }
}
