//! Asks Vault for the mount of each path, and for the version and the keys of each KV secret.
//!
//! Must never happen: a request to a mount that is not KV version 2. Another engine could return a value, or create one.

mod settings;
#[cfg(test)]
mod tests;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt as _, stream};
use http::HeaderMap;
use references::key::DEPTH_MAX;
use references::summary::Version;
use references::{Source, encode};
use serde_json::Value;
use verdicts::{Answer, Answers, Content};

pub(crate) use self::settings::Settings;
use crate::request;

/// Vault answers within milliseconds. If it does not, this time passes once.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// This is little beside the requests of the pods.
const REQUESTS_AT_ONCE: usize = 8;

pub(crate) struct Vault {
    client: reqwest::Client,
    address: String,
    namespace: String,
    headers: HeaderMap,
}

#[derive(Clone)]
struct Mount {
    namespace: String,
    /// This is the start of a source's path, with a slash at its end.
    path: String,
    accessor: Option<String>,
    /// This is the answer for all its paths, unless the mount is KV version 2.
    content: Option<Content>,
}

/// The requests for one result. After a failure of Vault itself, it sends no more.
struct Round<'a> {
    vault: &'a Vault,
    outage: OnceCell<String>,
}

impl Vault {
    pub(crate) async fn ask(&self, sources: impl Iterator<Item = Source>) -> Answers {
        let round = &Round { vault: self, outage: OnceCell::new() };
        let sources: BTreeMap<String, Source> = sources.map(|source| (source.to_string(), source)).collect();
        let mut by_source = BTreeMap::new();
        let mut mounts = Vec::new();
        let mut unknown_mounts = BTreeMap::new();
        let mut in_kv = Vec::new();
        for (name, source) in sources {
            match round.mount_of(&source, &mut mounts, &mut unknown_mounts).await {
                Ok(Mount { path, accessor, content: None, .. }) => {
                    in_kv.push((name, subkeys_path(&source, &path), accessor));
                }
                Ok(Mount { accessor, content: Some(content), .. }) => {
                    _ = by_source.insert(name, Answer { mount: accessor, content });
                }
                Err(content) => _ = by_source.insert(name, Answer { mount: None, content }),
            }
        }
        let paths: BTreeSet<String> = in_kv.iter().map(|(_, path, _)| path.clone()).collect();
        let read = async |path: String| {
            let content = round.get(&path).await.map_or_else(|failure| failure, |response| content(&response));
            (path, content)
        };
        let contents: BTreeMap<String, Content> =
            stream::iter(paths).map(read).buffer_unordered(REQUESTS_AT_ONCE).collect().await;
        by_source.extend(
            in_kv.into_iter().map(|(name, path, mount)| (name, Answer { mount, content: contents[&path].clone() })),
        );
        Answers { address: self.address.clone(), namespace: self.namespace.clone(), by_source }
    }
}

impl Round<'_> {
    /// Vault answers this request for any token that has a permission on the mount.
    async fn mount_of(
        &self,
        source: &Source,
        known: &mut Vec<Mount>,
        failed: &mut BTreeMap<String, Content>,
    ) -> Result<Mount, Content> {
        let namespace = source.namespace();
        if let Some(mount) =
            known.iter().rfind(|mount| mount.namespace == namespace && source.path.starts_with(&mount.path))
        {
            return Ok(mount.clone());
        }
        let path = format!("{namespace}sys/internal/ui/mounts/{}", encode(&source.path));
        if let Some(content) = failed.get(&path) {
            return Err(content.clone());
        }
        let unknown = || Content::Unavailable("Vault names no mount for that path and namespace".to_owned());
        let found = self.get(&path).await.and_then(|response| mount(&response["data"], source).ok_or_else(unknown));
        match &found {
            Ok(mount) => known.push(mount.clone()),
            Err(content) => _ = failed.insert(path, content.clone()),
        }
        found
    }

    /// Returns the body of a success or a 404.
    async fn get(&self, path: &str) -> Result<Value, Content> {
        if let Some(why) = self.outage.get() {
            return Err(Content::Unavailable(why.clone()));
        }
        let Vault { client, address, headers, .. } = self.vault;
        let start = async || {
            let response = client.get(format!("{address}/v1/{path}")).headers(headers.clone()).send().await;
            response.map(http::Response::<reqwest::Body>::from).map_err(reqwest::Error::without_url)
        };
        let outage = |why: String| Content::Unavailable(self.outage.get_or_init(|| why).clone());
        let reply = request::send(REQUEST_LIMIT, start)
            .await
            .map_err(|error| outage(format!("Vault does not answer: {error}")))?;
        match reply.status.as_u16() {
            200 | 404 => Ok(serde_json::from_slice(&reply.body).unwrap_or_default()),
            403 => Err(Content::Denied),
            300..400 => Err(outage("Vault redirects to another address".to_owned())),
            503 => Err(outage("Vault is sealed or has no active node (503)".to_owned())),
            429 | 502 | 504 => Err(outage(format!("Vault answers {}", reply.status))),
            _ => Err(Content::Unavailable(format!("Vault answers {}", reply.status))),
        }
    }
}

fn mount(data: &Value, source: &Source) -> Option<Mount> {
    let path = data["path"].as_str()?;
    // The source starts with a namespace if the mount is not at its start.
    let start = format!("/{}", source.path).find(&format!("/{path}"))?;
    let content = match data["type"].as_str()? {
        "kv" | "generic" => (data["options"]["version"] != "2").then_some(Content::KvVersion1),
        _ => Some(Content::OtherEngine),
    };
    Some(Mount {
        namespace: source.namespace().to_owned(),
        path: source.path[..start + path.len()].to_owned(),
        accessor: data["accessor"].as_str().map(str::to_owned),
        content,
    })
}

fn subkeys_path(source: &Source, mount: &str) -> String {
    let name = encode(source.kv_name(mount).unwrap_or_default());
    let version = source.version().map(|number| format!("&version={}", encode(number))).unwrap_or_default();
    format!("{}{}subkeys/{name}?depth={DEPTH_MAX}{version}", source.namespace(), encode(mount))
}

fn content(response: &Value) -> Content {
    let metadata = &response["data"]["metadata"];
    let created = metadata["created_time"].as_str().and_then(|time| time.parse::<jiff::Timestamp>().ok());
    match (metadata["version"].as_i64().zip(created), response["data"]["subkeys"].as_object()) {
        (Some((number, created)), Some(keys)) => Content::Present {
            version: Version { number, created_micros: created.as_microsecond() },
            keys: keys.clone().into(),
        },
        (Some((number, _)), None) if metadata["destroyed"] == true => {
            Content::Gone(format!("version {number} is destroyed"))
        }
        (Some((number, _)), None) => Content::Gone(format!("version {number} is deleted")),
        (None, _) if response["errors"].as_array().is_some_and(Vec::is_empty) => {
            Content::Gone("Vault has no such secret or version".to_owned())
        }
        (None, _) => Content::Unavailable("the response for subkeys does not come from a KV store".to_owned()),
    }
}
