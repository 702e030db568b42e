//! Collects the definitions of each container, and refuses a value that would not reach it as it is.

use std::collections::BTreeMap;

use references::encoding::Encoding;
use references::env_file::AS_LINE;
use references::expansion;
use references::line::MODE;

use super::convert::Content;
use super::env_file::{self, KUBELET_CHECK, KUBELET_FILE, NO_EMPTY_VALUE};
use crate::secrets::plan::{Duplicates, Plan, WITH_DEFAULT_FILE};
use crate::secrets::tree::{File, Tree};
use crate::variables;

/// What a variable gets if the kubelet skips its definition, as it does for an empty value up to 1.37.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fallback {
    /// The policy has defined the variable as an empty text before.
    Empty,
    /// The reference is optional, so the variable may stay unset.
    Unset,
    /// The value of a Secret or ConfigMap, which has the reference.
    Reference,
}

pub(super) struct VariableFiles<'a> {
    plan: &'a Plan,
    by_container: BTreeMap<String, Definitions>,
}

#[derive(Default)]
struct Definitions {
    lines: Vec<Content>,
    needs_empty_fallback: bool,
}

impl<'a> VariableFiles<'a> {
    pub(super) fn new(plan: &'a Plan) -> Self {
        Self { plan, by_container: BTreeMap::new() }
    }

    /// The kubelet needs the file, even if it has no value.
    pub(super) fn add_container(&mut self, container: &str) {
        self.by_container.entry(container.to_owned()).or_default();
    }

    /// Returns the bytes that the definition takes beside the value.
    pub(super) fn define(
        &mut self,
        container: &str,
        name: &str,
        value: &[u8],
        fallback: Fallback,
    ) -> Result<usize, String> {
        if let Some(text) = self.plan.variable_places.changed_text(container, name, value) {
            let remedy = expansion::remedy(text, "PATH#KEY");
            return Err(format!("the kubelet puts the value into a text, which it would change. {remedy}"));
        }
        if value.is_empty() {
            self.check_empty(&format!("{container}/{name}"), fallback)?;
        }

        let line =
            env_file::definition(name, value).map_err(|why| format!("the value {why}. {}", remedy(name, value)))?;
        let added_bytes = line.len() - value.len();

        let definitions = self.by_container.entry(container.to_owned()).or_default();
        definitions.lines.push(line);
        definitions.needs_empty_fallback |= value.is_empty() && fallback == Fallback::Empty;
        Ok(added_bytes)
    }

    fn check_empty(&self, variable: &str, fallback: Fallback) -> Result<(), String> {
        let why = match (fallback, self.plan.duplicates) {
            (Fallback::Unset, _) if self.plan.with_default.contains(variable) => {
                "so the kubelet would keep the value of envFrom. Remove optional, or delete that key of envFrom".to_owned()
            }
            (Fallback::Unset, _) | (Fallback::Empty, Some(Duplicates::Both)) => return Ok(()),
            (Fallback::Reference, _) => format!("so the kubelet would keep the text of the reference. {AS_LINE}"),
            (Fallback::Empty, Some(_)) => "and a webhook has removed the further definitions that such a variable needs, as \
                Kyverno's patchStrategicMerge does. Use patchesJson6902 in that webhook's policy, or add optional after \
                the key"
                .to_owned(),
            (Fallback::Empty, None) => "which the kubelet treats as missing. Use the label in place of manual \
                injection, or make the reference and its fileKeyRef optional"
                .to_owned(),
        };

        Err(format!("the value is empty, {why}"))
    }

    pub(super) fn write(self, tree: &mut Tree) {
        let file = |pieces: &[&[u8]]| File { mode: MODE, content: pieces.concat().into() };
        if !self.by_container.is_empty() {
            tree.insert(KUBELET_FILE.to_owned(), file(&[KUBELET_CHECK.as_bytes()]));
        }
        if !self.plan.with_default.is_empty() {
            let names = String::from_iter(self.plan.with_default.iter().map(|name| format!("{name}\n")));
            tree.insert(WITH_DEFAULT_FILE.to_owned(), file(&[names.as_bytes()]));
        }

        for (container, Definitions { lines, needs_empty_fallback }) in self.by_container {
            let mut pieces = Vec::from_iter(lines.iter().map(|line| line.as_slice()));
            if self.plan.duplicates.is_some() {
                pieces.extend((!needs_empty_fallback).then_some(NO_EMPTY_VALUE.as_bytes()));
                pieces.push(KUBELET_CHECK.as_bytes());
            }

            tree.insert(env_file::file_name(&container), file(&pieces));
        }
    }
}

/// For a value that no variable can hold.
fn remedy(name: &str, value: &[u8]) -> String {
    let encoded = Encoding::Url.apply(value);
    let files = variables::written_name("SECRET_FILES");

    if encoded.is_ok_and(|encoded| env_file::definition(name, &encoded).is_ok()) {
        format!(
            "If it is a part of a URL, add encode=url after the key. Otherwise change the value, or use a file ({files})"
        )
    } else {
        format!("Change the value, or use a file ({files})")
    }
}
