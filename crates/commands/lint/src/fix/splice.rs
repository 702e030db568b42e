//! Changes a text at a few places, so that all other bytes stay: comments, quotes, and the order of keys.

use std::collections::HashMap;
use std::ops::Range;

use serde_json::{Map, Value as Json};

use crate::yaml::{Edits, Node, Style, Value, write};

pub(super) struct Splices<'a> {
    text: &'a str,
    line_break: &'static str,
    pub(super) new: Edits,
}

impl<'a> Splices<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let has_crlf = text.split_once('\n').is_some_and(|(line, _)| line.ends_with('\r'));
        Self { text, line_break: if has_crlf { "\r\n" } else { "\n" }, new: Edits::new() }
    }

    /// Writes a document again, without its aliases and its comments.
    pub(super) fn rewrite(&mut self, root: &Node) {
        // The items of a `List` share their document.
        if !self.new.contains_key(&(root.span.start, root.span.end)) {
            let start = if self.column(root.span.start) == 0 { "" } else { "\n" };
            self.set(root.span.clone(), &format!("{start}{}\n", write::block(root, 0)));
        }
    }

    /// Applies a strategic merge patch to a mapping. New keys and items come first: only there does the text show their
    /// indentation.
    pub(super) fn merge(&mut self, node: &Node, patch: &Json) {
        let (Value::Map(pairs, style), Json::Object(patch)) = (&node.value, patch) else { return };
        let mut added = Map::new();
        for (name, wanted) in patch {
            let Some((key, value)) = node.pair(name) else {
                added.insert(name.clone(), wanted.clone());
                continue;
            };
            match (&value.value, wanted) {
                (Value::Map(pairs, _), Json::Object(_)) if !pairs.is_empty() => self.merge(value, wanted),
                (Value::List(items, style), Json::Array(wanted)) if !items.is_empty() => {
                    self.merge_items(items, *style, wanted);
                }
                (_, Json::String(text)) if value.text() == Some(text) => {}
                _ => self.replace(key, value, *style, wanted),
            }
        }

        if let Some((first, _)) = pairs.first().filter(|_| !added.is_empty()) {
            self.insert(first.span.start, *style, &Json::Object(added));
        }
    }

    fn merge_items(&mut self, items: &[Node], style: Style, patch: &[Json]) {
        let by_name: HashMap<Option<&str>, &Node> = items.iter().map(|item| (item.text_at(&["name"]), item)).collect();
        let mut added = Vec::new();
        for wanted in patch {
            match by_name.get(&wanted["name"].as_str()) {
                Some(item) => self.merge(item, wanted),
                None => added.push(wanted.clone()),
            }
        }

        if !added.is_empty() {
            let first = items[0].span.start;
            self.insert(
                if style == Style::Block { self.dash_before(first) } else { first },
                style,
                &Json::Array(added),
            );
        }
    }

    /// Puts the entries or the items of `added` before those at `offset`.
    fn insert(&mut self, offset: usize, style: Style, added: &Json) {
        let text = match style {
            Style::Block => {
                let column = self.column(offset);
                format!("{}\n{}", write::block(&Node::from(added), column), " ".repeat(column))
            }
            Style::Flow => {
                let json = added.to_string();
                format!("{}, ", &json[1..json.len() - 1])
            }
        };
        self.set(offset..offset, &text);
    }

    fn replace(&mut self, key: &Node, value: &Node, style: Style, wanted: &Json) {
        let start = key.span.end + self.text[key.span.end..].find(':').unwrap_or_default() + 1;
        let is_absent = value.span.is_empty() || value.span.end <= start;
        let end = if is_absent { start } else { start + self.text[start..value.span.end].trim_end().len() };
        if style == Style::Flow {
            return self.set(start..end, &format!(" {wanted}"));
        }

        // A comment after the old value must not become a part of the new one.
        let rest = self.text[end..].split(['\r', '\n']).next().unwrap_or_default();
        let column = self.column(key.span.start);
        self.set(start..end + rest.len(), &write::after_colon(&Node::from(wanted), column));
    }

    /// Only white space and comments are between the dash of an item and its node.
    fn dash_before(&self, item: usize) -> usize {
        let mut end = item;
        loop {
            let start = self.text[..end].rfind('\n').map_or(0, |index| index + 1);
            let line = self.text[start..end].split('#').next().unwrap_or_default();
            match line.rfind('-') {
                Some(index) => return start + index,
                None if start == 0 => return item,
                None => end = start - 1,
            }
        }
    }

    fn column(&self, offset: usize) -> usize {
        self.text[..offset].rsplit(['\n', '\r', '\u{feff}']).next().unwrap_or_default().len()
    }

    fn set(&mut self, range: Range<usize>, text: &str) {
        self.new.insert((range.start, range.end), text.replace('\n', self.line_break).into());
    }
}
