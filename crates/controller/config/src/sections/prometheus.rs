//! The section `prometheus`. The files that it names are opened where they are used, not here.

use std::path::PathBuf;

use crate::values::listen::{self, ListenAddr};
use crate::values::rules::{check_pair, mount, mounts, role_name};
use crate::yaml::section::{Context, Located, Section};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Prometheus {
    /// `prometheus.address`. Default `:80`, or `:443` with a certificate.
    pub address: ListenAddr,
    /// `prometheus.tls`: if it is set, metrics are never served unencrypted.
    pub tls: Option<PrometheusTls>,
}

/// `prometheus.tls`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PrometheusTls {
    pub certificate: ServingCertificate,
    /// The CAs of client certificates. If it is set, a scraper without a certificate is rejected.
    pub clients: Option<ClientCas>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ServingCertificate {
    /// Issued by Vault, and renewed at half of its lifetime.
    VaultPki {
        /// `prometheus.tls.vaultCertBackend`: the PKI mount.
        mount: String,
        /// `prometheus.tls.vaultCertRole`: the role of that mount.
        role: String,
    },
    /// PEM files that are renewed outside of the controller.
    Files {
        /// `prometheus.tls.certFile`: the certificate and its chain.
        cert: PathBuf,
        /// `prometheus.tls.certKey`: its key.
        key: PathBuf,
    },
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ClientCas {
    /// `prometheus.tls.vaultCABackends`: the CAs of these PKI mounts.
    VaultPki(Vec<String>),
    /// `prometheus.tls.caCert`: a PEM file.
    File(PathBuf),
}

pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Prometheus {
    let problems_before = cx.problems.len();
    let tls = read_tls(&section.section("tls", cx), cx);
    // If there is a problem, the value is never used. 443 avoids a false report of colliding ports.
    let default = if tls.is_some() || cx.problems.len() > problems_before { 443 } else { 80 };
    Prometheus { address: listen::read(section, ListenAddr::port(default), cx), tls }
}

fn read_tls(section: &Section<'_>, cx: &mut Context<'_>) -> Option<PrometheusTls> {
    let backend = section.text("vaultCertBackend", cx);
    let role = section.text("vaultCertRole", cx);
    let cert = section.text("certFile", cx);
    let key = section.text("certKey", cx);
    check_pair(section, [("vaultCertBackend", &backend), ("vaultCertRole", &role)], cx);
    check_pair(section, [("certFile", &cert), ("certKey", &key)], cx);

    if let (Some(vault), Some(file)) = (backend.as_ref().or(role.as_ref()), cert.as_ref().or(key.as_ref())) {
        cx.problem(
            &vault.location,
            format!(
                "and {} are mutually exclusive: take the certificate from Vault (prometheus.tls.vaultCertBackend and \
                 prometheus.tls.vaultCertRole) or from files (prometheus.tls.certFile and prometheus.tls.certKey), not \
                 both",
                file.location.key
            ),
        );
    }

    let locations = ["certFile", "vaultCertBackend"].map(|name| section.location(name));
    let named = locations.iter().find(|location| location.at.is_some());
    if let (None, None, None, None, Some(location)) = (&backend, &role, &cert, &key, named) {
        // The Go version serves metrics unencrypted in this case, so its configuration files must still work.
        cx.warn(
            location,
            "is empty, so /metrics is served without TLS: remove the key, or set the environment variable that it names",
        );
    }

    let has_pair = (backend.is_some() && role.is_some()) || (cert.is_some() && key.is_some());
    let clients = read_clients(section, has_pair, cx);

    let certificate = match (backend, role, cert, key) {
        (Some(backend), Some(role), ..) => vault_certificate(&backend, role, cx),
        (_, _, Some(cert), Some(key)) => {
            Some(ServingCertificate::Files { cert: cert.value.into(), key: key.value.into() })
        }
        _ => None,
    };
    Some(PrometheusTls { certificate: certificate?, clients })
}

fn read_clients(section: &Section<'_>, has_certificate: bool, cx: &mut Context<'_>) -> Option<ClientCas> {
    let backends = section.list("vaultCABackends", cx);
    let file = section.text("caCert", cx);
    if let (Some(backends), Some(_)) = (&backends, &file) {
        cx.problem(
            &backends.location,
            "and prometheus.tls.caCert are mutually exclusive: set only one of them for the CAs of scrapers",
        );
    }

    let first = backends.as_ref().map(|setting| &setting.location).or(file.as_ref().map(|setting| &setting.location));
    if let (Some(location), false) = (first, has_certificate) {
        cx.problem(
            location,
            "needs a serving certificate: set prometheus.tls.vaultCertBackend and prometheus.tls.vaultCertRole, or \
             prometheus.tls.certFile and prometheus.tls.certKey",
        );
    }

    match (backends, file) {
        (Some(backends), _) => Some(ClientCas::VaultPki(mounts(&backends.value, cx))),
        (None, Some(file)) => Some(ClientCas::File(file.value.into())),
        (None, None) => None,
    }
}

fn vault_certificate(
    backend: &Located<String>,
    role: Located<String>,
    cx: &mut Context<'_>,
) -> Option<ServingCertificate> {
    let mount = mount(backend, cx);
    let role = role_name(role, cx)?;
    Some(ServingCertificate::VaultPki { mount: mount?, role })
}
