//! Checks the permissions for all steps of a plan, so that a missing one leaves nothing half done.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::Method;
use serde_json::{Value, json};

use super::publish::{self, CREATE_TOKEN, SAMPLE_ROLE_ID};
use super::tokens::{ACCESSORS, ALIASES, LOOKUP, REVOKE};
use super::{SAMPLE_SECRET, in_cluster};
use crate::failure::{Failure, Result, refuse};
use crate::observed::{ENTITY_LOOKUP, strings};
use crate::plan::{Action, Content, Plan};
use crate::servers::{Answer, REQUESTS_AT_ONCE, RETRY_WAITS, Servers, repeat};
use crate::{objects, proofs};

const CAPABILITIES: &str = "sys/capabilities-self";
/// Each command has read it. If Vault denies it here, the response is not about the paths of this namespace.
const KNOWN_PATH: &str = "sys/auth";
const PATHS_PER_REQUEST: usize = 250;
/// The rest are of the same kind.
const PRINTED_RULES_MAX: usize = 20;

type Needs = BTreeMap<String, BTreeSet<&'static str>>;

pub(crate) async fn check_permissions(plan: &Plan, servers: &Servers) -> Result<()> {
    let mut needs = Needs::new();
    for step in plan.steps() {
        for (path, capabilities) in needs_in_vault(&step.action) {
            needs.entry(path).or_default().extend(capabilities);
        }
    }
    check_vault(&needs, servers).await?;

    let tries = stream::iter(plan.steps()).map(|step| Box::pin(try_in_cluster(&step.action, servers)));
    tries.buffer_unordered(REQUESTS_AT_ONCE).try_collect().await
}

fn needs_in_vault(action: &Action) -> Vec<(String, &'static [&'static str])> {
    const READ: &[&str] = &["read"];
    const UPDATE: &[&str] = &["update"];

    match action {
        Action::Write { path, capabilities, .. } => vec![(path.clone(), capabilities)],
        Action::Delete { path } if path.starts_with("sys/auth/") => vec![(path.clone(), &["delete", "sudo"])],
        Action::Delete { path } => vec![(path.clone(), &["delete"])],
        Action::TryUrl { mount, .. } => vec![
            (format!("sys/auth/{mount}"), &["update", "delete", "sudo"]),
            (format!("auth/{mount}/config"), UPDATE),
            (format!("auth/{mount}/role/{}", proofs::ROLE), &["create"]),
        ],
        Action::Disable { entity: Some(id), .. } => vec![(format!("identity/entity/id/{id}"), UPDATE)],
        Action::Disable { .. } => {
            ["identity/entity/id/+", ALIASES, ENTITY_LOOKUP].map(|path| (path.to_owned(), UPDATE)).into()
        }
        Action::Revoke(_) => {
            vec![(format!("{ACCESSORS}/"), &["list", "sudo"]), (LOOKUP.to_owned(), UPDATE), (REVOKE.to_owned(), UPDATE)]
        }
        Action::DestroySecretIds { approle_path } => {
            vec![
                (format!("{approle_path}/secret-id/"), &["list"]),
                (format!("{approle_path}/secret-id-accessor/destroy"), UPDATE),
            ]
        }
        Action::NewRoleId { approle_path } => vec![(format!("{approle_path}/role-id"), UPDATE)],
        Action::WriteSample => vec![(SAMPLE_SECRET.to_owned(), &["create"])],
        Action::Publish { content, .. } => match content {
            Content::RoleIds(paths) => paths.values().map(|path| (format!("{path}/role-id"), READ)).collect(),
            Content::Certificate { pki } => vec![(format!("{pki}/issue/prometheus"), UPDATE)],
            Content::ControllerToken { .. } => vec![(CREATE_TOKEN.to_owned(), UPDATE)],
            Content::SampleRoleId => vec![(SAMPLE_ROLE_ID.to_owned(), READ)],
        },
        Action::WriteFile | Action::Create { .. } | Action::Patch { .. } | Action::DeleteObject { .. } => Vec::new(),
    }
}

async fn check_vault(needs: &Needs, servers: &Servers) -> Result<()> {
    let needs: Vec<_> = needs.iter().collect();

    // A standby may not have a new token or namespace yet.
    let ask = async |needs| {
        let rules =
            repeat(&RETRY_WAITS, async || missing_rules(needs, servers).await, |rules| matches!(rules, Ok(None)));

        rules.await?.ok_or_else(|| {
            Failure::unknown(format!(
                "Vault does not say what this token may do. It needs this rule: path \"{CAPABILITIES}\" {{ capabilities = [\"update\"] }}"
            ))
        })
    };
    let answers = stream::iter(needs.chunks(PATHS_PER_REQUEST)).map(ask);
    let mut missing: Vec<String> = answers.buffered(REQUESTS_AT_ONCE).try_concat().await?;

    if missing.len() > PRINTED_RULES_MAX {
        let rest = missing.split_off(PRINTED_RULES_MAX);
        missing.push(format!("and {} more", rest.len()));
    }
    if !missing.is_empty() {
        refuse!(
            "the token lacks these rules. `init --print-policy` prints all that the commands need.\n\n  {}",
            missing.join("\n  ")
        );
    }
    Ok(())
}

/// `None`: Vault does not say what the token may do.
async fn missing_rules(needs: &[(&String, &BTreeSet<&str>)], servers: &Servers) -> Result<Option<Vec<String>>> {
    // Vault reads these paths in the token's own namespace, which may be above that of the installation.
    let namespace = servers.vault.namespace().trim_matches('/');
    let starts = namespace.rmatch_indices('/').map(|(at, _)| at + 1).chain([0]).filter(|_| !namespace.is_empty());
    let prefixes = std::iter::once(String::new()).chain(starts.map(|at| format!("{}/", &namespace[at..])));

    for prefix in prefixes {
        // A rule for a list may lack the last slash.
        let paths = needs.iter().flat_map(|(path, _)| [path.as_str(), path.trim_end_matches('/')]).chain([KNOWN_PATH]);
        let paths: BTreeSet<String> = paths.map(|path| format!("{prefix}{path}")).collect();
        let Answer::Found(response) = servers.ask_vault(Method::POST, CAPABILITIES, &json!({"paths": paths})).await?
        else {
            break;
        };

        let has = |path: &str, capability: &str| {
            let allowed = |path: &str| strings(&response["data"][format!("{prefix}{path}")]);
            let forms = if path.ends_with('/') { vec![path, path.trim_end_matches('/')] } else { vec![path] };
            forms.into_iter().flat_map(allowed).any(|one| one == capability || one == "root")
        };
        if !has(KNOWN_PATH, "read") {
            continue;
        }

        let lacking =
            needs.iter().map(|(path, wanted)| (path, Vec::from_iter(wanted.iter().filter(|one| !has(path, one)))));
        let lacking = lacking.filter(|(_, capabilities)| !capabilities.is_empty());
        let rules =
            lacking.map(|(path, capabilities)| format!("path \"{path}\" {{ capabilities = {capabilities:?} }}"));
        return Ok(Some(rules.collect()));
    }

    Ok(None)
}

async fn try_in_cluster(action: &Action, servers: &Servers) -> Result<()> {
    match action {
        // A user who may not bind the role must have its permissions, of which this asks for one.
        Action::Create { collection, is_in_new_namespace: true, .. } => {
            let namespace = collection.rsplit('/').nth(1).unwrap_or_default();
            let rbac = "rbac.authorization.k8s.io";
            require(
                servers,
                json!({"verb": "create", "group": rbac, "resource": "rolebindings", "namespace": namespace}),
            )
            .await?;

            let bind = json!({"verb": "bind", "group": rbac, "resource": "clusterroles", "name": "edit", "namespace": namespace});
            match require(servers, bind).await {
                Ok(()) => Ok(()),
                Err(_) => require(servers, json!({"verb": "create", "resource": "pods", "namespace": namespace})).await,
            }
        }
        Action::Publish { namespace, name, content, is_in_new_namespace: true } => {
            require(
                servers,
                json!({"verb": "patch", "resource": content.resource(), "name": name, "namespace": namespace}),
            )
            .await?;
            require(servers, json!({"verb": "create", "resource": content.resource(), "namespace": namespace})).await
        }
        Action::Publish { namespace, name, content, .. } => {
            let collection = format!("{}/{}", objects::namespace(namespace), content.resource());
            // An immutable object refuses only a change of its data.
            publish::write(servers, &collection, name, json!({"data": {"kubernetes-vault": ""}}), true).await
        }
        _ => in_cluster(servers, action, true).await,
    }
}

async fn require(servers: &Servers, attributes: Value) -> Result<()> {
    let review = json!({"spec": {"resourceAttributes": attributes}});

    match servers.ask_cluster(Method::POST, "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", &review).await? {
        Answer::Found(answer) if answer["status"]["allowed"] == true => Ok(()),
        _ => {
            let part = |key: &str| crate::observed::text(&review["spec"]["resourceAttributes"][key]);
            refuse!("you may not {} {} in the namespace {}.", part("verb"), part("resource"), part("namespace"))
        }
    }
}
