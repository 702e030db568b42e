//! The scalars of YAML. A parser would refuse the templates that some programs read as YAML.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::place::span::{Span, lines};
use crate::place::syntax::Syntax;
use crate::place::yaml::{Block, is_word_end};
use crate::quotes::{Quotes, REFERENCE, closing, until};

/// A block may hold another YAML file. Each level reads its text again.
const BLOCK_LEVELS_MAX: usize = 4;

struct Scanner<'a> {
    text: &'a str,
    offset: usize,
    line_start: usize,
    /// The brackets that are open.
    depth: usize,
    /// The column of the last key or dash. A scalar continues on the lines that start to the right of it.
    parent: Option<usize>,
    spans: Vec<Span>,
    /// The header and the content of each block.
    blocks: Vec<(Range<usize>, Range<usize>)>,
}

pub(super) fn spans(text: &str) -> Vec<Span> {
    scan(text, start_of(text)).spans
}

/// Returns the block around each reference that has one, by the reference's offset.
pub(in crate::place) fn blocks(text: &str) -> BTreeMap<usize, Block> {
    let mut found = BTreeMap::new();
    add_blocks(text, start_of(text), 1, &mut found);
    found
}

fn add_blocks(text: &str, start: usize, level: usize, found: &mut BTreeMap<usize, Block>) {
    for (header, content) in scan(text, start).blocks {
        let inside = &text[content.clone()];
        let first_line = inside.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
        let block = Block {
            indent: first_line.len() - first_line.trim_start_matches(' ').len(),
            keeps_lines: text[header.clone()].starts_with('|'),
            has_only_references: inside.chars().all(|c| c == REFERENCE || c.is_whitespace()),
            dashes: Vec::new(),
        };

        for offset in inside.match_indices(REFERENCE).map(|(index, _)| content.start + index) {
            let mut dashes = found.remove(&offset).map_or_default(|outer| outer.dashes);
            if offset + 1 == content.end {
                dashes.extend(text[header.clone()].find('-').map(|index| header.start + index));
            }
            found.insert(offset, Block { dashes, ..block.clone() });
        }

        if block.keeps_lines && !block.has_only_references && level < BLOCK_LEVELS_MAX {
            add_blocks(&text[..content.end], content.start, level + 1, found);
        }
    }
}

fn start_of(text: &str) -> usize {
    text.len() - wire::byte_order_mark::strip(text).len()
}

fn scan(text: &str, offset: usize) -> Scanner<'_> {
    let mut scanner =
        Scanner { text, offset, line_start: offset, depth: 0, parent: None, spans: Vec::new(), blocks: Vec::new() };

    while let Some(c) = text[scanner.offset..].chars().next() {
        scanner.offset = scanner.token(c);
    }

    scanner
}

/// Whether the `|` or `>` at the start of `rest` opens a block. In a text that is not YAML, it may be a shell's operator.
fn is_block_header(before: &str, rest: &str) -> bool {
    let after = rest[1..].trim_start_matches(|c: char| c.is_ascii_digit() || "+-".contains(c)).trim_start();
    let is_tag_or_anchor = |word: &&str| word.starts_with(['!', '&']);
    let indicator = before.split_whitespace().rfind(|word| !is_tag_or_anchor(word));

    (after.is_empty() || after.starts_with('#'))
        && indicator.is_none_or(|word| word.ends_with(':') || ["-", "?", "---"].contains(&word))
}

impl Scanner<'_> {
    /// Returns the offset after the token that starts with `c`.
    fn token(&mut self, c: char) -> usize {
        let text = self.text;
        let offset = self.offset;
        let is_indicator = is_word_end(&text[offset + c.len_utf8()..]);

        match c {
            '\n' => self.line_start = offset + 1,
            ' ' | '\t' | '\r' => {}
            '#' => return self.add(offset..until(text, offset, "\n"), Syntax::Comment, Quotes::None),
            '"' | '\'' => return self.quoted(c),
            '|' | '>' if self.depth == 0 => return self.block(),
            '[' | '{' => self.depth += 1,
            ']' | '}' => self.depth = self.depth.saturating_sub(1),
            ',' | ':' if self.depth > 0 => {}
            ':' if is_indicator => {}
            '-' | '?' if is_indicator => self.parent = Some(offset - self.line_start),
            '-' if offset == self.line_start && text[offset..].starts_with("---") => {
                self.parent = None;
                return offset + "---".len();
            }
            // A tag, an anchor or an alias.
            '!' | '&' | '*' => {
                let length = text[offset..].find(|c: char| c.is_whitespace() || ",]}".contains(c));
                return length.map_or(text.len(), |length| offset + length);
            }
            _ => return self.plain(),
        }

        offset + 1
    }

    fn add(&mut self, content: Range<usize>, syntax: Syntax, quotes: Quotes) -> usize {
        if self.text[content.clone()].contains(REFERENCE) {
            self.spans.push(Span::new(self.text, content.clone(), syntax).within(quotes));
        }

        content.end
    }

    /// Whether a colon follows the scalar that ends here.
    fn note_key(&mut self, end: usize) -> bool {
        let is_key = self.text[end..].trim_start_matches(' ').starts_with(':');
        if is_key && self.depth == 0 {
            self.parent = Some(self.offset - self.line_start);
        }

        is_key
    }

    fn quoted(&mut self, quote: char) -> usize {
        let text = self.text;
        let start = self.offset + 1;
        let mark = &text[self.offset..start];

        let mut end = closing(text, start, mark, quote == '"');
        while let Some(doubled) = end.filter(|end| quote == '\'' && text[*end..].starts_with("''")) {
            end = closing(text, doubled + 2, mark, false);
        }
        let Some(end) = end else { return text.len() };

        self.note_key(end + 1);

        let (quotes, in_one_line) =
            if quote == '"' { (Quotes::Double, Syntax::JsonString) } else { (Quotes::Single, Syntax::YamlSingle) };
        let syntax = if text[start..end].contains('\n') { Syntax::YamlFolded(quotes) } else { in_one_line };
        self.add(start..end, syntax, quotes) + 1
    }

    fn plain(&mut self) -> usize {
        let text = self.text;
        let start = self.offset;
        let mut end = self.plain_end(start);
        let is_key = self.note_key(end);

        if !is_key && self.depth == 0 {
            while let Some(next) = self.continuation(end) {
                end = self.plain_end(next);
            }
        }

        // A reference on a line of its own may stand for a part of the document.
        if !is_key && self.depth == 0 && text[self.line_start..end].trim_start().len() == 1 {
            return end;
        }
        self.add(start..end, Syntax::YamlPlain { is_in_brackets: self.depth > 0 }, Quotes::None)
    }

    fn plain_end(&self, start: usize) -> usize {
        let rest = &self.text[start..];
        let ends_scalar = |&(index, c): &(usize, char)| match c {
            '\n' | '\r' => true,
            '#' => rest[..index].ends_with([' ', '\t']),
            ':' => is_word_end(&rest[index + 1..]),
            ',' | '[' | ']' | '{' | '}' => self.depth > 0,
            _ => false,
        };

        let length = rest.char_indices().skip(1).find(ends_scalar).map_or(rest.len(), |(index, _)| index);
        start + rest[..length].trim_end_matches([' ', '\t']).len()
    }

    /// Returns where a plain scalar goes on in a later line.
    fn continuation(&self, end: usize) -> Option<usize> {
        let rest = self.text[end..].trim_start();
        let next = self.text.len() - rest.len();
        let (_, indent) = self.text[end..next].rsplit_once('\n')?;

        (indent.len() > self.parent? && !rest.is_empty() && !rest.starts_with('#')).then_some(next)
    }

    fn block(&mut self) -> usize {
        let text = self.text;
        let start = until(text, self.offset, "\n");
        let header = text[self.offset..start].split(' ').next().unwrap_or_default();

        let mut indent = None;
        let mut end = start;
        for (offset, line) in lines(&text[start..]).filter(|(_, line)| !line.trim().is_empty()) {
            let own = line.len() - line.trim_start_matches(' ').len();
            if own < *indent.get_or_insert(own) || self.parent.is_some_and(|parent| own <= parent) {
                break;
            }
            end = start + offset + line.len();
        }

        if is_block_header(&text[self.line_start..self.offset], &text[self.offset..start])
            && text[start..end].contains(REFERENCE)
        {
            self.blocks.push((self.offset..self.offset + header.len(), start..end));
        }

        end
    }
}
