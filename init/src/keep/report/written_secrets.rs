//! Adds to the summary what the container `write-secrets` says about its Kubernetes Secrets.
//!
//! Must never happen: a summary with a new version of a source, in which its Secret counts as current too early.

use references::summary::Written;

use crate::secrets::write_files::Volumes;
use crate::writer::Status;

#[derive(Default)]
pub(crate) struct WrittenSecrets(Option<Status>);

impl WrittenSecrets {
    /// Returns whether that container has said something new.
    pub(crate) fn step(&mut self, volumes: &Volumes) -> bool {
        let status = volumes.plan.writes_secrets.then(|| Status::read(&volumes.plan.files_path)).flatten();

        std::mem::replace(&mut self.0, status) != self.0
    }

    pub(crate) fn describe(&self, volumes: &Volumes) -> Vec<Written> {
        let Some(status) = &self.0 else { return Vec::new() };
        // A version starts with the generation of the files.
        let has_seen_files = volumes.version(false).is_ok_and(|version| version.starts_with(&status.generation));

        let plan = &volumes.plan;
        let describe = |secret: &Written| Written {
            sources: plan.secrets.get(&secret.name).map_or_default(|secret| secret.sources(plan)),
            current: secret.current.filter(|_| has_seen_files),
            ..secret.clone()
        };
        status.secrets.iter().map(describe).collect()
    }
}
