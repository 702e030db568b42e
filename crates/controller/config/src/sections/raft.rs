//! The section `raft`: how replicas authenticate each other, and their timing.
//!
//! A secret must be impossible to guess: anyone who can reach the port gets data in the handshake with which they can
//! test guesses offline. No message contains a secret.

use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

use super::login::Login;
use super::timing::{self, Timing};
use crate::values::files::readable;
use crate::values::names::{LABEL_ACCEPTED, is_dns_label};
use crate::values::peers::{self, PeerAddr};
use crate::values::rules::{check_pair, mount, mounts, role_name};
use crate::values::token_form::is_generated_service_token;
use crate::yaml::section::{Context, Located, Section};
use domain::handover::LeaveOnTerminate;
use tls::PeerFiles;

/// 32 random bytes cannot be guessed, nor can 32 random hexadecimal digits.
const SECRET_BYTES_MIN: usize = 32;

/// 32 random hexadecimal digits have fewer different bytes once in ten million times. Typed placeholders (`xxxx`,
/// `01010101`) have fewer.
const SECRET_DIFFERENT_BYTES_MIN: usize = 6;

/// No `Debug`: it may hold a secret.
#[derive(Clone)]
pub struct Raft {
    /// How replicas authenticate each other: the first method that is configured.
    pub identity: PeerIdentity,
    /// `raft.clusterName`: separates clusters that share secret, namespace and service. Default: empty.
    pub cluster_name: String,
    /// `raft.peers`: all replicas including this one, for runs without Kubernetes. Default: none.
    pub peers: Vec<PeerAddr>,
    /// `raft.heartbeat`, `raft.electionMin`, `raft.electionMax` and `raft.deadServerGrace`.
    pub timing: Timing,
    /// `raft.leaveOnTerminate`: whether a replica leaves the cluster when it is stopped. Default `auto`.
    pub leave_on_terminate: LeaveOnTerminate,
}

/// How replicas authenticate each other. No `Debug`: it may hold a secret.
#[derive(Clone)]
pub enum PeerIdentity {
    /// `raft.tls.certFile`, `raft.tls.certKey` and `raft.tls.caCert`.
    Files(PeerFiles),
    /// `raft.tls.vaultCertBackend`, `raft.tls.vaultCertRole` and `raft.tls.vaultCABackends`.
    VaultPki(PeerPki),
    /// `raft.secrets`: each secret gives a CA in memory. The CA of the first secret issues certificates.
    Secrets(SecretString, Option<SecretString>),
    /// `vault.token`, which all replicas share: it gives a CA in memory.
    Token(SecretString),
    /// Other replicas cannot be authenticated, so this must be the only one.
    None {
        /// Continues "this must be the only one: ".
        why: &'static str,
    },
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerPki {
    /// `raft.tls.vaultCertBackend`: the PKI mount.
    pub mount: String,
    /// `raft.tls.vaultCertRole`: a role of that mount that only replicas may use.
    pub role: String,
    /// `raft.tls.vaultCABackends`: the PKI mounts whose CAs sign peers' certificates. Default: the mount above.
    pub cas: Vec<String>,
}

/// `login` is `None` only together with a problem.
pub(crate) fn read(section: &Section<'_>, login: Option<&Login>, cx: &mut Context<'_>) -> Option<Raft> {
    let tls = section.section("tls", cx);
    let certificates = read_certificates(&tls, cx);

    let secrets_location = section.location("secrets");
    let secrets = read_secrets(section, cx);
    let cluster_name = section.text("clusterName", cx);
    if certificates.is_some() {
        if secrets.is_some() {
            cx.warn(&secrets_location, "is not used: the certificates of raft.tls take precedence");
        }

        if let Some(setting) = &cluster_name {
            cx.warn(
                &setting.location,
                "does not separate Raft groups if raft.tls is set: their CAs do. But keep it: the storage in raftDir \
                 records the name, and is refused if it changes",
            );
        }
    }

    let cluster_name = match cluster_name {
        Some(setting) if !is_dns_label(&setting.value) => {
            cx.problem(&setting.location, format!("must be a name: {LABEL_ACCEPTED}"));
            return None;
        }
        Some(setting) => setting.value,
        None => String::new(),
    };

    let peers = peers::read(section, cx);
    let timing = timing::read(section, cx);
    let leave_on_terminate = read_leave(section, cx);

    let identity = match (certificates, secrets) {
        (Some(identity), _) => identity,
        (None, Some((first, second))) => PeerIdentity::Secrets(first, second),
        (None, None) => identity_from_login(login?),
    };
    Some(Raft { identity, cluster_name, peers, timing: timing?, leave_on_terminate })
}

/// The token that all replicas share, if it cannot be guessed.
fn identity_from_login(login: &Login) -> PeerIdentity {
    match login {
        Login::Token(token) if is_generated_service_token(token.expose_secret()) => PeerIdentity::Token(token.clone()),
        Login::Token(_) => PeerIdentity::None {
            why: "vault.token does not have the format of a service token that Vault generated (hvs.... or s....), so \
                  it might be guessed",
        },
        Login::TokenFile(_) => {
            PeerIdentity::None { why: "the token of vault.tokenFile changes, and each replica's may differ" }
        }
        Login::Kubernetes(_) => {
            PeerIdentity::None { why: "with vault.kubernetesAuth each replica has a token of its own" }
        }
    }
}

/// An incomplete or invalid setting is a problem. Ignoring it would silently switch to another way of authentication.
fn read_certificates(section: &Section<'_>, cx: &mut Context<'_>) -> Option<PeerIdentity> {
    let problems_before = cx.problems.len();
    let files = ["certFile", "certKey", "caCert"].map(|name| (name, section.text(name, cx)));
    let backend = section.text("vaultCertBackend", cx);
    let role = section.text("vaultCertRole", cx);
    let cas = section.list("vaultCABackends", cx);
    let vault = [&backend, &role].into_iter().flatten().map(|setting| &setting.location);

    let empty = files.iter().map(|(name, setting)| (*name, setting.is_some())).chain([
        ("vaultCertBackend", backend.is_some()),
        ("vaultCertRole", role.is_some()),
        ("vaultCABackends", cas.is_some()),
    ]);
    for (name, is_set) in empty {
        let location = section.location(name);
        if location.at.is_some() && !is_set && cx.problems.len() == problems_before {
            cx.problem(&location, "is empty: remove the key, or set the environment variable that it names");
        }
    }

    let first_of_vault = vault.chain(cas.as_ref().map(|setting| &setting.location)).next();
    let first_file = files.iter().find_map(|(_, setting)| setting.as_ref());
    if let (Some(location), Some(file)) = (first_of_vault, first_file) {
        cx.problem(
            location,
            format!(
                "and {} are mutually exclusive: peers' certificates come from Vault (raft.tls.vaultCertBackend and \
                 raft.tls.vaultCertRole) or from files (raft.tls.certFile, raft.tls.certKey and raft.tls.caCert), not \
                 both",
                file.location.key
            ),
        );

        return None;
    }

    if first_of_vault.is_some() { read_pki(section, [backend, role], cas, cx) } else { read_files(section, files, cx) }
}

fn read_files(
    section: &Section<'_>,
    settings: [(&str, Option<Located<String>>); 3],
    cx: &mut Context<'_>,
) -> Option<PeerIdentity> {
    if let Some(first) = settings.iter().find_map(|(_, setting)| setting.as_ref()) {
        let missing: Vec<String> =
            settings.iter().filter(|(_, set)| set.is_none()).map(|(name, _)| section.key(name)).collect();
        if !missing.is_empty() {
            cx.problem(&first.location, format!("needs {} to be set as well", missing.join(" and ")));
        }
    }

    let [cert, key, ca] = settings.map(|(_, setting)| setting.and_then(|setting| readable(setting, cx)));
    Some(PeerIdentity::Files(PeerFiles { cert: cert?, key: key?, ca: ca? }))
}

fn read_pki(
    section: &Section<'_>,
    [backend, role]: [Option<Located<String>>; 2],
    cas: Option<Located<Vec<Located<String>>>>,
    cx: &mut Context<'_>,
) -> Option<PeerIdentity> {
    check_pair(section, [("vaultCertBackend", &backend), ("vaultCertRole", &role)], cx);
    let (Some(backend), Some(role)) = (backend, role) else {
        if let Some(cas) = cas {
            cx.problem(
                &cas.location,
                "needs raft.tls.vaultCertBackend and raft.tls.vaultCertRole: the same Vault must issue the replicas' \
                 certificates",
            );
        }

        return None;
    };

    let own = mount(&backend, cx);
    let role = role_name(role, cx)?;
    let own = own?;
    let cas = cas.map_or_else(|| vec![own.clone()], |cas| mounts(&cas.value, cx));
    Some(PeerIdentity::VaultPki(PeerPki { mount: own, role, cas }))
}

fn read_secrets(section: &Section<'_>, cx: &mut Context<'_>) -> Option<(SecretString, Option<SecretString>)> {
    let problems_before = cx.problems.len();

    let Some(Located { value: items, location }) = section.list("secrets", cx) else {
        let location = section.location("secrets");
        if location.at.is_some() && cx.problems.len() == problems_before {
            // Ignoring it would silently switch to another way of authentication.
            cx.problem(&location, "is empty: remove the key, or set the environment variable that it names");
        }
        return None;
    };
    if items.len() > 2 {
        cx.problem(&location, "has more than two secrets: keep the current one, and one more during a rotation");
    }

    let secrets: Vec<Option<SecretString>> = items.into_iter().map(|item| read_secret(item, cx)).collect();
    // If one secret is invalid, use neither: the second one would take the place of the first.
    let secrets: Vec<SecretString> = secrets.into_iter().collect::<Option<_>>()?;
    let mut secrets = secrets.into_iter();
    let first = secrets.next()?;

    let second = secrets.next();
    if second.as_ref().is_some_and(|second| second.expose_secret() == first.expose_secret()) {
        cx.problem(&location, "has the same secret twice: the two must differ");
    }

    Some((first, second))
}

fn read_secret(setting: Located<String>, cx: &mut Context<'_>) -> Option<SecretString> {
    let Located { value, location } = setting;
    let value = Zeroizing::new(value);
    // A block scalar, or a file made with `echo`, ends in a newline that the copy of another replica may lack.
    let secret = value.trim();
    let mut different = [false; 256];
    secret.bytes().for_each(|byte| different[usize::from(byte)] = true);

    let different = different.iter().filter(|seen| **seen).count();
    if secret.len() < SECRET_BYTES_MIN || different < SECRET_DIFFERENT_BYTES_MIN {
        cx.problem(
            &location,
            format!(
                "must be at least {SECRET_BYTES_MIN} random bytes, as \"openssl rand -hex 32\" prints them: a shorter \
                 or a patterned one can be guessed"
            ),
        );

        return None;
    }

    Some(SecretString::from(secret))
}

fn read_leave(section: &Section<'_>, cx: &mut Context<'_>) -> LeaveOnTerminate {
    let Some(Located { value, location }) = section.text("leaveOnTerminate", cx) else {
        return LeaveOnTerminate::default();
    };
    match value.to_ascii_lowercase().as_str() {
        "auto" => LeaveOnTerminate::Auto,
        "always" => LeaveOnTerminate::Always,
        "never" => LeaveOnTerminate::Never,
        _ => {
            cx.problem(&location, "must be auto, always or never");
            LeaveOnTerminate::default()
        }
    }
}
