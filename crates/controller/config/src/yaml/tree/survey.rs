//! The first pass over a document: it finds the type of each node, with aliases expanded, and stops at a limit. It
//! keeps one byte for each node, so a file is refused before its tree is built.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess, Visitor};

use super::limits::{Budget, Exceeded, MAX_DEPTH};

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Null,
    Text,
    /// Followed by its items and by `End`.
    List,
    /// Followed by its keys and values, and by `End`.
    Map,
    End,
}

pub(super) struct Survey {
    /// In the order of the file.
    pub(super) kinds: Vec<Kind>,
    /// With the earlier files.
    pub(super) used: Budget,
    pub(super) exceeded: Option<Exceeded>,
    limit: Budget,
    depth: usize,
    /// The parser does not tell the length of a number, so each counts as the longest that the file can have.
    number_bytes: usize,
    stop_at: Option<usize>,
}

impl Survey {
    pub(super) fn new(yaml: &str, used: Budget, limit: Budget) -> Self {
        let number_bytes = yaml.split(|c: char| !c.is_ascii_hexdigit()).map(str::len).max().unwrap_or(0);
        Self { kinds: Vec::new(), used, exceeded: None, limit, depth: 0, number_bytes, stop_at: None }
    }

    /// A survey that fails at this index of `kinds`.
    pub(super) fn until(index: usize) -> Self {
        let unlimited = Budget { nodes: usize::MAX, bytes: usize::MAX };
        Self { stop_at: Some(index), ..Self::new("", Budget::default(), unlimited) }
    }

    fn add<E: Error>(&mut self, kind: Kind, bytes: usize) -> Result<(), E> {
        self.used.nodes += 1;
        self.used.bytes += bytes;
        self.exceeded = if self.depth > MAX_DEPTH {
            Some(Exceeded::Depth)
        } else if self.used.nodes > self.limit.nodes {
            Some(Exceeded::Nodes(self.limit.nodes))
        } else {
            (self.used.bytes > self.limit.bytes).then_some(Exceeded::Bytes(self.limit.bytes))
        };

        if self.exceeded.is_some() || self.stop_at == Some(self.kinds.len()) {
            return Err(E::custom("stopped"));
        }

        self.kinds.push(kind);
        Ok(())
    }

    /// Adds a list or a mapping. `next` reads one item or entry, if there is one.
    fn add_all<E: Error>(&mut self, kind: Kind, mut next: impl FnMut(&mut Self) -> Result<bool, E>) -> Result<(), E> {
        self.depth += 1;
        self.add(kind, 0)?;
        while next(self)? {}
        self.depth -= 1;
        self.kinds.push(Kind::End);
        Ok(())
    }

    fn add_number<E: Error>(&mut self) -> Result<(), E> {
        self.add(Kind::Text, self.number_bytes)
    }
}

impl<'de> DeserializeSeed<'de> for &mut Survey {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Survey {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("YAML")
    }
    fn visit_unit<E: Error>(self) -> Result<(), E> {
        self.add(Kind::Null, 0)
    }
    fn visit_none<E: Error>(self) -> Result<(), E> {
        self.add(Kind::Null, 0)
    }
    fn visit_bool<E: Error>(self, _: bool) -> Result<(), E> {
        self.add(Kind::Text, "false".len())
    }
    fn visit_i64<E: Error>(self, _: i64) -> Result<(), E> {
        self.add_number()
    }
    fn visit_u64<E: Error>(self, _: u64) -> Result<(), E> {
        self.add_number()
    }
    fn visit_i128<E: Error>(self, _: i128) -> Result<(), E> {
        self.add_number()
    }
    fn visit_u128<E: Error>(self, _: u128) -> Result<(), E> {
        self.add_number()
    }
    fn visit_f64<E: Error>(self, _: f64) -> Result<(), E> {
        self.add_number()
    }
    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.add(Kind::Text, text.len())
    }
    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<(), A::Error> {
        self.add_all(Kind::List, |survey| Ok(seq.next_element_seed(survey)?.is_some()))
    }
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        self.add_all(Kind::Map, |survey| match map.next_key_seed(&mut *survey)? {
            Some(()) => map.next_value_seed(survey).map(|()| true),
            None => Ok(false),
        })
    }
    /// Local tags (`!thing`) are ignored, as in the Go version.
    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<(), A::Error> {
        let (tag, content): (String, _) = data.variant()?;
        self.used.bytes += tag.len();
        content.newtype_variant_seed(self)
    }
}
