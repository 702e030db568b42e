//! The scalars of YAML. A parser would refuse the templates that some programs read as YAML.

use std::ops::Range;

use crate::place::syntax::{Syntax, breaks_line, is_number_or_flag};
use crate::place::tokens::{Span, closing, lines, until};
use crate::place::{Edges, REFERENCE};
use crate::text::Quotes;

/// A plain scalar cannot start with these.
const INDICATORS: &str = ",[]{}#&*!|>'\"%@`";

/// YAML 1.1 reads these as null, a Boolean or a special value, in some letter cases.
const WORDS: [&str; 14] = ["null", "~", "y", "n", "yes", "no", "on", "off", "true", "false", ".inf", ".nan", "=", "<<"];

struct Scanner<'a> {
    text: &'a str,
    offset: usize,
    line_start: usize,
    /// The brackets that are open.
    depth: usize,
    /// The column of the last key or dash. A scalar continues on the lines that start to the right of it.
    parent: Option<usize>,
    spans: Vec<Span>,
}

pub(super) fn spans(text: &str) -> Vec<Span> {
    let offset = text.len() - wire::byte_order_mark::strip(text).len();
    let mut scanner = Scanner { text, offset, line_start: offset, depth: 0, parent: None, spans: Vec::new() };

    while let Some(c) = text[scanner.offset..].chars().next() {
        scanner.offset = scanner.token(c);
    }

    scanner.spans
}

impl Scanner<'_> {
    /// Returns the offset after the token that starts with `c`.
    fn token(&mut self, c: char) -> usize {
        let text = self.text;
        let offset = self.offset;
        let is_indicator = is_word_end(&text[offset + c.len_utf8()..]);

        match c {
            '\n' => self.line_start = offset + 1,
            ' ' | '\t' | '\r' => {}
            '#' => return self.add(offset..until(text, offset, "\n"), Syntax::Comment, Quotes::None),
            '"' | '\'' => return self.quoted(c),
            '|' | '>' if self.depth == 0 => return self.block(),
            '[' | '{' => self.depth += 1,
            ']' | '}' => self.depth = self.depth.saturating_sub(1),
            ',' | ':' if self.depth > 0 => {}
            ':' if is_indicator => {}
            '-' | '?' if is_indicator => self.parent = Some(offset - self.line_start),
            '-' if offset == self.line_start && text[offset..].starts_with("---") => {
                self.parent = None;
                return offset + "---".len();
            }
            // A tag, an anchor or an alias.
            '!' | '&' | '*' => {
                let length = text[offset..].find(|c: char| c.is_whitespace() || ",]}".contains(c));
                return length.map_or(text.len(), |length| offset + length);
            }
            _ => return self.plain(),
        }

        offset + 1
    }

    fn add(&mut self, content: Range<usize>, syntax: Syntax, quotes: Quotes) -> usize {
        if self.text[content.clone()].contains(REFERENCE) {
            self.spans.push(Span::new(self.text, content.clone(), syntax).within(quotes));
        }

        content.end
    }

    /// Whether a colon follows the scalar that ends here.
    fn note_key(&mut self, end: usize) -> bool {
        let is_key = self.text[end..].trim_start_matches(' ').starts_with(':');
        if is_key && self.depth == 0 {
            self.parent = Some(self.offset - self.line_start);
        }

        is_key
    }

    fn quoted(&mut self, quote: char) -> usize {
        let text = self.text;
        let start = self.offset + 1;
        let mark = &text[self.offset..start];

        let mut end = closing(text, start, mark, quote == '"');
        while let Some(doubled) = end.filter(|end| quote == '\'' && text[*end..].starts_with("''")) {
            end = closing(text, doubled + 2, mark, false);
        }
        let Some(end) = end else { return text.len() };

        self.note_key(end + 1);

        let (quotes, in_one_line) =
            if quote == '"' { (Quotes::Double, Syntax::JsonString) } else { (Quotes::Single, Syntax::YamlSingle) };
        let syntax = if text[start..end].contains('\n') { Syntax::YamlFolded(quotes) } else { in_one_line };
        self.add(start..end, syntax, quotes) + 1
    }

    fn plain(&mut self) -> usize {
        let text = self.text;
        let start = self.offset;
        let mut end = self.plain_end(start);
        let is_key = self.note_key(end);

        if !is_key && self.depth == 0 {
            while let Some(next) = self.continuation(end) {
                end = self.plain_end(next);
            }
        }

        // A reference on a line of its own may stand for a part of the document.
        if !is_key && self.depth == 0 && text[self.line_start..end].trim_start().len() == 1 {
            return end;
        }
        self.add(start..end, Syntax::YamlPlain { is_in_brackets: self.depth > 0 }, Quotes::None)
    }

    fn plain_end(&self, start: usize) -> usize {
        let rest = &self.text[start..];
        let ends_scalar = |&(index, c): &(usize, char)| match c {
            '\n' | '\r' => true,
            '#' => rest[..index].ends_with([' ', '\t']),
            ':' => is_word_end(&rest[index + 1..]),
            ',' | '[' | ']' | '{' | '}' => self.depth > 0,
            _ => false,
        };

        let length = rest.char_indices().skip(1).find(ends_scalar).map_or(rest.len(), |(index, _)| index);
        start + rest[..length].trim_end_matches([' ', '\t']).len()
    }

    /// Returns where a plain scalar goes on in a later line.
    fn continuation(&self, end: usize) -> Option<usize> {
        let rest = self.text[end..].trim_start();
        let next = self.text.len() - rest.len();
        let (_, indent) = self.text[end..next].rsplit_once('\n')?;

        (indent.len() > self.parent? && !rest.is_empty() && !rest.starts_with('#')).then_some(next)
    }

    /// A block with other text than references is a file of its own, whose format is unknown.
    fn block(&mut self) -> usize {
        let text = self.text;
        let start = until(text, self.offset, "\n");
        let header = text[self.offset..start].split(' ').next().unwrap_or_default();

        let mut indent = None;
        let mut end = start;
        for (offset, line) in lines(&text[start..]).filter(|(_, line)| !line.trim().is_empty()) {
            let own = line.len() - line.trim_start_matches(' ').len();
            if own < *indent.get_or_insert(own) || self.parent.is_some_and(|parent| own <= parent) {
                break;
            }
            end = start + offset + line.len();
        }

        if text[start..end].chars().all(|c| c == REFERENCE || c.is_whitespace()) {
            let syntax = Syntax::YamlBlock {
                indent: indent.unwrap_or_default(),
                keeps_lines: header.starts_with('|'),
                keeps_last_break: !header.contains('-'),
            };
            self.add(start..end, syntax, Quotes::None);
        }

        end
    }
}

fn is_word_end(rest: &str) -> bool {
    rest.chars().next().is_none_or(|c| c.is_ascii_whitespace())
}

/// Whether the value may lose white space next to a line break, or leave an empty line.
pub(in crate::place) fn is_folded(value: &str, edges: Edges) -> bool {
    let [before, after] = [edges.before, edges.after].map(|edge| edge.is_some_and(char::is_whitespace));

    before && value.starts_with([' ', '\t'])
        || after && value.ends_with([' ', '\t'])
        || before && after && value.is_empty()
}

/// Whether a plain scalar reads this value as it is.
pub(in crate::place) fn holds_plain(value: &str, edges: Edges, is_in_brackets: bool) -> bool {
    let is_open = |edge: Option<char>| edge.is_none_or(|c| c.is_whitespace() || c == REFERENCE);
    let has_bad_start = is_open(edges.before) && value.starts_with([' ', '#'])
        || edges.before == Some(':') && value.starts_with(' ')
        || edges.before.is_none() && !can_start_plain(value, is_in_brackets);
    let has_bad_end = is_open(edges.after) && value.ends_with([' ', ':'])
        || is_open(edges.after) && edges.before == Some(':') && value.is_empty()
        || matches!(edges.after, Some('\n' | '\r')) && is_folded(value, edges)
        || edges.after == Some('#') && value.ends_with(' ');

    let is_special = |c| breaks_line(c) || c == '\t' || is_in_brackets && ",[]{}?".contains(c);
    let has_bad_middle = value.contains(is_special) || value.contains(": ") || value.contains(" #");

    !(has_bad_start || has_bad_end || has_bad_middle || edges.is_whole() && has_other_type(value))
}

fn can_start_plain(value: &str, is_in_brackets: bool) -> bool {
    match value.chars().next() {
        // At the start of a line, these end the document.
        _ if value.starts_with("--- ") || value.starts_with("... ") => false,
        Some(':') if is_in_brackets => false,
        Some('-' | '?' | ':') => !is_word_end(&value[1..]),
        Some(first) => !INDICATORS.contains(first),
        None => false,
    }
}

/// Whether a parser may read something else than this text, as for `null`, `0123` or `1e3`.
fn has_other_type(value: &str) -> bool {
    let unsigned = value.trim_start_matches(['+', '-']).to_ascii_lowercase();
    let digits = unsigned.replace('_', "");

    let has_base = ["0x", "0o", "0b"].iter().any(|start| digits.starts_with(start))
        && digits[2..].bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_decimal = digits.parse::<f64>().is_ok() && digits.starts_with(|c: char| c.is_ascii_digit() || c == '.');
    let is_base_60 = digits.contains(':')
        && digits.split(':').skip(1).all(|part| part.parse::<f64>().is_ok_and(|n| n < 60.0))
        && digits.bytes().all(|byte| byte.is_ascii_digit() || b":.".contains(&byte));
    let is_date = matches!(value.as_bytes(), [b'0'..=b'9', _, _, b'0'..=b'9', b'-', b'0'..=b'9', ..])
        && unsigned.bytes().all(|byte| byte.is_ascii_digit() || b"-+:. tz".contains(&byte));

    !is_number_or_flag(value) && (WORDS.contains(&unsigned.as_str()) || has_base || is_decimal || is_base_60 || is_date)
}

/// Indents each further line. A block has no escapes, and drops some white space at its start and its end.
pub(in crate::place) fn in_block(
    value: &str,
    indent: usize,
    keeps_lines: bool,
    keeps_last_break: bool,
) -> Option<String> {
    let lines = if keeps_last_break { value.strip_suffix('\n').unwrap_or(value) } else { value };
    let has_plain_ends = !lines.is_empty() && !lines.starts_with([' ', '\t', '\n']) && !lines.ends_with('\n');
    let is_special = |c| breaks_line(c) && !(c == '\n' && keeps_lines);

    (has_plain_ends && !lines.contains(is_special)).then(|| value.replace('\n', &format!("\n{}", " ".repeat(indent))))
}
