//! YAML and JSON as trees that know their place in the text.
//!
//! A scalar keeps its characters, and whether it had quotes. Kubernetes reads YAML 1.1, where `0644` is an octal number
//! and `on` is true, so neither may be written in another way.

pub(crate) mod dialect;
mod input;
mod parse;
pub(crate) mod write;

use std::borrow::Cow;
use std::ops::Range;
use std::rc::Rc;

use zeroize::Zeroizing;

pub(crate) use self::input::{Edits, Input};
pub(crate) use self::parse::{Budget, is_json, parse};

pub(crate) struct Document {
    pub(crate) input: Input,
    /// Its part of the input, with all that stands between the previous document and it.
    pub(crate) range: Range<usize>,
    /// What it takes of the limits.
    pub(crate) size: Budget,
    pub(crate) root: Node,
    /// It has no anchor, no merge and only ordinary keys, so a change at one place changes nothing else.
    pub(crate) is_simple: bool,
    /// `helm template` names it in the comment `# Source:`.
    pub(crate) template: Option<String>,
}

/// An alias is a clone of its anchor's node.
#[derive(Clone)]
pub(crate) struct Node {
    /// In bytes of the input.
    pub(crate) span: Range<usize>,
    pub(crate) value: Value,
}

#[derive(Clone)]
pub(crate) enum Value {
    Scalar(Scalar),
    List(Rc<[Node]>, Style),
    Map(Rc<[(Node, Node)]>, Style),
}

/// Most scalars stand in the input as they are, and so need no memory of their own.
#[derive(Clone)]
pub(crate) struct Scalar {
    source: Rc<Zeroizing<String>>,
    /// The limit of the input is far below 4 GiB.
    range: Range<u32>,
    /// Without quotes, so that it may be a number, a Boolean or null.
    pub(crate) is_plain: bool,
    is_null: bool,
    /// Such as `tag:yaml.org,2002:str`.
    pub(crate) tag: Option<Rc<String>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    Block,
    /// In brackets.
    Flow,
}

/// A step from a node to one of its children.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step<'a> {
    Key(&'a str),
    Index(usize),
}

impl Scalar {
    fn new(text: Cow<'_, str>, input: Option<&Input>, is_plain: bool) -> Self {
        let is_null = is_plain && matches!(&*text, "" | "~" | "null" | "Null" | "NULL");
        let length = text.len();

        let in_input = input.filter(|input| input.text.as_bytes().as_ptr_range().contains(&text.as_ptr()));
        let (start, source) = match in_input {
            Some(input) => (text.as_ptr().addr() - input.text.as_ptr().addr(), Rc::clone(&input.text)),
            None => (0, Rc::new(text.into_owned().into())),
        };

        Self { source, range: start as u32..(start + length) as u32, is_plain, is_null, tag: None }
    }

    pub(crate) fn text(&self) -> &str {
        &self.source[self.range.start as usize..self.range.end as usize]
    }

    /// Most keys have another length, which saves the read of their text.
    fn is(&self, text: &str) -> bool {
        self.range.len() == text.len() && !self.is_null && self.text() == text
    }
}

impl<'a> Step<'a> {
    pub(crate) fn key(&self) -> Option<&'a str> {
        if let Self::Key(key) = self { Some(key) } else { None }
    }
}

impl Node {
    /// `None` for null, a list and a mapping.
    pub(crate) fn text(&self) -> Option<&str> {
        let Value::Scalar(scalar) = &self.value else { return None };
        (!scalar.is_null).then(|| scalar.text())
    }

    pub(crate) fn items(&self) -> &[Self] {
        if let Value::List(items, _) = &self.value { items } else { &[] }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (&str, &Self)> {
        self.pairs().iter().map(|(key, value)| (key.text().unwrap_or_default(), value))
    }

    fn pairs(&self) -> &[(Self, Self)] {
        if let Value::Map(pairs, _) = &self.value { pairs } else { &[] }
    }

    /// Charts often repeat a key. As in Kubernetes, the last one counts.
    pub(crate) fn pair(&self, key: &str) -> Option<&(Self, Self)> {
        self.pairs().iter().rfind(|(other, _)| matches!(&other.value, Value::Scalar(scalar) if scalar.is(key)))
    }

    pub(crate) fn at(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |node, key| Some(&node.pair(key)?.1))
    }

    pub(crate) fn text_at(&self, path: &[&str]) -> Option<&str> {
        self.at(path)?.text()
    }

    pub(crate) fn items_at(&self, path: &[&str]) -> &[Self] {
        self.at(path).map_or_default(Self::items)
    }

    pub(crate) fn is_true_at(&self, path: &[&str]) -> bool {
        let text = self.text_at(path).unwrap_or_default();
        ["true", "yes", "on", "y"].iter().any(|word| text.eq_ignore_ascii_case(word))
    }

    /// Visits this node and all below it, but not those below a node for which `visit` returns false.
    pub(crate) fn walk<'a>(&'a self, visit: &mut dyn FnMut(&[Step<'a>], &'a Self) -> bool) {
        self.walk_from(&mut Vec::new(), visit);
    }

    fn walk_from<'a>(&'a self, path: &mut Vec<Step<'a>>, visit: &mut dyn FnMut(&[Step<'a>], &'a Self) -> bool) {
        if !visit(path, self) {
            return;
        }

        let items = self.items().iter().enumerate().map(|(index, item)| (Step::Index(index), item));
        for (step, child) in items.chain(self.entries().map(|(key, value)| (Step::Key(key), value))) {
            path.push(step);
            child.walk_from(path, visit);
            path.pop();
        }
    }
}

/// Such as `spec.containers[0].args[1]`.
pub(crate) fn show(path: &[Step<'_>]) -> String {
    let mut text = String::new();
    for step in path {
        match step {
            Step::Key(key) if text.is_empty() => text += key,
            Step::Key(key) => text += &format!(".{key}"),
            Step::Index(index) => text += &format!("[{index}]"),
        }
    }

    text
}
