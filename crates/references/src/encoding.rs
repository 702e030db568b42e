//! `encode=`: escapes a value, so that it stays one value in a URL or in the text of a file.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use zeroize::Zeroizing;

use crate::text::{Position, Quotes};

/// Leaves only the characters that mean the same in each part of a URL.
const URL: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Url,
    /// For a string in double quotes, in JSON or YAML.
    Json,
    Xml,
    /// For Java's `Properties`.
    Properties,
    /// For a string in double quotes, in a POSIX shell.
    Shell,
    /// For a string in quotes, in an option file of MySQL or MariaDB. If the quotes are unclear, it escapes both kinds.
    Mysql(Quotes),
    Base64,
    None,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    #[error("the value is not UTF-8 text. Use encode=base64 or encode=url")]
    NotText,
    #[error("the value has a control character, which XML cannot hold. Use encode=base64")]
    NotXml,
    #[error("the value contains NUL, which this format cannot hold. Use encode=base64")]
    Nul,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuotesError {
    #[error(
        "it is in a comment, in a command substitution, or in quotes that span lines, where no encoding is safe. Assign \
         it to a variable on a line of its own"
    )]
    Unclear,
    #[error("it is only a part of an option's value. Put quotes around the whole value")]
    PartOfOption,
}

impl Encoding {
    pub fn parse(name: &str) -> Option<Self> {
        Some(match name {
            "url" => Self::Url,
            "json" => Self::Json,
            "xml" => Self::Xml,
            "properties" => Self::Properties,
            "shell" => Self::Shell,
            "mysql" => Self::Mysql(Quotes::Unclear),
            "base64" => Self::Base64,
            "none" => Self::None,
            _ => return None,
        })
    }

    pub fn apply(self, value: &[u8]) -> Result<Zeroizing<Vec<u8>>, EncodingError> {
        let text = || str::from_utf8(value).map_err(|_| EncodingError::NotText);
        let encoded = match self {
            Self::Url => percent_encode(value, URL).to_string(),
            Self::Json => json(text()?),
            Self::Xml => xml(text()?)?,
            Self::Properties => properties(text()?),
            Self::Shell | Self::Mysql(_) if value.contains(&0) => return Err(EncodingError::Nul),
            Self::Shell => shell(text()?),
            Self::Mysql(quotes) => mysql(text()?, quotes),
            Self::Base64 => STANDARD.encode(value),
            Self::None => return Ok(value.to_vec().into()),
        };
        Ok(encoded.into_bytes().into())
    }

    /// Leaves out the escapes that these quotes of a file do not need. PyMySQL and mysqld_exporter read no escapes.
    #[must_use]
    pub fn within(self, quotes: Quotes) -> Self {
        match (self, quotes) {
            (Self::Mysql(_), Quotes::None) => Self::Mysql(Quotes::Double),
            (Self::Mysql(_), _) => Self::Mysql(quotes),
            _ => self,
        }
    }

    /// What a file needs before the encoded value, and in reverse order after it. A chart chooses the quotes around its
    /// values, and the user cannot change them.
    pub fn missing_quotes(self, position: Position, quotes: Quotes) -> Result<&'static str, QuotesError> {
        match (self, quotes, position) {
            (_, _, Position::WholeValue) => Ok(""),
            (Self::Shell | Self::Mysql(_), Quotes::Unclear, _) => Err(QuotesError::Unclear),
            (Self::Json, _, Position::UnquotedYamlValue)
            | (Self::Shell, Quotes::None, _)
            | (Self::Mysql(_), Quotes::None, Position::AssignedValue) => Ok("\""),
            (Self::Shell, Quotes::Single, _) => Ok("'\""),
            (Self::Mysql(_), Quotes::None, _) => Err(QuotesError::PartOfOption),
            _ => Ok(""),
        }
    }
}

/// Whether a common format would cut or change this value, if it stands there without quotes.
pub fn is_fragile(value: &[u8]) -> bool {
    value.iter().any(|byte| b" \t#$;&|<>()`*!{}[]".contains(byte))
}

fn shell(text: &str) -> String {
    let mut encoded = String::new();
    for c in text.chars() {
        match c {
            '"' | '\\' | '$' | '`' => encoded.extend(['\\', c]),
            _ => encoded.push(c),
        }
    }

    encoded
}

fn mysql(text: &str, quotes: Quotes) -> String {
    let mut encoded = String::new();
    for c in text.chars() {
        match c {
            '\'' | '\t' if quotes == Quotes::Double => encoded.push(c),
            '"' | '\t' if quotes == Quotes::Single => encoded.push(c),
            '"' | '\'' | '\\' => encoded.extend(['\\', c]),
            '\n' => encoded.push_str(r"\n"),
            '\r' => encoded.push_str(r"\r"),
            '\t' => encoded.push_str(r"\t"),
            _ => encoded.push(c),
        }
    }

    encoded
}

/// For a string in double quotes.
pub fn json(text: &str) -> String {
    let mut encoded = String::new();
    for c in text.chars() {
        match c {
            '"' | '\\' => encoded.extend(['\\', c]),
            '\n' => encoded.push_str(r"\n"),
            '\r' => encoded.push_str(r"\r"),
            '\t' => encoded.push_str(r"\t"),
            // No variable can hold the first. YAML refuses the others, or reads them as line breaks.
            '\'' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}' => push_escape(&mut encoded, c),
            _ if c.is_control() => push_escape(&mut encoded, c),
            _ => encoded.push(c),
        }
    }

    encoded
}

fn xml(text: &str) -> Result<String, EncodingError> {
    let mut encoded = String::new();
    for c in text.chars() {
        match c {
            '&' => encoded.push_str("&amp;"),
            '<' => encoded.push_str("&lt;"),
            '>' => encoded.push_str("&gt;"),
            '"' => encoded.push_str("&quot;"),
            '\'' => encoded.push_str("&apos;"),
            // In an attribute, a parser would replace these with spaces.
            '\t' => encoded.push_str("&#9;"),
            '\n' => encoded.push_str("&#10;"),
            '\r' => encoded.push_str("&#13;"),
            '\0'..' ' | '\u{fffe}' | '\u{ffff}' => return Err(EncodingError::NotXml),
            _ => encoded.push(c),
        }
    }

    Ok(encoded)
}

/// For a key or a value. The result is ASCII, because programs read such files as Latin-1 or as UTF-8.
pub fn properties(text: &str) -> String {
    let mut encoded = String::new();
    for c in text.chars() {
        match c {
            '\\' | ' ' | '=' | ':' | '#' | '!' => encoded.extend(['\\', c]),
            '\n' => encoded.push_str(r"\n"),
            '\r' => encoded.push_str(r"\r"),
            '\t' => encoded.push_str(r"\t"),
            _ if c.is_ascii_graphic() && c != '\'' => encoded.push(c),
            _ => push_escape(&mut encoded, c),
        }
    }

    encoded
}

fn push_escape(encoded: &mut String, c: char) {
    for unit in c.encode_utf16(&mut [0; 2]) {
        encoded.push_str(&format!("\\u{unit:04x}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_encoding_escapes_its_special_characters() {
        let value = " a\"'\\\n<&=é😀";
        for (name, expected) in [
            ("url", "%20a%22%27%5C%0A%3C%26%3D%C3%A9%F0%9F%98%80"),
            ("json", r#" a\"\u0027\\\n<&=é😀"#),
            ("xml", r" a&quot;&apos;\&#10;&lt;&amp;=é😀"),
            ("properties", r#"\ a"\u0027\\\n<&\=\u00e9\ud83d\ude00"#),
            ("shell", " a\\\"'\\\\\n<&=é😀"),
            ("mysql", r#" a\"\'\\\n<&=é😀"#),
            ("base64", "IGEiJ1wKPCY9w6nwn5iA"),
            ("none", value),
        ] {
            let encoded = Encoding::parse(name).unwrap().apply(value.as_bytes()).unwrap();
            assert_eq!(str::from_utf8(&encoded).unwrap(), expected, "{name}");
        }
    }

    #[test]
    fn value_that_an_encoding_cannot_hold_is_refused() {
        assert_eq!(Encoding::Json.apply(b"\xff").err(), Some(EncodingError::NotText));
        assert_eq!(Encoding::Xml.apply(b"a\x01").err(), Some(EncodingError::NotXml));
        assert_eq!(Encoding::Shell.apply(b"a\0").err(), Some(EncodingError::Nul));
        assert_eq!(*Encoding::Url.apply(b"\xff").unwrap(), b"%FF");
    }
}
