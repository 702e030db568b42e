//! The values that a shell and the dotenv libraries read alike. These readers have no escape in common.

use super::characters::{breaks_line, is_shell_word};
use crate::quotes::Quotes;

/// Whether Next.js, Vite and other users of dotenv-expand load a file with this name.
pub fn has_usual_name(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();

    name == ".env" || name.starts_with(".env.")
}

/// Whether dotenv-expand changes the value, which it does in any quotes.
pub fn is_expanded(value: &str) -> bool {
    let starts_name = |rest: &str| rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_');

    value.contains(r"\$") || value.split('$').skip(1).any(starts_name)
}

/// Returns the quote that holds this value without an escape.
pub fn quote_for(value: &str) -> Option<char> {
    let choices = [(Quotes::Single, '\''), (Quotes::Double, '"')];

    choices.into_iter().find(|(quotes, _)| holds(value, *quotes)).map(|(_, quote)| quote)
}

pub(super) fn holds(value: &str, quotes: Quotes) -> bool {
    if value.contains(|c| breaks_line(c) && c != '\n') || value.contains("${") {
        return false;
    }

    match quotes {
        Quotes::Single => !value.contains('\'') && !value.contains(r"\\") && !value.ends_with('\\'),
        Quotes::Double => !value.contains(['"', '\\', '$', '`']),
        Quotes::None | Quotes::Unclear => is_shell_word(value),
    }
}
