//! The model must find each bug of `seeded-bugs.txt`.
//!
//! `scripts/seeded-keep-bugs` patches a copy of the source, so that each bug can be turned on, and runs the search there.

use std::cell::Cell;

use proptest::strategy::Strategy as _;

use super::scenario::scenario;
use super::secret_scenario::{any_faults, tolerable_faults};
use super::{SCENARIOS, search};

struct Bug {
    name: &'static str,
    file: &'static str,
    scenarios: &'static str,
    /// One of them must be violated.
    properties: Vec<&'static str>,
    right_expression: &'static str,
}

thread_local! {
    /// The patched source reads it.
    pub(crate) static ACTIVE_BUG: Cell<&'static str> = const { Cell::new("") };
}

fn bugs() -> impl Iterator<Item = Bug> {
    include_str!("seeded-bugs.txt").split("\n\n").skip(1).map(|entry| {
        let mut lines = entry.lines().filter(|line| !line.starts_with('#'));
        let mut words = lines.next().unwrap().split(' ');
        Bug {
            name: words.next().unwrap(),
            file: words.next().unwrap(),
            scenarios: words.next().unwrap(),
            properties: words.collect(),
            right_expression: lines.next().unwrap().strip_prefix("- ").unwrap(),
        }
    })
}

#[test]
fn each_patch_applies() {
    for Bug { name, file, right_expression, .. } in bugs() {
        let source = std::fs::read_to_string(format!("src/keep/{file}")).unwrap();
        assert_eq!(source.matches(right_expression).count(), 1, "adapt {name} in seeded-bugs.txt to {file}");
    }
}

#[test]
#[ignore = "needs the patches: scripts/seeded-keep-bugs"]
fn model_finds_each_bug() {
    for Bug { name, scenarios, properties, .. } in bugs() {
        let scenarios = match scenarios {
            "tokens" => scenario().boxed(),
            "tolerable-faults" => tolerable_faults().boxed(),
            "any-faults" => any_faults().boxed(),
            "restarts" => super::restarts::scenarios().boxed(),
            other => panic!("{name} has unknown scenarios: {other}"),
        };

        ACTIVE_BUG.set(name);
        let (violation, _) = search(&scenarios, SCENARIOS, 0).unwrap_or_else(|| panic!("{name} is not found"));
        let property = format!("{:?}", violation.property);
        assert!(properties.contains(&property.as_str()), "{name}: {property}: {}", violation.what);
    }
}
