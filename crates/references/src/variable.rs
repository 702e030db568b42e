//! Whether the admission policies take the value of an environment variable for a reference.

use crate::text::{self, Piece, Position, is_address};

/// Whether a value resembles a reference or contains one.
pub fn is_reference(value: &str) -> bool {
    resembles_reference(value.trim_start()) || contains_reference(value)
}

/// Whether the mutating policy refuses a notation that is valid in a Secret or ConfigMap.
pub fn has_refused_notation(value: &str) -> bool {
    if resembles_reference(value.trim_start()) {
        return !value.strip_prefix("vault:").is_some_and(is_strict);
    }

    text::scan(value).iter().any(|piece| match piece {
        Piece::Reference { words, position, .. } => *position != Position::UrlEncoded && !is_strict(words),
        Piece::Text(_) | Piece::Invalid { .. } => false,
    })
}

/// One line, one `#`, options in lower case, and `$(NAME)` only in the parameters.
fn is_strict(words: &str) -> bool {
    let (reference, options) = words.split_once([' ', '\t']).unwrap_or((words, ""));
    let Some((source, key)) = reference.split_once('#') else { return false };
    let path = source.split('?').next().unwrap_or_default();
    !words.contains(['\r', '\n'])
        && !key.contains('#')
        && !options.contains(char::is_uppercase)
        && !path.contains("$(")
        && !key.contains("$(")
}

/// Whether the mutating policy accepts this name for a variable with a reference.
pub fn is_valid_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte))
}

/// It has `#`, or it has `/` and is not an address. `vault::` is an escape.
fn resembles_reference(value: &str) -> bool {
    let wrapped = value.strip_prefix(['"', '\'']).or(value.strip_prefix(">>")).filter(|inside| inside.contains('#'));
    let Some((prefix, rest)) = wrapped.unwrap_or(value).split_once(':') else {
        return false;
    };

    prefix.eq_ignore_ascii_case("vault")
        && !rest.starts_with(':')
        && !is_sentence(rest)
        && (rest == "login" || rest.contains('#') || rest.contains('/') && !is_address(rest))
}

/// Whether the mutating policy leaves this value as it is, although it starts like a reference.
pub fn is_plain_sentence(value: &str) -> bool {
    let is_ours = |(prefix, rest): (&str, &str)| prefix.trim_start().eq_ignore_ascii_case("vault") && is_sentence(rest);
    value.split_once(':').is_some_and(is_ours) && !value.contains("${vault:")
}

/// After `vault: `, a reference with a stray space has only a path, a key and options.
fn is_sentence(after_prefix: &str) -> bool {
    let mut words: Vec<&str> = after_prefix.split_ascii_whitespace().collect();
    while words.pop_if(|word| word.starts_with("encode=") || word.starts_with("decode=")).is_some() {}

    let is_one_word = matches!(words.as_slice(), [word] if !word.starts_with('#'));

    words.pop_if(|word| *word == "optional");
    while words.pop_if(|word| word.starts_with("encode=") || word.starts_with("decode=")).is_some() {}
    let is_path_and_key = words.join(" ").split_once('#').is_some_and(|(path, key)| {
        let is_key = key.trim().starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
        path.contains('/') && is_key && !path.trim().contains(' ') && !key.trim().contains(' ')
    });
    after_prefix.starts_with(|c: char| c.is_ascii_whitespace()) && !is_one_word && !is_path_and_key
}

/// `${vault:PATH#KEY}`. `$$` is an escape.
fn contains_reference(value: &str) -> bool {
    let has_key = |rest: &str| rest.split('}').next().is_some_and(|inside| inside.contains('#'));
    value.split("$$").any(|part| part.split("${vault:").skip(1).any(has_key))
}
