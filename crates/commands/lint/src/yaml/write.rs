//! Writes a tree as block YAML, without aliases.

use references::encoding::json;

use super::{Node, Scalar, Style, Value};

/// What YAML 1.1 reads as a Boolean or as null, in any letter case.
const KEYWORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

/// A list or a mapping, from the current position, which is at `column`. No line break follows.
pub(crate) fn block(node: &Node, column: usize) -> String {
    let indent = format!("\n{}", " ".repeat(column));
    let items = node.items().iter().map(|item| format!("- {}", inline(item, column + 2)));
    let pairs = node.pairs().iter().map(|(key, value)| format!("{}:{}", key_text(key), after_colon(value, column)));
    items.chain(pairs).collect::<Vec<_>>().join(&indent)
}

/// The value of a key at `column`.
pub(crate) fn after_colon(node: &Node, column: usize) -> String {
    if has_children(node) {
        format!("\n{}{}", " ".repeat(column + 2), block(node, column + 2))
    } else {
        format!(" {}", inline(node, column + 2))
    }
}

/// `column`: of its further lines.
fn inline(node: &Node, column: usize) -> String {
    match &node.value {
        _ if has_children(node) => block(node, column),
        Value::List(..) => "[]".to_owned(),
        Value::Map(..) => "{}".to_owned(),
        Value::Scalar(scalar) => {
            let tag = scalar.tag.as_ref().map_or_default(|tag| format!("!<{tag}> "));
            tag + &literal(scalar.text(), column).unwrap_or_else(|| one_line(scalar))
        }
    }
}

fn has_children(node: &Node) -> bool {
    !node.items().is_empty() || !node.pairs().is_empty()
}

fn key_text(key: &Node) -> String {
    if let Value::Scalar(scalar) = &key.value { one_line(scalar) } else { String::new() }
}

fn one_line(scalar: &Scalar) -> String {
    let text = scalar.text();
    let is_word = text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "./_-,".contains(c))
        && !KEYWORDS.iter().any(|keyword| text.eq_ignore_ascii_case(keyword));

    // Only a number, a Boolean and null need to stay plain. They have none of these characters.
    let may_be_typed =
        !text.is_empty() && text != "-" && !text.contains(|c: char| c.is_whitespace() || ":?".contains(c));
    if is_word || scalar.is_plain && may_be_typed { text.to_owned() } else { format!("\"{}\"", json(text)) }
}

/// `|` and the lines, if that keeps the text as it is.
fn literal(text: &str, column: usize) -> Option<String> {
    let lines = text.strip_suffix('\n')?;
    let is_printable = lines.chars().all(|c| c.is_ascii_graphic() || c == ' ' || c == '\n');
    if !is_printable || !lines.starts_with(|c: char| c.is_ascii_graphic()) || lines.ends_with(['\n', ' ']) {
        return None;
    }

    let indent = format!("\n{}", " ".repeat(column));
    Some(format!("|{indent}{}", lines.replace('\n', &indent)))
}

impl From<&serde_json::Value> for Node {
    fn from(json: &serde_json::Value) -> Self {
        let scalar =
            |text: &str, is_plain| Self { span: 0..0, value: Value::Scalar(Scalar::new(text.into(), None, is_plain)) };
        let value = match json {
            serde_json::Value::String(text) => return scalar(text, false),
            serde_json::Value::Array(items) => Value::List(items.iter().map(Self::from).collect(), Style::Block),
            serde_json::Value::Object(map) => {
                Value::Map(map.iter().map(|(key, value)| (scalar(key, false), value.into())).collect(), Style::Block)
            }
            other => return scalar(&other.to_string(), true),
        };

        Self { span: 0..0, value }
    }
}
