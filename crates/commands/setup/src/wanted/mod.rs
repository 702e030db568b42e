//! Decides what makes Vault and the cluster match the file. It never deletes anything.
//!
//! Must never happen: a write to a policy or an AppRole that may belong to others.

pub(crate) mod administrator;
pub(crate) mod applications;
mod certificates;
mod controller;
mod other_stores;
pub(crate) mod record;
pub(crate) mod service_accounts;
pub(crate) mod teams;

use references::mount::Engine;
use serde_json::{Value, json};

pub(crate) use self::certificates::INSTALL_THE_CHART;
pub(crate) use self::controller::{STATIC_PKI_POLICY, TOKEN_ROLE, WATCHER_ROLE, approle_mount};
use crate::failure::{Result, refuse};
use crate::file::File;
use crate::observed::{Observed, has_policy, strings, text};
use crate::plan::{Action, Plan, Stage};
use crate::{policy, proofs};

/// `init` alone has steps before this stage.
pub(crate) const MOUNTS: Stage = 10;
const SETTINGS: Stage = 11;
/// A new role must never have the old rules of a policy that is being replaced.
pub(crate) const POLICIES: Stage = 12;
const ROLES: Stage = 13;
const NAMESPACES: Stage = 14;
pub(crate) const OBJECTS: Stage = 15;

/// It marks our mounts. deploy/terraform sets the same one.
pub(crate) const DESCRIPTION: &str = "Created for kubernetes-vault";

pub(crate) struct Planner<'a> {
    pub(crate) file: &'a File,
    pub(crate) seen: &'a Observed,
    pub(crate) plan: Plan,
    /// For an adoption, which only wants to know what differs.
    pub(crate) is_adopting: bool,
}

/// With a namespace, the plan has only the applications there.
pub(crate) fn plan(file: &File, seen: &Observed, namespace: Option<&str>) -> Result<Plan> {
    let mut planner = Planner::new(file, seen);

    planner.add_all(namespace)?;
    Ok(planner.plan)
}

impl<'a> Planner<'a> {
    pub(crate) fn new(file: &'a File, seen: &'a Observed) -> Self {
        Self { file, seen, plan: Plan::default(), is_adopting: false }
    }

    pub(crate) fn add_all(&mut self, namespace: Option<&str>) -> Result<()> {
        let file = self.file;
        record::check_store(file, self.seen)?;

        if namespace.is_none() {
            self.record()?;
            if file.has_jwt_mount() {
                self.role(&file.jwt_role_path(proofs::ROLE), &proofs::role())?;
            }
            self.controller()?;
            self.certificates()?;
            self.watcher()?;
            self.service_account_login()?;
            self.teams()?;
        }

        self.applications(namespace)
    }

    /// An existing policy is ours only if the role at `role_path` has it.
    fn policy(&mut self, name: &str, rules: &str, role_path: &str) -> Result<()> {
        let has_it = |role: &Value| has_policy(role, name) || strings(&role["allowed_policies"]).contains(&name);
        let is_ours = self.seen.vault(role_path)?.is_some_and(has_it);

        self.policy_if(is_ours, name, rules)
    }

    fn policy_if(&mut self, is_ours: bool, name: &str, rules: &str) -> Result<()> {
        let path = policy::path(name);
        if self.is_unmanaged(&path) {
            return Ok(());
        }

        let old = self.seen.policy(name)?;
        let differences = policy::differences(old.unwrap_or_default(), rules);
        if old.is_some() && differences.is_empty() {
            return Ok(());
        }
        if old.is_some() && !is_ours && !self.is_adopting {
            refuse!(
                "the policy {name} exists with other rules, and may belong to others. Read it with `vault policy read {name}`. \
                 Then delete it, or add {path} to installation.unmanaged."
            );
        }

        // Without its policy, an existing role grants nothing. An administrator may have wanted that.
        if old.is_some() || is_ours {
            self.plan.overwritten.push(path.clone());
        }
        let what = format!("{} the policy {name}", if old.is_some() { "change" } else { "create" });
        self.plan.add_with_details(POLICIES, what, differences, Action::update(path, json!({"policy": rules})));
        Ok(())
    }

    /// Durations are in seconds, as Vault returns them.
    fn role(&mut self, path: &str, settings: &Value) -> Result<()> {
        if self.is_unmanaged(path) {
            return Ok(());
        }

        let path = path.to_owned();
        let body = settings.clone();
        let Some(old) = self.seen.vault(&path)? else {
            // PKI asks for "update" even for a new role.
            let capabilities: &[&str] = if path.starts_with("auth/") { &["create"] } else { &["update"] };
            self.plan.add(ROLES, format!("create the role {path}"), Action::Write { path, body, capabilities });
            return Ok(());
        };

        let fields = settings.as_object().into_iter().flatten();
        let differing = fields.filter(|(key, value)| comparable(&old[key]) != comparable(value));
        let details: Vec<String> =
            differing.map(|(key, value)| format!("{key}: {} becomes {value}", old[key])).collect();

        if !details.is_empty() {
            self.plan.overwritten.push(path.clone());
            self.plan.add_with_details(ROLES, format!("change the role {path}"), details, Action::update(path, body));
        }
        Ok(())
    }

    fn is_unmanaged(&mut self, path: &str) -> bool {
        if self.file.manages(path) {
            return false;
        }

        if matches!(self.seen.vault(path), Ok(None)) {
            self.plan.missing.push(path.to_owned());
            self.plan
                .notes
                .push(format!("Vault lacks {path}. Write it yourself, or delete it in installation.unmanaged."));
        }
        true
    }

    fn note_unwanted_role(&mut self, role: &str, key: &str) {
        let path = self.file.jwt_role_path(role);

        if self.file.has_jwt_mount() && matches!(self.seen.vault(&path), Ok(Some(_))) {
            self.plan.notes.push(format!(
                "Only Vault has the role {role}, and its login still works. Set {key}, or run `vault delete {path}`."
            ));
        }
    }

    /// Vault refuses a mount above or below another one.
    pub(crate) fn check_free_path(&self, path: &str) -> Result<()> {
        let is_below = |long: &str, short: &str| long.strip_prefix(short).is_some_and(|rest| rest.starts_with('/'));
        let mounts = self.seen.secrets_mounts()?.map(|(mount, _)| mount).chain(["auth"]);

        if let Some(mount) =
            mounts.into_iter().find(|mount| *mount == path || is_below(path, mount) || is_below(mount, path))
        {
            refuse!(
                "Vault cannot have a new mount at {path}/, because it has {mount}/. Name a whole mount, or a free path."
            );
        }
        Ok(())
    }

    fn is_kv2_store(&self) -> Result<bool> {
        let store = &self.file.installation.store;

        match self.seen.secrets_mount(store)? {
            Some(mount) if is_kv(mount) => Ok(is_kv2(mount)),
            Some(_) => refuse!("{store}/ is not a KV store. Correct installation.store."),
            // `init` creates it before this plan runs, and `apply` refuses to go on without it.
            None => Ok(true),
        }
    }

    fn require_kv2_store(&self, user: &str) -> Result<()> {
        let store = &self.file.installation.store;

        // In version 1, the paths of a namespace named "data" become those of all others when the store is upgraded.
        if !self.is_kv2_store()? {
            refuse!("{user} needs KV version 2 at {store}/. Run `vault kv enable-versioning {store}/`.");
        }
        Ok(())
    }
}

pub(crate) fn is_kv(mount: &Value) -> bool {
    matches!(engine(mount), Engine::Kv1 | Engine::Kv2)
}

fn is_kv2(mount: &Value) -> bool {
    engine(mount) == Engine::Kv2
}

fn engine(mount: &Value) -> Engine {
    Engine::of(text(&mount["type"]), mount["options"]["version"].as_str())
}

/// Vault sorts some lists, and Terraform writes the value of a claim as a list.
fn comparable(value: &Value) -> Value {
    match value {
        Value::Array(items) if items.len() == 1 => items[0].clone(),
        Value::Array(items) => {
            let mut items = items.clone();
            items.sort_by_key(Value::to_string);
            items.into()
        }
        Value::Object(fields) => fields.iter().map(|(key, value)| (key.clone(), comparable(value))).collect(),
        other => other.clone(),
    }
}

pub(crate) fn enable_auth(path: &str, body: Value) -> Action {
    Action::Write { path: format!("sys/auth/{path}"), body, capabilities: &["update", "sudo"] }
}
