//! Finds each reference that would reach an application as text, and what its pod template lacks.

mod admission;
mod derived;
mod encodings;
mod expiry;
mod fields;
mod init_container;
mod keys;
mod no_effect;
mod other_readers;
mod places;
mod pod_objects;
mod pod_variables;
mod secret_env;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use self::admission::Labelled;
use self::encodings::Encodings;
use self::keys::Keys;
pub(crate) use self::places::DataEdit;
use self::places::MissingEncodings;
use self::pod_variables::PodCheck;
pub(crate) use self::secret_env::SecretEnv;
use crate::error::{InputError, ROWS_MAX};
use crate::finding::{Findings, Location};
use crate::listing::{Listing, Store, Unseen};
use crate::message::{self, Message};
use crate::object::{Object, shortened};
use crate::pod::Pod;
use crate::search::Found;
use crate::values::{Settings, Values};
use crate::workload;
use crate::yaml::Budget;

/// What the flags add to the manifests.
pub(crate) struct Options<'a> {
    /// The namespace of the objects that name none.
    pub(crate) namespace: Option<&'a str>,
    pub(crate) values: &'a Values,
    pub(crate) existing: &'a [Object<'a>],
    /// The existing objects stay in memory, so they share one limit with the manifests.
    pub(crate) used: Budget,
    pub(crate) allowed_unread: &'a [String],
    /// These objects are not in the input, and have no reference.
    pub(crate) without_references: &'a [String],
    pub(crate) store: Option<&'a Store>,
    pub(crate) lists_references: bool,
}

/// A check has two steps, because `--fix` needs only the first until nothing is left to change.
pub(crate) struct Check<'a> {
    objects: &'a [Object<'a>],
    values: &'a Values,
    allowed_unread: &'a [String],
    without_references: &'a [String],
    keys: Keys<'a>,
    results: Results,
    for_policies: Vec<Labelled<'a>>,
    pub(crate) changes: Vec<Change<'a>>,
    /// These add `decode=base64`.
    pub(crate) decodings: Vec<DataEdit<'a>>,
    /// The Secrets and ConfigMaps that have a reference, and lack the mark.
    pub(crate) unmarked: Vec<&'a Object<'a>>,
}

#[derive(Default, serde::Serialize)]
pub(crate) struct Report {
    #[serde(flatten)]
    pub(crate) findings: Findings,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) references: Option<Listing>,
    #[serde(skip)]
    pub(crate) unseen: BTreeSet<Unseen>,
    /// Helm has rendered an object.
    #[serde(skip)]
    pub(crate) is_from_chart: bool,
}

/// What a pod template lacks.
pub(crate) struct Change<'a> {
    pub(crate) object: &'a Object<'a>,
    pub(crate) pod: Pod<'a>,
    pub(crate) needs_label: bool,
    /// For `vault-resolve`.
    pub(crate) objects: Vec<String>,
    pub(crate) variables: Vec<KeyVariable>,
    /// The new value of `vault-all-keys`.
    pub(crate) all_keys: Option<String>,
    pub(crate) needs_keep: bool,
    /// It reads credentials that expire or rotate.
    pub(crate) needs_restart: bool,
    /// A labelled pod sees its token only as long as it has no secrets.
    pub(crate) needs_token: bool,
}

/// A variable that `envFrom` defines, and `env` must define again. The object stays its only source.
pub(crate) struct KeyVariable {
    pub(crate) container: String,
    pub(crate) name: String,
    pub(crate) object: String,
    pub(crate) key: String,
}

/// What all checks add to.
#[derive(Default)]
struct Results {
    findings: Findings,
    /// The references in the manifests, by their `PATH#KEY`.
    seen: BTreeMap<String, Seen>,
    /// The names of the variables that have a reference.
    variables: HashSet<String>,
    encodings: Encodings,
    missing_encodings: MissingEncodings,
    /// Pods without the label read these objects.
    unseen: MissingObjects,
    /// Pods resolve these objects, so the listing lacks their references.
    unlisted: MissingObjects,
    listing: Option<Listing>,
    /// With the listing, this has all objects that might add to it.
    all_unseen: BTreeSet<Unseen>,
}

struct Seen {
    first_location: Location,
    written: String,
}

/// One finding names them all.
#[derive(Default)]
struct MissingObjects {
    first_reader: Option<Location>,
    names: BTreeSet<String>,
}

impl<'a> Check<'a> {
    /// Checks each pod template, and finds its changes.
    pub(crate) fn start(objects: &'a [Object<'a>], options: &Options<'a>) -> Result<Self, InputError> {
        let mut results = Results { listing: options.lists_references.then(Listing::new), ..Results::default() };
        results.findings.objects = objects.len();

        let keys = Keys::new(objects, options.existing, &mut results);
        let checked_objects = objects.iter().filter(|object| !object.passes_nothing_on());
        let workloads = Vec::from_iter(checked_objects.map(|object| (object, workload::pods(object))));

        // The count comes first, so that the refusal does not wait for the work below the limit.
        for (object, pods) in &workloads {
            pods.iter().try_for_each(|pod| keys.count_reads(object.namespace, pod))?;
        }

        let mut changes = Vec::new();
        let mut for_policies = Vec::new();
        for (object, pods) in workloads {
            fields::check(object, &pods, &mut results);

            for pod in pods {
                let checked = PodCheck::new(object, pod.clone(), &mut results).run(&keys, options.store)?;
                changes.extend(checked.change);
                // The policies would repeat an error that lint has already reported with its line.
                if pod.has_label() && !checked.is_refused {
                    for_policies.push(Labelled {
                        object,
                        pod,
                        parts: checked.parts,
                        has_reference: checked.has_reference,
                    });
                }
            }
        }

        Ok(Self {
            decodings: keys.check_binary_data(&mut results.findings),
            unmarked: keys
                .all
                .iter()
                .filter(|entry| entry.needs_mark() || entry.needs_label())
                .map(|entry| entry.object)
                .collect(),
            objects,
            values: options.values,
            allowed_unread: options.allowed_unread,
            without_references: options.without_references,
            keys,
            results,
            for_policies,
            changes,
        })
    }

    /// Returns the edits that name the encoding of each reference whose file and place tell it.
    pub(crate) fn encodings(&self) -> Vec<DataEdit<'a>> {
        self.keys.with_encodings(&self.results.missing_encodings)
    }

    pub(crate) fn finish(self) -> Result<Report, InputError> {
        let Self { objects, values, allowed_unread, without_references, keys, mut results, for_policies, .. } = self;
        admission::check(objects, &for_policies, &mut results.findings);
        no_effect::check(objects, &mut results.findings);
        keys.check_unread(allowed_unread, &mut results.findings);
        keys.check_marks(objects, &mut results.findings);
        derived::check(objects, &keys, &values.settings, &mut results)?;
        results.check_values(&values.settings);

        if !results.seen.is_empty() || keys.all.iter().any(|entry| entry.is_existing) {
            for object in objects.iter().filter(|object| !object.passes_nothing_on() && !object.ignores_references()) {
                other_readers::check_fields(object, &keys, &mut results);
            }
            other_readers::check_data(&keys, &mut results)?;
        }

        let mut findings = results.findings;
        results.encodings.check(&mut findings);
        results.unseen.report(without_references, message::unseen_objects, &mut findings);
        results.unlisted.report(without_references, message::unlisted_objects, &mut findings);

        for (location, message) in values.skipped.iter().cloned() {
            findings.add(location, message);
        }

        let is_from_chart = objects.iter().any(|object| object.template().is_some());
        Ok(Report { findings, references: results.listing, unseen: results.all_unseen, is_from_chart })
    }
}

impl MissingObjects {
    fn add(&mut self, name: &str, reader: impl FnOnce() -> Location) {
        self.first_reader.get_or_insert_with(reader);
        self.names.insert(shortened(name));
    }

    fn report(
        mut self,
        without_references: &[String],
        message: fn(&BTreeSet<String>) -> Message,
        findings: &mut Findings,
    ) {
        self.names.retain(|name| !without_references.iter().any(|stated| stated.eq_ignore_ascii_case(name)));

        if let Some(location) = self.first_reader.filter(|_| !self.names.is_empty()) {
            findings.add(location, message(&self.names));
        }
    }
}

impl Results {
    /// `location` takes a line of the value.
    fn remember(&mut self, found: &Found, location: impl Fn(usize) -> Location) {
        for reference in &found.references {
            let seen = || Seen { first_location: location(reference.line), written: reference.written() };
            self.seen.entry(reference.id.clone()).or_insert_with(seen);
        }
    }

    fn check_listing_size(&self) -> Result<(), InputError> {
        let rows = self.listing.as_ref().map_or(0, Listing::len);
        if rows > ROWS_MAX { Err(InputError::TooManyRows) } else { Ok(()) }
    }

    fn check_values(&mut self, settings: &Settings) {
        for (path, setting) in settings {
            for reference in &setting.found.references {
                // No key has these characters by chance.
                let starts = [',', ':', '@', '/'].map(|separator| format!("{}{separator}", reference.id));
                let longer = starts
                    .iter()
                    .find_map(|start| self.seen.range(start.clone()..).next().filter(|(id, _)| id.starts_with(start)));
                if let Some((_, seen)) = longer {
                    self.findings.add(seen.first_location.clone(), message::text_after_value(path));
                } else if !self.seen.contains_key(&reference.id) {
                    self.findings
                        .add(setting.location.clone().with_key(path, reference.line), message::missing_value());
                }
            }
        }
    }
}
