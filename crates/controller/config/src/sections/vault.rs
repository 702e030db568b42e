//! The section `vault`, except for the login.

use std::path::Path;

use rustls::pki_types::ServerName;
use url::Url;

use super::login::{self, Login};
use crate::values::files::readable;
use crate::values::names::mount_path;
use crate::values::rules::{check_pair, mount, mounts};
use crate::values::ttl::{self, WrappingTtl};
use crate::yaml::section::{Context, Located, Section};
use tls::x509::Fingerprint;
use tls::{Ca, ClientCertificate};

/// No `Debug`: it may hold a token.
#[derive(Clone)]
pub struct Vault {
    /// `vault.addr` (required).
    pub addr: VaultAddr,
    pub login: Login,
    /// `vault.skipTokenRoleNameValidation`: accept a `vault.token` that does not come from a token role. Default false.
    pub skip_token_role_name_validation: bool,
    /// `vault.namespace`: the Vault namespace of AppRole, PKI and the login, without leading and trailing slashes.
    /// `None`: the root namespace.
    pub namespace: Option<String>,
    /// `vault.approleMount`: the mount of AppRole, without `auth/` and without leading and trailing slashes. Default
    /// `approle`.
    pub approle_mount: String,
    /// `vault.wrappingTTL`: how long a wrapped secret_id can be unwrapped. Seconds or a duration; goes to Vault as
    /// written. Default `60s`.
    pub wrapping_ttl: WrappingTtl,
    /// `vault.podMetadata`: add the pod to the metadata of each `secret_id`, for Vault's audit log. Default false: only
    /// the namespace and the service account.
    pub pod_metadata: bool,
    /// `vault.tls`.
    pub tls: VaultTls,
}

/// `vault.addr`: an `http` or `https` URL without user and password, because every pod gets it.
#[derive(Clone)]
pub struct VaultAddr {
    text: String,
    url: Url,
}

impl VaultAddr {
    pub fn parse(text: &str) -> Option<Self> {
        // The parser removes white space, but pods get the original text.
        let has_no_whitespace = !text.chars().any(|c| c.is_whitespace() || c.is_control());

        // The parser also accepts `http:host`, `http:///host` and `http://host\path`, which Go reads differently. An @
        // is rejected everywhere: a password that contains a slash would be parsed as a path.
        let has_http_scheme = text.split_once("://").is_some_and(|(scheme, rest)| {
            (scheme.eq_ignore_ascii_case("http") || scheme.eq_ignore_ascii_case("https"))
                && !rest.starts_with('/')
                && !rest.contains(['\\', '@'])
        });

        let url = Url::parse(text).ok()?;
        let has_no_credentials = url.username().is_empty() && url.password().is_none();
        let is_base_url = url.has_host() && has_no_credentials && url.query().is_none() && url.fragment().is_none();
        (has_no_whitespace && has_http_scheme && is_base_url).then(|| Self { text: text.to_owned(), url })
    }

    /// The address as in the file, with environment variables expanded: pods get exactly this text.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The parsed address, for the controller's own requests.
    pub fn url(&self) -> &Url {
        &self.url
    }

    pub fn is_https(&self) -> bool {
        self.url.scheme() == "https"
    }
}

/// `vault.tls`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VaultTls {
    pub roots: Ca,
    /// `vault.tls.serverName`: the name that Vault's certificate must have. Default: the host of `vault.addr`.
    pub server_name: Option<String>,
    /// The controller's client certificate.
    pub client: Option<ClientCertificate>,
}

pub(crate) fn read(section: &Section<'_>, cx: &mut Context<'_>) -> Option<Vault> {
    let addr = read_addr(section, cx);
    let login = login::read(section, cx);
    let skip_token_role_name_validation = section.flag("skipTokenRoleNameValidation", cx);
    let namespace = match section.text("namespace", cx) {
        Some(setting) => read_namespace(&setting, cx).map(Some),
        None => Some(None),
    };

    let approle_mount = match section.text("approleMount", cx) {
        Some(setting) => read_approle_mount(&setting, cx),
        None => Some("approle".to_owned()),
    };

    let wrapping_ttl = match section.text("wrappingTTL", cx) {
        Some(setting) => {
            let ttl = WrappingTtl::parse(&setting.value);
            if ttl.is_none() {
                cx.problem(&setting.location, ttl::ACCEPTED);
            }
            ttl
        }
        None => Some(WrappingTtl::default()),
    };

    let pod_metadata = section.flag("podMetadata", cx);
    let tls_section = section.section("tls", cx);
    let is_required = tls_section.flag("required", cx);
    let tls = read_tls(&tls_section, cx);
    if let (Some(addr), Some(tls)) = (&addr, &tls)
        && !addr.is_https()
    {
        let tls_is_set = tls.roots != Ca::Public || tls.server_name.is_some() || tls.client.is_some();
        if is_required {
            cx.problem(&section.location("addr"), "must be an https:// address: vault.tls.required is set");
        } else if tls_is_set {
            cx.warn(&section.location("tls"), "has no effect: vault.addr is an http:// address");
        }
    }

    Some(Vault {
        addr: addr?,
        login: login?,
        skip_token_role_name_validation,
        namespace: namespace?,
        approle_mount: approle_mount?,
        wrapping_ttl: wrapping_ttl?,
        pod_metadata,
        tls: tls?,
    })
}

fn read_addr(section: &Section<'_>, cx: &mut Context<'_>) -> Option<VaultAddr> {
    let Some(Located { value: text, location }) = section.text("addr", cx) else {
        cx.problem(&section.location("addr"), "is required: the URL of Vault, such as https://vault.example:8200");
        return None;
    };

    let addr = VaultAddr::parse(&text);
    if addr.is_none() {
        cx.problem(
            &location,
            "must be an http:// or https:// URL with a host, such as https://vault.example:8200: no spaces, \
             no ? or #, no user or password",
        );
    }

    addr
}

fn read_namespace(setting: &Located<String>, cx: &mut Context<'_>) -> Option<String> {
    let path = mount_path(&setting.value);
    if path.is_none() {
        cx.problem(&setting.location, "must be the path of a Vault namespace, such as team or org/team");
    }
    path
}

fn read_approle_mount(setting: &Located<String>, cx: &mut Context<'_>) -> Option<String> {
    let path = mount(setting, cx)?;
    if path.starts_with("auth/") {
        cx.warn(&setting.location, "starts with auth/: the mount is named without it, so this means auth/auth/...");
    }
    if let Some((mount, _)) = path.split_once("/role/") {
        cx.warn(&setting.location, format!("looks like the path of a role: name the mount alone, such as {mount}"));
    }

    Some(path)
}

fn read_tls(section: &Section<'_>, cx: &mut Context<'_>) -> Option<VaultTls> {
    let roots = read_roots(section, cx);
    let server_name = match section.text("serverName", cx) {
        None => Some(None),
        Some(setting) if ServerName::try_from(setting.value.as_str()).is_ok() => Some(Some(setting.value)),
        Some(setting) => {
            cx.problem(&setting.location, "must be a DNS name or an IP address");
            None
        }
    };

    let cert = section.text("clientCert", cx);
    let key = section.text("clientKey", cx);
    check_pair(section, [("clientCert", &cert), ("clientKey", &key)], cx);

    let cert = cert.and_then(|setting| readable(setting, cx));
    let key = key.and_then(|setting| readable(setting, cx));
    let client = cert.zip(key).map(|(certificate, key)| ClientCertificate { certificate, key });
    Some(VaultTls { roots: roots?, server_name: server_name?, client })
}

fn read_roots(section: &Section<'_>, cx: &mut Context<'_>) -> Option<Ca> {
    let backends = section.list("vaultCABackends", cx);
    let file = section.text("caCert", cx);
    let pins = section.list("caFingerprint", cx);

    if let (Some(backends), Some(_)) = (&backends, &file) {
        cx.problem(
            &backends.location,
            "and vault.tls.caCert are mutually exclusive: verify Vault with the CAs of its PKI mounts or with a file, \
             not both",
        );
    }

    if let (Some(pins), None) = (&pins, &backends) {
        // Without the mounts, the pin would have no effect.
        cx.problem(&pins.location, "needs vault.tls.vaultCABackends: it pins the CA that is read from there");
    }

    let pin = section.location("caFingerprint");
    if pins.is_none() && pin.at.is_some() {
        // An unset environment variable must not disable the pin.
        cx.problem(&pin, "pins nothing: set a fingerprint, or remove the key");
    }

    let fingerprints = pins.map_or_default(|pins| read_fingerprints(&pins.value, cx));
    match (backends, file) {
        (Some(backends), _) => Some(Ca::Pki { mounts: mounts(&backends.value, cx), fingerprints }),
        (None, Some(file)) => {
            if !Path::new(&file.value).is_absolute() {
                cx.problem(&file.location, "must be the absolute path of a PEM file");
                return None;
            }
            readable(file, cx).map(Ca::File)
        }
        (None, None) => Some(Ca::Public),
    }
}

fn read_fingerprints(settings: &[Located<String>], cx: &mut Context<'_>) -> Vec<Fingerprint> {
    let mut fingerprints = Vec::with_capacity(settings.len());
    for setting in settings {
        match Fingerprint::parse(&setting.value) {
            Some(fingerprint) => fingerprints.push(fingerprint),
            None => cx.problem(
                &setting.location,
                "must be the SHA-256 of a certificate: 64 hexadecimal digits, with or without colons, as printed by \
                 \"openssl x509 -noout -fingerprint -sha256\"",
            ),
        }
    }

    fingerprints
}
