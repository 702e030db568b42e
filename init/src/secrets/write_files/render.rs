//! Computes the content of all files from new values, and from the current files for all other sources.

mod secrets;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use references::encode;
use references::line::{Format, MODE, Target};
use references::place::{Place, Refusal, Removed};

use super::convert::{Content, comparable, contents};
use super::env_file;
use super::variable_files::{Fallback, VariableFiles};
use crate::exit::{Cause, ExitError};
use crate::secrets::certificates::KEY_FILE;
use crate::secrets::plan::snapshot::{Destination, PRIVATE_MODE, SNAPSHOT_FILE};
use crate::secrets::plan::template::{Resolved, Template};
use crate::secrets::plan::{Entry, Plan};
use crate::secrets::read_vault::values::{COUNTDOWN, Values};
use crate::secrets::tree::{FILES_MAX, File, TOTAL_BYTES_MAX, Tree};

const DAMAGED: &str = "its file in SECRET_ENV_PATH is damaged. Delete the pod";

const POD_LIMITS: Limits = Limits { files_remedy: "Use format=json", bytes_remedy: "Use fewer", reserved_bytes: 0 };

/// The values of one entry, each with its key in a directory, or with an empty key.
type Parts<'a> = Vec<(&'a str, &'a [u8])>;

/// Each volume that has followed an edit has its new templates.
type Edits = BTreeMap<usize, Vec<Template>>;

/// The content of all volumes.
#[derive(Clone, Default)]
pub(crate) struct Trees {
    pub(crate) files: Tree,
    pub(crate) env: Tree,
    /// The copies of Secrets and ConfigMaps, in the order of the plan.
    pub(crate) copies: Vec<Tree>,
}

/// Collects the files, and counts their bytes.
struct Output<'a> {
    plan: &'a Plan,
    trees: Trees,
    variables: VariableFiles<'a>,
    bytes: usize,
    limits: &'static Limits,
}

/// The words for more than [`FILES_MAX`] files, and for more than [`TOTAL_BYTES_MAX`].
struct Limits {
    files_remedy: &'static str,
    bytes_remedy: &'static str,
    /// This much of the total is set aside for other files.
    reserved_bytes: usize,
}

pub(crate) fn render(plan: &Plan, answers: &[(usize, &Values)], current: &Trees) -> Result<Trees, ExitError> {
    if plan.writes_secrets {
        return Ok(secrets::render(plan, answers, current));
    }

    let mut output = Output::new(plan);
    for entry in &plan.entries {
        let added = output.add_entry(entry, answer_for(entry, answers), current);
        added.map_err(|why| of_entry(entry, entry_error(plan, entry, &why)))?;
    }

    if let Some(resolved) = &plan.resolved {
        output.add_objects(resolved, current)?;
    }

    output.variables.write(&mut output.trees.env);
    Ok(output.trees)
}

fn answer_for<'a>(entry: &Entry, answers: &[(usize, &'a Values)]) -> Option<&'a Values> {
    answers.iter().find(|(source, _)| *source == entry.source).map(|(_, values)| *values)
}

/// Whether [`render`] would leave the content of this entry as it is.
pub(super) fn is_rendered(plan: &Plan, entry: &Entry, values: &Values, current: &Trees) -> bool {
    if only_counted_down(entry, values, current) {
        return true;
    }

    let (Some(old), Ok(mut new)) = (current.parts(entry), placed_contents(plan, entry, values)) else { return false };
    if old.len() != new.len() {
        return false;
    }

    new.sort_by(|(a, _), (b, _)| a.cmp(b));
    for ((old_key, old), (new_key, new)) in old.iter().zip(&new) {
        if old_key != new_key || comparable(entry, old) != comparable(entry, new) {
            return false;
        }
    }

    true
}

/// The message for each entry and each text that does not fit its secret, so that one failed start names them all.
pub(crate) fn all_errors(plan: &Plan, answers: &[(usize, &Values)]) -> Vec<String> {
    let mut output = Output::new(plan);
    let mut errors = Vec::new();
    let mut written = BTreeSet::new();

    for (index, entry) in plan.entries.iter().enumerate() {
        let Some(values) = answer_for(entry, answers) else { continue };
        match output.add_new(entry, values, &Trees::default()) {
            Ok(()) => _ = written.insert(index),
            Err(why) => errors.push(entry_error(plan, entry, &why)),
        }
    }

    if let Some(resolved) = &plan.resolved {
        output.trees.copies.resize(resolved.volumes.len(), Tree::new());
        let complete =
            resolved.templates.iter().filter(|template| template.parts().all(|part| written.contains(&part)));
        errors.extend(complete.filter_map(|template| Some(output.add_template(template).err()?.what)));
    }

    errors
}

fn entry_error(plan: &Plan, entry: &Entry, why: &str) -> String {
    format!("Cannot write {} from {}: {why}.", plan.describe_target(entry), plan.reference(entry))
}

fn of_entry(entry: &Entry, what: String) -> ExitError {
    ExitError::new(Cause::Secret, what).about_key(entry.key.as_ref().map(|key| encode(key).to_string()))
}

/// The kubelet puts a part of a variable into its text, so the part must have the form for its place.
fn placed_contents<'a>(plan: &Plan, entry: &Entry, values: &'a Values) -> Result<Vec<(Cow<'a, str>, Content)>, String> {
    let mut all = contents(entry, values)?;
    let Some(place) = plan.variable_places.of_part(&entry.target) else { return Ok(all) };
    if all.is_empty() {
        all.push(Default::default());
    }

    for (_, content) in &mut all {
        let written = place.write(content).and_then(|written| match written.removed {
            Removed::Nothing => Ok(written.bytes.into_owned()),
            Removed::Quotes => Err(Refusal::Format),
            Removed::Dashes(_) => Err(Refusal::LastLineBreak),
        });
        *content = written.map_err(|refusal| refused(plan, entry, place, &refusal))?.into();
    }

    Ok(all)
}

fn refused(plan: &Plan, entry: &Entry, place: &Place, refusal: &Refusal) -> String {
    let decode = if entry.options.is_base64 { " decode=base64" } else { "" };
    let optional = if entry.options.is_optional { " optional" } else { "" };

    format!("{refusal}. {}", place.remedy(refusal, &(plan.reference(entry) + optional + decode)))
}

/// Whether the files have the whole secret, with an older countdown.
fn only_counted_down(entry: &Entry, values: &Values, current: &Trees) -> bool {
    let Some(parts) = current.parts(entry).filter(|_| values.counts_down && entry.key.is_none()) else { return false };
    match (&entry.target, parts.as_slice()) {
        (Target::File(_), [(_, json)]) => {
            let old = str::from_utf8(json).ok().and_then(Values::parse);
            old.is_some_and(|old| without_countdown(old.keys.iter()).eq(without_countdown(values.keys.iter())))
        }
        _ => {
            let new = values.keys.iter().map(|(key, value)| (key, Content::new(value.as_bytes().to_vec())));
            let old = parts.iter().map(|(key, value)| ((*key).into(), Content::new(value.to_vec())));
            without_countdown(old).eq(without_countdown(new))
        }
    }
}

fn without_countdown<K: AsRef<str>, V>(parts: impl Iterator<Item = (K, V)>) -> impl Iterator<Item = (K, V)> {
    parts.filter(|(key, _)| key.as_ref() != COUNTDOWN)
}

pub(super) fn current_templates<'a>(resolved: &'a Resolved, edits: &'a Edits) -> Vec<&'a Template> {
    let is_unedited = |template: &&Template| template.volume().is_none_or(|volume| !edits.contains_key(&volume));
    resolved.templates.iter().filter(is_unedited).chain(edits.values().flatten()).collect()
}

impl Trees {
    /// Returns `None` if a saved edit is damaged. The parser's error may quote the content.
    pub(super) fn edits(&self, resolved: &Resolved) -> Option<Edits> {
        let saved = (0..resolved.volumes.len()).filter_map(|volume| Some((volume, self.env.get(&edit_name(volume))?)));
        let parse = |(volume, file): (usize, &File)| {
            let templates: Vec<Template> = serde_json::from_slice(&file.content).ok()?;
            templates.iter().all(|template| template.volume() == Some(volume)).then_some((volume, templates))
        };
        saved.map(parse).collect()
    }

    /// What the volume has for this entry. `None`: nothing, although the entry is not optional.
    pub(super) fn parts(&self, entry: &Entry) -> Option<Parts<'_>> {
        self.written_parts(entry).or(entry.options.is_optional.then(Parts::new))
    }

    fn written_parts(&self, entry: &Entry) -> Option<Parts<'_>> {
        match &entry.target {
            Target::File(name) => Some(vec![("", self.files.get(name)?.content.as_slice())]),
            Target::Directory(name) => {
                let from_name = self.files.range(name.clone()..);
                let inside = from_name.map_while(|(path, file)| Some((path.strip_prefix(name)?, &**file.content)));
                Some(inside.collect::<Parts<'_>>()).filter(|parts| !parts.is_empty())
            }
            Target::Variable { container, name } => {
                let file = self.env.get(&env_file::file_name(container))?;
                let (_, value) = env_file::variables(&file.content).find(|(other, _)| *other == name.as_bytes())?;
                Some(vec![("", value)])
            }
            Target::Part { number, .. } => Some(vec![("", self.env.get(&part_name(*number))?.content.as_slice())]),
        }
    }
}

impl<'a> Output<'a> {
    fn new(plan: &'a Plan) -> Self {
        let mut variables = VariableFiles::new(plan);
        for entry in &plan.entries {
            if let Target::Variable { container, .. } = &entry.target {
                variables.add_container(container);
            }
        }

        Self { plan, trees: Trees::default(), variables, bytes: 0, limits: &POD_LIMITS }
    }

    /// Without `values`, the entry keeps what the current files have.
    fn add_entry(&mut self, entry: &Entry, values: Option<&Values>, current: &Trees) -> Result<(), String> {
        if let Some(values) = values.filter(|values| !only_counted_down(entry, values, current)) {
            return self.add_new(entry, values, current);
        }

        let parts = current.parts(entry).ok_or("it was removed from the volume. Restart the container")?;
        parts.iter().try_for_each(|(key, value)| self.add(entry, key, value.to_vec().into()))
    }

    fn add_new(&mut self, entry: &Entry, values: &Values, current: &Trees) -> Result<(), String> {
        let stores = entry.options.is_pkcs12().then(|| current.parts(entry)).flatten().unwrap_or_default();
        for (key, new) in placed_contents(self.plan, entry, values)? {
            let is_same = |old: &[u8]| comparable(entry, old) == comparable(entry, &new);
            let unchanged = stores.iter().find(|(name, old)| *name == key && is_same(old));
            self.add(entry, &key, unchanged.map_or(new, |(_, old)| old.to_vec().into()))?;
        }

        Ok(())
    }

    fn add(&mut self, entry: &Entry, key: &str, content: Content) -> Result<(), String> {
        self.count(content.len())?;
        match &entry.target {
            Target::File(name) | Target::Directory(name) => {
                let is_public = entry.options.format == Some(Format::Tls) && key != KEY_FILE;
                let mode = if is_public { MODE } else { entry.options.mode() };
                self.trees.files.insert(format!("{name}{key}"), File { mode, content });
                if self.trees.files.len() > FILES_MAX {
                    return Err(format!("there are more than {FILES_MAX} files. {}", self.limits.files_remedy));
                }
            }
            Target::Variable { container, name } => {
                let may_be_unset =
                    entry.options.is_optional && self.plan.variable_places.of_part(&entry.target).is_none();
                self.define(container, name, &content, if may_be_unset { Fallback::Unset } else { Fallback::Empty })?;
            }
            Target::Part { number, .. } => {
                self.trees.env.insert(part_name(*number), File { mode: PRIVATE_MODE, content });
            }
        }

        Ok(())
    }

    /// After all entries, because the texts need their values.
    fn add_objects(&mut self, resolved: &Resolved, current: &Trees) -> Result<(), ExitError> {
        let edited = self.add_edits(resolved, current)?;
        let templates = current_templates(resolved, &edited);

        let bytes = self.copy_objects(resolved, &templates, current);
        self.count(bytes).map_err(|why| ExitError::new(Cause::Secret, format!("Cannot copy the objects: {why}.")))?;

        for container in &resolved.containers {
            self.variables.add_container(container);
        }

        templates.into_iter().try_for_each(|template| self.add_template(template))
    }

    /// Adds all that has no reference, and returns its size.
    fn copy_objects(&mut self, resolved: &Resolved, templates: &[&Template], current: &Trees) -> usize {
        let (snapshot, copies) = match &resolved.start_files {
            Some(start) => (Some(&start.snapshot), &start.copies),
            None => (current.env.get(SNAPSHOT_FILE), &current.copies),
        };
        self.trees.env.extend(snapshot.map(|file| (SNAPSHOT_FILE.to_owned(), file.clone())));
        self.trees.copies.clone_from(copies);

        for template in templates {
            if let Destination::File { volume, path, .. } = &template.destination {
                self.trees.copies[*volume].remove(path);
            }
        }

        self.trees.copies.iter().flat_map(Tree::values).chain(snapshot).map(|file| file.content.len()).sum()
    }

    /// Keeps the saved edits, and returns the templates of each edited volume.
    fn add_edits(&mut self, resolved: &Resolved, current: &Trees) -> Result<Edits, ExitError> {
        let failed = |why: &str| ExitError::new(Cause::Secret, format!("Cannot use the edited texts: {why}."));
        let edited = current.edits(resolved).ok_or_else(|| failed(DAMAGED))?;
        for name in edited.keys().copied().map(edit_name) {
            let file = current.env[&name].clone();
            self.count(file.content.len()).map_err(|why| failed(&why))?;
            self.trees.env.insert(name, file);
        }

        Ok(edited)
    }

    fn add_template(&mut self, template: &Template) -> Result<(), ExitError> {
        let plan = self.plan;
        let unresolved = |why: &str| format!("Cannot resolve {}: {why}.", template.origin);
        let failed = |why: String| ExitError::new(Cause::Secret, unresolved(&why));

        let is_absent = |number: &usize| !self.trees.env.contains_key(&part_name(*number));
        if template.parts().filter(is_absent).any(|number| !plan.entries[number].options.is_optional) {
            return Err(failed(DAMAGED.to_owned()));
        }
        if template.volume().is_some() && template.is_one_reference() && template.parts().all(|part| is_absent(&part)) {
            return Ok(());
        }
        let part = |number| self.trees.env.get(&part_name(number)).map_or_default(|file| file.content.as_slice());

        let content = template.fill(plan, part, TOTAL_BYTES_MAX - self.bytes).map_err(|unfit| {
            let number = template.parts().nth(unfit.reference).expect("each reference of a text is one of its parts");
            let entry = &plan.entries[number];
            let why = refused(plan, entry, &unfit.place, &unfit.refusal);
            let place = format!("{}, line {}", template.origin, unfit.line);
            of_entry(entry, format!("Cannot write the value in {place} from {}: {why}.", plan.reference(entry)))
        })?;

        // If no variable can hold the text, this is its likely cause.
        let is_refused = |number: &usize| env_file::definition("", part(*number)).is_err();
        let cause = template.volume().is_none().then(|| template.parts().find(is_refused).or(template.parts().next()));
        self.count(content.len()).map_err(failed)?;

        match &template.destination {
            Destination::File { volume, path, mode } => {
                self.trees.copies[*volume].insert(path.clone(), File { mode: *mode, content });
                Ok(())
            }
            Destination::Variable { container, key } => {
                self.define(container, key, &content, Fallback::Reference).map_err(|why| match cause.flatten() {
                    Some(number) => {
                        let entry = &plan.entries[number];
                        let what = format!("Cannot write {} from {}: {why}.", template.origin, plan.reference(entry));
                        of_entry(entry, what)
                    }
                    None => failed(why),
                })
            }
        }
    }

    fn define(&mut self, container: &str, name: &str, value: &[u8], fallback: Fallback) -> Result<(), String> {
        let added_bytes = self.variables.define(container, name, value, fallback)?;

        self.count(added_bytes)
    }

    fn count(&mut self, bytes: usize) -> Result<(), String> {
        let total = self.bytes.saturating_add(bytes);
        if total > TOTAL_BYTES_MAX {
            let mebibytes = (TOTAL_BYTES_MAX - self.limits.reserved_bytes) >> 20;
            return Err(format!("the files have more than {mebibytes} MiB in all. {}", self.limits.bytes_remedy));
        }

        self.bytes = total;
        Ok(())
    }
}

/// The file with the templates of a copy that has followed an edit.
pub(super) fn edit_name(volume: usize) -> String {
    format!("edit-{volume}.json")
}

pub(super) fn part_name(number: usize) -> String {
    format!("part-{number}")
}

#[cfg(test)]
mod tests;
