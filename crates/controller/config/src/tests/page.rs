//! Generates docs/configuration.md from the list of keys, and checks that its examples load.
//!
//! Set `KV_WRITE_DOCS` to write the file.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use super::*;
use crate::reference::{Change, Fallback, KEYS, Key, Kind};
use domain::limits::Limits;

const COMMAND: &str = "make generate";

const HEAD: &str = r#"<!-- Generated from crates/controller/config/src/reference.rs by crates/controller/config/src/tests/page.rs. -->

# Configuration

One YAML file configures the controller: `kubernetes-vault --config=<path>`, or `kubernetes-vault.yml` in the working
directory. The chart writes it, and takes more keys in its value `config`. **Go** marks the keys of the Go version.

## Minimal configuration

```yaml
"#;

const RULES: &str = r#"```

This is enough for one replica, or for three that share a `vault.token`:
[they derive a key from it](operations.md#between-replicas).

## Syntax

- **Environment.** In any string, `$NAME` and `${NAME}` are replaced by the environment variable, or by nothing if it is
  unset. So a token need not be in the file. You cannot escape a `$` before a letter. A `$` at the end of a regular
  expression is kept. A key whose value is empty then counts as not set, and there is a warning.
  For the certificate of `/metrics` this means that it is served without TLS, as the Go version did. Under `raft`, an
  empty certificate or secret is an error.
- **As lenient as the Go version.** The letter case of keys does not matter. `vault.addr: ...` is the same as `addr`
  below `vault`. A string instead of a list is split at commas. Numbers may be in quotes. Of several YAML documents, the
  first is read.
- **Errors.** All of them are reported at once, each with its key, its line and what is accepted; the exit code is 2.
  No message repeats a value, except the paths of files: a token may be at the wrong key. An unknown key is a warning
  that names the nearest known one, and an error if it resembles `bindings`. A key that is set twice is an error.
- **Limits.** The file may have 1 MiB, and 32 levels of nesting. After aliases are expanded, it may have 10,000 keys and
  values with 128 KiB together. A regular expression may have 256 character classes. At most 50 errors and 50 warnings
  are shown.
- **Changes** need a restart. Some keys name a file or an object in Vault, and say whether it is read again. Invalid new
  content is never used.
- `raft.*` must be the same on all replicas, except for its files.
"#;

/// The introduction of each section. The first has all keys without a section of their own.
const SECTIONS: &[(&str, &str)] = &[
    (
        "",
        "See also [bindings](bindings.md), [calls](sidecar.md#calls), [restarts](rotation.md) and [logs](operations.md#logs). `health.address` \
         needs a different port than the metrics.",
    ),
    (
        "vault",
        "Set exactly one of `token`, `tokenFile` and `kubernetesAuth`. With the last, each replica logs in again before \
         its token expires. Without `tls.caCert` and `tls.vaultCABackends`, the public roots verify Vault: those that \
         are compiled in, or those in `SSL_CERT_FILE`. `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY` apply to calls to \
         Vault, never to pushes or to the API server. `VAULT_TLS_KEY_EXCHANGE` chooses \
         [the key exchange](vault.md#a-firewall-that-drops-a-long-tls-hello).",
    ),
    (
        "prometheus",
        "With a certificate, metrics are served over HTTPS only. The certificate comes from Vault or from files, not \
         from both, and so do the CAs of scrapers.",
    ),
    (
        "limits",
        "How much the leader does at once, and per second. A cluster in which 5,000 pods start at once does not reach \
         the defaults: limits protect a shared Vault, or one team from another. A rate is a number such as `200` or \
         `0.5`. The burst is ten seconds of the rate (at least one request), so `perRolePerSecond: 5` lets 50 pods of \
         a role through after a pause. A rate counts requests for a `secret_id`; an init container that could not be \
         reached costs none, and a new leader starts with the full allowance.\n\n\
         A pod that waits costs nothing. Pods are served in order of arrival within their namespace, and namespaces \
         take turns: ten thousand pods in one do not hold up the only one in another. Pods that wait are counted in \
         `kubernetesvault_limited_total`, and after five seconds get a `SecretIdDelayed` Event that names the limit. A \
         pod whose init container fails repeatedly, and costs a `secret_id` each time, waits as well (label `pod`): 1 \
         s, then twice as long each time, up to `crashLoopMax`.",
    ),
    (
        "raft",
        "How replicas authenticate each other, and their timeouts. A single replica needs none of it. Durations are in \
         whole milliseconds. The defaults suit a network within one region; more than two heartbeats must fit into \
         `electionMin`, and three times `electionMax` into `deadServerGrace`. `raft.tls` replaces `raft.secrets`.",
    ),
];

/// Keys that cannot be combined with others in the complete example.
const ALTERNATIVES: &[&str] = &[
    "vault.tokenFile",
    "vault.kubernetesAuth.role",
    "vault.kubernetesAuth.mount",
    "vault.kubernetesAuth.tokenPath",
    "vault.tls.caCert",
    "prometheus.tls.vaultCertBackend",
    "prometheus.tls.vaultCertRole",
    "prometheus.tls.vaultCABackends",
    "raft.tls.certFile",
    "raft.tls.certKey",
    "raft.tls.caCert",
    "raft.tls.vaultCertBackend",
    "raft.tls.vaultCertRole",
    "raft.tls.vaultCABackends",
];

/// Combinations to test: the keys that are set, and the keys that they replace.
const VARIANTS: &[(&[&str], &[&str])] = &[
    (&["vault.tokenFile"], &["vault.token"]),
    (&["vault.kubernetesAuth.role", "vault.kubernetesAuth.mount", "vault.kubernetesAuth.tokenPath"], &["vault.token"]),
    (&["vault.tls.caCert"], &["vault.tls.vaultCABackends", "vault.tls.caFingerprint"]),
    (
        &["prometheus.tls.vaultCertBackend", "prometheus.tls.vaultCertRole", "prometheus.tls.vaultCABackends"],
        &["prometheus.tls.certFile", "prometheus.tls.certKey", "prometheus.tls.caCert"],
    ),
    (&["raft.tls.certFile", "raft.tls.certKey", "raft.tls.caCert"], &["raft.secrets", "raft.clusterName"]),
    (
        &["raft.tls.vaultCertBackend", "raft.tls.vaultCertRole", "raft.tls.vaultCABackends"],
        &["raft.secrets", "raft.clusterName"],
    ),
];

const DIRS: [&str; 2] = ["/etc/kubernetes-vault/", "/var/run/secrets/vault/"];

fn page() -> String {
    let mut page = format!("{HEAD}{}{RULES}", minimal());
    for (section, about) in SECTIONS {
        let title = if section.is_empty() { "## General".to_owned() } else { format!("## `{section}`") };
        write!(page, "\n{title}\n\n{about}\n\n").unwrap();
        for key in KEYS.iter().filter(|key| section_of(key) == *section) {
            page.push_str(&item(key));
        }
    }

    page
}

fn section_of(key: &Key) -> &'static str {
    key.name.split('.').next().filter(|top| SECTIONS.iter().any(|(section, _)| section == top)).unwrap_or_default()
}

fn item(key: &Key) -> String {
    let mark = if key.in_go_version { ", **Go**" } else { "" };
    let kind = match key.kind {
        Kind::Text => "string",
        Kind::Texts => "list of strings",
        Kind::Path => "path",
        Kind::Flag => "boolean",
        Kind::Number => "number",
        Kind::Duration => "duration",
        Kind::Listen => "address",
        Kind::Choice => "enum",
    };

    let default = match key.default {
        Fallback::Required => ", **required**".to_owned(),
        Fallback::Unset => String::new(),
        Fallback::Value(value) => format!(", default `{value}`"),
        Fallback::Words(words) if words.contains("required") => format!(", {words}"),
        Fallback::Words(words) => format!(", default: {words}"),
    };

    let change = match key.change {
        Change::Restart => "",
        Change::File => ". Read again when it changes",
        Change::Renewed => ". Read again from Vault",
    };

    // The others have a default, or a plain name as their value.
    let has_syntax =
        matches!(key.kind, Kind::Texts | Kind::Duration | Kind::Listen) && key.name != "vault.tls.caFingerprint";
    let needs_example = has_syntax && !matches!(key.default, Fallback::Value(_));
    let example = if needs_example { format!(". Example: `{}`", key.example) } else { String::new() };
    format!("- `{}` ({kind}{default}{mark}): {}{change}{example}.\n", key.name, key.meaning)
}

fn split(key: &Key) -> (&'static str, &'static str) {
    key.name.rsplit_once('.').unwrap_or(("", key.name))
}

fn minimal() -> String {
    let needed = |key: &Key| key.default == Fallback::Required || key.name == "vault.token";
    yaml(needed)
}

/// All keys with their examples: of the alternatives only those in `added`, and none in `left_out`.
fn variant(added: &[&str], left_out: &[&str]) -> String {
    let set =
        |key: &Key| added.contains(&key.name) || !(ALTERNATIVES.contains(&key.name) || left_out.contains(&key.name));
    yaml(set)
}

/// The keys that are `set`, with their examples. Keys of one section must be adjacent.
fn yaml(set: impl Fn(&Key) -> bool) -> String {
    let mut text = String::new();
    let mut before: Vec<&str> = Vec::new();
    for key in KEYS.iter().filter(|key| set(key)) {
        let mut sections: Vec<&str> = key.name.split('.').collect();
        let last = sections.pop().unwrap();

        let common = before.iter().zip(&sections).take_while(|(one, other)| one == other).count();
        for (depth, section) in sections.iter().enumerate().skip(common) {
            writeln!(text, "{}{section}:", "  ".repeat(depth)).unwrap();
        }

        writeln!(text, "{}{last}: {}", "  ".repeat(sections.len()), key.example).unwrap();
        before = sections;
    }

    text
}

/// Creates the files of all examples in `dir`, and returns `yaml` with their paths.
fn with_files(yaml: &str, dir: &Path) -> String {
    for key in KEYS.iter().filter(|key| key.kind == Kind::Path) {
        if let Some(name) = DIRS.iter().find_map(|dir| key.example.strip_prefix(dir)) {
            std::fs::write(dir.join(name), "an example").unwrap();
        }
    }
    DIRS.iter().fold(yaml.to_owned(), |yaml, from| yaml.replace(from, &format!("{}/", dir.display())))
}

fn example_env(name: &str) -> Option<String> {
    match name {
        "VAULT_TOKEN" => Some("hvs.zcRGGjMGDpYdaYbhRdrEcoxC".to_owned()),
        "RAFT_SECRET" => Some("6b1f0c9d2e3a4b5c6d7e8f90a1b2c3d4".to_owned()),
        _ => None,
    }
}

fn load(yaml: &str) -> Config {
    let dir = tempfile::tempdir().unwrap();
    match Config::parse(&with_files(yaml, dir.path()), &example_env) {
        Ok((config, warnings)) if warnings.is_empty() => config,
        Ok((_, warnings)) => panic!("{yaml}\n{warnings:?}"),
        Err(error) => panic!("{yaml}\n{error}"),
    }
}

fn path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/configuration.md")
}

#[test]
fn page_is_up_to_date() {
    if std::env::var_os("KV_WRITE_DOCS").is_some() {
        std::fs::write(path(), page()).unwrap();
    }

    let file = std::fs::read_to_string(path()).unwrap_or_default();
    // `make generate` wraps the lines afterwards.
    let is_current = page().split_whitespace().eq(file.split_whitespace());
    assert!(is_current, "docs/configuration.md is out of date. To write it:\n    {COMMAND}");
}

#[test]
fn examples_load_without_a_warning() {
    load(&minimal());
    load(&variant(&[], &[]));
}

#[test]
fn the_example_of_every_key_loads() {
    let mut tried: Vec<&str> = KEYS.iter().map(|key| key.name).filter(|name| !ALTERNATIVES.contains(name)).collect();
    for (added, left_out) in VARIANTS {
        load(&variant(added, left_out));
        tried.extend(*added);
    }

    for key in KEYS {
        assert!(tried.contains(&key.name), "{} is in no example", key.name);
        assert!(!key.meaning.is_empty() && !key.meaning.contains('\n'), "{}", key.name);
    }
}

/// The parts of a configuration that can be compared. Secrets have no `Debug`.
fn comparable(config: &Config) -> String {
    let Config {
        raft_dir,
        raft,
        vault,
        kubernetes,
        bindings,
        calls,
        restarts,
        prometheus,
        health,
        limits,
        log,
        accepted_risks,
    } = config;
    let login = match &vault.login {
        Login::Kubernetes(auth) => format!("{auth:?}"),
        Login::Token(_) => "a token".to_owned(),
        Login::TokenFile(path) => format!("{path:?}"),
    };

    format!(
        "{raft_dir:?} {:?} {:?} {:?} {:?} {login} {:?} {:?} {:?} {:?} {:?} {kubernetes:?} {bindings:?} {calls:?} {restarts:?} {prometheus:?} {health:?} \
         {limits:?} {log:?} {accepted_risks:?}",
        raft.cluster_name,
        raft.peers,
        raft.timing,
        raft.leave_on_terminate,
        vault.skip_token_role_name_validation,
        vault.namespace,
        vault.approle_mount,
        vault.wrapping_ttl,
        vault.tls
    )
}

#[test]
fn defaults_match_the_page() {
    let base = minimal();
    let with_login = base.replace(
        "  token: $VAULT_TOKEN\n",
        "  kubernetesAuth:\n    role: r\n    tokenPath: /var/run/secrets/vault/token\n",
    );

    let mut compared = 0;
    for key in KEYS {
        let Fallback::Value(value) = key.default else { continue };
        let auth = key.name.strip_prefix("vault.kubernetesAuth.");
        let (section, last) = split(key);
        let (without, with) = match auth {
            Some(last) => {
                (&with_login, with_login.replace("    role: r\n", &format!("    role: r\n    {last}: {value}\n")))
            }
            None if section.is_empty() => (&base, format!("{base}{last}: {value}\n")),
            None if base.contains(&format!("{section}:\n")) => {
                (&base, base.replace(&format!("{section}:\n"), &format!("{section}:\n  {last}: {value}\n")))
            }
            None => (&base, format!("{base}{section}:\n  {last}: {value}\n")),
        };

        let dir = tempfile::tempdir().unwrap();
        let read = |yaml: &str| match Config::parse(&with_files(yaml, dir.path()), &example_env) {
            Ok((config, _)) => comparable(&config),
            Err(error) => panic!("{}: {error}", key.name),
        };
        assert_eq!(read(without), read(&with), "{} is not {value} by default", key.name);

        compared += 1;
    }

    assert!(compared >= 15, "only {compared} defaults were compared");

    let Limits { in_flight, .. } = Limits::default();
    assert!(page().contains(&format!("`limits.inFlight` (number, default `{in_flight}`)")));
}
