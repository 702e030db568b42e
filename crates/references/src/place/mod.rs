//! Decides how a value is written where its reference stands in a text. The init container and `lint` both ask here.
//!
//! A place has up to three layers: a part of a URL, a string with its own quotes or separators, and the file's format.
//!
//! Must never happen: a reader gets another value than Vault holds, or a value that needs no escape gets one.

mod characters;
pub mod dotenv;
mod formats;
mod in_string;
mod outcome;
mod outline;
mod remedy;
mod span;
mod syntax;
#[cfg(test)]
mod tests;
mod unknown;
mod url;
mod yaml;

use std::borrow::Cow;

use self::characters::{Edges, breaks_line, is_shell_word};
pub use self::formats::Holder;
use self::in_string::InString;
pub use self::outcome::{Refusal, Removed, Written};
pub use self::outline::{Outline, Unfit};
use self::syntax::Syntax;
use self::unknown::Unknown;
use self::url::UrlPart;
use crate::encoding::{self, Encoding};
use crate::quotes::Quotes;

#[derive(Clone)]
pub struct Place {
    /// The reference names it.
    encoding: Option<Encoding>,
    /// This is `None` if the format is unknown, or has no rule for this place.
    format: Option<Encoding>,
    syntax: Syntax,
    edges: Edges,
    /// A shell would drop an empty value here.
    is_own_word: bool,
    in_string: InString,
    url: Option<UrlPart>,
    /// The string holds JSON, whose escapes come before those of the file.
    is_in_json: bool,
    is_in_file: bool,
    /// Each further line of the value needs the indentation of this block.
    block: Option<yaml::Block>,
    /// dotenv-expand may read the file, and the reference names no other reader.
    may_be_expanded: bool,
}

/// Returns the format that the name or the first line of a text states.
pub fn told_format(holder: Holder<'_>, text: &str) -> Option<Encoding> {
    formats::told_by(holder, text)
}

impl Place {
    fn without_format(encoding: Option<Encoding>) -> Self {
        Self {
            encoding,
            format: None,
            syntax: Syntax::Whole,
            edges: Edges::default(),
            is_own_word: false,
            in_string: InString::default(),
            url: None,
            is_in_json: false,
            is_in_file: false,
            block: None,
            may_be_expanded: false,
        }
    }

    /// Adds what the named encoding says about the place.
    fn with_its_encoding(mut self, holder: Holder<'_>, quotes: Quotes) -> Self {
        let Some(encoding) = self.encoding else { return self };
        let is_unknown = matches!(self.syntax, Syntax::Unknown(_) | Syntax::Comment);

        match encoding {
            Encoding::None => return Self { block: self.block, ..Self::without_format(self.encoding) },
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
            Encoding::Shell if matches!(self.syntax, Syntax::Unknown(unknown) if unknown.is_in_here_document) => {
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
            Syntax::Unknown(unknown)
                if reads_escapes && !is_script && (unknown.is_variable || unknown.is_in_here_document) =>
            {
                self.syntax = Syntax::Unknown(Unknown { has_json_escapes: true, ..unknown });
            }
            Syntax::Unknown(_) if reads_escapes => self.syntax = Syntax::JsonString,
            Syntax::Unknown(_) if self.is_in_json => self.syntax = Syntax::Plain,
            _ => {}
        }

        self
    }

    /// `encoded` is the value after [`Encoding::apply`].
    pub fn write<'a>(&self, encoded: &'a [u8]) -> Result<Written<'a>, Refusal> {
        let Some(block) = &self.block else { return self.write_in(self.url, encoded) };

        // `encode=none`, the usual remedy, would take the indentation of such a value for that of the block.
        let looks_indented = str::from_utf8(encoded).is_ok_and(|text| block.holds_further_lines(text));
        let written = self.write_in(self.url, encoded).map_err(|refusal| match refusal {
            Refusal::UnknownFormat if looks_indented => Refusal::MaybeIndented,
            refusal => refusal,
        })?;

        let Some(text) = str::from_utf8(&written.bytes).ok().filter(|text| block.is_ended_by(text)) else {
            return Ok(written);
        };

        // With a single line, the author has written `|-` to drop the line break that `echo` adds.
        let indented = block.indented(text);
        Ok(if text.trim_end().contains('\n') { indented } else { Written { removed: Removed::Nothing, ..indented } })
    }

    fn write_in<'a>(&self, url: Option<UrlPart>, encoded: &'a [u8]) -> Result<Written<'a>, Refusal> {
        let has_its_escapes = match self.syntax {
            Syntax::Whole => true,
            Syntax::Escaped(encoding) => self.encoding == Some(encoding),
            Syntax::Plain => self.encoding.is_none(),
            Syntax::JsonString => self.encoding == Some(Encoding::Json),
            _ => false,
        };
        if has_its_escapes && url.is_none() && self.in_string.is_empty() && !self.is_in_json {
            return Ok(Written { bytes: encoded.into(), removed: Removed::Nothing });
        }

        let value = self.encoding.map_or(encoded.into(), |encoding| encoding.without_escapes(encoded));
        let Some(url) = url else { return self.write_text(&value) };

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

        let written = self.syntax.write(&text, self.edges)?;
        let with_next = || format!("{text}{}", String::from_iter(self.edges.after));
        if self.may_be_expanded && dotenv::is_expanded(&with_next()) {
            return Err(Refusal::DotenvReader);
        }

        Ok(written)
    }

    /// Whether the place reads this value as it is. For `$(NAME)`, the kubelet escapes nothing.
    pub fn keeps(&self, value: &[u8]) -> bool {
        // A pattern that matches no file stays, as in `psql $(URL)`.
        if matches!(self.syntax, Syntax::Shell(Quotes::None)) {
            let is_lost = value.is_empty() && self.is_own_word;
            return !is_lost && self.keeps_in_url(value) && str::from_utf8(value).is_ok_and(is_shell_word);
        }

        let is_same = |written: Written<'_>| *written.bytes == *value && written.removed == Removed::Nothing;
        self.keeps_in_url(value) && self.write_in(None, value).is_ok_and(is_same)
    }

    /// Whether the place reads each value as it is.
    pub fn keeps_all(&self) -> bool {
        matches!(self.syntax, Syntax::Whole | Syntax::Plain) && !self.is_in_url() && self.in_string.is_empty()
    }

    pub fn keeps_in_url(&self, value: &[u8]) -> bool {
        self.url.is_none_or(|url| url.allows(value))
    }

    /// Whether the place is a part of a URL that needs percent-encoding, which the reference does not name.
    pub fn is_in_url(&self) -> bool {
        self.url.is_some_and(UrlPart::needs_encoding)
    }

    /// Whether that part is a user, a password or a parameter.
    pub fn is_url_credential(&self) -> bool {
        self.url.is_some_and(UrlPart::is_credential)
    }

    pub fn encodes_dollar(&self) -> bool {
        self.url.is_some_and(UrlPart::encodes_dollar)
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

        // `encode=dotenv` would state that the reader expands nothing, which only the user knows.
        let is_open = is_unclear || is_split || self.may_be_expanded || matches!(self.syntax, Syntax::Comment);
        self.format.filter(|_| self.encoding.is_none() && !is_open)
    }

    /// Why an unusual value could be refused here, although the place suits most.
    pub fn rare_refusal(&self) -> Option<Refusal> {
        if self.is_url_credential() {
            return Some(Refusal::MaybeEncoded);
        }

        (self.may_be_expanded && !self.is_in_url()).then_some(Refusal::DotenvReader)
    }

    /// Why a later value could be refused here, if the author of the text can prevent that.
    pub fn risk(&self) -> Option<Refusal> {
        if self.is_in_url() {
            return self.url.is_some_and(UrlPart::has_unknown_reader).then_some(Refusal::UrlReader);
        }

        match self.syntax {
            Syntax::Unknown(_) => Some(Refusal::UnknownFormat),
            _ if !self.in_string.is_empty() && self.encoding.is_none() => Some(Refusal::InString),
            _ => None,
        }
    }
}
