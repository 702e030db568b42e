//! The parts of a URL in a text.
//!
//! A user or a password keeps only unreserved characters, because drivers disagree about all others. Many read `+` as a
//! space. In any other part a valid value stays, so a reference can stand for a host or a path.

use std::borrow::Cow;
use std::collections::BTreeMap;

use percent_encoding::percent_decode;

use super::outcome::Refusal;
use crate::encoding::url;
use crate::quotes::REFERENCE;

/// RFC 3986 allows these in each part. `'` is left out, because no variable can hold it.
const COMMON: &[u8] = b"-._~!$()*,=";

/// Programs take the text of these URLs as it is.
const LITERAL_SCHEMES: [&str; 5] = ["file", "gs", "s3", "s3a", "unix"];

/// Of the JDBC drivers, these decode their URL.
const DECODING_DRIVERS: [&str; 2] = ["jdbc:mysql", "jdbc:postgresql"];

/// Go's driver for MySQL decodes no password, and some programs decode it before they call the driver.
const GO_ADDRESSES: [&str; 2] = ["@tcp(", "@unix("];

/// A shell removes these quotes around a reference, so the URL goes on after them. `encode=shell` adds them.
const IN_SHELL_QUOTES: [&str; 3] = ["\"\0\"", "'\"\0\"'", "'\0'"];

#[derive(Clone, Copy)]
pub(super) struct UrlPart {
    part: Part,
    is_decoded: bool,
    /// Only some readers decode the user and the password.
    is_go_address: bool,
    /// Nothing follows the reference, so its value may be the rest of the URL.
    is_last: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    /// It may also be `USER:PASSWORD`.
    UserInfo,
    User,
    Password,
    Host,
    Path,
    /// One or several parameters.
    Query,
    /// The value of a parameter.
    Parameter,
    Fragment,
}

/// Returns the part of each reference that is inside a URL, by its offset.
pub(super) fn parts(text: &str) -> BTreeMap<usize, UrlPart> {
    let mut found = BTreeMap::new();
    let mut starts = text.match_indices("://").map(|(start, _)| start).peekable();
    let mut earlier = 0;

    while let Some(start) = starts.next() {
        let is_scheme = |c: char| c.is_ascii_alphanumeric() || "+-.:".contains(c);
        let scheme = text[earlier..start].rsplit(|c| !is_scheme(c)).next().unwrap_or_default();
        let is_decoded = !LITERAL_SCHEMES.contains(&scheme)
            && (!scheme.starts_with("jdbc:") || DECODING_DRIVERS.iter().any(|driver| scheme.starts_with(driver)));

        earlier = start + "://".len();
        let rest = &text[earlier..starts.peek().copied().unwrap_or(text.len())];
        let rest = rest[..url_length(rest)].trim_end_matches(['"', '\'']);
        let is_go_address = GO_ADDRESSES.iter().any(|start| rest.contains(start));
        for (index, part) in references_in(rest) {
            let is_last = index + 1 == rest.len();
            found.insert(earlier + index, UrlPart { part, is_decoded, is_go_address, is_last });
        }
    }

    found
}

fn url_length(text: &str) -> usize {
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches(|c: char| !c.is_whitespace() && !"\"'<>`\\".contains(c));

        match IN_SHELL_QUOTES.iter().find_map(|reference| rest.strip_prefix(reference)) {
            Some(after) => rest = after,
            None => return text.len() - rest.len(),
        }
    }
}

/// `rest` follows `://`.
fn references_in(rest: &str) -> Vec<(usize, Part)> {
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let user_info = authority.rfind('@').filter(|end| !authority[..*end].contains(';'));
    let mut part = match user_info {
        Some(end) if rest[..end].contains(':') => Part::User,
        Some(_) => Part::UserInfo,
        None => Part::Host,
    };

    let mut found = Vec::new();
    for (index, c) in rest.char_indices() {
        part = match (part, c) {
            (_, REFERENCE) => {
                found.push((index, part));
                part
            }
            _ if user_info == Some(index) => Part::Host,
            (Part::User, ':') => Part::Password,
            // Settings follow, as for SQL Server. They have no percent-encoding.
            (Part::Host | Part::Path, ';') => break,
            (Part::Host, '/') => Part::Path,
            (Part::Host | Part::Path, '?') | (Part::Parameter, '&') => Part::Query,
            (Part::Query, '=') => Part::Parameter,
            (_, '#') => Part::Fragment,
            _ => part,
        };
    }

    found
}

impl UrlPart {
    /// Whether the part is one value, which its reader decodes.
    pub(super) fn needs_encoding(self) -> bool {
        self.is_decoded && !matches!(self.part, Part::Host | Part::Query)
    }

    /// Whether a password may stand here.
    pub(super) fn is_credential(self) -> bool {
        self.is_decoded && (self.is_user_info() || self.part == Part::Parameter)
    }

    /// Whether a `$` always gets percent-encoding here. In a parameter it is valid, and stays.
    pub(super) fn encodes_dollar(self) -> bool {
        self.is_decoded && self.is_user_info() && !self.is_go_address
    }

    pub(super) fn has_unknown_reader(self) -> bool {
        self.is_go_address && self.is_user_info()
    }

    fn is_user_info(self) -> bool {
        matches!(self.part, Part::UserInfo | Part::User | Part::Password)
    }

    pub(super) fn write(self, value: &[u8]) -> Result<Cow<'_, [u8]>, Refusal> {
        // An encoder would have left no character that this part forbids.
        if self.is_credential() && is_encoded(value) && self.allows(value) {
            return Err(Refusal::MaybeEncoded);
        }

        let is_unreserved = |byte: &u8| byte.is_ascii_alphanumeric() || b"-._~".contains(byte);
        let stays = if self.has_unknown_reader() {
            self.allows(value) && !value.contains(&b'+')
        } else if self.is_decoded && self.is_user_info() {
            value.iter().all(|byte| is_unreserved(byte) || *byte == b':' && self.part == Part::UserInfo)
        } else {
            self.allows(value)
        };
        if stays {
            return Ok(value.into());
        }

        let refusal = if self.is_decoded && !self.has_unknown_reader() { Refusal::Url } else { Refusal::UrlReader };
        self.encode(value).map(Cow::Owned).ok_or(refusal)
    }

    /// `None` if a character of the value may be meant as a delimiter, or if the reader may not decode it.
    pub(super) fn encode(self, value: &[u8]) -> Option<Vec<u8>> {
        // Clients remove these segments, even with percent-encoding.
        let has_dots =
            self.part == Part::Path && value.split(|byte| *byte == b'/').any(|name| matches!(name, b"." | b".."));
        if !self.needs_encoding() || self.has_unknown_reader() || has_dots || self.has_query(value) {
            return None;
        }

        let decoded =
            if is_encoded(value) && self.allows(value) { percent_decode(value).collect() } else { value.to_vec() };
        let encoded = match self.part {
            Part::Path => Vec::from_iter(decoded.split(|byte| *byte == b'/').map(url)).join("/"),
            Part::UserInfo => Vec::from_iter(decoded.splitn(2, |byte| *byte == b':').map(url)).join(":"),
            _ => url(&decoded),
        };

        // A shell may expand `~`.
        Some(encoded.replace('~', "%7E").into_bytes())
    }

    /// Whether the value is valid in this part as it is.
    pub(super) fn allows(self, value: &[u8]) -> bool {
        let is_encoded = is_encoded(value);
        let more: &[u8] = match self.part {
            Part::User => b"&+;",
            Part::UserInfo | Part::Password => b"&+;:",
            Part::Host if self.is_last => return !value.iter().any(|byte| byte.is_ascii_control() || *byte == b' '),
            Part::Host => b"&+;:@/[]",
            Part::Path if self.has_query(value) => b"&+;:@/?",
            Part::Path => b"&+;:@/",
            Part::Query => b"&+;:@/?",
            // A query reads `+` as a space.
            Part::Parameter if is_encoded || !self.is_decoded => b"+:@/?",
            Part::Parameter => b":@/?",
            Part::Fragment => b"&+;:@/?",
        };

        let is_letters = |text: &str| text.chars().all(|c| c.is_ascii() || c.is_alphanumeric());
        let is_host_name = self.part == Part::Host && str::from_utf8(value).is_ok_and(is_letters);
        let is_name = |byte: &u8| is_host_name && !byte.is_ascii();
        let is_kept = |byte: &u8| byte.is_ascii_alphanumeric() || COMMON.contains(byte) || more.contains(byte);
        value.iter().all(|byte| is_kept(byte) || is_name(byte) || *byte == b'%' && is_encoded)
    }

    /// Whether the value ends the URL with a path and `?NAME=`.
    fn has_query(self, value: &[u8]) -> bool {
        let mut pieces = value.splitn(2, |byte| *byte == b'?').skip(1);
        let Some(query) = pieces.next().filter(|_| self.part == Part::Path && self.is_last) else { return false };
        let name = query.iter().take_while(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(byte)).count();

        name > 0 && query.get(name) == Some(&b'=')
    }
}

/// Whether a program has percent-encoded the value. None encodes a letter or a digit, so `%41` belongs to a password.
fn is_encoded(value: &[u8]) -> bool {
    let is_escape = |rest: &[u8]| {
        let digits = rest.get(..2).filter(|digits| digits.iter().all(u8::is_ascii_hexdigit));
        let byte = digits.and_then(|digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok());
        byte.is_some_and(|byte| !byte.is_ascii_alphanumeric() && (!byte.is_ascii_control() || byte == b'\n'))
    };

    value.contains(&b'%')
        && value.split(|byte| *byte == b'%').skip(1).all(is_escape)
        && percent_decode(value).decode_utf8().is_ok()
}
