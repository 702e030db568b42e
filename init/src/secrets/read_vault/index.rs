//! Finds the members of a JSON object in its text, without a copy of their names or values.
//!
//! A map would need over a hundred bytes for each member, and a response may have 300,000 of them.

use std::borrow::Cow;
use std::cmp::Reverse;

use serde::Deserialize as _;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

/// The position of the outermost object.
pub(super) const ROOT: usize = 0;

/// Each method needs the text of [`Index::new`]. The members are sorted by their object, and then by their name.
pub(super) struct Index(Vec<Member>);

/// Both are positions in the text.
struct Member {
    object: u32,
    name: u32,
}

impl Index {
    /// Has the members of `depth` levels of objects. `None`: `text` is not an object, or has white space before it.
    pub(super) fn new(text: &str, depth: usize) -> Option<Self> {
        if !text.starts_with('{') || u32::try_from(text.len()).is_err() {
            return None;
        }
        serde_json::from_str::<IgnoredAny>(text).ok()?;

        let mut members = Vec::new();
        let mut open_objects = Vec::new();
        let mut at = 0;
        while let Some(byte) = text.as_bytes().get(at) {
            let end = if *byte == b'"' { string_end(text, at) } else { at + 1 };
            match byte {
                b'{' => open_objects.push(at as u32),
                b'}' => _ = open_objects.pop(),
                b'"' if open_objects.len() <= depth => {
                    // The check above accepts half of a surrogate pair.
                    decode(&text[at..end])?;
                    if text[end..].trim_ascii_start().starts_with(':') {
                        members.push(Member { object: *open_objects.last()?, name: at as u32 });
                    }
                }
                _ => {}
            }
            at = end;
        }

        let mut index = Self(members);
        index.sort(text);
        Some(index)
    }

    /// Adds a member of the outermost object, whose name is at this position of a longer text.
    pub(super) fn add(&mut self, text: &str, name: usize) {
        self.0.push(Member { object: ROOT as u32, name: name as u32 });
        self.sort(text);
    }

    /// The last member with a name replaces the earlier ones.
    fn sort(&mut self, text: &str) {
        self.0.sort_unstable_by(|a, b| {
            let by_name = || (a.name(text), Reverse(a.name)).cmp(&(b.name(text), Reverse(b.name)));
            a.object.cmp(&b.object).then_with(by_name)
        });
        self.0.dedup_by(|a, b| a.object == b.object && a.name(text) == b.name(text));
        self.0.shrink_to_fit();
    }

    /// Returns the position of the member's value. Only an object has members.
    pub(super) fn find(&self, text: &str, object: usize, name: &str) -> Option<usize> {
        let found =
            self.0.binary_search_by(|member| (member.object as usize, &*member.name(text)).cmp(&(object, name)));

        Some(self.0[found.ok()?].value(text))
    }

    /// Returns each name of the outermost object, and the position of its value.
    pub(super) fn members<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (Cow<'a, str>, usize)> {
        let outermost = self.0.iter().take_while(|member| member.object as usize == ROOT);

        outermost.map(|member| (member.name(text), member.value(text)))
    }
}

impl Member {
    fn name<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let start = self.name as usize;

        decode(&text[start..string_end(text, start)]).expect("the index has checked each name")
    }

    fn value(&self, text: &str) -> usize {
        let after_name = text[string_end(text, self.name as usize)..].trim_ascii_start();

        text.len() - after_name[1..].trim_ascii_start().len()
    }
}

/// Returns the JSON of the value at this position.
pub(super) fn value_at(text: &str, at: usize) -> &str {
    match <&RawValue>::deserialize(&mut serde_json::Deserializer::from_str(&text[at..])) {
        Ok(value) => value.get(),
        // The error may quote the content.
        Err(_) => unreachable!("the index has checked the text"),
    }
}

/// Returns the position after the closing quote.
fn string_end(text: &str, start: usize) -> usize {
    let bytes = text.as_bytes();
    let mut at = start + 1;
    while bytes[at] != b'"' {
        at += if bytes[at] == b'\\' { 2 } else { 1 };
    }

    at + 1
}

/// The allocator zeroes the copy.
fn decode(string: &str) -> Option<Cow<'_, str>> {
    if string.contains('\\') {
        return serde_json::from_str(string).ok().map(Cow::Owned);
    }

    Some(Cow::Borrowed(&string[1..string.len() - 1]))
}
