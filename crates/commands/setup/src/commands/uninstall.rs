//! `remove --all`: what `init` has created, and what `helm uninstall` leaves in the cluster.

use serde_json::{Map, Value, json};

use super::guard;
use super::remove::delete_own_policy;
use crate::failure::{Result, refuse};
use crate::file::{File, PRODUCT};
use crate::flags::Common;
use crate::names::split_application;
use crate::objects::{self, ADMISSION, name_of, namespace_of};
use crate::observed::Observed;
use crate::plan::{Action, Plan, Stage};
use crate::release;
use crate::session::Session;
use crate::wanted::{DESCRIPTION, WATCHER_ROLE, service_accounts, teams};

const CLUSTER: Stage = 0;
const POLICIES: Stage = 1;
const PKI: Stage = 2;
const OTHER_MOUNT: Stage = 3;
/// Its accessor proves this Vault to a second run.
const ID_MOUNT: Stage = 4;

pub(super) async fn run(file: &File, common: &Common, session: &mut Session<'_>) -> Result<()> {
    // A run that has deleted the CA and the JWT mount has finished with the cluster, which nothing can prove any more.
    let has_mount = |seen: &Observed| {
        Ok(seen.auth_mount(&file.jwt_mount())?.is_some()
            || seen.secrets_mount(&format!("{}-pki", file.name()))?.is_some())
    };
    let has_cluster = !file.has_jwt_mount() || session.decide(has_mount).await?;
    if has_cluster {
        session.prove_cluster(file, common, None).await?;
    }

    let plan = session.decide(|seen| {
        let mut plan = Plan::default();
        if has_cluster {
            in_cluster(file, seen, &mut plan)?;
        }
        in_vault(file, seen, &mut plan).map(|()| plan)
    });
    let plan = plan.await?;

    if file.has_jwt_mount() {
        session.report.outcome =
            format!("The installation is removed. The secrets, and the policy {}-administrator, stay.", file.name());
    }
    session.propose_and_apply(&plan).await
}

fn in_cluster(file: &File, seen: &Observed, plan: &mut Plan) -> Result<()> {
    let namespace = &*file.installation.namespace;
    let service = &*file.service;
    check_release_is_gone(file, seen)?;

    for kind in ["validatingadmissionpolicybindings", "validatingadmissionpolicies"] {
        for name in ["validation", "role-validation"].into_iter().chain(guard::NAMES) {
            let path = format!("{ADMISSION}/{kind}/{namespace}-{service}-{name}");
            if seen.cluster(&path)?.is_some() {
                plan.add(CLUSTER, format!("delete {kind}/{namespace}-{service}-{name}"), Action::DeleteObject { path });
            }
        }
    }

    for copy in seen.items(&objects::config_maps_named(&format!("{service}-ca")))? {
        let labels = &copy["metadata"]["labels"];
        if labels["app.kubernetes.io/name"] == "kubernetes-vault-ca"
            && labels["app.kubernetes.io/instance"] == namespace
        {
            delete_config_map(copy, plan);
        }
    }

    role_ids(file, seen, plan)?;
    controller_namespace(file, seen, plan)
}

/// A release that is still there would lose its login.
fn check_release_is_gone(file: &File, seen: &Observed) -> Result<()> {
    let namespace = &*file.installation.namespace;
    let service = &*file.service;
    let apps = format!("/apis/apps/v1/namespaces/{namespace}");

    let mut left = Vec::new();
    for path in [
        format!("{apps}/statefulsets/{service}"),
        format!("{apps}/deployments/{service}"),
        format!("{apps}/deployments/{service}-watcher"),
        format!("{ADMISSION}/mutatingadmissionpolicies/{namespace}-{service}-role-injection"),
    ] {
        left.extend(seen.cluster(&path)?.map(|object| name_of(object).to_owned()));
    }
    let releases = release::of_installation(seen, file.name(), service)?.into_iter();
    left.extend(releases.map(|release| format!("{}/{}", release.namespace, release.service)));

    if !left.is_empty() {
        refuse!("a release is still installed: {}. First remove it with `helm uninstall`, or in Git.", left.join(", "));
    }
    Ok(())
}

fn delete_config_map(config_map: &Value, plan: &mut Plan) {
    let namespace = namespace_of(config_map);
    let name = name_of(config_map);

    plan.add(
        CLUSTER,
        format!("delete the ConfigMap {namespace}/{name}"),
        Action::DeleteObject { path: objects::config_map(namespace, name) },
    );
}

/// Others may have keys in the same ConfigMap.
fn role_ids(file: &File, seen: &Observed, plan: &mut Plan) -> Result<()> {
    if !file.has_approle_mount() {
        return Ok(());
    }

    for config_map in seen.items(&objects::config_maps_named(&file.role_id_config_map))? {
        let data = config_map["data"].as_object().cloned().unwrap_or_default();
        let mut ours = Map::new();
        for (key, value) in data.iter().filter(|(key, _)| key.parse::<crate::names::Path>().is_ok()) {
            if seen.role_id(&file.approle_path(key))?.is_some_and(|role_id| value == role_id) {
                ours.insert(key.clone(), Value::Null);
            }
        }

        let namespace = namespace_of(config_map);
        let name = name_of(config_map);
        if ours.len() == data.len() && config_map["binaryData"].is_null() {
            delete_config_map(config_map, plan);
        } else if !ours.is_empty() {
            let patch = Action::Patch { path: objects::config_map(namespace, name), patch: json!({"data": ours}) };
            plan.add(CLUSTER, format!("delete our role_ids in the ConfigMap {namespace}/{name}"), patch);
        }
    }
    Ok(())
}

fn controller_namespace(file: &File, seen: &Observed, plan: &mut Plan) -> Result<()> {
    let namespace = &*file.installation.namespace;
    let service = &*file.service;
    let path = objects::namespace(namespace);
    if !seen.cluster(&path)?.is_some_and(objects::is_active) {
        return Ok(());
    }

    let mut has_others = namespace != PRODUCT;
    for list in [
        format!("/apis/apps/v1/namespaces/{namespace}/deployments?limit=1"),
        format!("/apis/apps/v1/namespaces/{namespace}/statefulsets?limit=1"),
        format!("/apis/apps/v1/namespaces/{namespace}/daemonsets?limit=1"),
        format!("/apis/batch/v1/namespaces/{namespace}/cronjobs?limit=1"),
        // A release without a controller has only Helm's Secret.
        format!("{path}/secrets?labelSelector=owner%3Dhelm,status!%3Duninstalled,status!%3Dsuperseded"),
        format!("{path}/pods?labelSelector=app.kubernetes.io/name+notin+({service},{service}-watcher,{service}-test)"),
    ] {
        has_others = has_others || !seen.items(&list)?.is_empty();
    }

    if has_others {
        plan.notes.push(format!("The namespace {namespace} stays, because it may have other things."));
    } else {
        plan.add(
            CLUSTER,
            format!("delete the namespace {namespace}, with all that is in it"),
            Action::DeleteObject { path },
        );
        plan.notes.push(format!(
            "Kubernetes deletes the namespace {namespace} in its own time. A new release must wait for that."
        ));
    }
    Ok(())
}

fn in_vault(file: &File, seen: &Observed, plan: &mut Plan) -> Result<()> {
    let name = file.name();
    let jwt_mount = file.jwt_mount();
    if !file.has_jwt_mount() {
        plan.notes.push(format!(
            "Vault stays as it is, because others may use auth/{name}. See docs/other-installations.md#uninstall."
        ));
        return Ok(());
    }

    if let Some(team) = teams::in_vault(seen, name)?.union(&teams::in_vault(seen, &jwt_mount)?).next() {
        refuse!("Vault still has the team {team}, whose removal needs the installation. Remove each team first.");
    }

    let own = [
        ("controller", PRODUCT),
        ("watcher", WATCHER_ROLE),
        ("applications", service_accounts::ROLE),
        ("scraper", "kubernetes-vault-scraper"),
    ];
    let own = own.map(|(policy, role)| (format!("{name}-{policy}"), file.jwt_role_path(role)));
    let approles =
        seen.list(&format!("auth/{name}/role"))?.into_iter().filter(|approle| split_application(approle).is_some());
    for (policy, role) in
        own.into_iter().chain(approles.map(|approle| (file.policy_name(approle), file.approle_path(approle))))
    {
        delete_own_policy(file, seen, &policy, &role, POLICIES, plan)?;
    }

    match seen.secrets_mount(&format!("{name}-pki"))? {
        Some(mount) if mount["description"] == DESCRIPTION => {
            plan.add(
                PKI,
                format!("destroy the CA in {name}-pki/"),
                Action::Delete { path: format!("sys/mounts/{name}-pki") },
            );
        }
        Some(_) => refuse!(
            "{name}-pki/ has another description than {DESCRIPTION:?}. Set that again, or disable or move that mount yourself."
        ),
        None => {}
    }

    // The two proofs show whose these are. Only an AppRole mount that is not the id may belong to others.
    for mount in [name, &jwt_mount] {
        let is_proven = mount == file.id_mount() || mount == jwt_mount;
        if seen.auth_mount(mount)?.is_some_and(|found| is_proven || found["description"] == DESCRIPTION) {
            let stage = if mount == file.id_mount() { ID_MOUNT } else { OTHER_MOUNT };
            let what = format!("disable auth/{mount}, which revokes all its tokens and leases");
            plan.add(stage, what, Action::Delete { path: format!("sys/auth/{mount}") });
        }
    }
    Ok(())
}
