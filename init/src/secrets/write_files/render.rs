//! Computes the content of all files from new values, and from the current files for all other sources.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, general_purpose};
use references::encode;
use references::line::{MODE, Target, is_file_name};
use zeroize::Zeroizing;

use super::{env_file, format};
use crate::exit::{Cause, ExitError};
use crate::secrets::plan::snapshot::{Destination, PRIVATE_MODE, SNAPSHOT_FILE};
use crate::secrets::plan::template::{Resolved, Template};
use crate::secrets::plan::{Entry, Plan};
use crate::secrets::read_vault::values::{COUNTDOWN, Values};
use crate::secrets::tree::{FILES_MAX, File, TOTAL_BYTES_MAX, Tree};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    general_purpose::PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How much of a list of keys an error shows, so that it fits into a log line.
const KEYS_BYTES_MAX: usize = 600;

const DAMAGED: &str = "its file in SECRET_ENV_PATH is damaged. Delete the pod";

type Content = Zeroizing<Vec<u8>>;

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
#[derive(Default)]
struct Output {
    trees: Trees,
    definitions: BTreeMap<String, Vec<Content>>,
    bytes: usize,
}

pub(crate) fn render(plan: &Plan, answers: &[(usize, &Values)], current: &Trees) -> Result<Trees, ExitError> {
    let mut output = Output::default();
    for entry in &plan.entries {
        let values = answers.iter().find(|(source, _)| *source == entry.source).map(|(_, values)| *values);
        let added = match values.filter(|values| !only_counted_down(entry, values, current)) {
            Some(values) => output.add_new(entry, values),
            None => match current.parts(entry) {
                Some(parts) => parts.iter().try_for_each(|(key, value)| output.add(entry, key, value.to_vec().into())),
                None => Err("it was removed from the volume. Restart the container".to_owned()),
            },
        };
        added.map_err(|why| ExitError::new(Cause::Secret, entry_error(plan, entry, &why)))?;
    }
    if let Some(resolved) = &plan.resolved {
        output.add_objects(resolved, current)?;
    }
    for (name, definitions) in output.definitions {
        let definitions: Vec<&[u8]> = definitions.iter().map(|definition| definition.as_slice()).collect();
        output.trees.env.insert(name, File { mode: MODE, content: definitions.concat().into() });
    }
    Ok(output.trees)
}

/// The message for each entry that does not fit its secret, such as one with a wrong key.
pub(crate) fn entry_errors(plan: &Plan, answers: &[(usize, &Values)]) -> Vec<String> {
    let error = |entry: &Entry| {
        let (_, values) = answers.iter().find(|(source, _)| *source == entry.source)?;
        Output::default().add_new(entry, values).err().map(|why| entry_error(plan, entry, &why))
    };
    plan.entries.iter().filter_map(error).collect()
}

fn entry_error(plan: &Plan, entry: &Entry, why: &str) -> String {
    let key = entry.key.as_ref().map(|key| format!("#{}", encode(key))).unwrap_or_default();
    format!("Cannot write {} from {}{key}: {why}.", entry.target, plan.sources[entry.source])
}

/// Whether the files have the whole secret, with an older countdown.
fn only_counted_down(entry: &Entry, values: &Values, current: &Trees) -> bool {
    let Some(parts) = current.parts(entry).filter(|_| values.counts_down && entry.key.is_none()) else { return false };
    let new = without_countdown(values.parts());
    match (&entry.target, parts.as_slice()) {
        (Target::File(_), [(_, json)]) => {
            let old = str::from_utf8(json).ok().and_then(Values::parse);
            old.is_some_and(|old| without_countdown(old.parts()) == new)
        }
        _ => without_countdown(parts) == new,
    }
}

fn without_countdown(mut parts: Parts<'_>) -> Parts<'_> {
    parts.retain(|(key, _)| *key != COUNTDOWN);
    parts
}

/// One key, or all keys for a directory.
fn select<'a>(entry: &Entry, values: &'a Values) -> Result<Parts<'a>, String> {
    match &entry.key {
        Some(key) => match values.keys.get(key) {
            Some(value) => Ok(vec![("", value.as_bytes())]),
            None if values.keys.keys().any(|other| starts_with_word(key, other) && !key.contains('#')) => {
                Err("the secret has no such key. If text follows the key, write ${vault:PATH#KEY}".to_owned())
            }
            None if key.contains('#') => {
                Err("the secret has no such key. For a version, write PATH?version=3#KEY".to_owned())
            }
            None => Err(format!("the secret has no such key. Use one of its keys: {}", key_names(values))),
        },
        None if values.keys.is_empty() => Err("the secret has no keys. Add one".to_owned()),
        None => match values.keys.keys().find(|key| !is_file_name(key)) {
            Some(key) => Err(format!(
                "the key {:?} is not a valid file name. Rename it, write each key with NAME=PATH#KEY, or use format=json",
                shorten(key)
            )),
            None => Ok(values.parts()),
        },
    }
}

fn starts_with_word(text: &str, word: &str) -> bool {
    text.strip_prefix(word).is_some_and(|rest| rest.starts_with([',', ';', ':', '@', '/']))
}

/// As they are written in a reference.
fn key_names(values: &Values) -> String {
    let names: Vec<_> = values.keys.keys().map(|key| encode(key).to_string()).collect();
    if names.is_empty() { "it has none".to_owned() } else { shorten(&names.join(", ")) }
}

fn shorten(text: &str) -> String {
    let end = text.floor_char_boundary(KEYS_BYTES_MAX);
    format!("{}{}", &text[..end], if end < text.len() { " (and more)" } else { "" })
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

    /// What the volume has for this entry. `None`: nothing.
    pub(super) fn parts(&self, entry: &Entry) -> Option<Parts<'_>> {
        match &entry.target {
            Target::File(name) => Some(vec![("", self.files.get(name)?.content.as_slice())]),
            Target::Directory(name) => {
                let inside =
                    self.files.iter().filter_map(|(path, file)| Some((path.strip_prefix(name)?, &**file.content)));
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

impl Output {
    fn add_new(&mut self, entry: &Entry, values: &Values) -> Result<(), String> {
        if let Some(format) = entry.options.format {
            return self.add(entry, "", format::write(format, values).map_err(|why| why.to_string())?);
        }
        select(entry, values)?
            .into_iter()
            .try_for_each(|(key, value)| self.add(entry, key, convert(entry, key, value)?))
    }

    fn add(&mut self, entry: &Entry, key: &str, content: Content) -> Result<(), String> {
        self.count(content.len())?;
        match &entry.target {
            Target::File(name) | Target::Directory(name) => {
                self.trees.files.insert(format!("{name}{key}"), File { mode: entry.options.mode(), content });
                if self.trees.files.len() > FILES_MAX {
                    return Err(format!("there are more than {FILES_MAX} files. Use format=json"));
                }
            }
            Target::Variable { container, name } => self.define(container, name, &content)?,
            Target::Part { number, .. } => {
                self.trees.env.insert(part_name(*number), File { mode: PRIVATE_MODE, content });
            }
        }
        Ok(())
    }

    /// After all entries, because the texts need their values.
    fn add_objects(&mut self, resolved: &Resolved, current: &Trees) -> Result<(), ExitError> {
        let (snapshot, copies) = match &resolved.start_files {
            Some(start) => (Some(&start.snapshot), &start.copies),
            None => (current.env.get(SNAPSHOT_FILE), &current.copies),
        };
        self.trees.env.extend(snapshot.map(|file| (SNAPSHOT_FILE.to_owned(), file.clone())));
        let edited = self.add_edits(resolved, current)?;
        let templates = current_templates(resolved, &edited);
        self.trees.copies.clone_from(copies);
        for template in &templates {
            if let Destination::File { volume, path, .. } = &template.destination {
                self.trees.copies[*volume].remove(path);
            }
        }
        let unchanged = self.trees.copies.iter().flat_map(Tree::values).chain(snapshot);
        let bytes = unchanged.map(|file| file.content.len()).sum();
        self.count(bytes).map_err(|why| ExitError::new(Cause::Secret, format!("Cannot copy the objects: {why}.")))?;
        for container in &resolved.containers {
            self.definitions.entry(env_file::file_name(container)).or_default();
        }
        for template in templates {
            self.add_template(template)
                .map_err(|why| ExitError::new(Cause::Secret, format!("Cannot resolve {}: {why}.", template.origin)))?;
        }
        Ok(())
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

    fn add_template(&mut self, template: &Template) -> Result<(), String> {
        let part = |number| self.trees.env.get(&part_name(number)).map(|file| file.content.as_slice());
        let pieces = template.pieces(part).ok_or(DAMAGED)?;
        // Before they are joined, because a text may repeat a large value many times.
        let bytes = pieces.iter().map(|piece| piece.len()).sum();
        self.bytes = within_limit(self.bytes, bytes)?;
        let content: Content = pieces.concat().into();
        match &template.destination {
            Destination::File { volume, path, mode } => {
                self.trees.copies[*volume].insert(path.clone(), File { mode: *mode, content });
                Ok(())
            }
            Destination::Variable { container, key } => self.define(container, key, &content),
        }
    }

    fn define(&mut self, container: &str, name: &str, value: &[u8]) -> Result<(), String> {
        let definition = env_file::definition(name, value)
            .map_err(|why| format!("the value {why}. Change the value, or use a file (SECRET_FILES)"))?;
        self.count(definition.len() - value.len())?;
        self.definitions.entry(env_file::file_name(container)).or_default().push(definition);
        Ok(())
    }

    fn count(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes = within_limit(self.bytes, bytes)?;
        Ok(())
    }
}

fn within_limit(bytes: usize, added: usize) -> Result<usize, String> {
    let total = Some(bytes.saturating_add(added)).filter(|total| *total <= TOTAL_BYTES_MAX);
    total.ok_or_else(|| format!("the files have more than {} MiB in all. Use fewer", TOTAL_BYTES_MAX >> 20))
}

/// The file with the templates of a copy that has followed an edit.
pub(super) fn edit_name(volume: usize) -> String {
    format!("edit-{volume}.json")
}

fn part_name(number: usize) -> String {
    format!("part-{number}")
}

fn convert(entry: &Entry, key: &str, value: &[u8]) -> Result<Content, String> {
    let content = if entry.options.is_base64 { decode(key, value)? } else { value.to_vec().into() };
    let is_in_file = matches!(entry.target, Target::Part { is_in_file: true, .. });
    match entry.options.encoding {
        Some(encoding) => encoding.apply(&content).map_err(|why| why.to_string()),
        None if is_in_file && content.iter().any(|byte| b"\n\r\"'\\".contains(byte)) => Err(
            "the value has a line break, a quote or a backslash, which could change what the file means. After the \
                 key, add encode=json (also for YAML), xml, properties, shell, mysql, url, base64 or none"
                .to_owned(),
        ),
        None => Ok(content),
    }
}

/// Skips white space, because `base64` breaks its lines. The decoder's error would quote a byte of the value.
fn decode(key: &str, value: &[u8]) -> Result<Content, String> {
    let digits: Content = value.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect::<Vec<_>>().into();
    BASE64.decode(digits.as_slice()).map(Zeroizing::new).map_err(|_| {
        let of_key = if key.is_empty() { String::new() } else { format!(" of the key {key}") };
        format!("the value{of_key} is not base64. Encode it, or remove decode=base64")
    })
}

#[cfg(test)]
mod tests;
