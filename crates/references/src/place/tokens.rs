//! Splits a text at its quotes and comments. A span is one string or value with a reference in it.

use std::collections::BTreeMap;
use std::ops::Range;

use super::in_string::{self, InString};
use super::syntax::Syntax;
use super::{Edges, REFERENCE};
use crate::text::Quotes;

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

/// Returns the offset of the next `end`, or the end of the text.
pub(super) fn until(text: &str, start: usize, end: &str) -> usize {
    text[start..].find(end).map_or(text.len(), |length| start + length)
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// It ends with its line.
    Bare,
    /// `Unclear` if it never ends.
    Quoted(Quotes),
    /// In three quotes.
    Long(Quotes),
    Comment,
}

#[derive(Clone, Copy)]
pub(super) struct Grammar {
    /// What starts a comment after white space, and what ends it.
    pub(super) comments: &'static [(&'static str, &'static str)],
    pub(super) has_escapes_in_single_quotes: bool,
}

/// Returns the tokens of `text[range]` that have a reference.
pub(super) fn tokens(text: &str, range: Range<usize>, grammar: Grammar) -> Vec<(Kind, Range<usize>)> {
    let text = &text[..range.end];
    let mut found = Vec::new();
    let mut add = |kind, content: Range<usize>| {
        if text[content.clone()].contains(REFERENCE) {
            found.push((kind, content));
        }
    };

    let mut bare_start = range.start;
    let mut offset = range.start;
    while let Some(c) = text[offset..].chars().next() {
        let follows_space = offset == bare_start || text[..offset].ends_with(char::is_whitespace);
        let comment = grammar.comments.iter().find(|(start, _)| follows_space && text[offset..].starts_with(start));

        let (kind, content, next) = match (c, comment) {
            (_, Some((_, end))) => {
                let end = until(text, offset, end);
                (Kind::Comment, offset..end, end)
            }
            ('"' | '\'', _) => quoted(text, offset, c, grammar),
            ('\n', _) => (Kind::Bare, offset..offset, offset + 1),
            _ => {
                offset += c.len_utf8();
                continue;
            }
        };

        add(Kind::Bare, bare_start..offset);
        add(kind, content);
        (bare_start, offset) = (next, next);
    }

    add(Kind::Bare, bare_start..offset);
    found
}

/// Returns the string that starts at `offset`, and the offset after it.
fn quoted(text: &str, offset: usize, quote: char, grammar: Grammar) -> (Kind, Range<usize>, usize) {
    let (quotes, long) = if quote == '"' { (Quotes::Double, "\"\"\"") } else { (Quotes::Single, "'''") };
    let (kind, mark) =
        if text[offset..].starts_with(long) { (Kind::Long(quotes), long) } else { (Kind::Quoted(quotes), &long[..1]) };

    let start = offset + mark.len();
    match closing(text, start, mark, quote == '"' || grammar.has_escapes_in_single_quotes) {
        Some(end) => (kind, start..end, end + mark.len()),
        None => (Kind::Quoted(Quotes::Unclear), start..text.len(), text.len()),
    }
}

/// Returns the offset of the `mark` that ends a string.
pub(super) fn closing(text: &str, start: usize, mark: &str, has_escapes: bool) -> Option<usize> {
    let mut characters = text[start..].char_indices();
    while let Some((length, c)) = characters.next() {
        if c == '\\' && has_escapes {
            characters.next();
        } else if text[start + length..].starts_with(mark) {
            return Some(start + length);
        }
    }

    None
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
