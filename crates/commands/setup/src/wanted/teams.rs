//! The namespace, the groups, the policies and the previews' role of each team: docs/many-teams.md.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::service_accounts::{self, NAMESPACE_CLAIM};
use super::{NAMESPACES, OBJECTS, Planner};
use crate::failure::{Result, refuse};
use crate::file::{File, Login, Team};
use crate::objects::{self, ADMISSION, RBAC, name_of};
use crate::observed::{Observed, text};
use crate::plan::Action;
use crate::policy;

/// `TEAM.apps` serves a team's production.
pub(crate) const APPLICATION: &str = "apps";

/// The API server remembers who has created a namespace. That lets a second run go on where the first one has failed.
const FIELD_MANAGER: &str = "kubernetes-vault-add-team";
/// It keeps the team's pods away from the node, where the secrets of other teams are.
const POD_SECURITY: &str = "pod-security.kubernetes.io/enforce";

pub(crate) fn previews(team: &str) -> String {
    format!("{team}--previews")
}

/// This is the first object that a team gets, and the last that it loses.
pub(crate) fn developers_policy(file: &File, team: &str) -> String {
    file.policy_name(&format!("{team}--developers"))
}

pub(crate) fn role_binding(team: &str) -> String {
    format!("{RBAC}/namespaces/{team}/rolebindings/team")
}

pub(crate) fn cluster_role_binding(team: &str) -> String {
    format!("{RBAC}/clusterrolebindings/{}", previews(team))
}

/// Returns what the team's RoleBinding has before the name of its group.
pub(crate) fn group_prefix<'a>(seen: &'a Observed, team: &str) -> Result<Option<&'a str>> {
    let subjects = seen.cluster(&role_binding(team))?.and_then(|binding| binding["subjects"].as_array());

    Ok(subjects.into_iter().flatten().find_map(|subject| text(&subject["name"]).strip_suffix(&format!("team:{team}"))))
}

pub(crate) fn owns_namespace(seen: &Observed, team: &str) -> Result<bool> {
    let Some(namespace) = seen.cluster(&objects::namespace(team))? else { return Ok(false) };
    let mut managers = namespace["metadata"]["managedFields"].as_array().into_iter().flatten();

    Ok(managers.any(|entry| entry["manager"] == FIELD_MANAGER) || group_prefix(seen, team)?.is_some())
}

pub(crate) fn preview_namespaces<'a>(seen: &'a Observed, team: &str) -> Result<Vec<&'a str>> {
    let start = format!("{team}--");

    Ok(seen.items(objects::NAMESPACES)?.iter().map(name_of).filter(|name| name.starts_with(&start)).collect())
}

/// Returns the teams that have a role for their previews.
pub(crate) fn in_vault<'a>(seen: &'a Observed, mount: &str) -> Result<BTreeSet<&'a str>> {
    let roles = seen.list(&format!("auth/{mount}/role"))?;

    Ok(roles
        .into_iter()
        .filter_map(|role| role.strip_suffix("--previews"))
        .filter(|team| !team.contains('.'))
        .collect())
}

/// A rule with + would lose against any other policy's rule for the whole store, so each endpoint has its own. The rule for
/// `metadata/` lets people find their directory in Vault's UI.
fn developers_rules(file: &File, team: &str) -> String {
    let store = &file.installation.store;
    let previews = previews(team);
    let mut rules = String::new();

    for endpoint in ["data", "metadata", "subkeys", "delete", "undelete", "destroy"] {
        for directory in [team, &previews] {
            let all = ["create", "read", "update", "patch", "delete", "list"];
            rules += &policy::rule(&format!("{store}/{endpoint}/{directory}/*"), &all);
        }
    }

    rules += &policy::rule(&format!("{store}/metadata/"), &["list"]);
    rules + &policy::rule(&format!("{}/role-id", file.approle_path(&previews)), &["read"])
}

impl Planner<'_> {
    pub(super) fn teams(&mut self) -> Result<()> {
        let file = self.file;
        for (name, team) in &file.installation.teams {
            self.require_kv2_store("a team")?;
            self.team_in_vault(name, team)?;
            self.team_namespace(name)?;
            self.team_groups(name, team)?;
        }

        if file.has_jwt_mount() {
            let mounts = [file.name().to_owned(), file.jwt_mount()];
            let found = mounts.iter().flat_map(|mount| in_vault(self.seen, mount).unwrap_or_default());
            for team in found.filter(|team| !file.installation.teams.contains_key(*team)) {
                self.plan.notes.push(format!("Only Vault has the team {team}. Add it to the file, or remove it."));
            }
        }
        Ok(())
    }

    fn team_in_vault(&mut self, name: &str, team: &Team) -> Result<()> {
        let file = self.file;
        let developers = developers_policy(file, name);
        let previews = previews(name);
        let approle = file.approle_path(&previews);
        let jwt_role = file.jwt_role_path(&previews);

        let has_role = self.seen.vault(&approle)?.is_some() || self.seen.vault(&jwt_role)?.is_some();
        if !team.take_over && !self.is_adopting {
            self.check_name_is_free(name, self.seen.policy(&developers)?.is_some())?;
        }
        self.policy_if(has_role, &developers, &developers_rules(file, name))?;

        let policy = file.policy_name(&previews);
        let rules = policy::rule(&format!("{}/data/{previews}/*", file.installation.store), &["read"]);
        if team.login == Login::Approle {
            // A lock-out of 0.9.0 has deleted this AppRole. A new one would end that.
            let own = format!("{name}.{APPLICATION}");
            if self.is_adopting && has_role && self.seen.vault(&file.approle_path(&own))?.is_none() {
                self.plan.overwritten.extend([file.approle_path(&own), policy::path(&file.policy_name(&own))]);
            }

            // The pipeline publishes this role_id, so no other step looks at it.
            self.checked_role_id(&previews)?;
            return self.approle(&previews, &policy, &rules);
        }

        // The role `applications` serves the team's production.
        let mut role = service_accounts::role(&policy);
        role["bound_claims_type"] = "glob".into();
        role["bound_claims"] = json!({NAMESPACE_CLAIM: format!("{name}--*")});
        self.policy(&policy, &rules, &jwt_role)?;
        self.role(&jwt_role, &role)
    }

    /// Refuses a team that would get something that belongs to others.
    fn check_name_is_free(&self, team: &str, is_team: bool) -> Result<()> {
        let file = self.file;
        let seen = self.seen;
        let remedy = format!(
            "Choose another name. If that belongs to this team, set installation.teams.{team}.takeOver to true."
        );

        let is_own = is_team && owns_namespace(seen, team)?;
        if seen.cluster(&objects::namespace(team))?.is_some() && !is_own {
            refuse!("the namespace {team} exists, and the team would get its pods and its secrets. {remedy}");
        }
        if is_team {
            return Ok(());
        }

        let namespaces = preview_namespaces(seen, team)?;
        if !namespaces.is_empty() {
            refuse!("these namespaces would become previews: {}. {remedy}", namespaces.join(", "));
        }

        let store = &file.installation.store;
        let directories = [format!("{team}/"), format!("{}/", previews(team))];
        if let Some(found) =
            seen.list(&format!("{store}/metadata"))?.into_iter().find(|one| directories.iter().any(|own| own == one))
        {
            refuse!("Vault has secrets in {store}/{found}, which the team could read. {remedy}");
        }

        let mut approles = seen.list(&format!("auth/{}/role", file.name()))?;
        approles
            .retain(|role| role.strip_prefix(team).is_some_and(|rest| rest.starts_with('.') || rest.starts_with("--")));
        if !approles.is_empty() {
            refuse!("the team could use these AppRoles: {}. {remedy}", approles.join(", "));
        }
        Ok(())
    }

    pub(super) fn create_namespace(&mut self, name: &str, level: &str, manager: Option<&str>) {
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {POD_SECURITY: level}}});
        let collection = format!("{}?fieldManager={}", objects::NAMESPACES, manager.unwrap_or("kubernetes-vault"));

        let action = Action::Create { collection, object, is_in_new_namespace: false };
        self.plan.add(NAMESPACES, format!("create the namespace {name}, with Pod Security {level}"), action);
    }

    fn team_namespace(&mut self, team: &str) -> Result<()> {
        let path = objects::namespace(team);
        let Some(namespace) = self.seen.cluster(&path)? else {
            self.create_namespace(team, "baseline", Some(FIELD_MANAGER));
            return Ok(());
        };

        if !objects::is_active(namespace) {
            refuse!("the namespace {team} is being deleted. Run this again when it is gone.");
        }
        match namespace["metadata"]["labels"][POD_SECURITY].as_str() {
            Some("baseline" | "restricted") => {}
            None => {
                let patch = json!({"metadata": {"labels": {POD_SECURITY: "baseline"}}});
                self.plan.add(
                    NAMESPACES,
                    format!("give the namespace {team} Pod Security baseline"),
                    Action::Patch { path, patch },
                );
            }
            Some(_) => refuse!(
                "the namespace {team} allows privileged pods, which could read the secrets of other teams. Set its label \
                 {POD_SECURITY} to baseline."
            ),
        }
        Ok(())
    }

    fn team_groups(&mut self, name: &str, team: &Team) -> Result<()> {
        self.binding(name, &role_binding(name), "edit", &format!("{}team:{name}", team.group_prefix))?;

        if self.seen.cluster(&format!("{RBAC}/clusterroles/previews"))?.is_none() {
            self.plan.notes.push(format!(
                "The team {name} cannot create previews by itself. For that, apply the chart's examples/previews.yaml."
            ));
            return Ok(());
        }
        for kind in ["validatingadmissionpolicies", "validatingadmissionpolicybindings"] {
            if self.seen.cluster(&format!("{ADMISSION}/{kind}/previews"))?.is_none() {
                refuse!(
                    "the ClusterRole previews reaches all namespaces, because its admission policy is missing. Apply the chart's \
                     examples/previews.yaml."
                );
            }
        }
        self.binding(name, &cluster_role_binding(name), "previews", &format!("{}previews:{name}", team.group_prefix))
    }

    /// An administrator may add subjects, so an existing binding stays as it is.
    fn binding(&mut self, team: &str, path: &str, role: &str, group: &str) -> Result<()> {
        let (collection, name) = path.rsplit_once('/').unwrap_or_default();
        let is_in_namespace = collection.contains("/namespaces/");
        let kind = if is_in_namespace { "RoleBinding" } else { "ClusterRoleBinding" };
        let short_path = path.trim_start_matches(RBAC).trim_start_matches('/');
        if !self.file.manages(short_path) {
            return Ok(());
        }

        if let Some(old) = self.seen.cluster(path)? {
            let has_group = old["subjects"].as_array().into_iter().flatten().any(|subject| subject["name"] == group);
            if !has_group || old["roleRef"]["name"] != role {
                self.plan.overwritten.push(short_path.to_owned());
                self.plan.left_to_do.push(format!(
                    "The {kind} {name} does not give the group {group} the role {role}. Delete or edit it, or add {short_path} to \
                     installation.unmanaged."
                ));
            }
            return Ok(());
        }

        // An administrator may have taken this permission from an existing team.
        let has_namespace = self.seen.cluster(&objects::namespace(team))?.is_some();
        if has_namespace && self.seen.policy(&developers_policy(self.file, team))?.is_some() {
            self.plan.overwritten.push(short_path.to_owned());
        }

        let is_in_new_namespace = is_in_namespace && !has_namespace;

        let api = "rbac.authorization.k8s.io";
        let object: Value = json!({
            "apiVersion": format!("{api}/v1"), "kind": kind, "metadata": {"name": name},
            "roleRef": {"apiGroup": api, "kind": "ClusterRole", "name": role},
            "subjects": [{"apiGroup": api, "kind": "Group", "name": group}],
        });
        let action = Action::Create { collection: collection.to_owned(), object, is_in_new_namespace };
        self.plan.add(
            OBJECTS,
            format!("create the {kind} {name}, which gives the group {group} the role {role}"),
            action,
        );
        Ok(())
    }
}
