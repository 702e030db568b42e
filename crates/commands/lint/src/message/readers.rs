//! References that something else than a labelled pod reads.

use std::collections::BTreeSet;

use super::{ADD_LABEL, IGNORE, Message, REAL_SECRET, advice, error, listed, unchecked_reference};
use crate::object::{ObjectName, shortened};

pub(crate) fn unread_object(name: &str) -> Message {
    let cause = "No pod in these manifests reads this object. A program that reads it from the API server gets the \
                 reference as text.";

    let remedy = format!(
        "Remove the reference, and give the chart {REAL_SECRET}. If a labelled pod of other manifests resolves it, or \
         nothing reads it, give the object {IGNORE}, or run lint with --allow-unread {}.",
        shortened(name)
    );
    error("unread-object", cause, remedy)
}

pub(crate) fn in_pull_secret(message: Message) -> Message {
    let remedy =
        format!("A pull secret must be a real Secret, because the kubelet reads it. Give the chart {REAL_SECRET}.");
    Message { remedy, ..message }
}

pub(crate) fn pull_secret() -> Message {
    in_pull_secret(error("other-reader", "The kubelet sends this reference to the registry as text.", ""))
}

pub(crate) fn unread_key() -> Message {
    let cause = "No pod in these manifests reads this key. A program that reads it from the API server gets the \
                 reference as text.";
    advice("unread-key", cause, "If the application does not need the value, remove it.")
}

/// `is_certain`: we know that this reader needs the value itself. An operator may only pass the name on to a pod.
pub(crate) fn other_reader(reader: &ObjectName, name: &str, is_certain: bool) -> Message {
    let gets = if is_certain { "gets" } else { "may get" };
    let cause = format!("{reader} names {name}, which has a reference. Its controller {gets} that reference as text.");
    let remedy = format!("Give it {REAL_SECRET}. If it reads no key with a reference, give it {IGNORE}.");

    if is_certain { error("other-reader", cause, remedy) } else { unchecked_reference("other-reader", cause, &remedy) }
}

/// Each step is from [`Need::step`].
pub(crate) fn embedded_template(holder: &ObjectName, steps: &BTreeSet<String>) -> Message {
    let cause = format!("{holder} has a pod template, whose pods would read references as text.");
    let remedy =
        format!("{ADD_LABEL}, and {}. Use the chart's values, because lint --fix changes no data.", listed(steps));
    unchecked_reference("other-reader", cause, &remedy)
}

pub(crate) fn in_argument() -> Message {
    error(
        "unresolved-field",
        "The container gets this reference as text, because a command line is not resolved.",
        "Put the reference into an environment variable of the container, and write $(NAME) here, or \"$NAME\" in a \
         shell script. With a chart, write that as the value, and add the variable to its list of extra variables.",
    )
}

pub(crate) fn in_other_field() -> Message {
    let remedy = format!(
        "Pass the secret in an environment variable or a file. If the text is not for kubernetes-vault, give the \
         object {IGNORE}."
    );
    error("unresolved-field", "Nothing resolves a reference in this field.", remedy)
}

pub(crate) fn unknown_kind(kind: &str) -> Message {
    let cause = format!("lint does not know the kind {kind}. Whatever reads it gets the reference as text.");
    let remedy = format!(
        "Use a field that names {REAL_SECRET}. If an operator puts the reference into a labelled pod that resolves it, \
         give the object {IGNORE}."
    );
    error("unknown-kind", cause, remedy)
}
