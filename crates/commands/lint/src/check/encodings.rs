//! Finds a reference whose encoding is right in one place, and wrong in another where a chart uses it too.

use std::collections::{HashMap, HashSet};

use references::encoding::Encoding;
use references::place::Place;
use references::text::Position;

use crate::finding::{Findings, LISTED_MAX, Location};
use crate::message::{self, Message};
use crate::object::Object;
use crate::search::{Found, Reference};

#[derive(Default)]
pub(super) struct Encodings {
    /// The `PATH#KEY` of the references that are escaped inside a text.
    in_texts: HashSet<String>,
    /// Each becomes a finding if `in_texts` has its reference.
    whole_values: Vec<(String, Location, Message)>,
    /// For each reference with `encode=none`: the escapes that its places would have. `None` stands for unknown ones.
    escapes: HashMap<String, HashSet<Option<&'static str>>>,
    /// The places whose escapes are known. Each becomes a finding if its reference is also in another kind of place.
    in_known_places: Vec<(String, Location)>,
}

impl Encodings {
    /// `variable` is `[CONTAINER/]NAME`. It is `None` for a file. `location` takes a line of the value.
    pub(super) fn add(
        &mut self,
        reader: &Object<'_>,
        found: &Found,
        variable: Option<&str>,
        location: impl Fn(usize) -> Location,
    ) {
        for reference in &found.references {
            // The other encodings leave a whole value as it is, or change it wherever it stands.
            if !reference.encoding.is_some_and(escapes_whole_values) {
                continue;
            }

            let is_whole = reference.position == Position::WholeValue;
            let is_outside_of_url = reference.stands_alone && reference.encoding == Some(Encoding::Url);
            if !is_whole && !is_outside_of_url {
                self.in_texts.insert(reference.id.clone());
            } else if self.whole_values.len() < LISTED_MAX {
                let line = variable
                    .filter(|_| is_whole)
                    .map(|variable| format!("{variable}={}", reference.without_encoding()));
                let message = message::mixed_encoding(line.map(|line| (reader.full_name(), line)));
                self.whole_values.push((reference.id.clone(), location(reference.line), message));
            }
        }
    }

    /// The reference has `encode=none`. `place` is what it would be without that.
    pub(super) fn add_unescaped(&mut self, reference: &Reference, place: &Place, location: Location) {
        if place.keeps_all() {
            return;
        }

        let escapes = if place.is_in_url() { Some(Encoding::Url) } else { place.told_encoding() };
        self.escapes.entry(reference.id.clone()).or_default().insert(escapes.map(Encoding::name));
        if place.risk().is_none() && self.in_known_places.len() < LISTED_MAX {
            self.in_known_places.push((reference.id.clone(), location));
        }
    }

    pub(super) fn check(self, findings: &mut Findings) {
        for (id, location) in self.in_known_places {
            if self.escapes[&id].len() > 1 {
                findings.add(location, message::lost_escapes());
            }
        }

        for (id, location, message) in self.whole_values {
            if self.in_texts.contains(&id) {
                findings.add(location, message);
            }
        }
    }
}

fn escapes_whole_values(encoding: Encoding) -> bool {
    use Encoding::{Json, Mysql, Properties, Shell, Url, Xml};

    matches!(encoding, Url | Json | Xml | Properties | Shell | Mysql(_))
}
