//! The roles for pods with the label vault-role.

use serde_json::{Value, json};

use super::Planner;
use crate::failure::Result;
use crate::observed::{Observed, strings, text};
use crate::policy;

pub(crate) const ROLE: &str = "applications";
pub(crate) const NAMESPACE_CLAIM: &str = "/kubernetes.io/namespace";
pub(crate) const ACCOUNT_CLAIM: &str = "/kubernetes.io/serviceaccount/name";
const AUDIENCE: &str = "kubernetes-vault-applications";

pub(crate) fn subject(namespace: &str, account: &str) -> String {
    format!("system:serviceaccount:{namespace}:{account}")
}

/// All roles of a mount share one alias for each service account, and each login replaces the alias's metadata. So a role
/// without these mappings takes the namespace and the account out of the policy of that account's other tokens.
pub(super) fn role(policy: &str) -> Value {
    json!({
        "role_type": "jwt",
        "user_claim": "sub",
        "bound_audiences": [AUDIENCE],
        "claim_mappings": {NAMESPACE_CLAIM: "namespace", ACCOUNT_CLAIM: "service_account"},
        "token_policies": [policy],
        "token_ttl": 3_600,
        "token_max_ttl": 24 * 3_600,
    })
}

/// Returns the roles of Vault's Kubernetes auth that accept a token with any audience.
pub(crate) fn roles_without_audience(seen: &Observed) -> Result<Vec<String>> {
    let mut open = Vec::new();

    for (mount, _) in seen.auth_mounts()?.filter(|(_, mount)| mount["type"] == "kubernetes") {
        for name in seen.list(&format!("auth/{mount}/role"))? {
            let path = format!("auth/{mount}/role/{name}");
            if seen.vault(&path)?.is_some_and(|role| text(&role["audience"]).is_empty()) {
                open.push(path);
            }
        }
    }
    Ok(open)
}

impl Planner<'_> {
    pub(super) fn service_account_login(&mut self) -> Result<()> {
        let file = self.file;
        self.note_roles_without_audience();
        if !file.installation.service_account_login {
            self.note_unwanted_role(ROLE, "installation.serviceAccountLogin");
            return Ok(());
        }
        self.require_kv2_store("installation.serviceAccountLogin")?;

        // The policy names no pod, because the pods of a service account share an alias.
        let mount = self.seen.auth_mount(&file.jwt_mount())?;
        let accessor = mount.map_or("ACCESSOR", |mount| text(&mount["accessor"]));
        let part = |key: &str| format!("{{{{identity.entity.aliases.{accessor}.metadata.{key}}}}}");
        let own = format!("{}/data/{}/{}", file.installation.store, part("namespace"), part("service_account"));
        let rules = policy::rule(&own, &["read"]) + &policy::rule(&format!("{own}/*"), &["read"]);

        let name = format!("{}-applications", file.name());
        let path = file.jwt_role_path(ROLE);
        self.policy(&name, &rules, &path)?;
        self.role(&path, &role(&name))?;

        self.note_roles_without_mappings();
        Ok(())
    }

    /// These are the roles of others, which the least policy cannot read.
    fn note_roles_without_audience(&mut self) {
        let open = roles_without_audience(self.seen).unwrap_or_default();

        if !open.is_empty() {
            self.plan.notes.push(format!(
                "These roles have no audience, so they accept the token that a pod shows to the controller: {}. Set `audience` \
                 on each that pods of this cluster use (docs/security.md).",
                open.join(", ")
            ));
        }
    }

    fn note_roles_without_mappings(&mut self) {
        let directory = format!("auth/{}/role", self.file.jwt_mount());

        for name in self.seen.list(&directory).unwrap_or_default() {
            let Ok(Some(found)) = self.seen.vault(&format!("{directory}/{name}")) else { continue };
            let mappings = &found["claim_mappings"];
            let has_mappings = mappings[NAMESPACE_CLAIM] == "namespace" && mappings[ACCOUNT_CLAIM] == "service_account";

            if strings(&found["bound_audiences"]).contains(&AUDIENCE) && !has_mappings {
                self.plan.notes.push(format!(
                    "{directory}/{name} lacks the claim_mappings of the role {ROLE}. After a login with it, the same service \
                     account's tokens from {ROLE} cannot read their secrets."
                ));
            }
        }
    }
}
