//! The texts of Secrets and ConfigMaps, split at their references.
//!
//! A text is split once, before any value is read. So a value from Vault is never searched for references.

use std::path::PathBuf;

use zeroize::Zeroizing;

use super::snapshot::{Destination, StartFiles};

/// What SECRET_RESOLVE adds to a plan.
pub(crate) struct Resolved {
    /// The directories of the copies.
    pub(crate) volumes: Vec<PathBuf>,
    /// The containers that need a file of variables, even an empty one.
    pub(crate) containers: Vec<String>,
    pub(crate) templates: Vec<Template>,
    /// `None` in `keep`, which finds them in the volumes.
    pub(crate) start_files: Option<StartFiles>,
}

pub(crate) struct Template {
    /// The object and the key.
    pub(crate) origin: String,
    pub(crate) destination: Destination,
    pub(crate) segments: Vec<Segment>,
}

pub(crate) enum Segment {
    Text(Zeroizing<String>),
    Part {
        /// An index into the plan's entries.
        number: usize,
        adds_quotes: bool,
    },
}

impl Template {
    /// The indexes of its entries in the plan.
    pub(crate) fn parts(&self) -> impl Iterator<Item = usize> {
        self.segments.iter().filter_map(|segment| match segment {
            Segment::Part { number, .. } => Some(*number),
            Segment::Text(_) => None,
        })
    }

    /// The pieces of the content, in order. `part` returns the value of an entry.
    pub(crate) fn pieces<'a>(&'a self, part: impl Fn(usize) -> &'a [u8]) -> Vec<&'a [u8]> {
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
