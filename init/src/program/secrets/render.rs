//! Computes the content of all files from new values, and from the current files for all other sources.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::{DecodePaddingMode, GeneralPurpose, general_purpose};
use zeroize::Zeroizing;

use super::generations::{File, Tree};
use super::plan::{Entry, MODE, Plan, Target, is_file_name};
use super::reference::encode;
use super::values::COUNTDOWN;
use super::{FILES_MAX, TOTAL_BYTES_MAX, Values, env_file};
use crate::exit::{Cause, Failure};

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    general_purpose::PAD.with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// How much of a list of keys an error shows, so that it fits into a log line.
const KEYS_BYTES_MAX: usize = 600;

type Content = Zeroizing<Vec<u8>>;

/// The values of one entry, each with its key in a directory, or with an empty key.
type Parts<'a> = Vec<(&'a str, &'a [u8])>;

/// The content of both volumes.
#[derive(Default)]
pub(super) struct Trees {
    pub(super) files: Tree,
    pub(super) env: Tree,
}

/// Collects the files, and counts their bytes.
#[derive(Default)]
struct Output {
    files: Tree,
    definitions: BTreeMap<String, Vec<Content>>,
    bytes: usize,
}

pub(super) fn render(plan: &Plan, answers: &[(usize, &Values)], current: &Trees) -> Result<Trees, Failure> {
    let mut output = Output::default();
    for entry in &plan.entries {
        let values = answers.iter().find(|(source, _)| *source == entry.source).map(|(_, values)| *values);
        let added = match values.filter(|values| !only_counted_down(entry, values, current)) {
            Some(values) => select(entry, values).and_then(|parts| output.add(entry, parts, entry.is_base64)),
            None => match current.parts(entry) {
                Some(parts) => output.add(entry, parts, false),
                None => Err("it was removed from the volume. Restart the container".to_owned()),
            },
        };
        added.map_err(|why| {
            let key = entry.key.as_ref().map(|key| format!("#{}", encode(key))).unwrap_or_default();
            let source = &plan.sources[entry.source];
            Failure::new(Cause::Secret, format!("Cannot write {} from {source}{key}: {why}.", entry.target))
        })?;
    }
    let mut env = Tree::new();
    for (name, definitions) in output.definitions {
        let definitions: Vec<&[u8]> = definitions.iter().map(|definition| definition.as_slice()).collect();
        env.insert(name, File { mode: MODE, content: definitions.concat().into() });
    }
    Ok(Trees { files: output.files, env })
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

fn select<'a>(entry: &Entry, values: &'a Values) -> Result<Parts<'a>, String> {
    match (&entry.target, &entry.key) {
        (_, Some(key)) => match values.keys.get(key) {
            Some(value) => Ok(vec![("", value.as_bytes())]),
            None if key.contains('#') => {
                Err("the secret has no such key. For a version, write PATH?version=3#KEY".to_owned())
            }
            None => Err(format!("the secret has no such key. Use one of its keys: {}", key_names(values))),
        },
        (Target::Directory(_), None) if values.keys.is_empty() => Err("the secret has no keys. Add one".to_owned()),
        (Target::Directory(_), None) => match values.keys.keys().find(|key| !is_file_name(key)) {
            Some(key) => Err(format!(
                "the key {:?} is not a valid file name. Rename it, write each key with NAME=PATH#KEY, or use format=json",
                shorten(key)
            )),
            None => Ok(values.parts()),
        },
        (_, None) => Ok(vec![("", values.json.as_bytes())]),
    }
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

impl Trees {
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
        }
    }
}

impl Output {
    fn add(&mut self, entry: &Entry, parts: Parts<'_>, is_base64: bool) -> Result<(), String> {
        for (key, value) in parts {
            let content = if is_base64 { decode(key, value)? } else { value.to_vec().into() };
            self.bytes += content.len();
            match &entry.target {
                Target::File(name) | Target::Directory(name) => {
                    self.files.insert(format!("{name}{key}"), File { mode: entry.mode, content });
                }
                Target::Variable { container, name } => {
                    let definition = env_file::definition(name, &content)
                        .map_err(|why| format!("the value {why}. Change the value, or use a file (SECRET_FILES)"))?;
                    self.bytes += definition.len() - content.len();
                    self.definitions.entry(env_file::file_name(container)).or_default().push(definition);
                }
            }
            if self.bytes > TOTAL_BYTES_MAX {
                return Err(format!("the files have more than {} MiB in all. Use fewer", TOTAL_BYTES_MAX >> 20));
            }
            if self.files.len() > FILES_MAX {
                return Err(format!("there are more than {FILES_MAX} files. Use format=json"));
            }
        }
        Ok(())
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
