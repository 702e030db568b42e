//! The logins and the policies of the controller and the watcher.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{DESCRIPTION, MOUNTS, OBJECTS, Planner, SETTINGS, enable_auth, is_kv2, record};
use crate::failure::{Result, refuse};
use crate::file::{File, PRODUCT};
use crate::names::Path;
use crate::observed::{strings, text};
use crate::plan::{Action, Content, Plan, Stage};
use crate::{objects, policy};

pub(crate) const WATCHER_ROLE: &str = "kubernetes-vault-watcher";
pub(crate) const STATIC_PKI_POLICY: &str = "kubernetes-vault-pki";
pub(crate) const TOKEN_ROLE: &str = "auth/token/roles/kubernetes-vault";

/// The chart mounts a token with this audience only for Vault.
const AUDIENCE: &str = "kubernetes-vault-login";
/// Both log in again by themselves, so a stolen token can expire soon.
const LOGIN_SECONDS: u32 = 3_600;
/// The controller renews its static token at half of this time, so it survives a Vault that is sealed over a weekend.
const TOKEN_PERIOD_SECONDS: u32 = 168 * 3_600;
const AUDITED_KEYS: &str = "audit_non_hmac_request_keys";

/// These settings apply to all AppRoles of a mount.
///
/// Vault locks an AppRole after five failed logins, so one misconfigured pod would lock out the others. That lock prevents
/// guessing, but a secret_id has 128 random bits. And by default, the audit log has only a hash of the pod's namespace.
fn mount_settings(config: &Value) -> Value {
    // Vault replaces the whole list.
    let audited = BTreeSet::from_iter(strings(&config[AUDITED_KEYS]).into_iter().chain(["metadata"]));

    json!({AUDITED_KEYS: audited, "user_lockout_config": {"lockout_disable": true}})
}

fn locks_approles(config: &Value) -> bool {
    config["user_lockout_config"]["user_lockout_disable"] != true
}

fn audits_pods(config: &Value) -> bool {
    strings(&config[AUDITED_KEYS]).contains(&"metadata")
}

pub(crate) fn approle_mount(file: &File, plan: &mut Plan, stage: Stage) {
    let name = file.name();
    let mut body = json!({"type": "approle", "options": record::of(file)});
    if file.has_jwt_mount() {
        body["description"] = DESCRIPTION.into();
    }

    plan.add(stage, format!("enable AppRole auth at auth/{name}"), enable_auth(name, body));
    tune(name, &Value::Null, plan, stage + 1);
}

fn tune(mount: &str, config: &Value, plan: &mut Plan, stage: Stage) {
    let what = format!("turn off the lock after failed logins at auth/{mount}, and audit each pod's namespace");

    plan.add(stage, what, Action::update(format!("sys/mounts/auth/{mount}/tune"), mount_settings(config)));
}

/// The maximum TTL must not be below `vault.wrappingTTL`.
fn secret_id_rules(file: &File, approle: &str) -> String {
    let path = file.approle_path(approle);
    let wrapped = "  min_wrapping_ttl = \"1s\"\n  max_wrapping_ttl = \"5m\"\n";

    format!("path \"{path}/secret-id\" {{\n  capabilities = [\"update\"]\n{wrapped}}}\n")
        + &policy::rule(&format!("{path}/secret-id-accessor/destroy"), &["update"])
}

fn certificate_rules(pki: &str) -> String {
    ["metrics", "peer"].map(|role| policy::rule(&format!("{pki}/issue/kubernetes-vault-{role}"), &["update"])).concat()
}

impl Planner<'_> {
    pub(super) fn controller(&mut self) -> Result<()> {
        let file = self.file;
        if file.installation.static_token {
            return self.static_token();
        }
        let Some(pki) = file.pki_mount() else { return Ok(()) };

        let name = file.name();
        match self.seen.auth_mount(name)? {
            // Without an id, `init` has planned it already.
            None if file.id_mount() != name => approle_mount(file, &mut self.plan, MOUNTS),
            Some(mount) if file.id_mount() != name && mount["description"] != DESCRIPTION => {
                refuse!("auth/{name} belongs to others, and the controller could use each of its AppRoles.");
            }
            Some(mount) if locks_approles(&mount["config"]) || !audits_pods(&mount["config"]) => {
                let path = format!("sys/auth/{name}");
                if file.manages(&path) {
                    tune(name, &mount["config"], &mut self.plan, SETTINGS);
                    self.plan.overwritten.push(path);
                }
            }
            _ => {}
        }

        let policy = format!("{name}-controller");
        let role = file.jwt_role_path(PRODUCT);
        self.policy(&policy, &(secret_id_rules(file, "+") + &certificate_rules(&pki)), &role)?;
        self.role(&role, &login(file, &file.account, &policy))
    }

    /// Others may use the mount `approle` too, so this policy names each AppRole.
    fn static_token(&mut self) -> Result<()> {
        let file = self.file;
        let start = format!("{}/", file.approle_path("").trim_end_matches('/'));
        let old = policy::rules(self.seen.policy(PRODUCT)?.unwrap_or_default());
        let paths = old.iter().filter_map(|rule| rule.split('"').nth(1));

        // An old checkout must not take a colleague's application away.
        let mut approles: BTreeSet<String> =
            paths.filter_map(|path| path.strip_prefix(&start)?.strip_suffix("/secret-id")).map(str::to_owned).collect();
        if old.is_empty() {
            approles.insert("sample-app".to_owned());
        }

        approles.extend(
            super::applications::listed(file).into_keys().map(|(namespace, name)| format!("{namespace}.{name}")),
        );

        let rules = String::from_iter(approles.iter().map(|approle| secret_id_rules(file, approle)));
        self.policy(PRODUCT, &(rules + &policy::rule(TOKEN_ROLE, &["read"])), TOKEN_ROLE)?;
        if let Some(pki) = file.pki_mount() {
            // The token role names this policy before it exists, so a missing one was not deleted on purpose.
            let is_ours = self.seen.policy(STATIC_PKI_POLICY)?.is_some();
            self.policy_if(is_ours, STATIC_PKI_POLICY, &certificate_rules(&pki))?;
        }

        // orphan: the token must not expire with the token that has created it.
        let policies = [PRODUCT, STATIC_PKI_POLICY];
        let role =
            json!({"allowed_policies": policies, "period": TOKEN_PERIOD_SECONDS, "orphan": true, "renewable": true});
        self.role(TOKEN_ROLE, &role)?;

        self.note_mount_settings()
    }

    fn note_mount_settings(&mut self) -> Result<()> {
        let name = self.file.name();
        let Some(config) = self.seen.auth_mount(name)?.map(|mount| &mount["config"]) else { return Ok(()) };

        if locks_approles(config) {
            self.plan.notes.push(format!(
                "auth/{name} locks an AppRole after failed logins, so one misconfigured pod can lock out the others. To change \
                 that: vault auth tune -user-lockout-disable=true {name}/"
            ));
        }
        if !audits_pods(config) {
            self.plan.notes.push(format!(
                "The audit log of auth/{name} has a hash instead of each pod's namespace. To change that, add metadata to its \
                 audit_non_hmac_request_keys."
            ));
        }
        Ok(())
    }

    /// Only `init` knows the address at which pods reach Vault. An existing Secret keeps its token, unless `replaces` is set.
    pub(crate) fn token_secret(&mut self, replaces: bool, address: impl Fn() -> Result<String>) -> Result<()> {
        let namespace = self.file.installation.namespace.to_string();
        let is_in_new_namespace = self.seen.cluster(&objects::namespace(&namespace))?.is_none();
        if is_in_new_namespace {
            self.create_namespace(&namespace, "restricted", None);
        } else if !replaces && self.seen.cluster(&objects::secret(&namespace, PRODUCT))?.is_some() {
            return Ok(());
        }

        let what = format!("write the Secret {namespace}/{PRODUCT}, with a token for the controller");
        let content = Content::ControllerToken { address: address()? };
        self.plan.add(
            OBJECTS,
            what,
            Action::Publish { namespace, name: PRODUCT.to_owned(), content, is_in_new_namespace },
        );
        Ok(())
    }

    /// The policy allows no path that returns a value. In KV version 1, `subkeys/` would be the path of a secret, so no rule
    /// has a wildcard in place of the mount.
    pub(super) fn watcher(&mut self) -> Result<()> {
        let file = self.file;
        if !file.has_watcher() {
            self.note_unwanted_role(WATCHER_ROLE, "watcher.enabled");
            return Ok(());
        }

        let mut paths = BTreeSet::from(["auth/token/lookup-self".to_owned()]);
        if self.seen.secrets_mount(&file.installation.store)?.is_none() {
            paths.insert(format!("{}/subkeys/*", file.installation.store));
        }
        for (path, mount) in self.seen.secrets_mounts()? {
            let directory = match text(&mount["type"]) {
                "database" => "static-roles",
                _ if is_kv2(mount) => "subkeys",
                _ => continue,
            };

            if path.parse::<Path>().is_ok() {
                paths.insert(format!("{path}/{directory}/*"));
            } else {
                self.plan.notes.push(format!(
                    "The watcher gets no rule for the mount {path:?}, whose name has a special character."
                ));
            }
        }

        let name = format!("{}-watcher", file.name());
        let role = file.jwt_role_path(WATCHER_ROLE);
        self.policy(&name, &String::from_iter(paths.iter().map(|path| policy::rule(path, &["read"]))), &role)?;

        let mut settings = login(file, &format!("{}-watcher", file.service), &name);
        settings["token_no_default_policy"] = true.into();
        self.role(&role, &settings)
    }
}

fn login(file: &File, account: &str, policy: &str) -> Value {
    json!({
        "role_type": "jwt",
        "user_claim": "sub",
        "bound_subject": super::service_accounts::subject(&file.installation.namespace, account),
        "bound_audiences": [AUDIENCE],
        "token_policies": [policy],
        "token_ttl": LOGIN_SECONDS,
        "token_max_ttl": LOGIN_SECONDS,
    })
}
