//! Finds running pods whose init containers run again, for a complete list.
//!
//! No selector finds them, and a list of all running pods is large. So the API server is asked for a table, as for
//! `kubectl get pods`: some 200 bytes for each pod, from its cache. Then only the pods of the affected nodes are
//! listed. The watch reports all later ones.

use std::collections::BTreeSet;
use std::fmt;

use http::header::ACCEPT;
use http::{HeaderValue, Uri};
use kube::core::params::ListParams;
use serde::Deserialize;
use serde::de::{Deserializer, SeqAccess, Visitor};
use serde_json::Value;

use super::error::WatchError;
use super::wire::PodApi;
use util::causes::with_causes;

const TABLE: HeaderValue = HeaderValue::from_static("application/json;as=Table;v=v1;g=meta.k8s.io");
const RUNNING: &str = "status.phase=Running";
/// The indexes of the columns STATUS and NODE.
const STATUS: usize = 2;
const NODE: usize = 6;
/// The prefix of STATUS while init containers run or fail.
const INITIALISES: &str = "Init:";

impl PodApi {
    /// A selector for the running pods that include those that initialise again, as of `version` or later. `None` if
    /// there are none.
    pub(super) async fn initializing_selector(&self, version: &str) -> Result<Option<String>, WatchError> {
        let nodes = match self.table(version).await {
            Ok(Table { rows: Nodes(nodes) }) => nodes,
            // Without a table, list all running pods.
            Err(error) if error.means_no_table() => return Ok(Some(RUNNING.to_owned())),
            Err(error) => return Err(error),
        };
        Ok(match nodes.first() {
            None => None,
            Some(node) if nodes.len() == 1 => Some(format!("spec.nodeName={node},{RUNNING}")),
            Some(_) => Some(RUNNING.to_owned()),
        })
    }

    async fn table(&self, version: &str) -> Result<Table, WatchError> {
        // With a version and without a limit, the server answers from its cache.
        let params = ListParams::default().fields(RUNNING).at(version);
        let mut request = self.request.list(&params).map_err(|error| WatchError::Connection(with_causes(&error)))?;
        let uri = format!("{}&includeObject=None", request.uri()).parse::<Uri>();
        *request.uri_mut() = uri.map_err(|error| WatchError::Connection(with_causes(&error)))?;
        request.headers_mut().insert(ACCEPT, TABLE);
        self.fetch_decoded(request).await
    }
}

#[derive(Deserialize)]
struct Table {
    rows: Nodes,
}

/// The nodes of pods that initialise.
struct Nodes(BTreeSet<String>);

#[derive(Deserialize)]
struct Row {
    cells: Vec<Value>,
}

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Rows;
        impl<'de> Visitor<'de> for Rows {
            type Value = BTreeSet<String>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("rows")
            }

            // Row by row, because there is one for each running pod.
            fn visit_seq<A: SeqAccess<'de>>(self, mut rows: A) -> Result<Self::Value, A::Error> {
                let mut nodes = BTreeSet::new();
                while let Some(Row { cells }) = rows.next_element()? {
                    let text = |column: usize| cells.get(column).and_then(Value::as_str).unwrap_or_default();
                    if text(STATUS).starts_with(INITIALISES) {
                        nodes.insert(text(NODE).to_owned());
                    }
                }
                Ok(nodes)
            }
        }
        deserializer.deserialize_seq(Rows).map(Self)
    }
}
