//! What the pod asks for: the lines of SECRET_FILES and SECRET_ENV, and the objects of SECRET_RESOLVE.
//!
//! In a plan, no name leaves its directory, and no two entries write to the same place.

mod check;
pub(crate) mod edit;
mod enclosing_variable;
mod objects;
pub(crate) mod pod_texts;
mod readers;
mod secrets;
pub(super) mod snapshot;
pub(crate) mod template;
#[cfg(test)]
pub(super) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use references::certificate::Issued;
pub(super) use references::entries::Entry;
use references::line::{self, Line, LineError, REFERENCES_MAX, Target, TargetParser};
use references::{Source, encode};

pub(crate) use self::objects::Duplicates;
use self::objects::PodObjects;
use self::pod_texts::VariablePlaces;
use self::readers::Readers;
pub(crate) use self::readers::Usage;
use self::secrets::SecretPlan;
use self::snapshot::{Destination, Snapshot, Text};
use self::template::{Resolved, Template};
use super::write_files::read_current_file;
use crate::exit::{self, Cause, ExitError};
use crate::variables::{self, Command, Get, flag, interval, invalid};

const SECRETS_PATH: &str = "/vault/secrets";
const SECRET_ENV_PATH: &str = "/vault/env";

/// The init container saves [`Plan::with_default`] in this file of `SECRET_ENV_PATH`, for the sidecar.
pub(super) const WITH_DEFAULT_FILE: &str = "with-default";

/// The name that the policy gives the volume at SECRETS_PATH.
const SECRETS_VOLUME: &str = "vault-secrets";

/// The default of Vault Agent, too.
const REFRESH_INTERVAL: Duration = Duration::from_secs(300);

/// How much of an invalid line is quoted, so that the remedy fits into the log line.
const QUOTED_BYTES_MAX: usize = 200;

const OPT_OUT: &str = "If the application resolves references itself, add the annotation \
                       pod.boostport.com/vault-unresolved-references: ignore.";

/// What to read from Vault, and where to write it.
pub(crate) struct Plan {
    /// In the order of their first use.
    pub(crate) sources: Vec<Source>,
    /// For each source.
    pub(crate) usages: Vec<Usage>,
    /// For each source, the running containers that have it in a variable.
    pub(crate) variable_readers: Vec<BTreeSet<String>>,
    /// SECRET_REFRESH_INTERVAL: how often `keep` reads a static secret again.
    pub(crate) refresh_interval: Duration,
    /// DISCARD_TOKEN: the token is never written, and is revoked after the last read.
    pub(crate) discard_token: bool,
    /// REVOKE_UNUSED_TOKEN: no container sees the token, so it is revoked unless it owns a lease.
    pub(super) revokes_unused_token: bool,
    /// WRITES_SECRETS: each directory becomes a Kubernetes Secret, and an error stops only its own.
    pub(crate) writes_secrets: bool,
    /// Then these are the Secrets that have a reference, by their names.
    pub(crate) secrets: BTreeMap<String, SecretPlan>,
    pub(super) entries: Vec<Entry>,
    /// Messages use these words for the targets that the policy has named. The key is an index into the entries.
    descriptions: BTreeMap<usize, String>,
    pub(super) variable_places: VariablePlaces,
    /// `envFrom` has a value for these optional variables, each as `CONTAINER/NAME`.
    pub(super) with_default: BTreeSet<String>,
    /// `None` with manual injection.
    pub(super) duplicates: Option<Duplicates>,
    /// `None` without SECRET_RESOLVE.
    pub(crate) resolved: Option<Resolved>,
    pub(crate) files_path: PathBuf,
    pub(super) env_path: PathBuf,
}

/// Returns `None` if the pod has no references, and no objects to resolve.
pub(crate) fn read(get: Get<'_>, command: Command) -> Result<Option<Plan>, ExitError> {
    let texts = pod_texts::read(get)?;
    let mut plan = Plan::from_lines(get)?;

    // The kubelet updates the objects, so `keep` reads what the init container has saved.
    let objects = (command == Command::Init).then(|| PodObjects::read(get)).transpose()?;
    if let Some(objects) = objects.as_ref().filter(|objects| !objects.ignores_references) {
        pod_texts::check(&texts)?;
        check::unnamed_objects(objects)?;
        check::added_variables(objects, &plan, get)?;
    }

    plan.with_default = match &objects {
        Some(objects) => check::optional_variables(objects, &plan)?,
        None => saved_defaults(&plan.env_path)?,
    };

    if get("SECRET_RESOLVE").is_some() {
        plan.add_objects(objects.as_ref(), get)?;
    }
    if plan.writes_secrets {
        plan.sort_into_secrets();
    } else if command == Command::Init {
        plan.check_certificates(&plan.entries)?;
    }
    plan.variable_places = VariablePlaces::find(&plan, &texts, get)?;

    let readers = Readers::read(get);
    plan.usages = plan.find_usages(&readers);
    plan.variable_readers = plan.find_variable_readers(&readers);

    let is_empty = plan.entries.is_empty() && plan.resolved.is_none() && !plan.writes_secrets;
    if is_empty && plan.discard_token {
        return Err(invalid("DISCARD_TOKEN needs SECRET_FILES or SECRET_ENV: the pod would get nothing."));
    }

    Ok((!is_empty).then_some(plan))
}

pub(crate) fn files_path(get: Get<'_>) -> PathBuf {
    get("SECRETS_PATH").as_deref().unwrap_or(SECRETS_PATH).into()
}

/// The file exists only if a variable has a default.
fn saved_defaults(env_path: &Path) -> Result<BTreeSet<String>, ExitError> {
    match read_current_file(env_path, WITH_DEFAULT_FILE) {
        Ok(content) => Ok(String::from_utf8_lossy(&content).lines().map(str::to_owned).collect()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeSet::new()),
        Err(error) => {
            let what = format!("Cannot read {}: {error}.", env_path.join(WITH_DEFAULT_FILE).display());
            Err(ExitError::new(Cause::Volume, what))
        }
    }
}

impl Plan {
    fn from_lines(get: Get<'_>) -> Result<Self, ExitError> {
        let mut plan = Self {
            sources: Vec::new(),
            usages: Vec::new(),
            variable_readers: Vec::new(),
            refresh_interval: interval(get, "SECRET_REFRESH_INTERVAL", REFRESH_INTERVAL)?,
            discard_token: flag(get, "DISCARD_TOKEN", false)?,
            revokes_unused_token: flag(get, "REVOKE_UNUSED_TOKEN", false)?,
            writes_secrets: flag(get, "WRITES_SECRETS", false)?,
            secrets: BTreeMap::new(),
            entries: Vec::new(),
            descriptions: BTreeMap::new(),
            variable_places: VariablePlaces::default(),
            with_default: BTreeSet::new(),
            duplicates: Duplicates::read(get),
            resolved: None,
            files_path: files_path(get),
            env_path: get("SECRET_ENV_PATH").as_deref().unwrap_or(SECRET_ENV_PATH).into(),
        };

        let mut errors = Vec::new();
        for (variable, target) in [("SECRET_FILES", line::file as TargetParser), ("SECRET_ENV", line::variable)] {
            let text = get(variable).unwrap_or_default();
            for (index, line) in line::split(&text).enumerate() {
                let Err(why) = plan.add_line(line, target, get) else { continue };
                if plan.writes_secrets {
                    let reference = quoted(line.split_once('=').unwrap_or_default().1);
                    let text = format!("The reference {reference} is invalid: {why}.");
                    plan.secret_at(line).invalid = Some(text);
                    continue;
                }

                errors.push(invalid_line(variable, index + 1, line, &why));
                if matches!(why, LineError::TooMany | LineError::TooManyFiles) || errors.len() >= REFERENCES_MAX {
                    break;
                }
            }
        }

        if errors.is_empty() {
            return Ok(plan);
        }

        Err(invalid(exit::join_errors(&errors)))
    }

    fn add_line(&mut self, text: &str, target: TargetParser, get: Get<'_>) -> Result<(), LineError> {
        let Some(line) = Line::parse(text, target, get)? else { return Ok(()) };
        let is_variable = !line.target.is_file();
        let index = self.add(line)?;

        if is_variable && let Some(description) = enclosing_variable::describe(text) {
            self.descriptions.insert(index, description);
        }

        Ok(())
    }

    /// Each request issues a certificate with a key of its own.
    fn check_certificates<'a>(&self, entries: impl IntoIterator<Item = &'a Entry>) -> Result<(), ExitError> {
        let mut issued = Issued::default();
        for entry in entries {
            issued.add(&self.sources[entry.source], entry.key.as_deref());
        }

        match issued.mismatch() {
            Some(difference) => Err(ExitError::new(
                Cause::Reference,
                format!(
                    "The private key does not fit the certificate, because the references to {difference}, and each \
                     issues its own. Make both the same, or use one line with format=tls."
                ),
            )),
            None => Ok(()),
        }
    }

    /// Returns `PATH#KEY`.
    pub(super) fn reference(&self, entry: &Entry) -> String {
        let key = entry.key.as_ref().map_or_default(|key| format!("#{}", encode(key)));

        format!("{}{key}", self.sources[entry.source])
    }

    /// Says where the value of an entry goes, in the user's names.
    pub(super) fn describe_target(&self, entry: &Entry) -> String {
        let described = self.descriptions.iter().find(|(index, _)| self.entries[**index] == *entry);

        described.map_or_else(|| entry.target.to_string(), |(_, description)| description.clone())
    }

    /// Whether the pod also starts without this source.
    pub(crate) fn is_optional(&self, source: usize) -> bool {
        self.entries.iter().all(|entry| entry.source != source || entry.options.is_optional)
    }

    /// Whether a container gets a file, and not only variables.
    pub(crate) fn has_files(&self) -> bool {
        let has_copies = self.resolved.as_ref().is_some_and(|resolved| !resolved.volumes.is_empty());
        has_copies || self.entries.iter().any(|entry| entry.target.is_file())
    }

    /// Whether a value of this source is in a file, and not only in variables.
    pub(crate) fn is_in_file(&self, source: usize) -> bool {
        let mut templates = self.resolved.iter().flat_map(|resolved| &resolved.templates);
        self.entries.iter().any(|entry| entry.source == source && entry.target.is_file())
            || templates.any(|template| {
                matches!(template.destination, Destination::File { .. })
                    && template.parts().any(|number| self.entries[number].source == source)
            })
    }

    fn find_usages(&self, readers: &Readers) -> Vec<Usage> {
        let mut usages = vec![Usage::Finished; self.sources.len()];
        let mut add = |entry: &Entry, usage: Usage| usages[entry.source] = usages[entry.source].max(usage);
        for entry in &self.entries {
            match &entry.target {
                Target::File(path) | Target::Directory(path) => add(entry, readers.of_file(SECRETS_VOLUME, path)),
                Target::Variable { container, .. } => add(entry, readers.of_variable(container)),
                Target::Part { .. } => {}
            }
        }

        if let Some(resolved) = &self.resolved {
            for template in &resolved.templates {
                let usage = match &template.destination {
                    Destination::Variable { container, .. } => readers.of_variable(container),
                    Destination::File { volume, path, .. } => readers.of_file(&resolved.volume_name(*volume), path),
                };
                template.parts().for_each(|number| add(&self.entries[number], usage));
            }
        }

        usages
    }

    fn find_variable_readers(&self, readers: &Readers) -> Vec<BTreeSet<String>> {
        let mut containers = vec![BTreeSet::new(); self.sources.len()];
        let mut add = |entry: &Entry, container: &String| {
            containers[entry.source].extend((!readers.exits(container)).then(|| container.clone()));
        };
        for entry in &self.entries {
            if let Target::Variable { container, .. } = &entry.target {
                add(entry, container);
            }
        }

        for template in self.variable_templates() {
            if let Destination::Variable { container, .. } = &template.destination {
                template.parts().for_each(|number| add(&self.entries[number], container));
            }
        }

        containers
    }

    fn variable_templates(&self) -> impl Iterator<Item = &Template> {
        self.resolved.iter().flat_map(|resolved| &resolved.templates).filter(|template| template.volume().is_none())
    }

    fn add_text(&mut self, text: Text, get: Get<'_>) -> Result<Template, ExitError> {
        Template::parse(text, get, |line| self.add(line).map_err(|why| why.to_string()))
    }

    /// `objects`: `None` in `keep`.
    fn add_objects(&mut self, objects: Option<&PodObjects>, get: Get<'_>) -> Result<(), ExitError> {
        let (snapshot, start_files) = match objects {
            Some(objects) => Snapshot::take(objects).map(|(snapshot, files)| (snapshot, Some(files)))?,
            None => (Snapshot::load(&self.env_path)?, None),
        };

        let mut templates = Vec::new();
        for text in snapshot.texts {
            if self.writes_secrets {
                templates.extend(self.add_text_of_secret(text, get));
            } else {
                templates.push(self.add_text(text, get)?);
            }
        }

        let volumes = snapshot.volumes.iter().map(|volume| objects::copy_path(get, volume)).collect();
        self.resolved = Some(Resolved { volumes, containers: snapshot.containers, templates, start_files });
        Ok(())
    }

    /// Returns the index of the new entry, or of an equal one.
    fn add(&mut self, line: Line) -> Result<usize, LineError> {
        references::entries::add(&mut self.sources, &mut self.entries, line, |index| {
            self.descriptions.get(&index).cloned()
        })
    }
}

fn invalid_line(variable: &str, number: usize, line: &str, why: &LineError) -> String {
    if variable == "SECRET_ENV"
        && let Some(description) = enclosing_variable::describe(line)
    {
        let reference = quoted(enclosing_variable::reference(line));
        return format!("Invalid reference in {description} ({reference}): {why}.");
    }

    // The policy has made these lines from the containers' variables, so the user cannot count them.
    if variable == "SECRET_ENV" && variables::is_from_label() {
        let (target, reference) = line.split_once('=').unwrap_or_default();
        return format!("Invalid reference in the variable {} ({}): {why}.", quoted(target), quoted(reference));
    }

    format!("Invalid {}, line {number} ({}): {why}.", variables::written_name(variable), quoted(line))
}

fn quoted(text: &str) -> &str {
    text[..text.floor_char_boundary(QUOTED_BYTES_MAX)].trim()
}
