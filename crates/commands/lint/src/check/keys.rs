//! The Secrets and ConfigMaps of the manifests, and which of their references a pod reads.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use references::description::Description;
use references::env_file::{check_plain_value, variable_key};
use references::text::{Position, is_kept_ciphertext, searchable};
use references::uses::{KeyNames, Place as UsePlace, uses};

use super::Results;
use super::places::{DataEdit, MissingEncodings};
use crate::data::{Content, Data};
use crate::error::{InputError, USES_MAX};
use crate::finding::{Findings, Location};
use crate::message::{self, Malformed};
use crate::object::{MARK, Object, has_bank_vaults_annotation, our_entry};
use crate::pod::Pod;
use crate::search::{Found, search};

pub(super) struct Keys<'a> {
    pub(super) all: Vec<Entry<'a>>,
    /// Indexes into `all`, by `KIND/NAME` and by namespace. A hook and its release may each have an object of one name.
    by_name: HashMap<String, BTreeMap<Option<&'a str>, Vec<usize>>>,
    uses: Cell<usize>,
}

pub(super) struct Entry<'a> {
    pub(super) object: &'a Object<'a>,
    pub(super) data: Data<'a>,
    /// Only the keys with a reference.
    references: BTreeMap<&'a str, KeyReferences>,
    /// It is from `--existing`, and not a part of the release.
    pub(super) is_existing: bool,
    is_named_by_pod: Cell<bool>,
    is_read: Cell<bool>,
}

struct KeyReferences {
    found: Found,
    is_read: Cell<bool>,
}

/// What one pod reads.
#[derive(Default)]
pub(super) struct Reads<'a> {
    pub(super) references: Vec<Read<'a>>,
    /// It gets this many files of each object.
    pub(super) files: HashMap<&'a str, usize>,
    /// These keys of `envFrom` win over a definition in `env`. Each has the reason why its value cannot do that.
    pub(super) overrides: Vec<(String, Option<&'static str>)>,
}

/// A container reads a key with a reference.
pub(super) struct Read<'a> {
    pub(super) entry: &'a Entry<'a>,
    pub(super) key: &'a str,
    pub(super) found: &'a Found,
    pub(super) usage: UsePlace,
}

impl Read<'_> {
    pub(super) fn location(&self) -> Location {
        self.entry.location(self.key, self.found.first_line())
    }
}

impl<'a> Entry<'a> {
    fn edit(&self, key: &str, text: String) -> DataEdit<'a> {
        let content = &self.data.values[key];

        DataEdit { object: self.object, field: content.field, key: key.to_owned(), value: content.written(text) }
    }

    pub(super) fn location(&self, key: &str, line: usize) -> Location {
        Location::new(self.object, self.data.values[key].node, &format!("key {key}"), line)
    }

    /// `--existing` may have all objects of a namespace, also those of other releases.
    pub(super) fn is_checked(&self) -> bool {
        !self.object.ignores_references() && (!self.is_existing || self.is_named_by_pod.get())
    }

    pub(super) fn needs_mark(&self) -> bool {
        self.takes_mark() && !self.object.has_mark()
    }

    pub(super) fn needs_label(&self) -> bool {
        self.takes_mark() && self.object.kind == "Secret" && our_entry(self.object.node, "labels", MARK.0).is_none()
    }

    fn takes_mark(&self) -> bool {
        !self.references.is_empty() && !self.is_existing && !self.object.ignores_references()
    }

    /// Whether this key, or any key, has a reference, and the object is not reported as unread.
    pub(super) fn hides_reference(&self, key: Option<&str>) -> bool {
        self.has_reference(key) && (self.is_read.get() || self.is_existing)
    }

    pub(super) fn has_reference(&self, key: Option<&str>) -> bool {
        key.map_or(!self.references.is_empty(), |key| self.references.contains_key(key))
    }

    pub(super) fn found(&self) -> impl Iterator<Item = &Found> {
        self.references.values().map(|key| &key.found)
    }
}

impl<'a> Keys<'a> {
    pub(super) fn new(objects: &'a [Object<'a>], existing: &'a [Object<'a>], results: &mut Results) -> Self {
        let mut keys = Self { all: Vec::new(), by_name: HashMap::new(), uses: Cell::new(0) };
        let with_data = |object| Some((object, Data::of(object)?));
        for (object, data) in objects.iter().filter_map(with_data) {
            keys.add(object, data, false);
        }

        for entry in &keys.all {
            for (key, references) in &entry.references {
                results.remember(&references.found, |line| entry.location(key, line));
            }

            for (key, content) in &entry.data.values {
                if str::from_utf8(&content.bytes).is_ok_and(is_kept_ciphertext) && entry.is_checked() {
                    results.findings.add(entry.location(key, 1), message::ciphertext());
                }
            }
        }

        for (object, data) in existing.iter().filter_map(with_data) {
            // The release will replace an existing object of the same name.
            if keys.find(object.namespace, &data.name).iter().all(|entry| entry.is_existing) {
                keys.add(object, data, true);
            }
        }

        keys
    }

    fn add(&mut self, object: &'a Object<'a>, data: Data<'a>, is_existing: bool) {
        let mut references = BTreeMap::new();
        for (key, content) in &data.values {
            let found = search_in(content);
            if !found.is_empty() {
                references.insert(*key, KeyReferences { found, is_read: Cell::new(false) });
            }
        }

        self.by_name.entry(data.name.clone()).or_default().entry(object.namespace).or_default().push(self.all.len());
        self.all.push(Entry {
            object,
            data,
            references,
            is_existing,
            is_named_by_pod: Cell::new(false),
            is_read: Cell::new(false),
        });
    }

    /// A chart names the namespace in some objects, and not in others. So one without a namespace may be in any.
    pub(super) fn find(&self, namespace: Option<&'a str>, name: &str) -> Vec<&Entry<'a>> {
        let Some(by_namespace) = self.by_name.get(name) else { return Vec::new() };
        let indexes: Vec<&usize> = match namespace {
            Some(_) => [namespace, None].iter().filter_map(|one| by_namespace.get(one)).flatten().collect(),
            None if by_namespace.len() == 1 => by_namespace.values().flatten().collect(),
            None => by_namespace.get(&None).into_iter().flatten().collect(),
        };
        indexes.into_iter().map(|index| &self.all[*index]).collect()
    }

    /// Fails if the pods so far have too many pairs of a key and a container that reads it.
    pub(super) fn count_reads(&self, namespace: Option<&'a str>, pod: &Pod<'_>) -> Result<(), InputError> {
        let description = pod.description();
        let has_reference = |name: &str| self.find(namespace, name).iter().any(|entry| !entry.references.is_empty());
        let hidden = if pod.init_container.is_some() { pod.resolved() } else { Vec::new() };
        let visible = description.objects().into_iter().any(has_reference).then(|| wholly_read(&description));

        for name in hidden.iter().map(String::as_str).chain(visible.into_iter().flatten()) {
            let keys: usize = self.find(namespace, name).iter().map(|entry| entry.data.values.len()).sum();
            self.uses.set(self.uses.get() + keys);
        }

        if self.uses.get() > USES_MAX { Err(InputError::TooManyUses(self.uses.get())) } else { Ok(()) }
    }

    /// `whole` has the objects that count as read, although the pod's spec hides how.
    pub(super) fn read(
        &self,
        namespace: Option<&'a str>,
        description: &Description,
        resolved: &[String],
        whole: &[String],
    ) -> Reads<'_> {
        for entry in whole.iter().flat_map(|name| self.find(namespace, name)) {
            entry.is_read.set(true);
            entry.references.values().for_each(|key| key.is_read.set(true));
        }

        let entries: BTreeMap<&str, _> =
            description.objects().into_iter().map(|name| (name, self.find(namespace, name))).collect();
        entries.values().flatten().for_each(|entry| entry.is_named_by_pod.set(true));

        let mut reads = Reads::default();
        if entries.values().flatten().all(|entry| entry.references.is_empty()) {
            return reads;
        }

        for used in uses(description, &key_names(description, &entries), resolved) {
            let of_object = &entries[used.key.object.as_str()];
            if let (true, UsePlace::Variable { index, .. }) = (used.is_override, &used.place) {
                let values = of_object.iter().filter_map(|entry| entry.data.values.get(used.key.name.as_str()));
                let why =
                    values.map(|value| check_plain_value(&variable_key(*index), &value.bytes)).find_map(Result::err);
                reads.overrides.push((used.key.origin(), why));
            }
            if let (UsePlace::File { .. }, Some(entry)) = (&used.place, of_object.first()) {
                *reads.files.entry(entry.data.name.as_str()).or_default() += 1;
            }

            for entry in of_object {
                entry.is_read.set(true);
                if let Some((key, references)) = entry.references.get_key_value(used.key.name.as_str()) {
                    references.is_read.set(true);
                    reads.references.push(Read { entry, key, found: &references.found, usage: used.place.clone() });
                }
            }
        }

        // A variable of the container may override the only key that `envFrom` would give it.
        for source in description.containers.iter().flat_map(|container| &container.env_from) {
            for entry in &entries[source.object.as_str()] {
                entry.is_read.set(true);
                entry.references.values().for_each(|key| key.is_read.set(true));
            }
        }

        reads
    }

    /// The mark may be on the Namespace, so only an input with that object shows that it is missing.
    pub(super) fn check_marks(&self, objects: &[Object<'_>], findings: &mut Findings) {
        let namespaces = objects.iter().filter(|object| object.kind == "Namespace" && !object.has_mark());
        let unmarked: BTreeSet<&str> = namespaces.map(|namespace| namespace.name).collect();

        for Entry { object, .. } in self.all.iter().filter(|entry| entry.needs_mark()) {
            let is_in_unmarked = object.namespace.is_some_and(|namespace| unmarked.contains(namespace));
            if is_in_unmarked && object.is_from_chart() && !has_bank_vaults_annotation(object.node) {
                findings.add(Location::new(object, object.node, "metadata", 1), message::not_marked());
            }
        }
    }

    /// After all pods. bank-vaults decodes the value of a reference in `binaryData`, and the init container cannot see
    /// that field.
    pub(super) fn check_binary_data(&self, findings: &mut Findings) -> Vec<DataEdit<'a>> {
        let mut edits = Vec::new();

        for entry in self.all.iter().filter(|entry| entry.is_checked()) {
            for (key, KeyReferences { found, is_read }) in &entry.references {
                let [reference] = found.references.as_slice() else { continue };
                let is_binary =
                    entry.data.values[key].field == "binaryData" && reference.position == Position::WholeValue;
                if !is_binary || !is_read.get() || found.error.is_some() || reference.words.contains(' ') {
                    continue;
                }

                findings.add(entry.location(key, 1), message::not_decoded());
                if !entry.is_existing {
                    edits.push(entry.edit(key, format!("vault:{} decode=base64", reference.words)));
                }
            }
        }

        edits
    }

    /// After all pods. An immutable object stays as it is, because the init container finds the same encodings.
    pub(super) fn with_encodings(&self, missing: &MissingEncodings) -> Vec<DataEdit<'a>> {
        let mut edits = Vec::new();

        for entry in self.all.iter().filter(|entry| !entry.is_existing && !entry.object.node.is_true_at(&["immutable"]))
        {
            for (key, references) in &entry.references {
                let content = &entry.data.values[key];
                let completed = missing.completed(content.node, &searchable(&content.bytes), &references.found);
                edits.extend(completed.map(|text| entry.edit(key, text)));
            }
        }

        edits
    }

    /// After all pods.
    pub(super) fn check_unread(&self, allowed: &[String], findings: &mut Findings) {
        for entry in self.all.iter().filter(|entry| !entry.is_existing && entry.is_checked()) {
            for (key, references) in entry.references.iter().filter(|(_, key)| !key.is_read.get()) {
                let first_line = references.found.first_line();
                let (line, message) = if entry.is_read.get() {
                    references.found.error.clone().unwrap_or_else(|| (first_line, message::unread_key()))
                } else if entry.object.is_pull_secret() {
                    (first_line, message::pull_secret())
                } else if allowed.iter().any(|name| name.eq_ignore_ascii_case(&entry.data.name)) {
                    continue;
                } else {
                    (first_line, message::unread_object(&entry.data.name))
                };
                findings.add(entry.location(key, line), message);
            }
        }
    }
}

/// Has an object once for each container or volume that takes all of its keys.
fn wholly_read(description: &Description) -> impl Iterator<Item = &str> {
    let of_volumes = description.volume_sources.iter().filter(|source| source.item.is_none());
    let of_env_from = description.containers.iter().flat_map(|container| &container.env_from);

    of_volumes.map(|source| &*source.object).chain(of_env_from.map(|source| &*source.object))
}

/// Has only the keys that the pod may read, so that one key of a large object costs little.
fn key_names(description: &Description, entries: &BTreeMap<&str, Vec<&Entry<'_>>>) -> KeyNames {
    let mut names = KeyNames::new();
    for object in BTreeSet::from_iter(wholly_read(description)) {
        let keys = entries[object].iter().flat_map(|entry| entry.data.values.keys());
        names.insert(object.to_owned(), keys.map(|key| (*key).to_owned()).collect());
    }

    let of_items = description.volume_sources.iter().filter_map(|source| Some(&source.item.as_ref()?.key));
    let variables = description.containers.iter().flat_map(|container| &container.variables);
    for key in of_items.chain(variables.filter_map(|variable| variable.key.as_ref())) {
        if entries[key.object.as_str()].iter().any(|entry| entry.data.values.contains_key(key.name.as_str())) {
            names.entry(key.object.clone()).or_default().insert(key.name.clone());
        }
    }

    names
}

fn search_in(content: &Content<'_>) -> Found {
    let text = searchable(&content.bytes);
    let mut found = search(&text);
    let is_binary = matches!(text, Cow::Owned(_));
    // As for the init container, a malformed reference in binary data is chance.
    if is_binary && found.references.is_empty() {
        return Found::default();
    }

    if !found.is_empty() && (is_binary || content.lacks_base64) {
        let kind = if is_binary { Malformed::NotText } else { Malformed::NotBase64 };
        found.error = Some((found.first_line(), message::malformed(kind)));
    }

    found
}
