//! The API paths of an AppRole, and the token's capabilities on them.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde::Serialize;

use crate::auth::token::Token;
use crate::transport::client::Client;
use crate::transport::request::{ApiPath, Request};
use crate::transport::response::CapabilitiesResponse;
use diagnostics::check::vault::Capabilities;
use domain::ids::RoleName;
use domain::vault_error::VaultError;

/// Paths in one request.
const PATHS_AT_ONCE: usize = 60;

/// Vault checks the token again for each path, so thousands of paths take seconds.
const REQUESTS_AT_ONCE: usize = 4;

#[derive(Serialize)]
struct Paths<'a> {
    paths: &'a [String],
}

/// The body for [`destroy_path`].
#[derive(Serialize)]
pub(crate) struct Destroy<'a> {
    pub(crate) secret_id_accessor: &'a str,
}

/// `auth/<mount>/role/<role>`.
pub(crate) fn role_path(mount: &str, role: &RoleName) -> ApiPath {
    ApiPath::default().then("auth").then(mount).then("role").name(role.as_str())
}

/// `auth/<mount>/role/<role>/secret-id`.
pub(crate) fn secret_id_path(mount: &str, role: &RoleName) -> ApiPath {
    role_path(mount, role).then("secret-id")
}

/// `auth/<mount>/role/<role>/secret-id-accessor/destroy`.
pub(crate) fn destroy_path(mount: &str, role: &RoleName) -> ApiPath {
    role_path(mount, role).then("secret-id-accessor/destroy")
}

/// A remedy for a configured mount that contains a role; `None` for others.
pub(crate) fn mount_advice(mount: &str) -> Option<String> {
    let (alone, _) = mount.split_once("/role/")?;
    Some(format!(
        "vault.approleMount is {mount:?}, which looks like the path of a role: name the mount alone, {alone:?}"
    ))
}

/// The capabilities of `token` on each path.
pub(crate) async fn capabilities(client: &Client, token: &Token, paths: &[String]) -> Result<Capabilities, VaultError> {
    let ask = async |paths| {
        let request = Request::post(ApiPath::default().then("sys/capabilities-self"), &Paths { paths });
        let response: CapabilitiesResponse = client.send(&request.with_token(token)).await?.read()?;
        Ok::<_, VaultError>((paths, response))
    };
    let mut responses = stream::iter(Vec::from_iter(paths.chunks(PATHS_AT_ONCE).map(&ask))).buffered(REQUESTS_AT_ONCE);

    let mut all = Capabilities::new();
    while let Some((paths, response)) = responses.try_next().await? {
        // For a single path, some versions of Vault return only this key.
        if let ([only], Some(granted)) = (paths, response.data.get("capabilities")) {
            all.insert(only.clone(), granted.clone());
        }

        all.extend(response.data.into_iter().filter(|(path, _)| paths.contains(path)));
    }

    Ok(all)
}

pub(crate) fn grants(granted: &Capabilities, path: &str, capability: &str) -> bool {
    granted.get(path).is_some_and(|all| all.iter().any(|one| one == capability || one == "root"))
}
