//! A text without its values. It finds the place of each reference, and puts the values there.

use std::collections::{BTreeMap, BTreeSet};

use zeroize::Zeroizing;

use super::Place;
use super::characters::is_own_word;
use super::formats::{self, Holder};
use super::outcome::{Refusal, Removed};
use super::span::{Span, span_at};
use super::syntax::Syntax;
use super::url;
use crate::encoding::Encoding;
use crate::quotes::REFERENCE;

/// It has no `Debug`, because the text may have passwords in it.
#[derive(Default)]
pub struct Outline {
    text: Zeroizing<String>,
    /// Each reference has its offset, and the encoding that it names.
    references: Vec<(usize, Option<Encoding>)>,
}

/// A value that its place cannot hold.
pub struct Unfit {
    /// The references of a text count from 0.
    pub reference: usize,
    pub line: usize,
    pub place: Place,
    pub refusal: Refusal,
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
        let fallback = if is_one_string {
            vec![Span::new(text, 0..text.len(), Syntax::Plain)]
        } else {
            formats::unknown::spans(text)
        };
        let urls = url::parts(text);
        let mut blocks = formats::yaml::blocks(text);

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
            let syntax = span.syntax_at(text, offset);
            let may_be_yaml = told.is_none_or(|told| told == Encoding::Yaml) || format == Some(Encoding::Yaml);

            let mut place = Place {
                encoding,
                format: known.and(format),
                edges: span.edges_at(text, offset),
                is_own_word: is_own_word(text, offset),
                in_string: span.in_string_at(offset),
                url: urls.get(&offset).copied(),
                is_in_json: false,
                is_in_file: matches!(holder, Holder::File { .. }),
                block: blocks.remove(&offset).filter(|_| may_be_yaml),
                may_be_expanded: matches!(syntax, Syntax::Dotenv(_))
                    && encoding != Some(Encoding::Dotenv)
                    && formats::is_dot_env(holder),
                syntax,
            };
            if format.is_none_or(|format| format == Encoding::Yaml) {
                place.use_its_block(format);
            }
            places.push(place.with_its_encoding(holder, span.quotes));
        }

        places
    }

    /// Returns the text with its values, or a start of it that is longer than `bytes_max`. A text may repeat a large value
    /// many times. `values` has those of the references, each after [`Encoding::apply`].
    pub fn fill<'a>(
        &self,
        holder: Holder<'_>,
        values: impl Iterator<Item = &'a [u8]>,
        bytes_max: usize,
    ) -> Result<Zeroizing<Vec<u8>>, Box<Unfit>> {
        let mut written = Vec::new();
        let mut removed = BTreeSet::new();
        let mut bytes = self.text.len();

        for (reference, (place, value)) in self.places(holder).into_iter().zip(values).enumerate() {
            let (offset, _) = self.references[reference];
            let one = place.write(value).map_err(|refusal| {
                let line = self.text[..offset].matches('\n').count() + 1;
                Box::new(Unfit { reference, line, place, refusal })
            })?;

            match one.removed {
                Removed::Nothing => {}
                Removed::Quotes => removed.extend([offset - 1, offset + 1]),
                Removed::Dashes(dashes) => removed.extend(dashes),
            }
            bytes += one.bytes.len();
            written.push((offset, one.bytes));
            if bytes - self.text.len() > bytes_max {
                break;
            }
        }

        let mut content = Zeroizing::new(Vec::with_capacity(bytes));
        let mut written = written.into_iter().peekable();
        for (offset, byte) in self.text.bytes().enumerate() {
            match written.next_if(|(reference, _)| *reference == offset) {
                Some((_, value)) => content.extend_from_slice(&value),
                None if removed.contains(&offset) => {}
                None => content.push(byte),
            }
        }

        Ok(content)
    }
}

impl Place {
    /// Only YAML has a line `key: |` above a line with nothing but references. A shell may still expand that text first.
    fn use_its_block(&mut self, format: Option<Encoding>) {
        let is_unknown = matches!(self.syntax, Syntax::Unknown(unknown) if !unknown.is_expanded());

        if let Some(block) = self.block.clone().filter(|block| is_unknown && block.has_only_references) {
            self.syntax = Syntax::YamlBlock(block);
            self.format = format;
        }
    }
}
