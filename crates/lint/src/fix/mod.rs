//! `--fix`: adds to each pod template what it lacks, and checks the result.

mod kustomize;
mod patch;
mod splice;

use zeroize::Zeroizing;

pub(crate) use self::patch::Login;
use self::splice::Splices;
use crate::check::{Change, Check, Options, Report};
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
        if check.changes.is_empty() || round == ROUNDS {
            return Ok(Fixed { report: check.finish()?, manifests: join(&fixed) });
        }

        // With an anchor, a new label could also become a part of the selector.
        let (simple, others): (Vec<_>, Vec<_>) =
            check.changes.iter().partition(|change| change.object.document.is_simple);
        fixed = if others.is_empty() {
            apply(&fixed, simple, |splices, change| {
                splices.merge(change.pod.node, &patch::metadata(change, login));
                for (container, variables) in patch::containers(change) {
                    splices.merge(container.node, &variables);
                }
            })
        } else {
            apply(&fixed, others, |splices, change| splices.rewrite(&change.object.document.root))
        };
    }

    unreachable!("the last round returns")
}

fn apply(inputs: &[Input], changes: Vec<&Change<'_>>, add: impl Fn(&mut Splices<'_>, &Change<'_>)) -> Vec<Input> {
    let mut splices: Vec<Splices<'_>> = inputs.iter().map(|input| Splices::new(&input.text)).collect();
    for change in changes {
        add(&mut splices[change.object.input_index], change);
    }
    inputs.iter().zip(splices).map(|(input, splices)| input.edited(&splices.new)).collect()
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
pub(crate) fn patches(inputs: &[Input], options: &Options<'_>, login: &Login) -> Result<String, InputError> {
    let manifests = Manifests::parse(inputs, options.used)?;
    let objects = manifests.objects(options.namespace)?;
    if objects.is_empty() {
        return Err(InputError::NothingToPatch);
    }
    Ok(kustomize::patches(&Check::start(&objects, options)?.changes, login))
}
