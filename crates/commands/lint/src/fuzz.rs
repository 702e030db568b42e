//! A fuzz target for the trees, the checks and the splices together.

use crate::check::{Check, Options};
use crate::fix::{Login, fix};
use crate::object::Manifests;
use crate::values::Values;
use crate::yaml::{Budget, Input, dialect, parse};

const SEED: &str = "\
kind: Pod
metadata:
  labels: &l {a: b}
  annotations:
    pod.boostport.com/vault-secret-env: |
      B=secret/b#k
spec:
  containers:
  - name: app
    env:
    - {name: C, value: 'a${vault:secret/c#k}'}
    envFrom: [{secretRef: {name: db}}]
---
{\"kind\": \"Secret\", \"metadata\": {\"name\": \"db\"}, \"stringData\": {\"A\": \"vault:secret/a#k\", \"U\": \"a${vault:a/b#k}\"}}
";

#[test]
fn fixed_manifests_need_no_second_fix() {
    fuzzing::text(&[SEED, &SEED.replace("&l ", "")], |text| {
        let input = |text: &str| [dialect::repaired(&Input::new("", text.to_owned().into()))];
        let options = Options {
            namespace: None,
            values: &Values::default(),
            existing: &[],
            used: Budget::default(),
            allowed_unread: &[],
            without_references: &[],
            store: None,
            lists_references: true,
        };

        let login = Login { label: "approle", role: "a".to_owned() };
        let once = fix(&input(text), &options, &login).ok().filter(|fixed| fixed.report.findings.errors == 0)?;
        let count = |text: &str| parse(&input(text)[0], &mut Budget::default()).map(|all| all.len()).ok();
        assert_eq!(count(&once.manifests), count(text));

        let fixed = input(&once.manifests);
        let manifests = Manifests::parse(&fixed, options.used).unwrap();
        assert!(Check::start(&manifests.objects(None).unwrap(), &options).unwrap().changes.is_empty());
        Some(())
    });
}
