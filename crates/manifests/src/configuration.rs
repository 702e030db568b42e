//! The ConfigMap with the controller's configuration file.
//!
//! It must never contain a token: anyone who may read ConfigMaps could read it.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use serde::Serialize;

use super::bindings;
use super::builders::named;
use super::case::Case;
use super::document::Document;
use super::network::{CALL_PORT, METRICS_PORT};
use super::settings::{NAME, Settings};
use super::yaml;

/// Unlike a name, it stays correct when Kustomize moves the objects to another namespace.
const OWN_NAMESPACE: &str = "$POD_NAMESPACE";
const FILE: &str = "configmap.yaml";
/// The indentation of a file in a ConfigMap.
const MARGIN: usize = 4;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Configuration {
    vault: Vault,
    kubernetes: Kubernetes,
    #[serde(skip_serializing_if = "Option::is_none")]
    bindings: Option<bindings::Section>,
    #[serde(skip_serializing_if = "Option::is_none")]
    calls: Option<Calls>,
    #[serde(skip_serializing_if = "Option::is_none")]
    raft: Option<Raft>,
    prometheus: Prometheus,
    #[serde(skip_serializing_if = "Option::is_none")]
    log: Option<Log>,
}

#[derive(Serialize)]
struct Vault {
    addr: String,
    token: &'static str,
    #[serde(rename = "wrappingTTL", skip_serializing_if = "Option::is_none")]
    wrapping_ttl: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tls: Option<VaultTls>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct VaultTls {
    required: bool,
    ca_cert: &'static str,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Kubernetes {
    watch_namespace: String,
    service_namespace: String,
    service: &'static str,
}

#[derive(Serialize)]
struct Calls {
    address: String,
}

#[derive(Serialize)]
struct Raft {
    tls: Certificates,
}

#[derive(Serialize)]
struct Prometheus {
    #[serde(skip_serializing_if = "Option::is_none")]
    address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tls: Option<Certificates>,
}

#[derive(Serialize)]
struct Log {
    level: &'static str,
}

/// Where certificates and CAs come from.
#[derive(Serialize)]
#[serde(untagged)]
enum Certificates {
    #[serde(rename_all = "camelCase")]
    Files { cert_file: &'static str, cert_key: &'static str, ca_cert: &'static str },
    #[serde(rename_all = "camelCase")]
    Vault {
        vault_cert_backend: String,
        vault_cert_role: &'static str,
        #[serde(rename = "vaultCABackends", skip_serializing_if = "Option::is_none")]
        vault_ca_backends: Option<[String; 1]>,
    },
}

pub(super) fn config_map(settings: &Settings) -> Document {
    let map = map(settings, &configuration(settings), &notes(settings));
    let secret = &settings.secret;
    let head = if settings.vault_addr.is_some() {
        format!(
            "$NAME is replaced by the environment variable NAME. The controller gets VAULT_TOKEN from the Secret \
             {secret}, so no token is stored here."
        )
    } else {
        format!(
            "$NAME is replaced by the environment variable NAME. The controller gets VAULT_ADDR and VAULT_TOKEN from \
             the Secret {secret}, so nothing has to be edited here, and no token is stored here."
        )
    };
    Document::new(FILE, &map).head(head)
}

pub(super) fn go_version_config_map(settings: &Settings) -> Document {
    let namespace = "${KUBERNETES_NAMESPACE}".to_owned();
    let configuration = Configuration {
        vault: Vault {
            addr: settings.vault_addr.clone().unwrap_or_else(|| "http://vault:8200".to_owned()),
            token: "$VAULT_TOKEN",
            wrapping_ttl: None,
            tls: None,
        },
        kubernetes: Kubernetes { watch_namespace: namespace.clone(), service_namespace: namespace, service: NAME },
        bindings: None,
        calls: None,
        raft: None,
        prometheus: Prometheus {
            address: None,
            tls: Some(Certificates::Vault {
                vault_cert_backend: "intermediate-ca".to_owned(),
                vault_cert_role: NAME,
                vault_ca_backends: None,
            }),
        },
        log: None,
    };
    let notes = [(
        "/prometheus".to_owned(),
        "On port 443, the default. If an unprivileged process cannot bind it, the controller logs a warning and \
         serves no metrics."
            .to_owned(),
    )];
    Document::new(FILE, &map(settings, &configuration, &notes)).head(
        "In the Go version this ConfigMap contains the token, so anyone who may read ConfigMaps can read it. Here it \
         comes from a Secret.",
    )
}

fn map(settings: &Settings, configuration: &Configuration, notes: &[yaml::Note]) -> ConfigMap {
    let value = serde_yaml::to_value(configuration).expect("a configuration has a form in YAML");
    let file = yaml::emit(&value, notes, MARGIN);
    ConfigMap {
        metadata: named(&settings.namespace, settings.config_map()),
        data: Some(BTreeMap::from([("kubernetes-vault.yml".to_owned(), file)])),
        ..ConfigMap::default()
    }
}

fn configuration(settings: &Settings) -> Configuration {
    let is_secured = settings.case.is_secured();
    let watched = if settings.serves_only_its_own_namespace() { OWN_NAMESPACE } else { settings.watch.text() };
    Configuration {
        vault: Vault {
            addr: settings.vault_addr.clone().unwrap_or_else(|| "$VAULT_ADDR".to_owned()),
            token: "$VAULT_TOKEN",
            wrapping_ttl: Some("60s"),
            tls: is_secured.then_some(VaultTls { required: true, ca_cert: "/tls/vault-ca.crt" }),
        },
        kubernetes: Kubernetes {
            watch_namespace: watched.to_owned(),
            service_namespace: OWN_NAMESPACE.to_owned(),
            service: NAME,
        },
        bindings: bindings::section(settings),
        calls: settings.calls.then(|| Calls { address: format!(":{CALL_PORT}") }),
        raft: peers(settings).map(|tls| Raft { tls }),
        prometheus: Prometheus { address: Some(format!(":{METRICS_PORT}")), tls: metrics(settings) },
        log: Some(Log { level: "info" }),
    }
}

fn peers(settings: &Settings) -> Option<Certificates> {
    match settings.case {
        Case::Production => Some(Certificates::Vault {
            vault_cert_backend: settings.pki_mount.clone(),
            vault_cert_role: "kubernetes-vault-peer",
            vault_ca_backends: None,
        }),
        Case::ExternalCa => {
            Some(Certificates::Files { cert_file: "/tls/peer.crt", cert_key: "/tls/peer.key", ca_cert: "/tls/ca.crt" })
        }
        _ => None,
    }
}

fn metrics(settings: &Settings) -> Option<Certificates> {
    match settings.case {
        Case::Production => Some(Certificates::Vault {
            vault_cert_backend: settings.pki_mount.clone(),
            vault_cert_role: "kubernetes-vault-metrics",
            vault_ca_backends: Some([settings.pki_mount.clone()]),
        }),
        Case::ExternalCa => Some(Certificates::Files {
            cert_file: "/tls/metrics.crt",
            cert_key: "/tls/metrics.key",
            ca_cert: "/tls/ca.crt",
        }),
        _ => None,
    }
}

fn notes(settings: &Settings) -> Vec<yaml::Note> {
    let watched = if settings.watch.one().is_some() {
        "A plain name: only this namespace is watched, and a Role in it is enough. Without enforced bindings, every \
         pod in it may have every AppRole that the controller's Vault policy covers."
    } else {
        "A namespace, or ~ and a regular expression. Keep it narrow: without enforced bindings, every pod that is \
         watched may have every AppRole that the controller's Vault policy covers."
    };
    let addr = if settings.case.is_secured() {
        "Pods get this address exactly as written, so it must be one that they can reach."
    } else {
        "Pods get this address exactly as written, so it must be one that they can reach. Over http:// tokens are \
         sent unencrypted: for a trial only. Otherwise use production or external-ca."
    };
    let mut notes = vec![
        ("/vault/addr", addr),
        ("/vault/token", "A renewable, periodic token from a token role; the controller renews it."),
        ("/vault/wrappingTTL", "How long an init container has to unwrap its secret_id."),
        ("/kubernetes/watchNamespace", watched),
    ];
    match settings.case {
        Case::Production => notes.extend([
            (
                "/vault/tls",
                "The only CA that is trusted to verify Vault, here and in the pods, which get it as ca.crt. It comes \
                 from a file, so an attacker on the network cannot replace it.",
            ),
            (
                "/raft/tls",
                "How replicas authenticate each other: with certificates from a PKI role that only they may use, \
                 instead of a key derived from the controller's token.",
            ),
            (
                "/prometheus/tls/vaultCABackends",
                "Only clients with a certificate from this mount may scrape: metrics name AppRoles and nodes.",
            ),
        ]),
        Case::ExternalCa => notes.extend([
            (
                "/vault/tls",
                "The only CA that is trusted to verify Vault, here and in the pods, which get it as ca.crt.",
            ),
            (
                "/raft/tls",
                "How replicas authenticate each other: by the URI kubernetes-vault://NAMESPACE/kubernetes-vault/peer \
                 in their certificates. A renewed file is in use ten seconds after the kubelet has updated it.",
            ),
            ("/prometheus/tls/caCert", "Only clients with a certificate from this CA may scrape."),
        ]),
        _ => notes.push((
            "/prometheus/address",
            "The default is port 80, which an unprivileged process cannot bind everywhere.",
        )),
    }
    if settings.calls {
        notes.push(("/calls", "Running pods call this port for another token: docs/keep.md."));
    }
    if settings.bindings {
        notes.push((
            "/bindings/enforce",
            "Only reports which pods no binding matches. Remove this line to refuse them: docs/bindings.md.",
        ));
    }
    notes.into_iter().map(|(path, text)| (path.to_owned(), text.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::case::Mode;

    #[test]
    fn every_comment_has_a_key() {
        for (_, case) in Case::ALL.into_iter().filter(|(_, case)| case.has_base()) {
            let settings = Settings::documented(case, Mode::Token, BTreeMap::new());
            let value = serde_json::to_value(configuration(&settings)).unwrap();
            for (path, _) in notes(&settings) {
                assert!(value.pointer(&path).is_some(), "{case:?}: {path}");
            }
        }
    }
}
