//! The references in one value, by the rules of the init container.

use std::borrow::Cow;

use references::Source;
use references::encoding::Encoding;
use references::line::{Line, LineError, Target};
use references::text::{self, Piece, Position, Quotes};

use crate::message::{self, Malformed, Message};

#[derive(Default)]
pub(crate) struct Found {
    pub(crate) references: Vec<Reference>,
    /// The first one, with its line.
    pub(crate) error: Option<(usize, Message)>,
}

pub(crate) struct Reference {
    pub(crate) line: usize,
    /// `PATH#KEY`, however it was written.
    pub(crate) id: String,
    /// The reference and its options. The parser has accepted each word.
    pub(crate) words: String,
    pub(crate) position: Position,
    pub(crate) quotes: Quotes,
    /// The offset in the text after its last word. A URL-encoded reference has none.
    pub(crate) end: Option<usize>,
    has_braces: bool,
    /// It is a whole string or setting inside a text, and so not a part of a URL.
    pub(crate) stands_alone: bool,
    pub(crate) source: Source,
    pub(crate) key: String,
    pub(crate) encoding: Option<Encoding>,
    pub(crate) is_truststore: bool,
    pub(crate) is_optional: bool,
    /// Why its encoding cannot work there, if the value is a file.
    pub(crate) misplaced: Option<Message>,
}

impl Found {
    pub(crate) fn is_empty(&self) -> bool {
        self.references.is_empty() && self.error.is_none()
    }

    pub(crate) fn first_line(&self) -> usize {
        let of_error = self.error.as_ref().map(|(line, _)| *line);
        self.references.first().map(|reference| reference.line).or(of_error).unwrap_or(1)
    }
}

impl Reference {
    pub(crate) fn without_encoding(&self) -> String {
        Vec::from_iter(self.words.split(' ').filter(|word| !word.starts_with("encode="))).join(" ")
    }

    /// In braces, an optional reference gives an empty text.
    pub(crate) fn may_be_unset(&self) -> bool {
        self.is_optional && !self.has_braces
    }

    /// As a user gives it to a chart.
    pub(crate) fn written(&self) -> String {
        if self.has_braces { format!("${{vault:{}}}", self.words) } else { format!("vault:{}", self.words) }
    }
}

/// Few values have the word, in any letter case.
pub(crate) fn mentions_vault(text: &str) -> bool {
    text.as_bytes().windows("vault".len()).any(|word| word.eq_ignore_ascii_case(b"vault"))
}

pub(crate) fn search(text: &str) -> Found {
    let mut found = Found::default();
    if !mentions_vault(text) {
        return found;
    }

    let mut errors = Vec::new();
    let mut before = "";
    let mut pieces = text::scan(text).into_iter().peekable();
    while let Some(piece) = pieces.next() {
        match piece {
            Piece::Text(text) => before = text,
            Piece::Invalid { line, error } => errors.push((line, message::unparsable(&error))),
            Piece::Reference { line, words, position, quotes } => match parse(line, &words, position, quotes) {
                Ok(reference) => {
                    let has_braces = position != Position::WholeValue || text.starts_with("${");
                    let after = if let Some(Piece::Text(text)) = pieces.peek() { text } else { "" };
                    let stands_alone = stands_alone(before, position, after);
                    let end = matches!(words, Cow::Borrowed(_))
                        .then(|| words.as_ptr().addr() - text.as_ptr().addr() + words.trim_end().len());
                    found.references.push(Reference { end, has_braces, stands_alone, ..reference });
                }
                Err(error) => errors.push((line, message::unparsable(&error))),
            },
        }
    }

    errors.extend(text::line_without_key(text).map(|line| (line, message::malformed(Malformed::NoKey))));
    found.error = errors.into_iter().next();
    found
}

/// The policy defines each variable that a certificate can use. One manifest serves several stores, so `~` stays.
pub(crate) fn pod_variable(name: &str) -> Option<String> {
    Some(if name == references::STORE_VARIABLE { "~" } else { name }.to_owned())
}

fn parse(line: usize, words: &str, position: Position, quotes: Quotes) -> Result<Reference, LineError> {
    let target = Target::Part { number: 0, origin: String::new(), is_in_file: false };
    let Line { source, key, options, .. } = Line::new(target, words.split_whitespace(), &pod_variable)?;
    let misplaced = options.encoding.and_then(|encoding| encoding.missing_quotes(position, quotes).err());

    let keeps_escapes = matches!(options.encoding, Some(Encoding::Mysql(_))) && quotes == Quotes::Single;

    let key = key.unwrap_or_default();
    Ok(Reference {
        line,
        id: format!("{source}#{}", references::encode(&key)),
        words: words.split_whitespace().collect::<Vec<_>>().join(" "),
        position,
        quotes,
        end: None,
        has_braces: false,
        stands_alone: false,
        source,
        key,
        encoding: options.encoding,
        is_truststore: options.is_truststore,
        is_optional: options.is_optional,
        misplaced: misplaced
            .map(|error| message::unparsable(&error))
            .or_else(|| keeps_escapes.then(message::in_single_quotes)),
    })
}

fn stands_alone(before: &str, position: Position, after: &str) -> bool {
    match position {
        Position::UnquotedYamlValue => true,
        Position::AssignedValue => !before.rsplit('\n').next().unwrap_or_default().contains(['?', '&', ';']),
        Position::InText => ['"', '\''].into_iter().any(|quote| before.ends_with(quote) && after.starts_with(quote)),
        Position::WholeValue | Position::UrlEncoded => false,
    }
}
