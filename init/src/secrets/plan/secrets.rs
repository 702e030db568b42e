//! With WRITES_SECRETS, finds the references of each Kubernetes Secret. The chart gives each file the path
//! `SECRET/GROUP/KEY`.

use std::collections::BTreeSet;

use references::line::Target;

use super::Plan;
use super::snapshot::{Destination, Text};
use super::template::Template;
use crate::variables::Get;

#[derive(Default)]
pub(crate) struct SecretPlan {
    /// These are indexes into the plan's entries. They include the references in its texts.
    pub(crate) entries: BTreeSet<usize>,
    /// These are indexes into the plan's templates.
    pub(crate) templates: Vec<usize>,
    /// The message about an invalid reference.
    pub(crate) invalid: Option<String>,
}

impl SecretPlan {
    pub(crate) fn sources(&self, plan: &Plan) -> Vec<usize> {
        Vec::from_iter(BTreeSet::from_iter(self.entries.iter().map(|index| plan.entries[*index].source)))
    }
}

impl Plan {
    pub(super) fn secret_at(&mut self, path: &str) -> &mut SecretPlan {
        self.secrets.entry(secret_of(path)).or_default()
    }

    /// Returns `None` if the text has an invalid reference.
    pub(super) fn add_text_of_secret(&mut self, mut text: Text, get: Get<'_>) -> Option<Template> {
        let Destination::File { path, .. } = &text.destination else { return None };
        let path = path.clone();
        // The user knows the key in the values, and not the chart's ConfigMap.
        text.origin = format!("the key {}", path.rsplit('/').next()?);

        self.add_text(text, get).map_err(|failure| self.secret_at(&path).invalid = Some(failure.what)).ok()
    }

    pub(super) fn sort_into_secrets(&mut self) {
        let mut secrets = std::mem::take(&mut self.secrets);

        for (index, entry) in self.entries.iter().enumerate() {
            if let Target::File(path) | Target::Directory(path) = &entry.target {
                secrets.entry(secret_of(path)).or_default().entries.insert(index);
            }
        }

        for (index, template) in self.resolved.iter().flat_map(|resolved| &resolved.templates).enumerate() {
            if let Destination::File { path, .. } = &template.destination {
                let secret = secrets.entry(secret_of(path)).or_default();
                secret.entries.extend(template.parts());
                secret.templates.push(index);
            }
        }

        for secret in secrets.values_mut() {
            if let Err(failure) = self.check_certificates(secret.entries.iter().map(|index| &self.entries[*index])) {
                secret.invalid = Some(failure.what);
            }
        }

        self.secrets = secrets;
    }
}

fn secret_of(path: &str) -> String {
    path.split('/').next().unwrap_or_default().to_owned()
}
