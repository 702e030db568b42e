//! The keys and their rules.

use secrecy::ExposeSecret;

use super::*;
use tls::Ca;
use tls::x509::Fingerprint;

#[test]
fn defaults() {
    let config = accept(MINIMAL);
    assert_eq!(config.raft_dir, PathBuf::from("/var/lib/kubernetes-vault/"));
    assert_eq!(config.vault.addr.as_str(), "http://vault:8200");
    assert!(!config.vault.addr.is_https());
    assert!(matches!(&config.vault.login, Login::Token(token) if token.expose_secret() == "canary-token"));
    assert!(!config.vault.skip_token_role_name_validation);
    assert_eq!(config.vault.namespace, None);

    assert_eq!(config.vault.approle_mount, "approle");
    assert_eq!(config.vault.wrapping_ttl.as_str(), "60s");
    assert_eq!(config.vault.tls, VaultTls { roots: Ca::Public, server_name: None, client: None });
    assert_eq!(config.kubernetes.watch_namespace.exact(), Some("default"));
    assert_eq!(config.kubernetes.service_namespace, "kube-system");
    assert_eq!(config.kubernetes.service, "kubernetes-vault");
    assert_eq!(config.prometheus, Prometheus { address: ListenAddr::port(80), tls: None });
    assert_eq!(config.health.address, ListenAddr::port(8080));
    assert_eq!(config.log, Log { level: Level::Debug, format: Format::Text });
}

#[test]
fn every_key_is_read() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("file.pem");
    std::fs::write(&file, "x").unwrap();

    let pin = "AB:".repeat(31) + "ab";
    let yaml = format!(
        "raftDir: /raft
vault:
  addr: https://Vault.example:8200/
  kubernetesAuth: {{mount: /k8s/, role: broker, tokenPath: {file}}}
  skipTokenRoleNameValidation: true
  namespace: /org/team/
  approleMount: /team/approle/
  wrappingTTL: 1m30s
  tls:
    vaultCABackends: [root-ca, /team/pki/]
    caFingerprint: {pin}
    serverName: vault.internal
    clientCert: {file}
    clientKey: {file}
kubernetes: {{watchNamespace: \"~^team-\", serviceNamespace: ns, service: svc}}
prometheus:
  address: 127.0.0.1:9090
  tls: {{vaultCertBackend: pki, vaultCertRole: metrics, vaultCABackends: [root-ca]}}
health: {{address: \"[::1]:8081\"}}
log: {{level: WARN, format: json}}
",
        file = file.display()
    );
    let config = accept(&yaml);
    assert_eq!(config.raft_dir, PathBuf::from("/raft"));
    assert!(config.kubernetes.watch_namespace.matches("team-a"));

    let tls = config.prometheus.tls.unwrap();
    let certificate = ServingCertificate::VaultPki { mount: "pki".to_owned(), role: "metrics".to_owned() };
    assert_eq!(tls.certificate, certificate);
    assert_eq!(tls.clients, Some(ClientCas::VaultPki(vec!["root-ca".to_owned()])));
    assert_eq!(config.prometheus.address.to_string(), "127.0.0.1:9090");
    assert_eq!(config.health.address.to_string(), "[::1]:8081");
    assert_eq!(config.log, Log { level: Level::Warn, format: Format::Json });

    check_vault(&config.vault, &file);
}

fn check_vault(vault: &Vault, file: &std::path::Path) {
    // The text is unchanged, although the parsed URL is in lower case.
    assert_eq!(vault.addr.as_str(), "https://Vault.example:8200/");
    assert_eq!(vault.addr.url().host_str(), Some("vault.example"));

    let Login::Kubernetes(login) = &vault.login else { panic!("another login") };
    assert_eq!((login.mount.as_str(), login.role.as_str(), login.token_path.as_path()), ("k8s", "broker", file));
    assert!(vault.skip_token_role_name_validation);
    assert_eq!(vault.namespace.as_deref(), Some("org/team"));
    assert_eq!(vault.approle_mount, "team/approle");
    assert_eq!(vault.wrapping_ttl.as_str(), "1m30s");

    let mounts = vec!["root-ca".to_owned(), "team/pki".to_owned()];
    assert_eq!(vault.tls.roots, Ca::Pki { mounts, fingerprints: vec![Fingerprint([0xab; 32])] });
    assert_eq!(vault.tls.server_name.as_deref(), Some("vault.internal"));
    assert_eq!(vault.tls.client, Some(tls::ClientCertificate { certificate: file.to_owned(), key: file.to_owned() }));
}

#[test]
fn exactly_one_login() {
    let error = reject(&with_login("")).to_string();
    for key in ["vault.token ", "vault.tokenFile", "vault.kubernetesAuth"] {
        assert!(error.contains(key), "{key}: {error}");
    }

    let error = reject(&with_vault("tokenFile: /etc/hosts")).to_string();
    assert!(error.contains("vault.token (line 3) and vault.tokenFile are both set"), "{error}");

    let error = reject(&with_vault("kubernetesAuth: {role: r, tokenPath: /etc/hosts}")).to_string();
    assert!(error.contains("vault.token (line 3) and vault.kubernetesAuth are both set"), "{error}");

    let yaml = with_vault("tokenFile: /etc/hosts\nkubernetesAuth: {role: r, tokenPath: /etc/hosts}");
    let error = reject(&yaml).to_string();
    assert!(error.contains("vault.tokenFile and vault.kubernetesAuth are all set"), "{error}");

    // A key that is empty after expansion counts as unset.
    let (config, warnings) = parse(&with_vault("tokenFile: $UNSET\nkubernetesAuth:")).ok().unwrap();
    assert!(matches!(config.vault.login, Login::Token(_)));
    assert_eq!(warnings.len(), 1);
    assert!(matches!(accept(&with_login("tokenFile: /etc/hosts")).vault.login, Login::TokenFile(_)));
}

#[test]
fn kubernetes_auth() {
    let config = accept(&with_login("kubernetesAuth: {role: r, tokenPath: /etc/hosts}"));
    assert!(matches!(config.vault.login, Login::Kubernetes(auth) if auth.mount == "kubernetes"));

    for (flow, key) in [
        ("{mount: k8s, tokenPath: /etc/hosts}", "role"),
        ("{role: a/b, tokenPath: /etc/hosts}", "role"),
        ("{role: r, mount: a/../b, tokenPath: /etc/hosts}", "mount"),
        ("{role: r, tokenPath: /nonexistent}", "tokenPath"),
    ] {
        let yaml = with_login(&format!("kubernetesAuth: {flow}"));
        assert_eq!(problem_keys(&yaml), [format!("vault.kubernetesAuth.{key}")], "{flow}");
    }
}

#[test]
fn kubernetes_auth_reads_the_pods_token_by_default() {
    const DEFAULT: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";
    let yaml = with_login("kubernetesAuth: {role: r}");

    // The tests may run in a pod, which has this file.
    if std::fs::File::open(DEFAULT).is_ok() {
        assert!(matches!(accept(&yaml).vault.login, Login::Kubernetes(auth) if auth.token_path == *DEFAULT));
    } else {
        assert_eq!(problem_keys(&yaml), ["vault.kubernetesAuth.tokenPath"]);
        assert!(reject(&yaml).to_string().contains(DEFAULT));
    }
}

#[test]
fn token_is_one_word() {
    let yaml = with_login("token: |\n  hvs.abc\n");
    assert!(matches!(accept(&yaml).vault.login, Login::Token(token) if token.expose_secret() == "hvs.abc"));
    for token in ["a b", "a\\nb", "é", "a\\u0000"] {
        assert_eq!(problem_keys(&with_login(&format!("token: \"{token}\""))), ["vault.token"], "{token}");
    }
}

#[test]
fn addresses_of_vault() {
    let with = |addr: &str| MINIMAL.replace("http://vault:8200", addr);
    for addr in ["https://vault", "HTTPS://VAULT:8200", "http://[::1]:8200/prefix/"] {
        assert_eq!(accept(&with(addr)).vault.addr.as_str(), addr);
    }

    for addr in [
        "vault:8200",
        "vault",
        "ftp://vault",
        "http://",
        "\" http://vault\"",
        "\"http://vault\\n\"",
        "http:vault",
        "http://vault?x=1",
        "\"http://vault#x\"",
        "http://vault:99999",
        "unix:///run/vault",
        "http:///vault",
        "http://vault\\path",
        "https://u:p@vault:8200",
        "https://u:12/p@vault:8200",
        "https://vault:82OO",
    ] {
        let keys = match parse(&with(addr)) {
            Ok((config, _)) => panic!("{addr} taken as {}", config.vault.addr.url()),
            Err(error) => error.problems().iter().map(|p| p.key.clone()).collect::<Vec<_>>(),
        };
        assert_eq!(keys, ["vault.addr"], "{addr}");
    }
}

#[test]
fn grammar_of_values() {
    for (lines, key) in [
        ("wrappingTTL: 5M", "vault.wrappingTTL"),
        ("wrappingTTL: 0", "vault.wrappingTTL"),
        ("wrappingTTL: -1s", "vault.wrappingTTL"),
        ("approleMount: a/../b", "vault.approleMount"),
        ("approleMount: /", "vault.approleMount"),
        ("namespace: a b", "vault.namespace"),
        ("skipTokenRoleNameValidation: maybe", "vault.skipTokenRoleNameValidation"),
        ("tls: {serverName: \"a b\"}", "vault.tls.serverName"),
        ("tls: {required: true}", "vault.addr"),
        ("tls: {vaultCABackends: [a, ../b]}", "vault.tls.vaultCABackends[1]"),
        ("tls: {vaultCABackends: [a, \"\"]}", "vault.tls.vaultCABackends[1]"),
        ("tls: {vaultCABackends: a, caFingerprint: abcd}", "vault.tls.caFingerprint"),
        ("tls: {caFingerprint: abcd}", "vault.tls.caFingerprint"),
        ("tls: {vaultCABackends: a, caFingerprint: $UNSET}", "vault.tls.caFingerprint"),
        ("tls: {caCert: etc/hostname}", "vault.tls.caCert"),
        ("tls: {caCert: /nonexistent}", "vault.tls.caCert"),
        ("tls: {caCert: /tmp}", "vault.tls.caCert"),
        ("tls: {clientCert: /etc/hosts}", "vault.tls.clientCert"),
        ("tls: {clientKey: /etc/hosts}", "vault.tls.clientKey"),
        ("tls: {clientCert: /etc/hosts, clientKey: /nonexistent}", "vault.tls.clientKey"),
    ] {
        let mut keys = problem_keys(&with_vault(lines));
        keys.dedup();
        assert_eq!(keys, [key], "{lines}");
    }

    assert_eq!(problem_keys(&with_login("tokenFile: /nonexistent")), ["vault.tokenFile"]);
}

#[test]
fn grammar_of_values_elsewhere() {
    for (old, new, key) in [
        ("service: kubernetes-vault", "service: a/b", "kubernetes.service"),
        ("serviceNamespace: kube-system", "serviceNamespace: ..", "kubernetes.serviceNamespace"),
        ("watchNamespace: default", "watchNamespace: a/b", "kubernetes.watchNamespace"),
        ("watchNamespace: default", "watchNamespace: ~", "kubernetes.watchNamespace"),
    ] {
        assert_eq!(problem_keys(&MINIMAL.replace(old, new)), [key], "{new}");
    }

    for (section, key) in [
        ("log: {level: loud}", "log.level"),
        ("log: {format: xml}", "log.format"),
        ("health: {address: localhost:1}", "health.address"),
        ("prometheus: {address: 1.2.3.4}", "prometheus.address"),
        ("prometheus: {address: ':8080'}", "prometheus.address"),
        ("health: {address: 127.0.0.1:80}", "health.address"),
    ] {
        assert_eq!(problem_keys(&format!("{MINIMAL}{section}\n")), [key], "{section}");
    }
}

#[test]
fn unreadable_file_is_named() {
    let error = reject(&with_vault("tls: {caCert: /nonexistent/ca.pem}")).to_string();
    assert!(error.contains("vault.tls.caCert (line 4)") && error.contains("/nonexistent/ca.pem"), "{error}");
}

// The Go version does the same, but without a warning.
#[test]
fn empty_metrics_certificate_is_a_warning() {
    let yaml = with_prometheus("certFile: $UNSET, certKey: $UNSET");
    let (config, _) = parse(&yaml).ok().unwrap();
    assert_eq!(config.prometheus, Prometheus { address: ListenAddr::port(80), tls: None });
    let warnings = warnings(&yaml);
    assert!(warnings.iter().any(|warning| warning.contains("served without TLS")), "{warnings:?}");
}

#[test]
fn prometheus_tls() {
    let tls = accept(&with_prometheus("certFile: /not/there.pem, certKey: /not/there.key")).prometheus;
    assert_eq!(tls.address, ListenAddr::port(443));

    let tls = accept(&with_prometheus("certFile: /a, certKey: /b, caCert: /c")).prometheus.tls.unwrap();
    assert_eq!(tls.clients, Some(ClientCas::File("/c".into())));

    for (flow, keys) in [
        ("vaultCertBackend: pki", vec!["prometheus.tls.vaultCertBackend"]),
        ("vaultCertRole: r", vec!["prometheus.tls.vaultCertRole"]),
        ("certFile: /a", vec!["prometheus.tls.certFile"]),
        ("certKey: /a", vec!["prometheus.tls.certKey"]),
        ("certKey: /a, certFile: /b, vaultCertBackend: p, vaultCertRole: r", vec!["prometheus.tls.vaultCertBackend"]),
        ("certKey: /a, certFile: /b, vaultCABackends: a, caCert: /b", vec!["prometheus.tls.vaultCABackends"]),
        ("vaultCertBackend: a/../b, vaultCertRole: r, caCert: /c", vec!["prometheus.tls.vaultCertBackend"]),
        ("vaultCertBackend: a, vaultCertRole: r/s", vec!["prometheus.tls.vaultCertRole"]),
    ] {
        assert_eq!(problem_keys(&with_prometheus(flow)), keys, "{flow}");
    }
}

#[test]
fn role_in_approle_mount_is_a_warning() {
    let messages = warnings(&with_vault("approleMount: approle/role/web"));
    assert!(messages.iter().any(|warning| warning.contains("name the mount alone, such as approle")), "{messages:?}");
    assert!(warnings(&with_vault("approleMount: team/roles/approle")).is_empty());
}

#[test]
fn ca_config_map_labels_follow_kubernetes_rules() {
    let with = |labels: &str| format!("{MINIMAL}  caConfigMapLabels: [{labels}]\n");
    let labels = accept(&with("example.com/Team=a_B.c, empty=")).kubernetes.ca_config_map_labels;
    assert_eq!(Vec::from_iter(labels), [("empty".into(), String::new()), ("example.com/Team".into(), "a_B.c".into())]);

    let long = format!("a={}", "b".repeat(64));
    for invalid in ["team", "=a", "a/=b", "/a=b", "A.com/a=b", "a/b/c=d", "a=-b", "a=b=c", "a=b c", "ok=2", &long] {
        assert_eq!(problem_keys(&with(&format!("ok=1, {invalid}"))), ["kubernetes.caConfigMapLabels[1]"], "{invalid}");
    }
}

#[test]
fn several_namespaces_need_bindings_or_the_risk() {
    let pattern = MINIMAL.replace("watchNamespace: default", "watchNamespace: ~^team-");
    let refusal = accept(&pattern).required_bindings().unwrap_err().to_string();
    assert!(refusal.contains("ACCEPT_RISKS=any-pod-gets-any-approle"), "{refusal}");

    assert_eq!(accept(MINIMAL).required_bindings(), Ok(None));
    assert!(accept(&format!("{pattern}bindings: {{path: /a}}")).required_bindings().unwrap().is_some());
    assert!(accept(&format!("{pattern}acceptRisks: any-server-gets-the-token")).required_bindings().is_err());
    assert_eq!(accept(&format!("{pattern}acceptRisks: [any-pod-gets-any-approle]")).required_bindings(), Ok(None));
    assert_eq!(problem_keys(&format!("{pattern}acceptRisks: true")), ["acceptRisks"]);

    let both =
        |name: &str| (name == "ACCEPT_RISKS").then(|| "any-pod-gets-any-approle, any-server-gets-the-token".into());
    let (config, _) = Config::parse(&pattern, &both).unwrap();
    assert_eq!(config.accepted_risks, AcceptedRisks { no_bindings: true, unverified_ca: true });
}

#[test]
fn written_bindings_are_never_ignored() {
    for lines in [
        "binding: {path: /a}",
        "binding.path: /a",
        "bindingsPath: /a",
        "bindnigs: {path: /a}",
        "  bindings: {path: /a}",
        "bindings: {path: $UNSET}",
        "bindings: {paht: /a}",
        "bindings: {path: /a, enforced: true}",
        "bindings:\npath: /a",
    ] {
        let refusal = reject(&format!("{MINIMAL}{lines}\n")).to_string();
        assert!(refusal.contains("bindings.path"), "{lines}: {refusal}");
    }
}
