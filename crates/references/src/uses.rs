//! Which keys reach a container, by the kubelet's rules: a later definition of a variable or a file replaces an earlier
//! one, and a mount with `subPath` shows only a part of its volume.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::description::{Container, Description, EnvFrom, Key};

/// What the kubelet adds to the mode of each file if the pod has an `fsGroup`.
const FS_GROUP_MODE: u32 = 0o440;

/// The names of the keys of each object. A missing object has none.
pub type KeyNames = BTreeMap<String, BTreeSet<String>>;

pub struct Use {
    pub key: Key,
    pub place: Place,
    /// The variable's definition names another key, and this one of `envFrom` takes its place.
    pub is_override: bool,
}

#[derive(Clone)]
pub enum Place {
    /// `index`: in the container's `env`.
    Variable {
        container: String,
        index: usize,
    },
    EnvFrom {
        container: String,
        name: String,
    },
    File {
        volume: String,
        path: String,
        mode: u32,
    },
}

/// A required key is listed even if it is missing. `resolved` has the objects of `vault-resolve`.
pub fn uses(description: &Description, names: &KeyNames, resolved: &[String]) -> Vec<Use> {
    let mut uses = files(description, names);
    for container in &description.containers {
        uses.extend(variables(container, names, resolved));
    }
    uses
}

fn variables(container: &Container, names: &KeyNames, resolved: &[String]) -> Vec<Use> {
    let mut by_name = BTreeMap::new();
    for source in &container.env_from {
        for key in all_keys(&source.object, names) {
            let name = format!("{}{}", source.prefix, key.name);
            let place = Place::EnvFrom { container: container.name.clone(), name: name.clone() };
            by_name.insert(name, Use { key, place, is_override: false });
        }
    }

    for (index, variable) in container.variables.iter().enumerate() {
        match &variable.key {
            Some(key) if is_skipped(key, names) => {}
            Some(key) => {
                let place = Place::Variable { container: container.name.clone(), index };
                let is_copy = resolved.contains(&key.object) && repeats_env_from(container, &variable.name, key);
                let later = by_name.remove(&variable.name).filter(|used| {
                    is_copy && matches!(used.place, Place::EnvFrom { .. }) && used.key.object != key.object
                });

                let is_override = later.is_some();
                let key = later.map_or_else(|| key.clone(), |used| used.key);
                by_name.insert(variable.name.clone(), Use { key, place, is_override });
            }
            None => _ = by_name.remove(&variable.name),
        }
    }

    by_name.into_values().collect()
}

/// `lint --fix` adds such a definition only so that the policy sees the key. It must not hide a later source of `envFrom`.
fn repeats_env_from(container: &Container, name: &str, key: &Key) -> bool {
    let defines_it =
        |source: &EnvFrom| source.object == key.object && name.strip_prefix(&source.prefix) == Some(&key.name);

    key.is_optional && container.env_from.iter().any(defines_it)
}

fn files(description: &Description, names: &KeyNames) -> Vec<Use> {
    let mut mounted: BTreeMap<&str, BTreeSet<&Path>> = BTreeMap::new();
    for mount in &description.mounts {
        mounted.entry(&mount.volume).or_default().insert(Path::new(&mount.sub_path));
    }

    let mut by_path = BTreeMap::new();
    for source in &description.volume_sources {
        let volume = &source.volume;
        let Some(sub_paths) = mounted.get(volume.as_str()) else { continue };
        let is_mounted = |path: &str| Path::new(path).ancestors().any(|above| sub_paths.contains(above));
        let mode = if description.has_fs_group { source.mode | FS_GROUP_MODE } else { source.mode };

        let items = match &source.item {
            Some(item) if is_skipped(&item.key, names) => Vec::new(),
            Some(item) => vec![(item.path.clone(), item.key.clone())],
            None => all_keys(&source.object, names).map(|key| (key.name.clone(), key)).collect(),
        };
        for (path, key) in items.into_iter().filter(|(path, _)| is_mounted(path)) {
            let place = Place::File { volume: volume.clone(), path: path.clone(), mode };
            by_path.insert((volume, path), Use { key, place, is_override: false });
        }
    }

    by_path.into_values().collect()
}

fn all_keys(object: &str, names: &KeyNames) -> impl Iterator<Item = Key> {
    let names = names.get(object).into_iter().flatten();
    names.map(|name| Key { object: object.to_owned(), name: name.clone(), is_optional: true })
}

fn is_skipped(key: &Key, names: &KeyNames) -> bool {
    key.is_optional && !names.get(&key.object).is_some_and(|names| names.contains(&key.name))
}
