//! The configuration: plain data, read from environment variables once at startup.
//!
//! Variables are checked in the order of the Go version, so that the same error gives the same message.

use std::path::PathBuf;
use std::time::Duration;

use crypto::KeyExchange;
use jiff::SignedDuration;
use rustls::pki_types::ServerName;
use wire::proxies::Proxies;
use wire::{Push, duration};
use zeroize::Zeroizing;

use crate::exit::ExitError;
use crate::net::endpoint::{Endpoint, EndpointError};
use crate::net::proxy::Proxy;
use crate::net::reload_url::ReloadUrl;
use crate::variables::{Command, Get, flag, interval, invalid};

const CREDENTIALS_PATH: &str = "/var/run/secrets/boostport.com";
const TIMEOUT: &str = "5m";
const AUTH_MOUNT: &str = "kubernetes";
const AUTH_TOKEN_PATH: &str = "/var/run/secrets/vault-login/token";

/// One request to Vault for each pod in this time. It is also the longest that a revoked token stays in the file.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(300);

/// Which credentials are written for the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Log in, write `vault-token`.
    Token,
    /// Unwrap, write `vault-secret-id`.
    SecretId,
    /// Write `vault-wrapped-secret-id`; Vault is never called.
    WrappedSecretId,
}

#[derive(Clone)]
pub(crate) struct Address {
    pub(crate) text: String,
    pub(crate) endpoint: Endpoint,
}

#[derive(Clone)]
pub(crate) enum LoginMethod {
    AppRole(AppRole),
    /// The pod logs in by itself, and gets no push.
    ServiceAccount(ServiceAccount),
}

#[derive(Clone)]
pub(crate) struct AppRole {
    pub(crate) role_id: Zeroizing<String>,
    /// CALL_AFTER: when to call the controller, if no push has come.
    pub(crate) call_after: Option<Duration>,
    pub(crate) pod: PodIdentity,
}

/// POD_NAME, POD_NAMESPACE and POD_UID from the downward API.
#[derive(Clone, Default)]
pub(crate) struct PodIdentity {
    pub(crate) name: Option<String>,
    pub(crate) namespace: Option<String>,
    pub(crate) uid: Option<String>,
}

#[derive(Clone)]
pub(crate) struct ServiceAccount {
    /// VAULT_AUTH_ROLE.
    pub(crate) role: String,
    /// VAULT_AUTH_MOUNT, without `auth/`.
    pub(crate) mount: String,
    /// VAULT_AUTH_METHOD says so. The pod's token may then be one that JWT auth must not get.
    pub(crate) is_kubernetes_auth: bool,
    /// VAULT_AUTH_TOKEN_PATH.
    pub(crate) token_path: PathBuf,
    pub(crate) address: Address,
}

#[derive(Clone)]
pub(crate) enum VaultCas {
    /// VAULT_CACERT.
    File(String),
    /// VAULT_CACERT_BYTES.
    Text(String),
}

/// How the application learns of new values.
pub(crate) enum OnChange {
    /// The controller restarts the pod's workload.
    Restart,
    /// `keep` exits, and the kubelet restarts all containers of the pod.
    RestartContainers,
    Reload(ReloadUrl),
}

pub(crate) struct Config {
    pub(crate) command: Command,
    pub(crate) login: LoginMethod,
    pub(crate) credentials_path: PathBuf,
    pub(crate) identity_path: Option<String>,
    pub(crate) mode: Mode,
    pub(crate) timeout: SignedDuration,
    /// VAULT_ADDR. Like the next four, it overrides the push.
    pub(crate) vault_addr: Option<Address>,
    /// VAULT_TLS_SERVER_NAME: the name that Vault's certificate must have.
    pub(crate) server_name: Option<String>,
    /// VAULT_TLS_KEY_EXCHANGE.
    pub(crate) key_exchange: Option<KeyExchange>,
    pub(crate) vault_cas: Option<VaultCas>,
    pub(crate) vault_namespace: Option<String>,
    /// BARE_TOKEN: also write the token alone.
    pub(crate) bare_token: bool,
    /// REVOKE_TOKEN: `keep` revokes the token when it is stopped.
    pub(crate) revoke_token: bool,
    /// TOKEN_CHECK_INTERVAL: how often `keep` asks whether the token was revoked.
    pub(crate) check_interval: Duration,
    pub(crate) on_change: Option<OnChange>,
    pub(crate) proxies: Proxies,
    /// SSL_CERT_FILE: replaces the built-in public roots.
    pub(crate) public_roots: Option<PathBuf>,
}

/// Whether debug lines are logged. Read first, because errors in other variables are logged.
pub(crate) fn debug_wanted(get: Get<'_>) -> Result<bool, ExitError> {
    match get("LOG_LEVEL").map(|level| level.to_ascii_lowercase()).as_deref() {
        None | Some("debug") => Ok(true),
        Some("error") => Ok(false),
        Some(_) => Err(invalid("Invalid LOG_LEVEL. Valid values are \"debug\" and \"error\".")),
    }
}

pub(crate) fn credentials_path(get: Get<'_>) -> PathBuf {
    get("CREDENTIALS_PATH").as_deref().unwrap_or(CREDENTIALS_PATH).into()
}

impl Config {
    pub(crate) fn read(get: Get<'_>, command: Command) -> Result<Self, ExitError> {
        if get("VAULT_ROLE_ID").is_none() && get("VAULT_AUTH_ROLE").is_none() {
            return Err(invalid("The VAULT_ROLE_ID environment variable must be set."));
        }

        let mode = match (is_true(get("RETRIEVE_TOKEN")), is_true(get("UNWRAP_SECRET"))) {
            (true, true) => Mode::Token,
            (true, false) => return Err(invalid("UNWRAP_SECRET cannot be false if RETRIEVE_TOKEN is true.")),
            (false, true) => Mode::SecretId,
            (false, false) => Mode::WrappedSecretId,
        };

        let timeout = get("TIMEOUT").unwrap_or_else(|| TIMEOUT.to_owned());
        let timeout = duration::parse(&timeout).map_err(|e| invalid(format!("Invalid timeout ({timeout}): {e}.")))?;
        let vault_addr = get("VAULT_ADDR").map(parse_vault_addr).transpose()?;

        let server_name = get("VAULT_TLS_SERVER_NAME");
        if server_name.as_deref().is_some_and(|name| ServerName::try_from(name).is_err()) {
            return Err(invalid("Invalid VAULT_TLS_SERVER_NAME: it is not a host name or an IP address."));
        }

        let key_exchange = get(KeyExchange::VARIABLE).map(|name| name.parse::<KeyExchange>()).transpose();
        let key_exchange = key_exchange.map_err(|why| invalid(format!("{why}.")))?;

        let login = match get("VAULT_ROLE_ID") {
            Some(role_id) => LoginMethod::AppRole(AppRole::read(get, role_id)?),
            None => LoginMethod::ServiceAccount(ServiceAccount::read(get, mode, vault_addr.clone())?),
        };

        let ca_text = get("VAULT_CACERT_BYTES").filter(|_| matches!(login, LoginMethod::ServiceAccount(_)));
        let proxies = Proxies::read(get);
        if let Some(address) = &vault_addr
            && mode != Mode::WrappedSecretId
        {
            // Vault will certainly be called at this address, so an unusable proxy is reported now.
            Proxy::choose(&proxies, &address.endpoint).map_err(|why| invalid(format!("{why}.")))?;
        }

        Ok(Self {
            command,
            login,
            credentials_path: credentials_path(get),
            identity_path: get("IDENTITY_PATH"),
            mode,
            timeout,
            vault_addr,
            server_name,
            key_exchange,
            vault_cas: get("VAULT_CACERT").map(VaultCas::File).or(ca_text.map(VaultCas::Text)),
            vault_namespace: get("VAULT_NAMESPACE"),
            bare_token: flag(get, "BARE_TOKEN", false)?,
            revoke_token: flag(get, "REVOKE_TOKEN", true)?,
            check_interval: interval(get, "TOKEN_CHECK_INTERVAL", TOKEN_CHECK_INTERVAL)?,
            on_change: get("ON_CHANGE").as_deref().map(parse_on_change).transpose()?,
            proxies,
            public_roots: get("SSL_CERT_FILE").map(PathBuf::from),
        })
    }

    /// Vault's address, and the name in its certificate if that is not the host.
    pub(crate) fn vault_endpoint(&self, push: &Push) -> Result<(Endpoint, Option<String>), EndpointError> {
        let pushed = Endpoint::parse(&push.vault_addr);
        let endpoint = match &self.vault_addr {
            Some(own) => own.endpoint.clone(),
            None => pushed.clone()?,
        };

        // The server name in the push belongs to the address in the push.
        let is_same = pushed.is_ok_and(|pushed| pushed.same_server(&endpoint));
        let pushed_name = push.vault_server_name.as_ref().filter(|_| is_same);
        Ok((endpoint, self.server_name.as_ref().or(pushed_name).cloned()))
    }

    /// A pod that names Vault's address or its CA does not let the sender of a push weaken that connection.
    pub(crate) fn pushed_key_exchange(&self, push: &Push) -> Option<String> {
        push.vault_key_exchange.clone().filter(|_| self.vault_addr.is_none() && self.vault_cas.is_none())
    }

    /// Log lines about the environment variables that override a push.
    pub(crate) fn overrides(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(address) = &self.vault_addr {
            lines.push(format!("VAULT_ADDR is set: {} overrides the push.", address.endpoint));
        }
        if let Some(name) = &self.server_name {
            lines.push(format!("VAULT_TLS_SERVER_NAME is set: Vault's certificate must be for {name}."));
        }

        if self.vault_cas.is_some() {
            lines.push("VAULT_CACERT is set: it overrides the push.".to_owned());
        }
        if let Some(namespace) = &self.vault_namespace {
            lines.push(format!("VAULT_NAMESPACE is set: {namespace} overrides the push."));
        }

        lines
    }
}

impl AppRole {
    fn read(get: Get<'_>, role_id: String) -> Result<Self, ExitError> {
        Ok(Self {
            role_id: Zeroizing::new(role_id),
            call_after: get("CALL_AFTER").as_deref().map(parse_call_after).transpose()?,
            pod: PodIdentity { name: get("POD_NAME"), namespace: get("POD_NAMESPACE"), uid: get("POD_UID") },
        })
    }
}

impl ServiceAccount {
    fn read(get: Get<'_>, mode: Mode, address: Option<Address>) -> Result<Self, ExitError> {
        let address = address.ok_or_else(|| invalid("VAULT_AUTH_ROLE needs VAULT_ADDR: no push names Vault."))?;
        if mode != Mode::Token {
            return Err(invalid("VAULT_AUTH_ROLE gives a token and no secret_id, so RETRIEVE_TOKEN cannot be false."));
        }

        let written = get("VAULT_AUTH_MOUNT").unwrap_or_else(|| AUTH_MOUNT.to_owned());
        let mount = written.trim_matches('/');
        let mount = mount.strip_prefix("auth/").unwrap_or(mount);
        if !mount.split('/').all(is_path_part) {
            return Err(invalid(format!("Invalid VAULT_AUTH_MOUNT ({written}): write a path such as {AUTH_MOUNT}.")));
        }

        let is_kubernetes_auth = match get("VAULT_AUTH_METHOD").as_deref() {
            Some("kubernetes") => true,
            Some("jwt") | None => false,
            Some(other) => {
                return Err(invalid(format!("Invalid VAULT_AUTH_METHOD ({other}): write kubernetes or jwt.")));
            }
        };

        let token_path = get("VAULT_AUTH_TOKEN_PATH").as_deref().unwrap_or(AUTH_TOKEN_PATH).into();
        Ok(Self {
            role: get("VAULT_AUTH_ROLE").unwrap_or_default(),
            mount: mount.to_owned(),
            is_kubernetes_auth,
            token_path,
            address,
        })
    }
}

fn is_path_part(part: &str) -> bool {
    !matches!(part, "" | "." | "..") && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
}

fn is_true(value: Option<String>) -> bool {
    !value.is_some_and(|value| value.eq_ignore_ascii_case("false"))
}

fn parse_call_after(text: &str) -> Result<Duration, ExitError> {
    let after = duration::parse(text).map_err(|e| invalid(format!("Invalid CALL_AFTER ({text}): {e}.")))?;
    Ok(Duration::try_from(after).unwrap_or_default())
}

fn parse_vault_addr(text: String) -> Result<Address, ExitError> {
    let endpoint = Endpoint::parse(&text).map_err(|e| invalid(format!("Invalid VAULT_ADDR: {e}.")))?;
    Ok(Address { text, endpoint })
}

fn parse_on_change(text: &str) -> Result<OnChange, ExitError> {
    match text {
        "restart" => Ok(OnChange::Restart),
        "restart-containers" => Ok(OnChange::RestartContainers),
        url => ReloadUrl::parse(url).map(OnChange::Reload).ok_or_else(|| {
            invalid("Invalid ON_CHANGE. Write restart, restart-containers, or a URL on loopback such as http://127.0.0.1:9090/-/reload.")
        }),
    }
}

#[cfg(test)]
mod tests;
