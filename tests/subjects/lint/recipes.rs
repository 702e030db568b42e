//! The recipes that check a release, and the remedies that `lint` prints, on a cluster with the release `blog`.

use anyhow::{Result, ensure};
use support::pages::block;
use testbed::Testbed;

use super::{FLAGS, PAGE, wait_for};
use crate::helpers::clusters::file;
use crate::helpers::pages::{shows, steps};
use crate::helpers::shell::Shell;

const RECIPES: &str = "docs/lint.md";

/// The pods that start afterwards show that the new policy is enough.
pub(super) async fn least_privileges(shell: &Shell) -> Result<()> {
    shows(RECIPES, "table", &shell.all(&steps(RECIPES, "list")?).await?)?;
    shell.all(&steps(RECIPES, "policy")?).await?;
    let policy = shell.one("vault policy read shop.blog").await?;
    ensure!(policy.trim() == r#"path "secret/data/shop/blog" { capabilities = ["read"] }"#, "{policy}");
    Ok(())
}

pub(super) async fn keys_exist(bed: &Testbed, shell: &Shell) -> Result<()> {
    let policy = file(bed, "subkeys.hcl", &block("docs/find-old-secrets.md", "policy")?)?;
    shell.one(&format!("vault policy write pipeline {policy}")).await?;
    shell.one("PIPELINE=$(vault token create -policy=pipeline -field=token)").await?;
    shell.one("! VAULT_TOKEN=$PIPELINE vault kv get secret/shop/blog").await?;

    let check = format!("(export KUBECONFIG=/none VAULT_TOKEN=$PIPELINE; {})", block(RECIPES, "keys")?.trim());
    shell.one(&check).await?;

    let check = "KUBECONFIG=/none VAULT_TOKEN=$PIPELINE kubernetes-vault secrets -f release.yaml";
    ensure!(shell.one(&format!("! {check}")).await?.contains(" unresolved "), "the release has no label yet");

    for (reference, words) in [
        ("blog#typo", "has no key typo"),
        ("blog#admin%20", "has no key admin%20"),
        ("blog#a%0Ashop/blog%0A@values.yaml%1B", "has no key a%0Ashop/blog%0A"),
        ("blog%3Fversion=1#admin", "no such secret"),
        ("typo#admin", "no such secret"),
        ("blog?version=9#admin", "no such secret or version"),
    ] {
        let render = format!(
            "kubectl run a --image=a -l pod.boostport.com/vault-approle=a --dry-run=client -o yaml '--env=A=vault:secret/shop/{reference}'"
        );
        let printed = shell.one(&format!("{render} > release.yaml && ! {check}")).await?;
        ensure!(printed.contains(" missing ") && printed.contains(words), "{reference}: {printed}");
    }

    let printed = shell.one(&format!("sed -i s/version=9/version=a/ release.yaml && ! {check}")).await?;
    ensure!(printed.contains(" unresolved ") && printed.contains("reference is invalid"), "{printed}");
    shell.one("vault policy delete pipeline").await.map(drop)
}

pub(super) async fn users_of_a_secret(shell: &Shell) -> Result<()> {
    shows(RECIPES, "users-output", &shell.all(&steps(RECIPES, "users")?).await?)
}

pub(super) async fn existing_secret(shell: &Shell) -> Result<()> {
    shell
        .one("kubectl -n shop create secret generic own --from-literal='password=vault:secret/shop/blog#root'")
        .await?;

    let values = "--set existingSecret=own";
    let printed = shell.one(&format!("helm template blog \"$APP_CHART\" {FLAGS} {values}")).await?;
    ensure!(printed.contains("has not seen: secret/own."), "{printed}");

    shell.one(&format!("{} {values}", block(PAGE, "existing")?.trim_end())).await?;
    wait_for(shell, "logs existing -c app", "got two").await?;
    shell.one("kubectl -n shop delete secret own").await.map(drop)
}
