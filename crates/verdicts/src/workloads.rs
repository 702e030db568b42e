//! Groups the verdicts into one row for each workload.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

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
    pub pods: usize,
    pub pods_in_state: usize,
    /// The worst is first, and there is at least one.
    pub secrets: Vec<SecretRow>,
}

#[derive(Serialize)]
pub struct SecretRow {
    #[serde(flatten)]
    pub verdict: Verdict,
    pub pods: BTreeSet<String>,
}

#[derive(Default)]
pub struct Rows(BTreeMap<Name, BTreeMap<Verdict, BTreeSet<String>>>);

impl Rows {
    /// A release that is not installed has no `pod`.
    pub fn add(&mut self, workload: &Name, pod: Option<&str>, verdict: Verdict) {
        self.0.entry(workload.clone()).or_default().entry(verdict).or_default().extend(pod.map(str::to_owned));
    }

    pub fn finish(self) -> Vec<Row> {
        let row = |(name, verdicts): (Name, BTreeMap<Verdict, BTreeSet<String>>)| {
            let secrets: Vec<SecretRow> =
                verdicts.into_iter().rev().map(|(verdict, pods)| SecretRow { verdict, pods }).collect();
            let state = secrets[0].verdict.state;
            let pods_from = |least: State| {
                let concerned = secrets.iter().filter(|secret| secret.verdict.state >= least);
                concerned.flat_map(|secret| &secret.pods).collect::<BTreeSet<_>>().len()
            };
            Row { name, state, pods: pods_from(State::Current), pods_in_state: pods_from(state), secrets }
        };
        self.0.into_iter().map(row).collect()
    }
}
