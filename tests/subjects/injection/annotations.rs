//! The policies, the controller, the Kustomize component and the manual each list our annotations.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use domain::label::{ERROR_ANNOTATION, ESCAPED_ANNOTATION, POLICY_ANNOTATIONS};
use domain::pod::ROLE_ANNOTATION;
use regex::Regex;
use support::paths::repository;

use super::PREFIX;

/// The policies write these, and a user does not choose them.
const WRITTEN: [&str; 2] = [ERROR_ANNOTATION, ESCAPED_ANNOTATION];
/// They name the init container.
const MARKERS: [&str; 2] = ["init-container", "login-container"];
/// The policies get them as a setting.
const LOGINS: [&str; 2] = ["approle", "role"];

pub(super) fn agree() -> Result<()> {
    let known = POLICY_ANNOTATIONS.into_iter().chain([ROLE_ANNOTATION]).filter(|name| !WRITTEN.contains(name));
    let known: BTreeSet<String> = known.map(|name| name.replace(PREFIX, "")).collect();

    let validating = read("charts/kubernetes-vault/injection/validating.yaml")?;
    let mut accepted = names(between(&validating, "- name: options", "]")?, "'vault-([a-z-]+)'")?;
    accepted.extend(LOGINS.map(String::from));

    let mut mutating = read("charts/kubernetes-vault/injection/mutating.yaml")?;
    for file in std::fs::read_dir(repository().join("charts/kubernetes-vault/injection/mutating"))? {
        mutating += &std::fs::read_to_string(file?.path())?;
    }
    let mut used = names(
        &mutating,
        r"(?:variables\.options(?:\[\?'|\.\?)|\n *: name == '|annotations\['pod.boostport.com/vault-)([a-z-]+)",
    )?;
    used.extend(LOGINS.map(String::from));
    // These change nothing in the pod.
    used.extend([references::all_keys::NAME, "may-expire"].map(String::from));

    let component = read("deploy/components/injection/kustomization.yaml")?;
    let mut selected = names(&component, r"pod\.boostport\.com/vault-([a-z-]+)")?;
    selected.retain(|name| !MARKERS.contains(&name.as_str()));

    let manual = read("docs/annotations.md")?;
    let table = between(&manual, "## Annotations\n\n", "\n\n")?;
    let documented = names(table, r"(?m)(?:^- |, )`pod\.boostport\.com/vault-([a-z-]+)`")?;

    for (place, listed) in [
        ("validating.yaml", accepted),
        ("mutating/", used),
        ("the component", selected),
        ("annotations.md", documented),
    ] {
        let different: Vec<_> = known.symmetric_difference(&listed).collect();
        ensure!(different.is_empty(), "only one of label.rs and {place} has {different:?}");
    }
    Ok(())
}

fn read(path: &str) -> Result<String> {
    std::fs::read_to_string(repository().join(path)).with_context(|| format!("cannot read {path}"))
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Result<&'a str> {
    let (_, rest) = text.split_once(start).with_context(|| format!("there is no {start:?}"))?;
    Ok(rest.split_once(end).map_or(rest, |(part, _)| part))
}

/// The first group of each match.
fn names(text: &str, pattern: &str) -> Result<BTreeSet<String>> {
    Ok(Regex::new(pattern)?.captures_iter(text).map(|found| found[1].to_owned()).collect())
}
