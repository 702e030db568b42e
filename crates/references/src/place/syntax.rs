//! Writes a value in the syntax of its place. A value that the format reads as it is gets no quotes and no escapes.

use serde::de::IgnoredAny;

use super::characters::{Edges, breaks_line, is_shell_word};
use super::outcome::{Refusal, Removed, Written};
use super::unknown::Unknown;
use super::{dotenv, yaml};
use crate::encoding::{Encoding, EncodingError, json, mysql, properties, shell, xml};
use crate::quotes::Quotes;

#[derive(Clone)]
pub(super) enum Syntax {
    /// Nothing surrounds the value, or the reference states that its bytes are right.
    Whole,
    /// No format reads the text.
    Plain,
    Comment,
    Unknown(Unknown),
    /// The reference names these escapes.
    Escaped(Encoding),
    /// In double quotes, in JSON, YAML or TOML.
    JsonString,
    /// Without quotes, in JSON or TOML.
    JsonValue,
    TomlLiteral,
    /// In three single quotes.
    TomlLongLiteral,
    YamlPlain {
        is_in_brackets: bool,
    },
    YamlSingle,
    /// In quotes that span lines.
    YamlFolded(Quotes),
    /// A line of a block that has only references.
    YamlBlock(yaml::Block),
    Xml(Quotes),
    Cdata,
    /// After the separator of a properties file.
    PropertyValue,
    Shell(Quotes),
    /// A shell reads its escapes there, except that of a quote.
    HereDocument,
    Mysql(Quotes),
    Dotenv(Quotes),
    /// `Unclear` stands for three quotes.
    Ini(Quotes),
    Php(Quotes),
}

impl Syntax {
    pub(super) fn write(&self, value: &str, edges: Edges) -> Result<Written<'static>, Refusal> {
        let in_double_quotes = || format!("\"{}\"", json(value));
        let as_it_is = |holds: bool| holds.then(|| value.to_owned());

        let text = match *self {
            Self::Whole | Self::Plain => as_it_is(true),
            Self::Comment => as_it_is(stays_in_comment(value)),
            Self::HereDocument => (!value.contains(['"', '\n'])).then(|| shell(value)),
            Self::Unknown(unknown) => Some(unknown.write(value, edges).ok_or(Refusal::UnknownFormat)?),
            Self::Escaped(encoding) => return Ok(Written::only(encoding.apply(value.as_bytes())?.to_vec())),

            Self::JsonString => Some(json(value)),
            Self::JsonValue => as_it_is(is_json_value(value)).or_else(|| Some(in_double_quotes())),
            Self::YamlPlain { is_in_brackets } => as_it_is(yaml::holds_plain(value, edges, is_in_brackets))
                .or_else(|| edges.is_whole().then(in_double_quotes)),

            Self::YamlSingle if !value.contains(breaks_line) => Some(value.replace('\'', "''")),
            Self::TomlLiteral if !value.contains(|c| breaks_line(c) || c == '\'') => as_it_is(true),
            Self::YamlSingle | Self::TomlLiteral => return in_other_quotes(Some(in_double_quotes()), edges),
            Self::YamlFolded(_) if yaml::is_folded(value, edges) => None,
            Self::YamlFolded(Quotes::Single) => return Self::YamlSingle.write(value, edges),
            Self::YamlFolded(_) => Some(json(value)),
            Self::TomlLongLiteral => as_it_is(stays_in_long_literal(value)),
            Self::YamlBlock(ref block) => return block.write(value).ok_or(Refusal::Format),

            Self::Xml(quotes) if stays_in_xml(value, quotes, edges) => as_it_is(true),
            Self::Xml(_) => Some(xml(value)?),
            Self::Cdata if !value.contains(|c| breaks_line(c) || c == '>') && !value.ends_with(']') => as_it_is(true),
            Self::Cdata => Some(format!("]]>{}<![CDATA[", xml(value)?)),
            Self::PropertyValue => as_it_is(stays_in_properties(value)).or_else(|| Some(properties(value))),

            Self::Shell(_) | Self::Mysql(_) if value.contains('\0') => return Err(EncodingError::Nul.into()),
            Self::Shell(quotes) => Some(in_shell(value, quotes, edges)),
            Self::Mysql(quotes) => in_mysql(value, quotes, edges),
            Self::Dotenv(quotes) if dotenv::holds(value, quotes) => as_it_is(true),
            Self::Dotenv(Quotes::None) => quoted_for_dotenv(value).filter(|_| edges.is_whole()),
            Self::Dotenv(_) => return in_other_quotes(quoted_for_dotenv(value), edges),
            Self::Ini(quotes) => as_it_is(stays_in_ini(value, quotes)),
            Self::Php(quotes) => Some(in_php(value, quotes)),
        };

        Ok(Written::only(text.ok_or(Refusal::Format)?))
    }
}

/// A place without quotes is meant for a number, a Boolean, a list or an object.
fn is_json_value(value: &str) -> bool {
    let is_other = value == "null" || value.starts_with('"') || value.trim() != value;

    !is_other && serde_json::from_str::<IgnoredAny>(value).is_ok()
}

/// Only a reference that is the whole string can have other quotes.
fn in_other_quotes(text: Option<String>, edges: Edges) -> Result<Written<'static>, Refusal> {
    let text = text.filter(|_| edges.is_whole()).ok_or(Refusal::Format)?;

    Ok(Written { removed: Removed::Quotes, ..Written::only(text) })
}

fn stays_in_comment(value: &str) -> bool {
    let has_end = ["*/", "?>"].iter().any(|end| value.contains(end));

    !has_end && !value.contains(|c| breaks_line(c) || matches!(c, '"' | '\'' | '\\'))
}

/// TOML drops a line break after the opening quotes.
fn stays_in_long_literal(value: &str) -> bool {
    let has_plain_ends = !value.starts_with(['\n', '\'']) && !value.ends_with('\'');

    has_plain_ends && !value.contains("'''") && !value.contains(|c| breaks_line(c) && c != '\n')
}

fn stays_in_xml(value: &str, quotes: Quotes, edges: Edges) -> bool {
    let special = match quotes {
        Quotes::Double => "&<\"\t\n",
        Quotes::Single => "&<'\t\n",
        Quotes::None | Quotes::Unclear => "&<",
    };
    let may_end_cdata = value.contains("]>") || value.starts_with('>') && edges.before == Some(']');

    !may_end_cdata && !value.contains(|c| breaks_line(c) && c != '\n' || special.contains(c))
}

fn stays_in_properties(value: &str) -> bool {
    !value.starts_with(' ') && value.chars().all(|c| c == ' ' || c.is_ascii_graphic() && c != '\\')
}

fn in_shell(value: &str, quotes: Quotes, edges: Edges) -> String {
    // An empty word is no argument, and a shell expands patterns in all words but assignments.
    let is_expanded = value.is_empty() || value.contains(['*', '?', '[', '{', '}']);

    match quotes {
        Quotes::Double => shell(value),
        Quotes::Single => value.replace('\'', r"'\''"),
        _ if is_shell_word(value) && (!is_expanded || edges.is_whole()) => value.to_owned(),
        _ => format!("\"{}\"", shell(value)),
    }
}

fn in_mysql(value: &str, quotes: Quotes, edges: Edges) -> Option<String> {
    if quotes != Quotes::None {
        return Some(mysql(value, quotes));
    }

    // MariaDB trims the value as Latin-1, in which the last byte of `à` is a space.
    let has_plain_ends = value.trim() == value && value.as_bytes().last() != Some(&0xa0);
    if has_plain_ends && !value.contains(|c: char| c.is_control() || "#\"'\\".contains(c)) {
        return Some(value.to_owned());
    }

    edges.is_whole().then(|| format!("\"{}\"", mysql(value, Quotes::Double)))
}

fn quoted_for_dotenv(value: &str) -> Option<String> {
    dotenv::quote_for(value).map(|quote| format!("{quote}{value}{quote}"))
}

/// INI has no escapes. Some of its parsers cut a value at a comment, remove its quotes, or expand names in it.
fn stays_in_ini(value: &str, quotes: Quotes) -> bool {
    if value.contains(breaks_line) || value.contains("%%") || value.contains("%(") {
        return false;
    }

    match quotes {
        Quotes::Unclear => !value.contains("\"\"\"") && !value.ends_with('"'),
        _ if value.contains(['#', ';']) => false,
        Quotes::Single => !value.contains('\''),
        Quotes::Double => !value.contains(['"', '\\']),
        Quotes::None => value.trim() == value && !value.starts_with(['"', '\'', '`']) && !value.ends_with('\\'),
    }
}

fn in_php(value: &str, quotes: Quotes) -> String {
    let special: &[char] = if quotes == Quotes::Single { &['\\', '\''] } else { &['\\', '"', '$'] };

    let mut escaped = String::new();
    for c in value.chars() {
        if special.contains(&c) {
            escaped.push('\\');
        }
        escaped.push(c);
    }

    escaped
}
