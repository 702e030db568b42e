//! Finds the references in fields that nothing resolves: all but data, variables and our annotations.

use super::Results;
use crate::data::is_data_field;
use crate::finding::Location;
use crate::message::{self, Message};
use crate::object::{Object, PREFIX};
use crate::pod::{Origin, Pod};
use crate::search::search;
use crate::yaml::{self, Node, Step};

/// `pods` are in the order of the document.
pub(super) fn check(object: &Object<'_>, pods: &[Pod<'_>], results: &mut Results) {
    let built_in = pods.first().filter(|pod| pod.origin == Origin::BuiltIn);
    let mut later_pods = pods.iter().peekable();
    let mut last_pod = None;
    walk(object, &mut |path, node| {
        last_pod = later_pods.next_if(|pod| std::ptr::eq(pod.node, node)).or(last_pod);
        let pod = built_in.or_else(|| last_pod.filter(|pod| path.starts_with(&pod.path)));
        if pod.is_some_and(|pod| is_variable(pod, path) || is_container(pod, path) && pod.is_ours(node)) {
            return false;
        }

        let found = search(node.text().unwrap_or_default());
        if !found.is_empty() {
            let location = |line| Location::new(object, node, &yaml::show(path), line);
            results.remember(&found, location);
            if !object.ignores_references() && !pod.is_some_and(Pod::ignores_references) {
                results.findings.add(location(found.first_line()), describe(object, pod.is_some(), path));
            }
        }

        true
    });
}

/// Leaves out the data of a Secret or ConfigMap, our annotations, and what the cluster has added.
pub(super) fn walk<'a>(object: &Object<'a>, visit: &mut dyn FnMut(&[Step<'a>], &'a Node) -> bool) {
    object.node.walk(&mut |path, node| match path {
        [Step::Key("status")] | [Step::Key("metadata"), Step::Key("managedFields")] => false,
        [Step::Key(field)] if is_data_field(object, field) => false,
        [
            Step::Key("metadata"),
            Step::Key("annotations"),
            Step::Key("kubectl.kubernetes.io/last-applied-configuration"),
        ] => false,
        [.., Step::Key("annotations"), Step::Key(name)] if name.starts_with(PREFIX) => false,
        _ => visit(path, node),
    });
}

fn is_container(pod: &Pod<'_>, path: &[Step<'_>]) -> bool {
    let in_pod = path.get(pod.path.len()..).unwrap_or_default();
    matches!(in_pod, [Step::Key("spec"), Step::Key("containers" | "initContainers"), Step::Index(_)])
}

fn is_variable(pod: &Pod<'_>, path: &[Step<'_>]) -> bool {
    matches!(path, [container @ .., Step::Key("env"), Step::Index(_), Step::Key("value")] if is_container(pod, container))
}

fn describe(object: &Object<'_>, has_pod: bool, path: &[Step<'_>]) -> Message {
    let is_argument = matches!(path, [.., Step::Key("args" | "command"), Step::Index(_)]);
    let is_of_container = matches!(path, [.., Step::Index(_), _, _]);
    if has_pod && is_argument && is_of_container {
        message::in_argument()
    } else if has_pod || is_data_field(object, "data") {
        message::in_other_field()
    } else {
        message::unknown_kind(object.kind)
    }
}
