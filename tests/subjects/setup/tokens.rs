//! The commands with the least policy, beside a wider one, for a pipeline, and in a namespace of OpenBao.

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::helpers::{INIT, Site, log_in_as, token_with, write_kubeconfig};
use crate::helpers::shell::Shell;

const NARROW: &str = r#"path "sys/auth" { capabilities = ["read"] }
    path "sys/mounts" { capabilities = ["read"] }
    path "sys/policies/acl/production_shop.*" { capabilities = ["read", "update"] }
    path "auth/production/role/shop.*" { capabilities = ["create", "read"] }"#;

pub(super) async fn narrow_and_wide(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    let bed = &site.bed;
    site.run("kubectl create namespace shop && kubectl create namespace blog && ROOT=$VAULT_TOKEN && mkdir empty")
        .await?;
    let policy = site.run("env -u VAULT_ADDR kubernetes-vault init production --store secret --print-policy").await?;

    // The client needs no other program.
    let client = support::programs::client()?;
    let least = format!("VAULT_TOKEN={} PATH=empty '{}'", token_with(bed, "least", &policy).await?, client.display());
    let init = "init production --context testbed --yes --service-account-login --watcher-namespaces shop";
    site.refuses(&format!("{least} {init} --store new"), r#"path "sys/mounts/new" { capabilities = ["update"] }"#)
        .await?;
    site.run(&format!("{least} {init} --store secret")).await?;
    site.run("kubernetes-vault init staging --store own --print-policy | vault policy write staging-administrator -")
        .await?;

    takes_no_permissions(&site, &policy).await?;
    in_a_pipeline(&site).await?;

    site.run(
        "vault secrets enable database && vault secrets enable -path=old kv && vault secrets enable -path='a b' kv-v2",
    )
    .await?;
    let printed = site.run("k apply production.yaml").await?;
    ensure!(
        printed.contains("+ read database/static-roles/*") && printed.contains("\"a b\"") && !printed.contains("old/"),
        "{printed}"
    );

    site.refuses("VAULT_TOKEN=wrong k apply production.yaml", "Check VAULT_TOKEN").await?;
    site.refuses("VAULT_CACERT= k apply production.yaml", "VAULT_CACERT").await?;
    site.refuses("VAULT_ADDR= k apply production.yaml", "VAULT_ADDR is not set").await?;
    site.run("cp production.yaml old.yaml && k remove old.yaml --all && rm production.yaml").await?;
    without_a_controller(&site).await?;

    bed.vault()?.seal().await?;
    site.fails("k apply production.yaml", "Vault is sealed").await?;
    bed.stop().await;
    Ok(())
}

/// Vault uses only the most specific pattern of a token's policies.
async fn takes_no_permissions(site: &Site, policy: &str) -> Result<()> {
    let vault = site.bed.vault()?;
    vault
        .write_policy(
            "wide",
            r#"path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }"#,
        )
        .await?;
    let policies = ["wide", "production-administrator", "staging-administrator"];
    let token = vault.write("auth/token/create", &json!({"policies": policies})).await?["auth"]["client_token"].take();

    ensure!(!policy.contains("auth/+"), "{policy}");
    for path in [
        "auth/kubernetes/role/a",
        "auth/production/role/a",
        "auth/staging/role/a/secret-id",
        "sys/auth/production",
        "sys/mounts/secret",
        "identity/entity/id/a",
    ] {
        let allowed =
            vault.write("sys/capabilities", &json!({"token": token, "path": path})).await?["data"]["capabilities"]
                .take();
        ensure!(allowed.as_array().context("no list")?.len() == 7, "the administrator has only {allowed} on {path}");
    }
    Ok(())
}

async fn in_a_pipeline(site: &Site) -> Result<()> {
    write_kubeconfig(&site.shell, &site.bed, "owner").await?;
    site.run("kubectl -n shop create rolebinding owner --clusterrole=admin --user=owner").await?;
    site.edit("{applications: {shop: {web: {}}, blog: {web: {}}}}").await?;

    let denied = format!("{NARROW}\npath \"sys/capabilities-self\" {{ capabilities = [\"deny\"] }}");
    let apply = "KUBECONFIG=owner.json k apply production.yaml";
    site.refuses(
        &format!("VAULT_TOKEN={} {apply} -n shop", token_with(&site.bed, "denied", &denied).await?),
        "sys/capabilities-self",
    )
    .await?;

    let pipeline = format!("VAULT_TOKEN={} {apply}", token_with(&site.bed, "narrow", NARROW).await?);
    site.refuses(&pipeline, "`apply` takes -n").await?;
    site.refuses(&format!("{pipeline} -n blog"), "cannot prove").await?;
    site.run(&format!(
        "{pipeline} -n shop && vault read auth/production/role/shop.web && ! vault read auth/production/role/blog.web"
    ))
    .await
    .map(drop)
}

async fn without_a_controller(site: &Site) -> Result<()> {
    site.run(&format!(
        "{INIT} --no-controller && grep 'id: auth_jwt_' production.yaml && ! vault secrets list | grep pki"
    ))
    .await?;
    ensure!(site.bed.vault()?.read("sys/auth/production").await.is_err(), "there is an AppRole mount");
    site.refuses(
        "k init staging --context testbed --store secret -n other --share-cluster",
        "the store of the installation production",
    )
    .await?;
    site.refuses_edit("{applications: {shop: {web: {}}}}", "need the controller").await?;

    log_in_as(&site.bed, "production-jwt", "shop/default", "applications").await?;
    site.says("k lock-out production.yaml shop/default", "It is locked out. Revoked tokens: 1.").await?;

    site.run("sed -i '/^controller:/,+1d' production.yaml && k apply production.yaml && add-application production.yaml shop web").await?;
    site.says("k apply production.yaml", "Nothing to do.").await
}

pub(super) async fn in_a_namespace(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, true)?;
    shell.one("vault namespace create own && BAO_ADDR=$VAULT_ADDR BAO_TOKEN=$VAULT_TOKEN VAULT_NAMESPACE=own").await?;

    shell.one("kubernetes-vault init production --context testbed --store secret --application default.web --service-account-login --yes").await?;
    let values: Value = serde_yaml::from_str(&shell.one("cat production.yaml").await?)?;
    ensure!(values["config"]["vault"]["namespace"] == "own", "{values}");
    shell.one("! VAULT_NAMESPACE= kubernetes-vault apply production.yaml --yes").await?;

    let role = "auth/production/role/default.web";
    let ids = format!(
        "role_id=$(vault read -field=role_id {role}/role-id) secret_id=$(vault write -f -field=secret_id {role}/secret-id)"
    );
    let printed = shell
        .one(&format!(
            "vault write auth/production/login {ids} && kubernetes-vault lock-out production.yaml default.web --yes"
        ))
        .await?;
    ensure!(printed.contains("Revoked tokens: 1."), "{printed}");

    shell.one("kubernetes-vault let-in production.yaml default.web --yes && kubernetes-vault remove production.yaml --all --yes").await.map(drop)
}
