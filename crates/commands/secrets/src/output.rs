//! Prints the rows as a table with the remedies below it. Names and details come from others, and stay text.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use util::print::{aligned, printable, wrap};
use verdicts::{Advice, Name, Row, State, Verdict};

use crate::flags::Flags;

/// A remedy names this many workloads. The JSON has it for each.
const NAMES_MAX: usize = 5;

#[derive(Serialize)]
pub(crate) struct Report {
    /// Whether `--prove` succeeds.
    pub(crate) proven: bool,
    /// No pod on a node, or no reference of the manifests, is selected.
    #[serde(skip)]
    pub(crate) is_empty: bool,
    /// A note names what could not be checked.
    #[serde(skip)]
    pub(crate) is_incomplete: bool,
    /// So its namespace exists.
    #[serde(skip)]
    pub(crate) has_seen_pod: bool,
    pub(crate) workloads: Vec<Row>,
    /// These lack the label, and read Secrets or ConfigMaps, which this command does not.
    pub(crate) unchecked: BTreeSet<Name>,
    /// These sentences say what the rows leave out.
    pub(crate) notes: Vec<String>,
}

impl Report {
    pub(crate) fn new(workloads: Vec<Row>, is_empty: bool) -> Self {
        let proven = !is_empty && workloads.iter().all(|row| row.proven);

        Self {
            proven,
            is_empty,
            is_incomplete: false,
            has_seen_pod: false,
            workloads,
            unchecked: BTreeSet::new(),
            notes: Vec::new(),
        }
    }

    pub(crate) fn verdicts(&self) -> impl Iterator<Item = &Verdict> {
        self.workloads.iter().flat_map(|row| &row.secrets).map(|secret| &secret.verdict)
    }

    pub(crate) fn progress(&self, flags: &Flags) -> String {
        let all: usize = self.workloads.iter().map(|row| row.pods).sum();
        let done: usize = self.workloads.iter().map(|row| row.pods - waiting_pods(row, flags)).sum();

        let has_doubt = self.workloads.iter().any(|row| row.state == State::Unproven);
        let state = match (flags.prove, has_doubt) {
            (true, _) => "proven",
            (false, true) => "current or unproven",
            (false, false) => "current",
        };

        let mut line = format!("{done} of {all} pods are {state}.");
        let waiting = self.workloads.iter().filter(|row| !is_done(&row.secrets[0].verdict, flags));
        if let Some(row) = waiting.max_by_key(|row| row.state) {
            line += &format!(" {} is {}: {}.", name(row), row.state, row.secrets[0].verdict.detail);
        }

        printable(&line)
    }

    pub(crate) fn text(&self, flags: &Flags) -> String {
        let mut paragraphs = Vec::new();
        if !self.workloads.is_empty() {
            paragraphs.push(self.table(flags));
        }

        paragraphs.extend(self.remedies(flags));
        paragraphs.extend(self.notes.iter().map(|note| wrap("", &printable(note))));
        if flags.prove {
            paragraphs.extend(self.about_unchecked(flags));
            paragraphs.push(wrap("", self.conclusion(flags)));
        }

        paragraphs.join("\n")
    }

    fn about_unchecked(&self, flags: &Flags) -> Option<String> {
        let first = self.unchecked.first()?;
        let names = self.unchecked.iter().map(|Name { namespace, kind, name }| format!("  {namespace}/{kind}/{name}"));
        let scope = if flags.all_namespaces { "-A".to_owned() } else { format!("-n {}", first.namespace) };

        let mut text =
            wrap("", "These workloads lack the label, so a reference in their Secrets or ConfigMaps would stay text.");
        text.extend(names.map(|line| printable(&line) + "\n"));
        Some(text + &format!("To check them, run: kubernetes-vault lint --cluster {scope}\n"))
    }

    fn conclusion(&self, flags: &Flags) -> &'static str {
        if !self.proven {
            "Not proven."
        } else if flags.files.is_empty() {
            "Proven: no selected container has an older value."
        } else {
            "Proven: each selected KV secret and key exists, and no older version is pinned."
        }
    }

    fn table(&self, flags: &Flags) -> String {
        let headings = ["NAMESPACE", if flags.pods { "POD" } else { "WORKLOAD" }, "PODS", "STATE", "SECRET", "DETAIL"];
        let is_shown = [self.shows_namespaces(flags), true, !flags.pods && flags.files.is_empty(), true, true, true];
        let shown = |cells: [String; 6]| {
            cells.into_iter().zip(is_shown).filter_map(|(cell, is_shown)| is_shown.then_some(cell)).collect()
        };

        aligned(
            &[headings.map(str::to_owned)]
                .into_iter()
                .chain(self.workloads.iter().map(|row| cells(row, flags)))
                .map(shown)
                .collect::<Vec<_>>(),
        )
    }

    fn shows_namespaces(&self, flags: &Flags) -> bool {
        flags.all_namespaces || self.workloads.windows(2).any(|pair| pair[0].name.namespace != pair[1].name.namespace)
    }

    fn remedies(&self, flags: &Flags) -> Vec<String> {
        let shows_namespaces = self.shows_namespaces(flags);
        let mut names: BTreeMap<Advice, BTreeSet<String>> = BTreeMap::new();
        for row in &self.workloads {
            let name = if shows_namespaces { format!("{}/{}", row.name.namespace, name(row)) } else { name(row) };
            for advice in row.secrets.iter().filter_map(|secret| secret.verdict.advice) {
                names.entry(advice).or_default().insert(printable(&name));
            }
        }

        let remedy = |(advice, names): (Advice, BTreeSet<String>)| {
            let more = and_more(names.len().saturating_sub(NAMES_MAX));
            let shown: Vec<String> = names.into_iter().take(NAMES_MAX).collect();
            wrap("", &format!("{}{more}:", shown.join(", "))) + &wrap("  ", advice.text())
        };
        names.into_iter().map(remedy).collect()
    }
}

/// Whether `--wait` needs nothing more of this secret.
pub(crate) fn is_done(verdict: &Verdict, flags: &Flags) -> bool {
    if flags.prove { verdict.is_proven() } else { verdict.state < State::Unknown }
}

fn name(row: &Row) -> String {
    format!("{}/{}", row.name.kind, row.name.name)
}

fn waiting_pods(row: &Row, flags: &Flags) -> usize {
    let waiting = row.secrets.iter().filter(|secret| !is_done(&secret.verdict, flags));
    waiting.flat_map(|secret| &secret.pods).collect::<BTreeSet<_>>().len()
}

fn and_more(count: usize) -> String {
    if count == 0 { String::new() } else { format!(" (and {count} more)") }
}

fn cells(row: &Row, flags: &Flags) -> [String; 6] {
    let worst = &row.secrets[0].verdict;
    let others =
        row.secrets.iter().map(|secret| &secret.verdict).filter(|one| !is_done(one, flags) && one.path != worst.path);
    let more = and_more(others.map(|one| &one.path).collect::<BTreeSet<_>>().len());
    let path = if worst.detail.is_empty() { "" } else { worst.path.as_deref().unwrap_or("-") };

    [
        row.name.namespace.clone(),
        name(row),
        format!("{}/{}", row.pods_in_state, row.pods),
        row.state.to_string(),
        format!("{path}{more}"),
        worst.detail.clone(),
    ]
}
