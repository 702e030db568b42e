//! The references in a chart's values. Only they show what the chart has hashed or left out.

use std::collections::BTreeMap;

use zeroize::Zeroizing;

use crate::error::InputError;
use crate::finding::Location;
use crate::message::{self, Message};
use crate::search::{Found, search};
use crate::yaml::{self, Budget, Document, Input, Step, dialect};

/// A value with a reference.
pub(crate) struct Setting {
    pub(crate) location: Location,
    pub(crate) text: Zeroizing<String>,
    pub(crate) found: Found,
}

/// By their paths, such as `auth.password`.
pub(crate) type Settings = BTreeMap<String, Setting>;

#[derive(Default)]
pub(crate) struct Values {
    pub(crate) settings: Settings,
    /// Helm has read these files, so only one with a reference stops its release.
    pub(crate) skipped: Vec<(Location, Message)>,
    used: Budget,
}

impl Values {
    /// Fails only if the file is missing or too large.
    pub(crate) fn add(&mut self, input: Result<Input, InputError>) -> Result<(), InputError> {
        // A file that is not text may have a reference too.
        let has_reference = input.as_ref().map_or(true, |input| input.text.contains("vault:"));
        let added = input.and_then(|input| {
            let input = dialect::repaired(&input);
            for document in yaml::parse(&input, &mut self.used)? {
                merge(&mut self.settings, &input, &document);
            }
            Ok(())
        });

        self.skipped.push(match &added {
            Err(InputError::At { file, line, problem }) => {
                (Location::in_file(file, *line), message::unread_values(problem, has_reference))
            }
            Err(error @ InputError::NotText(file)) => {
                (Location::in_file(file, 1), message::unread_values(error, has_reference))
            }
            _ => return added,
        });

        Ok(())
    }
}

/// As in Helm, a later file overrides an earlier one, and only mappings are merged.
fn merge(settings: &mut Settings, input: &Input, document: &Document) {
    document.root.walk(&mut |path, node| {
        let is_in_list = path.iter().any(|step| matches!(step, Step::Index(_)));
        if !settings.is_empty() && !is_in_list && !matches!(node.value, yaml::Value::Map(..)) {
            remove(settings, &yaml::show(path));
        }

        let text = node.text().unwrap_or_default();
        let found = search(text);
        if !found.references.is_empty() {
            let location = Location::in_file(&input.name, input.line_in(node, found.first_line()));
            settings.insert(yaml::show(path), Setting { location, text: text.to_owned().into(), found });
        }

        true
    });
}

/// Removes the value at `path`, and all below it.
fn remove(settings: &mut Settings, path: &str) {
    settings.remove(path);
    for start in [format!("{path}."), format!("{path}[")] {
        let keys = settings.range(start.clone()..).map(|(key, _)| key);
        let below: Vec<String> = keys.take_while(|key| key.starts_with(&start)).cloned().collect();
        for key in below {
            settings.remove(&key);
        }
    }
}
