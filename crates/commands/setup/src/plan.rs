//! The changes that a command has decided on.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

/// The steps of one stage run at the same time, after those of all lower stages.
pub(crate) type Stage = u8;

#[derive(Default)]
pub(crate) struct Plan {
    pub(crate) stages: BTreeMap<Stage, Vec<Step>>,
    pub(crate) notes: Vec<String>,
    /// What the file says, and this run cannot do yet. The command fails after its steps.
    pub(crate) left_to_do: Vec<String>,
    /// The paths of the existing objects that a step would overwrite.
    pub(crate) overwritten: Vec<String>,
    /// The AppRoles whose published role_id a step would replace.
    pub(crate) replaced_role_ids: Vec<String>,
    /// The paths in `installation.unmanaged` that Vault lacks.
    pub(crate) missing: Vec<String>,
    /// Nothing shows yet that the plan is about the client that the user means.
    pub(crate) is_unproven: bool,
}

#[derive(Clone, Serialize)]
pub(crate) struct Step {
    pub(crate) what: String,
    pub(crate) details: Vec<String>,
    /// It may have a role_id, so it is never printed.
    #[serde(skip)]
    pub(crate) action: Action,
}

#[derive(Clone)]
pub(crate) enum Action {
    /// `capabilities` are those that Vault requires for it.
    Write {
        path: String,
        body: Value,
        capabilities: &'static [&'static str],
    },
    Delete {
        path: String,
    },
    /// Logs in at a temporary JWT mount that reads its keys from the URL.
    TryUrl {
        mount: String,
        config: Value,
    },
    /// Disables the entity of an alias. `entity` is its id, if it has one already.
    Disable {
        accessor: String,
        alias: String,
        entity: Option<String>,
    },
    /// Revokes the tokens of these logins, and of each entity that the plan has disabled.
    Revoke(Vec<Logins>),
    DestroySecretIds {
        approle_path: String,
    },
    NewRoleId {
        approle_path: String,
    },
    WriteSample,
    /// The command does this itself.
    WriteFile,
    /// An object in a namespace that the plan itself creates cannot be tried first.
    Create {
        collection: String,
        object: Value,
        is_in_new_namespace: bool,
    },
    Patch {
        path: String,
        patch: Value,
    },
    DeleteObject {
        path: String,
    },
    /// Writes an object whose content Vault generates.
    Publish {
        namespace: String,
        name: String,
        content: Content,
        is_in_new_namespace: bool,
    },
}

#[derive(Clone)]
pub(crate) enum Content {
    /// A ConfigMap, with the path of the AppRole for each key.
    RoleIds(BTreeMap<String, String>),
    /// Each of the others is a Secret.
    Certificate {
        pki: String,
    },
    ControllerToken {
        address: String,
    },
    SampleRoleId,
}

/// The tokens from logins at one mount that match any of these.
#[derive(Clone, Default)]
pub(crate) struct Logins {
    pub(crate) mount: String,
    /// Each is a set of entries that the token's metadata has. A value may end with `*`.
    pub(crate) metadata: Vec<Vec<(&'static str, String)>>,
    /// The roles of a JWT mount whose tokens can be told apart. A deleted role may have had another `user_claim`.
    pub(crate) checked_roles: Option<Vec<String>>,
}

impl Plan {
    pub(crate) fn add(&mut self, stage: Stage, what: String, action: Action) {
        self.add_with_details(stage, what, Vec::new(), action);
    }

    pub(crate) fn add_with_details(&mut self, stage: Stage, what: String, details: Vec<String>, action: Action) {
        self.stages.entry(stage).or_default().push(Step { what, details, action });
    }

    pub(crate) fn delete(&mut self, stage: Stage, path: String) {
        self.add(stage, format!("delete {path}"), Action::Delete { path });
    }

    pub(crate) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.stages.values().flatten()
    }
}

impl Action {
    pub(crate) fn update(path: String, body: Value) -> Self {
        Self::Write { path, body, capabilities: &["update"] }
    }
}
