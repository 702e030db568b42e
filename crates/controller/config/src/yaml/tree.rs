//! Parses YAML into a tree of keys and texts. Scalars keep the characters of the file (`60`, `1.10`, `yes`), and merge
//! keys are resolved.
//!
//! `serde_yaml::Value` is not used: it turns `1.10` into a number, and keeps no positions for the lines in messages.
//! Derived `Deserialize` is not used: it stops at the first error, and quotes the value in its message.
//!
//! Errors must not contain a value. So the parser's messages about syntax are used, and its messages about values are
//! not.

mod limits;
mod precheck;
mod survey;

use std::collections::HashSet;
use std::fmt;
use std::hash::Hash;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};

pub(crate) use self::limits::Budget;
use self::survey::{Kind, Survey};

/// Where a list item or the key of a value is in the file. See [`line_of`].
#[derive(Clone, Copy)]
pub(crate) struct Position(usize);

pub(crate) struct Node {
    pub(crate) at: Position,
    pub(crate) value: Value,
}

pub(crate) enum Value {
    Null,
    /// A scalar as written, without quotes and escapes.
    Text(String),
    List(Vec<Node>),
    Map(Vec<(String, Node)>),
}

/// The text contains no value.
pub(crate) struct SyntaxError {
    pub(crate) line: Option<usize>,
    pub(crate) what: String,
}

/// Reads the first document of `yaml`; the flag is true if there are more. Adds its size to `used`, up to `limit`.
pub(crate) fn parse(yaml: &str, used: &mut Budget, limit: Budget) -> Result<(Node, bool), SyntaxError> {
    if let Some((exceeded, offset)) = precheck::exceeded(yaml) {
        let line = offset.map(|offset| yaml[..offset].matches('\n').count() + 1);
        return Err(SyntaxError { line, what: exceeded.to_string() });
    }

    // Check the syntax first and ignore all values: then errors contain only the parser's fixed phrases.
    let syntax = |error| SyntaxError { line: line(&error), what: format!("is not valid YAML: {error}") };
    let mut documents = 0;
    for document in serde_yaml::Deserializer::from_str(yaml) {
        // Later documents, too: a section with wrong indentation looks like the start of another document.
        IgnoredAny::deserialize(document).map_err(syntax)?;
        documents += 1;
    }

    // From here on, an error could quote a value (`!!int hunter2`), so only its line is used.
    let content = |error| SyntaxError {
        line: line(&error),
        what: "contains unsupported YAML: a key that is not a string, a value that does not fit its tag, or too many \
               aliases"
            .to_owned(),
    };

    let mut survey = Survey::new(yaml, *used, limit);
    let surveyed = survey.deserialize(first_document(yaml));
    *used = survey.used;

    if let Some(exceeded) = survey.exceeded {
        return Err(SyntaxError { line: surveyed.err().as_ref().and_then(line), what: exceeded.to_string() });
    }

    surveyed.map_err(content)?;
    let mut root = Builder { kinds: &survey.kinds, next: 0 }.deserialize(first_document(yaml)).map_err(content)?;
    merge(&mut root);
    Ok((root, documents > 1))
}

/// The line, from 1. Parses the file again, because the parser gives positions only in errors.
pub(crate) fn line_of(yaml: &str, at: Position) -> Option<usize> {
    line(&Survey::until(at.0).deserialize(first_document(yaml)).err()?)
}

fn line(error: &serde_yaml::Error) -> Option<usize> {
    error.location().map(|location| location.line())
}

/// Like the Go version, read only the first document.
fn first_document(yaml: &str) -> serde_yaml::Deserializer<'_> {
    serde_yaml::Deserializer::from_str(yaml).next().unwrap_or_else(|| serde_yaml::Deserializer::from_str(""))
}

/// The entries that have the same `identity` as an earlier one.
pub(crate) fn duplicates<'e, T: Hash + Eq>(
    entries: &'e [(String, Node)],
    identity: impl Fn(&'e str) -> T,
) -> impl Iterator<Item = &'e (String, Node)> {
    let mut seen = HashSet::new();
    entries.iter().filter(move |(key, _)| !seen.insert(identity(key)))
}

/// Resolves `<<: *anchor`: the mapping's own keys override merged ones, and earlier merges override later ones.
fn merge(node: &mut Node) {
    match &mut node.value {
        Value::Null | Value::Text(_) => {}
        Value::List(items) => items.iter_mut().for_each(merge),
        Value::Map(entries) => {
            for (_, child) in entries.iter_mut() {
                merge(child);
            }

            let merges: Vec<_> = entries.extract_if(.., |(key, _)| key == "<<").collect();
            if merges.is_empty() {
                return;
            }

            let mut seen: HashSet<String> = entries.iter().map(|(key, _)| key.to_lowercase()).collect();
            let sources = merges.into_iter().flat_map(|(_, source)| match source.value {
                Value::List(items) => items,
                value => vec![Node { at: source.at, value }],
            });
            for source in sources {
                match source.value {
                    Value::Map(mut merged) => {
                        merged.retain(|(key, _)| !seen.contains(&key.to_lowercase()));
                        seen.extend(merged.iter().map(|(key, _)| key.to_lowercase()));
                        entries.append(&mut merged);
                    }
                    // It cannot be merged. It stays, and is reported as an unknown key.
                    value => entries.push(("<<".to_owned(), Node { at: source.at, value })),
                }
            }
        }
    }
}

/// The second pass. The parser gives either the type of a scalar or its characters, so the types are the survey's.
struct Builder<'k> {
    kinds: &'k [Kind],
    next: usize,
}

impl Builder<'_> {
    /// Where the next node starts.
    fn position(&self) -> Position {
        Position(self.next)
    }

    fn take(&mut self) -> Kind {
        self.next += 1;
        self.kinds.get(self.next - 1).copied().unwrap_or(Kind::End)
    }
}

impl<'de> DeserializeSeed<'de> for &mut Builder<'_> {
    type Value = Node;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Node, D::Error> {
        let at = self.position();
        let value = match self.take() {
            Kind::Null | Kind::End => IgnoredAny::deserialize(deserializer).map(|_| Value::Null),
            Kind::Text => String::deserialize(deserializer).map(Value::Text),
            Kind::List => deserializer.deserialize_seq(self),
            Kind::Map => deserializer.deserialize_map(self),
        };
        Ok(Node { at, value: value? })
    }
}

impl<'de> Visitor<'de> for &mut Builder<'_> {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("what the first pass saw")
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = seq.next_element_seed(&mut *self)? {
            items.push(item);
        }

        self.take();
        items.shrink_to_fit();
        Ok(Value::List(items))
    }
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut entries = Vec::new();
        while let Some(key) = map.next_key::<String>()? {
            // The position of the key, not of its value: a value may start lines later.
            let at = self.position();
            self.take();
            entries.push((key, Node { at, value: map.next_value_seed(&mut *self)?.value }));
        }

        self.take();
        entries.shrink_to_fit();
        Ok(Value::Map(entries))
    }
}

pub(crate) fn join(prefix: &str, key: &str) -> String {
    if prefix.is_empty() { key.to_owned() } else { format!("{prefix}.{key}") }
}
