//! YAML and JSON as trees that know their place in the text.
//!
//! A scalar keeps its characters, and whether it had quotes. Kubernetes reads YAML 1.1, where `0644` is an octal number
//! and `on` is true, so neither may be written in another way.

pub(crate) mod dialect;
mod input;
mod parse;
pub(crate) mod write;

use std::ops::Range;
use std::rc::Rc;

use zeroize::Zeroizing;

pub(crate) use self::input::{Edits, Input};
pub(crate) use self::parse::{Budget, is_json, parse};

pub(crate) struct Document {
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
    Scalar(Rc<Scalar>),
    List(Rc<[Node]>, Style),
    Map(Rc<[(Node, Node)]>, Style),
}

pub(crate) struct Scalar {
    pub(crate) text: Zeroizing<String>,
    /// Without quotes, so that it may be a number, a Boolean or null.
    pub(crate) is_plain: bool,
    /// Such as `tag:yaml.org,2002:str`.
    pub(crate) tag: Option<Box<str>>,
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

impl<'a> Step<'a> {
    pub(crate) fn key(&self) -> Option<&'a str> {
        if let Self::Key(key) = self { Some(key) } else { None }
    }
}

impl Node {
    /// `None` for null, a list and a mapping.
    pub(crate) fn text(&self) -> Option<&str> {
        let Value::Scalar(scalar) = &self.value else { return None };
        let is_null = scalar.is_plain && matches!(scalar.text.as_str(), "" | "~" | "null" | "Null" | "NULL");
        (!is_null).then_some(scalar.text.as_str())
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
        self.pairs().iter().rfind(|(other, _)| other.text() == Some(key))
    }

    pub(crate) fn at(&self, path: &[&str]) -> Option<&Self> {
        path.iter().try_fold(self, |node, key| Some(&node.pair(key)?.1))
    }

    pub(crate) fn text_at(&self, path: &[&str]) -> Option<&str> {
        self.at(path)?.text()
    }

    pub(crate) fn items_at(&self, path: &[&str]) -> &[Self] {
        self.at(path).map(Self::items).unwrap_or_default()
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
