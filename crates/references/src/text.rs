//! Finds the references in a value: the whole value as `vault:PATH#KEY`, or `${vault:PATH#KEY}` inside a text.
//!
//! No search passes the start of the next reference, so the time is linear in the text.

mod url_encoded;

use std::borrow::Cow;

use zeroize::Zeroizing;

pub use crate::quotes::Quotes;
use crate::quotes::{self, REFERENCE};
use crate::reference::{self, Reference, Source};

const PREFIX: &str = "vault:";
const OPENING: &str = "${vault:";

/// Its tag alone has 16 bytes.
const CIPHERTEXT_BYTES_MIN: usize = 20;

/// It has no `Debug`, because a text may have passwords in it.
pub enum Piece<'a> {
    Text(&'a str),
    /// `words`: the reference and its options, not yet parsed.
    Reference {
        line: usize,
        words: Cow<'a, str>,
        position: Position,
        quotes: Quotes,
    },
    Invalid {
        line: usize,
        error: TextError,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Position {
    WholeValue,
    InText,
    /// All that follows `key: ` or `- ` on its line. Helm's `toYaml` removes the quotes there.
    UnquotedYamlValue,
    /// All that follows `=` on its line.
    AssignedValue,
    /// A chart has passed the reference through `urlquery`.
    UrlEncoded,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    #[error("it has no closing }}. Write ${{vault:PATH#KEY}}, or $${{vault: for text")]
    Unclosed,
    #[error("it contains another ${{...}}. Write ${{vault:PATH#KEY}} without variables")]
    Nested,
    #[error("it is only a part of the value. Inside a text, write it as ${{vault:PATH#KEY}}")]
    WithoutBraces,
    #[error(
        ">>vault: is a form of bank-vaults. Write vault:PATH#KEY, or for a certificate \
         vault:pki/issue/ROLE?common_name=NAME#certificate"
    )]
    BankVaultsWrite,
    #[error(
        "vault:login is a form of bank-vaults. Write vault:PATH#KEY for a secret. For the token, add the annotation \
         pod.boostport.com/vault-credentials: token"
    )]
    BankVaultsLogin,
    #[error(
        "it is a ciphertext of the transit engine, which is not decrypted. Store the value in a KV secret, or write \
         vault::v1:... if the application decrypts it"
    )]
    Ciphertext,
}

/// How a reference is written that nothing resolves.
#[derive(Clone)]
pub enum Unresolved {
    WholeValue(Source, String),
    InText,
    WithoutBraces,
    WithoutKey,
}

pub fn scan(text: &str) -> Vec<Piece<'_>> {
    whole_value(text).unwrap_or_else(|| {
        let invalid = line_without_braces(text).map(|line| Piece::Invalid { line, error: TextError::WithoutBraces });
        invalid.into_iter().chain(with_context(inside(text))).collect()
    })
}

/// The line of the first well-formed reference, even if it lacks its braces.
pub fn first_line(text: &str) -> Option<usize> {
    scan(text).into_iter().find_map(|piece| match piece {
        Piece::Reference { line, words, .. } => well_formed(&words).map(|_| line),
        Piece::Invalid { line, error: TextError::WithoutBraces } => Some(line),
        Piece::Invalid { .. } | Piece::Text(_) => None,
    })
}

/// Returns the line and the form of the first reference in a text that reaches the application as it is.
pub fn first_unresolved(text: &str) -> Option<(usize, Unresolved)> {
    let of_piece = |piece| match piece {
        Piece::Reference { line, words, position, .. } => {
            let Reference { source, key } = reference::parse(words.split_whitespace().next()?).ok()?;
            Some(match key {
                Some(key) if position == Position::WholeValue => (line, Unresolved::WholeValue(source, key)),
                Some(_) => (line, Unresolved::InText),
                None => (line, Unresolved::WithoutKey),
            })
        }
        Piece::Invalid { line, error: TextError::WithoutBraces } => Some((line, Unresolved::WithoutBraces)),
        Piece::Invalid { .. } | Piece::Text(_) => None,
    };

    scan(text).into_iter().find_map(of_piece).or_else(|| Some((line_without_key(text)?, Unresolved::WithoutKey)))
}

/// The line of the first `${vault:PATH}`, which lacks `#KEY`. Other programs write `${vault:path:key}`.
pub fn line_without_key(text: &str) -> Option<usize> {
    let starts = text.match_indices(OPENING).map(|(start, _)| start);
    let (start, _) = starts.zip(text.split(OPENING).skip(1)).find(|(start, rest)| {
        let path = rest.split_once('}').and_then(|(words, _)| words.split(' ').next()).unwrap_or_default();
        let is_escaped = text[..*start].ends_with('$');
        let is_path = (path.starts_with(char::is_alphanumeric) || path.starts_with("~/")) && path.contains('/');
        !is_escaped && is_path && !path.contains(['#', ':', '$', '\n'])
    })?;
    Some(text[..start].matches('\n').count() + 1)
}

/// A value that is not borrowed is binary, or text in Latin-1 or UTF-16. Its ASCII characters can still be searched.
pub fn searchable(value: &[u8]) -> Cow<'_, str> {
    match str::from_utf8(value) {
        Ok(text) if !text.contains('\0') => Cow::Borrowed(text),
        _ => value.iter().filter(|byte| byte.is_ascii() && **byte != 0).map(|byte| char::from(*byte)).collect(),
    }
}

/// `None` unless the first word is a valid reference with a key.
pub fn well_formed(words: &str) -> Option<Reference> {
    reference::parse(words.split_whitespace().next()?).ok().filter(|reference| reference.key.is_some())
}

/// Whether the value is a ciphertext of the transit engine that reaches the application as text.
pub fn is_kept_ciphertext(text: &str) -> bool {
    unwrapped(text).strip_prefix(PREFIX).is_some_and(|words| is_ciphertext(words) && !words.contains('/'))
}

/// Removes what an editor, `echo` or an env file puts around a value.
fn unwrapped(text: &str) -> &str {
    let trimmed = wire::byte_order_mark::strip(text).trim();
    let unquoted = ['"', '\''].into_iter().find_map(|quote| trimmed.strip_prefix(quote)?.strip_suffix(quote));
    unquoted.unwrap_or(trimmed).trim()
}

fn whole_value(text: &str) -> Option<Vec<Piece<'_>>> {
    let value = Some(unwrapped(text)).filter(|value| !value.contains('\n'))?;
    let invalid = |error| Some(vec![Piece::Invalid { line: 1, error }]);
    if value.starts_with(">>vault:") {
        return invalid(TextError::BankVaultsWrite);
    }

    let (_, words) = value.split_at_checked(PREFIX.len()).filter(|(start, _)| start.eq_ignore_ascii_case(PREFIX))?;
    if !resembles_reference(words.trim_start_matches(':')) {
        return None;
    }
    if words.starts_with(':') {
        let (before, after) = text.split_once("::")?;
        return Some(vec![Piece::Text(before), Piece::Text(":"), Piece::Text(after)]);
    }

    if is_ciphertext(words) {
        // A ciphertext without `/` stays text, because some applications decrypt it.
        return invalid(TextError::Ciphertext).filter(|_| words.contains('/'));
    }
    if words == "login" {
        return invalid(TextError::BankVaultsLogin);
    }

    // A chart has joined several references.
    if words.split_once('#').is_some_and(|(_, key)| line_without_braces(key).is_some()) {
        return invalid(TextError::WithoutBraces);
    }

    Some(vec![Piece::Reference { line: 1, words: words.into(), position: Position::WholeValue, quotes: Quotes::None }])
}

/// Also a malformed one, which must not become a password either.
fn resembles_reference(words: &str) -> bool {
    // With a space after `vault:`, it may be YAML.
    if words.starts_with(char::is_whitespace) {
        return well_formed(words).is_some();
    }
    let first = words.split_whitespace().next().unwrap_or_default();
    words == "login" || is_ciphertext(words) || first.contains('#') || first.contains('/') && !is_address(first)
}

/// Such as `v1:` and base64. bank-vaults would decrypt it.
fn is_ciphertext(after_prefix: &str) -> bool {
    let Some((version, data)) = after_prefix.strip_prefix('v').and_then(|rest| rest.split_once(':')) else {
        return false;
    };
    let is_base64 = data.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte));
    version.parse::<u32>().is_ok() && data.len() >= CIPHERTEXT_BYTES_MIN && is_base64
}

/// Such as `vault:8200/v1` or `vault://host/path`.
pub(crate) fn is_address(after_prefix: &str) -> bool {
    let after_port = after_prefix.trim_start_matches(|c: char| c.is_ascii_digit());
    after_prefix.starts_with("//") || after_port != after_prefix && after_port.starts_with(['/', ',', '?'])
}

/// A chart may put its password value into a URL or a configuration file, where `vault:PATH#KEY` has no clear end.
fn line_without_braces(text: &str) -> Option<usize> {
    let starts_value = |before: &str| {
        let is_in_word = before.ends_with(|c: char| c.is_alphanumeric() || "-_./@".contains(c));
        !is_in_word && !before.ends_with("${")
    };

    let has_reference = |line: &str| {
        line.match_indices(PREFIX).zip(line.split(PREFIX).skip(1)).any(|((start, _), rest)| {
            let is_path = rest.starts_with(|c: char| c.is_alphanumeric() || "_~".contains(c)) && !is_address(rest);
            starts_value(&line[..start]) && is_path && well_formed(rest).is_some()
        })
    };
    text.lines().position(|line| !line.trim_start().starts_with('#') && has_reference(line)).map(|index| index + 1)
}

fn inside(text: &str) -> Vec<Piece<'_>> {
    let mut pieces = Vec::new();
    let mut starts = text.match_indices(OPENING).map(|(start, _)| start).peekable();

    // The end of what `pieces` cover, and of what `line` has counted.
    let mut copied = 0;
    let mut counted = 0;
    let mut line = 1;
    while let Some(start) = starts.next() {
        line += text[counted..start].matches('\n').count();
        counted = start;

        let body = start + OPENING.len();
        let Some(words) = closed(&text[body..starts.peek().copied().unwrap_or(text.len())]).transpose() else {
            continue;
        };

        // As for the kubelet, `$$` stands for `$`.
        let before = &text[copied..start];
        let text_length = before.trim_end_matches('$').len();
        let dollars = before.len() - text_length + 1;
        let kept_dollars = dollars / 2;
        pieces.push(Piece::Text(&before[..text_length + kept_dollars]));
        copied = start + 1;

        if dollars.is_multiple_of(2) {
            continue;
        }

        match words {
            Ok(words) => {
                copied = body + words.len() + 1;
                let is_whole = start == 0 && copied == text.len();
                let position = if is_whole { Position::WholeValue } else { position(before, &text[copied..]) };
                pieces.push(Piece::Reference { line, words: words.into(), position, quotes: Quotes::None });
            }
            Err(error) => pieces.push(Piece::Invalid { line, error }),
        }
    }

    pieces.push(Piece::Text(&text[copied..]));
    pieces
}

/// Finds the URL-encoded references in the texts, and the quotes around each reference.
fn with_context(pieces: Vec<Piece<'_>>) -> Vec<Piece<'_>> {
    let mut all = Vec::new();
    let mut line = 1;
    for piece in pieces {
        match piece {
            Piece::Text(text) => split_at_url_encoded(text, &mut line, &mut all),
            Piece::Reference { ref words, .. } => {
                line += words.matches('\n').count();
                all.push(piece);
            }
            Piece::Invalid { .. } => all.push(piece),
        }
    }

    let mut outline = Zeroizing::new(String::new());
    let mut references = Vec::new();
    // Nothing follows the last text, and most values have no other.
    for piece in all.split_last_mut().into_iter().flat_map(|(_, others)| others) {
        match piece {
            Piece::Text(text) => outline.extend(text.split(REFERENCE)),
            Piece::Reference { quotes, .. } => {
                outline.push(REFERENCE);
                references.push(quotes);
            }
            Piece::Invalid { .. } => {}
        }
    }
    for (quotes, (_, found)) in references.into_iter().zip(quotes::in_script(&outline)) {
        *quotes = found;
    }

    all
}

fn split_at_url_encoded<'a>(text: &'a str, line: &mut usize, pieces: &mut Vec<Piece<'a>>) {
    let mut copied = 0;
    for found in url_encoded::find(text) {
        // It overlaps the last one.
        let Some(before) = text.get(copied..found.range.start) else { continue };

        copied = found.range.end;
        *line += before.matches('\n').count();
        pieces.push(Piece::Text(before));
        pieces.push(match found.words {
            Ok(words) => Piece::Reference {
                line: *line,
                words: words.into(),
                position: Position::UrlEncoded,
                quotes: Quotes::None,
            },
            Err(error) => Piece::Invalid { line: *line, error },
        });
    }

    *line += text[copied..].matches('\n').count();
    pieces.push(Piece::Text(&text[copied..]));
}

/// The text up to the closing brace. `None`: it has no `#`, and belongs to another program.
fn closed(body: &str) -> Result<Option<&str>, TextError> {
    let mut depth = 1;
    let end = body.find(|c| {
        depth += i32::from(c == '{') - i32::from(c == '}');
        depth == 0
    });
    let words = &body[..end.ok_or(TextError::Unclosed)?];

    // YAML may fold a long line before an option.
    let mut lines = words.split('\n').map(str::trim_start);
    let first_line = lines.next().unwrap_or_default();

    if !lines.all(|line| ["encode=", "decode=", "optional"].iter().any(|option| line.starts_with(option))) {
        return Err(TextError::Unclosed);
    }

    match (first_line.contains('#'), words.contains("${")) {
        (false, _) => Ok(None),
        (true, true) => Err(TextError::Nested),
        (true, false) => Ok(Some(words)),
    }
}

fn position(before: &str, after: &str) -> Position {
    let ends_line = |rest: &str| rest.trim_start_matches(' ').chars().next().is_none_or(|c| "\r\n#".contains(c));
    let starts_yaml_value = before.ends_with(' ') && before.trim_end_matches(' ').ends_with([':', '-']);
    // In YAML, a comment follows a space.
    if starts_yaml_value && !after.starts_with('#') && ends_line(after.strip_prefix(',').unwrap_or(after)) {
        Position::UnquotedYamlValue
    } else if before.trim_end_matches([' ', '\t']).ends_with('=') && ends_line(after) {
        Position::AssignedValue
    } else {
        Position::InText
    }
}

#[cfg(test)]
mod tests;
