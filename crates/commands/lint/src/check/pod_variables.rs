//! Checks the references that a pod template has itself: in its variables and in our annotations.

use std::collections::{BTreeSet, HashMap};

use references::Source;
use references::certificate::Issued;
use references::line::{self, Line, LineError, REFERENCES_MAX};
use references::place::Holder;
use references::text::{Position, is_kept_ciphertext};
use references::variable::{has_refused_notation, is_plain_sentence, is_valid_name};

use super::expiry::Ending;
use super::init_container::{self, Parts};
use super::keys::Keys;
use super::places::Expandable;
use super::secret_env::{EnvLine, SecretEnv};
use super::{Change, Results, places};
use crate::error::InputError;
use crate::finding::Location;
use crate::listing::{Row, Store};
use crate::message::{self, Malformed, Message};
use crate::object::{Object, PREFIX, our_entry};
use crate::pod::{Pod, PodContainer};
use crate::search::{Found, Reference, pod_variable, search};
use crate::yaml::{Node, Value};

/// By audience, as in the chart's `policies/tokens.yaml`.
const TOKEN_SECONDS_MAX: [(&str, u64); 2] =
    [("kubernetes-vault-applications", 5 * 86_400), ("kubernetes-vault-login", 86_400)];

pub(super) struct PodCheck<'a, 'r> {
    pub(super) object: &'a Object<'a>,
    pub(super) pod: Pod<'a>,
    pub(super) secret_env: SecretEnv<'a>,
    pub(super) results: &'r mut Results,
    pub(super) change: Change<'a>,
    /// Each line of `vault-secret-env` with one whole reference has its `PATH#KEY`.
    pub(super) line_references: HashMap<String, String>,
    /// By `[CONTAINER/]NAME`.
    pub(super) expandable: HashMap<String, Expandable>,
    /// Those that the policy counts.
    references: usize,
    issued: Issued,
    pub(super) parts: Parts,
    pub(super) ending: Vec<Ending>,
    is_refused: bool,
    pub(super) steps: BTreeSet<String>,
}

pub(super) struct CheckedPod<'a> {
    /// This is `None` if the pod template lacks nothing.
    pub(super) change: Option<Change<'a>>,
    /// The template itself has an error.
    pub(super) is_refused: bool,
    pub(super) parts: Parts,
    pub(super) has_reference: bool,
    /// These remedies would let the pod resolve the objects that it reads.
    pub(super) steps: BTreeSet<String>,
}

impl<'a, 'r> PodCheck<'a, 'r> {
    pub(super) fn new(object: &'a Object<'a>, pod: Pod<'a>, results: &'r mut Results) -> Self {
        // The policy has applied the lines of a pod that it has injected.
        let secret_env = if pod.init_container.is_some() { SecretEnv::default() } else { SecretEnv::of(&pod) };
        let change = Change {
            object,
            pod: pod.clone(),
            needs_label: false,
            objects: Vec::new(),
            variables: Vec::new(),
            all_keys: None,
            needs_keep: false,
            needs_restart: false,
            needs_token: false,
        };

        Self {
            object,
            pod,
            secret_env,
            results,
            change,
            line_references: HashMap::new(),
            expandable: HashMap::new(),
            references: 0,
            issued: Issued::default(),
            parts: Parts::new(),
            ending: Vec::new(),
            is_refused: false,
            steps: BTreeSet::new(),
        }
    }

    pub(super) fn run(mut self, keys: &Keys<'a>, store: Option<&Store>) -> Result<CheckedPod<'a>, InputError> {
        let has_annotations = self.check_annotations();
        for container in self.pod.containers().collect::<Vec<_>>() {
            self.check_variables(&container);
        }

        self.check_tokens();

        self.check_objects(keys);
        self.check_expiry(store);
        self.check_expansions();
        self.check_init_variables();

        if let Some(difference) = self.issued.mismatch() {
            self.results.findings.add(self.pod.location(self.object), message::key_mismatch(&difference));
        }

        self.results.check_listing_size()?;
        let is_injected = self.pod.init_container.is_some();
        let has_secrets = has_annotations || self.references > 0;
        if has_secrets && !is_injected {
            self.check_options();
        }

        let mut change = self.change;
        let adds_secrets = !change.objects.is_empty() || !change.variables.is_empty();
        change.needs_label = !self.pod.has_label() && (has_secrets || adds_secrets);
        change.needs_token = self.pod.has_label() && !has_secrets && self.pod.option("credentials").is_none();

        let adds_annotation = change.needs_keep || change.needs_restart || change.all_keys.is_some();
        let change = (!is_injected && (adds_secrets || change.needs_label || adds_annotation)).then_some(change);
        Ok(CheckedPod {
            change,
            is_refused: self.is_refused,
            parts: self.parts,
            has_reference: has_secrets,
            steps: self.steps,
        })
    }

    pub(super) fn annotation(&self, name: &str, line: usize) -> Location {
        let node = our_entry(self.pod.node, "annotations", name).unwrap_or(self.pod.node);
        Location::new(self.object, node, &format!("annotation {PREFIX}{name}"), line)
    }

    pub(super) fn refuse(&mut self, location: Location, message: Message) {
        self.is_refused = true;
        self.results.findings.add(location, message);
    }

    /// Records a value that reaches a container. `variable` is `[CONTAINER/]NAME`, or `None` for a file.
    pub(super) fn record(&mut self, found: &Found, variable: Option<&str>, location: impl Fn(usize) -> Location) {
        let is_text = |reference: &Reference| variable.is_some() || reference.position != Position::WholeValue;
        if let Some(store) = found.references.iter().find(|reference| reference.is_truststore && is_text(reference)) {
            self.refuse(location(store.line), message::unparsable(&LineError::TruststoreAsText));
        }

        self.expandable.extend(variable.map(str::to_owned).zip(Expandable::of(found)));
        self.results.encodings.add(self.object, found, variable, location);
        self.results.variables.extend(variable.and_then(|target| target.rsplit('/').next()).map(str::to_owned));
        self.ending.extend(found.references.iter().filter_map(|reference| Ending::of(&reference.source, variable)));
        self.list_all(found);
    }

    pub(super) fn list_all(&mut self, found: &Found) {
        for reference in &found.references {
            self.list(&reference.source, Some(&reference.key), reference.is_optional);
        }
    }

    fn list_line(&mut self, line: &Line) {
        let is_optional = line.options.is_optional;
        self.ending.extend(Ending::of(&line.source, None));

        match line.keys().as_slice() {
            [] => self.list(&line.source, None, is_optional),
            keys => keys.iter().for_each(|key| self.list(&line.source, Some(key), is_optional)),
        }
    }

    fn list(&mut self, source: &Source, key: Option<&str>, is_optional: bool) {
        self.issued.add(source, key);

        if let Some(listing) = &mut self.results.listing {
            listing.insert(Row::new(self.object, &self.pod, source, key, is_optional));
        }
    }

    fn check_tokens(&mut self) {
        let volumes = self.pod.node.items_at(&["spec", "volumes"]).iter();
        let sources = volumes.flat_map(|volume| volume.items_at(&["projected", "sources"]));

        for token in sources.filter_map(|source| source.at(&["serviceAccountToken"])) {
            let seconds: u64 = token.text_at(&["expirationSeconds"]).and_then(|text| text.parse().ok()).unwrap_or(0);
            let limit = TOKEN_SECONDS_MAX.iter().find(|(audience, _)| token.text_at(&["audience"]) == Some(audience));

            if let Some(&(audience, max)) = limit.filter(|(_, max)| seconds > *max) {
                let location = Location::new(self.object, token, "serviceAccountToken", 1);
                self.results.findings.add(location, message::long_token(audience, max));
            }
        }
    }

    /// An injected pod has its references in the variables of its init container.
    fn check_init_variables(&mut self) {
        let Some(container) = self.pod.init_container else { return };
        let text_of = |name| self.pod.init_variable(name).and_then(|variable| variable.text_at(&["value"]));
        let [env, files] = ["SECRET_ENV", "SECRET_FILES"].map(|name| text_of(name).unwrap_or_default());
        let location = Location::new(self.object, container, "init container", 1);

        for (text, target) in [(env, line::variable as line::TargetParser), (files, line::file)] {
            for text in line::split(text) {
                match Line::parse(text, target, &pod_variable) {
                    Ok(Some(line)) => self.list_line(&line),
                    // The kubelet replaces `$(NAME)` before the init container reads the line.
                    Err(error) if !text.contains("$(") => self.refuse(location.clone(), message::unparsable(&error)),
                    _ => {}
                }
            }
        }

        if let Some(message) = init_container::refusal(files, env, &self.parts) {
            self.refuse(location, message);
        }
    }

    /// Returns whether one of them asks for a secret.
    fn check_annotations(&mut self) -> bool {
        let mut has_one = false;
        for (name, variable) in
            [("resolve", "SECRET_RESOLVE"), ("secret-env", "SECRET_ENV"), ("secret-files", "SECRET_FILES")]
        {
            let mut lines = self.pod.option(name).unwrap_or_default().lines().map(str::trim);
            if lines.all(|line| line.is_empty() || line.starts_with('#')) {
                continue;
            }

            has_one = true;
            let location = self.annotation(name, 1);
            if self.pod.init_container.is_some() && self.pod.init_variable(variable).is_none() {
                self.refuse(location, message::annotation_of_injected_pod());
            } else if self.pod.init_container.is_none() && !self.pod.has_label() {
                let message = self.pod.unless_completed(self.object, message::annotation_without_label());
                self.results.findings.add(location, message);
            }
        }

        self.check_secret_env();
        self.check_secret_files();
        has_one
    }

    fn check_secret_env(&mut self) {
        for (line, kind) in std::mem::take(&mut self.secret_env.errors) {
            let mut message = message::malformed(kind);
            if kind == Malformed::UnknownContainer {
                message = self.pod.unless_completed(self.object, message);
            }
            self.refuse(self.annotation("secret-env", line), message);
        }
        for EnvLine { number, target, value, seems_joined } in std::mem::take(&mut self.secret_env.lines) {
            let location = self.annotation("secret-env", number);
            if seems_joined && !self.pod.ignores_references() {
                self.refuse(location.clone(), message::joined_lines());
            }

            let found = search(&value);
            if let [Reference { position: Position::WholeValue, id, .. }] = found.references.as_slice() {
                self.line_references.insert(target.to_owned(), id.clone());
            }

            self.results.remember(&found, |_| location.clone());
            self.check_value(target, &value, &found, location);
        }
    }

    fn check_secret_files(&mut self) {
        let text = self.pod.option("secret-files").unwrap_or_default();
        for (index, line) in line::split(text).enumerate() {
            let location = self.annotation("secret-files", index + 1);
            self.results.remember(&search(line.split_once('=').unwrap_or_default().1), |_| location.clone());

            match Line::parse(line, line::file, &pod_variable) {
                Ok(Some(line)) => {
                    if line.options.has_unknown_reader(&line.target) {
                        self.results.findings.add(location, message::dot_env_without_reader());
                    }
                    self.list_line(&line);
                }
                Ok(None) => {}
                Err(error) => self.results.findings.add(location, message::unparsable(&error)),
            }
        }
    }

    fn check_variables(&mut self, container: &PodContainer<'a>) {
        let variables = container.node.items_at(&["env"]);
        let mut definitions: HashMap<Option<&str>, usize> = HashMap::new();
        for variable in variables {
            *definitions.entry(variable.text_at(&["name"])).or_default() += 1;
        }

        for variable in variables {
            let name = variable.text_at(&["name"]).unwrap_or_default();
            let value = variable.text_at(&["value"]).unwrap_or_default();
            if self.pod.option("literal-env") == Some("true") || is_plain_sentence(value) {
                continue;
            }

            let found = search(value);
            if found.is_empty() && !has_refused_notation(value) && !is_kept_ciphertext(value) {
                continue;
            }

            let target = format!("{}/{name}", container.name);
            let node = variable.at(&["value"]).unwrap_or(variable);
            let location_of = |line| Location::new(self.object, node, &format!("variable {target}"), line);
            let location = location_of(found.first_line());
            self.results.remember(&found, location_of);

            if self.secret_env.defines(&container.name, name) || self.is_text(&target, &found) {
                continue;
            }
            if is_kept_ciphertext(value) {
                self.results.findings.add(location, message::ciphertext());
                continue;
            }

            if self.pod.init_container.is_some() {
                self.refuse(location, message::variable_of_injected_pod());
                continue;
            }
            if !self.pod.has_label() {
                self.results.findings.add(location.clone(), message::variable_without_label());
            }

            if !is_valid_name(name) {
                self.refuse(location.clone(), message::malformed(Malformed::VariableName));
            } else if definitions.get(&Some(name)) > Some(&1)
                || variable.at(&["valueFrom"]).is_some_and(|from| matches!(from.value, Value::Map(..)))
            {
                self.refuse(location.clone(), message::malformed(Malformed::DefinedTwice));
            }

            self.check_value(&target, value, &found, location);
        }
    }

    /// Whether the author of the pod has said that this value is not for us.
    fn is_text(&self, target: &str, found: &Found) -> bool {
        let is_escaped = self.pod.option("escaped").unwrap_or_default().lines().any(|line| line == target);
        // The policy resolves each reference that it sees, whatever the annotation says.
        let is_for_policy =
            self.pod.has_label() && found.references.iter().any(|one| one.position != Position::UrlEncoded);
        is_escaped || self.pod.ignores_references() && !is_for_policy
    }

    /// A value that the policy resolves.
    fn check_value(&mut self, target: &str, value: &str, found: &Found, location: Location) {
        self.references += found.references.len().max(1);
        self.record(found, Some(target), |_| location.clone());

        if let Some((_, error)) = &found.error {
            self.refuse(location, error.clone());
        } else if has_refused_notation(value) {
            self.refuse(location, message::malformed(Malformed::Notation));
        } else if found.references.iter().any(|reference| reference.position == Position::UrlEncoded) {
            self.refuse(location, message::malformed(Malformed::UrlEncoded));
        } else {
            let named = &mut self.results.encodings;
            places::check(value, found, Holder::Variable, |_| location.clone(), named, &mut self.results.findings);
        }
    }

    /// After all variables, because a text may use any of them.
    fn check_expansions(&mut self) {
        if self.expandable.is_empty() || self.pod.option("literal-env") == Some("true") {
            return;
        }

        for container in self.pod.containers() {
            let secret_of = |name: &str| {
                let of_container = self.expandable.get(&format!("{}/{name}", container.name));
                of_container.or(self.expandable.get(name))
            };
            let location = |node: &Node| Location::new(self.object, node, &format!("container {}", container.name), 1);

            places::check_expansions(container.node, secret_of, location, &mut self.results.findings);
        }
    }

    /// The label cannot help such a pod, so it gets these errors before it has one.
    fn check_options(&mut self) {
        if self.pod.is_for_windows() {
            self.refuse(self.pod.location(self.object), message::windows_pod());
        }
        if matches!(self.pod.option("credentials"), Some("secret-id" | "wrapped-secret-id")) {
            self.refuse(self.pod.location(self.object), message::only_secret_id());
        }
        if self.references > REFERENCES_MAX {
            self.refuse(self.pod.location(self.object), message::too_many_references());
        }
    }
}
