//! `--policy`: the least Vault policy with which the pods of one role can start.
//!
//! Must never happen: a policy that lacks a path, or that grants more than the path as it is written.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use references::Source;

use crate::check::Report;

/// Vault reads these as a pattern or a template, and HCL as an expression. Neither has an escape.
const SPECIAL: [&str; 5] = ["*", "+", "{{", "}}", "${"];

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Engine {
    Kv2,
    Kv1,
    Pki,
    Other,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Mount {
    /// It ends with a slash.
    path: String,
    engine: Engine,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PolicyError {
    #[error(
        "the pods read objects that lint has not seen: {0}. Pass them with --existing FILE. If one has no reference, say \
         so with --no-references-in OBJECT"
    )]
    Unseen(String),
    #[error("no pod with the role {0} has a reference. Check the name, or add --fix if the pods lack the label")]
    NoReference(String),
    #[error("a policy would read {0} as a pattern or a template. Rename the secret")]
    Special(String),
    #[error("the rule for {0} depends on its secrets engine. Add --mount MOUNT=kv2, kv1, pki or other")]
    UnknownMount(String),
}

impl Mount {
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let parsed = text.rsplit_once('=').and_then(|(path, engine)| {
            Some(Self { path: format!("{}/", path.trim_matches('/')), engine: Engine::from_str(engine, true).ok()? })
        });
        parsed.ok_or("write MOUNT=kv2, kv1, pki or other")
    }
}

/// The user has said that the objects in `plain` have no reference.
pub(crate) fn write(report: &Report, role: &str, mounts: &[Mount], plain: &[String]) -> Result<String, PolicyError> {
    // A pod without the label would get this role if such an object had a reference.
    let unseen =
        report.unseen.iter().filter(|one| one.role.as_ref().is_none_or(|own| own == role) && !one.is_in(plain));
    let unseen: BTreeSet<&str> = unseen.map(|one| one.object.as_str()).collect();
    if !unseen.is_empty() {
        return Err(PolicyError::Unseen(Vec::from_iter(unseen).join(", ")));
    }
    let rows = report.references.iter().flatten().filter(|row| row.role.as_deref() == Some(role));
    let rules: BTreeMap<String, &str> = rows.map(|row| rule(&row.source, mounts)).collect::<Result<_, _>>()?;
    if rules.is_empty() {
        return Err(PolicyError::NoReference(role.to_owned()));
    }
    let line = |(path, capability): (String, &str)| {
        format!("path \"{}\" {{ capabilities = [\"{capability}\"] }}\n", references::encoding::json(&path))
    };
    Ok(rules.into_iter().map(line).collect())
}

fn rule(source: &Source, mounts: &[Mount]) -> Result<(String, &'static str), PolicyError> {
    let usual = Mount { path: "secret/".to_owned(), engine: Engine::Kv2 };
    let mount = mounts.iter().chain([&usual]).find(|mount| source.path.starts_with(&mount.path));
    let issues = source.path.rsplit('/').nth(1) == Some("issue");
    let (path, capability) = match mount {
        Some(Mount { path, engine: Engine::Kv2 }) => {
            (format!("{path}data/{}", source.kv_name(path).unwrap_or_default()), "read")
        }
        None if source.path.split('/').nth(1) == Some("data") => (source.path.clone(), "read"),
        // With more parts, the path may as well be that of a KV secret.
        None if !source.looks_dynamic() || source.path.split('/').count() > 3 => {
            return Err(PolicyError::UnknownMount(source.to_string()));
        }
        None | Some(Mount { engine: Engine::Pki, .. }) if issues => (source.path.clone(), "update"),
        _ => (source.path.clone(), "read"),
    };
    let path = source.decoded_namespace() + &path;
    if SPECIAL.iter().any(|special| path.contains(special)) {
        return Err(PolicyError::Special(source.to_string()));
    }
    Ok((path, capability))
}
