//! Each row puts a marker into a credential, and provokes an error. The output must name the cause, and not the marker.

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::home::{ASK_CLUSTER, ASK_VAULT, Home, MARKER};

/// The script, and words of the error.
type Row = (&'static str, &'static str);

const CHECK: &str = r#""$OURS" check"#;
const CHECK_INJECTION: &str = r#""$OURS" check --injection"#;
const CONTROLLER: &str = r#""$OURS" --log-level debug"#;

const AT_START: &[Row] = &[
    // Typos
    (r#"user="token: $MARKER, as: [""#, "line 4 of /"),
    (r#"user="exec: $MARKER""#, "line 4 of /"),
    (r#"user="password: $MARKER, password: $MARKER""#, "line 4 of /"),
    (r#"user="token: \"$MARKER\\nb\"""#, "line break"),
    (r#"user="tokenFile: $MARKER""#, "cannot read"),
    (r#"user="client-certificate: admin.crt, client-key: $MARKER""#, "the file of client-key"),
    (r#"user="client-certificate: admin.crt, client-key-data: $MARKER!""#, "client-key-data is invalid"),
    (r#"echo "-----BEGIN PRIVATE KEY----- $MARKER" >admin.key"#, "key"),
    (r#"SERVER="https://me:$MARKER @localhost""#, "must be a URL"),
    (r#"KUBECONFIG="{\"token\"=\"$MARKER\"}""#, "names no file"),
    ("KUBECONFIG=$MARKER$(printf %0300d 0)", "a file of KUBECONFIG"),
    // Login plugins
    ("plugin 'echo $MARKER; echo $MARKER >&2; exit 3'", "login failed (exit status: 3)"),
    (r#"plugin 'echo Note: please upgrade' "$(token $MARKER 900)""#, "ExecCredential"),
    ("plugin 'echo $MARKER; exit'", "ExecCredential"),
    (r#"plugin : "\"token\": \"a\", \"expirationTimestamp\": \"$MARKER\"""#, "ExecCredential"),
    (r#"user="exec: {command: missing --client-secret=$MARKER}""#, "cannot run the login plugin"),
    (
        r#"program login 'echo $MARKER; exit 3'
           user="auth-provider: {name: gcp, config: {cmd-path: ./login, cmd-args: $MARKER}}""#,
        "login failed",
    ),
];

/// The controller would try again for ever.
const AT_A_REQUEST: &[Row] = &[
    (r#"user="token: $MARKER""#, "nauthorized"),
    (r#"printf '%s\nb' $MARKER >token; user='tokenFile: token'"#, "line break"),
    ("SERVER=https://me:$MARKER@127.0.0.1:1", "refused"),
];

/// `check` runs the plugin twice before its first request, and `secrets` once.
const CHECK_LOGS_IN_AGAIN: &[Row] = &[
    (r#"plugin 'test $(wc -l <runs) -le 2 || { echo $MARKER; exit 3; }' "$(token $MARKER -5)""#, "login failed"),
    (r#"plugin 'test $(wc -l <runs) -le 2 || echo Note: a' "$(token $MARKER -5)""#, "ExecCredential"),
];

const ONLY_SECRETS: &[Row] = &[
    (r#"plugin 'test $(wc -l <runs) = 1 || { echo $MARKER; exit 3; }' "$(token $MARKER -5)""#, "login failed"),
    ("plugin 'yes $MARKER | head -c 2M'", "prints more than"),
    ("flags=(--kubeconfig $MARKER)", "the file of --kubeconfig"),
    (r#"mkdir .kube; echo "users: $MARKER" >.kube/config; unset KUBECONFIG"#, "line 1 of /"),
    (r#"cluster+=", proxy-url: ftp://me:$MARKER@$PROXY""#, "proxy-url must be"),
    ("export HTTPS_PROXY=http://me:1/$MARKER@$PROXY", "HTTPS_PROXY must be"),
    ("export HTTPS_PROXY=me:$MARKER@127.0.0.1:1", "refused"),
    ("export HTTPS_PROXY=socks5://me:$MARKER@127.0.0.1:1", "cannot list the pods"),
];

const OF_VAULT: &[Row] = &[
    ("VAULT_TOKEN=$MARKER", "403"),
    (r"VAULT_TOKEN=$MARKER$'\nb'", "line break"),
    ("VAULT_ADDR=http://me:$MARKER@127.0.0.1:1", "refused"),
    ("VAULT_ADDR=http://localhost:1/$MARKER@127.0.0.1:1", "VAULT_ADDR"),
    ("export VAULT_PROXY_ADDR=ftp://me:$MARKER@$PROXY", "VAULT_PROXY_ADDR must be"),
    ("export HTTPS_PROXY=http://me:$MARKER@127.0.0.1:1", "refused"),
    ("export HTTPS_PROXY=socks5://me:$MARKER@127.0.0.1:1", "does not answer"),
    (r#"export VAULT_HEADERS="\"$MARKER\"""#, "VAULT_HEADERS"),
    (r#"export VAULT_HEADERS="{\"Cookie: $MARKER\": \"\"}""#, "VAULT_HEADERS"),
    (r#"export VAULT_HEADERS="{\"X-Vault-Wrap-TTL\": \"$MARKER\"}""#, "X-Vault-"),
    ("export HTTPS_PROXY=ftp://me:$MARKER@$PROXY", "HTTPS_PROXY must be"),
    ("export VAULT_TLS_KEY_EXCHANGE=$MARKER", "VAULT_TLS_KEY_EXCHANGE must be"),
    ("helper 'echo $MARKER; echo $MARKER >&2; exit 3'", "exit status: 3"),
    ("helper 'echo Note; echo $MARKER'", "line break"),
    (r#"helper :; echo "token_helper = \"/missing --key=$MARKER\"" >.vault"#, "/missing"),
    ("export VAULT_CLIENT_CERT=admin.crt VAULT_CLIENT_KEY=$MARKER", "VAULT_CLIENT_KEY"),
    (
        r#"echo "-----BEGIN PRIVATE KEY----- $MARKER" >key; export VAULT_CLIENT_CERT=admin.crt VAULT_CLIENT_KEY=key"#,
        "not PEM",
    ),
];

pub(super) async fn search(bed: &Testbed) -> Result<()> {
    let home = Home::new(bed).await?;
    let mut failures = Vec::new();

    for (command, as_json, rows) in [
        (ASK_CLUSTER, "-o json", [AT_START, AT_A_REQUEST, ONLY_SECRETS].concat()),
        (ASK_VAULT, "-o json", OF_VAULT.to_vec()),
        (CHECK, "-o json", [AT_START, AT_A_REQUEST, CHECK_LOGS_IN_AGAIN].concat()),
        (CHECK_INJECTION, "-o json", [AT_START, AT_A_REQUEST, CHECK_LOGS_IN_AGAIN].concat()),
        (CONTROLLER, "--log-format json", AT_START.to_vec()),
    ] {
        for (row, words) in rows {
            for command in [command, &format!("{command} {as_json}")] {
                let (_, printed) = home.run(row, command).await?;
                // `check` wraps its lines.
                let printed = printed.split_whitespace().collect::<Vec<_>>().join(" ");

                if has_marker(&printed) {
                    failures.push(format!("{command} shows the credential of: {row}\n{printed}"));
                } else if !printed.contains(words) {
                    failures.push(format!("{command} does not say {words:?} for: {row}\n{printed}"));
                }
            }
        }
    }

    ensure!(failures.is_empty(), "{} outputs are wrong:\n{}", failures.len(), failures.join("\n"));
    Ok(())
}

/// Rust's debug output prints bytes as a list of numbers.
fn has_marker(printed: &str) -> bool {
    let numbers = format!("{:?}", MARKER.as_bytes());
    printed.contains(MARKER) || printed.contains(numbers.trim_matches(['[', ']']))
}
