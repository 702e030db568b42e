//! The file of one cluster. The chart reads it too, so this reads some of the chart's values beside `installation`.

#[cfg(test)]
mod fuzz;
mod read;
#[cfg(test)]
mod tests;
pub(crate) mod write;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

pub(crate) use self::read::Draft;
use crate::names::{Account, GroupPrefix, IssuePath, Name, Path, ReadPath, TeamName};

/// The default of the controller's namespace and of its name.
pub(crate) const PRODUCT: &str = "kubernetes-vault";
/// The AppRole mount of an installation with a static token.
pub(crate) const STATIC_MOUNT: &str = "approle";

#[derive(Clone)]
pub(crate) struct File {
    /// As the user has named it.
    pub(crate) path: String,
    pub(crate) installation: Installation,
    pub(crate) values: Value,
    /// The chart's `fullnameOverride`.
    pub(crate) service: Name,
    pub(crate) account: Account,
    pub(crate) role_id_config_map: Account,
    /// The chart's `vault.pkiMount`.
    stated_pki: Option<Path>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Installation {
    pub(crate) name: Name,
    /// The accessor of the AppRole mount, or without a controller that of the JWT mount.
    pub(crate) id: String,
    /// The id before a move to another Vault.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) replaces: String,
    /// The UID of the namespace kube-system. Only an installation without a JWT mount has it.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) cluster: String,
    pub(crate) namespace: Name,
    pub(crate) store: Path,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) shares_store: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) static_token: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) service_account_login: bool,
    /// By namespace and name. A key may have nothing below it.
    #[serde(deserialize_with = "or_empty", skip_serializing_if = "is_default")]
    pub(crate) applications: BTreeMap<Name, Option<BTreeMap<Name, Option<Application>>>>,
    #[serde(deserialize_with = "or_empty", skip_serializing_if = "is_default")]
    pub(crate) teams: BTreeMap<TeamName, Team>,
    /// The paths of the objects that no command writes.
    #[serde(deserialize_with = "or_empty", skip_serializing_if = "is_default")]
    pub(crate) unmanaged: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Application {
    #[serde(deserialize_with = "or_empty", skip_serializing_if = "is_default")]
    pub(crate) read: Vec<ReadPath>,
    #[serde(deserialize_with = "or_empty", skip_serializing_if = "is_default")]
    pub(crate) issue: Vec<IssuePath>,
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Team {
    pub(crate) login: Login,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) group_prefix: GroupPrefix,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) take_over: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Login {
    Approle,
    ServiceAccount,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(deserializer: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

impl Installation {
    pub(crate) fn add(&mut self, namespace: Name, name: Name, application: Application) {
        let names = self.applications.entry(namespace).or_default().get_or_insert_default();

        names.entry(name).or_insert(Some(application));
    }

    pub(crate) fn lists(&self, namespace: &str, name: &str) -> bool {
        self.applications.get(namespace).and_then(Option::as_ref).is_some_and(|names| names.contains_key(name))
    }

    /// After a move, the release has the old id until Helm runs.
    pub(crate) fn has_id(&self, id: &str) -> bool {
        id == self.id || id == self.replaces
    }
}

impl File {
    pub(crate) fn name(&self) -> &str {
        &self.installation.name
    }

    /// Returns a string of the chart's values, or an empty one.
    pub(crate) fn text(&self, pointer: &str) -> &str {
        self.values.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
    }

    pub(crate) fn is_on(&self, pointer: &str) -> bool {
        self.values.pointer(pointer) == Some(&Value::Bool(true))
    }

    pub(crate) fn has_jwt_mount(&self) -> bool {
        self.installation.cluster.is_empty()
    }

    pub(crate) fn has_approle_mount(&self) -> bool {
        self.values["controller"]["enabled"] != false || self.installation.id.starts_with("auth_approle_")
    }

    pub(crate) fn jwt_mount(&self) -> String {
        format!("{}-jwt", self.name())
    }

    /// The mount whose accessor is the id.
    pub(crate) fn id_mount(&self) -> String {
        if self.installation.id.starts_with("auth_jwt_") { self.jwt_mount() } else { self.name().to_owned() }
    }

    pub(crate) fn pki_mount(&self) -> Option<String> {
        if self.has_jwt_mount() {
            return self.has_approle_mount().then(|| format!("{}-pki", self.name()));
        }

        self.stated_pki.as_ref().filter(|_| self.installation.static_token).map(Path::to_string)
    }

    pub(crate) fn has_watcher(&self) -> bool {
        let mount = self.text("/watcher/vault/mount");

        self.has_jwt_mount() && self.is_on("/watcher/enabled") && (mount.is_empty() || mount == self.jwt_mount())
    }

    /// All installations in a Vault share the names of policies.
    pub(crate) fn policy_name(&self, role: &str) -> String {
        if self.name() == PRODUCT { role.to_owned() } else { format!("{}_{role}", self.name()) }
    }

    pub(crate) fn approle_path(&self, approle: &str) -> String {
        format!("auth/{}/role/{approle}", self.name())
    }

    pub(crate) fn jwt_role_path(&self, role: &str) -> String {
        format!("auth/{}/role/{role}", self.jwt_mount())
    }

    pub(crate) fn manages(&self, path: &str) -> bool {
        !self.installation.unmanaged.contains(path)
    }
}
