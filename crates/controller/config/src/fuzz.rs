//! Fuzz targets for the configuration file and its values.

use std::time::Duration;

use crate::yaml::tree::{self, Budget, Node, Value};
use crate::{Config, ListenAddr, PeerAddr, VaultAddr, WatchNamespace, WrappingTtl};

/// Each variable contains a token, which no message may repeat, whatever its key.
#[test]
fn configuration() {
    let seeds = [
        "vault:\n  addr: http://vault:8200\n  token: $TOKEN\n  wrappingTTL: 1m\n\
         kubernetes:\n  watchNamespace: default\n  serviceNamespace: &ns system\n  service: *ns\n",
        "vault: {addr: 'https://vault', token: \"${TOKEN}\", tls: {serverName: vault.svc}}\n\
         kubernetes.watchNamespace: Team-a\nkubernetes.serviceNamespace: a\nkubernetes.service: b # name\n\
         raftDir: /raft\nprometheus: {address: ':9102'}\nlog: {level: info}\n---\n",
    ];

    let env = |name: &str| (name != "ACCEPT_RISKS").then(|| "hvs.CAESIJcanaryGGjMGDpYdaYbhRdrEcoxC".to_owned());
    fuzzing::text(&seeds, |yaml| {
        let result = Config::parse(yaml, &env);
        let report = match &result {
            Ok((_, warnings)) => format!("{warnings:?}"),
            Err(error) => error.problems().first().map(|_| error.to_string()).expect("an error has a problem"),
        };
        assert!(!report.contains("canary") || yaml.contains("canary"), "{report}");
        result.ok().map(drop)
    });
}

fn count_nodes(node: &Node) -> usize {
    match &node.value {
        Value::Null | Value::Text(_) => 1,
        Value::List(items) => 1 + items.iter().map(count_nodes).sum::<usize>(),
        Value::Map(entries) => 1 + entries.iter().map(|(_, value)| 1 + count_nodes(value)).sum::<usize>(),
    }
}

/// The budget counts all nodes, also those of aliases and merges.
#[test]
fn yaml_limits() {
    const LIMIT: Budget = Budget { nodes: 40, bytes: 200 };

    let seeds =
        ["a: &x {b: [1, ~, 'c''[']}\nd: {<<: *x, e: !!str 2}\n", "- &y |\n  \"[\n- [*y, \"\\\"{\"] # [\n- ? k\n"];
    fuzzing::text(&seeds, |yaml| {
        let mut used = Budget::default();
        let (root, _) = tree::parse(yaml, &mut used, LIMIT).ok()?;
        assert!(used.is_within(LIMIT) && count_nodes(&root) <= used.nodes);
        Some(())
    });
}

/// Pods get the address as written, so it may contain nothing that the parser removes.
#[test]
fn vault_address() {
    fuzzing::text(&["https://Vault.svc:8200/prefix/", "http://[fd00::1]"], |text| {
        let address = VaultAddr::parse(text)?;
        assert!(address.as_str() == text && !text.contains(['@', '?', '#', '\\', '\n', '\t', ' ']));
        assert_eq!(address.is_https(), text.to_ascii_lowercase().starts_with("https://"));
        Some(())
    });
}

#[test]
fn listen_address() {
    fuzzing::text(&[":9102", "80", "10.0.0.1:1", "[fd00::1]:45679"], |text| {
        let address: ListenAddr = text.parse().ok()?;
        assert_eq!(address.to_string().parse(), Ok(address));
        Some(())
    });
}

#[test]
fn peer_address() {
    fuzzing::text(&["KV-0.kv.svc:45679", "10.0.0.1", "[FD00::1]:1"], |text| {
        let (peer, port) = PeerAddr::parse(text)?;
        assert!(port != Some(0) && text.to_ascii_lowercase().starts_with(&peer.to_string()));
        assert_eq!(PeerAddr::parse(&peer.to_string()), Some((peer, None)));
        Some(())
    });
}

/// Vault does not wrap with a TTL of zero, and stores a TTL as nanoseconds in an `int64`.
#[test]
fn wrapping_ttl() {
    fuzzing::text(&["60", "1m30s", "106751d", "1000.5ms"], |text| {
        let ttl = WrappingTtl::parse(text)?.duration();
        assert!(ttl >= Duration::from_secs(1) && i64::try_from(ttl.as_nanos()).is_ok());
        assert!(!text.contains(char::is_control), "it is sent as a header");
        Some(())
    });
}

/// Between `\Q` and `\E`, each character stands for itself.
#[test]
fn watch_namespace() {
    fuzzing::text(&["team-a", "~^(a|b.*)-[0-9]$", r"~\Qa.\E+"], |text| {
        if !text.contains(r"\E")
            && let Ok(quoted) = WatchNamespace::parse(&format!(r"~^\Q{text}\E$"))
        {
            assert!(quoted.matches(text) && !quoted.matches(&format!("{text}x")));
        }

        assert_eq!(WatchNamespace::parse(text).ok()?.exact().is_some(), !text.starts_with('~'));
        Some(())
    });
}
