//! Reads what the applications see, from their own processes. A value that differs between any two clusters gets a name.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::sync::LazyLock;

use anyhow::{Context as _, Result, ensure};
use regex::{Captures, Regex};
use serde_json::{Value, json};

use super::certificates;
use super::installation::{Installation, NAMESPACE};
use super::workload::{containers, items};

pub(super) const ADMITTED: &str = "admitted";
pub(super) const WARNINGS: &str = "warnings of the API server";
pub(super) const READY: &str = "ready";
pub(super) const VALID_USER: &str = "<valid user>";
pub(super) const REVOKED_USER: &str = "<revoked user>";

/// A pod gets these Events only if the machine is slow at the wrong moment.
const DEPEND_ON_TIMING: [&str; 5] =
    ["InitContainerUnreachable", "PodAddressShared", "SecretIdDelayed", "SecretIdDeliveredAgain", "SecretIdRetrying"];

/// A fact has a name such as `pod 0 app variable TEXT`, and a value.
pub(super) type Facts = BTreeMap<String, String>;
/// Each workload has its facts.
pub(super) type Views = BTreeMap<String, Facts>;

static TOKEN: LazyLock<Regex> = LazyLock::new(|| pattern(r"hvs\.[\w-]+"));
static USER: LazyLock<Regex> = LazyLock::new(|| pattern(r"v-[\w-]+-app-\w+-\d+"));
static ID: LazyLock<Regex> = LazyLock::new(|| pattern(r#""([0-9a-f-]{36}|[[:alnum:]]{24})""#));

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is constant")
}

pub(super) async fn of_all(installation: &Installation) -> Result<Views> {
    let pods = list(installation, "pods").await?;
    let events = list(installation, "events?fieldSelector=type=Warning,reportingComponent=kubernetes-vault").await?;

    let mut views = Views::new();
    for (name, admission) in &installation.admissions {
        let mut facts = Facts::new();
        facts.insert(ADMITTED.to_owned(), admission.admits_pods.to_string());
        facts.insert(WARNINGS.to_owned(), admission.warnings.clone());

        let own = items(&pods["items"]).filter(|pod| pod["metadata"]["labels"]["app"] == name.as_str());
        for (number, pod) in own.enumerate() {
            let mut of_pod = of_pod(installation, pod);
            of_pod.extend(warning_events(pod, &events));
            facts.extend(prefixed(&format!("pod {number}"), of_pod));
        }
        views.insert(name.clone(), facts);
    }

    name_random_values(installation, &mut views).await?;
    Ok(views)
}

async fn list(installation: &Installation, resource: &str) -> Result<Value> {
    let request = http::Request::get(format!("/api/v1/namespaces/{NAMESPACE}/{resource}")).body(Vec::new())?;
    Ok(installation.bed.client().request(request).await?)
}

/// The Events of a replaced pod do not count, because it may have ended before the controller wrote them.
fn warning_events(pod: &Value, events: &Value) -> Facts {
    // A restart in place may come before the sidecar's report of the expiry, or after it.
    let restarts_in_place = pod["metadata"]["annotations"]["pod.boostport.com/vault-on-change"] == "restart-containers";

    let mut facts = Facts::new();
    for event in items(&events["items"]) {
        let reason = text(&event["reason"]);
        let depends_on_timing = DEPEND_ON_TIMING.contains(&reason) || restarts_in_place && reason == "SecretExpiring";

        if event["involvedObject"]["uid"] == pod["metadata"]["uid"] && !depends_on_timing {
            facts.insert(format!("Event {reason}"), "written".to_owned());
        }
    }
    facts
}

fn prefixed(prefix: &str, facts: Facts) -> impl Iterator<Item = (String, String)> {
    facts.into_iter().map(move |(name, value)| (format!("{prefix} {name}"), value))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn of_pod(installation: &Installation, pod: &Value) -> Facts {
    let ready = items(&pod["status"]["conditions"]).find(|condition| condition["type"] == "Ready");
    let mut facts = Facts::new();
    facts.insert("phase".to_owned(), text(&pod["status"]["phase"]).to_owned());
    facts.insert(READY.to_owned(), ready.map_or("", |condition| text(&condition["status"])).to_owned());

    for container in containers(pod) {
        let name = text(&container["name"]);
        if name.starts_with("vault-") {
            // The testbed has one user. On a node, these fields decide who owns the files.
            let context = &container["securityContext"];
            facts.insert(format!("{name} user"), format!("{}:{}", context["runAsUser"], context["runAsGroup"]));
        } else {
            facts.extend(prefixed(name, of_container(installation, pod, container).unwrap_or_default()));
        }
    }

    facts
}

/// Returns `None` if the container has not started.
fn of_container(installation: &Installation, pod: &Value, container: &Value) -> Option<Facts> {
    let pod = text(&pod["metadata"]["name"]);
    let name = text(&container["name"]);
    let node = installation.bed.node_of(NAMESPACE, pod).ok()?;
    let Ok(pid) = node.pid(NAMESPACE, pod, name) else {
        return Some(variables(&node.logs(NAMESPACE, pod, name).ok()?));
    };

    let mut facts = variables(&as_text(fs::read(format!("/proc/{pid}/environ")).ok()?));
    for mount in items(&container["volumeMounts"]).filter(|mount| !text(&mount["name"]).starts_with("kube-api-")) {
        let path = text(&mount["mountPath"]);
        facts.insert(format!("may write {path}"), (mount["readOnly"] != true).to_string());
        add_files(&format!("/proc/{pid}/root"), path, &mut facts);
    }

    Some(facts)
}

fn variables(environment: &str) -> Facts {
    let all = environment.split('\0').filter_map(|variable| variable.split_once('='));
    all.filter(|(name, _)| *name != "HOSTNAME" && !name.starts_with("KUBERNETES_"))
        .map(|(name, value)| (format!("variable {name}"), value.to_owned()))
        .collect()
}

/// Follows links, as an application does. The names with a dot are our own state.
fn add_files(root: &str, path: &str, facts: &mut Facts) {
    let local = format!("{root}{path}");
    let describe = || -> std::io::Result<String> {
        let metadata = fs::metadata(&local)?;
        let content = if metadata.is_dir() { "<directory>".to_owned() } else { as_text(fs::read(&local)?) };
        Ok(format!("{:o} {content}", metadata.permissions().mode() & 0o7777))
    };
    facts.insert(format!("file {path}"), describe().unwrap_or_else(|error| error.to_string()));

    for entry in fs::read_dir(&local).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if !name.starts_with('.') {
            add_files(root, &format!("{path}/{name}"), facts);
        }
    }
}

/// Each keystore has other salts, so its entries count. Any other binary content counts byte by byte.
fn as_text(content: Vec<u8>) -> String {
    match String::from_utf8(content) {
        Ok(text) => text,
        Err(error) => {
            let content = error.into_bytes();
            certificates::entries_of_store(&content).unwrap_or_else(|| content.escape_ascii().to_string())
        }
    }
}

async fn name_random_values(installation: &Installation, views: &mut Views) -> Result<()> {
    let vault = installation.bed.vault()?;
    let ca = vault.ca().context("Vault serves no TLS")?;

    let users = installation.database.users().await?;
    let found = views.values().flat_map(Facts::values).flat_map(|value| TOKEN.find_iter(value));
    let mut valid_tokens = BTreeSet::new();
    for token in found.map(|token| token.as_str().to_owned()).collect::<BTreeSet<_>>() {
        if vault.write("auth/token/lookup", &json!({"token": token})).await.is_ok() {
            valid_tokens.insert(token);
        }
    }

    let token =
        |found: &Captures<'_>| if valid_tokens.contains(&found[0]) { "<valid token>" } else { "<revoked token>" };
    let user =
        |found: &Captures<'_>| if users.iter().any(|user| *user == found[0]) { VALID_USER } else { REVOKED_USER };
    for value in views.values_mut().flat_map(Facts::values_mut) {
        let named = value.replace(ca.trim(), "<Vault's CA>").replace(vault.address(), "<Vault's address>");
        let named = TOKEN.replace_all(&named, token);
        let named = USER.replace_all(&named, user);
        *value = ID.replace_all(&named, "<id>").into_owned();
    }

    for facts in views.values_mut() {
        certificates::name_pem_blocks(facts, &installation.revoked);
    }
    Ok(())
}

pub(super) fn binary_files_differ() -> Result<()> {
    ensure!(as_text(vec![0xff, 1]) != as_text(vec![0xff, 2]));
    Ok(())
}
