//! Finds the references in Secrets and ConfigMaps that would not reach a container as their values.
//!
//! A message has names, line numbers and the paths of references, but no other part of a value.

use std::collections::{BTreeMap, BTreeSet};

use references::description::Key;
use references::env_file::fallback_refusal;
use references::line::Target;
use references::text::{self, Unresolved};
use references::uses::{Place, Use};
use references::{STORE_VARIABLE, Source};
use zeroize::Zeroizing;

use super::objects::PodObjects;
use super::{OPT_OUT, Plan};
use crate::exit::{Cause, ExitError};
use crate::log;
use crate::variables::Get;

/// How many places a message shows, and how many bytes of variables, so that it fits into an Event.
const PLACES_MAX: usize = 3;
const VARIABLES_BYTES_MAX: usize = 400;

type Content = Zeroizing<Vec<u8>>;

struct Finding<'a> {
    used: &'a Use,
    line: usize,
    form: Unresolved,
}

/// Fails if the pod reads a reference from an object that it has not named.
pub(super) fn unnamed_objects(pod: &PodObjects) -> Result<(), ExitError> {
    let message = message(pod, &findings(pod, |used| !pod.is_named(&used.key.object))?);

    refuse(message.map(|message| format!("{message} {OPT_OUT}")))
}

/// Fails if the pod takes a reference from a named object with `envFrom`.
pub(super) fn env_from(pod: &PodObjects) -> Result<(), ExitError> {
    let is_checked = |used: &Use| pod.is_named(&used.key.object) && matches!(used.place, Place::EnvFrom { .. });
    let mut findings = findings(pod, is_checked)?;
    findings.retain(|finding| !pod.ignores_references || !matches!(finding.form, Unresolved::WithoutKey));

    refuse(message(pod, &findings))
}

/// Fails if a line of vault-secret-env hides another reference of `envFrom`. An edit of the object would have no effect.
///
/// ADDED_VARIABLES has the `CONTAINER/NAME` of these lines.
pub(super) fn added_variables(pod: &PodObjects, plan: &Plan, get: Get<'_>) -> Result<(), ExitError> {
    let added = get("ADDED_VARIABLES").unwrap_or_default();
    let added: BTreeSet<_> = added.lines().filter_map(|line| line.split_once('/')).collect();

    for entry in &plan.entries {
        let Target::Variable { container, name } = &entry.target else { continue };
        if !added.contains(&(container, name)) {
            continue;
        }
        let Some((origin, mut source, key)) = hidden_reference(pod, container, name)? else { continue };

        let has_store = source.expand_store(get(STORE_VARIABLE).as_deref()).is_ok();
        if !has_store || source != plan.sources[entry.source] || Some(key) != entry.key {
            return refuse(Some(format!(
                "The line {container}/{name} of vault-secret-env hides another reference in {origin}, which the \
                 container reads with envFrom. Delete the line, and run lint --fix again. If the line is meant, \
                 define the variable in the container's env."
            )));
        }
    }

    Ok(())
}

/// Returns the origin, the source and the key of the reference that `envFrom` would give this variable.
fn hidden_reference(
    pod: &PodObjects,
    container: &str,
    name: &str,
) -> Result<Option<(String, Source, String)>, ExitError> {
    let Some((key, value)) = from_env_from(pod, container, name)? else { return Ok(None) };

    Ok(match text::first_unresolved(&text::searchable(&value)) {
        Some((_, Unresolved::WholeValue(source, in_secret))) => Some((key.origin(), source, in_secret)),
        _ => None,
    })
}

/// The kubelet skips an optional variable without a value, so `envFrom` shows through. Returns the `CONTAINER/NAME` of
/// each that would then get a plain value, and fails if one would get a reference.
pub(super) fn optional_variables(pod: &PodObjects, plan: &Plan) -> Result<BTreeSet<String>, ExitError> {
    let mut with_default = BTreeSet::new();

    for entry in plan.entries.iter().filter(|entry| entry.options.is_optional) {
        let Target::Variable { container, name } = &entry.target else { continue };
        let Some((key, value)) = from_env_from(pod, container, name)? else { continue };

        let is_checked = !pod.ignores_references || pod.is_named(&key.object);
        if is_checked && text::first_unresolved(&text::searchable(&value)).is_some() {
            refuse(Some(fallback_refusal(name, &key.origin()).to_string()))?;
        }
        with_default.extend((!value.is_empty()).then(|| format!("{container}/{name}")));
    }

    Ok(with_default)
}

/// Returns the key and the value that `envFrom` would give this variable.
fn from_env_from(pod: &PodObjects, container: &str, name: &str) -> Result<Option<(Key, Content)>, ExitError> {
    let containers = pod.description.containers.iter().filter(|one| one.name == container);

    for key in containers.flat_map(|one| one.env_from_keys(name)) {
        if let Some(value) = pod.value(&key)? {
            return Ok(Some((key, value)));
        }
    }

    Ok(None)
}

fn refuse(message: Option<String>) -> Result<(), ExitError> {
    message.map_or(Ok(()), |message| Err(ExitError::new(Cause::Reference, message)))
}

fn findings(pod: &PodObjects, is_checked: impl Fn(&Use) -> bool) -> Result<Vec<Finding<'_>>, ExitError> {
    // Many containers may read one key.
    let mut by_origin = BTreeMap::new();
    let mut findings = Vec::new();
    for used in pod.uses.iter().filter(|used| is_checked(used)) {
        let origin = used.key.origin();
        if !by_origin.contains_key(&origin) {
            let found = pod.value(&used.key)?.and_then(|value| text::first_unresolved(&text::searchable(&value)));
            by_origin.insert(origin.clone(), found);
        }
        findings.extend(by_origin[&origin].clone().map(|(line, form)| Finding { used, line, form }));
    }

    Ok(findings)
}

fn message(pod: &PodObjects, findings: &[Finding<'_>]) -> Option<String> {
    if findings.is_empty() {
        return None;
    }

    let mut places = BTreeSet::new();
    let mut objects = BTreeSet::new();
    let mut variables = BTreeSet::new();
    for Finding { used, line, .. } in findings {
        places.insert(format!("{}, line {line}", used.key.origin()));
        if !pod.is_named(&used.key.object) {
            objects.insert(used.key.object.as_str());
        }
        if let Place::EnvFrom { container, name } = &used.place {
            variables.insert(format!("{container}: {}", definition(name, &used.key)));
        }
    }

    let mut sentences = vec![format!("The pod reads a vault: reference as text, from {}.", some_places(&places))];
    if !objects.is_empty() {
        let all: Vec<&str> = pod.named.iter().map(String::as_str).chain(objects).collect();
        sentences.push(format!("Add the annotation `pod.boostport.com/vault-resolve: {}`.", all.join(",")));
    }

    if !variables.is_empty() {
        sentences.push(format!(
            "envFrom cannot be resolved, so run lint --fix, or add to the container's env {}.",
            all_variables(&variables)
        ));
    }

    if findings.iter().any(|finding| matches!(finding.form, Unresolved::WithoutBraces)) {
        sentences.push("Inside a text, write a reference as ${vault:PATH#KEY}.".to_owned());
    }
    if findings.iter().any(|finding| matches!(finding.form, Unresolved::WithoutKey)) {
        sentences.push("A reference needs #KEY directly after its path.".to_owned());
    }

    Some(sentences.join(" "))
}

/// It is optional, so that the object stays the only source of the variable.
fn definition(variable: &str, key: &Key) -> String {
    let (kind, object) = key.object.split_once('/').unwrap_or_default();
    let field = if kind == "secret" { "secretKeyRef" } else { "configMapKeyRef" };

    format!("{{name: {variable}, valueFrom: {{{field}: {{name: {object}, key: {}, optional: true}}}}}}", key.name)
}

fn some_places(places: &BTreeSet<String>) -> String {
    let shown: Vec<&str> = places.iter().take(PLACES_MAX).map(String::as_str).collect();
    match places.len() - shown.len() {
        0 => shown.join("; "),
        more => format!("{}; and {more} more", shown.join("; ")),
    }
}

/// The user needs each variable. If they do not fit into the message, they are logged.
fn all_variables(variables: &BTreeSet<String>) -> String {
    let quoted: Vec<String> = variables.iter().map(|variable| format!("`{variable}`")).collect();
    let all = quoted.join("; ");
    if all.len() <= VARIABLES_BYTES_MAX {
        return all;
    }

    for variable in variables {
        log::warning(&format!("Add this variable to the container {variable}"));
    }

    format!("the {} variables in the log of this container, such as {}", variables.len(), quoted[0])
}
