//! Finds the references that a chart has passed through `urlquery`, such as `%24%7Bvault%3Asecret%2Fa%23k%7D`.
//!
//! `urlJoin` decodes `$`, `=`, `&` and `,` again in the password of a URL.

use std::ops::Range;

use percent_encoding::percent_decode_str;

use super::{TextError, is_address, well_formed};

const PREFIX: &str = "vault%3A";
const DOLLARS: [&str; 2] = ["%24", "$"];
const OPENING: &str = "%7B";
const CLOSING: &str = "%7D";

pub(super) struct Found {
    pub(super) range: Range<usize>,
    /// Decoded, and with `encode=url`.
    pub(super) words: Result<String, TextError>,
}

pub(super) fn find(text: &str) -> impl Iterator<Item = Found> {
    let starts = text.match_indices(PREFIX).map(|(start, _)| start);
    starts.zip(text.split(PREFIX).skip(1)).filter_map(|(start, rest)| at(&text[..start], rest))
}

/// `before` and `rest` surround the prefix.
fn at(before: &str, rest: &str) -> Option<Found> {
    let is_encoded = |c: char| c.is_ascii_alphanumeric() || "-_.~%+".contains(c);
    let of_url_join = rest.split(|c| !is_encoded(c) && !"$=&,".contains(c)).next()?;
    let body = before.len() + PREFIX.len();
    if let Some(outside) = before.strip_suffix(OPENING).and_then(without_dollar) {
        let (encoded, _) = of_url_join.split_once(CLOSING).filter(|_| without_dollar(outside).is_none())?;
        return Some(Found { range: outside.len()..body + encoded.len() + CLOSING.len(), words: Ok(decode(encoded)?) });
    }

    let is_password = before.ends_with(':') && rest[of_url_join.len()..].starts_with('@');
    let encoded = if is_password { of_url_join } else { rest.split(|c| !is_encoded(c)).next()? };
    let words = decode(encoded)?;
    let range = before.len()..body + encoded.len();
    match before.as_bytes() {
        // The chart has encoded more than the reference, so its end is not clear.
        [.., b'%', _, _] => Some(Found { range, words: Err(TextError::WithoutBraces) }),
        _ if before.ends_with(is_encoded) => None,
        _ => Some(Found { range, words: Ok(words) }),
    }
}

fn without_dollar(text: &str) -> Option<&str> {
    DOLLARS.iter().find_map(|dollar| text.strip_suffix(dollar))
}

/// `None` unless it is a well-formed reference.
fn decode(encoded: &str) -> Option<String> {
    let with_spaces = encoded.replace('+', " ");
    let words = percent_decode_str(&with_spaces).decode_utf8().ok()?;
    if words.starts_with([':', ' ']) || is_address(&words) || well_formed(&words).is_none() {
        return None;
    }

    // The chart may put the same value into a file, and the encoding is meant for that.
    let is_kept = |word: &&str| !word.starts_with("encode=") || *word == "encode=base64";
    Some(words.split_whitespace().filter(is_kept).chain(["encode=url"]).collect::<Vec<_>>().join(" "))
}
