//! The scripts in an application's later life: a second cluster, a new namespace, a removal, and runs that disagree.

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::json;
use testbed::Testbed;

use super::{ADD, INSTALL, fails, shell};

pub(super) const REMOVE: &str = "sh deploy/vault/remove-application.sh";
pub(super) const RESTORE: &str = "sh deploy/vault/restore-role-ids.sh";
const ROLE_IDS: &str = "kubectl -n team-a get configmap kubernetes-vault-role-ids -o jsonpath='{.data}'";

/// Returns the token that a pod of this AppRole has.
pub(crate) async fn log_in(bed: &Testbed, mount: &str, role: &str) -> Result<String> {
    let vault = bed.vault()?;
    let role_id = vault.read(&format!("auth/{mount}/role/{role}/role-id")).await?;
    let secret_id = vault.write(&format!("auth/{mount}/role/{role}/secret-id"), &json!({})).await?;
    let body = json!({"role_id": role_id["data"]["role_id"], "secret_id": secret_id["data"]["secret_id"]});
    let login = vault.call(Method::POST, &format!("auth/{mount}/login"), None, Some(&body)).await?;
    Ok(login["auth"]["client_token"].as_str().context("no token")?.to_owned())
}

pub(crate) async fn is_valid(bed: &Testbed, token: &str) -> Result<bool> {
    Ok(bed.vault()?.call(Method::GET, "auth/token/lookup-self", Some(token), None).await.is_ok())
}

pub(super) async fn restored_and_removed(bed: &Testbed) -> Result<()> {
    let shell = shell(bed).await?;
    let vault = bed.vault()?;
    vault.enable_approle().await?;
    shell.one(&format!("kubectl create namespace team-a && {INSTALL} --apply")).await?;
    shell.one(&format!("{ADD} --apply --read database/creds/db team-a db && {ADD} --apply team-a db2")).await?;
    let role_ids = shell.one(ROLE_IDS).await?;
    let policy = vault.read("sys/policies/acl/team-a.db").await?["data"].take();
    for command in [format!("{RESTORE} --apply"), format!("{ADD} --apply team-a db && {RESTORE} --apply team-a")] {
        shell.one(&format!("kubectl -n team-a delete configmap kubernetes-vault-role-ids && {command}")).await?;
        ensure!(shell.one(ROLE_IDS).await? == role_ids, "{command} writes other role_ids");
    }

    // The same application in a second cluster.
    shell.one(&format!("INSTALLATION=approle {ADD} --apply team-a db")).await?;

    let removed = log_in(bed, "approle", "team-a.db").await?;
    let others =
        [log_in(bed, "kubernetes-vault", "team-a.db").await?, log_in(bed, "kubernetes-vault", "team-a.db2").await?];
    shell.one(&format!("INSTALLATION=approle {REMOVE} team-a db")).await?;
    ensure!(is_valid(bed, &removed).await?, "the dry run has revoked the token");

    shell.one(&format!("INSTALLATION=approle {REMOVE} --apply team-a db")).await?;
    ensure!(!is_valid(bed, &removed).await?, "the token outlives its application");
    ensure!(vault.read("sys/policies/acl/approle_team-a.db").await.is_err(), "the policy stays");
    ensure!(
        vault.read("sys/policies/acl/team-a.db").await?["data"] == policy,
        "the first cluster's policy has changed"
    );
    ensure!(!shell.one(ROLE_IDS).await?.contains("team-a.db\""), "the role_id stays");
    ensure!(is_valid(bed, &others[0]).await?, "the first cluster's token is revoked");

    shell.one(&format!("{REMOVE} --apply team-a db")).await?;
    ensure!(is_valid(bed, &others[1]).await?, "another application's token is revoked");
    Ok(())
}

pub(super) async fn checked(bed: &Testbed) -> Result<()> {
    let shell = shell(bed).await?;
    let vault = bed.vault()?;

    // The dry run can be pasted, and this one lets another namespace log in as the controller.
    let paste = "2>&1 > /dev/null | sed 's/^Would run: //' | sh -e";
    shell.one(&format!("kubectl create namespace team-a && NAMESPACE=team-a {INSTALL} {paste}")).await?;

    let config = "auth/kubernetes-vault-jwt/config";
    let keys = vault.read(config).await?["data"]["jwt_validation_pubkeys"].take();
    let own = json!({"jwt_validation_pubkeys": keys, "bound_issuer": "a b", "jwt_supported_algs": ["RS256", "ES256"]});
    vault.write(config, &own).await?;

    let output = shell.one(&format!("! NAMESPACE=kubernetes-vault {INSTALL} --apply")).await?;
    ensure!(output.contains("Vault is not ready") && output.contains("exists without bound_subject"), "{output}");

    let remedies = output.lines().filter_map(|line| Some(line.split_once("To change that: ")?.1.to_owned()));
    shell.all(&remedies.collect::<Vec<_>>()).await?;

    vault.enable_auth("old-cluster", "kubernetes").await?;
    for (name, audience) in [("open", ""), ("bound", "vault")] {
        let role =
            json!({"bound_service_account_names": "a", "bound_service_account_namespaces": "a", "audience": audience});
        vault.write(&format!("auth/old-cluster/role/{name}"), &role).await?;
    }
    let output = shell.one(&format!("{INSTALL} --apply")).await?;
    vault.delete("sys/auth/old-cluster").await?;
    ensure!(output.contains("auth/old-cluster/role/open") && !output.contains("role/bound"), "{output}");
    let kept = vault.read(config).await?["data"].take();
    ensure!(["bound_issuer", "jwt_supported_algs"].iter().all(|key| kept[key] == own[key]), "{kept}");

    let add = format!("{ADD} --apply team-a checked");
    ensure!(shell.one(&add).await?.contains("added, but not checked"), "it is ready without a controller");
    shell.one("kubectl -n team-a create configmap kubernetes-vault-lock.checked").await?;
    fails(&shell, &format!("{add} --read a/b"), "another run is changing team-a.checked").await?;
    fails(&shell, &format!("KV_MOUNT=pki {add}"), "Set KV_MOUNT").await?;
    vault
        .write("auth/kubernetes-vault/role/team-a.checked", &json!({"token_policies": "team-a.checked,admin"}))
        .await?;
    fails(&shell, &add, "team-a.checked is not ready").await?;

    // The first is the configuration after setup.sh.
    for (configuration, mount) in [("vault: {}", "approle"), ("vault:\n  approleMount: \"staging\"", "staging")] {
        let create = format!("create configmap kubernetes-vault --from-literal=kubernetes-vault.yml='{configuration}'");
        shell.one(&format!("kubectl -n team-a {create} --dry-run=client -o yaml | kubectl apply -f -")).await?;
        for script in [ADD, REMOVE] {
            fails(&shell, &format!("{script} --apply team-a checked"), &format!("Set INSTALLATION={mount} ")).await?;
        }
    }
    Ok(())
}

pub(super) async fn reserved_names(bed: &Testbed) -> Result<()> {
    let shell = shell(bed).await?;
    let vault = bed.vault()?;
    shell
        .one(&format!("kubectl create namespace data && kubectl create namespace team-a && {INSTALL} --apply"))
        .await?;
    let result = async {
        let output = shell.one(&format!("{ADD} --apply data etl")).await?;
        ensure!(output.contains("\"vault:secret/data/data/etl#password\""), "{output}");
        for arguments in ["--read 'secret/data/*' data etl", "--read secret/data/etl team-a names"] {
            fails(&shell, &format!("{ADD} --apply {arguments}"), "is ambiguous").await?;
        }
        vault.write("sys/mounts/pki", &json!({"type": "kv", "options": {"version": "2"}})).await?;
        let output = shell.one(&format!("{ADD} --apply --read 'secret/data/data/*' --read pki/a data etl")).await?;
        ensure!(output.contains("+ read secret/data/data/*\n+ read pki/data/a\n"), "{output}");

        vault.delete("sys/mounts/secret").await?;
        vault.write("sys/mounts/secret", &json!({"type": "kv"})).await?;
        for arguments in ["data shop", "--read 'secret/metadata/*' team-a names"] {
            fails(&shell, &format!("{ADD} --apply {arguments}"), "after an upgrade of secret/ to KV version 2").await?;
        }
        Ok(())
    };
    let result = result.await;
    shell.one("kubectl delete namespace data").await?;
    result
}
