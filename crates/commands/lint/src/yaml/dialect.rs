//! Helm and kubectl accept some text that is not YAML. This module rewrites it as YAML with the same meaning and lines.

use granit_parser::{ErrorKind, Event, Parser, ScanError, options};
use zeroize::Zeroizing;

use super::Input;

/// Each repair copies the input, and parses one document again. This limit keeps that to a few seconds.
const REPAIR_BYTES_MAX: usize = 512 << 20;

/// Helm 4.2.1 prints these lines before the manifests of a chart from a registry.
const HELM_NOTES: [&str; 2] = ["Pulled: ", "Digest: "];

/// Makes comments of Helm's notes, so that kubectl can read the output of `--fix`.
pub(crate) fn without_helm_notes(text: &str) -> Zeroizing<String> {
    let mut rest = text;
    let mut parts = Vec::new();
    for line in rest.split_inclusive('\n').take_while(|line| HELM_NOTES.iter().any(|note| line.starts_with(note))) {
        parts.extend(["# ", line]);
        rest = &rest[line.len()..];
    }

    parts.push(rest);
    parts.concat().into()
}

/// An error that Helm would report too stays in the text.
pub(crate) fn repaired(input: &Input) -> Input {
    let mut text = Zeroizing::clone(&input.text);
    let mut start = 0;
    for _ in 0..REPAIR_BYTES_MAX / text.len().max(1) {
        let Some((document, error)) = first_error(&text[start..]) else { break };
        let Some(offset) = error.marker().byte_offset() else { break };
        let Some((before, rest)) = text.split_at_checked(start + offset) else { break };
        let parts = match error.kind() {
            ErrorKind::CommentNotSeparated if rest.starts_with('#') => [before, " ", rest],
            ErrorKind::PlainScalarStartsWithDashFlowIndicator if rest.starts_with('-') => [before, "\"-\"", &rest[1..]],
            ErrorKind::UnknownQuotedScalarEscape => {
                let Some(backslash) = escaped_apostrophe(rest) else { break };
                [before, &rest[..backslash], &rest[backslash + 1..]]
            }
            _ => break,
        };

        text = parts.concat().into();
        start += document;
    }

    Input::new(&input.name, text)
}

/// Also returns the offset of the document that has the error.
fn first_error(text: &str) -> Option<(usize, ScanError)> {
    let mut document = 0;
    for event in Parser::new_from_str_with_options(text, options! { emit_comments: false }) {
        match event {
            Ok((Event::DocumentStart { explicit: true, .. }, span)) => document = span.byte_range()?.start,
            Ok(_) => {}
            Err(error) => return Some((document, error)),
        }
    }

    None
}

/// Returns the offset of the first `\'` in the string with which `text` starts.
fn escaped_apostrophe(text: &str) -> Option<usize> {
    let mut bytes = text.bytes().enumerate().skip(1);
    loop {
        match bytes.next()? {
            (_, b'"') => return None,
            (offset, b'\\') if bytes.next()?.1 == b'\'' => return Some(offset),
            _ => {}
        }
    }
}
