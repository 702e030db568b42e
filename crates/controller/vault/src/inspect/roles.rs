//! Inspects AppRoles: whether they exist, and whether the policy allows what the controller does with them.

use http::HeaderValue;
use serde::Serialize;

use super::Inspector;
use crate::secret_id::capabilities::{Destroy, destroy_path, grants, mount_advice, role_path, secret_id_path};
use crate::transport::http_status::classify;
use crate::transport::request::Request;
use crate::transport::response::Response;
use diagnostics::check;
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::requested_roles::named;
use diagnostics::check::vault::{Capabilities, Existence};
use domain::ids::RoleName;
use domain::vault_error::VaultError;

/// No `secret_id` has this accessor: Vault's are UUIDs.
const NO_ACCESSOR: &str = "kubernetes-vault-check";

/// `max_wrapping_ttl` in deploy/vault/kubernetes-vault.hcl, as text and in seconds.
const MAX_WRAPPING_TTL: (&str, u64) = ("5m", 300);

/// Metadata that Vault cannot parse.
#[derive(Serialize)]
struct NoMetadata {
    metadata: &'static str,
}

impl Inspector<'_> {
    /// The paths whose capabilities [`Inspector::check_role`] needs.
    pub(super) fn paths_of(&self, role: &RoleName) -> [String; 3] {
        [secret_id_path, destroy_path, role_path].map(|path| path(self.mount(), role).plain().to_owned())
    }

    pub(super) async fn check_role(&self, role: &RoleName, pods: &[String], granted: &Capabilities) -> Finding {
        let path = secret_id_path(self.mount(), role).plain().to_owned();
        let may_ask = grants(granted, &path, "update");
        let tried = if may_ask { Some(self.try_request(role).await) } else { None };
        let existence = match tried {
            Some(Ok(response)) if response.status == 403 => match self.existence(role, granted).await {
                Existence::Missing => Existence::Missing,
                _ => return self.denied(role, &path),
            },
            Some(Ok(response)) => existence_from(&response),
            Some(Err(error)) => Existence::Failed(error),
            None => self.existence(role, granted).await,
        };

        let rules = self.policy_rules(role);
        let finding = check::vault::role(role, &named(pods), may_ask, &existence, (&path, &rules));
        match mount_advice(self.mount()) {
            Some(advice) if finding.level > Level::Ok => finding.remedy(advice),
            _ => finding,
        }
    }

    /// The rules of deploy/vault/kubernetes-vault.hcl for `role`.
    fn policy_rules(&self, role: &RoleName) -> String {
        let ttl = self.options.wrapping_ttl.trim();
        let seconds = ttl.parse().ok().or_else(|| u64::try_from(wire::duration::parse(ttl).ok()?.as_secs()).ok());
        let max = if seconds.is_some_and(|seconds| seconds <= MAX_WRAPPING_TTL.1) { MAX_WRAPPING_TTL.0 } else { ttl };
        let [request, destroy, _] = self.paths_of(role);
        format!(
            "path \"{request}\" {{ capabilities=[\"update\"] min_wrapping_ttl=\"1s\" max_wrapping_ttl=\"{max}\" }} \
             path \"{destroy}\" {{ capabilities=[\"update\"] }}"
        )
    }

    /// Checks whether the role exists, by the first method that the policy allows. None of them creates anything.
    async fn existence(&self, role: &RoleName, granted: &Capabilities) -> Existence {
        let path = role_path(self.mount(), role);
        let destroy = destroy_path(self.mount(), role);

        if grants(granted, path.plain(), "read") {
            return match self.client.exchange(&Request::get(path).with_token(self.token)).await {
                Ok(response) if response.is_success() => Existence::Exists,
                Ok(response) if response.status == 404 => Existence::Missing,
                Ok(response) => Existence::Failed(classify(&response)),
                Err(error) => Existence::Failed(error),
            };
        }

        if !grants(granted, destroy.plain(), "update") {
            return Existence::Unknown;
        }

        // The accessor does not exist, so nothing is destroyed. Vault looks for the role first, and its error says
        // which of the two is missing.
        let request = Request::post(destroy, &Destroy { secret_id_accessor: NO_ACCESSOR }).with_token(self.token);
        match self.client.exchange(&request).await {
            Ok(response) if response.is_success() => Existence::Exists,
            Ok(response) => existence_from(&response),
            Err(error) => Existence::Failed(error),
        }
    }

    /// Requests a `secret_id` with invalid metadata, so nothing is created. Vault rejects the metadata only after it
    /// has checked the wrapping TTL, which capabilities do not show, and the role.
    async fn try_request(&self, role: &RoleName) -> Result<Response, VaultError> {
        let wrap_ttl = HeaderValue::from_str(self.options.wrapping_ttl.trim()).ok();
        let request = Request::post(secret_id_path(self.mount(), role), &NoMetadata { metadata: "{" });
        self.client.exchange(&Request { wrap_ttl, ..request.with_token(self.token) }).await
    }

    fn denied(&self, role: &RoleName, path: &str) -> Finding {
        let cause = format!(
            "Vault denies a secret_id of AppRole {:?} that is wrapped for {} (vault.wrappingTTL), although the policy \
             grants \"update\" on {path}",
            role.as_str(),
            self.options.wrapping_ttl.trim()
        );
        let remedy = "keep vault.wrappingTTL within min_wrapping_ttl and max_wrapping_ttl of that path, and allow the \
                      parameter \"metadata\" there";
        Finding::new(Group::AppRoles, Level::Warning, cause).remedy(remedy)
    }

    /// One finding for all roles, since policies usually have one rule for them.
    pub(super) fn check_destroy(&self, roles: &[(&RoleName, &Vec<String>)], granted: &Capabilities) -> Option<Finding> {
        // Without the right to issue there is nothing to destroy.
        let may_issue = |role: &RoleName| grants(granted, secret_id_path(self.mount(), role).plain(), "update");
        let may_not_destroy =
            |role: &RoleName| may_issue(role) && !grants(granted, destroy_path(self.mount(), role).plain(), "update");
        let roles_without_destroy: Vec<String> =
            roles.iter().filter(|(role, _)| may_not_destroy(role)).map(|(role, _)| role.to_string()).collect();

        if !roles.iter().any(|(role, _)| may_issue(role)) {
            return None;
        }
        if roles_without_destroy.is_empty() {
            return Some(Finding::ok(Group::AppRoles, "unused secret_ids may be destroyed"));
        }

        Some(Finding {
            group: Group::AppRoles,
            level: Level::Warning,
            cause: format!(
                "unused secret_ids of {} may not be destroyed: the controller unwraps them if it can, and otherwise they \
                 expire",
                named(&roles_without_destroy)
            ),
            remedy: Some(format!(
                "add path \"auth/{}/role/<role>/secret-id-accessor/destroy\" {{ capabilities = [\"update\"] }} to the policy, \
                 as deploy/vault/kubernetes-vault.hcl does",
                self.mount()
            )),
        })
    }
}

/// From Vault's refusal of a request that is invalid on purpose.
fn existence_from(response: &Response) -> Existence {
    let words = response.errors().unwrap_or_default();
    let says = |any: &[&str]| any.iter().any(|one| words.contains(one));
    if says(&["does not exist", "unsupported path", "no handler for route"]) {
        Existence::Missing
    } else if says(&["bind_secret_id is not set"]) {
        Existence::WithoutSecretIds
    } else if response.status == 404 || says(&["failed to find accessor entry", "failed to parse metadata"]) {
        Existence::Exists
    } else {
        Existence::Failed(classify(response))
    }
}
