//! A Secret or ConfigMap from Helm is refused with its first reference, unless it is marked.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::missing_label::{create, wait_for};
use super::{Release, create_namespace, post};

const MARK: &str = "pod.boostport.com/vault-references";
const INSIDE: &str = "${vault:secret/shop/db#password}";

pub(super) async fn refused(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "marks").await?;

    let namespace = &release.namespace;
    let unmarked = from_helm("Secret", INSIDE);
    wait_for(bed, namespace, &unmarked, "--post-renderer").await?;

    for (value, is_reference) in values() {
        for kind in ["Secret", "ConfigMap"] {
            let result = create(bed, namespace, &from_helm(kind, &value)).await?;
            ensure!(result.starts_with("refused") == is_reference, "{kind} with {value:.80}: {result}");
        }
    }

    for (field, entries) in [
        ("labels", json!({})),
        ("labels", json!({"app.kubernetes.io/managed-by": "Helm", "velero.io/restore-name": "a"})),
        ("annotations", json!({MARK: "allowed"})),
        ("annotations", json!({"vault.security.banzaicloud.io/vault-role": "a"})),
    ] {
        let mut secret = unmarked.clone();
        secret["metadata"][field] = entries;
        ensure!(create(bed, namespace, &secret).await? == "passed", "{secret}");
    }

    for (field, key) in [
        ("labels", "helm.sh/chart"),
        ("annotations", "helm.sh/hook"),
        ("annotations", "argocd.argoproj.io/tracking-id"),
    ] {
        let mut secret = unmarked.clone();
        secret["metadata"] = json!({"name": "db", field: {key: "a"}});
        ensure!(create(bed, namespace, &secret).await?.starts_with("refused"), "{secret}");
    }

    create_namespace(bed, "unwatched").await?;
    ensure!(create(bed, "unwatched", &unmarked).await? == "passed");
    updates(bed, namespace).await?;

    bed.kubectl(&["annotate", "namespace", namespace, &format!("{MARK}=allowed")]).await?;
    wait_for(bed, namespace, &unmarked, "passed").await
}

async fn updates(bed: &Testbed, namespace: &str) -> Result<()> {
    let secrets = format!("/api/v1/namespaces/{namespace}/secrets");
    post(bed, &secrets, &from_helm("Secret", "plain")).await?.map_err(anyhow::Error::msg)?;
    let unmarked_metadata = from_helm("Secret", "")["metadata"].take();
    let change =
        async |patch: Value| bed.kubectl(&["patch", "secret", "db", "-n", namespace, "-p", &patch.to_string()]).await;

    ensure!(change(json!({"stringData": {"a": INSIDE}})).await.is_err(), "an update has brought a reference");
    change(json!({"stringData": {"a": INSIDE}, "metadata": {"annotations": {MARK: "allowed"}}})).await?;
    ensure!(change(json!({"metadata": {"annotations": null}})).await.is_err(), "a reference has lost its mark");
    change(json!({"stringData": {"a": "plain"}, "metadata": {"annotations": null}})).await?;

    // This Secret has had its reference before it came from Helm.
    change(json!({"stringData": {"a": INSIDE}, "metadata": {"labels": null}})).await?;
    change(json!({"stringData": {"b": INSIDE}, "metadata": unmarked_metadata})).await?;

    bed.kubectl(&["delete", "secret", "db", "-n", namespace]).await.map(drop)
}

/// Returns each value, and whether it has a reference. Its start and its `#` stand at each offset of base64.
fn values() -> Vec<(String, bool)> {
    let mut all = vec![("x".repeat(1_000_000), false), (format!("{}{INSIDE}", "x".repeat(100_000)), true)];

    for path in ["a/b", "ab/c", "abc/d", "abcd/e", "~/bcd"] {
        all.extend([(format!("vault:{path}#k"), true), (format!("vault:{path}"), false)]);
        for before in ["", "}", "é", "a#b"] {
            all.push((format!("{before}${{vault:{path}#k}}"), true));
            all.push((format!("{before}${{vault:{path}:key}} # of Kafka"), false));
            all.push((format!("{before}${{vault://{path}#k}}"), false));
            all.push((format!("{before}$${{vault:{path}#k}}"), false));
            all.push((format!("{before}${{vault:{path}:key}}\nb=${{vault:{path}#k}}"), true));
        }

        for end in [" #", "\n#"] {
            all.push((format!("vault:{path}{end}"), false));
        }
        all.push((format!("vault:{}#1", path.replace('/', "user")), false));
    }

    let of_others =
        ["vault:1.19 #", "vault:8200/ui#a", "vault:v1:YWJj", "vault:\n  addr: a #", "image: vault:latest #"];
    all.extend(of_others.map(|text| (text.to_owned(), false)));
    all
}

fn from_helm(kind: &str, value: &str) -> Value {
    let field = if kind == "Secret" { "stringData" } else { "data" };
    let metadata = json!({"name": "db", "labels": {"app.kubernetes.io/managed-by": "Helm"}});

    json!({"apiVersion": "v1", "kind": kind, "metadata": metadata, field: {"user": "shop", "password": value}})
}
