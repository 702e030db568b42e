//! Installations without a JWT mount, in a Vault that others use.

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::json;
use testbed::Testbed;

use super::helpers::Site;

const INIT: &str = "k init approle --static-token --context testbed --store secret";
const TOKEN: &str = "kubectl -n kubernetes-vault get secret kubernetes-vault -o jsonpath='{.data.token}' | base64 -d";

pub(super) async fn keeps_what_exists(other: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    let vault = site.bed.vault()?;
    site.run(&format!(
        "OTHER='{}' && vault auth enable approle && vault kv put secret/sample message=theirs",
        other.kubeconfig().display()
    ))
    .await?;
    site.refuses(&format!("{INIT} --sample"), "would print it").await?;
    site.run("vault kv metadata delete secret/sample").await?;

    // The company's mount waits for its intermediate certificate.
    let request = json!({"common_name": "Company", "key_type": "ec", "ttl": "1h"});
    vault.write("sys/mounts/pki", &json!({"type": "pki"})).await?;
    vault.write("pki/intermediate/generate/internal", &request).await?;
    site.refuses(&format!("{INIT} --pki-mount pki --use-existing-pki"), "pki/ has no CA certificate yet").await?;
    vault.write("pki/root/generate/internal", &request).await?;
    site.refuses(&format!("{INIT} --pki-mount pki"), "pki/ belongs to others").await?;

    let mount = vault.read("sys/auth/approle").await?["data"].take();
    site.says(&format!("{INIT} --sample --pki-mount pki --use-existing-pki"), "-user-lockout-disable=true approle/")
        .await?;
    ensure!(
        vault.read("sys/auth/approle").await?["data"] == mount && vault.list("pki/issuers").await?.len() == 1,
        "it has changed their mounts"
    );

    let token = site.run(TOKEN).await?;
    let lookup = vault.call(Method::GET, "auth/token/lookup-self", Some(&token), None).await?;
    ensure!(lookup["data"]["role"] == "kubernetes-vault", "the controller's token is {}", lookup["data"]);
    site.run("kubectl diff --server-side -f deploy/quick-start/namespace.yaml && kubectl get secret sample-app")
        .await?;
    site.run(&format!("{INIT} && cp approle.yaml old.yaml")).await?;
    ensure!(site.run(TOKEN).await? == token, "a second run has replaced the token");

    // The controller's policy names each AppRole, and an old checkout takes none away.
    site.run("add-values approle.yaml <<< 'installation: {applications: {default: {web: {}}}}'").await?;
    site.refuses("k apply approle.yaml -n default", "only a run without -n").await?;
    site.run("k apply approle.yaml && k apply old.yaml && vault policy read kubernetes-vault | grep role/default.web/secret-id").await?;

    site.refuses("KUBECONFIG=$OTHER k apply approle.yaml", "this is not the cluster").await?;
    site.refuses(&format!("KUBECONFIG=$OTHER {INIT} --file other.yaml"), "--share-approles").await?;
    site.refuses(
        "KUBECONFIG=$OTHER k init staging --context testbed --store secret",
        "the store of the installation approle",
    )
    .await?;
    site.run(&format!("mv approle.yaml lost.yaml && {INIT} && cmp <(grep -e id: -e pki -e web: lost.yaml | sort) <(grep -e id: -e pki -e web: approle.yaml | sort)")).await?;
    site.run("k lock-out approle.yaml default.web && k let-in approle.yaml default.web").await?;

    site.run(
        "k init approle --own-login --context testbed --store secret --file own.yaml && ! grep staticToken own.yaml",
    )
    .await?;
    site.says("k apply own.yaml", "Nothing to do.").await?;
    site.run("KUBECONFIG=$OTHER k trust own.yaml --rebuilt --context testbed").await?;
    site.says("KUBECONFIG=$OTHER kubectl get validatingadmissionpolicies", "kubernetes-vault-guard").await?;
    site.refuses("k apply own.yaml", "this is not the cluster").await?;

    let moved = "sed 's/^  id: .*/  id: auth_approle_0/' approle.yaml > moved.yaml";
    site.run(&format!("{moved} && {INIT} --file moved.yaml --move --pod-vault-addr https://new.example")).await?;
    ensure!(site.run(TOKEN).await? != token, "the controller keeps the token of the old Vault");

    site.run("k remove approle.yaml --all && vault read auth/approle/role/default.web && ! kubectl get configmap kubernetes-vault-role-ids").await?;
    site.bed.stop().await;
    Ok(())
}
