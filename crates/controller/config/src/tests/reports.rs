//! The texts of problems and warnings.

use proptest::prelude::*;

use super::*;
use crate::reference::KEYS;

/// All problems are in one message, each with its key, its line and what is accepted.
#[test]
fn everything_at_once() {
    let yaml = "\
vault:
  addr: vault:8200
  tokenFile: /nonexistent/token
  wrappingTTL: 5M
  WrappingTtl: 6M
  tls:
    caCert: [a]
kubernetes:
  watchNamespace: '~('
  service: {}
log: loud
";

    let error = reject(yaml);
    let found: Vec<(&str, Option<usize>)> = error.problems().iter().map(|p| (p.key.as_str(), p.line)).collect();
    assert_eq!(
        found,
        [
            ("vault.WrappingTtl", Some(5)),
            ("vault.addr", Some(2)),
            ("vault.tokenFile", Some(3)),
            ("vault.wrappingTTL", Some(4)),
            ("vault.tls.caCert", Some(7)),
            ("kubernetes.watchNamespace", Some(9)),
            ("kubernetes.serviceNamespace", None),
            ("kubernetes.service", Some(10)),
            ("kubernetes.service", Some(10)),
            ("log", Some(11)),
        ]
    );

    let text = error.to_string();
    assert!(
        text.starts_with("the configuration has 10 problems:\n\n* vault.WrappingTtl (line 5) is set twice"),
        "{text}"
    );
    assert_eq!(text.lines().count(), 2 + 10, "{text}");
}

#[test]
fn duplicates_at_every_level() {
    for (yaml, key, line) in [
        (format!("{MINIMAL}vault: {{}}\n"), "vault", 8),
        (with_vault("ADDR: http://x"), "vault.ADDR", 4),
        (with_prometheus("certFile: a, certKey: b, CERTKEY: c"), "prometheus.tls.CERTKEY", 9),
    ] {
        let error = reject(&yaml);
        let found = error.problems().iter().find(|p| p.to_string().contains("set twice"));
        let found = found.map(|p| (p.key.as_str(), p.line));
        assert_eq!(found, Some((key, Some(line))), "{error}");
    }
}

#[test]
fn lines_of_list_items_and_merged_keys() {
    let error = reject(&with_vault("tls:\n  vaultCABackends:\n    - a\n    - ../b"));
    assert_eq!(error.problems()[0].to_string().split(" must").next(), Some("vault.tls.vaultCABackends[1] (line 7)"));
    let error = reject(&MINIMAL.replace("  addr:", "  <<: {wrappingTTL: x}\n  addr:"));
    assert_eq!((error.problems()[0].key.as_str(), error.problems()[0].line), ("vault.wrappingTTL", Some(2)));
}

#[test]
fn unknown_key_is_a_warning_with_the_nearest() {
    for (yaml, start, nearest) in [
        (with_vault("adr: x"), "vault.adr (line 4)", "vault.addr"),
        (with_vault("aproleMount: x"), "vault.aproleMount (line 4)", "vault.approleMount"),
        (with_vault("tls: {caFile: x}"), "vault.tls.caFile (line 4)", "vault.tls.caCert"),
        (format!("{MINIMAL}watchNamespace: x\n"), "watchNamespace (line 8)", "kubernetes.watchNamespace"),
        (format!("{MINIMAL}promethius: {{tls: {{certFile: x}}}}\n"), "promethius (line 8)", "prometheus"),
        (format!("{MINIMAL}raft: {{secret: x}}\n"), "raft.secret (line 8)", "raft.secrets"),
        (format!("{MINIMAL}raft_dir: x\n"), "raft_dir (line 8)", "raftDir"),
    ] {
        let list = warnings(&yaml);
        assert_eq!(list.len(), 1, "{list:?}");
        assert!(list[0].starts_with(start), "{list:?}");
        assert!(list[0].ends_with(&format!("the nearest known key is {nearest}")), "{list:?}");
    }
}

/// The warning explains the problem.
#[test]
fn warnings_go_with_the_problems() {
    let error = reject(&MINIMAL.replace("  addr:", "  adr:")).to_string();
    assert!(error.starts_with("the configuration has 1 problem:\n\n* vault.addr is required"), "{error}");
    assert!(error.contains("\n\nand 1 warning:\n\n* vault.adr (line 2) is an unknown key"), "{error}");
}

/// Content after wrong indentation is not dropped silently.
#[test]
fn broken_rest_is_a_syntax_error() {
    let error = reject(&format!(" {MINIMAL}"));
    assert!(error.to_string().contains("is not valid YAML"), "{error}");
}

/// Characters that chats, web pages and text processors insert.
#[test]
fn pasted_character_is_named_with_its_line() {
    let with = |old: &str, new: &str| MINIMAL.replace(old, new);
    for (yaml, says) in [
        (with("  addr", "\taddr"), "the file (line 2) is indented with a tab: type spaces"),
        (with("  ", "\t"), "the file (line 2) is indented with a tab: type spaces"),
        (with("addr: ", "addr:\u{a0}"), "the file (line 2) has a no-break space (U+00A0): type an ordinary space"),
        (with("vault:\n", "vault:\u{a0}\n"), "the file (line 1) has a no-break space (U+00A0)"),
        (with("  addr", "\u{a0}\u{a0}addr"), "the file (line 2) has a no-break space (U+00A0)"),
        (with("addr", "addr\u{200b}"), "is an unknown key and is ignored; it has a hidden character"),
        (format!("```yaml\n{MINIMAL}```\n"), "the file (line 1) has a Markdown code fence (```): remove this line"),
        (with("default", "“default”"), "kubernetes.watchNamespace (line 5) has a curly quote (U+201C): type \""),
        (with("default", "‘~^team-’"), "kubernetes.watchNamespace (line 5) has a curly quote (U+2018): type '"),
        (format!("{MINIMAL}raftDir: “/data”\n"), "raftDir (line 8) has a curly quote"),
        (format!("{MINIMAL}raftDir: /data\u{a0}\n"), "raftDir (line 8) has a no-break space"),
        (
            with_vault("tls:\n  vaultCABackends:\n    – root-ca"),
            "vault.tls.vaultCABackends (line 5) has a dash (U+2013): type -",
        ),
        (with("addr:", "addr\u{ff1a}"), "has a wide colon (U+FF1A): type :"),
        (with("default", "default\u{200b}"), "has a hidden character (U+200B): delete it"),
    ] {
        let error = reject(&yaml).to_string();
        assert!(error.contains(says), "{says}: {error}");
    }

    // In a comment they are allowed.
    accept(&format!("# “vault” – a\u{a0}b\n{MINIMAL}"));
}

#[test]
fn odd_but_working() {
    let list = warnings(&with_vault("tls: {serverName: vault}"));
    assert!(list.len() == 1 && list[0].contains("vault.tls (line 4) has no effect"), "{list:?}");
    let list = warnings(&with_vault("approleMount: auth/approle"));
    assert!(list.len() == 1 && list[0].contains("auth/auth"), "{list:?}");
    let list = warnings(&with_vault("wrappingTTL: $UNSET"));
    assert!(list.len() == 1 && list[0].contains("counts as not set"), "{list:?}");
}

/// A secret at the wrong place is not repeated, neither as a path nor as a key.
#[test]
fn misplaced_secrets_are_not_repeated() {
    let secret = "hvs.CAESIJcanarycanarycanary";
    for yaml in [
        with_login(&format!("tokenFile: {secret}")),
        with_vault(&format!("{secret}: x\nwrappingTTL: x")),
        with_raft(&format!("tls: {{certFile: {secret}, certKey: /etc/hosts, caCert: /etc/hosts}}")),
        with_raft(&format!("secrets: [{secret}]")),
        with_raft(&format!("peers: ['{secret}:x'], heartbeat: {secret}, leaveOnTerminate: {secret}")),
        with_vault(&format!("tls: {{clientKey: \"-----BEGIN KEY-----\\n/{secret}\", clientCert: /etc/hosts}}")),
        // Syntax errors next to the secret.
        format!("vault:\n  token: {secret}\n  addr: [x\nkubernetes: }}\n"),
        format!("vault:\n  token: \"{secret}\n  addr: x\n"),
        format!("vault:\n  token: !!int {secret}\n"),
        format!("vault:\n  token: !!bool {secret}\n"),
        format!("vault:\n  token: *{secret}\n"),
        format!("vault:\n  ? [{secret}]\n  : x\n"),
        format!("vault:\n\ttoken: {secret}\n"),
        format!("vault:\n  token:{secret}\n"),
        secret.to_owned(),
        format!("- {secret}"),
    ] {
        let error = reject(&yaml);
        assert!(!format!("{error} {error:?}").contains("canary"), "{error}");
    }
}

#[test]
fn token_inside_a_path_is_not_printed() {
    let report = reject(&with_vault("tls: {caCert: /certs/hvs.CAESIJcanaryGGjMGDpYdaYbhRdr}")).to_string();
    assert!(report.contains("cannot be read") && !report.contains("canary"), "{report}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]
    /// No message repeats a secret, whatever its key and form.
    #[test]
    fn no_value_is_ever_printed(
        key in proptest::sample::select(KEYS.iter().map(|key| key.name).collect::<Vec<_>>()),
        secret in "[a-z0-9$ ~(*/{-]{0,6}canary7Q[a-z0-9)/*.-]{0,6}",
        form in 0..4,
    ) {
        // Messages name the paths of unreadable files. The test above checks that these are not secrets.
        let names_a_file =
            ["tokenFile", "tokenPath", "caCert", "clientCert", "clientKey", "raft.tls.certFile", "raft.tls.certKey"];
        prop_assume!(!names_a_file.iter().any(|name| key.ends_with(name)));
        let secret = match form {
            0 => format!("'{secret}'"),
            1 => secret,
            2 => format!("['{secret}', {{a: '{secret}'}}]"),
            _ => format!("{{a: '{secret}'}}"),
        };
        let mut yaml = String::new();
        for (depth, part) in key.split('.').enumerate() {
            yaml.push_str(&format!("\n{}{part}:", "  ".repeat(depth)));
        }
        yaml.push_str(&format!(" {secret}\n"));
        let text = match parse(&yaml) {
            Ok((_, warnings)) => format!("{warnings:?}"),
            Err(error) => format!("{error} {error:?}"),
        };
        prop_assert!(!text.contains("canary7Q"), "{}", text);
        // The same in a valid file, to see the warnings.
        let (_, warnings) = match parse(&format!("{MINIMAL}{yaml}")) {
            Ok(read) => read,
            Err(error) => {
                prop_assert!(!format!("{error:?}{error}").contains("canary7Q"), "{}", error);
                return Ok(());
            }
        };
        let text = format!("{warnings:?}");
        prop_assert!(!text.contains("canary7Q"), "{}", text);
    }
}

/// Each listed key is read by its section: an invalid list there is reported as a problem.
#[test]
fn every_listed_key_has_a_reader() {
    for key in KEYS.iter().map(|key| key.name) {
        let mut yaml = String::new();
        for (depth, part) in key.split('.').enumerate() {
            yaml.push_str(&format!("\n{}{part}:", "  ".repeat(depth)));
        }

        yaml.push_str(" [{a: b}]\n");
        let error = reject(&yaml);
        assert!(error.problems().iter().any(|p| p.key.starts_with(key)), "{key} is not read: {error}");
    }
}
