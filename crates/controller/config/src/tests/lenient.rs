//! Input that the Go version accepts must be accepted here, too.

use proptest::prelude::*;
use secrecy::ExposeSecret;

use super::*;
use tls::Ca;

fn mounts(yaml: &str) -> Vec<String> {
    match accept(yaml).vault.tls.roots {
        Ca::Pki { mounts, .. } => mounts,
        _ => panic!("no mounts"),
    }
}

fn https(yaml: &str) -> String {
    yaml.replace("http://", "https://")
}

#[test]
fn keys_without_case() {
    let config = accept(
        "VAULT: {ADDR: 'http://v', Token: t, WRAPPINGttl: 5s}
Kubernetes: {watchnamespace: Default, servicenamespace: a, SERVICE: b}
RAFTDIR: /r
",
    );
    assert_eq!(config.vault.wrapping_ttl.as_str(), "5s");
    assert_eq!(config.kubernetes.watch_namespace.exact(), Some("default"));
    assert_eq!(config.raft_dir, PathBuf::from("/r"));
}

#[test]
fn dotted_keys_are_nested_ones() {
    let config = accept(
        "vault.addr: https://vault
Vault: {token: t, tls.serverName: vault.internal}
vault.TLS: {vaultCABackends: root-ca}
vault.tls.caFingerprint: 0000000000000000000000000000000000000000000000000000000000000000
kubernetes.watchNamespace: a
kubernetes.serviceNamespace: b
kubernetes.service: c
log:
log.level: info
",
    );
    assert_eq!((config.vault.addr.as_str(), config.log.level), ("https://vault", Level::Info));
    assert_eq!(config.vault.tls.server_name.as_deref(), Some("vault.internal"));
    assert!(matches!(config.vault.tls.roots, Ca::Pki { fingerprints, .. } if fingerprints.len() == 1));
    assert_eq!(config.kubernetes.service, "c");

    // A duplicate is an error, in either notation.
    let error = reject(&format!("{MINIMAL}vault.addr: http://other\n"));
    assert_eq!((error.problems()[0].key.as_str(), error.problems()[0].line), ("vault.addr", Some(8)));
    assert!(error.to_string().contains("set twice"), "{error}");

    let list = warnings(&format!("{MINIMAL}vault.adr: x\n"));
    assert!(list[0].starts_with("vault.adr (line 8) is an unknown key"), "{list:?}");
}

#[test]
fn file_is_read_in_the_encodings_of_windows() {
    let load = |bytes: &[u8]| {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), bytes).unwrap();
        Config::load(&Source::file(file.path()))
    };

    let utf16: Vec<u8> = format!("\u{feff}{MINIMAL}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(load(&utf16).ok().unwrap().0.vault.addr.as_str(), "http://vault:8200");

    assert!(load(format!("\u{feff}{}", MINIMAL.trim_start()).as_bytes()).is_ok());

    for to_bytes in [u16::to_le_bytes, u16::to_be_bytes] {
        let without_mark: Vec<u8> = format!("# a\n{MINIMAL}").encode_utf16().flat_map(to_bytes).collect();
        let error = load(&without_mark).err().unwrap().to_string();
        assert!(error.contains("UTF-16 without a byte order mark: save the file as UTF-8"), "{error}");
    }

    // Not text at all.
    let error = load(&[0xff, 0xfe, b'a']).err().unwrap().to_string();
    assert!(error.contains("the file has a character that is not UTF-8"), "{error}");
    // Invalid UTF-8 is an error in a value, not in a comment.
    assert!(load(&[b"# caf\xe9\n", MINIMAL.as_bytes()].concat()).is_ok());

    let error = load(&[MINIMAL.as_bytes(), b"raftDir: /caf\xe9\n"].concat()).err().unwrap().to_string();
    assert!(error.contains("raftDir (line 8) has a character that is not UTF-8: save the file as UTF-8"), "{error}");
}

#[test]
fn scalar_for_a_list() {
    let with = |value: &str| https(&with_vault(&format!("tls: {{vaultCABackends: {value}}}")));
    assert_eq!(mounts(&with("root-ca")), ["root-ca"]);
    assert_eq!(mounts(&with("[root-ca]")), ["root-ca"]);
    assert_eq!(mounts(&with("'root-ca, team'")), ["root-ca", "team"]);
    assert_eq!(mounts(&with("7")), ["7"]);
    assert_eq!(accept(&https(&with_vault("tls: {VaultCABackends: []}"))).vault.tls.roots, Ca::Public);
}

#[test]
fn number_for_a_text() {
    let yaml = MINIMAL.replace("canary-token", "0123456").replace("Namespace: default", "Namespace: 1e3");
    let config = accept(&yaml.replace("  service:", "  service: 7\n#"));
    assert!(matches!(config.vault.login, Login::Token(token) if token.expose_secret() == "0123456"));
    assert_eq!(config.kubernetes.watch_namespace.exact(), Some("1e3"));
    assert_eq!(config.kubernetes.service, "7");

    let ttl = accept(&with_vault("wrappingTTL: 60")).vault.wrapping_ttl;
    assert_eq!(ttl.as_str(), "60");
}

#[test]
fn text_for_a_boolean() {
    for (value, want) in [
        ("true", true),
        ("\"true\"", true),
        ("TRUE", true),
        ("1", true),
        ("yes", true),
        ("on", true),
        ("false", false),
        ("'False'", false),
        ("0", false),
        ("no", false),
        ("", false),
        ("~", false),
    ] {
        let config = accept(&with_vault(&format!("skipTokenRoleNameValidation: {value}")));
        assert_eq!(config.vault.skip_token_role_name_validation, want, "{value}");
    }
}

#[test]
fn variables_are_expanded_after_parsing() {
    let env = |name: &str| match name {
        "ADDR" => Some("http://vault:8200".to_owned()),
        // This would add a key if variables were expanded before parsing.
        "TOKEN" => Some("x\", \"skipTokenRoleNameValidation\": \"true".to_owned()),
        "CA" => Some("one".to_owned()),
        _ => None,
    };

    let yaml = https(&MINIMAL.replace("http://vault:8200", "${ADDR}/p"));
    let (config, _) = Config::parse(&yaml, &env).ok().unwrap();
    assert_eq!(config.vault.addr.as_str(), "http://vault:8200/p");

    let yaml = MINIMAL.replace("canary-token", "\"$TOKEN\"");
    let keys = Config::parse(&yaml, &env).err().unwrap();
    assert_eq!(keys.problems()[0].key, "vault.token");

    let yaml = https(&with_vault("tls: {vaultCABackends: [$CA, two]}"));
    let (config, _) = Config::parse(&yaml, &env).ok().unwrap();
    let mounts = vec!["one".to_owned(), "two".to_owned()];
    assert_eq!(config.vault.tls.roots, Ca::Pki { mounts, fingerprints: Vec::new() });
}

#[test]
fn yaml_beyond_the_plain() {
    // Anchors and merge keys, which the Go version's parser had.
    let yaml = "
x-names: &names {serviceNamespace: a, service: b}
vault: {addr: 'http://v', token: !!str 42}
kubernetes:
  <<: *names
  service: mine
  watchNamespace: !local default
";
    let (config, warnings) = parse(yaml).ok().unwrap();
    assert_eq!(config.kubernetes.service_namespace, "a");
    assert_eq!(config.kubernetes.service, "mine");
    assert!(matches!(config.vault.login, Login::Token(token) if token.expose_secret() == "42"));
    assert_eq!(warnings.iter().map(|warning| warning.key.as_str()).collect::<Vec<_>>(), ["x-names"]);

    // Only the first document is read.
    let list = self::warnings(&format!("---\n{MINIMAL}---\nvault: 1\n"));
    assert!(list.len() == 1 && list[0].contains("more than one YAML document"), "{list:?}");

    // JSON is YAML; so is a file with Windows' line ends.
    accept(
        "{\"vault\": {\"addr\": \"http://v\", \"token\": \"t\"}, \"kubernetes\": {\"watchNamespace\": \"a\", \
            \"serviceNamespace\": \"b\", \"service\": \"c\"}}",
    );
    accept(&MINIMAL.replace('\n', "\r\n"));
}

proptest! {
    /// Pods get the address byte for byte.
    #[test]
    fn address_is_kept(host in "[A-Za-z][A-Za-z0-9]{0,8}", port in 1..=65535_u16, path in "(/[a-zA-Z0-9._~-]{0,5}){0,3}") {
        let addr = format!("http://{host}:{port}{path}");
        let config = accept(&MINIMAL.replace("http://vault:8200", &addr));
        prop_assert_eq!(config.vault.addr.as_str(), addr);
    }

    /// No input makes the parser panic.
    #[test]
    fn never_panics(yaml in "[ a-z:{}\\[\\]\"'|>&*!~<$\\-\n#,?%@`]{0,60}") {
        drop(parse(&yaml));
        drop(parse(&format!("vault:\n  addr: {yaml}\n")));
    }
}
