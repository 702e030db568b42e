//! The environment variables, and their errors.

use super::*;
use crate::context::Context;
use crate::exit::Cause;
use crate::secrets::plan;
use crate::variables::normalized;

/// As `main` does, with another directory for the credentials.
fn open(env: &[(&str, &str)]) -> Result<Context, ExitError> {
    let directory = tempfile::tempdir().unwrap();
    let get = |name: &str| normalized(env.iter().find(|(key, _)| *key == name)?.1.to_owned());
    let config = Config { credentials_path: directory.path().into(), ..Config::read(&get, Command::Init)? };
    Context::open(config, plan::read(&get, Command::Init)?)
}

fn read(env: &[(&str, &str)]) -> Result<Config, ExitError> {
    Ok(open(env)?.config)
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
    assert_eq!(credentials_path(&|_| None), PathBuf::from("/var/run/secrets/boostport.com"));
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
    let env = [("VAULT_ROLE_ID", "r\n"), ("VAULT_ADDR", "http://vault\r\n"), ("TIMEOUT", "1s\n"), ("POD_UID", "\n")];
    let config = read(&env).ok().unwrap();
    assert!(matches!(config.login, LoginMethod::AppRole(role) if *role.role_id == "r" && role.pod.uid.is_none()));
    assert_eq!(config.timeout, SignedDuration::from_secs(1));
    assert_eq!(config.vault_addr.map(|address| address.text).as_deref(), Some("http://vault"));
}

#[test]
fn byte_order_mark_is_removed_from_a_bundle() {
    let pem = rcgen::generate_simple_self_signed(vec!["ca".to_owned()]).unwrap().cert.pem();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), format!("\u{feff}{pem}")).unwrap();
    let context = open(&[ROLE, ("VAULT_CACERT", file.path().to_str().unwrap())]).ok().unwrap();
    assert_eq!(context.vault_cas(), Some(pem.into_bytes()));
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

    for timeout in ["5", "abc", "5d"] {
        let expected = format!(
            "Invalid timeout ({timeout}): write a duration such as 500ms, 90s or 1h30m, with h as the largest unit."
        );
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
    assert!(error(&[ROLE, ("VAULT_TLS_KEY_EXCHANGE", "classic")]).contains("VAULT_TLS_KEY_EXCHANGE must be"));
}

#[test]
fn log_level_ignores_letter_case() {
    let level = |value: &'static str| debug_wanted(&|_| normalized(value.to_owned())).ok();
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
fn pod_that_names_vault_ignores_the_pushed_key_exchange() {
    let body = br#"{"token":"t","creationTime":"2026-11-23T13:57:34Z","vaultAddr":"https://vault",
        "vaultKeyExchange":"classical"}"#;
    let push = Push::decode(body).ok().unwrap();
    let pushed = |env: &[(&str, &str)]| read(&[&[ROLE], env].concat()).ok().unwrap().pushed_key_exchange(&push);

    assert_eq!(pushed(&[]).as_deref(), Some("classical"));
    assert_eq!(pushed(&[("VAULT_ADDR", "https://vault")]), None);

    let ca = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&ca, rcgen::generate_simple_self_signed([]).unwrap().cert.pem()).unwrap();
    assert_eq!(pushed(&[("VAULT_CACERT", ca.path().to_str().unwrap())]), None);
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

const LOGIN: [(&str, &str); 2] = [("VAULT_AUTH_ROLE", "web"), ("VAULT_ADDR", "http://vault")];

#[test]
fn role_id_wins_over_a_role() {
    assert!(matches!(read(&LOGIN).ok().unwrap().login, LoginMethod::ServiceAccount(_)));
    assert!(matches!(read(&[LOGIN[0], ROLE]).ok().unwrap().login, LoginMethod::AppRole(_)));
}

#[test]
fn invalid_variables_of_a_login_are_named() {
    assert!(error(&LOGIN[..1]).contains("needs VAULT_ADDR"));
    for (variable, words) in [
        (("RETRIEVE_TOKEN", "false"), "RETRIEVE_TOKEN cannot be false"),
        (("VAULT_AUTH_MOUNT", "a/../b"), "Invalid VAULT_AUTH_MOUNT"),
        (("VAULT_AUTH_MOUNT", "a?b"), "Invalid VAULT_AUTH_MOUNT"),
        (("VAULT_AUTH_METHOD", "oidc"), "Invalid VAULT_AUTH_METHOD"),
        (("VAULT_CACERT_BYTES", "text"), "VAULT_CACERT_BYTES"),
    ] {
        assert!(error(&[LOGIN[0], LOGIN[1], variable]).contains(words), "{variable:?}");
    }
}

#[test]
fn on_change_needs_secrets_and_a_way_to_act() {
    let files = ("SECRET_FILES", "a=secret/a#b");
    let url = ("ON_CHANGE", "http://localhost:9090/-/reload");
    assert!(read(&[ROLE, files, url]).is_ok());
    assert!(error(&[ROLE, url]).contains("no effect without secrets"));
    assert!(error(&[ROLE, ("SECRET_ENV", "app/A=secret/a#b"), url]).contains("needs files"));
    assert!(error(&[ROLE, files, ("ON_CHANGE", "restart")]).contains("IDENTITY_PATH"));
}
