//! `encode=`: escapes a value, so that it stays one value in a URL or in the text of a file. `place/` decides
//! which escapes a place needs.

use std::borrow::Cow;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use zeroize::Zeroizing;

use crate::quotes::Quotes;
use crate::text::Position;

/// Leaves only the characters that mean the same in each part of a URL.
const URL: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// What [`xml`] writes. `&` is last, so that its entity is read last.
const ENTITIES: [(char, &str); 8] = [
    ('<', "&lt;"),
    ('>', "&gt;"),
    ('"', "&quot;"),
    ('\'', "&apos;"),
    // In an attribute, a parser would replace these with spaces.
    ('\t', "&#9;"),
    ('\n', "&#10;"),
    ('\r', "&#13;"),
    ('&', "&amp;"),
];

const ALL: [Encoding; 13] = [
    Encoding::Url,
    Encoding::Json,
    Encoding::Yaml,
    Encoding::Toml,
    Encoding::Xml,
    Encoding::Properties,
    Encoding::Ini,
    Encoding::Dotenv,
    Encoding::Shell,
    Encoding::Mysql(Quotes::Unclear),
    Encoding::Php,
    Encoding::Base64,
    Encoding::None,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Url,
    /// For a string in double quotes, in JSON or YAML.
    Json,
    Yaml,
    Toml,
    Ini,
    Dotenv,
    Php,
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
    #[error("the value is not UTF-8 text")]
    NotText,
    #[error("the value is not text that XML can hold")]
    NotXml,
    #[error("the value is not text that this format can hold")]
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
        ALL.into_iter().find(|encoding| encoding.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Url => "url",
            Self::Json => "json",
            Self::Yaml => "yaml",
            Self::Toml => "toml",
            Self::Xml => "xml",
            Self::Properties => "properties",
            Self::Ini => "ini",
            Self::Dotenv => "dotenv",
            Self::Shell => "shell",
            Self::Mysql(_) => "mysql",
            Self::Php => "php",
            Self::Base64 => "base64",
            Self::None => "none",
        }
    }

    /// Whether it names the format of the text. The escapes of JSON also serve other formats.
    pub(crate) fn is_format(self) -> bool {
        !matches!(self, Self::Url | Self::Json | Self::Base64 | Self::None)
    }

    /// Gives what a whole value becomes. Where the escapes depend on the place, that is the value itself.
    pub fn apply(self, value: &[u8]) -> Result<Zeroizing<Vec<u8>>, EncodingError> {
        let text = || str::from_utf8(value).map_err(|_| EncodingError::NotText);
        let encoded = match self {
            Self::Url => url(value),
            Self::Json => json(text()?),
            Self::Xml => xml(text()?)?,
            Self::Properties => properties(text()?),
            Self::Shell | Self::Mysql(_) if value.contains(&0) => return Err(EncodingError::Nul),
            Self::Shell => shell(text()?),
            Self::Mysql(quotes) => mysql(text()?, quotes),
            Self::Base64 => STANDARD.encode(value),
            Self::Yaml | Self::Toml | Self::Ini | Self::Dotenv | Self::Php | Self::None => {
                return Ok(value.to_vec().into());
            }
        };
        Ok(encoded.into_bytes().into())
    }

    /// Removes the escapes of a format that [`Self::apply`] has added. The volumes store a value with them, and each of
    /// its places may need others.
    pub(crate) fn without_escapes(self, encoded: &[u8]) -> Cow<'_, [u8]> {
        let text = || String::from_utf8_lossy(encoded);

        match self {
            Self::Json | Self::Properties | Self::Shell | Self::Mysql(_) if encoded.contains(&b'\\') => {
                without_backslashes(&text()).into_bytes().into()
            }
            Self::Xml if encoded.contains(&b'&') => {
                let replace = |text: String, (c, entity): &(char, &str)| text.replace(entity, &c.to_string());
                ENTITIES.iter().fold(text().into_owned(), replace).into_bytes().into()
            }
            _ => encoded.into(),
        }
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

fn without_backslashes(text: &str) -> String {
    // An escape may be one half of a character.
    let mut units = Vec::new();
    let mut rest = text.encode_utf16();

    while let Some(unit) = rest.next() {
        let escaped = if unit == u16::from(b'\\') { rest.next() } else { None };
        units.push(match escaped.and_then(|next| u8::try_from(next).ok()) {
            Some(b'n') => b'\n'.into(),
            Some(b'r') => b'\r'.into(),
            Some(b't') => b'\t'.into(),
            Some(b'u') => {
                let digits = String::from_utf16_lossy(&Vec::from_iter(rest.by_ref().take(4)));
                u16::from_str_radix(&digits, 16).unwrap_or_default()
            }
            other => other.map_or(unit, u16::from),
        });
    }

    String::from_utf16_lossy(&units)
}

pub(crate) fn url(value: &[u8]) -> String {
    percent_encode(value, URL).to_string()
}

pub(crate) fn shell(text: &str) -> String {
    let mut encoded = String::new();
    for c in text.chars() {
        match c {
            '"' | '\\' | '$' | '`' => encoded.extend(['\\', c]),
            _ => encoded.push(c),
        }
    }

    encoded
}

pub(crate) fn mysql(text: &str, quotes: Quotes) -> String {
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

pub(crate) fn xml(text: &str) -> Result<String, EncodingError> {
    let mut encoded = String::new();
    for c in text.chars() {
        match ENTITIES.iter().find(|(special, _)| *special == c) {
            Some((_, entity)) => encoded.push_str(entity),
            None if matches!(c, '\0'..' ' | '\u{fffe}' | '\u{ffff}') => return Err(EncodingError::NotXml),
            None => encoded.push(c),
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
    fn escapes_can_be_removed() {
        let value = " a\"'\\n\\u0041\n\r\t<&lt;&=é😀\u{2028}$`";

        for encoding in ALL.into_iter().filter(|encoding| !matches!(encoding, Encoding::Url | Encoding::Base64)) {
            let encoded = encoding.apply(value.as_bytes()).unwrap();
            assert_eq!(encoding.without_escapes(&encoded), value.as_bytes(), "{encoding:?}");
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
