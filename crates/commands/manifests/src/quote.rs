//! Writes a string as a YAML scalar on one line.
//!
//! Parsers of YAML 1.2 and of YAML 1.1, such as kubectl, must read it back unchanged, and as a string.

/// YAML 1.1 reads these as booleans, null or numbers, in several letter cases.
const KEYWORDS: [&str; 11] = ["true", "false", "yes", "no", "on", "off", "y", "n", "null", "nan", "inf"];

/// Names, images and URLs need no quotes. Scripts of the release read images from the files.
pub(super) fn quote(text: &str) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '$')
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "$-./:@_".contains(c))
        && !text.ends_with(':')
        && !KEYWORDS.iter().any(|keyword| text.eq_ignore_ascii_case(keyword));
    if is_plain { text.to_owned() } else { double_quoted(text) }
}

/// Also a string literal of CEL, which has the same escapes.
pub(super) fn double_quoted(text: &str) -> String {
    // Not JSON, which leaves U+0085 and U+2028 unescaped. In YAML 1.1, they are line breaks.
    let escape = |c: char| match c {
        '"' | '\\' => format!("\\{c}"),
        ' '..='~' => c.to_string(),
        ..='\u{ffff}' => format!("\\u{:04x}", u32::from(c)),
        _ => format!("\\U{:08x}", u32::from(c)),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
