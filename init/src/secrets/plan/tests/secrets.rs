//! A pod that writes the Secrets `a` and `b`. Each has one text with a reference to its own source.

use super::Mounted;
use crate::secrets::plan::read;
use crate::secrets::read_vault::values::Values;
use crate::secrets::write_files::Errors;
use crate::secrets::write_files::render::{Trees, render};
use crate::variables::Command;

const OBJECTS: &str = "configmap/t required volume v 420 a a/data/k\nconfigmap/t required volume v 420 b b/data/k\ncontainer app\nmount v";

/// Each step gives some sources a value of this size. Returns the Secrets that have an error after each step.
fn failing_secrets(steps: &[&[(usize, usize)]]) -> Vec<String> {
    let mounted = Mounted::new(&[("configmap/t/a", b"${vault:kv/a#k}."), ("configmap/t/b", b"${vault:kv/b#k}.")]);
    let variables = [("POD_OBJECTS", OBJECTS), ("SECRET_RESOLVE", "configmap/t"), ("WRITES_SECRETS", "true")];
    let plan = read(&mounted.get(&variables), Command::Init).ok().flatten().unwrap();

    let of_size = |size| Values::parse(&format!(r#"{{"k": "{}"}}"#, "v".repeat(size))).unwrap();
    let mut trees = Trees::default();
    let step = |sizes: &&[(usize, usize)]| {
        let values = Vec::from_iter(sizes.iter().map(|(source, size)| (*source, of_size(*size))));
        let answers = Vec::from_iter(values.iter().map(|(source, values)| (*source, values)));
        trees = render(&plan, &answers, &trees).ok().unwrap();

        Errors::read(&trees.files).unwrap().secrets.into_keys().collect()
    };
    steps.iter().map(step).collect()
}

#[test]
fn limit_stops_only_the_secret_that_has_grown() {
    // A value counts once as a reference, and once in its text. So two of these exceed the limit of 6 MiB.
    let large = 1_800_000;

    for (grown, other, name) in [(0, 1, "a"), (1, 0, "b")] {
        let steps: [&[_]; _] = [&[(grown, 1), (other, large)], &[(grown, large)], &[(other, large + 1)], &[(grown, 1)]];

        assert_eq!(failing_secrets(&steps), ["", name, name, ""]);
    }
}
