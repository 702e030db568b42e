//! How the controller logs in to Vault: exactly one of `vault.token`, `vault.tokenFile` and `vault.kubernetesAuth`.

use std::path::PathBuf;

use secrecy::SecretString;

use crate::values::files::readable;
use crate::values::rules::{mount, role_name};
use crate::yaml::section::{Context, Located, Location, Section};

const SERVICE_ACCOUNT_TOKEN: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";

/// No `Debug`: it may hold a token.
#[derive(Clone)]
pub enum Login {
    /// `vault.token`: a renewable, periodic token, from the file or from the environment.
    Token(SecretString),
    /// `vault.tokenFile`: a file with the token, read again when it changes.
    TokenFile(PathBuf),
    /// `vault.kubernetesAuth`: log in with the service account of the pod.
    Kubernetes(KubernetesAuth),
}

/// `vault.kubernetesAuth`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KubernetesAuth {
    /// `vault.kubernetesAuth.mount`: where Vault's Kubernetes auth is mounted. Default `kubernetes`.
    pub mount: String,
    /// `vault.kubernetesAuth.role` (required): the role of that mount to log in as.
    pub role: String,
    /// `vault.kubernetesAuth.tokenPath`: the projected service account token, read at each login. Default
    /// `/var/run/secrets/kubernetes.io/serviceaccount/token`.
    pub token_path: PathBuf,
}

pub(crate) fn read(vault: &Section<'_>, cx: &mut Context<'_>) -> Option<Login> {
    let token = vault.text("token", cx);
    let token_file = vault.text("tokenFile", cx);

    let section = vault.section("kubernetesAuth", cx);
    let mount = section.text("mount", cx);
    let role = section.text("role", cx);
    let token_path = section.text("tokenPath", cx);
    let kubernetes = [&mount, &role, &token_path].into_iter().flatten().next();
    let kubernetes = kubernetes.map(|_| vault.location("kubernetesAuth"));
    check_exactly_one(vault, [location(&token), location(&token_file), kubernetes.clone()], cx);

    // Check each of them even if too many are set, to report all problems at once.
    let token = token.and_then(|setting| read_token(&setting, cx)).map(Login::Token);
    let token_file = token_file.and_then(|setting| readable(setting, cx)).map(Login::TokenFile);
    let kubernetes = match kubernetes {
        Some(_) => read_kubernetes(&section, mount, role, token_path, cx).map(Login::Kubernetes),
        None => None,
    };
    token.or(token_file).or(kubernetes)
}

fn location(setting: &Option<Located<String>>) -> Option<Location> {
    setting.as_ref().map(|setting| setting.location.clone())
}

fn check_exactly_one(vault: &Section<'_>, ways: [Option<Location>; 3], cx: &mut Context<'_>) {
    let set: Vec<Location> = ways.into_iter().flatten().collect();
    match set.as_slice() {
        [] => cx.problem(
            &vault.location("token"),
            "is required, or another login method: vault.tokenFile or vault.kubernetesAuth",
        ),
        [_] => {}
        [first, others @ ..] => {
            let others: Vec<&str> = others.iter().map(|location| location.key.as_str()).collect();
            let verb = if others.len() == 1 { "both" } else { "all" };
            cx.problem(
                first,
                format!("and {} are {verb} set: keep exactly one Vault login method", others.join(" and ")),
            );
        }
    }
}

fn read_token(setting: &Located<String>, cx: &mut Context<'_>) -> Option<SecretString> {
    // A block scalar, or a secret made with `echo`, ends in a newline, which an HTTP header cannot contain.
    let token = setting.value.trim();
    if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        cx.problem(&setting.location, "must be a Vault token: one word of printable ASCII characters");
        return None;
    }

    Some(SecretString::from(token))
}

fn read_kubernetes(
    section: &Section<'_>,
    mount_setting: Option<Located<String>>,
    role: Option<Located<String>>,
    token_path: Option<Located<String>>,
    cx: &mut Context<'_>,
) -> Option<KubernetesAuth> {
    let mount = match mount_setting {
        Some(setting) => mount(&setting, cx),
        None => Some("kubernetes".to_owned()),
    };

    let role = match role {
        Some(role) => role_name(role, cx),
        None => {
            cx.problem(&section.location("role"), "is required with vault.kubernetesAuth: the role to log in as");
            None
        }
    };

    let token_path = token_path.unwrap_or_else(|| Located {
        value: SERVICE_ACCOUNT_TOKEN.to_owned(),
        location: Location::absent(section.key("tokenPath")),
    });
    let token_path = readable(token_path, cx);
    Some(KubernetesAuth { mount: mount?, role: role?, token_path: token_path? })
}
