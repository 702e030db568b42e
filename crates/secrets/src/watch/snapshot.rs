//! What the metrics and the probes show. It names workloads, and no path or key.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use verdicts::Name;

use super::PodState;
use super::patches::Outcome;
use super::state::State;

/// Its times are Unix times, and zero before the first success.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    pub workloads: Vec<(Name, Workload)>,
    /// With several namespaces, this is the time of the one that was seen least recently.
    pub cluster_seen_seconds: i64,
    pub vault_accepted_seconds: i64,
    /// How long the most overdue path has waited for its request to Vault.
    pub vault_delay: Duration,
    /// The request for the log or for a path of these pods has failed, or is still to come.
    pub unchecked_pods: u64,
    pub refreshes: BTreeMap<Outcome, u64>,
    /// Whether the watcher sees Vault and all its namespaces.
    pub is_ready: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Workload {
    /// Each pod counts once, in the worst state of its secrets.
    pub pods: BTreeMap<PodState, u32>,
    /// The earliest expiry that nothing will renew.
    pub expiry_seconds: Option<i64>,
}

impl Snapshot {
    pub(super) fn of(state: &State, now: Instant) -> Self {
        let mut workloads: BTreeMap<&Name, Workload> = BTreeMap::new();
        let mut unchecked_pods = 0;

        for (name, namespace) in &state.namespaces {
            let least = if state.can_see(name, now) { PodState::Current } else { PodState::Unknown };

            for entry in namespace.pods.values() {
                let Some(status) = &entry.status else { continue };
                unchecked_pods += u64::from(status.is_unchecked);

                let workload = workloads.entry(&entry.pod.workload).or_default();

                *workload.pods.entry(status.state.max(least)).or_default() += 1;
                workload.expiry_seconds = workload.expiry_seconds.into_iter().chain(status.final_expiry_seconds).min();
            }
        }

        let cluster_seen_seconds = state.scopes.values().map(|contact| contact.last_success_seconds).min();
        Self {
            workloads: workloads.into_iter().map(|(name, workload)| (name.clone(), workload)).collect(),
            cluster_seen_seconds: cluster_seen_seconds.unwrap_or_default(),
            vault_accepted_seconds: state.vault.last_success_seconds,
            vault_delay: state.questions.delay(now),
            unchecked_pods,
            refreshes: state.refreshes.clone(),
            is_ready: state.scopes.values().chain([&state.vault]).all(|contact| contact.works(now)),
        }
    }
}
