//! Groups the verdicts into one row for each workload.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::times::printed;
use crate::verdict::{State, Verdict};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Name {
    pub namespace: String,
    pub kind: String,
    pub name: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    #[serde(flatten)]
    pub name: Name,
    pub state: State,
    pub proven: bool,
    pub pods: usize,
    pub pods_in_state: usize,
    /// The worst is first, and there is at least one.
    pub secrets: Vec<SecretRow>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SecretRow {
    #[serde(flatten)]
    pub verdict: Verdict,
    pub proven: bool,
    /// The earliest expiry in these pods.
    pub expires_at: Option<String>,
    pub pods: BTreeSet<String>,
}

#[derive(Default)]
pub struct Rows(BTreeMap<Name, BTreeMap<Verdict, Group>>);

/// The pods of one workload that share a verdict.
#[derive(Default)]
struct Group {
    pods: BTreeSet<String>,
    expires_seconds: Option<i64>,
}

impl Rows {
    /// A release that is not installed has no `pod`.
    pub fn add(&mut self, workload: &Name, pod: Option<&str>, mut verdict: Verdict) {
        // Times differ between pods, and must not split a group.
        let expires_seconds = verdict.expires_seconds.take();
        verdict.final_expiry_seconds = None;
        verdict.knows_only_version = false;

        let group = self.0.entry(workload.clone()).or_default().entry(verdict).or_default();

        group.pods.extend(pod.map(str::to_owned));
        group.expires_seconds = group.expires_seconds.into_iter().chain(expires_seconds).min();
    }

    pub fn finish(self) -> Vec<Row> {
        self.0.into_iter().map(|(name, groups)| row(name, groups)).collect()
    }
}

fn row(name: Name, groups: BTreeMap<Verdict, Group>) -> Row {
    let mut secrets = Vec::new();
    for (verdict, Group { pods, expires_seconds }) in groups.into_iter().rev() {
        secrets.push(SecretRow {
            proven: verdict.is_proven(),
            verdict,
            expires_at: expires_seconds.map(printed),
            pods,
        });
    }

    let state = secrets[0].verdict.state;
    Row {
        name,
        state,
        proven: secrets[0].proven,
        pods: count_pods(&secrets, State::Current),
        pods_in_state: count_pods(&secrets, state),
        secrets,
    }
}

fn count_pods(secrets: &[SecretRow], least: State) -> usize {
    let concerned = secrets.iter().filter(|secret| secret.verdict.state >= least);
    concerned.flat_map(|secret| &secret.pods).collect::<BTreeSet<_>>().len()
}
