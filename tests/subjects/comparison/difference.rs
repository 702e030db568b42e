//! The facts in which two releases differ.

use std::collections::BTreeSet;
use std::fmt;

use super::stages::Stage;
use super::view::{ADMITTED, Facts, Views};
use super::workload::Workload;

pub(super) struct Difference<'a> {
    pub(super) workload: &'a Workload,
    pub(super) stage: Stage,
    /// For example `pod 0 ready`.
    pub(super) name: String,
    pub(super) old: Option<String>,
    pub(super) new: Option<String>,
    /// The workload has these with the new release.
    pub(super) new_facts: Facts,
}

impl Difference<'_> {
    /// Returns the start of the name that says which pod it is, and the rest. The first is empty for the workload itself.
    fn split_name(&self) -> (&str, &str) {
        let Some((number, _)) = self.name.strip_prefix("pod ").and_then(|rest| rest.split_once(' ')) else {
            return ("", &self.name);
        };
        self.name.split_at("pod ".len() + number.len() + 1)
    }

    /// Whether exactly this fact has changed from `old` to `new`.
    pub(super) fn is(&self, fact: &str, old: &str, new: &str) -> bool {
        self.split_name().1 == fact && self.old.as_deref() == Some(old) && self.new.as_deref() == Some(new)
    }

    /// Returns another fact of the same pod, with the new release.
    pub(super) fn other_fact(&self, fact: &str) -> Option<&str> {
        self.new_facts.get(&format!("{}{fact}", self.split_name().0)).map(String::as_str)
    }
}

impl fmt::Display for Difference<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { workload, stage, name, old, new, .. } = self;
        write!(f, "{}, {stage:?}, {name}: {old:?} has become {new:?}", workload.name)
    }
}

/// `old` and `new` have one view for each of [`Stage::ALL`].
pub(super) fn find<'a>(workloads: &'a [Workload], old: &[Views], new: &[Views]) -> Vec<Difference<'a>> {
    let mut differences = Vec::new();

    for (index, stage) in Stage::ALL.into_iter().enumerate() {
        for workload in workloads {
            let old_facts = &old[index][&workload.name];
            let new_facts = &new[index][&workload.name];

            for name in different_names(old_facts, new_facts) {
                differences.push(Difference {
                    workload,
                    stage,
                    name: name.to_owned(),
                    old: old_facts.get(name).cloned(),
                    new: new_facts.get(name).cloned(),
                    new_facts: new_facts.clone(),
                });
            }
        }
    }
    differences
}

fn different_names<'a>(old: &'a Facts, new: &'a Facts) -> BTreeSet<&'a str> {
    // All other facts follow from this one.
    if old[ADMITTED] != new[ADMITTED] {
        return BTreeSet::from([ADMITTED]);
    }

    let names = old.keys().chain(new.keys()).map(String::as_str);
    names.filter(|name| old.get(*name) != new.get(*name)).collect()
}

/// Lists the differences, and then the objects that have one.
pub(super) fn describe(differences: &[Difference<'_>]) -> String {
    let mut lines: Vec<String> = differences.iter().map(ToString::to_string).collect();
    lines.extend(differences.iter().map(|one| one.workload.object().to_string()).collect::<BTreeSet<_>>());
    lines.join("\n")
}
