//! Reports unknown keys, duplicate keys and misleading characters. The known keys are those of [`crate::reference`].
//!
//! Messages repeat no value, and no key that looks like a token.

use super::section::{Context, Location};
use super::suggest::{nearest, resembles};
use super::text::misleading_character;
use super::tree::{Node, Value, duplicates, join};
use crate::reference::KEYS;

/// The longest part of an unknown key that a message repeats.
const KEY_CHARS_MAX: usize = 64;

pub(crate) fn check(root: &Node, cx: &mut Context<'_>) {
    walk(root, "", cx);
}

fn walk(node: &Node, prefix: &str, cx: &mut Context<'_>) {
    let Value::Map(entries) = &node.value else {
        return report_misleading_characters(node, &Location { key: prefix.to_owned(), at: None }, cx);
    };
    report_duplicates(entries, prefix, cx);

    for (key, child) in entries {
        let path = join(prefix, key);
        let location = Location { key: join(prefix, &printable(key)), at: Some(child.at) };
        if is_key(&path) {
            report_misleading_characters(child, &location, cx);
        } else if is_section(&path) {
            walk(child, &path, cx);
        } else if resembles(&path, "bindings") {
            let text = "is an unknown key, so its bindings would not apply: write bindings.path at the top of the file";
            cx.problem(&location, text);
        } else if let Some(misleading_character) = misleading_character(key) {
            cx.warn(&location, format!("is an unknown key and is ignored; it {misleading_character}"));
        } else if !cx.has_enough_warnings() {
            let text = match nearest(&location.key, candidates().into_iter()) {
                Some(known) => {
                    format!("is an unknown key and is ignored; the nearest known key is {known}")
                }
                None => "is an unknown key and is ignored".to_owned(),
            };
            cx.warn(&location, text);
        }
    }
}

/// No valid value contains such a character, and a path would silently include it.
fn report_misleading_characters(node: &Node, location: &Location, cx: &mut Context<'_>) {
    match &node.value {
        Value::Text(text) => {
            if let Some(misleading_character) = misleading_character(text) {
                cx.problem(location, misleading_character);
            }
        }
        Value::List(items) => items.iter().for_each(|item| report_misleading_characters(item, location, cx)),
        Value::Null | Value::Map(_) => {}
    }
}

/// Neither of two values may win silently.
fn report_duplicates(entries: &[(String, Node)], prefix: &str, cx: &mut Context<'_>) {
    for (key, node) in duplicates(entries, str::to_lowercase) {
        let location = Location { key: join(prefix, &printable(key)), at: Some(node.at) };
        cx.problem(&location, "is set twice: keep one (keys are case-insensitive)");
    }
}

/// Keys and sections: the name of a section may be misspelt, too.
fn candidates() -> Vec<&'static str> {
    let mut all: Vec<&str> = Vec::new();
    for key in KEYS {
        all.push(key.name);
        all.extend(key.name.match_indices('.').map(|(end, _)| &key.name[..end]));
    }

    all.dedup();
    all
}

pub(crate) fn is_key(path: &str) -> bool {
    KEYS.iter().any(|key| key.name.eq_ignore_ascii_case(path))
}

pub(crate) fn is_section(path: &str) -> bool {
    KEYS.iter().any(|key| {
        let head = key.name.get(..path.len());
        head.is_some_and(|head| head.eq_ignore_ascii_case(path)) && key.name.as_bytes().get(path.len()) == Some(&b'.')
    })
}

/// An unknown key as a message may repeat it: one short line, and no token.
fn printable(key: &str) -> String {
    if looks_like_token(key) {
        return "(a key that looks like a token)".to_owned();
    }
    key.chars().take(KEY_CHARS_MAX).map(|c| if c.is_control() { '?' } else { c }).collect()
}

/// Whether `text` may contain a Vault token: `hvs.`, `hvb.`, `hvr.`, or the older `s.`, `b.`, `r.`.
pub(crate) fn looks_like_token(text: &str) -> bool {
    const PREFIXES: [&str; 6] = ["hvs.", "hvb.", "hvr.", "s.", "b.", "r."];
    // The shortest generated token has 26 characters. Parts of a token count as well.
    text.len() >= 12 && !text.contains('/') && PREFIXES.iter().any(|prefix| text.contains(prefix))
}
