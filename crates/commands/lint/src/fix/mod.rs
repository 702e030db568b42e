//! `--fix`: adds to each pod template and each reference what it lacks, and checks the result.

mod kustomize;
mod patch;
mod splice;

use zeroize::Zeroizing;

pub(crate) use self::patch::Login;
use self::splice::Splices;
use crate::check::{Change, Check, DataEdit, Options, Report};
use crate::error::InputError;
use crate::object::Manifests;
use crate::yaml::{self, Input};

const ROUNDS: usize = 3;

pub(crate) struct Fixed {
    /// What remains.
    pub(crate) report: Report,
    pub(crate) manifests: Zeroizing<String>,
}

pub(crate) fn fix(inputs: &[Input], options: &Options<'_>, login: &Login) -> Result<Fixed, InputError> {
    let mut fixed = inputs.to_vec();
    // The first round may only rewrite documents, and the last one only checks the result.
    for round in 1..=ROUNDS {
        let manifests = Manifests::parse(&fixed, options.used)?;
        let objects = manifests.objects(options.namespace)?;
        let check = Check::start(&objects, options)?;

        let changed = check.changes.iter().map(|change| change.object);
        let changed = changed.chain(check.decodings.iter().map(|edit| edit.object));
        let changed: Vec<_> = changed.chain(check.unmarked.iter().copied()).collect();
        if changed.is_empty() || round == ROUNDS {
            // The report is of the references as the chart has got them, because it may have hashed that text.
            let encodings = check.encodings();
            let manifests = join(&edited(&fixed, |splices| add_data(splices, &encodings)));
            return Ok(Fixed { report: check.finish()?, manifests });
        }

        // With an anchor, a new label could also become a part of the selector.
        let others: Vec<_> = changed.into_iter().filter(|object| !object.document.is_simple).collect();
        fixed = edited(&fixed, |splices| {
            for object in &others {
                splices[object.input_index].rewrite(&object.document.root);
            }
            if others.is_empty() {
                add_data(splices, &check.decodings);
                for object in &check.unmarked {
                    splices[object.input_index].merge(object.node, &patch::mark());
                }
                check
                    .changes
                    .iter()
                    .for_each(|change| add_change(&mut splices[change.object.input_index], change, login));
            }
        });
    }

    unreachable!("the last round returns")
}

fn edited(inputs: &[Input], add: impl FnOnce(&mut [Splices<'_>])) -> Vec<Input> {
    let mut splices: Vec<Splices<'_>> = inputs.iter().map(|input| Splices::new(&input.text)).collect();
    add(&mut splices);

    inputs.iter().zip(splices).map(|(input, splices)| input.edited(&splices.new)).collect()
}

fn add_change(splices: &mut Splices<'_>, change: &Change<'_>, login: &Login) {
    splices.merge(change.pod.node, &patch::metadata(change, login));
    for (container, variables) in patch::containers(change) {
        splices.merge(container.node, &variables);
    }
}

/// A value with an anchor stays as it is, because an alias may repeat it in another format.
fn add_data(splices: &mut [Splices<'_>], edits: &[DataEdit<'_>]) {
    for edit in edits.iter().filter(|edit| edit.object.document.is_simple) {
        splices[edit.object.input_index].merge(edit.object.node, &patch::data(edit));
    }
}

fn join(inputs: &[Input]) -> Zeroizing<String> {
    let is_json = inputs.len() > 1 && inputs.iter().all(|input| yaml::is_json(&input.text));
    let mut parts = Vec::new();
    for (index, input) in inputs.iter().enumerate() {
        if index > 0 {
            let has_line_break = inputs[index - 1].text.ends_with('\n');
            parts.extend([if has_line_break { "" } else { "\n" }, if is_json { "" } else { "---\n" }]);
        }
        parts.push(input.text.as_str());
    }

    parts.concat().into()
}

/// The changes of [`fix`], as the field `patches` of a Kustomization.
///
/// They lack the encodings, which the init container finds by itself. Such a patch would copy a chart's file into Git.
pub(crate) fn patches(inputs: &[Input], options: &Options<'_>, login: &Login) -> Result<String, InputError> {
    let manifests = Manifests::parse(inputs, options.used)?;
    let objects = manifests.objects(options.namespace)?;
    if objects.is_empty() {
        return Err(InputError::NothingToPatch);
    }

    let check = Check::start(&objects, options)?;
    Ok(kustomize::patches(&check, login))
}
