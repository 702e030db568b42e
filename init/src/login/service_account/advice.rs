//! Says why a login has failed, and which command fixes it. The first sentence is the cause: `explain` relies on that.

use jiff::Timestamp;
use wire::words;

use super::token::{Claims, TokenError};
use crate::config::ServiceAccount;
use crate::exit::{Cause, ExitError};
use crate::net::http_client::CLIENT_CERTIFICATE_REMEDY;
use crate::vault::VaultError;

/// Vault accepts a token that is not valid yet, or has expired, by this much.
const LEEWAY_SECS: i64 = 60;

/// The errors of JWT auth if its request for the keys fails. They also contain "signature".
const KEYS_UNREACHABLE: [&str; 2] = ["fetching keys", "error getting keyset"];

pub(crate) enum LoginError {
    /// Another try may work. The failure has the message.
    Unavailable(Box<ExitError>, VaultError),
    /// The cause may be that Vault cannot reach the API server for a moment.
    Denied(ExitError),
    Failed(ExitError),
}

#[derive(Clone, Copy)]
pub(super) struct LoginTimes {
    pub(super) node: Timestamp,
    /// From the `Date` of its answer.
    pub(super) vault: Option<Timestamp>,
}

pub(super) fn of_file(login: &ServiceAccount, error: &TokenError) -> String {
    format!(
        "Cannot use {} for the login: {error}. Mount a projected serviceAccountToken for Vault there, or set \
         VAULT_AUTH_TOKEN_PATH.",
        login.token_path.display()
    )
}

pub(super) fn of_error(login: &ServiceAccount, claims: &Claims, error: VaultError, times: LoginTimes) -> LoginError {
    let failure = |remedy: &str| {
        let ServiceAccount { mount, role, .. } = login;
        let cause = error.text();
        let what =
            format!("Cannot log in at auth/{mount} with the role {role}: {}. {remedy}", cause.trim_end_matches('.'));
        ExitError::new(Cause::Login, what.trim_end())
    };

    if error.contains(&KEYS_UNREACHABLE) {
        let remedy = format!(
            "Vault cannot get this cluster's keys. It must reach and trust the jwks_url or oidc_discovery_url in `vault \
             read auth/{}/config`.",
            login.mount
        );
        return LoginError::Denied(failure(&remedy));
    }

    // Before the status, because older versions of Vault answer 500 for these causes.
    if let Some(remedy) = named_cause(login, claims, &error) {
        return LoginError::Failed(failure(&remedy));
    }

    match &error {
        VaultError::Refused { status, .. } => match of_times(claims, times) {
            Some(remedy) => LoginError::Failed(failure(&remedy)),
            None if *status == 403 => LoginError::Denied(failure(&checklist(login, claims))),
            None => LoginError::Failed(failure(&checklist(login, claims))),
        },
        VaultError::MfaRequired => {
            LoginError::Failed(failure(&format!("Ask an administrator to {}.", words::mfa_remedy(&login.mount))))
        }
        _ if error.remedy() == Some(CLIENT_CERTIFICATE_REMEDY) => {
            LoginError::Failed(failure(CLIENT_CERTIFICATE_REMEDY))
        }
        VaultError::Untrusted(_) => LoginError::Unavailable(
            failure(
                "Give the pod the CA of Vault's certificate: the chart's vault.caCert or serviceAccountLogin.caConfigMap, or \
             VAULT_CACERT. Also check the name in the address, and the node's clock.",
            ).into(),
            error,
        ),
        VaultError::Permanent(_) => LoginError::Failed(failure(error.remedy().unwrap_or_default())),
        VaultError::Unavailable { .. } | VaultError::Lagging | VaultError::Redirected(_) | VaultError::NotFromVault { .. } => {
            LoginError::Unavailable(failure(error.remedy().unwrap_or_default()).into(), error)
        }
        VaultError::Unreachable(_) | VaultError::Timeout(_) => {
            let remedy = format!(
                "Check the chart's vault.addr or VAULT_ADDR, and that NetworkPolicies let this pod reach it. If only logins \
                 hang, Vault cannot reach the API server: see kubernetes_host in `vault read auth/{}/config`.",
                login.mount
            );
            LoginError::Unavailable(failure(&remedy).into(), error)
        }
    }
}

/// The chart has taken the mount for Kubernetes auth.
pub(super) fn of_long_life(login: &ServiceAccount) -> String {
    format!(
        "auth/{} is not Kubernetes auth, so it would accept this pod's service account token long after the pod is deleted. \
         Set the chart's serviceAccountLogin.method to jwt, or lower expirationSeconds in the Kustomize component. Then \
         replace the pod.",
        login.mount
    )
}

/// The remedy, if Vault's error names the cause. Kubernetes auth and JWT auth have different words for it.
fn named_cause(login: &ServiceAccount, claims: &Claims, error: &VaultError) -> Option<String> {
    let ServiceAccount { mount, role, .. } = login;
    let path = format!("auth/{mount}/role/{role}");
    let (namespace, account) = claims.account();
    let says = |words: &[&str]| error.contains(words);
    Some(if says(&["invalid role name", "could not be found"]) {
        format!("Name one of the roles in `vault list auth/{mount}/role`, or create it with `vault write {path}`.")
    } else if says(&["failed to get namespace"]) {
        "The role has a namespace selector, and Vault may not read namespaces. Give the service account of Vault's \
         reviewer token the permission `get` on namespaces."
            .to_owned()
    } else if says(&["namespace not found"]) {
        "Vault has no such namespace. Set VAULT_NAMESPACE to one in `vault namespace list`.".to_owned()
    } else if says(&["namespace not authorized"]) {
        format!(
            "The role is for other namespaces. Add {namespace} to those in `vault read {path}`: `vault write {path} \
             bound_service_account_namespaces=OTHERS,{namespace}`."
        )
    } else if says(&["service account name not authorized"]) {
        format!(
            "The role is for other service accounts. Set the pod's serviceAccountName to one in `vault read {path}`, or \
             run `vault write {path} bound_service_account_names=OTHERS,{account}`."
        )
    } else if says(&["(sub)", "bound claim", "error validating claims"]) {
        format!(
            "The role is not for {}. Compare bound_subject and bound_claims in `vault read {path}` with the pod's \
             namespace and serviceAccountName.",
            claims.sub
        )
    } else if says(&["audience", "(aud)"]) {
        format!(
            "The token has the audience {}. Set the chart's serviceAccountLogin.audience to the one in `vault read \
             {path}`, or change the role's audience (bound_audiences for JWT auth).",
            claims.aud.join(", ")
        )
    } else if says(&["(iss)", "issuer"]) {
        format!("The token's issuer is {}. Correct it in the settings of `vault read auth/{mount}/config`.", claims.iss)
    } else if says(&["signature"]) {
        format!(
            "The mount lacks this cluster's keys. Compare `vault read auth/{mount}/config` with `kubectl get --raw \
             /openid/v1/jwks`. For the mount of an installation, run `kubernetes-vault trust FILE --yes`."
        )
    } else if says(&["could not load backend configuration", "could not load configuration"]) {
        format!("The mount has no configuration. Write it with `vault write auth/{mount}/config`.")
    } else if says(&["missing role_id", "no handler for route", "unsupported path"]) {
        format!(
            "auth/{mount} is not a mount of Kubernetes auth or JWT auth. Set the chart's serviceAccountLogin.mount to one in \
             `vault auth list`."
        )
    } else {
        return None;
    })
}

/// The remedy, if the token is not valid by Vault's clock.
fn of_times(claims: &Claims, times: LoginTimes) -> Option<String> {
    let vault = times.vault?.as_second();
    let expired_for = claims.exp.map(|exp| vault.saturating_sub(exp)).filter(|seconds| *seconds > 0);
    let valid_in = claims.nbf.map(|nbf| nbf.saturating_sub(vault)).filter(|seconds| *seconds > LEEWAY_SECS);
    let node_agrees = claims.exp.is_some_and(|exp| exp < times.node.as_second());
    match (expired_for, valid_in) {
        (Some(seconds), _) if node_agrees => Some(format!(
            "The service account token expired {seconds} s ago. The kubelet does not refresh it if the pod is being deleted, \
             if the node cannot reach the API server, or behind a subPath mount."
        )),
        (Some(seconds), _) => Some(format!(
            "By Vault's clock the service account token expired {seconds} s ago, but not by this node's. Set the clocks of \
             Vault and the API server."
        )),
        (None, Some(seconds)) => Some(format!(
            "By Vault's clock the service account token is valid only in {seconds} s. Set the clocks of Vault and the API \
             server."
        )),
        (None, None) => None,
    }
}

/// For "permission denied", most likely first.
fn checklist(login: &ServiceAccount, claims: &Claims) -> String {
    let mount = &login.mount;
    if let Some(mount) = mount.strip_prefix("v1/auth/") {
        return format!(
            "The mount is written as a part of a URL. Set the chart's serviceAccountLogin.mount to {mount}."
        );
    }

    if let Some((vault_namespace, mount)) = mount.split_once("/auth/") {
        return format!(
            "The mount seems to start with a Vault namespace. Set the chart's serviceAccountLogin.mount to {mount}, and \
             VAULT_NAMESPACE to {vault_namespace} in injection.env."
        );
    }

    let (namespace, account) = claims.account();
    format!(
        "Vault names no cause, so check in this order. 1: `vault auth list` must show {mount}/, in the pod's Vault \
         namespace. 2: Vault must be allowed to review tokens. If it has no reviewer token of its own, leave \
         serviceAccountLogin.audience empty, and run `kubectl create clusterrolebinding {namespace}-{account}-vault \
         --clusterrole=system:auth-delegator --serviceaccount={namespace}:{account}`. 3: Vault must reach and trust this \
         cluster's API server: see kubernetes_host and kubernetes_ca_cert in `vault read auth/{mount}/config`. 4: its \
         token_reviewer_jwt must not have expired. 5: the role's token_bound_cidrs must include the pod."
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn remedy(node: i64, vault: i64) -> String {
        let claims = Claims { nbf: Some(1_000), exp: Some(1_600), ..Claims::default() };
        let at = |second| Timestamp::from_second(second).unwrap();
        of_times(&claims, LoginTimes { node: at(node), vault: Some(at(vault)) }).unwrap_or_default()
    }

    #[test]
    fn old_token_differs_from_a_wrong_clock() {
        assert_eq!([remedy(1_100, 1_100), remedy(9_000, 950)], ["", ""]);
        assert!(remedy(1_700, 1_700).contains("expired 100 s ago. The kubelet"));
        assert!(remedy(1_100, 1_700).contains("but not by this node's"));
        assert!(remedy(1_100, 700).contains("valid only in 300 s"));
    }
}
