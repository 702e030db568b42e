//! The text of a file, and its line numbers. `--fix` adds lines, but a finding names those of the user's file.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use zeroize::Zeroizing;

use super::Node;
use crate::error::{InputError, Problem};

/// The new text for each range of bytes. No two ranges overlap.
pub(crate) type Edits = BTreeMap<(usize, usize), Zeroizing<String>>;

/// A file, standard input, or an edited part of one.
#[derive(Clone)]
pub(crate) struct Input {
    pub(crate) name: Rc<str>,
    pub(crate) text: Rc<Zeroizing<String>>,
    first_line: usize,
    /// The offset in `text` of each line break that the user's file has.
    line_breaks: Rc<OnceCell<Vec<usize>>>,
}

impl Input {
    pub(crate) fn new(name: &str, text: Zeroizing<String>) -> Self {
        Self { name: name.into(), text: Rc::new(text), first_line: 1, line_breaks: Rc::default() }
    }

    /// Returns this part of the text, in which all edits lie.
    pub(crate) fn edited(&self, part: &Range<usize>, edits: &Edits) -> Self {
        let skipped = self.line_breaks().partition_point(|line_break| *line_break < part.start);
        let mut old_breaks = self.line_breaks()[skipped..].iter().copied().peekable();
        let mut new_breaks = Vec::new();

        let mut parts = Vec::new();
        let mut copied = part.start;
        let mut written = 0;
        let last = ((part.end, part.end), "");
        for ((start, end), new) in edits.iter().map(|(range, new)| (*range, new.as_str())).chain([last]) {
            parts.extend([&self.text[copied..start], new]);
            let new_end = written + (start - copied) + new.len();
            while let Some(old) = old_breaks.next_if(|old| *old < end) {
                // All of the new text counts as the first line that it replaces.
                new_breaks.push(if old < start { written + (old - copied) } else { new_end.saturating_sub(1) });
            }

            copied = end;
            written = new_end;
        }

        Self {
            name: Rc::clone(&self.name),
            text: Rc::new(parts.concat().into()),
            first_line: self.first_line + skipped,
            line_breaks: Rc::new(new_breaks.into()),
        }
    }

    /// A value in base64 or with `\n` has more lines than the file shows.
    pub(crate) fn line_in(&self, value: &Node, line_in_value: usize) -> usize {
        let first = self.line_at(value.span.start);
        let last = self.line_at(value.span.end.saturating_sub(1));
        (first + line_in_value - 1).min(last).max(first)
    }

    pub(crate) fn error_at(&self, offset: usize, problem: Problem) -> InputError {
        InputError::At { file: self.name.to_string(), line: self.line_at(offset), problem }
    }

    fn line_at(&self, offset: usize) -> usize {
        self.first_line + self.line_breaks().partition_point(|line_break| *line_break < offset)
    }

    fn line_breaks(&self) -> &[usize] {
        self.line_breaks.get_or_init(|| self.text.match_indices('\n').map(|(offset, _)| offset).collect())
    }
}
