//! `--policy`: the least Vault policy with which the pods of one role can start, and renew their leases.
//!
//! Must never happen: a policy that lacks a path, or that grants more than the path as it is written.

use std::collections::{BTreeMap, BTreeSet};

use clap::ValueEnum;
use references::Source;
use util::print::printable;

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

#[derive(Default)]
pub(crate) struct Policy {
    /// The capability for each path.
    rules: BTreeMap<String, &'static str>,
    /// A message for each path whose engine was guessed from its form.
    pub(crate) guesses: BTreeSet<String>,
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
    #[error(
        "the rule for {0} depends on the store. Add --store MOUNT, with the value of the chart's installation.store"
    )]
    NoStore(String),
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
pub(crate) fn write(report: &Report, role: &str, mounts: &[Mount], plain: &[String]) -> Result<Policy, PolicyError> {
    // A pod without the label would get this role if such an object had a reference.
    let unseen =
        report.unseen.iter().filter(|one| one.role.as_ref().is_none_or(|own| own == role) && !one.is_in(plain));
    let unseen: BTreeSet<&str> = unseen.map(|one| one.object.as_str()).collect();
    if !unseen.is_empty() {
        return Err(PolicyError::Unseen(Vec::from_iter(unseen).join(", ")));
    }

    let mut policy = Policy::default();
    for row in report.references.iter().flatten().filter(|row| row.role.as_deref() == Some(role)) {
        policy.add(&row.source, mounts)?;
    }

    if policy.rules.is_empty() {
        return Err(PolicyError::NoReference(role.to_owned()));
    }
    Ok(policy)
}

impl Policy {
    pub(crate) fn hcl(&self) -> String {
        let mut text = String::new();
        for (path, capability) in &self.rules {
            text += &format!("path \"{}\" {{ capabilities = [\"{capability}\"] }}\n", references::encoding::json(path));
        }
        text
    }

    fn add(&mut self, source: &Source, mounts: &[Mount]) -> Result<(), PolicyError> {
        if source.needs_store() {
            return Err(PolicyError::NoStore(source.to_string()));
        }

        let mount = match known_mount(source, mounts) {
            Some(mount) => mount,
            None => self.guess_mount(source)?,
        };

        let namespace = source.decoded_namespace();
        let (path, capability) = rule(source, &mount);
        let path = format!("{namespace}{path}");
        if SPECIAL.iter().any(|special| path.contains(special)) {
            return Err(PolicyError::Special(source.to_string()));
        }
        self.rules.insert(path, capability);

        // Vault's default policy allows these only in the token's own namespace.
        if !namespace.is_empty() && may_have_lease(source, mount.engine) {
            self.rules.insert(format!("{namespace}sys/leases/lookup"), "update");
            self.rules.insert(format!("{namespace}sys/leases/renew"), "update");
        }
        Ok(())
    }

    fn guess_mount(&mut self, source: &Source) -> Result<Mount, PolicyError> {
        // With more parts, the path may as well be that of a KV secret.
        let is_dynamic = source.looks_dynamic() && source.path.split('/').count() <= 3;
        // MOUNT/data has always got a rule, and an error would change the exit code.
        if !is_dynamic && source.path.split('/').nth(1) != Some("data") {
            return Err(PolicyError::UnknownMount(source.to_string()));
        }

        let path = &source.path;
        let name = path.split('/').next().unwrap_or_default();
        let (engine, option) = if source.looks_issued() { (Engine::Pki, "pki") } else { (Engine::Other, "other") };
        self.guesses.insert(printable(&format!(
            "The rule for {path} is a guess. If {name}/ is a KV store, add --mount {name}=kv2 or kv1, or Vault may deny \
             the pod. Otherwise, confirm the guess with --mount {name}={option}."
        )));

        Ok(Mount { path: format!("{name}/"), engine })
    }
}

fn known_mount(source: &Source, mounts: &[Mount]) -> Option<Mount> {
    if let Some(mount) = mounts.iter().find(|mount| source.path.starts_with(&mount.path)) {
        return Some(mount.clone());
    }

    // A path with data/ has the same rule for both versions of KV.
    let (name, rest) = source.path.split_once('/')?;
    if name == "secret" || rest.starts_with("data/") {
        return Some(Mount { path: format!("{name}/"), engine: Engine::Kv2 });
    }
    None
}

fn rule(source: &Source, mount: &Mount) -> (String, &'static str) {
    match mount.engine {
        Engine::Kv2 => (format!("{}data/{}", mount.path, source.kv_name(&mount.path).unwrap_or_default()), "read"),
        Engine::Pki if source.looks_issued() => (source.path.clone(), "update"),
        _ => (source.path.clone(), "read"),
    }
}

fn may_have_lease(source: &Source, engine: Engine) -> bool {
    let is_static_role = matches!(source.path.rsplit('/').nth(1), Some("static-creds" | "static-cred"));
    engine == Engine::Other && !is_static_role
}
