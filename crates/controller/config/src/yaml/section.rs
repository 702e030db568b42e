//! Reads typed values from the YAML tree, as leniently as the Go version: the case of keys does not matter, a scalar
//! may replace a list, a number may replace a text. Environment variables are expanded in every text.
//!
//! [`Context`] collects all problems, so that they are reported at once.

use super::expand::expand;
use super::tree::{Node, Position, Value, join, line_of};
use crate::error::Diagnostic;

/// For problems, and for warnings. More do not help, and the line of each costs a pass over the file.
const MAX_DIAGNOSTICS: usize = 50;

pub(crate) struct Context<'a> {
    yaml: &'a str,
    env: &'a dyn Fn(&str) -> Option<String>,
    pub(crate) problems: Vec<Diagnostic>,
    pub(crate) warnings: Vec<Diagnostic>,
}

/// A key, and its position in the file if it is there.
#[derive(Clone)]
pub(crate) struct Location {
    pub(crate) key: String,
    pub(crate) at: Option<Position>,
}

pub(crate) struct Located<T> {
    pub(crate) value: T,
    pub(crate) location: Location,
}

/// A mapping of the file; empty if the file does not have it.
pub(crate) struct Section<'n> {
    prefix: String,
    entries: &'n [(String, Node)],
}

impl<'a> Context<'a> {
    pub(crate) fn new(yaml: &'a str, env: &'a dyn Fn(&str) -> Option<String>) -> Self {
        Self { yaml, env, problems: Vec::new(), warnings: Vec::new() }
    }

    /// `text` continues a sentence that starts with the key. It must not contain a value.
    pub(crate) fn problem(&mut self, location: &Location, text: impl Into<String>) {
        add_diagnostic(&mut self.problems, self.yaml, location, text.into());
    }

    /// Like [`Self::problem`], but the controller still starts.
    pub(crate) fn warn(&mut self, location: &Location, text: impl Into<String>) {
        add_diagnostic(&mut self.warnings, self.yaml, location, text.into());
    }

    pub(crate) fn variable(&self, name: &str) -> Option<String> {
        (self.env)(name)
    }

    /// Whether further warnings are dropped.
    pub(crate) fn has_enough_warnings(&self) -> bool {
        self.warnings.len() > MAX_DIAGNOSTICS
    }
}

fn add_diagnostic(found: &mut Vec<Diagnostic>, yaml: &str, location: &Location, text: String) {
    if found.len() < MAX_DIAGNOSTICS {
        let line = location.at.and_then(|at| line_of(yaml, at));
        found.push(Diagnostic { key: location.key.clone(), line, text });
    } else if found.len() == MAX_DIAGNOSTICS {
        let text = format!("has more of these; only the first {MAX_DIAGNOSTICS} are shown");
        found.push(Diagnostic { key: String::new(), line: None, text });
    }
}

impl Location {
    pub(crate) fn absent(key: impl Into<String>) -> Self {
        Self { key: key.into(), at: None }
    }
}

impl<'n> Section<'n> {
    /// The whole file. An empty file is an empty mapping, so that the report lists the required keys.
    pub(crate) fn root(node: &'n Node, cx: &mut Context<'_>) -> Self {
        let entries = match &node.value {
            Value::Map(entries) => entries.as_slice(),
            Value::Null => &[],
            Value::Text(_) | Value::List(_) => {
                cx.problem(&Location::absent(""), "must be a mapping of keys, such as \"vault:\"");
                &[]
            }
        };
        Self { prefix: String::new(), entries }
    }

    pub(crate) fn key(&self, name: &str) -> String {
        join(&self.prefix, name)
    }

    pub(crate) fn location(&self, name: &str) -> Location {
        Location { key: self.key(name), at: self.find(name).map(|node| node.at) }
    }

    /// The mapping under `name`; empty if there is none.
    pub(crate) fn section(&self, name: &str, cx: &mut Context<'_>) -> Self {
        let entries = match self.find(name).map(|node| &node.value) {
            Some(Value::Map(entries)) => entries.as_slice(),
            None | Some(Value::Null) => &[],
            Some(Value::Text(_) | Value::List(_)) => {
                cx.problem(&self.location(name), "must be a mapping of keys");
                &[]
            }
        };
        Self { prefix: self.key(name), entries }
    }

    /// The expanded text; `None` if it is unset, null or empty.
    pub(crate) fn text(&self, name: &str, cx: &mut Context<'_>) -> Option<Located<String>> {
        let location = self.location(name);
        match &self.find(name)?.value {
            Value::Null => None,
            Value::Text(text) => scalar(text, location, cx),
            Value::List(_) | Value::Map(_) => {
                cx.problem(&location, "must be a single value, not a list or a mapping");
                None
            }
        }
    }

    /// A list of expanded texts. A single text is split at commas, as in the Go version.
    pub(crate) fn list(&self, name: &str, cx: &mut Context<'_>) -> Option<Located<Vec<Located<String>>>> {
        let location = self.location(name);
        let items = match &self.find(name)?.value {
            Value::Null => Vec::new(),
            Value::Text(text) => scalar(text, location.clone(), cx).map_or_default(|setting| split_at_commas(&setting)),
            Value::List(nodes) => {
                nodes.iter().enumerate().filter_map(|(index, node)| self.item(name, index, node, cx)).collect()
            }
            Value::Map(_) => {
                cx.problem(&location, "must be a list, or a single value");
                return None;
            }
        };
        (!items.is_empty()).then_some(Located { value: items, location })
    }

    fn item(&self, name: &str, index: usize, node: &Node, cx: &mut Context<'_>) -> Option<Located<String>> {
        let key = format!("{}[{index}]", self.key(name));
        let location = Location { key, at: Some(node.at) };
        let item = match &node.value {
            Value::Text(text) => Located { value: expand(text, cx.env), location },
            Value::Null => Located { value: String::new(), location },
            Value::List(_) | Value::Map(_) => {
                cx.problem(&location, "must be a single value, not a list or a mapping");
                return None;
            }
        };

        if item.value.is_empty() {
            // Skipping the item could silently change which CAs are trusted.
            cx.problem(&item.location, "is empty: remove the item, or set the environment variable that it names");
            return None;
        }

        Some(item)
    }

    /// False if it is unset.
    pub(crate) fn flag(&self, name: &str, cx: &mut Context<'_>) -> bool {
        self.flag_or(name, false, cx)
    }

    pub(crate) fn flag_or(&self, name: &str, default: bool, cx: &mut Context<'_>) -> bool {
        let Some(Located { value, location }) = self.text(name, cx) else {
            return default;
        };

        // The words of Go's strconv.ParseBool and of YAML 1.1: the Go version accepts both.
        match value.to_ascii_lowercase().as_str() {
            "true" | "t" | "1" | "yes" | "y" | "on" => true,
            "false" | "f" | "0" | "no" | "n" | "off" => false,
            _ => {
                cx.problem(&location, "must be true or false");
                default
            }
        }
    }

    fn find(&self, name: &str) -> Option<&'n Node> {
        self.entries.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, node)| node)
    }
}

fn scalar(text: &str, location: Location, cx: &mut Context<'_>) -> Option<Located<String>> {
    let value = expand(text, cx.env);
    if value.is_empty() && !text.is_empty() {
        // The message does not name the variable: it may be a part of a password that contains a `$`.
        cx.warn(&location, "is empty once environment variables are expanded, and counts as not set");
    }
    (!value.is_empty()).then_some(Located { value, location })
}

fn split_at_commas(setting: &Located<String>) -> Vec<Located<String>> {
    setting
        .value
        .split(',')
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .map(|part| Located { value: part.to_owned(), location: setting.location.clone() })
        .collect()
}
