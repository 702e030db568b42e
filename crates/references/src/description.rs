//! Parses POD_OBJECTS, in which the admission policy says how the pod reads Secrets and ConfigMaps.
//!
//! ```text
//! fsGroup                                      the pod has one
//! OBJECT NEED volume VOLUME MODE [KEY PATH]    all keys of an object, or one item
//! container NAME                               the next lines are about this container
//! mount VOLUME [SUB_PATH]
//! OBJECT NEED envFrom [PREFIX]
//! env NAME                                     each variable, in order
//! OBJECT NEED key INDEX KEY                    the source of the variable with this index
//! ```
//!
//! OBJECT is `secret/NAME` or `configmap/NAME`. NEED is `required` or `optional`. The last word may contain spaces.

use std::collections::BTreeSet;

use crate::line::is_file_name;

#[derive(Debug, thiserror::Error)]
#[error(
    "Invalid POD_OBJECTS ({0}). Check the names and paths of the pod's volumes, and that this image has the version of the \
     admission policy."
)]
pub struct InvalidLine(String);

#[derive(Debug, Default)]
pub struct Description {
    pub has_fs_group: bool,
    pub volume_sources: Vec<VolumeSource>,
    pub mounts: Vec<VolumeMount>,
    pub containers: Vec<Container>,
}

#[derive(Debug)]
pub struct VolumeSource {
    pub volume: String,
    pub object: String,
    pub mode: u32,
    /// `None`: all keys.
    pub item: Option<Item>,
}

#[derive(Debug)]
pub struct Item {
    pub key: Key,
    pub path: String,
}

#[derive(Clone, Debug)]
pub struct Key {
    pub object: String,
    pub name: String,
    pub is_optional: bool,
}

#[derive(Debug)]
pub struct VolumeMount {
    pub volume: String,
    /// Empty for the whole volume.
    pub sub_path: String,
}

#[derive(Debug, Default)]
pub struct Container {
    pub name: String,
    pub env_from: Vec<EnvFrom>,
    pub variables: Vec<Variable>,
}

#[derive(Debug)]
pub struct EnvFrom {
    pub object: String,
    pub prefix: String,
}

#[derive(Debug)]
pub struct Variable {
    pub name: String,
    /// `None`: its value does not come from an object.
    pub key: Option<Key>,
}

impl Key {
    /// For messages.
    pub fn origin(&self) -> String {
        format!("{}, key {}", self.object, self.name)
    }
}

impl Container {
    /// Those that its `env` names.
    pub fn keys(&self) -> impl Iterator<Item = &Key> {
        self.variables.iter().filter_map(|variable| variable.key.as_ref())
    }

    /// The keys from which `envFrom` could define this variable. The first one that exists wins.
    pub fn env_from_keys(&self, variable: &str) -> impl Iterator<Item = Key> {
        self.env_from.iter().rev().filter_map(move |source| {
            let name = variable.strip_prefix(&source.prefix)?.to_owned();
            Some(Key { object: source.object.clone(), name, is_optional: true })
        })
    }
}

impl Description {
    pub fn parse(text: &str) -> Result<Self, InvalidLine> {
        let mut description = Self::default();
        for line in text.lines().filter(|line| !line.is_empty()) {
            description.add(line).ok_or_else(|| InvalidLine(line.to_owned()))?;
        }
        Ok(description)
    }

    pub fn objects(&self) -> BTreeSet<&str> {
        self.objects_except_in(&BTreeSet::new())
    }

    pub fn objects_except_in(&self, volumes: &BTreeSet<&str>) -> BTreeSet<&str> {
        let sources = self.volume_sources.iter().filter(|source| !volumes.contains(source.volume.as_str()));
        let mut objects: BTreeSet<&str> = sources.map(|source| source.object.as_str()).collect();
        for container in &self.containers {
            objects.extend(container.env_from.iter().map(|source| source.object.as_str()));
            objects.extend(container.keys().map(|key| key.object.as_str()));
        }
        objects
    }

    fn add(&mut self, line: &str) -> Option<()> {
        let (first, rest) = first_word(line);
        match first {
            "fsGroup" => self.has_fs_group = true,
            "container" => self.containers.push(Container { name: file_name(rest)?, ..Container::default() }),
            "env" => self.containers.last_mut()?.variables.push(Variable { name: rest.to_owned(), key: None }),
            "mount" => {
                let (volume, sub_path) = first_word(rest);
                self.mounts.push(VolumeMount { volume: volume.to_owned(), sub_path: clean_path(sub_path)? });
            }
            object => self.add_object(object, rest)?,
        }

        Some(())
    }

    fn add_object(&mut self, object: &str, rest: &str) -> Option<()> {
        file_name(object.strip_prefix("secret/").or(object.strip_prefix("configmap/"))?)?;

        let (need, rest) = first_word(rest);
        let key =
            |name: &str| Key { object: object.to_owned(), name: name.to_owned(), is_optional: need == "optional" };
        match first_word(rest) {
            ("envFrom", prefix) => {
                let env_from = EnvFrom { object: object.to_owned(), prefix: prefix.to_owned() };
                self.containers.last_mut()?.env_from.push(env_from);
            }
            ("key", rest) => {
                let (index, name) = first_word(rest);
                self.containers.last_mut()?.variables.get_mut(index.parse::<usize>().ok()?)?.key = Some(key(name));
            }
            ("volume", rest) => {
                let (volume, rest) = first_word(rest);
                let (mode, rest) = first_word(rest);
                let item = match first_word(rest) {
                    ("", _) => None,
                    (name, path) => {
                        Some(Item { key: key(name), path: clean_path(path).filter(|path| !path.is_empty())? })
                    }
                };

                let mode = mode.parse().ok().filter(|mode| *mode <= 0o777)?;
                self.volume_sources.push(VolumeSource {
                    volume: file_name(volume)?,
                    object: object.to_owned(),
                    mode,
                    item,
                });
            }
            _ => return None,
        }

        Some(())
    }
}

fn first_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn file_name(name: &str) -> Option<String> {
    is_file_name(name).then(|| name.to_owned())
}

/// Kubernetes accepts `./a` and `a//b`.
pub fn clean_path(path: &str) -> Option<String> {
    let parts: Vec<&str> = path.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    parts.iter().all(|part| is_file_name(part)).then(|| parts.join("/"))
}
