//! Prints the rows as a table with the remedies below it. Names and details come from others, and stay text.

use std::collections::{BTreeMap, BTreeSet};

use lint::table::{aligned, printable};
use serde::Serialize;
use util::print::wrap;
use verdicts::{Advice, Row, State, Verdict};

use crate::flags::Flags;

/// A remedy names this many workloads. The JSON has it for each.
const NAMES_MAX: usize = 5;

#[derive(Serialize)]
pub(crate) struct Report {
    pub(crate) workloads: Vec<Row>,
    /// These sentences say what the rows leave out.
    pub(crate) notes: Vec<String>,
}

impl Report {
    pub(crate) fn verdicts(&self) -> impl Iterator<Item = &Verdict> {
        self.workloads.iter().flat_map(|row| &row.secrets).map(|secret| &secret.verdict)
    }

    pub(crate) fn progress(&self) -> String {
        let all: usize = self.workloads.iter().map(|row| row.pods).sum();
        let waiting = |row: &Row| {
            let others = row.secrets.iter().filter(|secret| secret.verdict.state != State::Current);
            others.flat_map(|secret| &secret.pods).collect::<BTreeSet<_>>().len()
        };
        let mut line =
            format!("{} of {all} pods are current.", all - self.workloads.iter().map(waiting).sum::<usize>());
        if let Some(row) = self.workloads.iter().filter(|row| row.state != State::Current).max_by_key(|row| row.state) {
            line += &format!(" {} is {}: {}.", name(row), row.state, row.secrets[0].verdict.detail);
        }
        printable(&line)
    }

    pub(crate) fn text(&self, flags: &Flags) -> String {
        let notes = self.notes.iter().map(|note| wrap("", &printable(note)));
        let table = (!self.workloads.is_empty()).then(|| self.table(flags));
        table.into_iter().chain(self.remedies(flags)).chain(notes).collect::<Vec<_>>().join("\n")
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
                .chain(self.workloads.iter().map(cells))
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

fn name(row: &Row) -> String {
    format!("{}/{}", row.name.kind, row.name.name)
}

fn and_more(count: usize) -> String {
    if count == 0 { String::new() } else { format!(" (and {count} more)") }
}

fn cells(row: &Row) -> [String; 6] {
    let worst = &row.secrets[0].verdict;
    let others = row
        .secrets
        .iter()
        .map(|secret| &secret.verdict)
        .filter(|one| one.state != State::Current && one.path != worst.path);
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
