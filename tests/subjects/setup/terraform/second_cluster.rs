//! A second installation gets neither the store nor the cluster of the first.

use anyhow::{Context as _, Result};
use serde_json::json;
use testbed::Testbed;

use super::super::helpers::{fails, log_in};
use super::{TOFU, plan_fails, plans_nothing, set_inputs, start_with_example};
use crate::helpers::shell::Shell;

const NAME: &str = r#"name = "staging""#;
const OTHER_KEYS: &str = "openssl genrsa 2048 | openssl rsa -pubout > $ROOT/cluster-keys.pem";
const COPY: &str = "FIRST=$ROOT ROOT=$REPO/terraform/staging && cp -R $FIRST $ROOT && rm $ROOT/terraform.tfstate";

const NEW_STORE: &str = r#"resource "vault_mount" "own" {
  path = "own"
  type = "kv"
}"#;

async fn record_store(shell: &Shell, name: &str, store: &str) -> Result<()> {
    let request = json!({"options": {"kv_mount": store}});

    shell.one(&format!("echo '{request}' | vault write sys/auth/{name}/tune -")).await.map(drop)
}

pub(super) async fn stores(_: &Testbed) -> Result<()> {
    let (bed, shell) = start_with_example().await?;

    // A forgotten input never falls back to production's.
    shell.one(COPY).await?;
    for (input, line) in
        [("name", r#"name *= "kubernetes-vault"$"#), ("kv_mount", "kv_mount"), ("installation", "installation =")]
    {
        shell.one(&format!("grep -v '^  {line}' $FIRST/main.tf > $ROOT/main.tf")).await?;
        plan_fails(&shell, &format!("The argument \"{input}\" is required")).await?;
    }
    shell.one("grep -v secret/shared $FIRST/main.tf > $ROOT/main.tf").await?;

    set_inputs(&shell, &[NAME]).await?;
    plan_fails(&shell, "The installation kubernetes-vault trusts the cluster with these keys").await?;
    shell.one(OTHER_KEYS).await?;
    plan_fails(&shell, "secret/ is the store of the installation kubernetes-vault").await?;
    record_store(&shell, "kubernetes-vault", "").await?;
    plan_fails(&shell, "secret/ may be the store of the installation kubernetes-vault").await?;
    record_store(&shell, "kubernetes-vault", "secret").await?;
    // The mount of an installation with a static token has no description.
    shell.one("vault auth enable -options=kv_mount=trial -options=controller_namespace=default approle").await?;
    set_inputs(&shell, &[NAME, r#"kv_mount = "trial""#]).await?;
    plan_fails(&shell, "trial/ is the store of the installation approle").await?;
    set_inputs(&shell, &[NAME, r#"kv_mount = "cubbyhole""#]).await?;
    plan_fails(&shell, "cubbyhole/ is not a KV store").await?;

    // The applications take the store and its version from the installation.
    shell.one("vault secrets enable -path=staging-secret kv").await?;
    let own_store = r#"kv_mount = "staging-secret""#;
    set_inputs(&shell, &[NAME, own_store, "service_account_login = true"]).await?;
    plan_fails(&shell, "needs KV version 2").await?;
    set_inputs(&shell, &[NAME, own_store]).await?;
    shell.one(&format!("{TOFU} apply")).await?;

    shell
        .one("for store in secret staging-secret; do vault kv put $store/shop/web password=$store || exit; done")
        .await?;
    let read = format!("VAULT_TOKEN={} vault read", log_in(&bed, "staging", "shop.web").await?);
    shell.one(&format!("{read} staging-secret/shop/web")).await?;
    fails(&shell, &format!("{read} secret/data/shop/web"), "permission denied").await?;

    // An application may name the first store too.
    shell.one("cp $ROOT/main.tf own.tf").await?;
    for (recorded, path) in [
        // This store is not mounted yet.
        ("teams/production", "teams/production/shop/web"),
        ("teams/production", "teams/*"),
        ("secret", "secret/shop/web"),
        ("", "secret/shop/web"),
    ] {
        record_store(&shell, "kubernetes-vault", recorded).await?;
        shell.one(&format!(r#"sed 's|^  name *= "web"$|&\nread = ["{path}"]|' own.tf > $ROOT/main.tf"#)).await?;
        plan_fails(&shell, "A path in read reaches").await.with_context(|| format!("{path} and {recorded:?}"))?;
    }

    // The remedy in that message works despite such a path.
    shell.one(&format!("{TOFU} apply -target=module.installation")).await?;
    record_store(&shell, "kubernetes-vault", "secret").await?;
    set_inputs(&shell, &[NAME, own_store, "share_store = true"]).await?;
    shell.one(&format!("{TOFU} plan | grep secret/data/shop/web && mv own.tf $ROOT/main.tf")).await?;

    // The modules of 0.9.0 may have recorded no store for either installation.
    set_inputs(&shell, &[NAME]).await?;
    record_store(&shell, "kubernetes-vault", "").await?;
    record_store(&shell, "staging", "").await?;
    plan_fails(&shell, "secret/ may be the store of the installation kubernetes-vault").await?;
    record_store(&shell, "kubernetes-vault", "secret").await?;

    // Only the installation that joins a store must state that.
    plan_fails(&shell, "secret/ is the store of the installation kubernetes-vault").await?;
    set_inputs(&shell, &[NAME, "share_store = true"]).await?;
    shell.one(&format!("{TOFU} apply && {TOFU} output -raw values | grep 'sharesStore.*true'")).await?;
    shell.one("ROOT=$FIRST").await?;
    plans_nothing(&shell).await?;

    bed.stop().await;
    Ok(())
}

/// With `depends_on`, the module reads Vault only during the apply.
pub(super) async fn late_checks(_: &Testbed) -> Result<()> {
    let (bed, shell) = start_with_example().await?;
    shell.one(&format!("{COPY} && {OTHER_KEYS} && echo '{NEW_STORE}' > $ROOT/store.tf")).await?;
    let edit = |inputs: &str| {
        let inputs = format!("{NAME}\\n{inputs}\\ndepends_on = [vault_mount.own]");
        format!(
            "sed -e '/kv_mount/d; /secret.shared/d' -e 's/name *= .kubernetes-vault.$/{inputs}/' $FIRST/main.tf > $ROOT/main.tf"
        )
    };

    shell.one(&edit(r#"kv_mount = "secret"\nservice_account_login = true"#)).await?;
    shell.one(&format!("{TOFU} plan")).await?;
    fails(&shell, &format!("{TOFU} apply"), "secret/ is the store").await?;
    shell.one("! { vault auth list && vault secrets list && vault policy list; } | grep staging").await?;

    // One run finds the version of a new store.
    shell.one(&format!("vault secrets disable own && {}", edit(r#"kv_mount = "own""#))).await?;
    shell.one(&format!("{TOFU} apply && vault policy read staging_shop.web | grep own/shop/web")).await?;
    plans_nothing(&shell).await?;

    bed.stop().await;
    Ok(())
}
