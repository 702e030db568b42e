//! The formats with one `NAME=VALUE` on a line: INI, dotenv, the options of MySQL, and Java's properties.

use std::ops::Range;

use crate::encoding::Encoding;
use crate::place::span::{Span, lines};
use crate::place::syntax::Syntax;
use crate::quotes::{Quotes, REFERENCE, closing};

const THREE_QUOTES: &str = "\"\"\"";

pub(super) fn spans(text: &str, format: Encoding) -> Vec<Span> {
    let mut spans = Vec::new();
    // An earlier line has opened it.
    let mut open_quote: Option<&str> = None;

    for (start, line) in lines(text) {
        if let Some(quote) = open_quote {
            open_quote = open_quote.filter(|_| !line.contains(quote));
            continue;
        }
        if line.trim_start().starts_with(['#', ';']) {
            spans.push(Span::of_words(start..start + line.len(), Syntax::Comment));
            continue;
        }

        let separators: &[char] = if format == Encoding::Ini { &['=', ':'] } else { &['='] };
        let Some((_, value)) = line.split_once(separators) else { continue };
        let value = value.trim_start();
        let (quotes, content) = match in_quotes(value, format) {
            Ok(found) => found,
            Err(quote) => {
                open_quote = (format == Encoding::Dotenv).then_some(quote);
                continue;
            }
        };

        let syntax = match format {
            Encoding::Ini => Syntax::Ini(quotes),
            Encoding::Dotenv => Syntax::Dotenv(quotes),
            _ => Syntax::Mysql(quotes),
        };
        if value[content.clone()].contains(REFERENCE) {
            let offset = start + line.len() - value.len();
            spans.push(Span::new(text, offset + content.start..offset + content.end, syntax).within(quotes));
        }
    }

    spans
}

/// Returns a value without its quotes or its comment. The error is a quote that the line does not close.
fn in_quotes(value: &str, format: Encoding) -> Result<(Quotes, Range<usize>), &'static str> {
    let (quotes, mark) = match value.chars().next() {
        _ if format == Encoding::Ini && value.starts_with(THREE_QUOTES) => (Quotes::Unclear, THREE_QUOTES),
        Some('"') => (Quotes::Double, "\""),
        Some('\'') => (Quotes::Single, "'"),
        _ => return Ok((Quotes::None, 0..value.split(" #").next().unwrap_or_default().trim_end().len())),
    };

    let has_escapes = quotes == Quotes::Double || matches!(format, Encoding::Mysql(_));
    let end = closing(value, mark.len(), mark, has_escapes).ok_or(mark)?;
    Ok((quotes, mark.len()..end))
}

pub(super) fn properties(text: &str) -> Vec<Span> {
    let mut spans = Vec::new();
    // A backslash at the end of a line continues the entry that has started here.
    let mut continued = None;

    for (start, line) in lines(text) {
        let end = start + line.len();
        if continued.is_none() && line.trim_start().starts_with(['#', '!']) {
            spans.push(Span::of_words(start..end, Syntax::Comment));
            continue;
        }

        let start = continued.take().unwrap_or(start);
        if (line.len() - line.trim_end_matches('\\').len()) % 2 == 1 {
            continued = Some(start);
        } else if text[start..end].contains(REFERENCE) {
            spans.extend(of_property(text, start..end));
        }
    }

    spans
}

fn of_property(text: &str, entry: Range<usize>) -> Vec<Span> {
    let key = Syntax::Escaped(Encoding::Properties);
    let Some(length) = text[entry.clone()].find(['=', ':']) else {
        // Without a separator, a reference may stand for whole lines.
        let is_alone = text[entry.clone()].trim() == REFERENCE.to_string();
        return Vec::from_iter((!is_alone).then(|| Span::of_words(entry, key)));
    };

    let separator = entry.start + length;
    vec![Span::of_words(entry.start..separator, key), Span::new(text, separator + 1..entry.end, Syntax::PropertyValue)]
}
