//! The texts and attributes of XML.

use crate::place::span::Span;
use crate::place::syntax::Syntax;
use crate::quotes::{Quotes, REFERENCE, until};

const CDATA: &str = "<![CDATA[";

pub(super) fn spans(text: &str) -> Vec<Span> {
    let mut spans = Vec::new();
    let mut add = |start: usize, end: usize, syntax| {
        if text[start..end].contains(REFERENCE) {
            spans.push(Span::new(text, start..end, syntax));
        }
        end
    };

    let mut is_in_tag = false;
    let mut offset = 0;
    while let Some(c) = text[offset..].chars().next() {
        let rest = &text[offset..];

        offset = match c {
            '"' | '\'' if is_in_tag => {
                let quotes = if c == '"' { Quotes::Double } else { Quotes::Single };
                let end = add(offset + 1, until(text, offset + 1, &rest[..1]), Syntax::Xml(quotes));
                text.len().min(end + 1)
            }
            _ if is_in_tag => {
                is_in_tag = c != '>';
                offset + c.len_utf8()
            }
            '<' if rest.starts_with("<!--") => until(text, offset, "-->"),
            '<' if rest.starts_with(CDATA) => add(offset + CDATA.len(), until(text, offset, "]]>"), Syntax::Cdata),
            '<' => {
                is_in_tag = true;
                offset + 1
            }
            _ => add(offset, until(text, offset, "<"), Syntax::Xml(Quotes::None)),
        };
    }

    spans
}
