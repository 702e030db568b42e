//! `--references`: the access to Vault that each workload needs.

use std::collections::{BTreeMap, BTreeSet};

use references::Source;
use serde::Serialize;

use crate::finding::{printable, shortened};
use crate::object::{Object, ObjectName};
use crate::pod::Pod;

const HEADINGS: [&str; 6] = ["NAMESPACE", "WORKLOAD", "SERVICE-ACCOUNT", "ROLE", "PATH", "KEY"];

pub(crate) type Listing = BTreeSet<Row>;

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Row {
    workload: ObjectName,
    service_account: String,
    /// This is `approle` or `role`. A pod without the label has neither.
    login: Option<&'static str>,
    role: Option<String>,
    /// It starts with the namespace in Vault, if the reference names one.
    path: String,
    /// A reference to a whole secret has no key.
    key: Option<String>,
    parameters: BTreeMap<String, String>,
}

impl Row {
    pub(crate) fn new(object: &Object<'_>, pod: &Pod<'_>, source: &Source, key: Option<&str>) -> Self {
        let (login, role) = pod.login().unzip();
        Self {
            workload: object.full_name(),
            service_account: shortened(pod.service_account()),
            login,
            role: role.map(shortened),
            path: format!("{}{}", source.namespace(), source.path),
            key: key.map(str::to_owned),
            parameters: source.parameters.iter().cloned().collect(),
        }
    }

    fn cells(&self) -> [String; 6] {
        let ObjectName { kind, namespace, name } = &self.workload;
        let version = self.parameters.get("version").map(|number| format!("?version={number}")).unwrap_or_default();
        [
            namespace.as_deref().unwrap_or("-"),
            &format!("{kind}/{name}"),
            &self.service_account,
            self.role.as_deref().unwrap_or("-"),
            &format!("{}{version}", self.path),
            self.key.as_deref().unwrap_or("*"),
        ]
        .map(|cell| printable(&shortened(cell)))
    }
}

pub(crate) fn table(listing: &Listing) -> String {
    let rows: Vec<_> = std::iter::once(HEADINGS.map(str::to_owned)).chain(listing.iter().map(Row::cells)).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or_default();
    let widths: Vec<usize> = (0..HEADINGS.len()).map(width).collect();
    let mut text = String::new();
    for row in &rows {
        let cells: Vec<String> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
        text += cells.join("  ").trim_end();
        text.push('\n');
    }
    text
}
