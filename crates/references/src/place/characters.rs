//! What several formats make of a character, and the characters around a value.

use crate::quotes::REFERENCE;

/// The characters next to a reference in its string. There is none at the start or the end.
#[derive(Clone, Copy, Default)]
pub(super) struct Edges {
    pub(super) before: Option<char>,
    pub(super) after: Option<char>,
}

impl Edges {
    pub(super) fn is_whole(self) -> bool {
        self.before.is_none() && self.after.is_none()
    }
}

/// Whether some format ends a line at this character, or refuses it.
pub(super) fn breaks_line(c: char) -> bool {
    c.is_control() && c != '\t' || matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}')
}

/// Whether bash may read a home directory or a list, as in `~` or `{a,b}`. It also does that after `export`.
pub(super) fn has_home_or_list(value: &str) -> bool {
    let in_braces = value.split_once('{').and_then(|(_, rest)| rest.rsplit_once('}'));
    let is_list = in_braces.is_some_and(|(items, _)| items.contains(',') || items.contains(".."));

    is_list || value.starts_with('~') || value.contains(":~") || value.contains("=~")
}

pub(super) fn is_shell_word(value: &str) -> bool {
    !has_home_or_list(value)
        && !value.contains(|c: char| c.is_whitespace() || c.is_control() || "\"'\\#$;&|<>()`".contains(c))
}

/// Whether a shell may read another word, or none, if the reference at this offset is empty.
pub(super) fn is_own_word(text: &str, offset: usize) -> bool {
    // A reference next to this one may be empty too.
    let ends_word = |c: char| c.is_whitespace() || c == REFERENCE || ";&|<>()`".contains(c);
    let after = &text[offset + 1..];
    // A backslash only joins two lines. At the start of a word, `#` starts a comment, and `~` is a home directory.
    let is_lost_at_start = after.starts_with("\\\n") || after.starts_with(['#', '~']);

    text[..offset].chars().next_back().is_none_or(ends_word)
        && (is_lost_at_start || after.chars().next().is_none_or(ends_word))
}
