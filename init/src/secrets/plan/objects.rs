//! Reads the pod's Secrets and ConfigMaps. The admission policy mounts each at `POD_OBJECTS_PATH/KIND/NAME`.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use references::description::{Description, Key};
use references::line::is_file_name;
use references::uses::{KeyNames, Use, uses};
use zeroize::Zeroizing;

use crate::exit::{Cause, ExitError};
use crate::files::directory::read_projected_file;
use crate::variables::{Get, invalid};

const POD_OBJECTS_PATH: &str = "/vault/objects";

/// Kubernetes allows an object 1 MiB.
const VALUE_BYTES_MAX: usize = 1 << 20;

pub(super) struct PodObjects {
    pub(super) description: Description,
    /// The keys that reach a container.
    pub(super) uses: Vec<Use>,
    /// SECRET_RESOLVE.
    pub(super) named: Vec<String>,
    pub(super) duplicates: Duplicates,
    /// The user has said that a reference may stay text.
    pub(super) ignores_references: bool,
    path: PathBuf,
}

/// Which definitions of a variable the pod still has. The policy defines a variable more than once, and a webhook that
/// merges lists by name keeps one definition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Duplicates {
    Both,
    First,
    Last,
}

impl Duplicates {
    /// Returns `None` if the policy has defined no variable.
    pub(super) fn read(get: Get<'_>) -> Option<Self> {
        // The policy defines it as `first`, and again as `$(DUPLICATE_VARIABLES),last`.
        Some(match get("DUPLICATE_VARIABLES")?.as_str() {
            "first,last" => Self::Both,
            "first" => Self::First,
            _ => Self::Last,
        })
    }
}

impl PodObjects {
    pub(super) fn read(get: Get<'_>) -> Result<Self, ExitError> {
        let description = description(get)?;
        let path = objects_path(get);
        let mut names = KeyNames::new();
        for object in description.objects() {
            names.insert(object.to_owned(), key_names(&path.join(object)).map_err(|e| unreadable(object, &e))?);
        }

        let named = Vec::from_iter(get("SECRET_RESOLVE").iter().flat_map(|list| list.split(',')).map(str::to_owned));
        let duplicates = Duplicates::read(get).unwrap_or(Duplicates::Both);
        let ignores_references = get("UNRESOLVED_REFERENCES").as_deref() == Some("ignore");

        let uses = uses(&description, &names, &named);
        Ok(Self { uses, description, named, duplicates, ignores_references, path })
    }

    pub(super) fn is_named(&self, object: &str) -> bool {
        self.named.iter().any(|named| named == object)
    }

    /// `None`: the object or the key does not exist.
    pub(super) fn value(&self, key: &Key) -> Result<Option<Zeroizing<Vec<u8>>>, ExitError> {
        let path = self.path.join(&key.object).join(&key.name);
        if !is_file_name(&key.name) || !path.exists() {
            return Ok(None);
        }
        read_projected_file(&path, VALUE_BYTES_MAX).map(Some).map_err(|e| unreadable(&key.origin(), &e))
    }
}

pub(super) fn description(get: Get<'_>) -> Result<Description, ExitError> {
    Description::parse(&get("POD_OBJECTS").unwrap_or_default()).map_err(|error| invalid(error.to_string()))
}

/// Where the kubelet writes an object.
pub(super) fn path(get: Get<'_>, object: &str) -> PathBuf {
    objects_path(get).join(object)
}

/// Where this container writes the copy that replaces a volume.
pub(super) fn copy_path(get: Get<'_>, volume: &str) -> PathBuf {
    objects_path(get).join("copy").join(volume)
}

fn objects_path(get: Get<'_>) -> PathBuf {
    get("POD_OBJECTS_PATH").as_deref().unwrap_or(POD_OBJECTS_PATH).into()
}

fn key_names(object: &Path) -> io::Result<BTreeSet<String>> {
    let entries = match std::fs::read_dir(object) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(BTreeSet::new()),
        entries => entries?.collect::<io::Result<Vec<_>>>()?,
    };
    let names = entries.iter().filter_map(|entry| entry.file_name().into_string().ok());
    Ok(names.filter(|name| is_file_name(name)).collect())
}

fn unreadable(what: &str, error: &io::Error) -> ExitError {
    ExitError::new(Cause::Reference, format!("Cannot read {what} in POD_OBJECTS_PATH: {error}."))
}
