//! Which keys reach a container, by the kubelet's rules: a later definition of a variable or a file replaces an earlier
//! one, and a mount with `subPath` shows only a part of its volume.

use std::collections::BTreeMap;

use super::description::{Container, Description, Key};
use super::directory::Objects;
use crate::exit::Failure;

/// What the kubelet adds to the mode of each file if the pod has an `fsGroup`.
const FS_GROUP_MODE: u32 = 0o440;

/// The pod's objects, and how it reads them.
pub(super) struct Pod {
    pub(super) description: Description,
    pub(super) objects: Objects,
    /// SECRET_RESOLVE.
    pub(super) named: Vec<String>,
}

pub(super) struct Use<'a> {
    pub(super) key: Key,
    pub(super) place: Place<'a>,
}

pub(super) enum Place<'a> {
    /// `index`: in the container's `env`.
    Variable {
        container: &'a str,
        index: usize,
    },
    EnvFrom {
        container: &'a str,
        name: String,
    },
    File {
        volume: &'a str,
        path: String,
        mode: u32,
    },
}

impl Pod {
    pub(super) fn names(&self, object: &str) -> bool {
        self.named.iter().any(|named| named == object)
    }

    /// A required key is listed even if it is missing.
    pub(super) fn uses(&self) -> Result<Vec<Use<'_>>, Failure> {
        let mut uses = files(&self.description, &self.objects)?;
        for container in &self.description.containers {
            uses.extend(variables(container, &self.objects)?);
        }
        Ok(uses)
    }
}

fn variables<'a>(container: &'a Container, objects: &Objects) -> Result<Vec<Use<'a>>, Failure> {
    let mut by_name = BTreeMap::new();
    for source in &container.env_from {
        for key in objects.keys(&source.object)? {
            let name = format!("{}{}", source.prefix, key.name);
            by_name.insert(name.clone(), Use { key, place: Place::EnvFrom { container: &container.name, name } });
        }
    }
    for (index, variable) in container.variables.iter().enumerate() {
        match &variable.key {
            Some(key) if is_skipped(key, objects) => {}
            Some(key) => {
                let place = Place::Variable { container: &container.name, index };
                by_name.insert(variable.name.clone(), Use { key: key.clone(), place });
            }
            None => _ = by_name.remove(&variable.name),
        }
    }
    Ok(by_name.into_values().collect())
}

fn files<'a>(description: &'a Description, objects: &Objects) -> Result<Vec<Use<'a>>, Failure> {
    let mut by_path = BTreeMap::new();
    for source in &description.volume_sources {
        let volume = source.volume.as_str();
        let mode = if description.has_fs_group { source.mode | FS_GROUP_MODE } else { source.mode };
        let items = match &source.item {
            Some(item) if is_skipped(&item.key, objects) => Vec::new(),
            Some(item) => vec![(item.path.clone(), item.key.clone())],
            None => objects.keys(&source.object)?.into_iter().map(|key| (key.name.clone(), key)).collect(),
        };
        for (path, key) in items.into_iter().filter(|(path, _)| is_mounted(description, volume, path)) {
            by_path.insert((volume, path.clone()), Use { key, place: Place::File { volume, path, mode } });
        }
    }
    Ok(by_path.into_values().collect())
}

fn is_skipped(key: &Key, objects: &Objects) -> bool {
    key.is_optional && !objects.has(key)
}

fn is_mounted(description: &Description, volume: &str, path: &str) -> bool {
    let mut mounts = description.mounts.iter().filter(|mount| mount.volume == volume);
    mounts.any(|mount| std::path::Path::new(path).starts_with(&mount.sub_path))
}
