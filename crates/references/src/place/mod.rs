//! Decides how a value is written where its reference stands in a text. The init container and `lint` both ask here.
//!
//! A place has up to three layers: a part of a URL, a string with its own quotes or separators, and the file's format.
//!
//! Must never happen: a reader gets another value than Vault holds, or a value that needs no escape gets one.

mod formats;
mod in_string;
mod refusal;
mod syntax;
#[cfg(test)]
mod tests;
mod tokens;
mod unknown;
mod url;

use std::borrow::Cow;
use std::collections::BTreeMap;

use zeroize::Zeroizing;

use self::in_string::InString;
pub use self::refusal::Refusal;
use self::syntax::{Syntax, breaks_line, is_shell_word};
use self::tokens::{Span, span_at};
use self::url::UrlPart;
use crate::encoding::{self, Encoding};
use crate::text::Quotes;

/// Stands for a reference in an [`Outline`]. No text with references has this character.
const REFERENCE: char = '\0';

/// What the application gets the text as.
#[derive(Clone, Copy)]
pub enum Holder<'a> {
    /// `key`: that of the Secret or ConfigMap. A volume may give the file another `path`.
    File {
        path: &'a str,
        key: &'a str,
    },
    Variable,
}

/// A text without its values. It has no `Debug`, because the text may have passwords in it.
#[derive(Default)]
pub struct Outline {
    text: Zeroizing<String>,
    /// Each reference has its offset, and the encoding that it names.
    references: Vec<(usize, Option<Encoding>)>,
}

#[derive(Clone)]
pub struct Place {
    /// The reference names it.
    encoding: Option<Encoding>,
    /// This is `None` if the format is unknown, or has no rule for this place.
    format: Option<Encoding>,
    syntax: Syntax,
    edges: Edges,
    in_string: InString,
    url: Option<UrlPart>,
    /// The string holds JSON, whose escapes come before those of the file.
    is_in_json: bool,
    is_in_file: bool,
    is_in_yaml_file: bool,
}

/// The characters next to a reference in its string. There is none at the start or the end.
#[derive(Clone, Copy, Default)]
struct Edges {
    before: Option<char>,
    after: Option<char>,
}

pub struct Written<'a> {
    pub bytes: Cow<'a, [u8]>,
    /// The bytes have quotes of their own, so the quote on each side of the reference must go.
    pub replaces_quotes: bool,
}

/// Returns the format that the name or the first line of a text states.
pub fn told_format(holder: Holder<'_>, text: &str) -> Option<Encoding> {
    formats::told_by(holder, text)
}

impl Edges {
    fn is_whole(self) -> bool {
        self.before.is_none() && self.after.is_none()
    }
}

impl Outline {
    pub fn push_text(&mut self, text: &str) {
        self.text.push_str(text);
    }

    pub fn push_reference(&mut self, encoding: Option<Encoding>) {
        self.references.push((self.text.len(), encoding));
        self.text.push(REFERENCE);
    }

    /// Returns the place of each reference, in order.
    pub fn places(&self, holder: Holder<'_>) -> Vec<Place> {
        let text = self.text.as_str();
        if text.chars().all(|c| c == REFERENCE || c.is_whitespace()) {
            return self.references.iter().map(|(_, encoding)| Place::without_format(*encoding)).collect();
        }

        let told = formats::told_by(holder, text);
        let is_one_string = matches!(holder, Holder::Variable) && !text.trim().contains('\n');
        let fallback =
            if is_one_string { vec![Span::new(text, 0..text.len(), Syntax::Plain)] } else { unknown::spans(text) };
        let urls = url::parts(text);

        let mut by_format = BTreeMap::new();
        let mut places = Vec::new();
        for &(offset, encoding) in &self.references {
            let is_named = encoding.is_some_and(Encoding::is_format);
            let format = if is_named { encoding } else { told };
            // `json` also states that only the file's own quotes surround the value.
            let is_named = is_named || encoding == Some(Encoding::Json);
            let spans = by_format
                .entry((format.map(Encoding::name), is_named))
                .or_insert_with(|| format.map_or_default(|format| formats::spans(format, text, is_named)));

            let known = span_at(spans, offset);
            let span = known.or(span_at(&fallback, offset)).expect("each reference is in a span of the fallback");
            let place = Place {
                encoding,
                format: known.and(format),
                syntax: span.syntax_at(text, offset),
                edges: span.edges_at(text, offset),
                in_string: span.in_string_at(offset),
                url: urls.get(&offset).copied(),
                is_in_json: false,
                is_in_file: matches!(holder, Holder::File { .. }),
                is_in_yaml_file: told == Some(Encoding::Yaml),
            };
            places.push(place.with_its_encoding(holder, span.quotes));
        }

        places
    }
}

impl Place {
    fn without_format(encoding: Option<Encoding>) -> Self {
        Self {
            encoding,
            format: None,
            syntax: Syntax::Whole,
            edges: Edges::default(),
            in_string: InString::default(),
            url: None,
            is_in_json: false,
            is_in_file: false,
            is_in_yaml_file: false,
        }
    }

    /// Adds what the named encoding says about the place.
    fn with_its_encoding(mut self, holder: Holder<'_>, quotes: Quotes) -> Self {
        let Some(encoding) = self.encoding else { return self };
        let is_unknown = matches!(self.syntax, Syntax::Unknown(_) | Syntax::Comment);

        match encoding {
            Encoding::None => return Self::without_format(self.encoding),
            Encoding::Url | Encoding::Base64 => {
                self.in_string = InString::default();
                self.url = self.url.filter(|_| encoding == Encoding::Base64);
                if is_unknown {
                    self.syntax = Syntax::Plain;
                }
            }
            Encoding::Json => return self.with_json(holder, quotes),
            // `$(NAME)` may put a variable between quotes that its own text lacks.
            Encoding::Shell | Encoding::Mysql(_) if !self.is_in_file && quotes != Quotes::Single => {
                self.syntax = Syntax::Escaped(encoding);
            }
            Encoding::Shell if matches!(self.syntax, Syntax::Unknown(unknown) if unknown.is_in_here_document()) => {
                self.syntax = Syntax::HereDocument;
            }
            Encoding::Xml if matches!(self.syntax, Syntax::Cdata) => {}
            Encoding::Xml | Encoding::Properties | Encoding::Mysql(_) => self.syntax = Syntax::Escaped(encoding),
            Encoding::Shell | Encoding::Yaml | Encoding::Toml | Encoding::Ini | Encoding::Dotenv | Encoding::Php => {}
        }

        self
    }

    /// Only double quotes read the escapes of JSON. Anywhere else, the place decides as if no encoding were named.
    fn with_json(mut self, holder: Holder<'_>, quotes: Quotes) -> Self {
        self.is_in_json = match self.in_string.quote {
            Some(quote) => quote == '"',
            None => matches!(self.syntax, Syntax::Plain),
        };
        if self.is_in_json {
            self.in_string.quote = None;
        }

        let is_script = formats::has_escapes_in_single_quotes(holder);
        let reads_escapes = match quotes {
            Quotes::Double | Quotes::Unclear => true,
            Quotes::Single => is_script,
            Quotes::None => false,
        };
        match self.syntax {
            Syntax::Comment => self.syntax = Syntax::JsonString,
            Syntax::Unknown(unknown) if reads_escapes && !is_script => self.syntax = unknown.with_json_escapes(),
            Syntax::Unknown(_) if reads_escapes => self.syntax = Syntax::JsonString,
            Syntax::Unknown(_) if self.is_in_json => self.syntax = Syntax::Plain,
            _ => {}
        }

        self
    }

    /// `encoded` is the value after [`Encoding::apply`].
    pub fn write<'a>(&self, encoded: &'a [u8]) -> Result<Written<'a>, Refusal> {
        let has_its_escapes = match self.syntax {
            Syntax::Whole => true,
            Syntax::Escaped(encoding) => self.encoding == Some(encoding),
            Syntax::Plain => self.encoding.is_none(),
            Syntax::JsonString => self.encoding == Some(Encoding::Json),
            _ => false,
        };
        if has_its_escapes && self.url.is_none() && self.in_string.is_empty() && !self.is_in_json {
            return Ok(Written { bytes: encoded.into(), replaces_quotes: false });
        }

        let value = self.encoding.map_or(encoded.into(), |encoding| encoding.without_escapes(encoded));
        let Some(url) = self.url else { return self.write_text(&value) };

        // A URL allows characters such as `$`, which the text around it may not.
        self.write_text(&url.write(&value)?).or_else(|refusal| self.write_text(&url.encode(&value).ok_or(refusal)?))
    }

    fn write_text(&self, value: &[u8]) -> Result<Written<'static>, Refusal> {
        let mut text = Cow::Borrowed(str::from_utf8(value).map_err(|_| encoding::EncodingError::NotText)?);
        if !self.in_string.holds(&text) {
            return Err(Refusal::InString);
        }
        if self.is_in_json {
            text = encoding::json(&text).into();
        }

        // `json` also escapes what only a variable cannot hold.
        let needs_no_escape = self.is_in_file && !text.contains(|c| breaks_line(c) || matches!(c, '"' | '\\' | '\t'));
        if matches!(self.syntax, Syntax::JsonString) && self.encoding != Some(Encoding::Json) && needs_no_escape {
            return Syntax::Plain.write(&text, self.edges);
        }

        self.syntax.write(&text, self.edges)
    }

    /// Whether the place reads this value as it is. For `$(NAME)`, the kubelet escapes nothing.
    pub fn keeps(&self, value: &[u8]) -> bool {
        // A pattern that matches no file stays, as in `psql $(URL)`.
        if matches!(self.syntax, Syntax::Shell(Quotes::None)) {
            return self.keeps_in_url(value) && str::from_utf8(value).is_ok_and(is_shell_word);
        }

        self.write(value).is_ok_and(|written| *written.bytes == *value)
    }

    /// Whether the place reads each value as it is.
    pub fn keeps_all(&self) -> bool {
        matches!(self.syntax, Syntax::Whole | Syntax::Plain) && !self.is_in_url() && self.in_string.is_empty()
    }

    pub fn keeps_in_url(&self, value: &[u8]) -> bool {
        self.url.is_none_or(|url| url.write(value).is_ok_and(|written| *written == *value))
    }

    /// Whether the place is a part of a URL that needs percent-encoding, which the reference does not name.
    pub fn is_in_url(&self) -> bool {
        self.url.is_some_and(UrlPart::encodes_all)
    }

    /// The encoding that the file's name and this place tell, if the reference names none.
    pub fn told_encoding(&self) -> Option<Encoding> {
        // `encode=json` would make a string of a number, or state that the string holds JSON.
        let is_unclear = self.format == Some(Encoding::Json)
            && (matches!(self.syntax, Syntax::JsonValue) || self.in_string.quote.is_some());

        // `encode=shell` and `encode=mysql` add quotes, which would split a longer text.
        let is_split =
            matches!(self.syntax, Syntax::Shell(Quotes::None | Quotes::Single) | Syntax::Mysql(Quotes::None))
                && !self.edges.is_whole();

        self.format
            .filter(|_| self.encoding.is_none() && !is_unclear && !is_split && !matches!(self.syntax, Syntax::Comment))
    }

    /// Why a later value could be refused here, if the author of the text can prevent that.
    pub fn risk(&self) -> Option<Refusal> {
        if self.is_in_url() {
            return None;
        }

        match self.syntax {
            Syntax::Unknown(_) => Some(Refusal::UnknownFormat),
            _ if !self.in_string.is_empty() && self.encoding.is_none() => Some(Refusal::InString),
            _ => None,
        }
    }
}
