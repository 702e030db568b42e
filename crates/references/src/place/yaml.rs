//! The values that each kind of YAML scalar reads as they are.

use super::characters::{Edges, breaks_line};
use super::outcome::{Removed, Written};
use crate::quotes::REFERENCE;

/// A plain scalar cannot start with these.
const INDICATORS: &str = ",[]{}#&*!|>'\"%@`";

/// YAML 1.1 reads these as null, a Boolean or a special value, in some letter cases.
const WORDS: [&str; 14] = ["null", "~", "y", "n", "yes", "no", "on", "off", "true", "false", ".inf", ".nan", "=", "<<"];

/// A 64-bit integer and a float both keep this many digits.
const DIGITS_MAX: usize = 15;

/// The innermost `|` or `>` around a reference.
#[derive(Clone)]
pub(super) struct Block {
    pub(super) indent: usize,
    pub(super) keeps_lines: bool,
    /// A block with other text is a file of its own, whose format is unknown.
    pub(super) has_only_references: bool,
    /// The offset of the `-` in the header of each block that ends with this reference.
    pub(super) dashes: Vec<usize>,
}

impl Block {
    /// A block has no escapes, and drops some white space at its start and its end.
    pub(super) fn write(&self, value: &str) -> Option<Written<'static>> {
        let lines = value.strip_suffix('\n').unwrap_or(value);
        let has_plain_ends = !value.starts_with([' ', '\t', '\n']) && !lines.ends_with('\n');
        if !has_plain_ends || lines.contains(|c| breaks_line(c) && !(c == '\n' && self.keeps_lines)) {
            return None;
        }

        Some(self.indented(value))
    }

    /// Whether each further line of the text starts inside the block. A value may be stored with its indentation.
    pub(super) fn holds_further_lines(&self, text: &str) -> bool {
        let mut further_lines = text.split('\n').skip(1).filter(|line| !line.is_empty()).peekable();
        let is_inside = |line: &str| line.len() - line.trim_start_matches(' ').len() >= self.indent;

        self.keeps_lines && further_lines.peek().is_some() && further_lines.all(is_inside)
    }

    /// Whether a line of the text would end the block.
    pub(super) fn is_ended_by(&self, text: &str) -> bool {
        self.keeps_lines && text.contains('\n') && !self.holds_further_lines(text)
    }

    pub(super) fn indented(&self, text: &str) -> Written<'static> {
        let mut written = Written::only(text.replace('\n', &format!("\n{}", " ".repeat(self.indent))));
        if text.ends_with('\n') && !self.dashes.is_empty() {
            written.removed = Removed::Dashes(self.dashes.clone());
        }

        written
    }
}

pub(super) fn is_word_end(rest: &str) -> bool {
    rest.chars().next().is_none_or(|c| c.is_ascii_whitespace())
}

/// Whether the value may lose white space next to a line break, or leave an empty line.
pub(super) fn is_folded(value: &str, edges: Edges) -> bool {
    let [before, after] = [edges.before, edges.after].map(|edge| edge.is_some_and(char::is_whitespace));

    before && value.starts_with([' ', '\t'])
        || after && value.ends_with([' ', '\t'])
        || before && after && value.is_empty()
}

/// Whether a plain scalar reads this value as it is.
pub(super) fn holds_plain(value: &str, edges: Edges, is_in_brackets: bool) -> bool {
    let is_open = |edge: Option<char>| edge.is_none_or(|c| c.is_whitespace() || c == REFERENCE);
    let has_bad_start = is_open(edges.before) && value.starts_with([' ', '#'])
        || edges.before == Some(':') && value.starts_with(' ')
        || edges.before.is_none() && !can_start_plain(value);
    let has_bad_end = is_open(edges.after) && value.ends_with([' ', ':'])
        || is_open(edges.after) && edges.before == Some(':') && value.is_empty()
        || matches!(edges.after, Some('\n' | '\r')) && is_folded(value, edges)
        || edges.after == Some('#') && value.ends_with(' ');

    let is_special = |c| breaks_line(c) || c == '\t' || is_in_brackets && ",[]{}?".contains(c);
    let has_bad_middle = value.contains(is_special) || value.contains(": ") || value.contains(" #");

    !(has_bad_start || has_bad_end || has_bad_middle || edges.is_whole() && has_other_type(value))
}

fn can_start_plain(value: &str) -> bool {
    match value.chars().next() {
        // At the start of a line, these end the document.
        _ if value.starts_with("--- ") || value.starts_with("... ") => false,
        // Ruby reads a symbol.
        Some(':') => false,
        Some('-' | '?') => !is_word_end(&value[1..]),
        Some(first) => !INDICATORS.contains(first),
        None => false,
    }
}

/// Whether a parser may read something else than this text, as for `null`, `0123` or `1e3`.
fn has_other_type(value: &str) -> bool {
    let unsigned = value.trim_start_matches(['+', '-']).to_ascii_lowercase();
    // Ruby also skips commas.
    let digits = unsigned.replace(['_', ','], "");

    let has_base = ["0x", "0o", "0b"].iter().any(|start| digits.starts_with(start))
        && digits[2..].bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_decimal = digits.parse::<f64>().is_ok() && digits.starts_with(|c: char| c.is_ascii_digit() || c == '.');
    let is_base_60 = digits.contains(':')
        && digits.split(':').skip(1).all(|part| part.parse::<f64>().is_ok_and(|n| n < 60.0))
        && digits.bytes().all(|byte| byte.is_ascii_digit() || b":.".contains(&byte));
    let is_date = matches!(unsigned.as_bytes(), [b'0'..=b'9', _, _, b'0'..=b'9', b'-', b'0'..=b'9', ..])
        && unsigned.bytes().all(|byte| byte.is_ascii_digit() || b"-+:. tz".contains(&byte));

    !is_number_or_flag(value) && (WORDS.contains(&unsigned.as_str()) || has_base || is_decimal || is_base_60 || is_date)
}

/// Whether a parser reads a number or a Boolean, and prints it as the same text. A port must not become a string.
fn is_number_or_flag(value: &str) -> bool {
    let is_short = value.bytes().filter(u8::is_ascii_digit).count() <= DIGITS_MAX;
    // Below this, programs print an exponent.
    let is_plain = |number: f64| number.is_finite() && (number.abs() >= 0.001 || value == "0");
    let is_printed_so = |number: f64| number.to_string() == value || format!("{number:?}") == value;
    let is_number = value.parse::<f64>().is_ok_and(|number| is_plain(number) && is_printed_so(number));

    matches!(value, "true" | "false") || is_short && is_number
}
