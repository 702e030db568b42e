//! Stops tokens, and revokes them with their leases.
//!
//! Vault keeps an entity for each client that has logged in, and finds it by an alias: the client's name in one auth method.
//! A disabled entity cannot log in, and all its tokens stop working at once. No request revokes the tokens of an entity or a
//! role, so that needs a lookup of each token.
//!
//! Must never happen: a request that enables an entity.

use std::cell::RefCell;
use std::collections::BTreeSet;

use http::Method;
use serde_json::{Value, json};

use super::{Run, run_all};
use crate::failure::{Result, refuse};
use crate::observed::{ENTITY_LOOKUP, strings, text};
use crate::plan::Logins;
use crate::progress::Progress;
use crate::servers::{Answer, LIST};

pub(super) const ACCESSORS: &str = "auth/token/accessors";
pub(super) const LOOKUP: &str = "auth/token/lookup-accessor";
pub(super) const REVOKE: &str = "auth/token/revoke-accessor";
pub(super) const ALIASES: &str = "identity/entity-alias";

impl Run<'_> {
    pub(super) async fn disable(&self, accessor: &str, alias: &str, entity: Option<&str>) -> Result<()> {
        let lookup = json!({"alias_mount_accessor": accessor, "alias_name": alias});
        let find = async || self.servers.in_vault(Method::POST, ENTITY_LOOKUP, &lookup).await;

        // Vault creates an entity for a new alias. A first login at the same time gets that entity too.
        let mut id = entity.unwrap_or_default().to_owned();
        if id.is_empty() {
            self.servers.ask_vault(Method::POST, ALIASES, &json!({"name": alias, "mount_accessor": accessor})).await?;
            text(&find().await?["data"]["id"]).clone_into(&mut id);
        }
        if id.is_empty() {
            refuse!("Vault has not created an entity for the login, so the login still works.");
        }

        self.write(&format!("identity/entity/id/{id}"), &json!({"disabled": true})).await?;
        let now = find().await?;
        if now["data"]["id"] != id || now["data"]["disabled"] != true {
            refuse!("Vault does not show the entity {id} as disabled, so its tokens may still work.");
        }

        self.entities.borrow_mut().insert(id);
        Ok(())
    }

    /// A token that is created after the list is not among those to revoke.
    pub(super) async fn revoke(&self, logins: &[Logins]) -> Result<()> {
        let unattributed = RefCell::new(BTreeSet::new());
        let revoke_if_ours = async |accessor: &str| {
            let body = json!({"accessor": accessor});
            let Some(token) = self.unless_gone(LOOKUP, &body).await? else { return Ok(()) };
            let token = &token["data"];

            if !logins.iter().any(|logins| self.is_of(logins, token)) {
                let mounts = logins.iter().filter(|logins| may_be_of(logins, token)).map(|logins| &logins.mount);
                unattributed.borrow_mut().extend(mounts);
            } else if self.unless_gone(REVOKE, &body).await?.is_some() {
                self.revoked_tokens.set(self.revoked_tokens.get() + 1);
            }
            Ok(())
        };
        self.for_each_key(ACCESSORS, "tokens", revoke_if_ours).await?;

        if let Some(mount) = unattributed.take().first() {
            refuse!(
                "a token from a deleted role of auth/{mount} still works, and does not say whose it is. Run `vault token revoke \
                 -mode=path auth/{mount}/login`, which ends each login there."
            );
        }
        Ok(())
    }

    fn is_of(&self, logins: &Logins, token: &Value) -> bool {
        let path = text(&token["path"]);
        let is_login = path == format!("auth/{}/login", logins.mount);

        // A token that a login has created for itself may be an orphan, and has the login's entity.
        if (is_login || path.starts_with("auth/token/")) && self.entities.borrow().contains(text(&token["entity_id"])) {
            return true;
        }

        let has = |(key, pattern): &(&str, String)| crate::policy::matches(pattern, text(&token["meta"][key]));
        is_login && logins.metadata.iter().any(|entries| entries.iter().all(has))
    }

    pub(super) async fn destroy_secret_ids(&self, approle_path: &str) -> Result<()> {
        let path = format!("{approle_path}/secret-id-accessor/destroy");
        let destroy =
            async |accessor: &str| self.unless_gone(&path, &json!({"secret_id_accessor": accessor})).await.map(drop);

        self.for_each_key(&format!("{approle_path}/secret-id"), "secret_ids", destroy).await
    }

    async fn for_each_key(
        &self,
        directory: &str,
        noun: &'static str,
        work: impl AsyncFn(&str) -> Result<()>,
    ) -> Result<()> {
        let list = match self.servers.ask_vault(Method::GET, &format!("{directory}{LIST}"), &Value::Null).await? {
            Answer::Found(list) => list,
            Answer::Absent => return Ok(()),
            Answer::Denied(cause) | Answer::Rejected(cause) => refuse!("Vault refuses to list {directory}: {cause}."),
        };
        let keys = strings(&list["data"]["keys"]);

        let mut progress = Progress::new("Looked at", keys.len(), noun);
        run_all(keys.into_iter().map(|key| work(key)), &mut progress).await
    }

    /// A token or a secret_id may expire at any time.
    async fn unless_gone(&self, path: &str, body: &Value) -> Result<Option<api_clients::Document>> {
        let is_gone = |cause: &str| {
            ["invalid accessor", "bad token", "token not found", "failed to find accessor"]
                .iter()
                .any(|words| cause.contains(words))
        };

        match self.servers.ask_vault(Method::POST, path, body).await {
            Ok(Answer::Found(document)) => Ok(Some(document)),
            Ok(Answer::Absent) => Ok(None),
            Ok(Answer::Denied(cause) | Answer::Rejected(cause)) if is_gone(&cause) => Ok(None),
            Ok(Answer::Denied(cause) | Answer::Rejected(cause)) => refuse!("Vault refuses {path}: {cause}."),
            Err(failure) if is_gone(&failure.message) => Ok(None),
            Err(failure) => Err(failure),
        }
    }
}

/// A token's display name ends with its alias.
fn may_be_of(logins: &Logins, token: &Value) -> bool {
    let has_unchecked_role =
        logins.checked_roles.as_ref().is_some_and(|roles| !roles.iter().any(|role| token["meta"]["role"] == **role));

    has_unchecked_role
        && token["path"] == format!("auth/{}/login", logins.mount)
        && !text(&token["display_name"]).contains("system:serviceaccount:")
}
