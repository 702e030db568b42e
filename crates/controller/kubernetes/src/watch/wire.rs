//! Requests to the API server, and the decoding of pages and watch events.
//!
//! Sizes and times are limited. A watch is decoded line by line, and a pod that cannot be decoded does not hide the
//! others.

use std::collections::BTreeMap;
use std::error::Error;
use std::time::Duration;

use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Bytes;
use k8s_openapi::api::core::v1::Pod as ApiPod;
use kube::Resource;
use kube::client::Body;
use kube::core::Request;
use kube::core::params::{ListParams, WatchParams};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::Value;
use tokio::time::timeout;

use super::super::slim_pod::SlimPod;
use super::super::truncate;
use super::error::WatchError;
use domain::pod::Pod;
use util::causes::with_causes;

/// From the request to the response's head, including connecting. An API server under load needs seconds.
const ANSWER_LIMIT: Duration = Duration::from_secs(30);
/// From the response's head to its end.
const PAGE_LIMIT: Duration = Duration::from_secs(60);
/// A page is kept in memory as a whole, usually 10 kB a pod, so this is less than client-go's 500.
const PAGE_PODS: u32 = 200;
/// All running pods are read this way, and the heap keeps the memory of a page: some 3 kB a pod.
const METADATA_PAGE_PODS: u32 = 100;
/// A larger page is requested again with fewer pods: otherwise anyone who may create pods could fill the controller's
/// memory. One pod always fits: etcd accepts 1.5 MB, which the API server escapes to at most 8.4 MB.
const PAGE_BYTES: usize = 32 << 20;
/// Larger than any pod.
const LINE_BYTES: usize = 16 << 20;
/// The part of an error's body that is read.
const ERROR_BYTES: usize = 64 << 10;
/// The buffer shrinks to this size after a large pod.
const KEPT_BYTES: usize = 64 << 10;
/// A longer `Retry-After` is not obeyed.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);

/// The annotation of the bookmark that completes a streaming list.
const INITIAL_END: &str = "k8s.io/initial-events-end";

/// The pods of one namespace or of all.
pub(super) struct PodApi {
    client: kube::Client,
    pub(super) request: Request,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "nearly all are pods, so a box would only add an allocation")]
pub(super) enum DecodedPod {
    Pod(Pod),
    Undecodable(Undecodable),
}

#[derive(Debug)]
pub(super) struct Undecodable {
    pub(super) uid: String,
    /// Namespace and name.
    pub(super) pod: String,
    pub(super) why: String,
}

#[derive(Debug)]
pub(super) struct Page {
    pub(super) decoded: Vec<DecodedPod>,
    pub(super) more: Option<String>,
    pub(super) version: Option<String>,
}

#[derive(Debug)]
pub(super) enum WatchEvent {
    Applied { decoded: DecodedPod, version: Option<String> },
    Deleted { decoded: DecodedPod, version: Option<String> },
    Bookmark { version: Option<String>, initial_end: bool },
}

impl PodApi {
    pub(super) fn new(client: kube::Client, namespace: Option<&str>) -> Self {
        Self { client, request: Request::new(ApiPod::url_path(&(), namespace)) }
    }

    /// `more`: the token of the next page. `resourceVersion` stays unset, which makes the read consistent.
    pub(super) async fn page(&self, selector: &str, more: Option<String>) -> Result<Page, WatchError> {
        self.page_of(selector, more, PAGE_PODS, Request::list).await
    }

    /// Like [`Self::page`], but the pods have neither spec nor status.
    pub(super) async fn metadata_page(&self, selector: &str, more: Option<String>) -> Result<Page, WatchError> {
        self.page_of(selector, more, METADATA_PAGE_PODS, Request::list_metadata).await
    }

    async fn page_of(
        &self,
        selector: &str,
        more: Option<String>,
        mut pods: u32,
        list: impl Fn(&Request, &ListParams) -> Result<http::Request<Vec<u8>>, kube::core::request::Error>,
    ) -> Result<Page, WatchError> {
        loop {
            let mut params = ListParams::default().fields(selector).limit(pods);
            params.continue_token = more.clone();

            let request = list(&self.request, &params).map_err(|error| WatchError::Connection(with_causes(&error)))?;
            match self.fetch(request).await {
                Ok(page) => return decode_page(&page),
                Err(WatchError::TooLarge) if pods > 1 => pods = (pods / 8).max(1),
                Err(error) => return Err(error),
            }
        }
    }

    /// Whether the server's newest version is older than `version`. Reads a single pod, because any list has the
    /// version.
    pub(super) async fn is_behind(&self, version: &str) -> Result<bool, WatchError> {
        let request = self.request.list(&ListParams::default().limit(1));
        let answer = self.fetch(request.map_err(|error| WatchError::Connection(with_causes(&error)))?).await?;
        let newest = parse::<WirePage<IgnoredAny>>(&answer)?.metadata.resource_version;
        let number = |version: &str| version.parse::<u64>().ok();
        Ok(newest
            .and_then(|newest| number(&newest))
            .zip(number(version))
            .is_some_and(|(newest, watched)| newest < watched))
    }

    /// Reads a complete response of at most [`PAGE_BYTES`].
    pub(super) async fn fetch(&self, request: http::Request<Vec<u8>>) -> Result<Bytes, WatchError> {
        let body = self.send(request).await?;
        let answer = timeout(PAGE_LIMIT, Limited::new(body, PAGE_BYTES).collect()).await;
        Ok(answer.map_err(|_| WatchError::Timeout)?.map_err(|error| body_error(&*error))?.to_bytes())
    }

    /// Opens a watch from `version`. Without one, a streaming list: all pods, a bookmark, then the watch.
    pub(super) async fn watch(
        &self,
        selector: &str,
        version: Option<&str>,
        lasts: Duration,
    ) -> Result<WatchStream, WatchError> {
        let params = WatchParams {
            field_selector: Some(selector.into()),
            timeout: Some(u32::try_from(lasts.as_secs()).unwrap_or(u32::MAX)),
            send_initial_events: version.is_none(),
            bookmarks: true,
            ..WatchParams::default()
        };

        // For a streaming list, an empty version requests the newest state instead of a cached one.
        let request = self.request.watch(&params, version.unwrap_or_default());
        let body = self.send(request.map_err(|error| WatchError::Connection(with_causes(&error)))?).await?;
        Ok(WatchStream { body, buffer: Vec::new(), taken: 0, scanned: 0 })
    }

    async fn send(&self, request: http::Request<Vec<u8>>) -> Result<Body, WatchError> {
        let answer = timeout(ANSWER_LIMIT, self.client.send(request.map(Body::from)))
            .await
            .map_err(|_| WatchError::Timeout)?
            .map_err(|error| WatchError::Connection(with_causes(&error)))?;
        let (head, body) = answer.into_parts();
        if head.status.is_success() {
            return Ok(body);
        }

        let seconds = head.headers.get(http::header::RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        let body = timeout(ANSWER_LIMIT, Limited::new(body, ERROR_BYTES).collect()).await;
        let body = body.ok().and_then(Result::ok).map_or_default(http_body_util::Collected::to_bytes);
        let status: Status = serde_json::from_slice(&body).unwrap_or_default();
        Err(WatchError::from_status(
            head.status.as_u16(),
            status.message.unwrap_or_else(|| head.status.to_string()),
            seconds.map(Duration::from_secs).map(|wait: Duration| wait.min(MAX_RETRY_AFTER)),
        ))
    }
}

pub(super) struct WatchStream {
    body: Body,
    buffer: Vec<u8>,
    /// Bytes of `buffer` that are already decoded.
    taken: usize,
    /// Bytes of `buffer` that have no further end of a line.
    scanned: usize,
}

impl WatchStream {
    /// Cancel-safe: the buffer keeps what was read.
    pub(super) async fn next(&mut self) -> Result<WatchEvent, WatchError> {
        loop {
            if let Some(end) = self.buffer[self.scanned..].iter().position(|&byte| byte == b'\n') {
                let end = self.scanned + end;
                let line = decode_event(&self.buffer[self.taken..end]);
                self.taken = end + 1;
                self.scanned = end + 1;
                return line;
            }

            self.make_room();
            if self.buffer.len() > LINE_BYTES {
                return Err(WatchError::Invalid(format!("a line of more than {LINE_BYTES} bytes")));
            }

            match self.body.frame().await {
                // An incomplete line is sent again in the next watch.
                None => return Err(WatchError::Ended),
                Some(Err(error)) => return Err(WatchError::Connection(with_causes(&error))),
                Some(Ok(frame)) => self.buffer.extend_from_slice(frame.data_ref().map_or(&[], |data| data)),
            }
        }
    }

    fn make_room(&mut self) {
        self.buffer.drain(..self.taken);
        self.taken = 0;
        self.scanned = self.buffer.len();
        if self.buffer.capacity() > KEPT_BYTES && self.buffer.len() < KEPT_BYTES {
            self.buffer.shrink_to(KEPT_BYTES);
        }
    }
}

#[derive(Deserialize)]
#[serde(tag = "type", content = "object", rename_all = "UPPERCASE")]
enum WireEvent {
    Added(SlimPod),
    Modified(SlimPod),
    Deleted(SlimPod),
    Bookmark(Bookmark),
    Error(Status),
}

/// For an object that cannot be decoded.
#[derive(Deserialize)]
struct AnyEvent {
    r#type: String,
    object: Value,
}

#[derive(Deserialize)]
struct WirePage<T> {
    #[serde(default)]
    metadata: PageMeta,
    items: Option<Vec<T>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PageMeta {
    resource_version: Option<String>,
    r#continue: Option<String>,
}

impl PageMeta {
    /// The token of the next page.
    pub(super) fn more(&self) -> Option<String> {
        self.r#continue.clone().filter(|token| !token.is_empty())
    }
}

#[derive(Deserialize)]
struct Bookmark {
    metadata: BookmarkMeta,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BookmarkMeta {
    resource_version: Option<String>,
    annotations: Option<BTreeMap<String, String>>,
}

/// `meta/v1 Status`.
#[derive(Default, Deserialize)]
struct Status {
    code: Option<u16>,
    message: Option<String>,
    reason: Option<String>,
}

fn body_error(error: &(dyn Error + 'static)) -> WatchError {
    if error.is::<LengthLimitError>() { WatchError::TooLarge } else { WatchError::Connection(with_causes(error)) }
}

/// Reads the identity, as far as there is one.
fn undecodable(object: &Value, why: String) -> Undecodable {
    let text = |key: &str| object["metadata"][key].as_str().unwrap_or("?");
    Undecodable { uid: text("uid").into(), pod: format!("{}/{}", text("namespace"), text("name")), why }
}

fn decode_pod(pod: SlimPod) -> DecodedPod {
    pod.into_pod()
        .map_or_else(|error| DecodedPod::Undecodable(undecodable(&Value::Null, error.to_string())), DecodedPod::Pod)
}

fn decode_page(bytes: &[u8]) -> Result<Page, WatchError> {
    let page = |metadata: PageMeta, decoded| Page {
        decoded,
        more: metadata.more(),
        version: metadata.resource_version.filter(|version| !version.is_empty()),
    };

    match serde_json::from_slice::<WirePage<SlimPod>>(bytes) {
        Ok(wire) => Ok(page(wire.metadata, wire.items.into_iter().flatten().map(decode_pod).collect())),
        // One pod is invalid, or the whole page: decode pod by pod.
        Err(_) => {
            let wire: WirePage<Value> = parse(bytes)?;
            let each = |value: Value| match SlimPod::deserialize(&value) {
                Ok(pod) => decode_pod(pod),
                Err(error) => DecodedPod::Undecodable(undecodable(&value, error.to_string())),
            };
            Ok(page(wire.metadata, wire.items.into_iter().flatten().map(each).collect()))
        }
    }
}

fn decode_event(line: &[u8]) -> Result<WatchEvent, WatchError> {
    let pod = |mut pod: SlimPod| {
        let version = pod.take_version();
        (decode_pod(pod), version)
    };

    match serde_json::from_slice(line) {
        Ok(WireEvent::Added(slim) | WireEvent::Modified(slim)) => {
            let (decoded, version) = pod(slim);
            Ok(WatchEvent::Applied { decoded, version })
        }
        Ok(WireEvent::Deleted(slim)) => {
            let (decoded, version) = pod(slim);
            Ok(WatchEvent::Deleted { decoded, version })
        }
        Ok(WireEvent::Bookmark(Bookmark { metadata })) => Ok(WatchEvent::Bookmark {
            version: metadata.resource_version,
            initial_end: metadata.annotations.is_some_and(|all| all.get(INITIAL_END).is_some_and(|is| is == "true")),
        }),
        Ok(WireEvent::Error(status)) => {
            // Some errors of old servers have no code.
            let gone = matches!(status.reason.as_deref(), Some("Gone" | "Expired"));
            let code = status.code.unwrap_or(if gone { 410 } else { 500 });
            Err(WatchError::from_status(code, status.message.unwrap_or_default(), None))
        }
        Err(error) => undecodable_event(line, &error),
    }
}

fn undecodable_event(line: &[u8], why: &serde_json::Error) -> Result<WatchEvent, WatchError> {
    let AnyEvent { r#type, object } = parse(line)?;
    let version = object["metadata"]["resourceVersion"].as_str().map(Into::into);
    let decoded = DecodedPod::Undecodable(undecodable(&object, why.to_string()));
    match r#type.as_str() {
        "ADDED" | "MODIFIED" => Ok(WatchEvent::Applied { decoded, version }),
        "DELETED" => Ok(WatchEvent::Deleted { decoded, version }),
        "BOOKMARK" => Ok(WatchEvent::Bookmark { version, initial_end: false }),
        _ => Err(WatchError::Invalid(format!("a line of the kind {:?}: {why}", truncate(&r#type, 32)))),
    }
}

pub(super) fn parse<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, WatchError> {
    serde_json::from_slice(bytes).map_err(|error| WatchError::Invalid(error.to_string()))
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
