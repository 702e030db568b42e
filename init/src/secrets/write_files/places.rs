//! Finds the variables and files that have values of each source.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::Path;

use references::line::Target;
use references::summary::Place;

use super::convert::comparable;
use super::render::{Trees, current_templates};
use crate::secrets::history::Digests;
use crate::secrets::plan::snapshot::Destination;
use crate::secrets::plan::template::Resolved;
use crate::secrets::plan::{Entry, Plan};

/// Returns the digests of each source that has a place.
///
/// A library's SHA-256 may leave a block of the value on the stack. If another build hashes differently, the pod is `unknown`.
pub(super) fn digests(plan: &Plan, trees: &Trees, only: Option<usize>) -> BTreeMap<usize, Digests> {
    let is_wanted = |entry: &&Entry| only.is_none_or(|source| source == entry.source);
    let mut hashes: BTreeMap<(usize, Place), DefaultHasher> = BTreeMap::new();
    let mut add = |entry: &Entry, place: Place, content: &[u8]| {
        let value = comparable(entry, content);
        let hash = hashes.entry((entry.source, place)).or_default();
        hash.write(&value);
        // This also pushes the last bytes of the value out of the hasher.
        hash.write_usize(value.len());
    };

    for entry in plan.entries.iter().filter(is_wanted) {
        for (key, value) in trees.parts(entry).unwrap_or_default() {
            match &entry.target {
                Target::File(name) | Target::Directory(name) => {
                    add(entry, file(&plan.files_path, &format!("{name}{key}")), value);
                }
                Target::Variable { container, name } => add(entry, variable(container, name), value),
                Target::Part { .. } => {}
            }
        }
    }

    if let Some(resolved) = &plan.resolved {
        for template in current_templates(resolved, &trees.edits(resolved).unwrap_or_default()) {
            for entry in template.parts().filter_map(|part| plan.entries.get(part)).filter(is_wanted) {
                // Without an optional value, a longer text still exists.
                let value = trees.parts(entry).unwrap_or_default().pop().map(|(_, value)| value);
                if let Some(value) = value.or((!template.is_one_reference()).then_some(&[])) {
                    add(entry, of_text(resolved, &template.destination), value);
                }
            }
        }
    }

    let mut digests: BTreeMap<usize, Digests> = BTreeMap::new();
    for ((source, place), hash) in hashes {
        digests.entry(source).or_default().insert(place, hash.finish());
    }

    digests
}

fn of_text(resolved: &Resolved, destination: &Destination) -> Place {
    match destination {
        Destination::File { volume, path, .. } => file(&resolved.volumes[*volume], path),
        Destination::Variable { container, key } => variable(container, key),
    }
}

fn file(directory: &Path, path: &str) -> Place {
    Place::File { directory: directory.to_string_lossy().into_owned(), path: path.to_owned() }
}

fn variable(container: &str, name: &str) -> Place {
    Place::Variable { container: container.to_owned(), name: name.to_owned() }
}
