//! Finds what else reads an object that a pod resolves: an operator, or pods whose template is the text of a ConfigMap.

use std::collections::{BTreeSet, HashSet};

use super::keys::{Entry, Keys};
use super::pod_variables::PodCheck;
use super::{Results, fields};
use crate::error::InputError;
use crate::finding::Location;
use crate::message::{self, Need};
use crate::object::Object;
use crate::pod::{CONTAINER_LISTS, Origin, Pod};
use crate::workload;
use crate::yaml::{self, Budget, Input, Node, Step};

/// Kubernetes stores no larger value. The tree of one would need memory beside that of the manifests.
const VALUE_BYTES_MAX: usize = 1 << 20;

/// Checks the fields of `object` that name a Secret or ConfigMap.
pub(super) fn check_fields<'a>(object: &Object<'a>, keys: &Keys<'a>, results: &mut Results) {
    let specs = workload::pods(object).into_iter().filter_map(|pod| pod.node.at(&["spec"]));
    let checked: HashSet<*const Node> = specs.flat_map(container_inputs).map(std::ptr::from_ref).collect();
    fields::walk(object, &mut |path, node| {
        let is_metadata =
            matches!(path.last(), Some(Step::Key("labels" | "matchLabels" | "ownerReferences" | "annotations")));

        // This list only says what the account's pods may mount.
        let is_mountable = object.kind == "ServiceAccount" && matches!(path, [Step::Key("secrets")]);
        if is_metadata || is_mountable || checked.contains(&std::ptr::from_ref(node)) {
            return false;
        }

        let mut report = |name: &str, is_certain| {
            let location = Location::new(object, node, &yaml::show(path), 1);
            results.findings.add(location, message::other_reader(&object.full_name(), name, is_certain));
        };

        let field = path.iter().rev().find_map(Step::key).unwrap_or_default();
        // KEDA looks such a variable up in the workload that it scales.
        if let Some(name) = node.text().filter(|name| field.ends_with("FromEnv") && results.variables.contains(*name)) {
            report(&format!("the variable {name}"), true);
        }

        let Some(name) = node.text().or(node.text_at(&["name"])) else { return true };
        let namespace = node.text_at(&["namespace"]).or(object.namespace);
        for kind in named_kinds(field, node) {
            let entries = keys.find(namespace, &format!("{kind}/{name}"));
            let key = node.text_at(&["key"]);
            for entry in entries.iter().filter(|entry| entry.has_reference(key)) {
                let is_certain = needs_value(object, entry);
                if is_certain || entry.hides_reference(key) {
                    report(&entry.data.name, is_certain);
                }
            }
        }

        true
    });
}

/// Whether the object's controller needs the value of a key with a reference.
fn needs_value(reader: &Object<'_>, entry: &Entry<'_>) -> bool {
    let terminates_tls = matches!(reader.group, "networking.k8s.io" | "gateway.networking.k8s.io");
    let has_key_pair = ["tls.crt", "tls.key"].into_iter().any(|key| entry.has_reference(Some(key)));

    terminates_tls && has_key_pair || entry.object.is_pull_secret()
}

/// The check of a pod covers these fields. The kubelet or a CSI driver reads what the others name.
fn container_inputs(spec: &Node) -> impl Iterator<Item = &Node> {
    let volumes = spec.items_at(&["volumes"]).iter();
    let sources = volumes.flat_map(|volume| ["secret", "configMap", "projected"].map(|field| volume.at(&[field])));
    sources.chain(CONTAINER_LISTS.map(|list| spec.at(&[list]))).flatten()
}

/// Many objects of a release share one name, so the field or its neighbours must say what kind it names.
fn named_kinds(field: &str, node: &Node) -> &'static [&'static str] {
    let hint = node.text_at(&["kind"]).unwrap_or(field).to_ascii_lowercase();
    if hint.contains("configmap") {
        &["configmap"]
    } else if hint.contains("secret") && !hint.contains("store") && !hint.ends_with("namespace") {
        &["secret"]
    } else if node.at(&["key"]).is_some() {
        &["secret", "configmap"]
    } else {
        &[]
    }
}

/// Checks the pod templates in the values of all Secrets and ConfigMaps.
pub(super) fn check_data(keys: &Keys<'_>, results: &mut Results) -> Result<(), InputError> {
    let mut used = Budget::default();
    for entry in keys.all.iter().filter(|entry| entry.is_checked()) {
        for (key, content) in &entry.data.values {
            let text = str::from_utf8(&content.bytes).unwrap_or_default();
            let has_containers = text.contains("containers:") || text.contains("\"containers\"");
            if !has_containers || text.len() > VALUE_BYTES_MAX {
                continue;
            }

            let mut steps = BTreeSet::new();
            match yaml::parse(&Input::new("", text.to_owned().into()), &mut used) {
                Ok(documents) => {
                    for pod in documents.iter().flat_map(|one| workload::by_shape(&one.root, Origin::BuiltIn)) {
                        steps.extend(missing_steps(entry.object, pod, keys, results)?);
                    }
                }
                Err(_) => steps = guessed_steps(entry, text, keys),
            }

            if !steps.is_empty() {
                let message = message::embedded_template(&entry.object.full_name(), &steps);
                results.findings.add(entry.location(key, 1), message);
            }
        }
    }

    Ok(())
}

/// The application completes such a template, so its other findings would be guesses.
fn missing_steps<'a>(
    holder: &'a Object<'a>,
    pod: Pod<'a>,
    keys: &Keys<'a>,
    results: &mut Results,
) -> Result<BTreeSet<String>, InputError> {
    keys.count_reads(holder.namespace, &pod)?;

    let mut own = Results { listing: results.listing.take(), ..Results::default() };
    let without_effect = if pod.has_label() { Vec::new() } else { pod.resolved() };
    let mut steps = PodCheck::new(holder, pod, &mut own).run(keys, None)?.steps;
    let known = without_effect.iter().filter(|name| !keys.find(holder.namespace, name).is_empty());
    steps.extend(known.map(|name| Need::Object(name).step()));
    results.listing = own.listing;
    Ok(steps)
}

/// A template with placeholders may not be YAML. Then each word may be the name of a Secret.
fn guessed_steps<'a>(holder: &Entry<'a>, text: &str, keys: &Keys<'a>) -> BTreeSet<String> {
    if !text.contains("secret") || text.contains("pod.boostport.com/vault-") {
        return BTreeSet::new();
    }

    let words: HashSet<&str> = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '.').collect();
    let name = |word| zeroize::Zeroizing::new(["secret/", word].concat());
    let entries = words.into_iter().flat_map(|word| keys.find(holder.object.namespace, &name(word)));
    entries.filter(|entry| entry.hides_reference(None)).map(|entry| Need::Object(&entry.data.name).step()).collect()
}
