//! Finds a reference whose encoding is right inside a text, and wrong where a chart uses it as a whole value too.

use std::collections::HashSet;

use references::encoding::Encoding;
use references::text::Position;

use crate::finding::{Findings, LISTED_MAX, Location};
use crate::message::{self, Message};
use crate::object::Object;
use crate::search::Found;

#[derive(Default)]
pub(super) struct Encodings {
    /// The `PATH#KEY` of the references that are escaped inside a text.
    in_texts: HashSet<String>,
    /// Each becomes a finding if `in_texts` has its reference.
    whole_values: Vec<(String, Location, Message)>,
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

    pub(super) fn check(self, findings: &mut Findings) {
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
