//! Bad entries, an outage of Vault, and other programs that want the same Secret.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::{
    ADD_PKI, PAGE, REPLACE_POD, add_values, field, install, install_without_waiting, wait_for, wait_for_event,
    with_values,
};
use crate::helpers::pages::{steps, wait_until_printed, wait_until_shown};
use crate::helpers::shell::Shell;
use crate::watcher::{address, wait_for_metric};

const WRITE: &str = "vault kv put secret/shop/odd 'a b=CANARY' && vault kv put secret/shop/gone key=CANARY &&
    head -c 600000 /dev/zero | tr '\\0' a > half && vault kv put secret/shop/half key=@half &&
    vault write pki/roles/web allow_any_name=true key_type=ec ttl=1h generate_lease=true &&
    kubectl -n shop create secret generic of-others --from-literal=key=theirs &&
    kubectl -n shop create secret generic other-type --type=example.com/other --from-literal=key=theirs";

pub(super) async fn bad_entries(bed: &Testbed) -> Result<()> {
    let half = "vault:secret/shop/half#key";
    let two_certificates = json!({
        "tls.crt": "vault:pki/issue/web?common_name=a#certificate",
        "tls.key": "vault:pki/issue/web?common_name=b#private_key",
    });
    let not_json = json!({"type": "kubernetes.io/dockerconfigjson", "data": {".dockerconfigjson": "vault:secret/shop/web#PASSWORD"}});
    let cases = [
        ("typo", json!({"data": {"a": "vault:secret/shop/web#PASWORD", "b": "text"}}), "no such key"),
        (
            "invalid",
            json!({"data": {"a": "${vault:secret/shop/web#PASSWORD encode=rot13}"}}),
            "Invalid reference in the key a, line 1: the encoding is unknown",
        ),
        ("invalid-line", json!({"from": "secret/../web"}), "is invalid"),
        ("denied", json!({"data": {"a": "vault:secret/other/web#key optional", "b": "text"}}), "permission denied"),
        ("absent", json!({"from": "secret/shop/absent"}), "no such secret"),
        ("empty", json!({"from": "secret/shop/absent-too optional"}), "would have no key"),
        ("lease", json!({"from": "pki/issue/web?common_name=a format=tls"}), "has a lease"),
        ("large", json!({"data": {"a": half, "b": half}}), "more than 1 MiB"),
        ("two-keys", json!({"data": two_certificates}), "does not fit the certificate"),
        ("not-json", not_json, "data[.dockerconfigjson]: Invalid value."),
        ("odd-key", json!({"from": "secret/shop/odd"}), "data[a b]"),
        ("no-keys", json!({"from": "secret/shop/web", "type": "kubernetes.io/tls"}), "data[tls.crt]: Required value"),
        ("of-others", json!({"from": "secret/shop/web"}), "takeOver: true"),
        ("other-type", json!({"from": "secret/shop/web", "takeOver": true}), "the type example.com/other"),
    ];

    with_values(bed, async |shell| {
        shell.one(&format!("{ADD_PKI} && {WRITE}")).await?;
        let mut values = json!({"refreshInterval": "2s", "secrets": {"gone": {"from": "secret/shop/gone"}}});
        for (name, entry, _) in &cases {
            values["secrets"][name] = entry.clone();
        }
        add_values(shell, &values).await?;
        install_without_waiting(shell).await?;

        wait_until_shown(shell, &steps(PAGE, "events")?.concat(), PAGE, "events-output").await?;
        for (name, _, words) in &cases {
            let event = format!("{} | grep 'The Secret {name} '", steps(PAGE, "events")?.concat());
            wait_until_printed(shell, &event, words).await?;
        }

        wait_for(shell, "gone", ".data.key", "CANARY").await?;
        shell.one("vault kv metadata delete secret/shop/gone").await?;
        wait_for_event(shell, "The Secret gone is not up to date").await?;

        shell.one(&format!("{REPLACE_POD} && vault kv patch secret/shop/web PASSWORD=second")).await?;
        wait_for(shell, "web", ".data.PASSWORD", "second").await?;
        check_nothing_is_damaged(shell).await?;

        shell.one("vault kv patch secret/shop/web PASWORD=corrected").await?;
        wait_for(shell, "typo", ".data", r#"{"a":"corrected","b":"text"}"#).await?;

        shell.all(&steps("docs/watcher.md", "install")?).await?;
        wait_for_metric(&address(bed).await?, &[r#"state="failing",workload="secrets-writer""#], 1.0).await?;
        outage(bed, shell).await
    })
    .await
}

async fn check_nothing_is_damaged(shell: &Shell) -> Result<()> {
    let secrets = "kubectl -n shop get secrets -l '!owner' -o json | jq -cj '[.items[] | [.metadata.name, .data.key]]'";
    let expected = json!([["gone", "Q0FOQVJZ"], ["of-others", "dGhlaXJz"], ["other-type", "dGhlaXJz"], ["web", null]]);
    let found = serde_json::from_str::<Value>(&shell.one(secrets).await?)?;
    ensure!(found == expected, "{found}");

    let record =
        shell.one("kubectl -n shop get configmap kubernetes-vault-written-secrets -o jsonpath={.data}").await?;
    ensure!(record.contains("gone") && !record.contains("of-others"), "{record}");

    let report = "kubernetes-vault secrets -n shop -o json";
    wait_until_printed(shell, report, r#""state": "failing" ... the Secret of-others is not up to date"#).await?;
    wait_until_printed(shell, "kubectl -n shop get deployment secrets-writer", "0/1").await?;

    let logs = "for name in vault-keep writer; do kubectl -n shop logs deployment/secrets-writer -c $name; done";
    let printed = shell.one(&format!("{logs} && kubectl -n shop get events && ! {report}")).await?;
    ensure!(!["CANARY", "Q0FOQVJZ", "correct-horse"].iter().any(|value| printed.contains(value)), "{printed}");
    Ok(())
}

async fn outage(bed: &Testbed, shell: &Shell) -> Result<()> {
    bed.vault()?.seal().await?;
    let result = async {
        wait_until_printed(shell, "kubectl -n shop logs deployment/secrets-writer -c vault-keep", "sealed").await?;
        shell.one("kubectl -n shop delete secret web").await?;
        wait_for(shell, "web", ".data.PASSWORD", "second").await
    };

    let result = result.await;
    bed.vault()?.unseal().await.and(result)
}

const OF_OPERATOR: &str = r#"kubectl -n shop create configmap operator &&
    kubectl -n shop create secret generic web --from-literal=PASSWORD=theirs --from-literal=_raw=theirs --dry-run=client -o json |
    jq --arg uid "$(kubectl -n shop get configmap operator -o jsonpath={.metadata.uid})" \
      '.metadata.ownerReferences = [{apiVersion: "v1", kind: "ConfigMap", name: "operator", uid: $uid}]' | kubectl create -f -"#;

const FAILING_INSTALL: &str = "helm install secrets charts/kubernetes-vault-secrets -n shop --values secrets.yaml \
    --set secrets.typo.from=secret/shop/typo --rollback-on-failure --timeout 15s";

pub(super) async fn other_writers(bed: &Testbed) -> Result<()> {
    with_values(bed, async |shell| {
        shell.one(&format!("{ADD_PKI} && {OF_OPERATOR}")).await?;
        let uid = field(shell, "web", ".metadata.uid").await?;

        // One bad entry makes Helm take the release back.
        add_values(shell, &json!({"secrets": {"web": {"takeOver": true}}})).await?;
        shell.one(&format!("! {FAILING_INSTALL}")).await?;
        shell.one("kubectl -n shop wait --for=delete pod --all && kubectl -n shop get configmap vault-secret-web").await?;

        let tls = json!({"type": "kubernetes.io/tls", "from": "pki/issue/web?common_name=a format=tls"});
        add_values(shell, &json!({"secrets": {"tls": tls}})).await?;
        install(shell).await?;

        shell.one("kubectl -n shop delete configmap operator --cascade=foreground").await?;
        let found: Value = serde_json::from_str(&field(shell, "web", "[.metadata.uid, .data]").await?)?;
        ensure!(found == json!([uid, {"PASSWORD": "correct-horse", "SENTRY_DSN": ""}]), "{found}");

        let second = "! helm install second charts/kubernetes-vault-secrets -n shop --values secrets.yaml";
        ensure!(shell.one(second).await?.contains("vault-secret-"));

        shell.one("kubectl -n shop scale deployment/secrets-writer --replicas=2").await?;
        wait_for_event(shell, "The Secret tls is not up to date. Another pod").await?;
        wait_until_printed(shell, "kubectl -n shop get deployment secrets-writer", "1/2").await?;
        let revision = field(shell, "tls", r#".metadata.annotations["kubernetes-vault/revision"]"#).await?;
        ensure!(revision == "2", "the certificate was written {revision} times");

        let edit = r#"kubectl -n shop patch secret web -p '{"stringData": {"PASSWORD": "theirs"}}' && kubectl -n shop get events"#;
        wait_until_printed(shell, edit, "Another program keeps changing it").await
    })
    .await
}
