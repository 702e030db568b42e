//! Finds out whether the controller's policy allows changing AppRoles.
//!
//! A rule for `role/team-*` does, because `*` also matches the role itself. A stolen token of the controller could then
//! give any policy to an AppRole, and log in with it.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::Inspector;
use crate::secret_id::capabilities::{capabilities, role_path};
use crate::transport::request::{ApiPath, Request};
use crate::transport::response::Data;
use diagnostics::check;
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::requested_roles::named;
use domain::ids::RoleName;

/// Stands for the rest of a name in a rule with a wildcard.
const ANY: &str = "any-name";

/// The paths in the rules of a token's policies. Those that end in `*` are in `glob_paths`, without it.
#[derive(Deserialize)]
struct Rules {
    #[serde(default)]
    exact_paths: BTreeMap<String, IgnoredAny>,
    #[serde(default)]
    glob_paths: BTreeMap<String, IgnoredAny>,
}

impl Inspector<'_> {
    /// `requested`: the AppRoles of pods.
    pub(super) async fn check_changes(&self, requested: impl Iterator<Item = &RoleName>) -> Option<Finding> {
        let mut roles: BTreeSet<RoleName> = requested.cloned().collect();
        roles.extend(self.roles_in_rules().await);
        roles.extend(RoleName::parse(ANY));

        let of = |role| [role_path(self.mount(), role), role_path(self.mount(), role).then("policies")];
        let paths: Vec<String> = roles.iter().flat_map(of).map(|path| path.plain().to_owned()).collect();
        let granted = match capabilities(self.client, self.token, &paths).await {
            Ok(granted) => granted,
            Err(error) => return Some(check::vault::error(&error)),
        };

        // A root token has a finding of its own.
        let changes = |one: &String| ["create", "update", "patch", "delete"].contains(&one.as_str());
        let changeable = granted.iter().filter(|(_, all)| all.iter().any(changes));
        let changeable: Vec<String> = changeable.map(|(path, _)| path.clone()).collect();
        (!changeable.is_empty()).then(|| {
            let cause = format!(
                "the policy lets the controller change AppRoles, so its token can get any policy: it may write {}",
                named(&changeable)
            );

            let remedy = format!(
                "grant only auth/{}/role/NAME/secret-id and .../secret-id-accessor/destroy; for many AppRoles, use + as \
                 NAME and limit them with bindings",
                self.mount()
            );
            Finding::new(Group::AppRoles, Level::Warning, cause).remedy(remedy)
        })
    }

    /// One AppRole for each rule that names some. Vault's policy `default` allows this request, but Vault does not
    /// promise its format: so it only suggests names, and the capabilities decide.
    async fn roles_in_rules(&self) -> BTreeSet<RoleName> {
        let request = Request::get(ApiPath::default().then("sys/internal/ui/resultant-acl")).with_token(self.token);
        let rules = self.client.send(&request).await.and_then(|response| response.read::<Data<Rules>>());
        let Ok(Data { data: rules }) = rules else { return BTreeSet::new() };
        let globs = rules.glob_paths.into_keys().map(|path| format!("{}{ANY}", path.trim_end_matches('*')));
        let prefix = format!("auth/{}/role/", self.mount());
        let role = |path: String| RoleName::parse(path.split_once(&prefix)?.1.split('/').next()?).ok();
        globs.chain(rules.exact_paths.into_keys()).filter_map(role).collect()
    }
}
