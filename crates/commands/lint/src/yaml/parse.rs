//! Builds trees from the parser's events, within the limits.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use granit_parser::{Event, Parser, ScalarStyle, StrInput, StructureStyle, options};
use serde::de::IgnoredAny;

use super::{Document, Input, Node, Scalar, Style, Value};
use crate::error::{DEPTH_MAX, INPUT_BYTES_MAX, InputError, NODES_MAX, Problem};

/// What all inputs hold so far, with their aliases expanded.
#[derive(Clone, Copy, Default)]
pub(crate) struct Budget {
    nodes: usize,
    bytes: usize,
}

impl Budget {
    pub(crate) fn without(self, part: Self) -> Self {
        Self { nodes: self.nodes - part.nodes, bytes: self.bytes - part.bytes }
    }
}

struct Anchor {
    node: Node,
    size: Budget,
    height: usize,
}

struct Builder<'a> {
    input: &'a Input,
    text: &'a str,
    parser: Parser<'a, StrInput<'a>>,
    /// Of the part of the text that the parser reads.
    offset: usize,
    /// Of the last event.
    span: Range<usize>,
    used: &'a mut Budget,
    anchors: HashMap<usize, Anchor>,
    /// The deepest level in the node that is being built.
    deepest: usize,
    is_simple: bool,
}

/// Leaves out empty documents.
pub(crate) fn parse(input: &Input, used: &mut Budget) -> Result<Vec<Document>, InputError> {
    let text = input.text.as_str();
    let mut documents = Vec::new();
    for part in json_values(text).unwrap_or_else(|| std::iter::once(0..text.len()).collect()) {
        let options = options! { emit_comments: false, block_scalar_eof_without_line_feed: true };
        let mut builder = Builder {
            input,
            text,
            parser: Parser::new_from_str_with_options(&text[part.clone()], options),
            offset: part.start,
            span: part,
            used,
            anchors: HashMap::new(),
            deepest: 0,
            is_simple: true,
        };

        if let Err(problem) = builder.documents(&mut documents) {
            return Err(input.error_at(builder.span.start, problem));
        }
    }

    Ok(documents)
}

pub(crate) fn is_json(text: &str) -> bool {
    json_values(text).is_some()
}

/// `kubectl` also reads several JSON objects without `---` between them, which is not YAML.
fn json_values(text: &str) -> Option<Vec<Range<usize>>> {
    let json = text.trim_start();
    if !json.starts_with('{') {
        return None;
    }

    let offset = text.len() - json.len();
    let mut values = serde_json::Deserializer::from_str(json).into_iter::<IgnoredAny>();
    let mut parts = Vec::new();
    let mut start = 0;
    while let Some(value) = values.next() {
        value.ok()?;
        parts.push(offset + start..offset + values.byte_offset());
        start = values.byte_offset();
    }

    Some(parts)
}

impl<'a> Builder<'a> {
    fn documents(&mut self, documents: &mut Vec<Document>) -> Result<(), Problem> {
        let mut comments_start = self.offset;
        loop {
            match self.next()? {
                Event::StreamEnd { .. } => return Ok(()),
                Event::DocumentStart { explicit: true, .. } => comments_start = self.span.end,
                Event::StreamStart { .. } | Event::DocumentStart { .. } | Event::DocumentEnd { .. } => {}
                first => {
                    self.is_simple = true;
                    let before = *self.used;
                    let root = self.node(first, 1)?;
                    self.anchors = HashMap::new();

                    let comments = self.text.get(comments_start..root.span.start).unwrap_or_default();
                    let template = comments.lines().find_map(|line| line.strip_prefix("# Source: ")).map(str::to_owned);
                    comments_start = root.span.end;

                    if root.text().is_some() || !matches!(root.value, Value::Scalar(_)) {
                        let range = documents.last().map_or(0, |previous| previous.range.end)..root.span.end;
                        let size = self.used.without(before);
                        documents.push(Document {
                            input: self.input.clone(),
                            range,
                            size,
                            root,
                            is_simple: self.is_simple,
                            template,
                        });
                    }
                }
            }
        }
    }

    fn next(&mut self) -> Result<Event<'a>, Problem> {
        match self.parser.next() {
            Some(Ok((event, span))) => {
                let range = span.byte_range().unwrap_or_default();
                self.span = self.offset + range.start..self.offset + range.end;
                Ok(event)
            }
            Some(Err(error)) => {
                self.span.start = error.marker().byte_offset().map_or(self.span.start, |start| self.offset + start);
                Err(Problem::Syntax(error.info()))
            }
            None => Err(Problem::Syntax("it ends too early".to_owned())),
        }
    }

    /// `first`: the node's first event.
    fn node(&mut self, first: Event<'a>, depth: usize) -> Result<Node, Problem> {
        let start = self.span.start;
        let used_before = *self.used;
        let deepest_before = std::mem::take(&mut self.deepest);
        self.count(Budget { nodes: 1, bytes: 0 }, depth)?;

        let (value, anchor) = match first {
            Event::Scalar { value: text, style, anchor_id, tag, .. } => {
                self.count(Budget { nodes: 0, bytes: text.len() }, depth)?;
                let mut scalar = Scalar::new(text, Some(self.input), matches!(style, ScalarStyle::Plain { .. }));
                scalar.tag = tag.map(|tag| format!("{}{}", tag.handle(), tag.suffix()).into());
                (Value::Scalar(scalar), anchor_id)
            }
            Event::SequenceStart { style, anchor_id, .. } => {
                (Value::List(self.items(depth)?.into(), style.into()), anchor_id)
            }
            Event::MappingStart { style, anchor_id, .. } => {
                (Value::Map(self.pairs(depth)?.into(), style.into()), anchor_id)
            }
            Event::Alias { anchor_id, .. } => (self.alias(anchor_id, depth)?, 0),
            _ => return Err(Problem::Syntax("a value is missing".to_owned())),
        };

        let node = Node { span: start..self.span.end.max(start), value };
        if anchor != 0 {
            self.is_simple = false;
            let size = self.used.without(used_before);
            self.anchors.insert(anchor, Anchor { node: node.clone(), size, height: self.deepest - depth });
        }

        self.deepest = self.deepest.max(deepest_before);
        Ok(node)
    }

    fn alias(&mut self, anchor: usize, depth: usize) -> Result<Value, Problem> {
        let Anchor { node, size, height } = self.anchors.get(&anchor).ok_or(Problem::Alias)?;
        let value = node.value.clone();
        self.count(*size, depth + height)?;
        Ok(value)
    }

    fn items(&mut self, depth: usize) -> Result<Vec<Node>, Problem> {
        let mut items = Vec::new();
        loop {
            match self.next()? {
                Event::SequenceEnd { .. } => return Ok(items),
                first => items.push(self.node(first, depth + 1)?),
            }
        }
    }

    fn pairs(&mut self, depth: usize) -> Result<Vec<(Node, Node)>, Problem> {
        let mut pairs = Vec::new();
        let mut merged = Vec::new();
        loop {
            let key = match self.next()? {
                Event::MappingEnd { .. } => return Ok(with_merged(pairs, &merged)),
                first => self.node(first, depth + 1)?,
            };
            let Value::Scalar(name) = &key.value else { return Err(Problem::Key) };
            let is_merge = name.is_plain && name.text() == "<<";
            let has_colon = self.text[key.span.end..].trim_start_matches(' ').starts_with(':');
            self.is_simple &= has_colon && !is_merge && name.tag.is_none();

            let first = self.next()?;
            let value = self.node(first, depth + 1)?;
            if is_merge {
                merged.push(value);
            } else {
                pairs.push((key, value));
            }
        }
    }

    fn count(&mut self, size: Budget, depth: usize) -> Result<(), Problem> {
        self.used.nodes += size.nodes;
        self.used.bytes += size.bytes;
        self.deepest = self.deepest.max(depth);

        if depth > DEPTH_MAX {
            Err(Problem::Depth)
        } else if self.used.nodes > NODES_MAX || self.used.bytes > INPUT_BYTES_MAX {
            Err(Problem::Size)
        } else {
            Ok(())
        }
    }
}

/// `<<: *anchor`: a mapping's own keys override merged ones, and earlier merges override later ones.
fn with_merged(own: Vec<(Node, Node)>, merged: &[Node]) -> Vec<(Node, Node)> {
    if merged.is_empty() {
        return own;
    }

    let mut seen: HashSet<Option<&str>> = own.iter().map(|(key, _)| key.text()).collect();
    let sources = merged.iter().flat_map(|source| std::iter::once(source).chain(source.items()));
    let added: Vec<_> = sources.flat_map(Node::pairs).filter(|(key, _)| seen.insert(key.text())).cloned().collect();
    [added, own].concat()
}

impl From<StructureStyle> for Style {
    fn from(style: StructureStyle) -> Self {
        if style == StructureStyle::Flow { Self::Flow } else { Self::Block }
    }
}
