//! Finds the mount of a path and its secrets engine, with one request for each mount.

use std::collections::BTreeMap;
use std::sync::Arc;

use hyper::Method;
use references::Source;
use references::mount::{self, Engine};
use tokio::sync::Mutex;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::error::ReadError;
use super::json::Object;
use super::request::Mount;
use crate::vault::Vault;

/// The mounts that are known. There is at most one for each source.
#[derive(Default)]
pub(crate) struct Mounts(Mutex<BTreeMap<String, Arc<Mutex<Vec<Mount>>>>>);

/// Paths that start differently are on different mounts, so their lookups need not wait for each other.
fn first_segment(namespace: &str, path: &str) -> String {
    format!("{namespace}{}", path.split('/').next().unwrap_or_default())
}

impl Mounts {
    /// Starts with the mounts that the init container has found.
    pub(crate) fn with(known: &[Mount]) -> Self {
        let mut groups: BTreeMap<_, Vec<Mount>> = BTreeMap::new();
        for mount in known {
            groups.entry(first_segment(&mount.namespace, &mount.path)).or_default().push(mount.clone());
        }
        Self(Mutex::new(groups.into_iter().map(|(segment, group)| (segment, Arc::new(Mutex::new(group)))).collect()))
    }

    pub(super) async fn all(&self) -> Vec<Mount> {
        let mut all = Vec::new();
        for group in self.0.lock().await.values() {
            all.extend_from_slice(&group.lock().await);
        }
        all
    }

    async fn starting_like(&self, namespace: &str, path: &str) -> Arc<Mutex<Vec<Mount>>> {
        Arc::clone(self.0.lock().await.entry(first_segment(namespace, path)).or_default())
    }

    pub(super) async fn find(
        &self,
        vault: &mut Vault,
        token: &str,
        source: &Source,
        deadline: Instant,
    ) -> Result<Mount, ReadError> {
        let known = self.starting_like(source.namespace(), &source.path).await;
        // Held during the request, which has a deadline: other sources may be on the same mount.
        let mut known = known.lock().await;
        if let Some(mount) = known.iter().find(|one| mount::contains(&one.namespace, &one.path, source)) {
            return Ok(mount.clone());
        }

        let path = mount::lookup_path(source);
        let answer = vault.read(Method::GET, &path, Zeroizing::default(), token, deadline).await;
        let body = answer.map_err(|failed| ReadError::of_mount(source, failed.error))?;
        let mount = parse(&body, source).map_err(|why| ReadError::new(source, why))?;
        known.push(mount.clone());
        Ok(mount)
    }

    /// Asks Vault even if the mount is known.
    pub(crate) async fn current_accessor(
        &self,
        vault: &mut Vault,
        token: &str,
        source: &Source,
        deadline: Instant,
    ) -> Result<Option<String>, ReadError> {
        self.forget(&self.find(vault, token, source, deadline).await?).await;
        Ok(self.find(vault, token, source, deadline).await?.accessor)
    }

    /// After a refusal: an operator may have moved the mount, or upgraded it to version 2.
    pub(super) async fn forget(&self, mount: &Mount) {
        self.starting_like(&mount.namespace, &mount.path).await.lock().await.retain(|other| other != mount);
    }
}

fn parse(body: &[u8], source: &Source) -> Result<Mount, &'static str> {
    let data = str::from_utf8(body).ok().and_then(|body| Object::parse(body)?.object("data"));
    let not_from_vault = "the answer about its mount does not come from Vault. Let pods reach sys/internal/ui/mounts";
    let data = data.ok_or(not_from_vault)?;
    let path = data.text("path").ok_or(not_from_vault)?;
    let kind = data.text("type").ok_or(not_from_vault)?;
    // A path can reach them through a namespace: team/auth/token/lookup-self.
    if path.starts_with("auth/") || matches!(kind.trim_start_matches("ns_"), "token" | "system") {
        return Err("sys/ and auth/ contain no secrets. Use the path of a secrets engine");
    }

    let prefix = mount::prefix(source, &path).ok_or("the path is a mount. Add the name of a secret")?;
    let version = data.object("options").and_then(|options| options.text("version"));
    let engine = Engine::of(&kind, version.as_deref());

    Ok(Mount {
        namespace: source.namespace().to_owned(),
        path: prefix.to_owned(),
        kind,
        engine,
        accessor: data.text("accessor"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mount(reference: &str, data: &str) -> Result<(String, Engine), &'static str> {
        let source = references::parse(reference).unwrap().source;
        parse(format!(r#"{{"data":{{{data}}}}}"#).as_bytes(), &source).map(|mount| (mount.path, mount.engine))
    }

    #[test]
    fn engine_and_path_come_from_the_answer() {
        for (reference, data, path, engine) in [
            ("kv/a", r#""path":"kv/","type":"kv","options":null"#, "kv/", Engine::Kv1),
            ("a/kv/b", r#""path":"a/kv/","type":"kv","options":{"version":"2"}"#, "a/kv/", Engine::Kv2),
            ("my-pki/pki/issue/a", r#""path":"pki/","type":"pki""#, "my-pki/pki/", Engine::Pki),
            ("pki/issue/a", r#""path":"pki/","type":"database""#, "pki/", Engine::Other),
        ] {
            assert_eq!(mount(reference, data), Ok((path.to_owned(), engine)));
        }
    }

    #[test]
    fn only_a_path_in_a_secrets_engine_is_read() {
        for (reference, data, error) in [
            ("team/auth/token/lookup-self", r#""path":"auth/token/","type":"ns_token""#, "no secrets"),
            ("team/auth/token/lookup-self", r#""path":"team/auth/token/","type":"token""#, "no secrets"),
            ("team/auth/approle/role/a/role-id", r#""path":"auth/approle/","type":"approle""#, "no secrets"),
            ("team/sys/mounts", r#""path":"sys/","type":"ns_system""#, "no secrets"),
            ("a/kv", r#""path":"a/kv/","type":"kv""#, "is a mount"),
            ("a/kv", "", "does not come from Vault"),
        ] {
            assert!(mount(reference, data).unwrap_err().contains(error), "{reference}");
        }
    }
}
