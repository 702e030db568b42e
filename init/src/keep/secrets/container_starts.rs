//! Notices when the containers that had replaced credentials in a variable have restarted, and so have the new ones.

use std::collections::BTreeSet;
use std::time::Duration;

use super::schedule::SourceId;
use crate::clock::Time;
use crate::secrets::write_files::Volumes;

/// The readiness probe runs every five seconds, so this adds little.
const INTERVAL: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct ContainerStarts {
    /// These containers have the latest values of a source. Their files forget that when another source changes.
    up_to_date: BTreeSet<(SourceId, String)>,
    pub(crate) wake_at: Option<Time>,
}

impl ContainerStarts {
    pub(crate) fn on_written(&mut self, source: SourceId) {
        self.up_to_date.retain(|(other, _)| *other != source);
    }

    /// Returns those of the `replaced` sources whose latest values are now in all their variables.
    pub(crate) fn step(&mut self, volumes: &Volumes, mut replaced: Vec<SourceId>, now: Time) -> Vec<SourceId> {
        let readers = &volumes.plan.variable_readers;
        replaced.retain(|source| !readers[*source].is_empty());
        self.wake_at = (!replaced.is_empty()).then_some(now + INTERVAL);
        replaced.retain(|source| {
            let pairs = || readers[*source].iter().map(|container| (*source, container.clone()));
            self.up_to_date
                .extend(pairs().filter(|(_, container)| volumes.has_started_with_current_variables(container)));
            pairs().all(|pair| self.up_to_date.contains(&pair))
        });

        replaced
    }
}
