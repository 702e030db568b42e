//! Checks the references that a pod reads from Secrets and ConfigMaps.

use std::collections::{BTreeSet, HashMap};

use references::all_keys::{self, AllKeys};
use references::description::Description;
use references::env_file::{check_object_value, fallback_refusal, override_refusal};
use references::line::FILES_MAX;
use references::place::Holder;
use references::pod::CA_BUNDLES;
use references::text::{Position, searchable};
use references::uses::Place as UsePlace;

use super::keys::{Keys, Read, Reads};
use super::pod_variables::PodCheck;
use super::{KeyVariable, places};
use crate::listing::Unseen;
use crate::message::{self, Need};
use crate::object::{option, shortened};
use crate::pod::{Origin, Projection};

impl<'a> PodCheck<'a, '_> {
    pub(super) fn check_objects(&mut self, keys: &Keys<'a>) {
        let description = self.pod.description();
        let resolved = self.pod.resolved();
        // In an injected pod, a copy has replaced each volume of these objects.
        let hidden = if self.pod.init_container.is_some() { resolved.as_slice() } else { &[] };
        let Reads { references: reads, files, overrides } =
            keys.read(self.object.namespace, &description, &resolved, hidden);
        for (origin, why) in overrides {
            let refused = why.map(|why| message::unusable_variable(&override_refusal(&origin, why)));
            let message = refused.unwrap_or_else(|| message::later_source_wins(&origin));
            self.results.findings.add(self.pod.location(self.object), message);
        }
        self.check_fallbacks(keys, &description);

        let named: BTreeSet<&str> = resolved.iter().map(String::as_str).collect();
        let variables: HashMap<&str, _> =
            description.containers.iter().map(|one| (&*one.name, &one.variables)).collect();
        for read in &reads {
            let variable = match &read.usage {
                UsePlace::EnvFrom { container, name } => Some((container, name)),
                UsePlace::Variable { container, index } => {
                    variables[container.as_str()].get(*index).map(|variable| (container, &variable.name))
                }
                UsePlace::File { .. } => None,
            };

            let is_replaced = variable.is_some_and(|(container, name)| self.secret_env.defines(container, name));
            if let UsePlace::EnvFrom { container, name } = &read.usage {
                self.check_hidden(read, container, name);
            }

            let is_named = named.contains(read.entry.data.name.as_str());
            if !is_replaced && (is_named || !self.ignores(read)) {
                let target = variable.map(|(container, name)| format!("{container}/{name}"));
                self.record(read.found, target.as_deref(), |line| read.entry.location(read.key, line));
                self.check_content(read);
                self.check_read(read, is_named);
                self.add_parts(read);
            }
        }

        if named.iter().filter_map(|name| files.get(*name)).sum::<usize>() > FILES_MAX {
            self.refuse(self.annotation("resolve", 1), message::too_many_copied_files());
        }

        for entry in hidden.iter().flat_map(|name| keys.find(self.object.namespace, name)) {
            entry.found().for_each(|found| self.list_all(found));
        }

        if self.pod.init_container.is_none() {
            self.check_named(&description, &named);
            self.check_all_keys(keys, &description);
        }

        self.note_missing(keys, &description, &named);
        if self.results.listing.is_some() {
            self.list_unseen(keys, &description, &named);
        }
    }

    /// Without its key, an optional variable has the value of `envFrom`.
    fn check_fallbacks(&mut self, keys: &Keys<'a>, description: &Description) {
        let optional = self.expandable.iter().filter(|(_, variable)| variable.may_be_unset);

        for target in BTreeSet::from_iter(optional.map(|(target, _)| target)) {
            let (only, name) = target.split_once('/').unwrap_or(("", target));

            for container in description.containers.iter().filter(|one| only.is_empty() || one.name == only) {
                let last = container.env_from_keys(name).find_map(|key| {
                    let entries = keys.find(self.object.namespace, &key.object);
                    Some((entries.into_iter().find(|entry| entry.data.values.contains_key(&*key.name))?, key.name))
                });

                if let Some((entry, key)) = last.filter(|(entry, key)| entry.has_reference(Some(key))) {
                    let refusal = fallback_refusal(name, &format!("{}, key {key}", entry.data.name));
                    self.results.findings.add(entry.location(&key, 1), message::unusable_variable(&refusal));
                }
            }
        }
    }

    fn add_parts(&mut self, read: &Read<'_>) {
        for reference in &read.found.references {
            let is_in_file = matches!(read.usage, UsePlace::File { .. }) && reference.position != Position::WholeValue;
            self.parts.insert((reference.words.clone(), is_in_file));
        }
    }

    /// `env-from` has marked its Secret. `secrets` cannot read that, so a pod that takes all keys needs a copy.
    fn check_all_keys(&mut self, keys: &Keys<'a>, description: &Description) {
        let mut lines = match all_keys::parse(self.pod.option(all_keys::NAME).unwrap_or_default()) {
            Ok(lines) => lines,
            Err(error) => return self.refuse(self.annotation(all_keys::NAME, 1), message::unparsable(&error)),
        };

        let sources = description.containers.iter().flat_map(|container| &container.env_from);
        for entry in sources.flat_map(|source| keys.find(self.object.namespace, &source.object)) {
            let of_object = all_keys::parse(option(entry.object.node, all_keys::NAME).unwrap_or_default());

            for wanted in of_object.into_iter().flatten() {
                if lines.contains(&wanted) || self.pod.ignores_references() {
                    continue;
                }

                lines.retain(|line| line.source != wanted.source);
                lines.push(wanted);
                self.change.all_keys = Some(Vec::from_iter(lines.iter().map(AllKeys::to_string)).join("\n"));
                self.results.findings.add(self.pod.location(self.object), message::lacks_all_keys(&entry.data.name));
            }
        }
    }

    /// A line that has copied a reference does not follow the edits of its object.
    fn check_hidden(&mut self, read: &Read<'_>, container: &str, name: &str) {
        let target = format!("{container}/{name}");
        let ([reference], Some(of_line)) = (read.found.references.as_slice(), self.line_references.get(&target)) else {
            return;
        };

        if reference.position == Position::WholeValue && reference.id != *of_line && !self.pod.ignores_references() {
            self.results.findings.add(read.location(), message::hidden_reference(&self.object.full_name(), &target));
        }
    }

    fn list_unseen(&mut self, keys: &Keys<'a>, description: &Description, named: &BTreeSet<&str>) {
        for name in description.objects() {
            let may_resolve = named.contains(name) || !self.pod.ignores_references() && !CA_BUNDLES.contains(&name);
            if may_resolve && keys.find(self.object.namespace, name).is_empty() {
                let role = self.pod.login().map(|(_, role)| shortened(role));
                self.results.all_unseen.insert(Unseen {
                    object: shortened(name),
                    workload: self.object.full_name(),
                    role,
                });
            }
        }
    }

    /// The annotation on a Secret or ConfigMap speaks for all readers but the built-in workloads.
    fn ignores(&self, read: &Read<'_>) -> bool {
        self.pod.ignores_references() || self.pod.origin != Origin::BuiltIn && read.entry.object.ignores_references()
    }

    /// In a labelled pod, the init container checks the objects that lint cannot see.
    fn note_missing(&mut self, keys: &Keys<'a>, description: &Description, named: &BTreeSet<&str>) {
        let (missing, names) = if !self.pod.has_label() && !self.pod.ignores_references() {
            (&mut self.results.unseen, &self.pod.objects_of_application(description))
        } else if self.results.listing.is_some() {
            (&mut self.results.unlisted, &(named & &description.objects()))
        } else {
            return;
        };

        for name in names.iter().filter(|name| !CA_BUNDLES.contains(name)) {
            if keys.find(self.object.namespace, name).is_empty() {
                missing.add(name, || self.pod.location(self.object));
            }
        }
    }

    fn check_content(&mut self, read: &Read<'_>) {
        let location = |line| read.entry.location(read.key, line);
        if read.entry.is_existing {
            self.results.remember(read.found, location);
        }

        let findings = &mut self.results.findings;
        if let Some((line, error)) = &read.found.error {
            return findings.add(location(*line), error.clone());
        }

        let content = &read.entry.data.values[read.key];
        let path = if let UsePlace::File { path, .. } = &read.usage { Some(path.as_str()) } else { None };
        if !self.results.missing_encodings.is_new(content.node, path) {
            return;
        }

        for reference in read.found.references.iter().filter(|_| path.is_some()) {
            if let Some(message) = &reference.misplaced {
                findings.add(location(reference.line), message.clone());
            }
        }

        let holder = path.map_or(Holder::Variable, |path| Holder::File { path, key: read.key });
        let text = searchable(&content.bytes);
        if let (None, Err(why)) = (path, check_object_value(&text)) {
            return findings.add(read.location(), message::not_for_a_variable(why));
        }

        let encodings = places::check(&text, read.found, holder, location, &mut self.results.encodings, findings);
        self.results.missing_encodings.add(content.node, encodings);
    }

    fn check_read(&mut self, read: &Read<'_>, is_named: bool) {
        if read.found.references.is_empty() {
            return;
        }

        let reader = self.object.full_name();
        let name = &read.entry.data.name;

        if self.pod.init_container.is_some() {
            if !is_named || matches!(read.usage, UsePlace::EnvFrom { .. }) {
                self.results.findings.add(read.location(), message::read_by_injected_pod(&reader));
            }
            return;
        }

        let need = match &read.usage {
            UsePlace::EnvFrom { container, name } => self.replace(read, container, name),
            _ if is_named => return self.check_edits(read),
            _ => {
                self.change.objects.push(name.clone());
                Need::Object(name)
            }
        };

        self.steps.insert(need.step());
        self.results.findings.add(read.location(), message::read_as_text(&reader, self.pod.has_label(), &need));
        self.check_edits(read);
    }

    /// Defines a variable of `envFrom` again, so that the policy sees it.
    fn replace<'r>(&mut self, read: &Read<'r>, container: &'r str, name: &'r str) -> Need<'r> {
        let object = &read.entry.data.name;
        self.change.objects.push(object.clone());
        self.change.variables.push(KeyVariable {
            container: container.to_owned(),
            name: name.to_owned(),
            object: object.clone(),
            key: read.key.to_owned(),
        });

        Need::Variable { container, name, object }
    }

    /// A chart with a reloader relies on the kubelet to update its configuration files.
    fn check_edits(&mut self, read: &Read<'_>) {
        let is_config_map = read.entry.object.kind == "ConfigMap";
        let has_text = read.found.references.iter().any(|reference| reference.position != Position::WholeValue);
        if !matches!(read.usage, UsePlace::File { .. }) || !(is_config_map || has_text) || self.pod.has_keep() {
            return;
        }

        let has_declined = self.pod.option("keep").is_some() || self.pod.option("discard-token") == Some("true");
        self.change.needs_keep |= is_config_map && !has_declined;
        self.results.findings.add(read.location(), message::no_sidecar(&self.object.full_name()));
    }

    /// What the policy refuses in `vault-resolve`.
    fn check_named(&mut self, description: &Description, named: &BTreeSet<&str>) {
        for name in named.difference(&description.objects()) {
            let message = self.pod.unless_completed(self.object, message::named_but_not_read(name));
            self.refuse(self.annotation("resolve", 1), message);
        }

        let projections = self.pod.projections();
        for Projection { name, objects } in &projections {
            let is_named = |object: &Option<String>| object.as_deref().is_some_and(|object| named.contains(object));
            if objects.iter().any(is_named) && !objects.iter().all(is_named) {
                let message = message::other_projected_sources(name, !objects.contains(&None));
                self.refuse(self.annotation("resolve", 1), message);
            }
        }

        let wanted = named.iter().copied().chain(self.change.objects.iter().map(String::as_str));
        let missing = with_projected(wanted, &projections).into_iter().filter(|name| !named.contains(name));
        self.change.objects = missing.map(str::to_owned).collect();
    }
}

/// These objects, and all that share a projected volume with one in the result.
fn with_projected<'a>(objects: impl Iterator<Item = &'a str>, projections: &'a [Projection<'_>]) -> BTreeSet<&'a str> {
    let mut volumes_of: HashMap<&str, Vec<usize>> = HashMap::new();
    for (index, projection) in projections.iter().enumerate() {
        projection.objects.iter().flatten().for_each(|object| volumes_of.entry(object).or_default().push(index));
    }

    let mut all = BTreeSet::new();
    let mut volumes = BTreeSet::new();
    let mut waiting: Vec<&str> = objects.collect();
    while let Some(object) = waiting.pop() {
        all.insert(object);
        for index in volumes_of.remove(object).unwrap_or_default() {
            if volumes.insert(index) {
                waiting.extend(projections[index].objects.iter().flatten().map(String::as_str));
            }
        }
    }

    all
}
