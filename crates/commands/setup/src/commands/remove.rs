//! `remove`, for an application or a team. It locks out first, so that an interrupted run leaves no access.
//!
//! What shows a second run that the rest is ours goes last: an application's AppRole, and a team's policy for developers.

use serde_json::json;

use super::lock_out::{self, ENTITIES, LockOut, TOKENS};
use super::uninstall;
use crate::failure::{Result, refuse};
use crate::file::{File, Login};
use crate::flags::{Remove, Removed};
use crate::observed::{Observed, has_policy};
use crate::plan::{Action, Logins, Plan, Stage};
use crate::report::Report;
use crate::session::Session;
use crate::wanted::teams;
use crate::{objects, policy};

const PERMISSIONS: Stage = ENTITIES + 1;
/// A team's pipeline may create a preview until its permission is gone.
const NAMESPACES: Stage = PERMISSIONS + 1;
/// The cluster comes after the tokens, so that none of its errors leaves a lease.
const ROLE_IDS: Stage = TOKENS + 1;
const APPROLES: Stage = ROLE_IDS + 1;
const DEVELOPERS: Stage = APPROLES + 1;

/// The RoleBinding goes with the team's namespace, so the policy remembers it for a second run.
const REMOVING: &str = "# remove-team.sh is removing this team";
const WITH_NAMESPACE: &str = ", with its namespace.";

pub(crate) async fn run(flags: &Remove, report: &mut Report) -> Result<()> {
    let file = File::read(&flags.file)?;
    let mut session = Session::in_vault_of(&file, report).await?;
    let Some(name) = &flags.name else { return uninstall::run(&file, &flags.common, &mut session).await };

    session.prove_cluster(&file, &flags.common, None).await?;
    let plan = session.decide(|seen| plan(&file, seen, name)).await?;
    session.propose_and_apply(&plan).await?;

    let revoked = session.report.revoked_tokens;
    let only_searches = plan.steps().all(|step| matches!(step.action, Action::Revoke(_)));
    session.report.outcome = match name {
        Removed::Application(namespace, name) if only_searches && revoked == 0 => {
            format!("Vault has nothing of {namespace}.{name}.")
        }
        Removed::Application(..) => format!("The application is removed. Revoked tokens: {revoked}. Its secrets stay."),
        Removed::Team(team) if only_searches => {
            format!("Vault has no team {team}. An application's name is NAMESPACE.NAME.")
        }
        Removed::Team(_) => format!(
            "The team is removed, and Kubernetes is deleting its namespaces. Revoked tokens: {revoked}. Its secrets stay."
        ),
    };
    Ok(())
}

pub(super) fn plan(file: &File, seen: &Observed, name: &Removed) -> Result<Plan> {
    match name {
        Removed::Application(namespace, name) => application(file, seen, namespace, name),
        Removed::Team(name) => team(file, seen, name),
    }
}

fn application(file: &File, seen: &Observed, namespace: &str, name: &str) -> Result<Plan> {
    let approle = format!("{namespace}.{name}");
    if file.installation.lists(namespace, name) {
        refuse!("{} still lists {approle}, so the next `apply` would add it again. Delete it there first.", file.path);
    }
    let previews = teams::previews(namespace);
    let serves_team = name == teams::APPLICATION && seen.vault(&file.approle_path(&previews))?.is_some();
    if serves_team && !file.installation.teams.get(namespace).is_some_and(|team| team.login == Login::ServiceAccount) {
        refuse!("{approle} serves the team {namespace}. Remove the team, or lock out {approle}.");
    }

    let mut lock_out = LockOut::default();
    remove_approle(file, seen, &approle, &mut lock_out)?;
    // The team has changed its login. Its new role has the policy of the previews too.
    if let Some(auth) = lock_out::auth_at(seen, file.name())?.filter(|_| serves_team) {
        lock_out.approle(seen, &auth, &previews)?;
        lock_out.plan.delete(APPROLES, file.approle_path(&previews));
    }

    let mut plan = lock_out.finish();
    if file.installation.service_account_login {
        plan.notes.push(format!(
            "The service account {namespace}/{name} can still read the same secrets. `lock-out` stops that."
        ));
    }

    let config_map = &file.role_id_config_map;
    let path = objects::config_map(namespace, config_map);
    let role_id = seen.role_id(&file.approle_path(&approle))?;
    let published = seen.cluster(&path)?.and_then(|found| found["data"][&approle].as_str());
    // A second installation in the cluster may have an application with the same name.
    if published.is_some() && role_id == published {
        let patch = Action::Patch { path, patch: json!({"data": {approle: null}}) };
        plan.add(ROLE_IDS, format!("delete its role_id in the ConfigMap {namespace}/{config_map}"), patch);
    }
    Ok(plan)
}

fn remove_approle(file: &File, seen: &Observed, approle: &str, lock_out: &mut LockOut) -> Result<()> {
    let Some(auth) = lock_out::auth_at(seen, file.name())? else { return Ok(()) };
    lock_out.approle(seen, &auth, approle)?;

    let path = file.approle_path(approle);
    let name = file.policy_name(approle);
    let role = seen.vault(&path)?;
    if !file.manages(&path) && role.is_some() {
        refuse!("installation.unmanaged lists {path}. Delete that line first.");
    }

    delete_own_policy(file, seen, &name, &path, PERMISSIONS, &mut lock_out.plan)?;
    if role.is_some() {
        lock_out.plan.delete(APPROLES, path);
    }
    Ok(())
}

/// Others may have a policy with such a name, so only the role at `role_path` shows that it is ours.
pub(super) fn delete_own_policy(
    file: &File,
    seen: &Observed,
    name: &str,
    role_path: &str,
    stage: Stage,
    plan: &mut Plan,
) -> Result<()> {
    let path = policy::path(name);
    let is_ours = seen.vault(role_path)?.is_some_and(|role| has_policy(role, name)) && file.manages(&path);

    match seen.policy(name)? {
        Some(_) if is_ours => plan.delete(stage, path),
        Some(_) => {
            plan.notes.push(format!("The policy {name} stays, because it is unmanaged or may belong to others."));
        }
        None => {}
    }
    Ok(())
}

fn team(file: &File, seen: &Observed, team: &str) -> Result<Plan> {
    let is_of_team = |namespace: &str| namespace.split("--").next() == Some(team);
    let has_application = |(namespace, names): (&crate::names::Name, &Option<_>)| {
        is_of_team(namespace)
            && names.as_ref().is_some_and(|names: &std::collections::BTreeMap<_, _>| !names.is_empty())
    };

    let developers = teams::developers_policy(file, team);
    let Some(rules) = seen.policy(&developers)? else { return Ok(Plan::default()) };
    if file.installation.teams.contains_key(team) || file.installation.applications.iter().any(has_application) {
        refuse!(
            "{} still lists the team {team}, or an application in its namespaces. Delete them there first.",
            file.path
        );
    }

    let has_namespace = seen.cluster(&objects::namespace(team))?.is_some();
    let is_foreign = has_namespace && !rules.trim().ends_with(WITH_NAMESPACE) && !teams::owns_namespace(seen, team)?;
    let marker = format!("{REMOVING}{}", if is_foreign { "." } else { WITH_NAMESPACE });

    let mut lock_out = LockOut::default();
    let take_rules = Action::update(policy::path(&developers), json!({"policy": marker}));
    lock_out.plan.add(ENTITIES, format!("take all rules from the policy {developers}"), take_rules);

    let previews = teams::previews(team);
    let own = format!("{team}.{}", teams::APPLICATION);
    for approle in seen.list(&format!("auth/{}/role", file.name()))? {
        let namespace =
            approle.split_once('.').map(|(namespace, _)| namespace).filter(|namespace| is_of_team(namespace));
        if approle == previews || approle == own || namespace.is_some_and(|namespace| namespace != team || !is_foreign)
        {
            remove_approle(file, seen, approle, &mut lock_out)?;
        }
    }
    remove_previews_role(file, seen, team, is_foreign, &mut lock_out)?;

    let mut plan = lock_out.finish();
    let binding = teams::cluster_role_binding(team);
    if seen.cluster(&binding)?.is_some() {
        plan.add(
            PERMISSIONS,
            format!("delete the ClusterRoleBinding {previews}"),
            Action::DeleteObject { path: binding },
        );
    }
    for namespace in
        teams::preview_namespaces(seen, team)?.into_iter().chain((has_namespace && !is_foreign).then_some(team))
    {
        let path = objects::namespace(namespace);
        plan.add(
            NAMESPACES,
            format!("delete the namespace {namespace}, with all that is in it"),
            Action::DeleteObject { path },
        );
    }
    if is_foreign {
        plan.notes.push(format!(
            "The namespace {team} and its applications stay, because it has no RoleBinding for the group team:{team}."
        ));
    }

    plan.delete(DEVELOPERS, policy::path(&developers));
    plan.notes.push(
        "A token of one of its service accounts can log in until it expires. So delete its secrets, and wait six days before you give the name to another team."
            .to_owned(),
    );
    Ok(plan)
}

/// The role `applications` puts the pod's namespace into the token's metadata.
fn remove_previews_role(
    file: &File,
    seen: &Observed,
    team: &str,
    is_foreign: bool,
    lock_out: &mut LockOut,
) -> Result<()> {
    let previews = teams::previews(team);
    let mut metadata = vec![vec![("role", previews.clone())], vec![("namespace", format!("{team}--*"))]];
    if !is_foreign {
        metadata.push(vec![("namespace", team.to_owned())]);
    }
    lock_out.logins.push(Logins { mount: file.jwt_mount(), metadata, checked_roles: None });

    let path = file.jwt_role_path(&previews);
    let name = file.policy_name(&previews);
    let Some(role) = seen.vault(&path)? else { return Ok(()) };
    if has_policy(role, &name) && seen.policy(&name)?.is_some() {
        lock_out.plan.delete(ENTITIES, policy::path(&name));
    }
    lock_out.plan.delete(PERMISSIONS, path);
    Ok(())
}
