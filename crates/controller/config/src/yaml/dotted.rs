//! Dotted keys: `vault.addr: x` is `vault: {addr: x}`, at any depth, as in the Go version.
//!
//! Only known keys are split. Unknown keys stay as written, so that warnings name them as written.

use super::keys::{is_key, is_section};
use super::tree::{Node, Value, join};

/// Splits the dotted keys of `node`, whose own path is `prefix`.
pub(crate) fn nest(node: &mut Node, prefix: &str) {
    let Value::Map(entries) = &mut node.value else { return };
    let is_dotted = |(key, _): &(String, Node)| {
        let path = join(prefix, key);
        key.contains('.') && (is_key(&path) || is_section(&path))
    };
    let (dotted, plain): (Vec<_>, Vec<_>) = std::mem::take(entries).into_iter().partition(is_dotted);
    *entries = plain;

    for (key, child) in dotted {
        let Some((section, rest)) = key.split_once('.') else { continue };
        let at = child.at;
        let inner = (rest.to_owned(), child);
        let known = entries.iter_mut().find(|(known, _)| known.eq_ignore_ascii_case(section));
        match known.map(|(_, node)| &mut node.value) {
            Some(Value::Map(entries)) => entries.push(inner),
            Some(empty @ Value::Null) => *empty = Value::Map(vec![inner]),
            // Two entries remain, so that the duplicate is reported.
            _ => entries.push((section.to_owned(), Node { at, value: Value::Map(vec![inner]) })),
        }
    }

    for (key, child) in entries {
        let path = join(prefix, key);
        if is_section(&path) {
            nest(child, &path);
        }
    }
}
