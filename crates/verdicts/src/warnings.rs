//! Judges the warnings in the termination messages of our init containers.
//!
//! Must never happen: `current` for a pod with a warning that this version does not know. It may mean a wrong value.

use references::summary;
use wire::warning::Warning;

use crate::object::{ContainerSpec, PodObject};
use crate::verdict::{Advice, State, Verdict};

/// Returns a verdict for each warning that means a wrong value, or may mean one.
pub(crate) fn of(pod: &PodObject, init: &ContainerSpec) -> Vec<Verdict> {
    let mut verdicts = Vec::new();

    for container in pod.our_other_inits(init).chain([init]) {
        // The message of a failure is free text.
        let Some(end) = pod.status_of(&container.name).state.terminated.filter(|end| end.exit_code == 0) else {
            continue;
        };

        if let Some(place) = Warning::EditNotApplied.place_in(&end.message) {
            let detail = format!("the containers have restarted without an edit of {place}");
            verdicts.push(Verdict::new(State::Unresolved, detail, Advice::ResolveEdit));
        }
        if let Some(line) = end.message.lines().find(|line| is_unknown_warning(line)) {
            let detail = format!("this version does not know the init container's warning {line:?}");
            verdicts.push(Verdict::new(State::Unknown, detail, Advice::OtherRelease));
        }
    }

    verdicts
}

/// A line without `=` is one that the kubelet has cut.
fn is_unknown_warning(line: &str) -> bool {
    let is_known = summary::is_own_line(line)
        || wire::parse_attempt(line).is_some()
        || wire::report::parse_expiry(line).is_some()
        || Warning::ALL.iter().any(|warning| warning.place_in(line).is_some());

    line.contains('=') && !is_known
}
