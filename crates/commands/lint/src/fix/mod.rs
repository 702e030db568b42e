//! `--fix`: adds to each pod template and each reference what it lacks, and checks the result.

pub(crate) mod all_keys;
mod kustomize;
mod patch;
mod splice;

use std::collections::BTreeMap;

use zeroize::Zeroizing;

pub(crate) use self::patch::Login;
use self::splice::Splices;
use crate::check::{Change, Check, DataEdit, Options, Report};
use crate::error::InputError;
use crate::object::{Manifests, Object};
use crate::yaml::{self, Edits, Input};

const ROUNDS: usize = 3;

pub(crate) struct Fixed {
    /// What remains.
    pub(crate) report: Report,
    pub(crate) manifests: Zeroizing<String>,
}

/// The splices of each document that changes, by its place.
#[derive(Default)]
struct Changes<'a>(BTreeMap<(usize, usize), (&'a yaml::Document, Splices<'a>)>);

impl<'a> Changes<'a> {
    fn of(&mut self, object: &Object<'a>) -> &mut Splices<'a> {
        let document = object.document;

        &mut self.0.entry(object.place).or_insert_with(|| (document, Splices::new(&document.input.text))).1
    }

    /// Returns the new text of each document.
    fn apply(self) -> BTreeMap<(usize, usize), Input> {
        let edited = |(place, (document, splices)): (_, (&yaml::Document, Splices<'_>))| {
            (place, document.input.edited(&document.range, &splices.new))
        };

        self.0.into_iter().map(edited).collect()
    }
}

pub(crate) fn fix(inputs: &[Input], options: &Options<'_>, login: &Login) -> Result<Fixed, InputError> {
    let mut manifests = Manifests::parse(inputs, options.used)?;
    // For each input, the new text of the documents that have changed. Only those are parsed again.
    let mut edits = vec![Edits::new(); inputs.len()];
    let ranges =
        Vec::from_iter(manifests.documents.iter().map(|all| Vec::from_iter(all.iter().map(|one| one.range.clone()))));
    let mut note = |(input, index): (usize, usize), text: &Input| {
        let range = &ranges[input][index];
        edits[input].insert((range.start, range.end), Zeroizing::clone(&text.text));
    };

    // The first round may only rewrite documents, and the last one only checks the result.
    for round in 1..=ROUNDS {
        let objects = manifests.objects(options.namespace)?;
        let check = Check::start(&objects, options)?;

        let changed = changes(&check, login).apply();
        if changed.is_empty() || round == ROUNDS {
            // The report is of the references as the chart has got them, because it may have hashed that text.
            let mut encoded = Changes::default();
            add_data(&mut encoded, &check.encodings());
            encoded.apply().iter().for_each(|(place, text)| note(*place, text));

            let report = check.finish()?;
            drop(objects);
            drop(manifests);

            let fixed = inputs.iter().zip(&edits).map(|(input, edits)| input.edited(&(0..input.text.len()), edits));
            return Ok(Fixed { report, manifests: join(&Vec::from_iter(fixed)) });
        }

        drop(check);
        for (place, text) in changed {
            note(place, &text);
            manifests.replace(place, &text)?;
        }
    }

    unreachable!("the last round returns")
}

fn changes<'a>(check: &Check<'a>, login: &Login) -> Changes<'a> {
    let mut changes = Changes::default();
    let changed = check.changes.iter().map(|change| change.object);
    let changed = changed.chain(check.decodings.iter().map(|edit| edit.object)).chain(check.unmarked.iter().copied());

    // With an anchor, a new label could also become a part of the selector.
    for object in changed.filter(|object| !object.document.is_simple) {
        changes.of(object).rewrite(&object.document.root);
    }
    if !changes.0.is_empty() {
        return changes;
    }

    add_data(&mut changes, &check.decodings);
    for object in &check.unmarked {
        changes.of(object).merge(object.node, &patch::mark(object));
    }
    for change in &check.changes {
        add_change(changes.of(change.object), change, login);
    }
    changes
}

fn add_change(splices: &mut Splices<'_>, change: &Change<'_>, login: &Login) {
    splices.merge(change.pod.node, &patch::metadata(change, login));
    for (container, variables) in patch::containers(change) {
        splices.merge(container.node, &variables);
    }
}

/// A value with an anchor stays as it is, because an alias may repeat it in another format.
fn add_data<'a>(changes: &mut Changes<'a>, edits: &[DataEdit<'a>]) {
    for edit in edits.iter().filter(|edit| edit.object.document.is_simple) {
        changes.of(edit.object).merge(edit.object.node, &patch::data(edit));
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
