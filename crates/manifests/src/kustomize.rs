//! The objects as folders for Kustomize (`kubectl apply -k`). Most cases share the folder `base`.
//!
//! Overlays only add objects and never patch the base, so that the files show what is applied.

use serde::Serialize;

use super::case::Case;
use super::document::{self, Document, GENERATED_HEADER};
use super::monitoring::{self, Generated};
use super::objects::{base, own};
use super::settings::Settings;

const BASE: &str = "base";
const FILE: &str = "kustomization.yaml";

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct File {
    /// Relative to the output folder.
    pub(super) path: String,
    pub(super) text: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Kustomization {
    api_version: &'static str,
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    resources: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    config_map_generator: Vec<Generated>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    patches: Vec<Patch>,
}

#[derive(Serialize)]
struct Patch {
    path: &'static str,
}

impl Kustomization {
    fn new(namespace: Option<String>) -> Self {
        Self {
            api_version: "kustomize.config.k8s.io/v1beta1",
            kind: "Kustomization",
            namespace,
            resources: Vec::new(),
            config_map_generator: Vec::new(),
            patches: Vec::new(),
        }
    }

    fn file(&self, folder: &str, head: &str) -> File {
        let document = Document::new(FILE, self).head(head);
        File { path: format!("{folder}/{FILE}"), text: format!("{GENERATED_HEADER}\n{}", document.text()) }
    }
}

/// The folder of the shared base, for `namespace`.
pub(super) fn base_folder(namespace: &str) -> Vec<File> {
    let (mut files, resources) = written(BASE, &base(namespace));
    let kustomization = Kustomization { resources, ..Kustomization::new(None) };
    files.push(
        kustomization.file(BASE, "What all installations except the Go version's share. It is not applied on its own."),
    );
    files
}

/// The folder of a case. `base` is the namespace of the shared base.
pub(super) fn folder(settings: &Settings, base: &str) -> Vec<File> {
    let name = folder_name(settings);
    if settings.case == Case::Monitoring {
        return monitoring_folder(settings, &name);
    }
    let (mut files, own) = written(&name, &own(settings));
    // The base is in another namespace. All objects of this case are in one, so Kustomize can set it.
    let namespace = (settings.case.has_base() && base != settings.namespace).then(|| settings.namespace.clone());
    let mut kustomization = Kustomization::new(namespace);
    if settings.case.has_base() {
        kustomization.resources.push(format!("../{BASE}"));
    }
    kustomization.resources.extend(own);
    files.push(kustomization.file(&name, &head(settings, &name)));
    files
}

/// Monitoring over https, as an overlay of monitoring over http.
pub(super) fn secured_monitoring_folder(settings: &Settings) -> Vec<File> {
    let name = "monitoring-tls";
    let (mut files, _) = written(name, &[monitoring::service_monitor(settings)]);
    let mut kustomization = Kustomization::new(None);
    kustomization.resources.push("../monitoring".to_owned());
    kustomization.patches.push(Patch { path: monitoring::MONITOR_FILE });
    files.push(kustomization.file(name, &head(settings, name)));
    files
}

fn monitoring_folder(settings: &Settings, name: &str) -> Vec<File> {
    let objects = [monitoring::service_monitor(settings), monitoring::rules(settings)];
    let (mut files, resources) = written(name, &objects);
    let (generated, (file, text)) = monitoring::generated_dashboard();
    files.push(File { path: format!("{name}/{file}"), text: text.to_owned() });
    let kustomization = Kustomization {
        resources,
        config_map_generator: vec![generated],
        ..Kustomization::new(Some(settings.namespace.clone()))
    };
    files.push(kustomization.file(name, &head(settings, name)));
    files
}

fn folder_name(settings: &Settings) -> String {
    match settings.case {
        Case::SampleApp => format!("{}/{}", settings.case.name(), settings.mode.name()),
        case => case.name().to_owned(),
    }
}

/// The files of `documents`, and their names.
fn written(folder: &str, documents: &[Document]) -> (Vec<File>, Vec<String>) {
    let mut names: Vec<&str> = documents.iter().map(|document| document.file).collect();
    names.dedup();
    let file = |name: &&str| File {
        path: format!("{folder}/{name}"),
        text: document::join(documents.iter().filter(|document| document.file == *name)),
    };
    (names.iter().map(file).collect(), names.into_iter().map(str::to_owned).collect())
}

/// The comment at the top: what the folder contains, how to apply it, and what it needs.
fn head(settings: &Settings, folder: &str) -> String {
    let Settings { namespace, secret, .. } = settings;
    let keys = if settings.vault_addr.is_some() { "the key `token`" } else { "the keys `addr` and `token`" };
    let needs = format!("Needs a Secret `{secret}` in {namespace} with {keys}");
    let tls = settings.tls_secret.as_deref().unwrap_or_default();
    let what = match settings.case {
        Case::QuickStart => format!("One controller, for a trial. {needs}."),
        Case::Replicated => format!(
            "Three controllers, which authenticate each other with a key derived from the token. {needs}. If the \
             quick start is running, delete its Deployment first: this case uses a StatefulSet instead."
        ),
        Case::Production => format!(
            "Three controllers with TLS everywhere. Their certificates are issued by Vault's PKI, which \
             deploy/vault/pki.sh sets up. {needs}, and a Secret `{tls}` with `vault-ca.crt`, the CA that signed \
             Vault's certificate."
        ),
        Case::ExternalCa => format!(
            "Like production, with certificates from a CA of your own: docs/certificates.md has the commands that \
             create them. {needs}, and a Secret `{tls}` with `ca.crt`, `vault-ca.crt`, `metrics.crt`, `metrics.key`, \
             `peer.crt` and `peer.key`."
        ),
        Case::OneNamespace => format!(
            "One controller in the namespace `{namespace}`, for the pods of `{namespace}`, with rights in \
             `{namespace}` alone: no ClusterRole. {needs}."
        ),
        Case::GoVersion => format!(
            "The Go version's quick start, with current API versions. Needs a Secret `{secret}` in {namespace} with \
             the key `token`, and in Vault a PKI mount `intermediate-ca` with a role `kubernetes-vault`."
        ),
        Case::Monitoring if settings.tls_secret.is_some() => format!(
            "For production and external-ca: metrics are scraped over https. Needs the Prometheus operator's CRDs, and \
             a Secret `{tls}` in {namespace} with `ca.crt`, `tls.crt` and `tls.key` of Prometheus."
        ),
        Case::Monitoring => {
            "What to scrape, alerts, and a dashboard. Needs the Prometheus operator's CRDs. rules.yaml and \
             rules-test.yaml are for Prometheus without the operator, and are not part of this."
                .to_owned()
        }
        Case::SampleApp => format!(
            "An application that logs the secret that it reads from Vault. Needs a Secret `{secret}` in {namespace} \
             with the key `role-id`."
        ),
    };
    let warning = if settings.case.is_secured() && !settings.bindings {
        "\n\nIt has no bindings, so every pod that is served may have every AppRole: docs/bindings.md."
    } else {
        ""
    };
    format!("  kubectl apply -k deploy/{folder}\n\n{what}{warning}")
}
