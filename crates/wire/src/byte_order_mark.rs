//! The byte order mark of UTF-8, which Windows editors write at the start of a file.

/// The mark as text.
pub const MARK: &str = "\u{feff}";

/// Returns the text without the marks at its start. A tool that rewrites a file may add a second one.
#[must_use]
pub fn strip(text: &str) -> &str {
    text.trim_start_matches(MARK)
}

/// Returns the content of a file without the mark at its start.
#[must_use]
pub fn strip_from_bytes(content: &[u8]) -> &[u8] {
    content.strip_prefix(MARK.as_bytes()).unwrap_or(content)
}
