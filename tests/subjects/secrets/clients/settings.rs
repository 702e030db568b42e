//! With each setting, we and the real client have the same result, take the same way, and log in equally often.

use anyhow::{Result, ensure};
use testbed::Testbed;

use super::home::{ASK_CLUSTER, ASK_VAULT, Home};

const KUBECTL: &str = r#""$KUBECTL" get --raw /api/v1/namespaces/default/pods "${flags[@]}""#;
const VAULT: &str = r#"VAULT_MAX_RETRIES=0 "$VAULT" read secret/subkeys/web"#;

const CLUSTER_WORKS: &[&str] = &[
    ":",
    // Proxies
    "export HTTPS_PROXY=$PROXY",
    "export https_proxy=http://me:p%40ss@$PROXY",
    "export HTTPS_PROXY=http://$PROXY NO_PROXY=other.test,",
    "export HTTPS_PROXY=http://$PROXY NO_PROXY=localhost",
    "export HTTPS_PROXY=http://$PROXY NO_PROXY=$SERVER_IP",
    "export HTTPS_PROXY='not a URL' no_proxy=$SERVER_IP/24",
    "export HTTPS_PROXY=http://$PROXY; SERVER=https://127.0.0.1:$CLUSTER_FORWARD",
    r#"export NO_PROXY='*'; cluster+=", proxy-url: http://$PROXY"; SERVER=https://localhost:$CLUSTER_FORWARD"#,
    r#"cluster+=", proxy-url: socks5://me:p%40ss@$PROXY, tls-server-name: kubernetes"
       SERVER=https://inside.test:$CLUSTER_FORWARD"#,
    // Files
    r#"echo 'current-context: ""' >first; KUBECONFIG=first:missing::config"#,
    "write_config; mkdir .kube; cp config admin.* cluster-ca.crt .kube; unset KUBECONFIG",
    "KUBECONFIG=missing; flags=(--kubeconfig config --context it)",
    r#"context='namespace: ""'; cluster+=', proxy-url: "", tls-server-name: ""'; user+=', token: "", as: ""'"#,
    r#"cluster+=', certificate-authority-data: ""'; user+=', tokenFile: ""'"#,
    r#"cluster="certificate-authority-data: $(base64 cluster-ca.crt | jq -Rs)""#,
    // Tokens and login plugins
    r#"user="token: $TOKEN""#,
    "echo $TOKEN >token; user='tokenFile: token'",
    r#"plugin 'test "$1" = --client-secret=$CLOUD_KEY || exit' "\"token\": \"$TOKEN\"""#,
    r#"plugin 'echo $KUBERNETES_EXEC_INFO | grep -q $SERVER || exit' "$(token $TOKEN 50)""#,
    r#"plugin : "\"clientCertificateData\": $(jq -Rs <admin.crt), \"clientKeyData\": $(jq -Rs <admin.key)""#,
    "echo $TOKEN >token; user='token: stale, tokenFile: token'",
    r#"user="token: $TOKEN, client-key: admin.key""#,
    r#"plugin : "\"token\": \"$TOKEN\", \"expirationTimestamp\": \"0001-01-01T00:00:00Z\"""#,
    // Impersonation
    "flags=(--as jane --as-group a --as-group system:masters --as-uid 7)",
    r#"user="token: $TOKEN, as: jane"; flags=(--as system:serviceaccount:default:clients)"#,
    // TLS
    "version_1 cluster-issuer.pem",
    "served $SERVER >cluster-ca.crt",
    "cluster='insecure-skip-tls-verify: true'",
    r#"cluster='insecure-skip-tls-verify: true, certificate-authority: ""'"#,
    "cluster=; export SSL_CERT_FILE=cluster-ca.crt",
];

const CLUSTER_FAILS: &[&str] = &[
    "flags=(--as jane)",
    "flags=(--as-group system:masters)",
    r#"user="token: $TOKEN"; flags=(--as system:serviceaccount:default:clients --as-uid 7)"#,
    "flags=(--context typo)",
    "plugin 'exit 3'",
    "cluster=",
    "cp vault-ca.crt cluster-ca.crt",
    "cluster+=', tls-server-name: other.test'",
    "served $SERVER >cluster-ca.crt; cluster+=', tls-server-name: other.test'",
    "served $VAULT_ADDR >cluster-ca.crt",
    "version_1 vault-issuer.pem",
    "version_1 cluster-issuer.pem; openssl pkey -in vault-issuer.pem -out admin.key",
];

const VAULT_WORKS: &[&str] = &[
    ":",
    // Proxies
    "export HTTP_PROXY=http://$PROXY VAULT_ADDR=http://127.0.0.1:$VAULT_FORWARD",
    "export http_proxy=http://$PROXY VAULT_AGENT_ADDR=http://localhost:$VAULT_FORWARD",
    "export ALL_PROXY=http://$PROXY VAULT_ADDR=$PLAIN",
    "export HTTP_PROXY=http://$PROXY VAULT_ADDR=$PLAIN NO_PROXY=${PLAIN#http://},",
    "export HTTPS_PROXY=me:p%40ss@$PROXY",
    "export HTTPS_PROXY=socks5://$PROXY",
    "export VAULT_PROXY_ADDR=socks5://me:p%40ss@$PROXY VAULT_ADDR=http://inside.test:$VAULT_FORWARD",
    "export VAULT_HTTP_PROXY=http://$PROXY NO_PROXY='*' VAULT_ADDR=http://127.0.0.1:$VAULT_FORWARD",
    "export ALL_PROXY=socks://$PROXY/",
    // Headers
    "export VAULT_HEADERS=null",
    r#"export HTTP_PROXY=http://$PROXY VAULT_ADDR=$PLAIN VAULT_HEADERS='{"X-Gateway": "a b"}'"#,
    "export HTTP_PROXY=http://$PROXY VAULT_ADDR=http://me:p%40ss@${PLAIN#http://}",
    // Tokens
    "echo $VAULT_TOKEN >.vault-token; unset VAULT_TOKEN",
    r#"helper "printf $VAULT_TOKEN""#,
    r#"helper "printf $VAULT_TOKEN"; echo "{\"token_helper\": \"$HOME/helper\"}" >.vault"#,
    // TLS
    "version_1 vault-issuer.pem; export VAULT_ADDR=$STRICT VAULT_CLIENT_CERT=admin.crt VAULT_CLIENT_KEY=admin.key",
    "served $VAULT_ADDR >vault-ca.crt",
    "unset VAULT_CACERT; export VAULT_SKIP_VERIFY=true",
    "unset VAULT_CACERT; export SSL_CERT_FILE=vault-ca.crt",
];

const VAULT_FAILS: &[&str] = &[
    "unset VAULT_CACERT",
    "VAULT_CACERT=cluster-ca.crt; export SSL_CERT_FILE=vault-ca.crt",
    "served $VAULT_ADDR >vault-ca.crt; export VAULT_TLS_SERVER_NAME=other.test",
    "VAULT_ADDR=$STRICT",
];

/// `make test` has no bao to compare with.
const BAO_WORKS: &[&str] = &[
    "echo $VAULT_TOKEN >token; export BAO_ADDR=$VAULT_ADDR BAO_TOKEN_PATH=token; unset VAULT_ADDR VAULT_TOKEN",
    r#"helper "test \$VAULT_ADDR = $VAULT_ADDR && printf $VAULT_TOKEN"
       mv .vault .bao; export BAO_ADDR=$VAULT_ADDR; unset VAULT_ADDR"#,
    "echo $VAULT_TOKEN >.vault-token; export BAO_ADDR=$VAULT_ADDR VAULT_TOKEN_PATH=other; unset VAULT_TOKEN",
];

/// kubectl would send the expired token once.
const EXPIRED_LOGIN: &str = r#"plugin : "$(token $TOKEN 900)"; mv credential next
    plugin 'test $(wc -l <runs) = 1 || cp next credential' "$(token old -5)""#;

pub(super) async fn compare(bed: &Testbed) -> Result<()> {
    let home = Home::new(bed).await?;
    let mut failures = Vec::new();

    for (rows, theirs, ours, works) in [
        (CLUSTER_WORKS, KUBECTL, ASK_CLUSTER, true),
        (CLUSTER_FAILS, KUBECTL, ASK_CLUSTER, false),
        (VAULT_WORKS, VAULT, ASK_VAULT, true),
        (VAULT_FAILS, VAULT, ASK_VAULT, false),
    ] {
        for row in rows {
            let (expected, their_output) = home.run(row, theirs).await?;
            let (outcome, output) = home.run(row, ours).await?;
            if expected.works != works {
                failures.push(format!("row: {row}\nthe real client has {expected:?}\n{their_output}"));
            } else if outcome != expected {
                failures.push(format!("row: {row}\n{outcome:?} instead of {expected:?}\n{output}"));
            }
        }
    }

    for (row, ours) in BAO_WORKS.iter().map(|row| (*row, ASK_VAULT)).chain([(EXPIRED_LOGIN, ASK_CLUSTER)]) {
        let (outcome, output) = home.run(row, ours).await?;
        if !outcome.works {
            failures.push(format!("row: {row}\n{output}"));
        }
    }

    ensure!(failures.is_empty(), "{} rows differ:\n{}", failures.len(), failures.join("\n"));
    Ok(())
}
