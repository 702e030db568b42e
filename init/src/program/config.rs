//! The configuration, read from environment variables once at startup.
//!
//! Variables are checked in the order of the Go version, so that the same error gives the same message.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::SignedDuration;
use rustls::pki_types::ServerName;
use wire::{Push, duration};
use zeroize::Zeroizing;

use crate::exit::Failure;
use crate::files::ca_file::CaFile;
use crate::files::identity_volume::IdentityVolume;
use crate::net::endpoint::{Endpoint, EndpointError};
use crate::net::proxy::Proxies;
use crate::receive::recipient::Identity;
use crate::secrets::{Plan, check_objects};
use crate::variables::{Command, flag, interval, invalid};

const CREDENTIALS_PATH: &str = "/var/run/secrets/boostport.com";
const TIMEOUT: &str = "5m";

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

pub(crate) struct Config {
    pub(crate) role_id: Zeroizing<String>,
    pub(crate) credentials_path: PathBuf,
    pub(crate) mode: Mode,
    pub(crate) timeout: SignedDuration,
    /// VAULT_ADDR: overrides the push.
    pub(crate) vault_addr: Option<Address>,
    /// VAULT_TLS_SERVER_NAME: the name that Vault's certificate must have; overrides the push.
    pub(crate) server_name: Option<String>,
    /// VAULT_CACERT: overrides the push.
    ca_file: Option<CaFile>,
    /// VAULT_NAMESPACE: overrides the push.
    pub(crate) vault_namespace: Option<String>,
    pub(crate) identity: Identity,
    /// With it, only an authenticated controller may push.
    pub(crate) identity_volume: Option<IdentityVolume>,
    /// CALL_AFTER: when to call the controller, if no push has come.
    pub(crate) call_after: Option<Duration>,
    /// BARE_TOKEN: also write the token alone.
    pub(crate) bare_token: bool,
    /// REVOKE_TOKEN: `keep` revokes the token when it is stopped.
    pub(crate) revoke_token: bool,
    /// TOKEN_CHECK_INTERVAL: how often `keep` asks whether the token was revoked.
    pub(crate) check_interval: Duration,
    /// With UNRESOLVED_REFERENCES=warn: which references the pod reads as text.
    pub(crate) unresolved: Option<String>,
    /// SECRET_FILES, SECRET_ENV and SECRET_RESOLVE, unless all are empty.
    pub(crate) secrets: Option<Arc<Plan>>,
    pub(crate) proxies: Proxies,
    /// SSL_CERT_FILE: replaces the built-in public roots.
    pub(crate) public_roots: Option<PathBuf>,
}

/// Whether debug lines are logged. Read first, because errors in other variables are logged.
pub(crate) fn debug_wanted(get: impl Fn(&str) -> Option<String>) -> Result<bool, Failure> {
    match value(&get, "LOG_LEVEL").map(|level| level.to_ascii_lowercase()).as_deref() {
        None | Some("debug") => Ok(true),
        Some("error") => Ok(false),
        Some(_) => Err(invalid("Invalid LOG_LEVEL. Valid values are \"debug\" and \"error\".")),
    }
}

pub(crate) fn credentials_path(get: impl Fn(&str) -> Option<String>) -> PathBuf {
    value(&get, "CREDENTIALS_PATH").map_or_else(|| PathBuf::from(CREDENTIALS_PATH), PathBuf::from)
}

impl Config {
    pub(crate) fn read(get: impl Fn(&str) -> Option<String>, command: Command) -> Result<Self, Failure> {
        let get = |name: &str| value(&get, name);
        let role_id =
            get("VAULT_ROLE_ID").ok_or_else(|| invalid("The VAULT_ROLE_ID environment variable must be set."))?;
        let mode = match (is_true(get("RETRIEVE_TOKEN")), is_true(get("UNWRAP_SECRET"))) {
            (true, true) => Mode::Token,
            (true, false) => {
                return Err(invalid("UNWRAP_SECRET cannot be false if RETRIEVE_TOKEN is true."));
            }
            (false, true) => Mode::SecretId,
            (false, false) => Mode::WrappedSecretId,
        };
        let timeout = get("TIMEOUT").unwrap_or_else(|| TIMEOUT.to_owned());
        let timeout = duration::parse(&timeout).map_err(|e| invalid(format!("Invalid timeout ({timeout}): {e}.")))?;
        let vault_addr = match get("VAULT_ADDR") {
            Some(text) => {
                let endpoint = Endpoint::parse(&text).map_err(|e| invalid(format!("Invalid VAULT_ADDR: {e}.")))?;
                Some(Address { text, endpoint })
            }
            None => None,
        };
        let server_name = get("VAULT_TLS_SERVER_NAME");
        if server_name.as_deref().is_some_and(|name| ServerName::try_from(name).is_err()) {
            return Err(invalid("Invalid VAULT_TLS_SERVER_NAME: it is not a host name or an IP address."));
        }
        let ca_file = get("VAULT_CACERT").map(CaFile::open).transpose().map_err(|e| invalid(e.to_string()))?;
        let proxies = Proxies::read(&get);
        if let (Some(address), false) = (&vault_addr, mode == Mode::WrappedSecretId) {
            // Vault will certainly be called at this address, so an unusable proxy is reported now.
            proxies.for_target(&address.endpoint).map_err(|why| invalid(format!("{why}.")))?;
        }
        let credentials_path = credentials_path(get);
        let call_after = get("CALL_AFTER").map(|text| call_after(&text)).transpose()?;
        let identity_volume = IdentityVolume::open(get("IDENTITY_PATH"), &credentials_path)?;
        if call_after.is_some() && identity_volume.is_none() {
            return Err(invalid("CALL_AFTER needs the volume at IDENTITY_PATH: see docs/authentication.md."));
        }
        let uid = identity_volume.as_ref().map(|volume| volume.pod_uid.clone()).or_else(|| get("POD_UID"));
        Ok(Self {
            role_id: Zeroizing::new(role_id),
            credentials_path,
            mode,
            timeout,
            vault_addr,
            server_name,
            ca_file,
            vault_namespace: get("VAULT_NAMESPACE"),
            identity: Identity { name: get("POD_NAME"), namespace: get("POD_NAMESPACE"), uid },
            identity_volume,
            call_after,
            bare_token: flag(get, "BARE_TOKEN", false)?,
            revoke_token: flag(get, "REVOKE_TOKEN", true)?,
            check_interval: interval(get, "TOKEN_CHECK_INTERVAL", TOKEN_CHECK_INTERVAL)?,
            unresolved: if command == Command::Init { check_objects(&get)? } else { None },
            secrets: secrets(&get, mode, command)?,
            proxies,
            public_roots: get("SSL_CERT_FILE").map(PathBuf::from),
        })
    }

    pub(crate) fn discards_token(&self) -> bool {
        self.secrets.as_ref().is_some_and(|plan| plan.discard_token)
    }

    /// Zero if the pod has no secrets.
    pub(crate) fn refresh_interval(&self) -> Duration {
        self.secrets.as_ref().map(|plan| plan.refresh_interval).unwrap_or_default()
    }

    /// What VAULT_CACERT contains now.
    pub(crate) fn vault_cas(&self) -> Option<Vec<u8>> {
        self.ca_file.as_ref().map(CaFile::current)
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

    /// Log lines about the environment variables that override a push.
    pub(crate) fn overrides(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(address) = &self.vault_addr {
            lines.push(format!("VAULT_ADDR is set: {} overrides the push.", address.endpoint));
        }
        if let Some(name) = &self.server_name {
            lines.push(format!("VAULT_TLS_SERVER_NAME is set: Vault's certificate must be for {name}."));
        }
        if self.ca_file.is_some() {
            lines.push("VAULT_CACERT is set: it overrides the push.".to_owned());
        }
        if let Some(namespace) = &self.vault_namespace {
            lines.push(format!("VAULT_NAMESPACE is set: {namespace} overrides the push."));
        }
        lines
    }
}

/// An empty variable counts as unset. A trailing line end is removed: a Secret made with `echo` has one.
fn value(get: &impl Fn(&str) -> Option<String>, name: &str) -> Option<String> {
    let mut value = get(name)?;
    value.truncate(value.trim_end_matches(['\r', '\n']).len());
    (!value.is_empty()).then_some(value)
}

fn is_true(value: Option<String>) -> bool {
    !value.is_some_and(|value| value.eq_ignore_ascii_case("false"))
}

fn call_after(text: &str) -> Result<Duration, Failure> {
    let after = duration::parse(text).map_err(|e| invalid(format!("Invalid CALL_AFTER ({text}): {e}.")))?;
    Ok(Duration::try_from(after).unwrap_or_default())
}

fn secrets(get: &dyn Fn(&str) -> Option<String>, mode: Mode, command: Command) -> Result<Option<Arc<Plan>>, Failure> {
    let plan = Plan::read(get, command)?;
    if plan.is_some() && mode != Mode::Token {
        return Err(invalid("SECRET_FILES and SECRET_ENV need a token, so RETRIEVE_TOKEN cannot be false."));
    }
    Ok(plan.map(Arc::new))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exit::Cause;

    fn read(env: &[(&str, &str)]) -> Result<Config, Failure> {
        Config::read(|name| env.iter().find(|(key, _)| *key == name).map(|(_, v)| (*v).to_owned()), Command::Init)
    }

    fn error(env: &[(&str, &str)]) -> String {
        let failure = read(env).err().unwrap();
        assert_eq!(failure.cause, Cause::Configuration);
        failure.what
    }

    const ROLE: (&str, &str) = ("VAULT_ROLE_ID", "r");

    #[test]
    fn defaults_match_the_go_version() {
        let config = read(&[ROLE]).ok().unwrap();
        assert_eq!(config.mode, Mode::Token);
        assert_eq!(config.timeout, SignedDuration::from_mins(5));
        assert_eq!(config.credentials_path, PathBuf::from("/var/run/secrets/boostport.com"));
        assert_eq!(config.check_interval, Duration::from_secs(300));
        assert!(config.overrides().is_empty());
    }

    #[test]
    fn an_empty_variable_counts_as_unset() {
        assert_eq!(error(&[("VAULT_ROLE_ID", "")]), "The VAULT_ROLE_ID environment variable must be set.");
        let config = read(&[ROLE, ("TIMEOUT", ""), ("UNWRAP_SECRET", ""), ("VAULT_ADDR", "")]).ok().unwrap();
        assert_eq!(config.timeout, SignedDuration::from_mins(5));
        assert_eq!(config.mode, Mode::Token);
    }

    #[test]
    fn trailing_line_end_is_removed() {
        let env =
            [("VAULT_ROLE_ID", "r\n"), ("VAULT_ADDR", "http://vault\r\n"), ("TIMEOUT", "1s\n"), ("POD_UID", "\n")];
        let config = read(&env).ok().unwrap();
        assert_eq!((config.role_id.as_str(), config.timeout), ("r", SignedDuration::from_secs(1)));
        assert_eq!(config.vault_addr.map(|address| address.text).as_deref(), Some("http://vault"));
        assert_eq!(config.identity.uid, None);
    }

    #[test]
    fn byte_order_mark_is_removed_from_a_bundle() {
        let pem = rcgen::generate_simple_self_signed(vec!["ca".to_owned()]).unwrap().cert.pem();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), format!("\u{feff}{pem}")).unwrap();
        let config = read(&[ROLE, ("VAULT_CACERT", file.path().to_str().unwrap())]).ok().unwrap();
        assert_eq!(config.vault_cas(), Some(pem.into_bytes()));
    }

    #[test]
    fn only_false_in_any_letter_case_is_false() {
        for (retrieve, unwrap, mode) in [
            ("false", "true", Mode::SecretId),
            ("FALSE", "0", Mode::SecretId),
            ("False", "fAlSe", Mode::WrappedSecretId),
            ("0", "no", Mode::Token),
            ("false ", "1", Mode::Token),
        ] {
            let config = read(&[ROLE, ("RETRIEVE_TOKEN", retrieve), ("UNWRAP_SECRET", unwrap)]);
            assert_eq!(config.ok().unwrap().mode, mode, "{retrieve} {unwrap}");
        }
    }

    #[test]
    fn invalid_variables_are_named() {
        let expected = "UNWRAP_SECRET cannot be false if RETRIEVE_TOKEN is true.";
        assert_eq!(error(&[ROLE, ("UNWRAP_SECRET", "false"), ("TIMEOUT", "x")]), expected);
        for (timeout, expected) in [
            ("5", "Invalid timeout (5): time: missing unit in duration \"5\"."),
            ("abc", "Invalid timeout (abc): time: invalid duration \"abc\"."),
            ("5d", "Invalid timeout (5d): time: unknown unit \"d\" in duration \"5d\"."),
        ] {
            assert_eq!(error(&[ROLE, ("TIMEOUT", timeout)]), expected);
        }
        assert!(error(&[ROLE, ("REVOKE_TOKEN", "no")]).starts_with("Invalid REVOKE_TOKEN"));
        for interval in ["5", "0s", "999ms", "-1m"] {
            assert!(error(&[ROLE, ("TOKEN_CHECK_INTERVAL", interval)]).starts_with("Invalid TOKEN_CHECK_INTERVAL"));
        }
        assert!(error(&[ROLE, ("CALL_AFTER", "10")]).starts_with("Invalid CALL_AFTER"));
        assert!(error(&[ROLE, ("CALL_AFTER", "10s")]).contains("IDENTITY_PATH"));
        assert!(error(&[ROLE, ("VAULT_ADDR", "vault:8200")]).contains("VAULT_ADDR"));
        assert!(error(&[ROLE, ("VAULT_CACERT", "/nonexistent")]).contains("VAULT_CACERT"));
        assert!(error(&[ROLE, ("VAULT_CACERT", "/proc/self/status")]).contains("no PEM certificate"));
        assert!(error(&[ROLE, ("VAULT_TLS_SERVER_NAME", "a b")]).contains("VAULT_TLS_SERVER_NAME"));
    }

    #[test]
    fn log_level_ignores_letter_case() {
        let level = |value: &'static str| debug_wanted(move |_| Some(value.to_owned())).ok();
        for (value, debug) in [("debug", true), ("", true), ("DEBUG", true), ("error", false), ("Error", false)] {
            assert_eq!(level(value), Some(debug), "{value}");
        }
        assert_eq!(level("info"), None);
    }

    #[test]
    fn proxy_for_vault_addr_is_checked_at_startup() {
        let socks = ("HTTPS_PROXY", "socks5://proxy:1080");
        let (http, https) = (("VAULT_ADDR", "http://vault"), ("VAULT_ADDR", "https://vault"));
        assert!(read(&[ROLE, socks]).is_ok() && read(&[ROLE, socks, http]).is_ok());
        assert!(error(&[ROLE, socks, https]).starts_with("Invalid HTTPS_PROXY: SOCKS"));
        let not_asked = [ROLE, socks, https, ("RETRIEVE_TOKEN", "false"), ("UNWRAP_SECRET", "false")];
        assert!(read(&not_asked).is_ok(), "Vault is never asked");
    }

    #[test]
    fn pushed_server_name_needs_the_pushed_address() {
        let body = br#"{"token":"t","creationTime":"2026-11-23T13:57:34Z","vaultAddr":"https://10.0.0.1:8200",
            "vaultServerName":"vault.internal"}"#;
        let push = Push::decode(body).ok().unwrap();
        let name = |env: &[(&str, &str)]| {
            let config = read(&[&[ROLE], env].concat()).ok().unwrap();
            config.vault_endpoint(&push).ok().unwrap().1
        };
        let own = ("VAULT_TLS_SERVER_NAME", "vault.example");
        assert_eq!(name(&[]).as_deref(), Some("vault.internal"));
        assert_eq!(name(&[("VAULT_ADDR", "https://10.0.0.1:8200/")]).as_deref(), Some("vault.internal"));
        assert_eq!(name(&[("VAULT_ADDR", "https://vault.example:8200")]), None);
        assert_eq!(name(&[own]).as_deref(), Some("vault.example"));
        assert_eq!(name(&[own, ("VAULT_ADDR", "https://10.0.0.2:8200")]).as_deref(), Some("vault.example"));
    }
}
