//! The formats whose strings can stand anywhere in a line: JSON, TOML, PHP and shell scripts.
//!
//! A string of several lines is a text of its own. Its format is unknown.

use std::ops::Range;

use zeroize::Zeroizing;

use super::unknown;
use crate::encoding::Encoding;
use crate::place::span::{Span, here_document, lines, span_at, tokens};
use crate::place::syntax::Syntax;
use crate::quotes::{self, Grammar, Kind, Quotes, REFERENCE};

pub(super) fn json_or_toml(text: &str, format: Encoding) -> Vec<Span> {
    let is_toml = format == Encoding::Toml;
    let mut spans = Vec::new();

    for (kind, content) in tokens(text, 0..text.len(), if is_toml { Grammar::Toml } else { Grammar::Php }) {
        let string = &text[content.clone()];
        let has_only_references = string.chars().all(|c| c == REFERENCE || c.is_whitespace());

        match kind {
            Kind::Comment => spans.push(Span::of_words(content, Syntax::Comment)),
            Kind::Bare => spans.extend(whole_values(text, content)),
            Kind::Quoted(Quotes::Double) if !string.contains('\n') => {
                spans.push(Span::new(text, content, Syntax::JsonString).within(Quotes::Double));
            }
            Kind::Long(Quotes::Double) if has_only_references || !string.contains('\n') => {
                spans.push(Span::new(text, content, Syntax::JsonString).within(Quotes::Double));
            }
            Kind::Quoted(Quotes::Single) if is_toml && !string.contains('\n') => {
                spans.push(Span::new(text, content, Syntax::TomlLiteral).within(Quotes::Single));
            }
            Kind::Long(Quotes::Single) if is_toml && (has_only_references || !string.contains('\n')) => {
                spans.push(Span::new(text, content, Syntax::TomlLongLiteral).within(Quotes::Single));
            }
            Kind::Quoted(_) | Kind::Long(_) | Kind::Unclosed(_) => {}
        }
    }

    spans
}

/// Returns the references that stand for a value without quotes.
fn whole_values(text: &str, bare: Range<usize>) -> impl Iterator<Item = Span> {
    let offsets = text[bare.clone()].match_indices(REFERENCE).map(move |(index, _)| bare.start + index);

    let is_whole = move |offset: &usize| {
        let after = text[offset + 1..].trim_start_matches([' ', '\t']);
        text[..*offset].trim_end().ends_with([':', '=', '[', ','])
            && after.chars().next().is_none_or(|c| ",]}#\r\n".contains(c))
    };
    offsets.filter(is_whole).map(|offset| Span::of_words(offset..offset + 1, Syntax::JsonValue))
}

pub(super) fn php(text: &str) -> Vec<Span> {
    // The quotes in a here-document are text.
    let end = text.find("<<<").unwrap_or(text.len());

    let to_span = |(kind, content): (Kind, Range<usize>)| match kind {
        Kind::Comment => Some(Span::of_words(content, Syntax::Comment)),
        Kind::Quoted(quotes @ (Quotes::Single | Quotes::Double)) if !text[content.clone()].contains('\n') => {
            Some(Span::new(text, content, Syntax::Php(quotes)).within(quotes))
        }
        _ => None,
    };
    tokens(text, 0..end, Grammar::Php).into_iter().filter_map(to_span).collect()
}

pub(super) fn shell(text: &str, is_named: bool) -> Vec<Span> {
    let of_lines = unknown::spans(text);
    let script = without_here_documents(text);
    let mut references = quotes::in_script(&script).into_iter().peekable();
    let mut spans = Vec::new();
    // All references in one string share its span.
    let mut string_end = 0;

    for (start, line) in lines(&script) {
        // These programs read escapes of their own.
        let has_format = is_named || !unknown::runs(line, "sed") && !unknown::runs(line, "printf");

        while let Some((offset, quotes)) = references.next_if(|(offset, _)| *offset < start + line.len()) {
            let Some(token) = span_at(&of_lines, offset).filter(|_| has_format && string_end <= offset) else {
                continue;
            };

            spans.extend(shell_span(text, offset, quotes, token, is_named));
            if token.quotes != Quotes::None && token.quotes == quotes {
                string_end = token.content.end;
            }
        }
    }

    spans
}

/// The quotes in a here-document are text, so its lines become empty. All offsets stay.
fn without_here_documents(text: &str) -> Zeroizing<String> {
    let mut script = Zeroizing::new(String::with_capacity(text.len()));
    // The word that ends the current here-document.
    let mut delimiter = None;

    for line in text.split_inclusive('\n') {
        if let Some(word) = delimiter {
            delimiter = delimiter.filter(|_| line.trim() != word);
            script.extend(std::iter::repeat_n('\n', line.len()));
        } else {
            delimiter = here_document(line.trim_end_matches(['\n', '\r'])).map(|(word, _)| word);
            script.push_str(line);
        }
    }

    script
}

/// `token` is what its line alone shows of the place.
fn shell_span(text: &str, offset: usize, quotes: Quotes, token: &Span, is_named: bool) -> Option<Span> {
    if quotes == Quotes::Unclear {
        return None;
    }
    if quotes != token.quotes {
        return is_named.then(|| Span::of_words(offset..offset + 1, Syntax::Shell(quotes)).within(quotes));
    }

    if quotes == Quotes::None {
        // The start of the span tells an assigned value from an argument.
        let is_assigned = ends_with_assignment(&text[..offset]);
        let start = if is_assigned { offset } else { text.floor_char_boundary(offset.saturating_sub(1)) };
        return Some(Span::of_words(start..offset + 1, Syntax::Shell(quotes)));
    }

    // A longer string may be a command or a script of `sed`, in which the value needs other escapes.
    let content = token.content.clone();
    let opening = &text[..content.start - 1];
    let is_value = content.len() == 1 || opening.ends_with('=') && text[content.clone()].split(' ').nth(1).is_none();

    let has_other_escapes = opening.ends_with('$');
    (!has_other_escapes && (is_named || is_value))
        .then(|| Span::new(text, content, Syntax::Shell(quotes)).within(quotes))
}

/// After a command, `NAME=` starts an argument.
fn ends_with_assignment(text: &str) -> bool {
    let Some(text) = text.strip_suffix('=') else { return false };
    let before = text.trim_end_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
    let before = before.strip_suffix("export ").unwrap_or(before).trim_end_matches([' ', '\t']);

    before.is_empty() || before.ends_with('\n') && !before.ends_with("\\\n")
}
