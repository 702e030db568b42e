//! Computes the files of a pod that writes Kubernetes Secrets. An error stops only the Secret that it belongs to.

use std::collections::BTreeSet;

use references::line::Target;

use super::{Limits, Output, Trees, answer_for};
use crate::secrets::plan::{Entry, Plan};
use crate::secrets::read_vault::values::{COUNTDOWN, Values};
use crate::secrets::write_files::Errors;

const MOVE_SOME: &str = "Move some Secrets to another release";

/// The reserve is for the errors, the paths in the bundle, and the texts of the release's one ConfigMap.
const LIMITS: Limits = Limits { files_remedy: MOVE_SOME, bytes_remedy: MOVE_SOME, reserved_bytes: 2 << 20 };

const HAS_LEASE: &str = "it has a lease, which would end with this pod while others still use the Secret. Give each \
                         pod that needs it the label and its own reference. For a certificate, turn off generate_lease in \
                         the PKI role, and restart this pod";

pub(super) fn render(plan: &Plan, answers: &[(usize, &Values)], current: &Trees) -> Trees {
    let mut output = Output { bytes: LIMITS.reserved_bytes, limits: &LIMITS, ..Output::new(plan) };
    let templates = Vec::from_iter(plan.resolved.iter().flat_map(|resolved| &resolved.templates));
    if let Some(resolved) = &plan.resolved {
        output.copy_objects(resolved, &templates, current);
    }

    // A limit must stop the Secret that has grown, so those that have fitted before come first.
    let earlier = Errors::read(&current.files).unwrap_or_default();
    let mut secrets = Vec::from_iter(&plan.secrets);
    secrets.sort_by_cached_key(|(name, secret)| {
        let has_new_values = secret.entries.iter().any(|index| answer_for(&plan.entries[*index], answers).is_some());
        (earlier.secrets.contains_key(*name), has_new_values)
    });

    let mut errors = Errors::default();
    // Several texts may have the same reference.
    let mut added = BTreeSet::new();
    for (name, secret) in secrets {
        for index in secret.entries.iter().filter(|index| added.insert(**index)) {
            let entry = &plan.entries[*index];
            let values = answer_for(entry, answers);
            let lasting = earlier.entries.get(index).filter(|_| values.is_none()).cloned();

            errors
                .entries
                .extend(lasting.or_else(|| add(&mut output, entry, values, current).err()).map(|why| (*index, why)));
        }

        // The message of an entry that is still to be read is empty, and so the least.
        let of_entry = secret.entries.iter().filter_map(|index| errors.entries.get(index)).max();
        let error = secret.invalid.as_ref().or(of_entry).cloned().or_else(|| {
            secret.templates.iter().find_map(|index| Some(output.add_template(templates[*index]).err()?.what))
        });
        errors.secrets.extend(error.map(|message| (name.clone(), message)));
    }

    // The texts are repeated among the files, so that all keys of a Secret change in one step.
    let mut trees = output.trees;
    trees.files.extend(trees.copies.iter().flatten().map(|(path, file)| (path.clone(), file.clone())));
    errors.write(&mut trees.files);
    trees
}

/// Adds all files of the entry, or none.
fn add(output: &mut Output<'_>, entry: &Entry, values: Option<&Values>, current: &Trees) -> Result<(), String> {
    let bytes = output.bytes;
    let added = match values {
        Some(values) if values.has_lease => Err(HAS_LEASE.to_owned()),
        _ => output.add_entry(entry, values, current),
    };

    match (&added, &entry.target) {
        // It would be wrong a second later, and each start of the pod would change the Secret.
        (Ok(()), Target::Directory(name)) if values.is_some_and(|values| values.counts_down) => {
            output.trees.files.remove(&format!("{name}{COUNTDOWN}"));
        }
        (Err(_), Target::Directory(name)) => output.trees.files.retain(|path, _| !path.starts_with(name)),
        (Err(_), Target::File(name)) => _ = output.trees.files.remove(name),
        _ => {}
    }

    added.map_err(|why| {
        output.bytes = bytes;
        // The chart has chosen the names of the files, so the message leaves them out.
        format!("Cannot use {}: {why}.", output.plan.reference(entry))
    })
}
