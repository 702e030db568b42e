//! Finds the variables and files that have values of a source.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher as _};
use std::path::Path;

use references::line::Target;
use references::summary::Place;

use super::render::{Trees, current_templates};
use crate::secrets::history::Digests;
use crate::secrets::plan::Plan;
use crate::secrets::plan::snapshot::Destination;

/// ring's SHA-256 would leave a block of the value on the stack. If another build hashes differently, the pod is `unknown`.
pub(super) fn digests(plan: &Plan, trees: &Trees, source: usize) -> Digests {
    let mut hashes: BTreeMap<Place, DefaultHasher> = BTreeMap::new();
    let mut add = |place: Place, value: &[u8]| {
        let hash = hashes.entry(place).or_default();
        hash.write(value);
        // This also pushes the last bytes of the value out of the hasher.
        hash.write_usize(value.len());
    };
    for entry in plan.entries.iter().filter(|entry| entry.source == source) {
        for (key, value) in trees.parts(entry).unwrap_or_default() {
            match &entry.target {
                Target::File(name) | Target::Directory(name) => {
                    add(file(&plan.files_path, &format!("{name}{key}")), value);
                }
                Target::Variable { container, name } => add(variable(container, name), value),
                Target::Part { .. } => {}
            }
        }
    }
    if let Some(resolved) = &plan.resolved {
        for template in current_templates(resolved, &trees.edits(resolved).unwrap_or_default()) {
            let place = match &template.destination {
                Destination::File { volume, path, .. } => file(&resolved.volumes[*volume], path),
                Destination::Variable { container, key } => variable(container, key),
            };
            let entries = template.parts().filter_map(|part| plan.entries.get(part));
            for (_, value) in
                entries.filter(|entry| entry.source == source).filter_map(|entry| trees.parts(entry)).flatten()
            {
                add(place.clone(), value);
            }
        }
    }
    hashes.into_iter().map(|(place, hash)| (place, hash.finish())).collect()
}

fn file(directory: &Path, path: &str) -> Place {
    Place::File { directory: directory.to_string_lossy().into_owned(), path: path.to_owned() }
}

fn variable(container: &str, name: &str) -> Place {
    Place::Variable { container: container.to_owned(), name: name.to_owned() }
}
