//! Reads the objects that the kubelet has mounted.

use std::io;
use std::path::PathBuf;

use zeroize::Zeroizing;

use super::description::Key;
use crate::exit::{Cause, Failure};
use crate::files::directory::read_file;
use crate::secrets::line::is_file_name;

/// Kubernetes allows an object 1 MiB.
const VALUE_BYTES_MAX: usize = 1 << 20;

/// POD_OBJECTS_PATH.
pub(super) struct Objects(pub(super) PathBuf);

impl Objects {
    /// A missing object has none.
    pub(super) fn keys(&self, object: &str) -> Result<Vec<Key>, Failure> {
        let entries = match std::fs::read_dir(self.0.join(object)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.and_then(Iterator::collect::<io::Result<Vec<_>>>).map_err(|e| unreadable(object, &e))?,
        };
        let names = entries.iter().filter_map(|entry| entry.file_name().into_string().ok());
        let key = |name| Key { object: object.to_owned(), name, is_optional: true };
        Ok(names.filter(|name| is_file_name(name)).map(key).collect())
    }

    pub(super) fn has(&self, key: &Key) -> bool {
        is_file_name(&key.name) && self.path(key).exists()
    }

    /// `None`: the object or the key does not exist.
    pub(super) fn value(&self, key: &Key) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
        let value = self.has(key).then(|| read_file(&self.path(key), VALUE_BYTES_MAX));
        value.transpose().map_err(|e| unreadable(&key.origin(), &e))
    }

    fn path(&self, key: &Key) -> PathBuf {
        self.0.join(&key.object).join(&key.name)
    }
}

fn unreadable(what: &str, error: &io::Error) -> Failure {
    Failure::new(Cause::Reference, format!("Cannot read {what} in POD_OBJECTS_PATH: {error}."))
}
