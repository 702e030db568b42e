//! The recipes for `lint --references`, and the remedies that `lint` prints, on a cluster with the release `blog`.

use anyhow::{Result, ensure};
use support::pages::block;
use testbed::Testbed;

use super::{FLAGS, PAGE, wait_for};
use crate::helpers::clusters::file;
use crate::helpers::pages::{replaced, shows, steps};
use crate::helpers::shell::Shell;

const RECIPES: &str = "docs/check-a-release.md";

/// The pods that start afterwards show that the new policy is enough.
pub(super) async fn least_privileges(shell: &Shell) -> Result<()> {
    shell.all(&steps(RECIPES, "list")?).await?;
    let as_table = replaced(steps(RECIPES, "list")?, " -o json > references.json", "")?;
    shows(RECIPES, "table", &shell.all(&as_table).await?)?;
    shell.one(&block(RECIPES, "policy")?).await?;
    let policy = shell.one("vault policy read shop.blog | jq -c .path").await?;
    ensure!(policy.trim() == r#"{"secret/data/shop/blog":{"capabilities":["read"]}}"#, "{policy}");
    Ok(())
}

pub(super) async fn keys_exist(bed: &Testbed, shell: &Shell) -> Result<()> {
    let policy = file(bed, "subkeys.hcl", &block(RECIPES, "subkeys-policy")?)?;
    let script = file(bed, "keys.sh", &block(RECIPES, "keys")?)?;
    shell.one(&format!("vault policy write pipeline {policy} && cp references.json all.json")).await?;
    shell.one("PIPELINE=$(vault token create -policy=pipeline -field=token)").await?;
    shell.one("! VAULT_TOKEN=$PIPELINE vault kv get secret/shop/blog").await?;
    let check = format!("VAULT_TOKEN=$PIPELINE sh {script}");
    shell.one(&check).await?;
    for edit in [r#"key = "typo""#, r#"path = "secret/shop/typo""#, r#"parameters.version = "9""#] {
        let printed = shell.one(&format!("jq '.references[1].{edit}' all.json > references.json && ! {check}")).await?;
        ensure!(printed.contains("missing: secret/shop/"), "{edit}: {printed}");
    }
    shell.one("vault policy delete pipeline").await.map(drop)
}

pub(super) async fn users_of_a_secret(shell: &Shell) -> Result<()> {
    let printed = shell.one(&block(RECIPES, "users")?).await?;
    ensure!(printed.starts_with("Deployment/blog\nPod/blog-") && printed.ends_with("Pod/hook\n"), "{printed}");
    shows(RECIPES, "users-output", &printed)
}

pub(super) async fn existing_secret(shell: &Shell) -> Result<()> {
    shell
        .one("kubectl -n shop create secret generic own --from-literal='password=vault:secret/shop/blog#root'")
        .await?;
    let values = "--set existingSecret=own";
    let printed = shell.one(&format!("helm template blog \"$CHART\" {FLAGS} {values}")).await?;
    ensure!(printed.contains("has not seen: secret/own."), "{printed}");
    shell.one(&format!("{} {values}", block(PAGE, "existing")?.trim_end())).await?;
    wait_for(shell, "logs existing -c app", "got two").await?;
    shell.one("kubectl -n shop delete secret own").await.map(drop)
}
