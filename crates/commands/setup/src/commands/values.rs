//! The chart's values beside `installation`, for a file that `init` writes.

use api_clients::vault::Settings;
use serde_json::{Value, json};

use super::adopt::Controller;
use crate::failure::{Failure, Result};
use crate::file::write::yaml;
use crate::file::{Draft, PRODUCT};
use crate::flags::{self, Init};
use crate::observed::{Observed, strings};
use crate::wanted::{STATIC_PKI_POLICY, service_accounts};
use crate::{keys, policy, release};

const TRIAL: &str = "# for a trial";

pub(super) struct Source<'a> {
    pub(super) flags: &'a Init,
    /// The address at which pods reach Vault.
    pub(super) address: &'a str,
    pub(super) vault_namespace: String,
}

/// Returns the user's file, or the values of the release, with each top key that this run adds. An upgrade with that file
/// must lose no value, and change none.
pub(super) fn draft(
    source: &Source<'_>,
    old: Option<&Draft>,
    controller: &Controller,
    exists: bool,
    seen: &Observed,
) -> Result<(Draft, Vec<String>)> {
    let flags = source.flags;
    let mut notes = Vec::new();

    let of_release = if old.is_none() && exists {
        release::helm_values(seen, &controller.namespace, &controller.service)?
    } else {
        None
    };
    let is_complete = old.is_some_and(|old| exists || !old.installation.id.is_empty()) || of_release.is_some();
    let mut draft = match (old, of_release) {
        (Some(old), _) => old.clone(),
        (None, Some((name, values))) => {
            notes.push(format!(
                "The file has the values of the release {name}, without the tags and digests of its images."
            ));
            parse(&format!("{}{}", header(flags), yaml(&without_old_values(values))))?
        }
        (None, None) => parse(&header(flags))?,
    };

    let pki = pki_mount(flags, exists, seen)?;
    let has_release =
        !is_complete && exists && !release::of_installation(seen, &flags.name, &controller.service)?.is_empty();
    let is_new = !is_complete && !has_release && draft.values.get("watcher").is_none();
    let mut sections = chosen(source, controller, seen, is_new);
    if let Some(pki) = pki.as_ref().filter(|_| is_complete || draft.values.get("vault").is_some()) {
        sections.push(yaml(&json!({"vault": {"pkiMount": pki}})));
    }
    if !is_complete {
        if has_release && flags.has_jwt_mount() {
            notes.push(
                "This cluster has a release that Helm does not know. Add its values to the file, or they are lost."
                    .to_owned(),
            );
        }
        sections.splice(..0, defaults(source, &draft, pki.as_deref(), has_release, seen)?);
    }

    let end_of_line = if draft.text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut text = draft.text.clone();
    for section in sections {
        let added = parse(&section)?.values;
        let Some((key, value)) = added.as_object().and_then(|added| added.iter().next()) else { continue };

        if draft.values.get(key).is_none() {
            text += if text.ends_with('\n') || text.is_empty() { "" } else { end_of_line };
            text += &section.replace('\n', end_of_line);
        } else if !contains(&draft.values[key], value) {
            notes.push(format!("The file keeps its own `{key}`, which differs from {value}."));
        }
    }

    if text != draft.text {
        draft = parse(&text)?;
    }
    Ok((draft, notes))
}

fn header(flags: &Init) -> String {
    format!("# The installation {}. After an edit, run `kubernetes-vault apply` and Helm with this file.\n", flags.name)
}

fn parse(text: &str) -> Result<Draft> {
    Draft::parse(text.as_bytes()).map_err(|why| {
        Failure::invalid(format!("cannot add values to the file: {why}. Write it as YAML in block style."))
    })
}

fn contains(all: &Value, part: &Value) -> bool {
    match part.as_object() {
        Some(fields) => fields.iter().all(|(key, value)| contains(&all[key], value)),
        None => all == part,
    }
}

/// The chart brings the versions of its images.
fn without_old_values(mut values: Value) -> Value {
    let remove = |value: Option<&mut Value>, keys: &[&str]| {
        if let Some(Value::Object(fields)) = value {
            fields.retain(|key, value| {
                !keys.contains(&key.as_str())
                    && (!["image", "injection"].contains(&key.as_str()) || *value != json!({}))
            });
        }
    };
    remove(values.pointer_mut("/image"), &["tag", "digest"]);
    remove(values.pointer_mut("/injection/image"), &["tag", "digest"]);
    remove(values.pointer_mut("/injection"), &[]);
    // These may have changed without a run of Helm, so they come from Vault.
    remove(values.pointer_mut("/installation"), &["applications", "teams"]);

    if values.as_object().is_none_or(serde_json::Map::is_empty) { json!({"fullnameOverride": PRODUCT}) } else { values }
}

/// Each text has one top key.
fn defaults(
    source: &Source<'_>,
    draft: &Draft,
    pki: Option<&str>,
    has_release: bool,
    seen: &Observed,
) -> Result<Vec<String>> {
    let flags = source.flags;
    let mut sections = Vec::new();

    if draft.values.get("vault").is_none() {
        let mut vault = json!({});
        // The Secret of a static token has the address.
        if flags.has_jwt_mount() {
            vault["addr"] = checked_address(flags, source.address)?.into();
        }
        if let Some(certificates) = ca_certificates()? {
            vault["caCert"] = certificates.into();
        }
        if let Some(pki) = pki {
            vault["pkiMount"] = pki.into();
        }
        sections.extend((vault != json!({})).then(|| yaml(&json!({"vault": vault}))));
    }

    let in_namespace = (!source.vault_namespace.is_empty())
        .then(|| format!("config:\n  vault:\n    namespace: {}\n", json!(source.vault_namespace)));
    if flags.trial {
        let start = in_namespace.unwrap_or_else(|| format!("config: {TRIAL}\n  vault: {TRIAL}\n"));
        sections.push(format!("{start}    tls: {{required: false}} {TRIAL}\n"));
        sections.push(format!("replicaCount: 1 {TRIAL}\n"));
        sections.push(format!(
            "affinity: {{podAntiAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: []}}}} {TRIAL}\n"
        ));
    } else {
        sections.extend(in_namespace);
    }

    if flags.has_jwt_mount() && !flags.no_controller && draft.values["controller"]["enabled"] != false && !has_release {
        sections.push(format!("restarts:\n  enabled: true\n  inPlace: {}\n", can_restart_in_place(seen)));
    }
    Ok(sections)
}

/// The scheduler gives a pod that may restart in place only to a node with this feature.
fn can_restart_in_place(seen: &Observed) -> bool {
    let has_feature =
        |node: &Value| strings(&node["status"]["declaredFeatures"]).contains(&"RestartAllContainersOnContainerExits");

    seen.items("/api/v1/nodes?labelSelector=kubernetes.io/os!=windows").is_ok_and(|nodes| nodes.iter().all(has_feature))
}

/// What the command line asks for, and what Vault says about the controller.
fn chosen(source: &Source<'_>, controller: &Controller, seen: &Observed, is_new: bool) -> Vec<String> {
    let flags = source.flags;
    let mut sections = Vec::new();

    if controller.service != PRODUCT {
        sections.push(json!({"fullnameOverride": controller.service}));
    }
    if controller.account != controller.service {
        sections.push(json!({"serviceAccount": {"name": controller.account}}));
    }
    // Two installations would overwrite each other's role_ids.
    if flags.wishes.share_cluster && !flags.wishes.rebuilt && !flags.no_controller {
        sections.push(json!({"injection": {"roleIdConfigMap": format!("{}-role-ids", flags.name)}}));
    }
    if flags.no_controller {
        sections.push(json!({"controller": {"enabled": false}}));
    }
    if !flags.watcher_namespaces.is_empty() {
        let mut watcher = json!({"enabled": true, "namespaces": flags.watcher_namespaces});
        // An existing installation must not get a permission that its values have not asked for.
        if is_new {
            watcher["refresh"] = true.into();
            watcher["refreshIntervalSeconds"] = "auto".into();
        }
        sections.push(json!({"watcher": watcher}));
    }
    // A token that cannot read each role cannot make that statement.
    if flags.service_account_login
        && !flags.no_controller
        && service_accounts::roles_without_audience(seen).is_ok_and(|open| open.is_empty())
    {
        sections.push(json!({"serviceAccountLogin": {"rolesHaveAudience": true}}));
    }

    sections.iter().map(yaml).collect()
}

/// Only the controller's policy tells where an existing installation with a static token has its CA.
fn pki_mount(flags: &Init, exists: bool, seen: &Observed) -> Result<Option<String>> {
    if flags.own.pki_mount.is_some() || !flags.own.static_token || !exists {
        return Ok(flags.own.pki_mount.as_deref().map(str::to_owned));
    }

    let rules = policy::rules(seen.policy(STATIC_PKI_POLICY)?.unwrap_or_default());
    Ok(rules
        .iter()
        .find_map(|rule| Some(policy::grant(rule)?.0.strip_suffix("/issue/kubernetes-vault-peer")?.to_owned())))
}

/// Only the certificates, because the same file may have a private key.
fn ca_certificates() -> Result<Option<String>> {
    let pem = zeroize::Zeroizing::new(Settings::of_process().cas()?);
    let certificates = wire::verifier::certificates(&pem).ok();

    Ok(certificates.map(|all| all.iter().map(|der| keys::pem("CERTIFICATE", der)).collect()))
}

pub(super) fn checked_address(flags: &Init, address: &str) -> Result<String> {
    let host = address.split("://").nth(1).unwrap_or_default();
    let is_local = ["127.", "[::1]", "0.0.0.0", "localhost:", "localhost/"]
        .iter()
        .any(|start| format!("{host}/").starts_with(start));

    // An agent beside each pod can have such an address, so a user may state it.
    if flags.pod_vault_addr.is_none() && (is_local || flags::address(address).is_err()) {
        return Err(Failure::invalid(format!(
            "pods cannot reach Vault at {address}, which may be a port-forward. Pass their address as --pod-vault-addr."
        )));
    }
    if address.starts_with("http://") && !flags.trial {
        return Err(Failure::invalid(format!(
            "{address} lacks TLS, so the network would carry the secrets unencrypted. Use https://, or pass --trial."
        )));
    }
    Ok(address.to_owned())
}
