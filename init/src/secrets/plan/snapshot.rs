//! The objects in SECRET_RESOLVE, as they are at the pod's start.
//!
//! The init container saves the texts with references in SECRET_ENV_PATH, which no container of the application mounts.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::path::Path;

use references::env_file::{check_object_value, check_plain_value, override_refusal, variable_key};
use references::place::Holder;
use references::text::{self, Piece};
use references::uses::{Place, Use};
use serde::{Deserialize, Serialize};

use super::objects::{Duplicates, PodObjects};
use super::{OPT_OUT, check};
use crate::exit::{Cause, ExitError};
use crate::secrets::tree::{FILES_MAX, File, TOTAL_BYTES_MAX, Tree};
use crate::secrets::write_files::read_current_file;
use crate::vault::Secret;

pub(crate) const SNAPSHOT_FILE: &str = "objects.json";

/// Only this user can read the file. A copy gets at least this mode, because `keep` reads it back.
pub(crate) const PRIVATE_MODE: u32 = 0o400;

#[derive(Serialize, Deserialize)]
pub(crate) struct Snapshot {
    /// The volumes that the policy has replaced with copies.
    pub(crate) volumes: Vec<String>,
    /// The containers that take a variable from a named object.
    pub(crate) containers: Vec<String>,
    pub(crate) texts: Vec<Text>,
}

/// A file with a reference or an escape, or a variable.
#[derive(Serialize, Deserialize)]
pub(crate) struct Text {
    /// The object and the key.
    pub(crate) origin: String,
    pub(crate) destination: Destination,
    pub(crate) content: Secret,
}

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Destination {
    /// `volume`: an index into [`Snapshot::volumes`].
    File { volume: usize, path: String, mode: u32 },
    /// `key`: that of the `fileKeyRef` which the policy has added after the variable.
    Variable { container: String, key: String },
}

/// What the init container writes once.
pub(crate) struct StartFiles {
    pub(crate) snapshot: File,
    /// For each of [`Snapshot::volumes`], the values without a reference.
    pub(crate) copies: Vec<Tree>,
    /// The place of the first ciphertext of the transit engine.
    pub(crate) ciphertext: Option<String>,
}

impl Text {
    pub(super) fn object(&self) -> &str {
        object_of(&self.origin)
    }
}

/// The name of an object has no comma.
pub(super) fn object_of(origin: &str) -> &str {
    origin.split(',').next().unwrap_or_default()
}

impl Destination {
    /// `origin` ends with the key.
    pub(super) fn holder<'a>(&'a self, origin: &'a str) -> Holder<'a> {
        match self {
            Self::File { path, .. } => Holder::File { path, key: origin.rsplit(' ').next().unwrap_or_default() },
            Self::Variable { .. } => Holder::Variable,
        }
    }
}

impl Snapshot {
    pub(super) fn take(pod: &PodObjects) -> Result<(Self, StartFiles), ExitError> {
        check::env_from(pod)?;
        let mut snapshot = Self::without_texts(pod);
        let mut copies = vec![Tree::new(); snapshot.volumes.len()];

        let uses: Vec<&Use> =
            pod.uses.iter().filter(|used| used.is_override || pod.is_named(&used.key.object)).collect();
        if uses.iter().filter(|used| matches!(used.place, Place::File { .. })).count() > FILES_MAX {
            return Err(too_large(&format!("{FILES_MAX} files")));
        }

        let mut bytes = 0;
        let mut ciphertext = None;
        for used in uses {
            let origin = used.key.origin();
            let missing = || failed(format!("There is no {origin}. Add the key, or make its use optional."));
            let value = pod.value(&used.key)?.ok_or_else(missing)?;
            if let Some(line) = text::line_without_key(&text::searchable(&value)).filter(|_| !pod.ignores_references) {
                return Err(failed(format!(
                    "Invalid reference in {origin}, line {line}: it has no key. Write ${{vault:PATH#KEY}}. {OPT_OUT}"
                )));
            }
            ciphertext =
                ciphertext.or(str::from_utf8(&value).is_ok_and(text::is_kept_ciphertext).then(|| origin.clone()));

            let Some(destination) = snapshot.destination(used) else { continue };
            bytes += value.len();

            if bytes > TOTAL_BYTES_MAX {
                return Err(too_large(&format!("{} MiB", TOTAL_BYTES_MAX >> 20)));
            }

            match (as_template(&origin, &value)?, destination) {
                (Some(_), _) if !pod.is_named(&used.key.object) => {
                    return Err(failed(override_refusal(&origin, "must arrive as text").to_string()));
                }
                (Some(_), Destination::Variable { .. }) if pod.duplicates == Duplicates::First => {
                    return Err(lost_definition(&origin, "has a reference, which would arrive as text"));
                }
                (Some(content), destination @ Destination::Variable { .. }) => {
                    check_object_value(&content.0).map_err(|why| failed(format!("Cannot resolve {origin}: {why}")))?;
                    snapshot.texts.push(Text { origin, destination, content });
                }
                (Some(content), destination) => snapshot.texts.push(Text { origin, destination, content }),
                (None, Destination::File { volume, path, mode }) => {
                    copies[volume].insert(path, File { mode, content: value });
                }
                (None, Destination::Variable { container, key }) => {
                    let content = plain_variable(pod, used, &key, &value)?;
                    let destination = Destination::Variable { container, key };
                    snapshot.texts.extend(content.map(|content| Text { origin, destination, content }));
                }
            }
        }

        let content = serde_json::to_vec(&snapshot).expect("strings and numbers can be encoded").into();
        Ok((snapshot, StartFiles { snapshot: File { mode: PRIVATE_MODE, content }, copies, ciphertext }))
    }

    pub(super) fn load(env_path: &Path) -> Result<Self, ExitError> {
        let content = read_current_file(env_path, SNAPSHOT_FILE);
        // The parser's error may quote the content.
        let snapshot = content.ok().and_then(|content| serde_json::from_slice(&content).ok()).filter(Self::is_valid);
        snapshot.ok_or_else(|| {
            let what = "The init container has not resolved the objects. It needs the same SECRET_RESOLVE, mounts and user as `keep`.";
            ExitError::new(Cause::Configuration, what)
        })
    }

    fn without_texts(pod: &PodObjects) -> Self {
        let sources = pod.description.volume_sources.iter().filter(|source| pod.is_named(&source.object));
        let volumes: BTreeSet<String> = sources.map(|source| source.volume.clone()).collect();
        let containers = pod.description.containers.iter();
        let containers = containers.filter(|container| container.keys().any(|key| pod.is_named(&key.object)));
        Self {
            volumes: volumes.into_iter().collect(),
            containers: containers.map(|container| container.name.clone()).collect(),
            texts: Vec::new(),
        }
    }

    /// `None` for `envFrom`, which cannot be resolved.
    fn destination(&self, used: &Use) -> Option<Destination> {
        match &used.place {
            Place::File { volume, path, mode } => {
                let volume = self.volumes.iter().position(|other| other == volume)?;
                Some(Destination::File { volume, path: path.clone(), mode: mode | PRIVATE_MODE })
            }
            Place::Variable { container, index } => {
                Some(Destination::Variable { container: container.clone(), key: variable_key(*index) })
            }
            Place::EnvFrom { .. } => None,
        }
    }

    fn is_valid(&self) -> bool {
        self.texts.iter().all(|text| match text.destination {
            Destination::File { volume, .. } => volume < self.volumes.len(),
            Destination::Variable { .. } => true,
        })
    }
}

/// A plain value is saved too. The kubelet reads the object again when it restarts a container, and an edit may have made
/// a reference of the value by then.
///
/// `None`: the kubelet skips our `fileKeyRef`, so the pod's own definition stays.
fn plain_variable(pod: &PodObjects, used: &Use, key: &str, value: &[u8]) -> Result<Option<Secret>, ExitError> {
    let origin = used.key.origin();

    match (check_plain_value(key, value), pod.duplicates) {
        (Err(why), _) if used.is_override => Err(failed(override_refusal(&origin, why).to_string())),
        (_, Duplicates::First) if used.is_override => {
            Err(lost_definition(&origin, "would not override the earlier one"))
        }
        (Err(why), Duplicates::Last) => Err(lost_definition(&origin, why)),
        (Err(_), _) | (_, Duplicates::First) => Ok(None),
        (Ok(()), _) => Ok(Some(Secret(String::from_utf8_lossy(value).into_owned().into()))),
    }
}

/// `None`: the value stays as it is.
fn as_template(origin: &str, value: &[u8]) -> Result<Option<Secret>, ExitError> {
    match text::searchable(value) {
        Cow::Borrowed(text) if matches!(text::scan(text)[..], [Piece::Text(_)]) => Ok(None),
        Cow::Borrowed(text) => Ok(Some(Secret(text.to_owned().into()))),
        Cow::Owned(ascii) => text::first_line(&ascii).map_or(Ok(None), |line| {
            Err(failed(format!("Cannot resolve {origin}, line {line}: the value is not UTF-8 text. Save it as UTF-8.")))
        }),
    }
}

fn lost_definition(origin: &str, why: &str) -> ExitError {
    failed(format!(
        "A webhook has removed one of the two definitions of the variable from {origin}, as Kyverno's patchStrategicMerge \
         does, and its value {why}. Use patchesJson6902 in that webhook's policy, or use vault-secret-env instead of \
         vault-resolve."
    ))
}

fn too_large(limit: &str) -> ExitError {
    failed(format!(
        "The pod reads more than {limit} from the objects in vault-resolve. Move the references to a smaller one."
    ))
}

fn failed(what: String) -> ExitError {
    ExitError::new(Cause::Reference, what)
}
