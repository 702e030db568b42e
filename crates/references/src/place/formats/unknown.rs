//! What the lines of a text show about its places, if its format is unknown.

use crate::place::span::{Span, here_document, lines, tokens};
use crate::place::syntax::Syntax;
use crate::place::unknown::Unknown;
use crate::quotes::{Grammar, Kind, Quotes, REFERENCE};

/// Each line is read alone, because an apostrophe in one must not change the quotes of all others.
pub(in crate::place) fn spans(text: &str) -> Vec<Span> {
    let is_markup = wire::byte_order_mark::strip(text).trim_start().starts_with('<');

    let mut is_in_section = false;
    let mut open_document = None;
    let mut previous = "";
    let mut has_open_quotes = false;

    let mut spans = Vec::new();
    for (start, line) in lines(text) {
        is_in_section |= line.starts_with('[') && line.trim_end().ends_with(']');
        let follows_key = std::mem::replace(&mut previous, line).ends_with(':') && line.trim().len() == 1;

        let is_in_here_document = matches!(open_document, Some((_, true)));
        open_document = match open_document {
            Some((word, _)) => open_document.filter(|_| line.trim().trim_end_matches(';') != word),
            None => here_document(line),
        };

        let is_in_open_quotes = has_open_quotes;
        if !line.trim_start().starts_with('#') || is_in_open_quotes {
            has_open_quotes ^= (line.matches('"').count() - line.matches("\\\"").count()) % 2 == 1;
        }

        if !line.contains(REFERENCE) {
            continue;
        }

        let of_line = Unknown {
            is_in_markup: is_markup || line.contains('<'),
            is_in_section,
            is_in_brackets: line.contains(['[', '{']),
            is_assigned: is_assignment(line),
            is_variable: is_variable(line),
            is_in_here_document,
            is_in_open_quotes,
            has_printf: runs(line, "printf"),
            has_sed: runs(line, "sed"),
            is_in_yaml: follows_key
                || line.contains(": ")
                || line.ends_with(':')
                || line.trim_start().starts_with("- "),
            ..Unknown::default()
        };

        for (kind, content) in tokens(text, start..start + line.len(), Grammar::Unknown) {
            spans.push(match kind {
                Kind::Comment if !of_line.is_expanded() => Span::of_words(content, Syntax::Comment),
                Kind::Comment | Kind::Bare => Span::of_words(content, Syntax::Unknown(of_line)),
                Kind::Quoted(Quotes::Double) if is_in_command(&text[content.clone()]) => {
                    Span::of_words(content, Syntax::Unknown(Unknown { is_assigned: false, ..of_line }))
                }
                Kind::Quoted(quotes) | Kind::Long(quotes) | Kind::Unclosed(quotes) => {
                    let quotes = if matches!(kind, Kind::Unclosed(_)) { Quotes::Unclear } else { quotes };
                    Span::new(text, content, Syntax::Unknown(Unknown { quotes, ..of_line })).within(quotes)
                }
            });
        }
    }

    spans
}

pub(super) fn runs(line: &str, program: &str) -> bool {
    line.split(|c: char| c.is_whitespace() || "|;&(".contains(c)).any(|word| word == program)
}

/// Whether the line is `NAME=VALUE`, with one word as its value.
fn is_assignment(line: &str) -> bool {
    let Some((name, value)) = line.trim().trim_start_matches("export ").split_once('=') else { return false };
    let value = value.split(" #").next().unwrap_or_default();

    !name.trim_end().contains([' ', ':']) && !value.trim().contains(' ')
}

fn is_variable(line: &str) -> bool {
    let Some((name, _)) = line.trim().trim_start_matches("export ").split_once("=\"") else { return false };

    line.trim_start().starts_with("export ")
        || name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
}

/// Whether a reference of the string is in `$(...)`, where the quotes around the string do not count.
fn is_in_command(string: &str) -> bool {
    string.split("$(").skip(1).any(|rest| rest.split(')').next().is_some_and(|command| command.contains(REFERENCE)))
}
