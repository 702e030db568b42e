//! What lint cannot see.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::{IGNORE, Message, Severity, advice, listed, unchecked, unchecked_reference};
use crate::error::{Failure, TEMPLATES_MAX, TIME_MAX};

pub(crate) fn unseen_objects(names: &BTreeSet<String>) -> Message {
    let cause = format!("Pods without the label read objects that lint has not seen: {}.", listed(names));
    let remedy = format!(
        "A reference in them would stay text. Pass them to lint with --existing FILE. If one has none, say so with \
         --no-references-in OBJECT, or give the pod templates {IGNORE}."
    );
    unchecked("unseen-object", cause, remedy)
}

pub(crate) fn unlisted_objects(names: &BTreeSet<String>) -> Message {
    let cause = format!("The list lacks the references in objects that lint has not seen: {}.", listed(names));
    unchecked("unseen-object", cause, "Pass them to lint with --existing FILE.")
}

pub(crate) fn unchecked_pod(failure: Failure, has_reference: bool) -> Message {
    let why = match failure {
        Failure::Evaluator => "the evaluator has failed. A field may be missing, or have the wrong type".to_owned(),
        Failure::TooLarge => "the pod is too large. The API server may refuse it for the same reason".to_owned(),
        Failure::OutOfTime => format!("the pods need more than {} seconds", TIME_MAX.as_secs()),
    };

    let remedy = "Check a pod of this template with kubectl create --dry-run=server.";
    let cause = format!("lint has skipped the admission policies, because {why}.");
    if has_reference {
        unchecked_reference("unchecked-pod", cause, remedy)
    } else {
        unchecked("unchecked-pod", cause, remedy)
    }
}

pub(crate) fn too_many_templates(has_reference: bool) -> Message {
    let cause = format!(
        "lint has skipped the admission policies from here on, because there are more than {TEMPLATES_MAX} different \
         pod templates with the label."
    );

    stops_fix_if(has_reference, unchecked("unchecked-pod", cause, "Check one release at a time."))
}

pub(crate) fn unread_values(why: &dyn Display, has_reference: bool) -> Message {
    let cause = format!("lint has skipped these values, and may miss a hashed reference: {why}.");
    let remedy = "Correct the file, or move its references into a file of their own.";

    stops_fix_if(has_reference, unchecked("unread-values", cause, remedy))
}

pub(crate) fn no_values() -> Message {
    let cause = "A chart may keep only a hash of a reference, and then accepts its text as the password. Only the \
                 chart's values show that, and lint has not got them.";
    let remedy = "Add --values FILE for each file that Helm gets, and move each reference of --set into such a file. If \
                  no value has a reference, add --no-values. Helm takes both as --post-renderer-args.";

    stops_fix_if(true, unchecked("no-values", cause, remedy))
}

pub(crate) fn empty_input() -> Message {
    let remedy = "Check whether the command that writes it has failed.";

    stops_fix_if(true, unchecked("empty-input", "The input has no objects.", remedy))
}

pub(crate) fn unread_objects(why: &dyn Display) -> Message {
    unchecked(
        "unread-objects",
        format!("lint has not checked all objects: {why}."),
        "Correct that, or pass the objects as files.",
    )
}

pub(crate) fn no_pod() -> Message {
    let cause = "No pod of this workload reports on its values, so lint does not see a key that is null.";

    advice("no-pod", cause, "Check that each key has a value. Only a start of the workload shows that.")
}

fn stops_fix_if(has_reference: bool, message: Message) -> Message {
    if has_reference { Message { severity: Severity::UncheckedReference, ..message } } else { message }
}
