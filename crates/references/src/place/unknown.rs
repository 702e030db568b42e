//! A place whose format is unknown. Nothing is escaped there, and a value that a common format would change is refused.
//!
//! The common formats are shell, YAML, JSON, TOML, INI, properties, XML, dotenv, PHP and the options of MySQL.

use super::formats::yaml;
use super::syntax::{Syntax, breaks_line, has_home_or_list};
use super::tokens::{Grammar, Kind, Span, here_document, lines, tokens};
use super::{Edges, REFERENCE};
use crate::encoding::{json, shell};
use crate::text::Quotes;

const GRAMMAR: Grammar = Grammar { comments: &[("#", "\n"), ("// ", "\n")], has_escapes_in_single_quotes: false };

/// Outside of quotes, each of these starts a comment, an expansion, a command or a tag.
const SPECIAL: &str = "#$;&|<>()`";

/// A shell expands these in a word, but not in an assignment.
const PATTERNS: &str = "*?[]{}";

#[derive(Clone, Copy, Default)]
pub(super) struct Unknown {
    quotes: Quotes,
    is_in_markup: bool,
    /// Python's INI parser expands `%`.
    is_in_section: bool,
    /// The line has a list or a mapping in brackets.
    is_in_brackets: bool,
    /// The line starts with `NAME=`.
    is_assigned: bool,
    /// The line starts with `NAME="`, in capitals, as for a shell or dotenv.
    is_variable: bool,
    /// A shell expands the text of this here-document.
    is_in_here_document: bool,
    /// An earlier line has opened double quotes.
    is_in_open_quotes: bool,
    /// The line runs `printf`, which reads `%`.
    has_printf: bool,
    /// The line runs `sed`, which reads `&` and its delimiter.
    has_sed: bool,
    /// The reference names the escapes of JSON, and a shell reads only some of them.
    has_json_escapes: bool,
    /// The line has a key or an item, or is the value of the key above it.
    is_in_yaml: bool,
    starts_scalar: bool,
    ends_scalar: bool,
    is_whole_word: bool,
}

/// Each line is read alone, because an apostrophe in one must not change the quotes of all others.
pub(super) fn spans(text: &str) -> Vec<Span> {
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
        for (kind, content) in tokens(text, start..start + line.len(), GRAMMAR) {
            spans.push(match kind {
                Kind::Comment if !of_line.is_expanded() => Span::of_words(content, Syntax::Comment),
                Kind::Comment | Kind::Bare => Span::of_words(content, Syntax::Unknown(of_line)),
                Kind::Quoted(Quotes::Double) if is_in_command(&text[content.clone()]) => {
                    Span::of_words(content, Syntax::Unknown(Unknown { is_assigned: false, ..of_line }))
                }
                Kind::Quoted(quotes) | Kind::Long(quotes) => {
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

impl Unknown {
    /// Whether a shell expands `$` here, whatever quotes the line itself has.
    fn is_expanded(self) -> bool {
        self.is_in_here_document || self.is_in_open_quotes
    }

    pub(super) fn is_in_here_document(self) -> bool {
        self.is_in_here_document
    }

    /// Returns the syntax for `encode=json` in quotes.
    pub(super) fn with_json_escapes(self) -> Syntax {
        if self.is_variable || self.is_in_here_document {
            return Syntax::Unknown(Self { has_json_escapes: true, ..self });
        }

        Syntax::JsonString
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

    /// The encodings that may fit, with the most likely one first.
    ///
    /// `is_in_block`: `encode=yaml` would name the file around the block.
    pub(super) fn choices(self, is_in_block: bool) -> &'static [&'static str] {
        match self.quotes {
            Quotes::None if self.is_in_yaml && is_in_block => &["json", "properties"],
            Quotes::Double if is_in_block => &["json", "shell", "xml"],
            _ if self.is_in_markup => &["xml", "php", "shell"],
            Quotes::Double if self.is_assigned => &["shell", "toml", "dotenv", "mysql", "ini", "php", "json"],
            Quotes::Double => &["json", "yaml", "shell", "toml", "php"],
            _ if self.is_in_yaml => &["yaml", "properties"],
            _ if self.is_in_section => &["ini", "mysql", "toml"],
            Quotes::Single => &["shell", "php", "dotenv", "toml"],
            _ => &["shell", "dotenv", "properties", "toml"],
        }
    }
}
