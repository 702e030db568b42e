//! `deploy/vault/pki.sh`: which mounts it changes.

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use testbed::Testbed;

use crate::helpers::shell::Shell;

const PKI: &str = "sh deploy/vault/pki.sh";

/// The output of a command that must fail.
async fn refusal(shell: &Shell, command: &str) -> Result<String> {
    let error = shell.one(command).await.err().with_context(|| format!("it succeeds: {command}"))?;
    Ok(format!("{error:#}"))
}

pub(super) async fn foreign_mount(bed: &Testbed) -> Result<()> {
    let (vault, shell) = (bed.vault()?, Shell::new(bed, true)?);
    let token_role = json!({"allowed_policies": "kubernetes-vault-pki"});
    vault.write("auth/token/roles/kubernetes-vault", &token_role).await?;
    ensure!(shell.one(&format!("{PKI} --help")).await?.starts_with("usage: "));
    ensure!(refusal(&shell, &format!("{PKI} --force")).await?.contains("unknown option --force"));
    ensure!(refusal(&shell, &format!("PKI_MOUNT='a\"b' {PKI}")).await?.contains("PKI_MOUNT must be a path"));
    ensure!(vault.read("sys/mounts/pki").await.is_err(), "a refused run has created the mount");

    // The company's mount waits for its intermediate certificate.
    vault.write("sys/mounts/pki", &json!({"type": "pki"})).await?;
    let request = json!({"common_name": "Company", "key_type": "ec", "ttl": "1h"});
    vault.write("pki/intermediate/generate/internal", &request).await?;
    let refused = refusal(&shell, &format!("{PKI} --use-existing-mount")).await?;
    ensure!(refused.contains("pki/ has no CA certificate yet"), "{refused}");
    ensure!(vault.list("pki/issuers").await.unwrap_or_default().is_empty(), "it has added an issuer");

    vault.write("pki/root/generate/internal", &request).await?;
    let refused = refusal(&shell, PKI).await?;
    ensure!(refused.contains("Set PKI_MOUNT to a new path") && refused.contains("--use-existing-mount"), "{refused}");

    let output = shell.one("PKI_MOUNT=team/pki SERVICE=kv sh target/images/kubernetes-vault/vault/pki.sh").await;
    let peer = vault.read("team/pki/roles/kubernetes-vault-peer").await;
    vault.delete("sys/mounts/team/pki").await?;
    let output = output?;
    ensure!(peer?["data"]["allowed_uri_sans"] == json!(["kubernetes-vault://kubernetes-vault/kv/peer"]), "{output}");
    ensure!(output.contains("--set vault.pkiMount=team/pki --set fullnameOverride=kv\n"), "{output}");
    ensure!(output.contains("--pki-mount=team/pki"), "{output}");
    let policy = vault.read("sys/policies/acl/kubernetes-vault-pki").await?["data"]["policy"].to_string();
    ensure!(policy.contains("team/pki/issue/kubernetes-vault-peer") && !policy.contains("\"pki/"), "{policy}");
    ensure!(vault.list("pki/roles").await.unwrap_or_default().is_empty(), "it has added roles to the company's CA");

    // The policy names the other mount, so the script fails until its advice is followed.
    let refused = refusal(&shell, &format!("{PKI} --use-existing-mount")).await?;
    let advice = refused.lines().find_map(|line| line.split_once("To change that: ")).context("no advice")?.1;
    shell.one(advice).await?;
    ensure!(vault.list("pki/roles").await?.len() == 3 && vault.list("pki/issuers").await?.len() == 1);

    // This is also the state after an earlier release: all roles, and a mount without a description.
    let output = shell.one(PKI).await?;
    ensure!(output.contains("kubectl apply -k deploy/production") && !output.contains("Not changed"), "{output}");
    Ok(())
}
