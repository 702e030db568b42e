//! Finds running pods whose init containers run again, for a complete list.
//!
//! No selector finds them, and a list of all running pods is large. So the API server is asked for a table, as for
//! `kubectl get pods`: some 200 bytes for each pod. Then only the pods of nodes with a pod that is not ready are listed.
//! The watch reports all later ones.
//!
//! The column Status does not tell: after a reboot, the kubelet can keep the condition `Initialized`, and the column then
//! shows how the application ended.

use std::collections::BTreeSet;

use http::header::ACCEPT;
use http::{HeaderValue, Uri};
use kube::core::params::ListParams;
use serde::Deserialize;
use serde_json::Value;

use super::error::WatchError;
use super::session::RUNNING;
use super::wire::{PageMeta, PodApi, parse};
use util::causes::with_causes;

const TABLE: HeaderValue = HeaderValue::from_static("application/json;as=Table;v=v1;g=meta.k8s.io");
/// The same as kubectl.
const PAGE_ROWS: u32 = 500;
/// Beyond this, one list of all running pods costs less: before Kubernetes 1.31, each list reads all pods from etcd.
const MAX_NODES: usize = 16;

impl PodApi {
    /// Selectors for the running pods that include those that initialise again.
    pub(super) async fn initializing_selectors(&self) -> Result<Vec<String>, WatchError> {
        match self.nodes_of_unready_pods().await {
            Ok(Some(nodes)) => Ok(nodes.iter().map(|node| format!("spec.nodeName={node},{RUNNING}")).collect()),
            Err(error) if !error.means_no_table() => Err(error),
            Ok(None) | Err(_) => Ok(vec![RUNNING.to_owned()]),
        }
    }

    /// `None` if there are too many, or if the table does not name them.
    async fn nodes_of_unready_pods(&self) -> Result<Option<BTreeSet<String>>, WatchError> {
        let mut nodes = BTreeSet::new();
        let mut more = None;
        loop {
            let table = self.table(more).await?;
            let (Some(ready), Some(node)) = (table.column("Ready"), table.column("Node")) else { return Ok(None) };
            for row in table.rows.iter().flatten().filter(|row| !row.text(ready).is_some_and(is_all_ready)) {
                match row.text(node) {
                    Some(node) if node != "<none>" => nodes.insert(node.to_owned()),
                    _ => return Ok(None),
                };
            }

            if nodes.len() > MAX_NODES {
                return Ok(None);
            }

            more = table.metadata.more();
            if more.is_none() {
                return Ok(Some(nodes));
            }
        }
    }

    /// A consistent read, without a resource version. The cache of an older API server reaches the version of a list only
    /// when a pod changes, so in a quiet cluster a request for that version fails.
    async fn table(&self, more: Option<String>) -> Result<Table, WatchError> {
        let params = ListParams { continue_token: more, ..ListParams::default().fields(RUNNING).limit(PAGE_ROWS) };
        let mut request = self.request.list(&params).map_err(|error| WatchError::Connection(with_causes(&error)))?;
        let uri = format!("{}&includeObject=None", request.uri()).parse::<Uri>();
        *request.uri_mut() = uri.map_err(|error| WatchError::Connection(with_causes(&error)))?;
        request.headers_mut().insert(ACCEPT, TABLE);
        parse(&self.fetch(request).await?)
    }
}

/// For a cell such as `2/2`. No application container is ready while an init container runs.
fn is_all_ready(cell: &str) -> bool {
    cell.split_once('/').is_some_and(|(ready, all)| ready == all)
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Table {
    #[serde(default)]
    metadata: PageMeta,
    column_definitions: Vec<Column>,
    rows: Option<Vec<Row>>,
}

#[derive(Deserialize)]
struct Column {
    name: String,
}

#[derive(Deserialize)]
struct Row {
    cells: Vec<Value>,
}

impl Table {
    fn column(&self, name: &str) -> Option<usize> {
        self.column_definitions.iter().position(|column| column.name.eq_ignore_ascii_case(name))
    }
}

impl Row {
    fn text(&self, column: usize) -> Option<&str> {
        self.cells.get(column)?.as_str()
    }
}

#[cfg(test)]
mod fuzz;
