//! Asks Vault for the mount of each path, the versions and keys of each KV secret, and the rotation of each static role.
//!
//! Must never happen: a request other than those of `Lookup` and `login.rs`. Another path could return a value, or create one.
//! Only the set-up uses `any_request.rs`.

mod any_request;
mod last_write;
mod login;
mod responses;
mod settings;
#[cfg(test)]
mod tests;

use std::cell::{Cell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use http::header::USER_AGENT;
use http::{HeaderMap, Method};
use references::key::DEPTH_MAX;
use references::mount::{self, Engine};
use references::{Source, encode};
use serde_json::Value;
use util::causes::with_causes;
use verdicts::{Answer, Answers, Content};

use self::last_write::LastWrite;
pub use self::login::LoginError;
pub use self::settings::{Settings, Token};
use crate::clock::now_millis;
use crate::rate_limit::RateLimit;
use crate::request::{self, Limits, Reply, RequestError};

/// Vault answers within milliseconds. If it does not, this time passes once.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// This is little beside the requests of the pods.
const REQUESTS_AT_ONCE: usize = 8;

const FIREWALL: &str = "a proxy or a firewall answers 403, and not Vault";

pub struct Vault {
    client: reqwest::Client,
    /// Names the setting for the key exchange, if it may help.
    handshake_hint: &'static str,
    address: String,
    namespace: String,
    headers: HeaderMap,
    /// VAULT_HEADERS may have another one.
    user_agent: &'static str,
    last_write: LastWrite,
    /// Only the watcher has one. It does not wait for a busy Vault here, because a quota may concern only one mount.
    pub rate_limit: Option<Rc<RateLimit>>,
}

/// The result for one source.
pub struct SourceAnswer {
    pub answer: Answer,
    /// The pause that a busy Vault has asked for.
    pub retry_after: Option<Duration>,
}

#[derive(Clone)]
pub struct Mount {
    namespace: String,
    /// This is the start of a source's path, with a slash at its end.
    path: String,
    accessor: Option<String>,
    engine: Engine,
    is_database: bool,
}

/// Whether a round also asks when each static role was rotated. Only a running pod can have an old password.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Kv,
    KvAndStaticRoles,
}

/// Each costs at most two requests. The texts are percent-encoded, and `mount` starts with its namespace.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Lookup {
    Kv { mount: String, name: String, pinned: Option<String> },
    StaticRole { mount: String, name: String },
}

/// The requests for one result. After a failure of Vault itself, it sends no more.
struct Round<'a> {
    vault: &'a Vault,
    outage: OnceCell<String>,
    clock_lead_millis: Cell<Option<i64>>,
    is_from_cache: Cell<bool>,
    retry_after: Cell<Option<Duration>>,
}

impl Vault {
    pub fn with_user_agent(self, user_agent: &'static str) -> Self {
        Self { user_agent, ..self }
    }

    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    pub async fn ask(&self, sources: BTreeSet<Source>, scope: Scope) -> Answers {
        Round::new(self).ask(sources, scope, &mut Vec::new()).await
    }

    /// `mounts` has those that earlier requests have found, and gets the new one.
    pub async fn ask_one(&self, source: Source, mounts: &mut Vec<Mount>) -> SourceAnswer {
        let round = Round::new(self);
        let mut answers = round.ask([source].into(), Scope::KvAndStaticRoles, mounts).await;
        let (_, answer) = answers.by_source.pop_first().expect("each source gets an answer");

        SourceAnswer { answer, retry_after: round.retry_after.get() }
    }

    async fn send(&self, method: Method, url: &str, body: &[u8]) -> Result<Reply, RequestError> {
        self.send_within(Limits::time(REQUEST_LIMIT), method, url, body).await
    }

    async fn send_within(
        &self,
        mut limits: Limits,
        method: Method,
        url: &str,
        body: &[u8],
    ) -> Result<Reply, RequestError> {
        if let Some(rate_limit) = &self.rate_limit {
            rate_limit.wait().await;
            limits.waits = Duration::ZERO;
        }

        let start = async || {
            let request = self.client.request(method.clone(), url).header(USER_AGENT, self.user_agent);
            let request = request.headers(self.headers.clone()).headers(self.last_write.headers());
            let request = if body.is_empty() { request } else { request.body(body.to_vec()) };

            let response = request.send().await.map_err(|error| self.request_error(error))?;
            self.last_write.note(response.status(), response.headers());

            Ok::<_, RequestError>(http::Response::<reqwest::Body>::from(response))
        };
        request::send(limits, start).await
    }

    fn request_error(&self, error: reqwest::Error) -> RequestError {
        let hint = if crypto::request_error::may_be_handshake(&error) { self.handshake_hint } else { "" };

        RequestError::Connection(format!("{}{hint}", with_causes(&error.without_url())))
    }

    /// Returns a message if the reply shows that the request has not reached Vault.
    fn misrouted(&self, reply: &Reply) -> Option<String> {
        let status = reply.status.as_u16();

        crypto::is_misrouted(status, &reply.body)
            .then(|| format!("a proxy answers {status}, and not Vault{}", self.handshake_hint))
    }
}

impl<'a> Round<'a> {
    fn new(vault: &'a Vault) -> Self {
        Self {
            vault,
            outage: OnceCell::new(),
            clock_lead_millis: Cell::new(None),
            is_from_cache: Cell::new(false),
            retry_after: Cell::new(None),
        }
    }

    async fn ask(&self, sources: BTreeSet<Source>, scope: Scope, mounts: &mut Vec<Mount>) -> Answers {
        let mut by_source = BTreeMap::new();
        let mut unknown_mounts = BTreeMap::new();
        let mut lookups: BTreeMap<Lookup, Vec<(Source, Mount)>> = BTreeMap::new();

        for source in sources {
            let mount = match self.mount_of(&source, mounts, &mut unknown_mounts).await {
                Ok(mount) => mount,
                Err(content) => {
                    by_source.insert(source.to_string(), Answer::only(content));
                    continue;
                }
            };

            if let Some(lookup) = lookup(&source, &mount, scope) {
                lookups.entry(lookup).or_default().push((source, mount));
            } else {
                let content = if mount.engine == Engine::Kv1 { Content::KvVersion1 } else { Content::OtherEngine };
                by_source.insert(source.to_string(), Answer { mount: mount.accessor, ..Answer::only(content) });
            }
        }

        let mut answers = stream::iter(lookups)
            .map(async |(lookup, sources)| (self.answer(&lookup).await.unwrap_or_else(Answer::only), sources))
            .buffer_unordered(REQUESTS_AT_ONCE);
        while let Some((answer, sources)) = answers.next().await {
            for (source, mount) in sources {
                by_source.insert(source.to_string(), Answer { mount: mount.accessor, ..answer.clone() });
            }
        }

        let clock_lead_seconds = self.clock_lead_millis.get().map(|millis| (millis + 999).div_euclid(1_000));
        Answers {
            address: self.vault.address.clone(),
            namespace: self.vault.namespace.clone(),
            by_source,
            clock_lead_seconds,
            is_from_cache: self.is_from_cache.get(),
        }
    }

    async fn answer(&self, lookup: &Lookup) -> Result<Answer, Content> {
        match lookup {
            Lookup::Kv { mount, name, pinned } => match self.subkeys(mount, name, pinned.as_deref()).await {
                Err(Content::Denied) => self.metadata(mount, name, pinned.as_deref()).await,
                // An ingress may pass only the paths that its owner knows.
                Err(Content::Unavailable(why)) if why == FIREWALL => {
                    self.metadata(mount, name, pinned.as_deref()).await
                }
                result => result,
            },
            Lookup::StaticRole { mount, name } => {
                let response = self.get(&format!("{mount}static-roles/{name}")).await?;
                Ok(Answer::only(responses::of_static_role(&response)))
            }
        }
    }

    async fn subkeys(&self, mount: &str, name: &str, pinned: Option<&str>) -> Result<Answer, Content> {
        let of_newest = format!("{mount}subkeys/{name}?depth={DEPTH_MAX}");
        let version = pinned.map_or_default(|number| format!("&version={number}"));
        let response = self.get(&format!("{of_newest}{version}")).await?;

        let newest_version = match pinned {
            Some(_) => self.get(&of_newest).await.ok().as_ref().and_then(responses::version_number),
            None => responses::version_number(&response),
        };

        Ok(Answer { newest_version, ..Answer::only(responses::of_subkeys(&response)) })
    }

    /// The usual policy of a team allows `data/` and `metadata/`, and not `subkeys/`.
    async fn metadata(&self, mount: &str, name: &str, pinned: Option<&str>) -> Result<Answer, Content> {
        let response = self.get(&format!("{mount}metadata/{name}")).await?;

        let now_seconds = (now_millis() + self.clock_lead_millis.get().unwrap_or(0)) / 1_000;
        let content = responses::of_metadata(&response, pinned, now_seconds);

        Ok(Answer { newest_version: responses::newest_version(&response), ..Answer::only(content) })
    }

    async fn mount_of(
        &self,
        source: &Source,
        known: &mut Vec<Mount>,
        failed: &mut BTreeMap<String, Content>,
    ) -> Result<Mount, Content> {
        if let Some(mount) = known.iter().rfind(|one| mount::contains(&one.namespace, &one.path, source)) {
            return Ok(mount.clone());
        }

        let path = mount::lookup_path(source);
        if let Some(content) = failed.get(&path) {
            return Err(content.clone());
        }
        let unknown = || Content::Unavailable("Vault names no mount for that path and namespace".to_owned());
        let found =
            self.get(&path).await.and_then(|response| parse_mount(&response["data"], source).ok_or_else(unknown));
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

        let outage = |why: String| Content::Unavailable(self.outage.get_or_init(|| why).clone());
        let reply = self.vault.send(Method::GET, &format!("{}/v1/{path}", self.vault.address), &[]).await;
        self.retry_after.set(reply.as_ref().ok().and_then(|reply| reply.retry_after));
        let reply = reply.map_err(|error| outage(format!("Vault does not answer: {error}")))?;

        // A date is rounded down, and has taken some time to arrive. So the largest lead is the best.
        let lead = reply.date.filter(|_| !reply.is_from_cache).map(|date| date.as_millisecond() - now_millis());
        self.clock_lead_millis.set(self.clock_lead_millis.get().max(lead));
        self.is_from_cache.set(self.is_from_cache.get() || reply.is_from_cache);

        if let Some(why) = self.vault.misrouted(&reply) {
            return Err(Content::Unavailable(why));
        }

        match reply.status.as_u16() {
            200 | 404 => Ok(serde_json::from_slice(&reply.body).unwrap_or_default()),
            403 if responses::has_errors(&reply.body) => Err(Content::Denied),
            403 => Err(Content::Unavailable(FIREWALL.to_owned())),
            300..400 => Err(outage("Vault redirects to another address".to_owned())),
            503 => Err(outage("Vault is sealed or has no active node (503)".to_owned())),
            429 | 502 | 504 => Err(outage(format!("Vault answers {}", reply.status))),
            _ => Err(Content::Unavailable(format!("Vault answers {}", reply.status))),
        }
    }
}

fn parse_mount(data: &Value, source: &Source) -> Option<Mount> {
    let kind = data["type"].as_str()?;

    Some(Mount {
        namespace: source.namespace().to_owned(),
        path: mount::prefix(source, data["path"].as_str()?)?.to_owned(),
        accessor: data["accessor"].as_str().map(str::to_owned),
        engine: Engine::of(kind, data["options"]["version"].as_str()),
        is_database: kind == "database",
    })
}

/// Returns `None` if Vault can say nothing about the source without its value.
fn lookup(source: &Source, found: &Mount, scope: Scope) -> Option<Lookup> {
    let mount = format!("{}{}", found.namespace, encode(&found.path));

    if found.engine == Engine::Kv2 {
        let name = encode(source.kv_name(&found.path)?).to_string();
        let pinned = source.version().map(|number| encode(number).to_string());
        return Some(Lookup::Kv { mount, name, pinned });
    }

    if found.is_database && scope == Scope::KvAndStaticRoles {
        let name = source.path.strip_prefix(&found.path)?.strip_prefix("static-creds/")?;
        return Some(Lookup::StaticRole { mount, name: encode(name).to_string() });
    }

    None
}
