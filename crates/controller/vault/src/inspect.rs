//! Inspects Vault for the command `check`: whether it is reachable and serves, whether the token is usable, and which
//! of the requested roles it would issue `secret_id`s for.
//!
//! It never creates a `secret_id` and changes nothing. A token from its own login is revoked at the end.

mod key_exchange;
mod policy;
mod roles;

use std::time::Duration;

use futures::{StreamExt as _, stream};
use serde::Serialize;
use tokio::time::timeout;

use super::auth::login;
use super::auth::login::UnverifiedToken;
use super::auth::token::Token;
use super::auth::token_checks::TokenError;
use super::error::{FatalError, SetupError};
use super::options::{Ca, Login, Options};
use super::secret_id::capabilities::{capabilities, grants};
use super::transport::ca;
use super::transport::client::Client;
use super::transport::http_status::classify;
use super::transport::proxies;
use super::transport::request::{ApiPath, Request};
use super::transport::tls::config_for;
use diagnostics::check;
use diagnostics::check::findings::{Finding, Group, Level};
use diagnostics::check::requested_roles::RequestedRoles;
use diagnostics::check::vault::RequiredCapability;
use domain::ids::RoleName;
use domain::vault_error::VaultError;

/// For all requests after the login. Each has its own timeout; this one is for many roles on a slow Vault.
const LIMIT: Duration = Duration::from_secs(120);

/// This is little beside the logins of the pods.
const ROLES_AT_ONCE: usize = 8;

/// A format that Vault does not know.
#[derive(Serialize)]
struct NoFormat {
    format: &'static str,
}

/// The PKI role that issues a certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CertificateRole {
    /// The configuration section that names it.
    pub section: &'static str,
    pub mount: String,
    pub role: String,
}

impl CertificateRole {
    fn path(&self) -> ApiPath {
        ApiPath::default().then(&self.mount).then("issue").name(&self.role)
    }
}

/// Inspects the Vault of `options`. `mounts` are the PKI mounts that need a CA, each with the configuration key that
/// names it.
pub async fn inspect(
    options: &Options,
    requested_roles: &RequestedRoles,
    certificates: &[CertificateRole],
    mounts: &[(&'static str, String)],
) -> Vec<Finding> {
    let mut findings = Vec::new();
    let client = match connect(options, requested_roles.limited, &mut findings).await {
        Ok(Some(client)) => client,
        Ok(None) => return findings,
        Err(error) => {
            findings.push(finding_of(error));
            return findings;
        }
    };

    let unverified = match login::get_token(&client, &options.login).await {
        Ok(unverified) => unverified,
        Err(error) => {
            findings.push(finding_of(error));
            return findings;
        }
    };

    let inspector = Inspector { client: &client, options, unverified: &unverified, token: &unverified.token };
    if timeout(LIMIT, inspector.check_all(requested_roles, certificates, mounts, &mut findings)).await.is_err() {
        let text = format!("Vault was too slow: the checks did not finish within {} s", LIMIT.as_secs());
        findings.push(Finding::new(Group::Vault, Level::Unknown, text).remedy("run the check again"));
    }

    // A token from a cache may also be in use by the running controller.
    if unverified.is_own {
        login::revoke(&client, &unverified.token).await;
    }

    findings
}

fn finding_of(error: SetupError) -> Finding {
    match error {
        SetupError::Fatal(fatal) => {
            let mut finding = Finding::of(Group::Vault, Level::Error, &fatal.problem());
            if let Some(source) = std::error::Error::source(&fatal) {
                finding.cause += &format!(": {}", util::causes::with_causes(source));
            }
            finding
        }
        SetupError::Retryable(error) => check::vault::error(&error),
    }
}

/// Returns `None` if Vault does not serve, which is then among the findings. `limited`: bindings limit `secret_id`s.
async fn connect(options: &Options, limited: bool, findings: &mut Vec<Finding>) -> Result<Option<Client>, SetupError> {
    let url = options.url()?;
    options.check_mounts()?;
    options.login.check()?;

    let proxies = proxies::from_env();
    let bundle = ca::load(options, &url, &proxies, None).await?;
    let mut tls = config_for(&url, bundle.as_deref(), &options.tls)?;
    let sessions = tls.as_mut().map(key_exchange::Sessions::of);

    // `sys/health` exists only in the root namespace.
    let whole = Client::new(&url, None, tls.clone(), &options.tls, &proxies)?;
    let response =
        whole.exchange(&Request::get(ApiPath::default().then("sys/health"))).await.map_err(SetupError::Retryable)?;
    findings.push(Finding::ok(Group::Vault, format!("{} answers{}", options.address, verified_by(options, &url))));

    let health = if !response.hint.is_empty() {
        check::vault::error(&classify(&response))
    } else if response.is_html() {
        check::vault::error(&VaultError::Unavailable { status: response.status, retry_after: None, words: None })
    } else {
        check::vault::health(response.status)
    };
    let serves = health.level < Level::Error;
    findings.push(health);

    findings.extend(sessions.map(|sessions| key_exchange::finding(options.tls.key_exchange, sessions.group(&url))));
    if !serves {
        return Ok(None);
    }

    let version = response.version().filter(|_| limited);
    findings.extend(version.and_then(|version| check::vault::ignored_limits(&version)));
    Ok(Some(Client::new(&url, options.namespace.as_deref(), tls, &options.tls, &proxies)?))
}

fn verified_by(options: &Options, url: &url::Url) -> &'static str {
    match (url.scheme(), &options.tls.ca) {
        ("http", _) => ", unencrypted: anyone on the path can read the tokens",
        (_, Ca::Public) => ", with a certificate of a public CA",
        (_, Ca::File(_)) => ", with a certificate of a CA in vault.tls.caCert",
        (_, Ca::Pki { fingerprints, .. }) if fingerprints.is_empty() => {
            ", with a certificate of vault.tls.vaultCABackends, whose CA is trusted on first use (vault.tls.caFingerprint \
             pins it)"
        }
        (_, Ca::Pki { .. }) => ", with a certificate of vault.tls.vaultCABackends, whose CA is the pinned one",
    }
}

struct Inspector<'a> {
    client: &'a Client,
    options: &'a Options,
    unverified: &'a UnverifiedToken,
    token: &'a Token,
}

impl Inspector<'_> {
    async fn check_all(
        &self,
        requested_roles: &RequestedRoles,
        certificates: &[CertificateRole],
        mounts: &[(&'static str, String)],
        findings: &mut Vec<Finding>,
    ) {
        if !self.check_token(findings).await {
            return;
        }

        for (key, mount) in mounts {
            findings.push(self.check_mount(key, mount).await);
        }

        let mut roles: Vec<(&RoleName, &Vec<String>)> = requested_roles.roles.iter().collect();
        roles.sort_by_key(|(_, pods)| std::cmp::Reverse(pods.len()));
        roles.extend(requested_roles.running.iter().filter(|(role, _)| !requested_roles.roles.contains_key(role)));

        let required_capabilities = self.required_capabilities(certificates);
        let mut paths: Vec<String> = required_capabilities.iter().map(|demand| demand.path.clone()).collect();
        paths.extend(roles.iter().flat_map(|(role, _)| self.paths_of(role)));

        let granted = match capabilities(self.client, self.token, &paths).await {
            Ok(granted) => granted,
            Err(VaultError::Forbidden(_)) => {
                let text = "the token's capabilities cannot be read: \"update\" on sys/capabilities-self is denied";
                let finding = Finding::new(Group::Vault, Level::Unknown, text);
                findings.push(finding.remedy("give the token the policy \"default\" too"));
                return;
            }
            Err(error) => {
                findings.push(check::vault::error(&error));
                return;
            }
        };
        findings.extend(required_capabilities.iter().map(|demand| check::vault::capability(demand, &granted)));

        for pki_role in certificates.iter().filter(|pki_role| grants(&granted, pki_role.path().plain(), "update")) {
            findings.extend(self.check_certificate_role(pki_role).await);
        }

        findings.extend(self.check_changes(roles.iter().map(|(role, _)| *role)).await);

        let checks = roles.iter().map(|(role, pods)| self.check_role(role, pods, &granted));
        let mut checks = stream::iter(Vec::from_iter(checks)).buffered(ROLES_AT_ONCE);
        while let Some(finding) = checks.next().await {
            findings.push(finding);
        }

        findings.extend(self.check_destroy(&roles, &granted));
    }

    /// Returns whether Vault accepts the token.
    async fn check_token(&self, findings: &mut Vec<Finding>) -> bool {
        let origin = self.options.login.origin();
        match login::verify(self.client, &self.options.login, self.unverified).await {
            Ok(verified) if verified.uses_left != 0 => {
                let problem = TokenError::FewUses(verified.uses_left).problem().within(&format!("{origin}: "));
                findings.push(Finding::of(Group::Vault, Level::Warning, &problem));
                true
            }
            Ok(_) => {
                findings.push(Finding::ok(Group::Vault, format!("{origin} passes the startup checks")));
                true
            }
            Err(SetupError::Fatal(FatalError::Token { errors, .. })) => {
                let problems =
                    errors.iter().map(|error| error.problem().within(&format!("{origin} must not be used: ")));
                findings.extend(problems.map(|problem| Finding::of(Group::Vault, Level::Error, &problem)));
                true
            }
            Err(error) => {
                findings.push(finding_of(error));
                false
            }
        }
    }

    /// Checks that the PKI mount has a CA, as at startup. Capabilities do not show whether a mount exists.
    async fn check_mount(&self, key: &'static str, mount: &str) -> Finding {
        match ca::of_mounts(self.client, key, &[mount.to_owned()], &[]).await {
            Ok(_) => Finding::ok(Group::Vault, format!("the PKI mount {mount:?} has a CA")),
            Err(error) => finding_of(error),
        }
    }

    /// The capabilities that the controller needs, whatever pods request.
    fn required_capabilities(&self, certificates: &[CertificateRole]) -> Vec<RequiredCapability> {
        let renewal = |level, without: &str| RequiredCapability {
            group: Group::Vault,
            path: "auth/token/renew-self".to_owned(),
            capability: "update",
            level,
            granted: "the token may renew itself".to_owned(),
            without: without.to_owned(),
        };

        let renewal = match &self.options.login {
            Login::Token { .. } => Some(renewal(Level::Error, "the token expires, and nothing replaces it")),
            Login::Kubernetes { .. } => Some(renewal(Level::Warning, "each token is replaced by a login instead")),
            // Another program renews it.
            Login::File(_) => None,
        };

        let certificates = certificates.iter().map(|pki_role| RequiredCapability {
            group: Group::Vault,
            path: pki_role.path().plain().to_owned(),
            capability: "update",
            level: Level::Error,
            granted: format!("the policy allows requests for certificates of {}", pki_role.section),
            without: format!("there is no certificate for {}", pki_role.section),
        });
        renewal.into_iter().chain(certificates).collect()
    }

    /// Checks that the PKI role exists. Vault looks for it before it rejects the format, so nothing is issued.
    async fn check_certificate_role(&self, pki_role: &CertificateRole) -> Option<Finding> {
        let CertificateRole { section, mount, role } = pki_role;
        let request = Request::post(pki_role.path(), &NoFormat { format: "none" }).with_token(self.token);
        match self.client.exchange(&request).await {
            Ok(response) if response.errors()?.contains("unknown role") => {
                let cause = format!("the PKI mount {mount:?} has no role {role:?}, so {section} gets no certificate");
                let remedy =
                    format!("create it, as `kubernetes-vault apply FILE` does, or correct {section}.vaultCertRole");
                Some(Finding::new(Group::Vault, Level::Error, cause).remedy(remedy))
            }
            // The mount and the policy have findings of their own.
            Ok(_) => None,
            Err(error) => Some(check::vault::error(&error)),
        }
    }

    fn mount(&self) -> &str {
        self.options.approle_mount.trim_matches('/')
    }
}

#[cfg(test)]
mod tests;
