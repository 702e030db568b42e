//! The references of a rendered release, for `secrets -f`.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::path::PathBuf;

use crate::command::read_and_lint;
use crate::flags::Flags;
use crate::listing::{Row, Store, Unseen};
use crate::message::Severity;
use crate::object::ObjectName;

pub struct Release {
    pub references: BTreeSet<Row>,
    pub unseen: BTreeSet<Unseen>,
    /// Each error has its object and its cause. Its reference may be missing from the list.
    pub errors: BTreeSet<(ObjectName, String)>,
    /// These parts have a reference, and lint cannot tell whether it works there.
    pub unchecked: BTreeSet<(ObjectName, String)>,
}

#[derive(Debug, thiserror::Error)]
pub enum ReleaseError {
    #[error(transparent)]
    Input(Box<dyn std::error::Error + Send + Sync>),
    #[error("the input has no objects. Check the command that has rendered it")]
    Empty,
    #[error("a reference starts with ~/. Add --store MOUNT, with the value of the chart's installation.store")]
    NoStore,
}

impl Release {
    pub fn read(
        files: &[PathBuf],
        existing: &[PathBuf],
        store: Option<Store>,
        namespace: Option<&str>,
    ) -> Result<Self, ReleaseError> {
        let flags =
            Flags { files: files.to_vec(), existing: existing.to_vec(), store, references: true, ..Flags::default() };
        let stdin = Some(io::stdin()).filter(|stdin| !stdin.is_terminal());
        let (report, _) = read_and_lint(&flags, namespace, stdin).map_err(|error| ReleaseError::Input(error.into()))?;
        if report.findings.objects == 0 {
            return Err(ReleaseError::Empty);
        }
        if report.references.iter().flatten().any(|row| row.source.needs_store()) {
            return Err(ReleaseError::NoStore);
        }

        Ok(Self {
            references: report.references.unwrap_or_default(),
            unseen: report.unseen,
            errors: report.findings.causes(Severity::Error),
            unchecked: report.findings.causes(Severity::UncheckedReference),
        })
    }
}
