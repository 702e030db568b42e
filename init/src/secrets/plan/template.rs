//! The texts of Secrets and ConfigMaps, split at their references.
//!
//! A text is split before any value is put into it. So a value from Vault is never searched for references.

use std::borrow::Cow;
use std::fmt::Display;
use std::path::PathBuf;

use references::line::{Line, Target};
use references::place::{Outline, Unfit};
use references::text::{self, Piece, Position};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::Plan;
use super::snapshot::{Destination, StartFiles, Text, object_of};
use crate::exit::{Cause, ExitError};
use crate::variables::Get;
use crate::vault::Secret;

/// What SECRET_RESOLVE adds to a plan.
pub(crate) struct Resolved {
    /// The directories of the copies.
    pub(crate) volumes: Vec<PathBuf>,
    /// The containers that need a file of variables, even an empty one.
    pub(crate) containers: Vec<String>,
    /// As they were at the pod's start.
    pub(crate) templates: Vec<Template>,
    /// `None` in `keep`, which finds them in the volumes.
    pub(crate) start_files: Option<StartFiles>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Template {
    /// The object and the key.
    pub(crate) origin: String,
    pub(crate) destination: Destination,
    segments: Vec<Segment>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Segment {
    Text(Secret),
    /// An index into the plan's entries.
    Part(usize),
}

impl Resolved {
    pub(crate) fn volume_name(&self, volume: usize) -> Cow<'_, str> {
        self.volumes[volume].file_name().unwrap_or_default().to_string_lossy()
    }

    pub(crate) fn templates_of(&self, volume: usize) -> impl Iterator<Item = &Template> {
        self.templates.iter().filter(move |template| template.volume() == Some(volume))
    }
}

impl Template {
    /// `entry_of` returns the index of a reference in the plan. An error does not quote the text, which may have passwords
    /// in it.
    pub(super) fn parse(
        text: Text,
        get: Get<'_>,
        mut entry_of: impl FnMut(Line) -> Result<usize, String>,
    ) -> Result<Self, ExitError> {
        let origin = |line: usize| format!("{}, line {line}", text.origin);
        let failed = |line: usize, why: &dyn Display| {
            ExitError::new(Cause::Reference, format!("Invalid reference in {}: {why}.", origin(line)))
        };

        let literal = |text: String| Segment::Text(Secret(text.into()));
        let is_file = matches!(text.destination, Destination::File { .. });
        let mut segments = Vec::new();
        for piece in text::scan(&text.content.0) {
            match piece {
                Piece::Text(text) => segments.push(literal(text.to_owned())),
                Piece::Invalid { line, error } => return Err(failed(line, &error)),
                Piece::Reference { line, words, position, quotes } => {
                    let is_in_file = is_file && position != Position::WholeValue;
                    let target = Target::Part { number: 0, origin: origin(line), is_in_file };
                    let mut parsed =
                        Line::new(target, words.split_whitespace(), get).map_err(|why| failed(line, &why))?;
                    if is_in_file {
                        parsed.options.encoding = parsed.options.encoding.map(|encoding| encoding.within(quotes));
                    }

                    let encoding = parsed.options.encoding.filter(|_| is_file);
                    let missing = encoding.map_or(Ok(""), |encoding| encoding.missing_quotes(position, quotes));
                    let missing = missing.map_err(|why| failed(line, &why))?;
                    let part = Segment::Part(entry_of(parsed).map_err(|why| failed(line, &why))?);
                    if missing.is_empty() {
                        segments.push(part);
                    } else {
                        segments.extend([literal(missing.to_owned()), part, literal(missing.chars().rev().collect())]);
                    }
                }
            }
        }

        Ok(Self { origin: text.origin, destination: text.destination, segments })
    }

    pub(super) fn object(&self) -> &str {
        object_of(&self.origin)
    }

    /// `None` for a variable.
    pub(crate) fn volume(&self) -> Option<usize> {
        match self.destination {
            Destination::File { volume, .. } => Some(volume),
            Destination::Variable { .. } => None,
        }
    }

    /// The indexes of its entries in the plan.
    pub(crate) fn parts(&self) -> impl Iterator<Item = usize> {
        self.segments.iter().filter_map(|segment| match segment {
            Segment::Part(number) => Some(*number),
            Segment::Text(_) => None,
        })
    }

    pub(crate) fn is_one_reference(&self) -> bool {
        let has_text = |segment: &Segment| matches!(segment, Segment::Text(text) if !text.0.is_empty());

        self.parts().count() == 1 && !self.segments.iter().any(has_text)
    }

    /// Whether both write the same text to the same place. `is_same_part` compares an entry of each plan.
    pub(super) fn is_same(&self, other: &Self, is_same_part: impl Fn(usize, usize) -> bool) -> bool {
        let is_same_segment = |pair: (&Segment, &Segment)| match pair {
            (Segment::Text(own), Segment::Text(other)) => own.0 == other.0,
            (Segment::Part(own), Segment::Part(other)) => is_same_part(*own, *other),
            _ => false,
        };
        self.destination == other.destination
            && self.segments.len() == other.segments.len()
            && self.segments.iter().zip(&other.segments).all(is_same_segment)
    }

    /// See [`Outline::fill`]. `part` returns the value of an entry.
    pub(crate) fn fill<'a>(
        &self,
        plan: &Plan,
        part: impl Fn(usize) -> &'a [u8],
        bytes_max: usize,
    ) -> Result<Zeroizing<Vec<u8>>, Box<Unfit>> {
        let mut outline = Outline::default();
        for segment in &self.segments {
            match segment {
                Segment::Text(text) => outline.push_text(&text.0),
                Segment::Part(entry) => outline.push_reference(plan.entries[*entry].options.encoding),
            }
        }

        outline.fill(self.destination.holder(&self.origin), self.parts().map(part), bytes_max)
    }
}
