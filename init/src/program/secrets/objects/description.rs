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

use crate::exit::Failure;
use crate::secrets::line::is_file_name;
use crate::variables::invalid;

#[derive(Debug, Default)]
pub(super) struct Description {
    pub(super) has_fs_group: bool,
    pub(super) volume_sources: Vec<VolumeSource>,
    pub(super) mounts: Vec<Mount>,
    pub(super) containers: Vec<Container>,
}

#[derive(Debug)]
pub(super) struct VolumeSource {
    pub(super) volume: String,
    pub(super) object: String,
    pub(super) mode: u32,
    /// `None`: all keys.
    pub(super) item: Option<Item>,
}

#[derive(Debug)]
pub(super) struct Item {
    pub(super) key: Key,
    pub(super) path: String,
}

#[derive(Clone, Debug)]
pub(super) struct Key {
    pub(super) object: String,
    pub(super) name: String,
    pub(super) is_optional: bool,
}

#[derive(Debug)]
pub(super) struct Mount {
    pub(super) volume: String,
    /// Empty for the whole volume.
    pub(super) sub_path: String,
}

#[derive(Debug, Default)]
pub(super) struct Container {
    pub(super) name: String,
    pub(super) env_from: Vec<EnvFrom>,
    pub(super) variables: Vec<Variable>,
}

#[derive(Debug)]
pub(super) struct EnvFrom {
    pub(super) object: String,
    pub(super) prefix: String,
}

#[derive(Debug)]
pub(super) struct Variable {
    pub(super) name: String,
    /// `None`: its value does not come from an object.
    pub(super) key: Option<Key>,
}

impl Key {
    /// For messages.
    pub(super) fn origin(&self) -> String {
        format!("{}, key {}", self.object, self.name)
    }
}

impl Description {
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        let mut description = Self::default();
        for line in text.lines().filter(|line| !line.is_empty()) {
            description.add(line).ok_or_else(|| {
                invalid(format!(
                    "Invalid POD_OBJECTS ({line}). Check the names and paths of the pod's volumes, and that this image \
                     has the version of the admission policy."
                ))
            })?;
        }
        Ok(description)
    }

    fn add(&mut self, line: &str) -> Option<()> {
        let (first, rest) = first_word(line);
        match first {
            "fsGroup" => self.has_fs_group = true,
            "container" => self.containers.push(Container { name: file_name(rest)?, ..Container::default() }),
            "env" => self.containers.last_mut()?.variables.push(Variable { name: rest.to_owned(), key: None }),
            "mount" => {
                let (volume, sub_path) = first_word(rest);
                self.mounts.push(Mount { volume: volume.to_owned(), sub_path: clean_path(sub_path)? });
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
fn clean_path(path: &str) -> Option<String> {
    let parts: Vec<&str> = path.split('/').filter(|part| !matches!(*part, "" | ".")).collect();
    parts.iter().all(|part| is_file_name(part)).then(|| parts.join("/"))
}
