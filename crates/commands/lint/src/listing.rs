//! `--references`: the access to Vault that each workload needs.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use references::{ReferenceError, Source};
use serde::Serialize;
use util::print::aligned;

use crate::object::{Object, ObjectName, shortened};
use crate::pod::Pod;

const HEADINGS: [&str; 6] = ["NAMESPACE", "WORKLOAD", "SERVICE-ACCOUNT", "ROLE", "PATH", "KEY"];

pub(crate) type Listing = BTreeSet<Row>;

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Row {
    pub workload: ObjectName,
    service_account: String,
    /// This is `approle` or `role`. A pod without the label has neither.
    login: Option<&'static str>,
    pub(crate) role: Option<String>,
    /// It starts with the namespace in Vault, if the reference names one.
    path: String,
    /// A reference to a whole secret has no key.
    pub key: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub optional: bool,
    parameters: BTreeMap<String, String>,
    #[serde(skip)]
    pub source: Source,
}

/// A pod reads a Secret or ConfigMap that is not in the input, so the list may lack its references.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Unseen {
    /// This is `secret/NAME` or `configmap/NAME`.
    pub object: String,
    pub workload: ObjectName,
    pub(crate) role: Option<String>,
}

/// `--store`: the mount that `~` stands for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Store(String);

impl FromStr for Store {
    type Err = ReferenceError;

    fn from_str(mount: &str) -> Result<Self, Self::Err> {
        references::parse("~/name")?.source.expand_store(Some(mount))?;
        Ok(Self(mount.to_owned()))
    }
}

impl Store {
    pub(crate) fn contains(&self, source: &Source) -> bool {
        source.path.strip_prefix(self.0.trim_end_matches('/')).is_some_and(|name| name.starts_with('/'))
    }
}

impl Unseen {
    pub fn is_in(&self, objects: &[String]) -> bool {
        objects.iter().any(|object| object.eq_ignore_ascii_case(&self.object))
    }
}

impl Row {
    pub(crate) fn new(object: &Object<'_>, pod: &Pod<'_>, source: &Source, key: Option<&str>, optional: bool) -> Self {
        let (login, role) = pod.login().unzip();
        Self {
            workload: object.full_name(),
            service_account: shortened(pod.service_account()),
            login,
            role: role.map(shortened),
            path: full_path(source),
            key: key.map(str::to_owned),
            optional,
            parameters: source.parameters.iter().cloned().collect(),
            source: source.clone(),
        }
    }

    pub(crate) fn in_store(mut self, store: &Store) -> Self {
        self.source.expand_store(Some(&store.0)).expect("the same function has accepted this store");
        self.path = full_path(&self.source);
        self
    }

    fn cells(&self) -> [String; 6] {
        let ObjectName { kind, namespace, name } = &self.workload;
        let version = self.parameters.get("version").map_or_default(|number| format!("?version={number}"));
        [
            namespace.as_deref().unwrap_or("-"),
            &format!("{kind}/{name}"),
            &self.service_account,
            self.role.as_deref().unwrap_or("-"),
            &format!("{}{version}", self.path),
            &format!("{}{}", self.key.as_deref().unwrap_or("*"), if self.optional { " optional" } else { "" }),
        ]
        .map(shortened)
    }
}

fn full_path(source: &Source) -> String {
    format!("{}{}", source.namespace(), source.path)
}

pub(crate) fn table(listing: &Listing) -> String {
    let rows = std::iter::once(HEADINGS.map(str::to_owned)).chain(listing.iter().map(Row::cells));
    aligned(&rows.map(Vec::from).collect::<Vec<_>>())
}
