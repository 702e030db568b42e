//! `let-in`. The client gets a new entity, and the old one stays disabled, so no old token works again.

use serde_json::Value;

use super::lock_out::{self, Auth, LockOut, TOKENS};
use crate::failure::{Result, refuse};
use crate::file::File;
use crate::flags::{Client, ClientName};
use crate::names::split_application;
use crate::observed::{Observed, text};
use crate::plan::{Action, Content, Plan, Stage};
use crate::report::Report;
use crate::session::Session;
use crate::wanted::service_accounts::subject;
use crate::wanted::{OBJECTS, Planner};

const NEW_LOGIN: Stage = TOKENS + 1;

pub(crate) async fn run(flags: &Client, report: &mut Report) -> Result<()> {
    let file = File::read(&flags.file)?;
    let mut session = Session::in_vault_of(&file, report).await?;
    session.prove_cluster(&file, &flags.common, None).await?;

    let plan = session.decide(|seen| {
        let auth = lock_out::auth_of(&file, seen, flags)?;
        match &flags.name {
            ClientName::AppRole(name) => approle(&file, seen, &auth, name),
            ClientName::Account(namespace, account) => service_account(seen, &auth, namespace, account),
        }
    });
    let plan = plan.await?;

    let kind = if matches!(flags.name, ClientName::AppRole(_)) { "AppRole" } else { "service account" };
    let state = if plan.stages.is_empty() { "is not locked out." } else { "can log in again. Replace its pods." };
    session.report.outcome = format!("The {kind} {} {state}", flags.name);
    session.propose_and_apply(&plan).await
}

fn disabled<'a>(seen: &'a Observed, auth: &Auth<'_>, alias: &str) -> Result<Option<&'a Value>> {
    Ok(seen.entity(auth.accessor, alias)?.filter(|entity| entity["disabled"] == true))
}

/// The alias of an AppRole is its role_id. So a pod that still has the old one cannot come back.
fn approle(file: &File, seen: &Observed, auth: &Auth<'_>, name: &str) -> Result<Plan> {
    let approle_path = format!("auth/{}/role/{name}", auth.path);
    let Some(role_id) = seen.role_id(&approle_path)? else {
        refuse!(
            "auth/{} has no AppRole {name}. Check the name. To add an application, put it into the file, and run `apply`.",
            auth.path
        );
    };
    let application = split_application(name).filter(|_| auth.path == file.name());

    // An interrupted run may have left the cluster with the old role_id.
    if disabled(seen, auth, role_id)?.is_none() {
        let mut planner = Planner::new(file, seen);
        if let Some((namespace, account)) = &application {
            planner.plan.notes.extend(locked_account(file, seen, namespace, account)?);
            planner.role_ids(namespace, &[name.to_owned()])?;
        }
        return Ok(planner.plan);
    }

    let mut lock_out = LockOut::default();
    lock_out.approle(seen, auth, name)?;
    let mut plan = lock_out.finish();
    plan.add(
        TOKENS,
        "destroy its secret_ids".to_owned(),
        Action::DestroySecretIds { approle_path: approle_path.clone() },
    );
    plan.add(NEW_LOGIN, format!("give {name} a new role_id"), Action::NewRoleId { approle_path: approle_path.clone() });

    let Some((namespace, account)) = application else {
        plan.notes.push(format!("Give its pods the new role_id, and also each pipeline that creates their namespaces: vault read {approle_path}/role-id"));
        return Ok(plan);
    };
    plan.notes.extend(locked_account(file, seen, &namespace, &account)?);

    let namespace = namespace.to_string();
    let config_map = file.role_id_config_map.to_string();
    let what = format!("write that role_id into the ConfigMap {namespace}/{config_map}");
    let content = Content::RoleIds([(name.to_owned(), approle_path)].into());
    plan.add(OBJECTS, what, Action::Publish { namespace, name: config_map, content, is_in_new_namespace: false });
    Ok(plan)
}

fn locked_account(file: &File, seen: &Observed, namespace: &str, account: &str) -> Result<Option<String>> {
    let Some(jwt) = lock_out::auth_at(seen, &file.jwt_mount())? else { return Ok(None) };
    let note = format!(
        "The service account {namespace}/{account} stays locked out of auth/{}. The AppRole does not need it.",
        jwt.path
    );

    Ok(disabled(seen, &jwt, &subject(namespace, account))?.map(|_| note))
}

fn service_account(seen: &Observed, auth: &Auth<'_>, namespace: &str, account: &str) -> Result<Plan> {
    let name = format!("{namespace}/{account}");
    if auth.kind != "kubernetes" {
        let Some(alias) =
            disabled(seen, auth, &subject(namespace, account))?.and_then(|entity| alias_path(entity, auth))
        else {
            return Ok(Plan::default());
        };
        refuse!(
            "JWT auth cannot tell a stolen token of {name} from a new one. Move the application and its secrets to a service account \
             with a new name. If you are sure that each stolen token has expired, run `lock-out` again, and then `vault delete {alias}`."
        );
    }

    if let Some(uid) = lock_out::uid_of(seen, namespace, account)?
        && disabled(seen, auth, uid)?.is_some()
    {
        refuse!(
            "a stolen token of {name} is valid as long as that account exists. Delete the account, create it again, and repeat this."
        );
    }
    let Some(alias) = disabled(seen, auth, &name)?.and_then(|entity| alias_path(entity, auth)) else {
        return Ok(Plan::default());
    };

    let mut plan =
        LockOut { logins: vec![lock_out::kubernetes_logins(auth, namespace, account)], ..LockOut::default() }.finish();
    plan.add(NEW_LOGIN, format!("take the name {name} from the disabled entity"), Action::Delete { path: alias });
    Ok(plan)
}

fn alias_path(entity: &Value, auth: &Auth<'_>) -> Option<String> {
    let alias = entity["aliases"].as_array()?.iter().find(|alias| alias["mount_accessor"] == auth.accessor)?;

    Some(format!("identity/entity-alias/id/{}", text(&alias["id"])))
}
