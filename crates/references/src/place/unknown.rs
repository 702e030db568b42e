//! A place whose format is unknown. Nothing is escaped there, and a value that a common format would change is refused.
//!
//! The common formats are shell, YAML, JSON, TOML, INI, properties, XML, dotenv, PHP and the options of MySQL.

use super::characters::{Edges, breaks_line, has_home_or_list};
use super::yaml;
use crate::encoding::{json, shell};
use crate::quotes::Quotes;

/// Outside of quotes, each of these starts a comment, an expansion, a command or a tag.
const SPECIAL: &str = "#$;&|<>()`";

/// A shell expands these in a word, but not in an assignment.
const PATTERNS: &str = "*?[]{}";

#[derive(Clone, Copy, Default)]
pub(super) struct Unknown {
    pub(super) quotes: Quotes,
    pub(super) is_in_markup: bool,
    /// Python's INI parser expands `%`.
    pub(super) is_in_section: bool,
    /// The line has a list or a mapping in brackets.
    pub(super) is_in_brackets: bool,
    /// The line starts with `NAME=`.
    pub(super) is_assigned: bool,
    /// The line starts with `NAME="`, in capitals, as for a shell or dotenv.
    pub(super) is_variable: bool,
    /// A shell expands the text of this here-document.
    pub(super) is_in_here_document: bool,
    /// An earlier line has opened double quotes.
    pub(super) is_in_open_quotes: bool,
    /// The line runs `printf`, which reads `%`.
    pub(super) has_printf: bool,
    /// The line runs `sed`, which reads `&` and its delimiter.
    pub(super) has_sed: bool,
    /// The reference names the escapes of JSON, and a shell reads only some of them.
    pub(super) has_json_escapes: bool,
    /// The line has a key or an item, or is the value of the key above it.
    pub(super) is_in_yaml: bool,
    pub(super) starts_scalar: bool,
    pub(super) ends_scalar: bool,
    pub(super) is_whole_word: bool,
}

impl Unknown {
    /// Whether a shell expands `$` here, whatever quotes the line itself has.
    pub(super) fn is_expanded(self) -> bool {
        self.is_in_here_document || self.is_in_open_quotes
    }

    /// Adds what the text next to one reference says.
    pub(super) fn between(self, before: &str, after: &str) -> Self {
        let is_word_end = |next: Option<char>| next.is_none_or(char::is_whitespace);
        let rest = after.trim_start_matches(' ');
        let start = before.trim_end_matches(' ');

        Self {
            starts_scalar: start.is_empty()
                || start.len() < before.len() && start.ends_with([':', '-'])
                || self.is_in_brackets && start.ends_with(['[', '{', ',']),
            ends_scalar: matches!(rest, "" | ":") || rest.starts_with([',', ']', '}']) || rest.starts_with(": "),
            is_whole_word: !start.ends_with('=')
                && is_word_end(before.chars().next_back())
                && is_word_end(after.chars().next()),
            ..self
        }
    }

    pub(super) fn write(self, value: &str, edges: Edges) -> Option<String> {
        if !self.has_json_escapes {
            return self.holds(value, edges).then(|| value.to_owned());
        }
        if self.is_in_here_document {
            return (!value.contains(['$', '`', '\\'])).then(|| json(value));
        }

        Some(json(value)).filter(|escaped| *escaped == shell(value))
    }

    fn holds(self, value: &str, edges: Edges) -> bool {
        let is_special_everywhere = value.contains(|c| breaks_line(c) || matches!(c, '"' | '\'' | '\\'));
        let is_expanded = value.contains("${") || value.contains("%%") || self.is_in_section && value.contains("%(");
        if is_special_everywhere || is_expanded || self.is_in_markup && value.contains(['&', '<', '\t']) {
            return false;
        }

        let is_read_by_program = self.has_printf && value.contains('%')
            || self.has_sed && value.contains(|c: char| c == '&' || !c.is_alphanumeric() && edges.after == Some(c));
        if is_read_by_program {
            return false;
        }

        match self.quotes {
            // A longer string may be a command.
            Quotes::Single | Quotes::Double if !edges.is_whole() && value.contains(|c| SPECIAL.contains(c)) => false,
            Quotes::Single => !self.is_expanded() || !value.contains(['$', '`']),
            Quotes::Double => !value.contains(['$', '`', '\t']),
            Quotes::None | Quotes::Unclear => self.holds_without_quotes(value, edges),
        }
    }

    fn holds_without_quotes(self, value: &str, edges: Edges) -> bool {
        let is_separator = |c| matches!(c, ':' | ',') && (edges.before == Some(c) || edges.after == Some(c));
        let is_changed = |c: char| {
            // Java reads a properties file as Latin-1.
            !c.is_ascii_graphic()
                || SPECIAL.contains(c)
                || is_separator(c)
                || PATTERNS.contains(c) && !self.is_assigned && !self.is_in_yaml
                || "[]{},".contains(c) && self.is_in_brackets
                || c == '%' && self.is_in_section
        };

        if value.contains(is_changed) || has_home_or_list(value) || value.is_empty() && self.is_whole_word {
            return false;
        }

        // A properties file ends a key at these, also after a space.
        let ends_key = edges.after == Some('=') && value.contains(['=', ':']);
        if ends_key || self.is_whole_word && !self.is_in_yaml && value.starts_with(['=', ':']) {
            return false;
        }

        let yaml_edges = Edges {
            before: edges.before.filter(|_| !self.starts_scalar),
            after: edges.after.filter(|_| !self.ends_scalar),
        };
        !self.is_in_yaml || yaml::holds_plain(value, yaml_edges, self.is_in_brackets)
    }
}
