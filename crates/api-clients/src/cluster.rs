//! Lists the pods, and other objects. The role `view` allows that for pods, and also their events and their logs.

mod any_request;
mod events;
mod logs;
mod objects;
mod refresh;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use http::header::CONTENT_TYPE;
use http::{Method, Request, Response, StatusCode};
use kube::Client;
use kube::client::Body;
use references::encode;
use references::pod::{KEPT, WRITER_LABEL, WRITTEN_SECRETS};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use verdicts::{KnownSecret, Name, OWNER_PREFIX, Pod, PodObject, Trace};
use zeroize::Zeroizing;

pub use self::events::{PodEvent, WatchError};
pub use self::logs::{LOGS_PER_NODE, Log, NODES_AT_ONCE, Node};
pub use self::objects::Resource;
pub use self::refresh::{PATCHES_AT_ONCE, PatchError, PodReference};
use crate::error::Error;
use crate::kubeconfig;
use crate::request::{self, Limits, Reply, RequestError};

/// One page is in memory at a time, with about 10 kB for each pod.
const PAGE_ITEMS: usize = 250;
/// Kubernetes supports no more pods in a cluster.
const ITEMS_MAX: usize = 150_000;
/// The API server itself gives up after a minute.
const PAGE_LIMIT: Duration = Duration::from_secs(60);
/// For a request about one pod. An admission webhook has ten seconds by default.
const ONE_POD_LIMIT: Duration = Duration::from_secs(15);

/// The refusals of RBAC and of admission policies are shorter.
const MESSAGE_CHARS_MAX: usize = 1_000;

pub const NOT_FINISHED: &str = "status.phase!=Succeeded,status.phase!=Failed";

pub struct Cluster {
    client: RefCell<Client>,
    /// This is `namespaces/NAME/`, or empty for all.
    scope: String,
    /// This is the path of the list, with its field selector.
    list: String,
    labels: String,
}

#[derive(Deserialize)]
struct Page<T> {
    metadata: Value,
    items: Option<Vec<T>>,
}

impl Cluster {
    /// Without a namespace, it has the pods of all.
    pub fn new(client: &Client, namespace: Option<&str>, labels: Option<&str>) -> Result<Self, Error> {
        let scope = match namespace {
            None => String::new(),
            Some(name) if !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-') => {
                format!("namespaces/{name}/")
            }
            Some(name) => return Err(Error::Namespace(name.to_owned())),
        };

        let list = format!("/api/v1/{scope}pods?fieldSelector={}", encode(NOT_FINISHED));
        Ok(Self { client: client.clone().into(), scope, list, labels: encode(labels.unwrap_or_default()).to_string() })
    }

    /// Returns the pods that write Kubernetes Secrets, whatever the selector of this cluster is.
    pub async fn writers(&self) -> Result<Vec<Pod>, Error> {
        Ok(self.list_pods(&encode(WRITER_LABEL).to_string(), Pod::of).await?.0)
    }

    pub async fn written_secrets(&self) -> Result<Vec<KnownSecret>, Error> {
        let mut secrets: BTreeMap<Name, Trace> = BTreeMap::new();
        let path = format!("/api/v1/{}configmaps?labelSelector={}", self.scope, encode(WRITER_LABEL));
        let add = |object: Value| {
            let field = |name| object["metadata"][name].as_str().unwrap_or_default();
            let secret = |name: &str| Name {
                namespace: field("namespace").to_owned(),
                kind: "Secret".to_owned(),
                name: name.to_owned(),
            };

            if field("name") == WRITTEN_SECRETS {
                for (name, value) in object["data"].as_object().into_iter().flatten() {
                    secrets.entry(secret(name)).or_insert(if value == KEPT { Trace::Kept } else { Trace::Removed });
                }
            }

            // The other ConfigMap of a release has its texts.
            let is_owner = object["data"]["purpose"].is_string();
            secrets.extend(
                field("name").strip_prefix(OWNER_PREFIX).filter(|_| is_owner).map(|name| (secret(name), Trace::Owner)),
            );
            Ok(())
        };

        self.visit_pages(&path, add).await.map_err(|why| Error::List("configmaps", why))?;
        Ok(secrets.into_iter().map(|(name, trace)| KnownSecret { name, trace }).collect())
    }

    pub fn replace_client(&self, client: &Client) {
        self.client.replace(client.clone());
    }

    /// A pod that is being deleted still has its secrets, so it counts. A watch starts at that resource version.
    pub async fn pods_and_version(
        &self,
        parse: impl FnMut(&PodObject) -> Option<Pod>,
    ) -> Result<(Vec<Pod>, String), Error> {
        self.list_pods(&self.labels, parse).await
    }

    async fn list_pods(
        &self,
        labels: &str,
        mut parse: impl FnMut(&PodObject) -> Option<Pod>,
    ) -> Result<(Vec<Pod>, String), Error> {
        let mut pods = Vec::new();
        let path = format!("{}&labelSelector={labels}", self.list);
        let add = |object: PodObject| {
            pods.extend(parse(&object));
            Ok(())
        };

        let version = self.visit_pages(&path, add).await.map_err(|why| Error::List("pods", why))?;
        Ok((pods, version))
    }

    /// `path` has a query. Returns the resource version of the list.
    async fn visit_pages<T: DeserializeOwned>(
        &self,
        path: &str,
        mut visit: impl FnMut(T) -> Result<(), String>,
    ) -> Result<String, String> {
        let mut next = String::new();
        let mut page_size = PAGE_ITEMS;
        let mut seen = 0;
        while seen <= ITEMS_MAX {
            let path = format!("{path}&limit={page_size}&continue={}", encode(&next));
            let body = match self.get(&path, Limits::time(PAGE_LIMIT)).await {
                Err(RequestError::TooLarge(_)) if page_size > 1 => {
                    page_size /= 2;
                    continue;
                }
                Err(error) => return Err(error.to_string()),
                Ok(reply) if !reply.status.is_success() => return Err(refusal(&reply)),
                Ok(reply) => Zeroizing::new(reply.body),
            };

            // The parser's error may quote a variable.
            let page: Page<T> = serde_json::from_slice(&body).map_err(|_| "the response is not a list")?;
            page.items.into_iter().flatten().try_for_each(&mut visit)?;
            seen += page_size;
            next = page.metadata["continue"].as_str().unwrap_or_default().to_owned();

            if next.is_empty() {
                return Ok(page.metadata["resourceVersion"].as_str().unwrap_or_default().to_owned());
            }
        }

        Err(format!("there are more than {ITEMS_MAX}, so choose some with -n or -l"))
    }

    /// Returns the API server's message if it refuses this selector. Any other failure shows later.
    pub async fn selector_error(&self, selector: &str) -> Option<String> {
        let path = format!("{}&limit=1&labelSelector={}", self.list, encode(selector));
        let reply = self.get(&path, Limits::time(ONE_POD_LIMIT)).await.ok()?;

        (reply.status == StatusCode::BAD_REQUEST).then(|| refusal(&reply))
    }

    async fn get(&self, path: &str, limits: Limits) -> Result<Reply, RequestError> {
        request::send(limits, async || self.start(Method::GET, path, "").await).await
    }

    async fn start(&self, method: Method, path: &str, body: &str) -> Result<Response<Body>, ::kubeconfig::Error> {
        let kind = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let mut request = Request::builder().method(method).uri(path);
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, kind);
        }

        let request = request.body(Body::from(body.as_bytes().to_vec())).map_err(kube::Error::HttpError);
        let client = self.client.borrow().clone();
        client.send(request.map_err(kubeconfig::safe_error)?).await.map_err(kubeconfig::safe_error)
    }
}

/// Only the first line, because the refusal of a patch can go on with a diff of the pod's variables.
fn refusal(reply: &Reply) -> String {
    let status: Value = serde_json::from_slice(&reply.body).unwrap_or_default();

    match status["message"].as_str().and_then(|message| message.lines().next()) {
        Some(line) => line.chars().take(MESSAGE_CHARS_MAX).collect(),
        None => reply.status.to_string(),
    }
}

#[cfg(test)]
mod tests;
