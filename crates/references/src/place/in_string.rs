//! The quotes and separators inside one string, as in `Server=db;Password=...` or `CREATE USER a PASSWORD '...'`.
//!
//! Their format has no name, so nothing is escaped. Only the characters that the string itself uses are refused.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::quotes::{Grammar, Quotes, REFERENCE, tokens};

#[derive(Clone, Default)]
pub(super) struct InString {
    /// The reference is between two of these.
    pub(super) quote: Option<char>,
    /// These characters would end or change the setting or the `${...}` that the reference is in.
    separators: String,
}

impl InString {
    pub(super) fn is_empty(&self) -> bool {
        self.quote.is_none() && self.separators.is_empty()
    }

    pub(super) fn holds(&self, value: &str) -> bool {
        if let Some(quote) = self.quote {
            return !value.contains([quote, '\\', '\n', '\r']);
        }
        if self.separators.is_empty() {
            return true;
        }

        // Connection strings trim their values, and take these for the start of a quoted one.
        let has_plain_ends = value.trim() == value && !value.starts_with(['"', '\'', '{']);
        let takes_next_setting = value.is_empty() && self.separators.contains(' ');

        has_plain_ends
            && !takes_next_setting
            && !value.contains(|c: char| c.is_control() || self.separators.contains(c))
    }
}

/// Returns what surrounds each reference in `text[content]`, by its offset.
pub(super) fn find(text: &str, content: Range<usize>) -> BTreeMap<usize, InString> {
    let string = &text[content.clone()];
    let separators = separators(string);

    let mut found = BTreeMap::new();
    // As in `${NAME:-...}` of a shell, or `${NAME:...}` of Spring.
    let mut is_default = false;
    for (kind, token) in tokens(string, 0..string.len(), Grammar::InString) {
        let open = match kind.quotes() {
            Quotes::Single => Some('\''),
            Quotes::Double => Some('"'),
            Quotes::None | Quotes::Unclear => None,
        };

        for (index, c) in string[token.clone()].char_indices() {
            let before = &string[..token.start + index];
            match c {
                '{' if before.ends_with('$') => is_default = true,
                '}' => is_default = false,
                REFERENCE => {
                    let quote = before.chars().next_back().filter(|previous| matches!(previous, '"' | '\'')).or(open);
                    let is_setting = quote.is_none() && before.trim_end_matches(' ').ends_with('=');
                    let mut separators = if is_setting { separators.clone() } else { String::new() };
                    if is_default {
                        separators += "{}'";
                    }

                    found.insert(content.start + before.len(), InString { quote, separators });
                }
                _ => {}
            }
        }
    }

    found
}

fn separators(string: &str) -> String {
    let string = string.trim();
    let mut separators: String = [';', '&', ','].into_iter().filter(|c| string.contains(*c)).collect();

    // The query of a URL whose start is a reference or a variable.
    if string.contains('?') && !string.contains("://") {
        separators += "&#+% ";
    }

    // With `;` between the settings, a space is a part of a name such as `User ID`.
    if string.contains(char::is_whitespace) && !string.contains(';') || string.starts_with("-D") {
        separators += " \"'\\";
    }

    separators
}
