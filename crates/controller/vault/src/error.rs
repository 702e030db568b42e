//! The errors that end the controller, and those of the setup steps before. No message holds a secret.

use std::error::Error;
use std::fmt;
use std::path::PathBuf;

use super::auth::token_checks::TokenError;
use domain::problem::Problem;
use domain::vault_error::VaultError;

/// Retrying does not help: the configuration or the token has to change.
#[derive(Debug)]
pub enum FatalError {
    Address(String),
    Mount {
        key: &'static str,
        mount: String,
    },
    Header {
        key: &'static str,
    },
    File {
        key: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    Certificate {
        key: &'static str,
        why: String,
    },
    Proxy {
        variable: &'static str,
    },
    Client(String),
    Fingerprint {
        mount: String,
        found: String,
    },
    NoFingerprint {
        found: String,
    },
    /// The PKI mount has no CA certificate.
    PkiMount {
        key: &'static str,
        mount: String,
        why: String,
    },
    /// The token is invalid, or may not look itself up.
    TokenRefused {
        origin: &'static str,
        cause: String,
    },
    /// The token is valid, but failed the checks.
    Token {
        origin: &'static str,
        errors: Vec<TokenError>,
    },
    Login {
        mount: String,
        role: String,
        cause: String,
    },
    /// The login requires a second factor.
    SecondFactor {
        mount: String,
    },
}

impl FatalError {
    pub fn problem(&self) -> Problem {
        match self {
            Self::Address(why) => format!("vault.addr is not usable: {why}").into(),
            Self::Mount { key, mount } => format!("{key}: {mount:?} is not a mount path").into(),
            Self::Header { key } => {
                format!("{key} has characters that are not valid in an HTTP header (a newline or a control character)")
                    .into()
            }
            Self::File { key, path, .. } => format!("{key}: {} cannot be read", path.display()).into(),
            Self::Certificate { key, why } => format!("{key}: {why}").into(),
            Self::Proxy { variable } => format!("{variable} is not the address of a proxy").into(),
            Self::Client(why) => format!("the HTTP client cannot be set up: {why}").into(),
            Self::Fingerprint { mount, found } => Problem::new(
                format!(
                    "the CA certificate of the PKI mount {mount:?} has the SHA-256 {found}, which vault.tls.caFingerprint \
                     does not allow"
                ),
                "if the CA was changed on purpose, change the fingerprint; otherwise another server impersonates Vault",
            ),
            Self::NoFingerprint { found } => Problem::new(
                format!(
                    "vault.tls.vaultCABackends has no fingerprint, so any server at Vault's address would get the \
                     controller's token. This one has the SHA-256 {found}"
                ),
                "compare it with your CA's, and set it as vault.tls.caFingerprint: docs/operations.md#vaults-ca. To accept the \
                 risk, set the environment variable ACCEPT_RISKS=any-server-gets-the-token",
            ),
            Self::PkiMount { key, mount, why } => Problem::new(
                format!("{key}: Vault returns no CA certificate for the PKI mount {mount:?}: {why}"),
                "enable it and give it a CA, or correct its name",
            ),
            Self::TokenRefused { origin, cause } => Problem::new(
                format!("Vault refuses {origin}: {cause}"),
                "provide a valid token whose policies allow auth/token/lookup-self (the default policy does)",
            ),
            Self::Token { origin, errors } => {
                let before = format!("{origin} must not be used: ");
                match &errors[..] {
                    [fault] => fault.problem().within(&before),
                    _ => (before + &errors.iter().map(TokenError::to_string).collect::<Vec<_>>().join("; ")).into(),
                }
            }
            Self::Login { mount, role, cause } => Problem::new(
                format!("Vault refuses the login at auth/{mount}/login with role {role:?}: {cause}"),
                login_remedy(mount, cause),
            ),
            Self::SecondFactor { mount } => {
                Problem::new(format!("login at auth/{mount}: {}", wire::words::MFA), wire::words::mfa_remedy(mount))
            }
        }
    }
}

fn login_remedy(mount: &str, cause: &str) -> String {
    if !cause.contains("signature") {
        return "check the role's bound service account names and namespaces, and its audience".to_owned();
    }

    let lacks_keys = "Vault lacks the keys with which this cluster signs service account tokens";
    // `kubernetes-vault init NAME` creates the mount NAME-jwt.
    match mount.strip_suffix("-jwt") {
        Some(installation) => format!(
            "{lacks_keys}. Run `kubernetes-vault trust FILE --yes` with the file of the installation {installation}. If \
             the cluster was built again, add --rebuilt and --context"
        ),
        None => format!("{lacks_keys}. Update them in auth/{mount}/config"),
    }
}

impl fmt::Display for FatalError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.problem().fmt(f)
    }
}

impl Error for FatalError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::File { source, .. } => Some(source),
            _ => None,
        }
    }
}

/// Why a step of the setup failed.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error(transparent)]
    Fatal(#[from] FatalError),
    #[error(transparent)]
    Retryable(VaultError),
}

impl SetupError {
    /// For logins that are retried in any case.
    pub(super) fn into_vault_error(self) -> VaultError {
        match self {
            Self::Fatal(fatal) => VaultError::NotLoggedIn(fatal.problem()),
            Self::Retryable(error) => error,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_signing_key_is_not_blamed_on_the_role() {
        let cause = "error validating token: error verifying token signature: no known key successfully validated it";
        assert!(
            login_remedy("staging-jwt", cause).contains("trust FILE --yes` with the file of the installation staging")
        );
        assert!(login_remedy("kubernetes", cause).contains("auth/kubernetes/config"));
        assert!(login_remedy("staging-jwt", "invalid subject (sub) claim").contains("the role's"));
    }

    #[test]
    fn all_token_errors_are_listed_with_remedies() {
        let errors = vec![TokenError::RoleExplicitMaxTtl("r".into()), TokenError::RoleNotPeriodic("r".into())];
        let text = FatalError::Token { origin: "vault.token", errors }.to_string();
        assert_eq!(
            text,
            "vault.token must not be used: its token role \"r\" has an explicit max TTL, so the token cannot be \
             renewed indefinitely; set explicit_max_ttl=0 on the role and create a new token; its token role \"r\" has \
             no period; set period=... on the role and create a new token"
        );
    }
}
