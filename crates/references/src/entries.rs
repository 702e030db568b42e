//! Collects the lines of one pod, and refuses those that overlap or exceed a limit. `lint` uses the init container's code.

use crate::Source;
use crate::line::{FILES_MAX, Line, LineError, Options, REFERENCES_MAX, Target};

/// One reference may go into several variables and texts, with other options. Each value for a text takes a file.
const VALUES_MAX: usize = 2 * REFERENCES_MAX;

/// A [`Line`] whose source is an index into the pod's sources.
#[derive(Debug, PartialEq, Eq)]
pub struct Entry {
    pub source: usize,
    /// Entries with the same source and key have the same number, and the numbers have no gap.
    reference: usize,
    pub target: Target,
    pub key: Option<String>,
    pub options: Options,
}

/// Returns the index of the new entry, or of an equal one. `describe` may have the user's name for the entry at an index.
pub fn add(
    sources: &mut Vec<Source>,
    entries: &mut Vec<Entry>,
    line: Line,
    describe: impl Fn(usize) -> Option<String>,
) -> Result<usize, LineError> {
    let source_index = sources.iter().position(|other| *other == line.source).unwrap_or(sources.len());
    if let Some(index) = entries.iter().position(|other| other.is_same_part(source_index, &line)) {
        return Ok(index);
    }

    let Line { mut target, source, key, options } = line;
    if let Target::Part { number, .. } = &mut target {
        *number = entries.len();
    }

    let reference = match entries.iter().find(|other| other.source == source_index && other.key == key) {
        Some(same) => same.reference,
        None => entries.iter().map(|other| other.reference + 1).max().unwrap_or(0),
    };
    let entry = Entry { source: source_index, reference, target, key, options };

    for (index, other) in entries.iter().enumerate() {
        // An admission policy that runs twice may repeat a line.
        if *other == entry {
            return Ok(index);
        }
        if other.target.overlaps(&entry.target) {
            return Err(LineError::Conflict(describe(index).unwrap_or_else(|| other.target.to_string())));
        }
    }

    let is_file = entry.target.is_file();
    let of_its_kind = entries.iter().filter(|other| other.target.is_file() == is_file).count();
    if is_file && of_its_kind == FILES_MAX {
        return Err(LineError::TooManyFiles);
    }
    if reference == REFERENCES_MAX || !is_file && of_its_kind == VALUES_MAX {
        return Err(LineError::TooMany);
    }

    entries.push(entry);
    if source_index == sources.len() {
        sources.push(source);
    }

    Ok(entries.len() - 1)
}

impl Entry {
    /// Whether both are parts of texts, and always have the same value. `source` is the index of the line's source.
    pub fn is_same_part(&self, source: usize, line: &Line) -> bool {
        let Target::Part { is_in_file, .. } = self.target else { return false };
        let is_same_kind = matches!(line.target, Target::Part { is_in_file: same, .. } if same == is_in_file);

        is_same_kind && self.source == source && self.key == line.key && self.options == line.options
    }
}
