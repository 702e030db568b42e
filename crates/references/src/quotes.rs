//! The scanner for quotes. It splits a text into strings, comments, and the text between them.

use std::ops::Range;

/// Stands for a reference in a text without its values. No text with references has this character.
pub(crate) const REFERENCE: char = '\0';

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Quotes {
    #[default]
    None,
    Single,
    Double,
    /// In a comment, in `"$(...)"`, or in quotes that an earlier line has opened.
    Unclear,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Bare,
    Quoted(Quotes),
    /// In three quotes.
    Long(Quotes),
    /// The text ends before the closing quote.
    Unclosed(Quotes),
    Comment,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Grammar {
    Toml,
    /// Many programs also allow these comments in JSON.
    Php,
    /// An option file of MySQL has the same quotes.
    Shell,
    /// One line of an unknown format.
    Unknown,
    /// The content of a string, which has neither comments nor escapes.
    InString,
}

impl Grammar {
    /// Returns what ends the comment at the start of `rest`. `previous` is the character before it.
    fn comment_end(self, rest: &str, previous: Option<char>, follows_string: bool) -> Option<&'static str> {
        let comments: &[(&str, &str)] = match self {
            Self::Shell if previous.is_none_or(|c| c == '\n') => &[("#", "\n"), (";", "\n")],
            Self::Shell | Self::Toml => &[("#", "\n")],
            Self::Php => &[("#", "\n"), ("//", "\n"), ("/*", "*/")],
            Self::Unknown => &[("#", "\n"), ("// ", "\n")],
            Self::InString => &[],
        };

        let starts_word = previous.is_none_or(char::is_whitespace) || follows_string && self != Self::Shell;
        comments.iter().find(|(start, _)| starts_word && rest.starts_with(start)).map(|(_, end)| *end)
    }

    /// Within a string, a quote after a letter is an apostrophe.
    fn opens_string_after(self, previous: Option<char>) -> bool {
        self != Self::InString || !previous.is_some_and(|c| c.is_alphanumeric() || c == REFERENCE)
    }

    fn has_escapes_in(self, quotes: Quotes) -> bool {
        self == Self::Php || self != Self::InString && quotes == Quotes::Double
    }

    fn has_long_strings(self) -> bool {
        !matches!(self, Self::Shell | Self::InString)
    }
}

impl Kind {
    pub(crate) fn quotes(self) -> Quotes {
        match self {
            Self::Quoted(quotes) | Self::Long(quotes) | Self::Unclosed(quotes) => quotes,
            Self::Bare | Self::Comment => Quotes::None,
        }
    }
}

/// Returns the tokens of `text[range]` in their order. The range of a string lacks its quotes.
pub(crate) fn tokens(text: &str, range: Range<usize>, grammar: Grammar) -> Vec<(Kind, Range<usize>)> {
    let text = &text[..range.end];
    let mut found = Vec::new();

    let mut bare_start = range.start;
    let mut offset = range.start;
    while let Some(c) = text[offset..].chars().next() {
        let previous = text[range.start..offset].chars().next_back();

        let (kind, content, next) = match (c, grammar.comment_end(&text[offset..], previous, offset == bare_start)) {
            (_, Some(end)) => {
                let end = until(text, offset, end);
                (Kind::Comment, offset..end, end)
            }
            ('"' | '\'', _) if grammar.opens_string_after(previous) => quoted(text, offset, c, grammar),
            ('\\', _) if grammar == Grammar::Shell => {
                offset = text.ceil_char_boundary(offset + 2);
                continue;
            }
            _ => {
                offset += c.len_utf8();
                continue;
            }
        };

        found.extend([(Kind::Bare, bare_start..offset), (kind, content)]);
        (bare_start, offset) = (next, next);
    }

    found.push((Kind::Bare, bare_start..offset));
    found
}

/// Returns the string that starts at `offset`, and the offset after it.
fn quoted(text: &str, offset: usize, quote: char, grammar: Grammar) -> (Kind, Range<usize>, usize) {
    let (quotes, long) = if quote == '"' { (Quotes::Double, "\"\"\"") } else { (Quotes::Single, "'''") };
    let is_long = grammar.has_long_strings() && text[offset..].starts_with(long);
    let (kind, mark) = if is_long { (Kind::Long(quotes), long) } else { (Kind::Quoted(quotes), &long[..1]) };

    let start = offset + mark.len();
    match closing(text, start, mark, grammar.has_escapes_in(quotes)) {
        Some(end) => (kind, start..end, end + mark.len()),
        None => (Kind::Unclosed(quotes), start..text.len(), text.len()),
    }
}

/// Returns the offset of the `mark` that ends a string.
pub(crate) fn closing(text: &str, start: usize, mark: &str, has_escapes: bool) -> Option<usize> {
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

/// Returns the offset of the next `end`, or the end of the text.
pub(crate) fn until(text: &str, start: usize, end: &str) -> usize {
    text[start..].find(end).map_or(text.len(), |length| start + length)
}

/// Returns the offset of each reference in a shell script, and the quotes around it.
pub(crate) fn in_script(text: &str) -> Vec<(usize, Quotes)> {
    let mut found = Vec::new();
    // The doubt lasts until the end of the line.
    let mut is_unclear = false;

    for (kind, content) in tokens(text, 0..text.len(), Grammar::Shell) {
        let quotes = kind.quotes();
        let is_expanded = kind != Kind::Comment && quotes != Quotes::Single;
        let mut is_escaped = false;

        for (index, c) in text[content.clone()].char_indices() {
            let offset = content.start + index;
            match c {
                '\n' => is_unclear = quotes != Quotes::None,
                '`' if is_expanded && !is_escaped => is_unclear = true,
                '(' if quotes == Quotes::Double && text[..offset].ends_with('$') => is_unclear = true,
                REFERENCE if is_unclear || is_escaped || kind == Kind::Comment => found.push((offset, Quotes::Unclear)),
                REFERENCE => found.push((offset, quotes)),
                _ => {}
            }
            is_escaped = is_expanded && c == '\\' && !is_escaped;
        }
    }

    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_at_the_end_of_a_script() {
        for (text, expected) in [
            ("a=", Quotes::None),
            ("a=\"it's \\\" ", Quotes::Double),
            ("a='\"\\' b='", Quotes::Single),
            ("# it's\n; it's\nb=\"$(c \"d\")\"\na#b=", Quotes::None),
            ("a=b # ", Quotes::Unclear),
            ("a=\"$(b ", Quotes::Unclear),
            ("a=`b ", Quotes::Unclear),
            ("a=\"b\nc", Quotes::Unclear),
            ("a=\\", Quotes::Unclear),
        ] {
            assert_eq!(in_script(&format!("{text}{REFERENCE}")), [(text.len(), expected)], "{text}");
        }
    }
}
