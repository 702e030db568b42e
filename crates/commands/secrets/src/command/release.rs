//! The report for `-f`: whether the pods of some manifests would find their KV secrets.

use std::collections::BTreeSet;

use lint::{ObjectName, Release};
use verdicts::{Advice, Answers, Name, ReleaseCheck, Rows, State, Verdict, path_of};

use crate::output::Report;

pub(crate) fn report(release: &Release, answers: &Answers) -> Report {
    let mut rows = Rows::default();
    let mut of_other_engines = 0;
    let mut of_unknown_engines = BTreeSet::new();

    for reference in &release.references {
        match verdicts::of_release(&reference.source, reference.key.as_deref(), reference.optional, answers) {
            ReleaseCheck::Checked(verdict) => rows.add(&name(&reference.workload), None, verdict),
            ReleaseCheck::OtherEngine => of_other_engines += 1,
            ReleaseCheck::UnknownEngine => _ = of_unknown_engines.insert(path_of(&reference.source)),
        }
    }
    for (object, cause) in &release.errors {
        rows.add(&name(object), None, Verdict::new(State::Unresolved, cause, Advice::Lint));
    }
    for (object, cause) in &release.unchecked {
        rows.add(&name(object), None, Verdict::new(State::Unknown, cause, Advice::Lint));
    }
    for unseen in &release.unseen {
        let detail = format!("it reads {}, which is not in the manifests", unseen.object);
        rows.add(&name(&unseen.workload), None, Verdict::new(State::Unknown, detail, Advice::UnseenObject));
    }

    let rows = rows.finish();
    let is_empty = rows.is_empty();
    let mut report = Report::new(rows, is_empty);

    if is_empty && of_unknown_engines.is_empty() {
        report.notes.push("The manifests have no such KV secret, so nothing was checked.".to_owned());
    }
    if of_other_engines > 0 {
        report.notes.push(format!("Not checked: references to other engines than KV ({of_other_engines})."));
    }

    if !of_unknown_engines.is_empty() {
        report.proven = false;
        report.is_incomplete = true;
        report.notes.push(format!(
            "Not checked: {}. These may be KV secrets, but Vault has not named their engine. That needs a valid token \
             with any permission on the mount. To check only the other secrets, name their PATH.",
            Vec::from_iter(of_unknown_engines).join(", ")
        ));
    }

    report
}

fn name(object: &ObjectName) -> Name {
    Name {
        namespace: object.namespace.clone().unwrap_or_default(),
        kind: object.kind.clone(),
        name: object.name.clone(),
    }
}
