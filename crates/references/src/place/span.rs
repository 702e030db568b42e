//! A span is one string or value with a reference in it.

use std::collections::BTreeMap;
use std::ops::Range;

use super::characters::Edges;
use super::in_string::{self, InString};
use super::syntax::Syntax;
use crate::quotes::{self, Grammar, Kind, Quotes, REFERENCE};

pub(super) struct Span {
    /// Without its quotes.
    pub(super) content: Range<usize>,
    pub(super) quotes: Quotes,
    syntax: Syntax,
    /// By the offset of each reference.
    in_strings: BTreeMap<usize, InString>,
}

impl Span {
    /// For a string or a value, whose own quotes and separators count too.
    pub(super) fn new(text: &str, content: Range<usize>, syntax: Syntax) -> Self {
        Self { in_strings: in_string::find(text, content.clone()), ..Self::of_words(content, syntax) }
    }

    /// For text that is not one value.
    pub(super) fn of_words(content: Range<usize>, syntax: Syntax) -> Self {
        Self { content, quotes: Quotes::None, syntax, in_strings: BTreeMap::new() }
    }

    pub(super) fn within(self, quotes: Quotes) -> Self {
        Self { quotes, ..self }
    }

    pub(super) fn syntax_at(&self, text: &str, offset: usize) -> Syntax {
        match &self.syntax {
            Syntax::Unknown(unknown) => {
                Syntax::Unknown(unknown.between(&text[self.content.start..offset], &text[offset + 1..self.content.end]))
            }
            syntax => syntax.clone(),
        }
    }

    pub(super) fn edges_at(&self, text: &str, offset: usize) -> Edges {
        Edges {
            before: text[self.content.start..offset].chars().next_back(),
            after: text[offset + 1..self.content.end].chars().next(),
        }
    }

    pub(super) fn in_string_at(&self, offset: usize) -> InString {
        self.in_strings.get(&offset).cloned().unwrap_or_default()
    }
}

/// `spans` are in the order of the text.
pub(super) fn span_at(spans: &[Span], offset: usize) -> Option<&Span> {
    spans.get(spans.partition_point(|span| span.content.end <= offset)).filter(|span| span.content.contains(&offset))
}

/// Returns each line with its offset, and without its line break.
pub(super) fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    text.split_inclusive('\n').scan(0, |next, line| {
        let start = *next;
        *next += line.len();
        Some((start, line.trim_end_matches(['\n', '\r'])))
    })
}

/// Returns the tokens of `text[range]` that have a reference.
pub(super) fn tokens(text: &str, range: Range<usize>, grammar: Grammar) -> Vec<(Kind, Range<usize>)> {
    let mut all = quotes::tokens(text, range, grammar);
    all.retain(|(_, content)| text[content.clone()].contains(REFERENCE));
    all
}

/// Returns the delimiter of the here-document that follows this line, and whether a shell expands its text.
pub(super) fn here_document(line: &str) -> Option<(&str, bool)> {
    let (before, rest) = line.split_once("<<")?;
    let rest = rest.trim_start_matches(['-', ' ']);
    let unquoted = rest.trim_start_matches(['\\', '"', '\'']);
    let word = unquoted.split([' ', '"', '\'', ';', '|', '>', ')']).next()?;

    let is_word = word.starts_with(|c: char| c.is_alphabetic() || c == '_');
    (is_word && !before.trim_start().starts_with('#')).then_some((word, unquoted == rest))
}
