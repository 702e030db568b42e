//! The policy, the AppRole and the published role_id of each application.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{MOUNTS, OBJECTS, Planner, is_kv2, teams};
use crate::failure::{Result, refuse};
use crate::file::{Application, File, Login};
use crate::names::split_application;
use crate::observed::{Observed, has_policy, text};
use crate::plan::{Action, Content};
use crate::{objects, policy};

/// Returns each application by its namespace and name, also that which serves a team.
pub(super) fn listed(file: &File) -> BTreeMap<(&str, &str), Application> {
    let mut all = BTreeMap::new();

    for (namespace, names) in &file.installation.applications {
        for (name, application) in names.iter().flatten() {
            all.insert((&**namespace, &**name), application.clone().unwrap_or_default());
        }
    }
    for (team, _) in file.installation.teams.iter().filter(|(_, team)| team.login == Login::Approle) {
        let own = format!("{}/{team}/*", file.installation.store).parse();
        all.entry((team, teams::APPLICATION)).or_default().read.extend(own);
    }
    all
}

/// A secret_id is good for one login, so that a stolen one is noticed. The sidecar renews the token without a limit, so its
/// leases never end early, and it survives a Vault that is sealed for three hours.
pub(crate) fn settings(policy: &str) -> Value {
    json!({
        "token_policies": [policy], "token_type": "default", "bind_secret_id": true, "secret_id_num_uses": 1, "secret_id_ttl": 600, "token_period": 6 * 3_600,
    })
}

/// Returns the KV store of version 2 that has this path, and the rest of the path.
pub(crate) fn in_kv2<'a>(file: &File, seen: &Observed, path: &'a str) -> Result<Option<(&'a str, &'a str)>> {
    for (at, _) in path.match_indices('/') {
        let mount = &path[..at];
        let rest = &path[at + 1..];
        // `init` creates a missing store.
        if seen.secrets_mount(mount)?.map_or(mount == &*file.installation.store, is_kv2) {
            return Ok(Some((mount, rest)));
        }
    }
    Ok(None)
}

impl<'a> Planner<'a> {
    pub(super) fn applications(&mut self, only: Option<&str>) -> Result<()> {
        let file = self.file;
        let mut by_namespace: BTreeMap<&str, Vec<String>> = BTreeMap::new();

        let listed = listed(file);
        for (&(namespace, name), application) in &listed {
            if only.is_some_and(|only| only != namespace) {
                continue;
            }

            let approle = format!("{namespace}.{name}");
            let is_of_team = name == teams::APPLICATION && file.installation.teams.contains_key(namespace);
            let needs_more = is_of_team || file.installation.static_token;
            if only.is_some() && needs_more && self.seen.vault(&file.approle_path(&approle))?.is_none() {
                refuse!(
                    "{approle} is new. It belongs to a team, or the controller's policy must name it, so only a run without -n adds it."
                );
            }

            self.approle(&approle, &file.policy_name(&approle), &self.rules(namespace, name, application)?)?;
            self.note_missing_mounts(&approle, application)?;
            by_namespace.entry(namespace).or_default().push(approle);
        }

        if let Some(namespace) = only.filter(|_| by_namespace.is_empty()) {
            refuse!("{} has no application in the namespace {namespace}. Check -n.", file.path);
        }
        for (namespace, approles) in by_namespace {
            self.role_ids(namespace, &approles)?;
        }

        self.note_unlisted(&listed, only);
        Ok(())
    }

    pub(crate) fn approle(&mut self, approle: &str, policy: &str, rules: &str) -> Result<()> {
        let path = self.file.approle_path(approle);
        let old = self.seen.vault(&path)?;

        if old.is_some_and(|role| !has_policy(role, policy)) && self.file.manages(&path) {
            if !self.is_adopting {
                refuse!(
                    "the AppRole {approle} exists without the policy {policy}, and may belong to others. Choose another name, \
                     or add {path} and {} to installation.unmanaged.",
                    policy::path(policy)
                );
            }
            self.plan.overwritten.push(policy::path(policy));
        }

        self.policy(policy, rules, &path)?;
        self.role(&path, &settings(policy))
    }

    fn rules(&self, namespace: &str, name: &str, application: &Application) -> Result<String> {
        let store = &self.file.installation.store;
        let data = if self.is_kv2_store()? { "data/" } else { "" };
        let own = format!("{store}/{data}{namespace}/{name}");

        let mut readable = vec![own.clone(), format!("{own}/*")];
        for path in &application.read {
            self.check_store_of(&format!("{namespace}.{name}"), path)?;
            readable.push(self.api_path(path)?);
        }

        let is_reserved = |path: &&String| {
            ["data", "metadata", "subkeys"].iter().any(|word| path.starts_with(&format!("{store}/{word}/")))
        };
        if let Some(path) = readable.iter().find(is_reserved).filter(|_| data.is_empty() && !self.is_adopting) {
            refuse!(
                "{path} would reach the secrets of other namespaces after an upgrade of {store}/ to KV version 2. Use another \
                 name, or upgrade it first: vault kv enable-versioning {store}/"
            );
        }

        let issued = application.issue.iter().map(|path| policy::rule(path, &["update"]));
        Ok(readable.iter().map(|path| policy::rule(path, &["read"])).chain(issued).collect())
    }

    /// A policy needs the path of the API, which has `data/` in KV version 2.
    fn api_path(&self, path: &str) -> Result<String> {
        let Some((mount, rest)) = in_kv2(self.file, self.seen, path)? else { return Ok(path.to_owned()) };
        let Some(below) = rest.strip_prefix("data/") else { return Ok(format!("{mount}/data/{rest}")) };

        let may_be_namespace = mount == &*self.file.installation.store && !below.starts_with("data/");
        if may_be_namespace && self.seen.cluster(&objects::namespace("data"))?.is_some() {
            refuse!(
                "{path} is ambiguous, because the cluster has a namespace data. For its secrets, write {mount}/data/{rest}. For \
                 those of other namespaces, write {mount}/{below}."
            );
        }
        Ok(path.to_owned())
    }

    /// A child namespace of Vault may still have the mount.
    fn note_missing_mounts(&mut self, approle: &str, application: &Application) -> Result<()> {
        for path in application.read.iter().map(|path| &**path).chain(application.issue.iter().map(|path| &**path)) {
            let mut has_mount = path.starts_with(&format!("{}/", self.file.installation.store));
            for (at, _) in path.match_indices('/') {
                has_mount |= self.seen.secrets_mount(&path[..at])?.is_some();
            }

            if !has_mount {
                self.plan.notes.push(format!(
                    "Vault has no mount for {path} of {approle}, so a pod with that reference cannot start."
                ));
            }
        }
        Ok(())
    }

    /// Other keys of the ConfigMap stay.
    pub(crate) fn role_ids(&mut self, namespace: &str, approles: &[String]) -> Result<()> {
        let name = self.file.role_id_config_map.to_string();
        let found = self.seen.cluster(&objects::config_map(namespace, &name))?;
        let published = found.map_or(&Value::Null, |config_map| &config_map["data"]);

        let mut wanted = BTreeMap::new();
        let mut details = Vec::new();
        let mut replaced = Vec::new();
        for approle in approles {
            let path = self.file.approle_path(approle);
            let role_id = self.checked_role_id(approle)?;
            if role_id.is_none() && !self.file.manages(&path) {
                continue;
            }

            let old = published[approle].as_str();
            if let Some(old) = old.filter(|_| role_id.is_none()) {
                self.stop_old_tokens(approle, old)?;
            }
            if role_id.is_none() || old != role_id {
                details.push(format!("{} {approle}", if old.is_some() { "replace" } else { "add" }));
                wanted.insert(approle.clone(), path);
                replaced.extend(old.map(|_| approle.clone()));
            }
        }
        if wanted.is_empty() {
            return Ok(());
        }

        // A pipeline may lack the permission to read the namespace. The first try of the write then shows it.
        let in_cluster = self.seen.cluster(&objects::namespace(namespace));
        let is_in_new_namespace =
            self.file.installation.teams.contains_key(namespace) && matches!(in_cluster, Ok(None));
        if !is_in_new_namespace && in_cluster.is_ok_and(|found| !found.is_some_and(objects::is_active)) {
            self.plan.left_to_do.push(format!(
                "The role_ids of {namespace} need their namespace: kubectl create namespace {namespace}. Or remove its applications."
            ));
            return Ok(());
        }

        let what = format!("write role_ids into the ConfigMap {namespace}/{name}");
        let action = Action::Publish {
            namespace: namespace.to_owned(),
            name,
            content: Content::RoleIds(wanted),
            is_in_new_namespace,
        };
        self.plan.add_with_details(OBJECTS, what, details, action);
        self.plan.replaced_role_ids.append(&mut replaced);
        Ok(())
    }

    /// The tokens of an AppRole that was deleted by hand would get the new policy with the same name.
    fn stop_old_tokens(&mut self, approle: &str, role_id: &str) -> Result<()> {
        let Some(mount) = self.seen.auth_mount(self.file.name())? else { return Ok(()) };
        let accessor = text(&mount["accessor"]);

        if let Some(entity) = self.seen.entity(accessor, role_id)?.filter(|entity| entity["disabled"] != true) {
            let entity = Some(text(&entity["id"]).to_owned());
            let action = Action::Disable { accessor: accessor.to_owned(), alias: role_id.to_owned(), entity };
            self.plan.add(MOUNTS, format!("stop the tokens of the deleted AppRole {approle}"), action);
        }
        Ok(())
    }

    /// Returns `None` if Vault lacks the AppRole.
    pub(super) fn checked_role_id(&mut self, approle: &str) -> Result<Option<&'a str>> {
        let seen = self.seen;
        let path = self.file.approle_path(approle);
        let found = if seen.vault(&path)?.is_some() { seen.role_id(&path)? } else { None };
        let Some(role_id) = found else { return Ok(None) };

        // Vault generates a random role_id, but an existing AppRole may have another one.
        if role_id == approle || approle.split_once('.').is_some_and(|(_, name)| name == role_id) {
            refuse!(
                "the role_id of {approle} is its name. Set a random one: vault write {path}/role-id role_id=$(uuidgen)"
            );
        }

        // A pipeline's token need not see entities.
        let accessor = self.seen.auth_mount(self.file.name())?.map_or_default(|mount| text(&mount["accessor"]));
        if self
            .seen
            .entity(accessor, role_id)
            .is_ok_and(|entity| entity.is_some_and(|entity| entity["disabled"] == true))
        {
            self.plan.notes.push(format!(
                "{approle} is locked out. To end that: kubernetes-vault let-in {} {approle}",
                self.file.path
            ));
        }

        Ok(Some(role_id))
    }

    /// An old checkout must not remove a colleague's application, so this only reports it.
    fn note_unlisted(&mut self, listed: &BTreeMap<(&str, &str), Application>, only: Option<&str>) {
        let file = self.file;
        if !file.has_approle_mount() {
            return;
        }
        let Ok(approles) = self.seen.list(&format!("auth/{}/role", file.name())) else {
            self.plan
                .notes
                .push(format!("The token cannot list auth/{}/role, so Vault may have more applications.", file.name()));
            return;
        };

        let is_unlisted = |approle: &&str| {
            split_application(approle).is_some_and(|(namespace, name)| {
                only.is_none_or(|only| only == &*namespace) && !listed.contains_key(&(&*namespace, &*name))
            })
        };
        for approle in approles.into_iter().filter(is_unlisted) {
            self.plan
                .notes
                .push(format!("Only Vault has the application {approle}. Add it to the file, or remove it."));
        }
    }
}
