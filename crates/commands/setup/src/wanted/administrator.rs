//! The least policy with which a token can run each command for one installation.
//!
//! Vault uses only the most specific pattern of a token's policies. So each rule has all that can be done at its path, or it
//! would take permissions from an administrator who also has a wider rule. For the same reason, no rule names a mount of others.

use serde_json::json;

use super::{POLICIES, Planner, STATIC_PKI_POLICY};
use crate::failure::Result;
use crate::file::{File, PRODUCT};
use crate::observed::ENTITY_LOOKUP;
use crate::plan::Action;
use crate::{policy, proofs};

const ALL: &[&str] = &["create", "read", "update", "patch", "delete", "list", "sudo"];

fn name(file: &File) -> String {
    format!("{}-administrator", file.name())
}

pub(crate) fn rules(file: &File) -> String {
    let own = file.name();
    let mut whole = vec![policy::path(&format!("{}*", file.policy_name(""))), policy::path(&name(file))];
    let mut auth_mounts = vec![own.to_owned()];
    let mut pki = file.pki_mount();

    if file.has_jwt_mount() {
        auth_mounts.extend([file.jwt_mount(), proofs::trial_mount(file)]);
        whole.extend(
            ["controller", "watcher", "applications", "scraper"].map(|role| policy::path(&format!("{own}-{role}"))),
        );
        pki = Some(format!("{own}-pki"));
    }
    if file.installation.static_token {
        whole.extend([PRODUCT, STATIC_PKI_POLICY].map(policy::path));
        whole.extend(["roles", "create"].map(|endpoint| format!("auth/token/{endpoint}/{PRODUCT}")));
    }
    for mount in auth_mounts {
        whole.extend([format!("sys/auth/{mount}"), format!("sys/mounts/auth/{mount}/tune"), format!("auth/{mount}/*")]);
    }
    match pki {
        Some(pki) if file.manages(&format!("sys/mounts/{pki}")) => {
            whole.extend([format!("sys/mounts/{pki}"), format!("{pki}/*")]);
        }
        Some(pki) => whole.extend([
            format!("{pki}/roles/kubernetes-vault-*"),
            format!("{pki}/roles/prometheus"),
            format!("{pki}/issue/prometheus"),
        ]),
        None => {}
    }
    whole.extend(["identity/entity/id/+", "identity/entity-alias/id/+"].map(str::to_owned));

    let metadata = format!("{}/metadata/", file.installation.store);
    let single: [(&str, &[&str]); 9] = [
        ("sys/auth", &["read"]),
        ("sys/mounts", &["read"]),
        ("sys/capabilities-self", &["update"]),
        (&metadata, &["list"]),
        ("auth/token/accessors/", &["list", "sudo"]),
        ("auth/token/lookup-accessor", &["update"]),
        ("auth/token/revoke-accessor", &["update"]),
        (ENTITY_LOOKUP, &["update"]),
        ("identity/entity-alias", &["update"]),
    ];

    let single = single.into_iter().map(|(path, capabilities)| policy::rule(path, capabilities));
    single.chain(whole.iter().map(|path| policy::rule(path, ALL))).collect()
}

impl Planner<'_> {
    /// People's logins have this policy, so an existing one is never changed.
    pub(crate) fn administrator(&mut self) -> Result<()> {
        let name = name(self.file);
        let rules = rules(self.file);

        match self.seen.policy(&name)? {
            None => {
                let details = policy::differences("", &rules);
                let action = Action::update(policy::path(&name), json!({"policy": rules}));
                self.plan.add_with_details(POLICIES, format!("create the policy {name}"), details, action);
            }
            Some(old) if !policy::rules(old).is_superset(&policy::rules(&rules)) => self.plan.notes.push(format!(
                "The policy {name} lacks rules that the commands need. To replace it, delete it, and run init again with another token."
            )),
            Some(_) => {}
        }
        Ok(())
    }
}
