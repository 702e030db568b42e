//! What the metrics and the probes show. It names workloads, and of a path at most its first segment.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use verdicts::{Name, Status};

use super::PodState;
use super::patches::Outcome;
use super::state::State;

/// Its times are Unix times, and zero before the first success.
#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    pub workloads: Vec<(Name, Workload)>,
    /// With several namespaces, this is the time of the one that was seen least recently.
    pub cluster_seen_seconds: i64,
    /// Whether the watcher sees each namespace that it was given by name.
    pub visible_namespaces: BTreeMap<String, bool>,
    pub vault_accepted_seconds: i64,
    /// How long the most overdue path has waited for its request to Vault.
    pub vault_delay: Duration,
    /// The request for the log or for a path of these pods has failed, or is still to come.
    pub unchecked_pods: u64,
    pub refreshes: BTreeMap<Outcome, u64>,
    /// Whether the watcher sees Vault and the cluster. A deleted namespace among several must not stop a rollout.
    pub is_ready: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Workload {
    /// Each pod counts once, in the worst state of its secrets.
    pub pods: BTreeMap<PodState, u32>,
    /// The earliest expiry that nothing will renew.
    pub expiry_seconds: Option<i64>,
    /// A pod with such an expiry is not meant to end.
    pub has_expiry_in_lasting_pod: bool,
    /// The earliest expiry of a certificate that is stored in a secret.
    pub certificate_expiry_seconds: Option<i64>,
    /// These outdated pods have another version, but may have the same values.
    pub other_version_pods: u32,
    /// For each mount that Vault denies the watcher, the pods that use it.
    pub denied_pods: BTreeMap<String, u32>,
}

impl Workload {
    fn add(&mut self, status: &Status, least: PodState, runs_to_completion: bool) {
        *self.pods.entry(status.state.max(least)).or_default() += 1;
        self.other_version_pods += u32::from(status.knows_only_version);

        self.expiry_seconds = earliest(self.expiry_seconds, status.final_expiry_seconds);
        self.has_expiry_in_lasting_pod |= status.final_expiry_seconds.is_some() && !runs_to_completion;
        self.certificate_expiry_seconds = earliest(self.certificate_expiry_seconds, status.certificate_expiry_seconds);

        for mount in &status.denied_mounts {
            *self.denied_pods.entry(mount.clone()).or_default() += 1;
        }
    }
}

fn earliest(one: Option<i64>, other: Option<i64>) -> Option<i64> {
    one.into_iter().chain(other).min()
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

                workloads.entry(&entry.pod.workload).or_default().add(status, least, entry.pod.runs_to_completion);
            }
        }

        let cluster_seen_seconds = state.scopes.values().map(|contact| contact.last_success_seconds).min();
        let named_scopes = state.scopes.iter().filter_map(|(name, contact)| Some((name.clone()?, contact.works(now))));
        let sees_cluster = state.scopes.values().any(|contact| contact.works(now))
            && state.scopes.values().all(|contact| contact.has_result(now));

        Self {
            workloads: workloads.into_iter().map(|(name, workload)| (name.clone(), workload)).collect(),
            cluster_seen_seconds: cluster_seen_seconds.unwrap_or_default(),
            visible_namespaces: named_scopes.collect(),
            vault_accepted_seconds: state.vault.last_success_seconds,
            vault_delay: state.vault_schedule.delay(now),
            unchecked_pods,
            refreshes: state.refreshes.clone(),
            is_ready: sees_cluster && state.vault.works(now),
        }
    }
}
