//! Finds the references that would reach a container as text, and says how to resolve them.
//!
//! A message has names, line numbers and the paths of references, but no other part of a value.

use std::collections::{BTreeMap, BTreeSet};

use references::encoding::Encoding;
use references::text::{self, Piece, Position, TextError};
use references::uses::{Place, Use};
use references::{Reference, encode};

use super::objects::PodObjects;
use crate::exit::{Cause, ExitError};
use crate::log;
use crate::variables::{Get, invalid};

/// How many places a message shows, and how many bytes of lines, so that it fits into an Event.
const PLACES_MAX: usize = 3;
const LINES_BYTES_MAX: usize = 400;

const OPT_OUT: &str = "If the application resolves references itself, add the annotation \
                       pod.boostport.com/vault-unresolved-references: ignore.";

/// The first well-formed reference in a value.
#[derive(Clone)]
struct Found {
    line: usize,
    form: Form,
}

#[derive(Clone)]
enum Form {
    /// With the reference, as a line of `vault-secret-env` has it.
    WholeValue(String),
    InText,
    WithoutBraces,
}

struct Finding<'a> {
    used: &'a Use,
    found: Found,
}

/// Looks for references in the objects that the pod has not named. Returns a warning, or fails, as
/// UNRESOLVED_REFERENCES says.
pub(super) fn unnamed_objects(get: Get<'_>, pod: Result<&PodObjects, &ExitError>) -> Result<Option<String>, ExitError> {
    let find = || {
        let pod = pod.map_err(ExitError::clone)?;
        let message = message(pod, &findings(pod, |used| !pod.is_named(&used.key.object))?);
        let message = message.or(get("ENCODED_VARIABLES").as_deref().map(encoded_variables));
        Ok::<_, ExitError>(message.map(|message| format!("{message} {OPT_OUT}")))
    };

    match get("UNRESOLVED_REFERENCES").as_deref() {
        None | Some("ignore") => Ok(None),
        Some("refuse") => refuse(find()?).map(|()| None),
        // A check that only warns must not keep the pod from starting.
        Some("warn") => Ok(find().inspect_err(|failure| log::warning(&failure.what)).unwrap_or_default()),
        Some(_) => Err(invalid("Invalid UNRESOLVED_REFERENCES. Valid values are \"ignore\", \"warn\" and \"refuse\".")),
    }
}

/// `names`: the variables in which the policy has seen a URL-encoded reference.
fn encoded_variables(names: &str) -> String {
    format!(
        "The pod reads a URL-encoded vault: reference as text, from the variable {names}. Define it with a line of the \
         annotation pod.boostport.com/vault-secret-env, and write ${{vault:PATH#KEY encode=url}} there."
    )
}

/// Fails if the pod takes a reference from a named object with `envFrom`.
pub(super) fn env_from(pod: &PodObjects) -> Result<(), ExitError> {
    let is_checked = |used: &Use| pod.is_named(&used.key.object) && matches!(used.place, Place::EnvFrom { .. });
    refuse(message(pod, &findings(pod, is_checked)?))
}

fn refuse(message: Option<String>) -> Result<(), ExitError> {
    message.map_or(Ok(()), |message| Err(ExitError::new(Cause::Reference, message)))
}

fn first_reference(text: &str) -> Option<Found> {
    text::scan(text).into_iter().find_map(|piece| match piece {
        Piece::Reference { line, words, position, .. } => {
            let reference = text::well_formed(&words)?;
            let form = if position == Position::WholeValue {
                Form::WholeValue(shown(&reference, &words))
            } else {
                Form::InText
            };
            Some(Found { line, form })
        }
        Piece::Invalid { line, error: TextError::WithoutBraces } => Some(Found { line, form: Form::WithoutBraces }),
        Piece::Invalid { .. } | Piece::Text(_) => None,
    })
}

/// Only what the parser has understood, because other words could be a password.
fn shown(reference: &Reference, words: &str) -> String {
    let key = encode(reference.key.as_deref().unwrap_or_default());
    let is_option =
        |word: &&str| *word == "decode=base64" || word.strip_prefix("encode=").and_then(Encoding::parse).is_some();
    let options: String = words.split_whitespace().filter(is_option).flat_map(|option| [" ", option]).collect();
    format!("{}#{key}{options}", reference.source)
}

fn findings(pod: &PodObjects, is_checked: impl Fn(&Use) -> bool) -> Result<Vec<Finding<'_>>, ExitError> {
    // Many containers may read one key.
    let mut by_origin: BTreeMap<String, Option<Found>> = BTreeMap::new();
    let mut findings = Vec::new();
    for used in pod.uses.iter().filter(|used| is_checked(used)) {
        let origin = used.key.origin();
        if !by_origin.contains_key(&origin) {
            let found = pod.value(&used.key)?.and_then(|value| first_reference(&text::searchable(&value)));
            by_origin.insert(origin.clone(), found);
        }
        findings.extend(by_origin[&origin].clone().map(|found| Finding { used, found }));
    }

    Ok(findings)
}

fn message(pod: &PodObjects, findings: &[Finding<'_>]) -> Option<String> {
    if findings.is_empty() {
        return None;
    }

    let mut places = BTreeSet::new();
    let mut objects = BTreeSet::new();
    let mut lines = BTreeSet::new();
    for Finding { used, found } in findings {
        places.insert(format!("{}, line {}", used.key.origin(), found.line));
        match (&used.place, &found.form) {
            (Place::EnvFrom { container, name }, Form::WholeValue(reference)) => {
                lines.insert(format!("{container}/{name}={reference}"))
            }
            (Place::EnvFrom { container, name }, _) => {
                lines.insert(format!("{container}/{name}=TEXT${{vault:PATH#KEY}}TEXT"))
            }
            _ => objects.insert(used.key.object.as_str()),
        };
    }

    let mut sentences = vec![format!("The pod reads a vault: reference as text, from {}.", some_places(&places))];
    if !objects.is_empty() {
        let all: Vec<&str> = pod.named.iter().map(String::as_str).chain(objects).collect();
        sentences.push(format!("Add the annotation `pod.boostport.com/vault-resolve: {}`.", all.join(",")));
    }

    if !lines.is_empty() {
        sentences.push(format!(
            "envFrom cannot be resolved: give the annotation pod.boostport.com/vault-secret-env {}.",
            all_lines(&lines)
        ));
    }

    if findings.iter().any(|finding| matches!(finding.found.form, Form::WithoutBraces)) {
        sentences.push("Inside a text, write a reference as ${vault:PATH#KEY}.".to_owned());
    }

    Some(sentences.join(" "))
}

fn some_places(places: &BTreeSet<String>) -> String {
    let shown: Vec<&str> = places.iter().take(PLACES_MAX).map(String::as_str).collect();
    match places.len() - shown.len() {
        0 => shown.join("; "),
        more => format!("{}; and {more} more", shown.join("; ")),
    }
}

/// The user needs each line. If they do not fit into the message, they are logged.
fn all_lines(lines: &BTreeSet<String>) -> String {
    let quoted: Vec<String> = lines.iter().map(|line| format!("`{line}`")).collect();
    let all = quoted.join("; ");
    if all.len() <= LINES_BYTES_MAX {
        return format!("the line {all}");
    }

    for line in lines {
        log::warning(&format!("vault-secret-env needs this line: {line}"));
    }

    format!("the {} lines in the log of this container, such as {}", lines.len(), quoted[0])
}
