//! Finds the keys of one Kubernetes Secret among the sidecar's files.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::secret::Data;
use crate::secrets::tree::Tree;
use crate::secrets::write_files::Errors;

/// The directories of a Secret. A key of a later one replaces that of an earlier one.
const GROUPS: [&str; 3] = ["from", "file", "data"];

/// Kubernetes allows the values of a Secret this much.
const SECRET_BYTES_MAX: usize = 1 << 20;

/// It has no `Debug`, because it has the values.
#[derive(PartialEq)]
pub(super) enum Input {
    Unread,
    Failed(String),
    Values(Data),
}

impl Input {
    pub(super) fn of(name: &str, files: &Tree, errors: &Errors) -> Self {
        if let Some(message) = errors.secrets.get(name) {
            return if message.is_empty() { Self::Unread } else { Self::Failed(message.clone()) };
        }

        let mut values = BTreeMap::new();
        for directory in GROUPS.map(|group| format!("{name}/{group}/")) {
            let from_directory = files.range(directory.clone()..);
            values
                .extend(from_directory.map_while(|(path, file)| Some((path.strip_prefix(&directory)?, &file.content))));
        }

        if values.is_empty() {
            return Self::Failed("It would have no key, because Vault has none of its optional values.".to_owned());
        }
        if values.values().map(|content| content.len()).sum::<usize>() > SECRET_BYTES_MAX {
            return Self::Failed("Its values have more than 1 MiB. Divide them among several Secrets.".to_owned());
        }

        Self::Values(
            values.into_iter().map(|(key, content)| (key.to_owned(), STANDARD.encode(content).into())).collect(),
        )
    }
}
