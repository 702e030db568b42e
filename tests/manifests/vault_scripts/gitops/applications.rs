//! `add-application.sh`: what an application may do, what stays as it is, and what both scripts refuse.

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use testbed::Testbed;

use super::{ADD, INSTALL, fails, shell};

const ROLE_IDS: &str = "kubectl -n team-a get configmap kubernetes-vault-role-ids -o jsonpath='{.data}'";
/// Arguments of add-application.sh, and a part of its error.
const REFUSED: [(&str, &str); 16] = [
    ("team-a", "it needs two arguments"),
    ("team-a web --read", "--read needs a path"),
    ("team-a web --aply", "unknown option --aply"),
    ("team-a ''", "NAME must be a Kubernetes name"),
    ("team-a Web", "NAME must be a Kubernetes name"),
    ("team-a '*'", "NAME must be a Kubernetes name"),
    ("team-a 'a\" {}'", "NAME must be a Kubernetes name"),
    ("team-a $'a\\nb'", "NAME must be a Kubernetes name"),
    ("team-a ../team-b", "NAME must be a Kubernetes name"),
    ("team-b.x web", "NAMESPACE must be a Kubernetes name"),
    ("missing web", "Create it: kubectl create namespace missing"),
    ("team-a web --read 'a\" {} path \"*'", "--read, apart from a final /*, must be a path"),
    ("team-a web --read '*'", "--read, apart from a final /*, must be a path"),
    ("team-a web --read secret/+/x", "--read, apart from a final /*, must be a path"),
    ("team-a web --issue 'pki/issue/*'", "--issue must be a path"),
    ("team-a web --issue sys/policies/acl/x", "--issue must be MOUNT/issue/ROLE"),
];

/// Logs in as a pod does, and checks the token's capability on each path.
async fn may(bed: &Testbed, mount: &str, role: &str, role_id: &Value, paths: &[(&str, &str)]) -> Result<()> {
    let vault = bed.vault()?;
    let secret_id = vault.write(&format!("auth/{mount}/role/{role}/secret-id"), &json!({})).await?;
    let body = json!({"role_id": role_id, "secret_id": secret_id["data"]["secret_id"]});
    let path = format!("auth/{mount}/login");
    let login = vault.call(Method::POST, &path, None, Some(&body)).await?;
    ensure!(vault.call(Method::POST, &path, None, Some(&body)).await.is_err(), "a secret_id works twice");

    for (path, capability) in paths {
        let request = json!({"token": login["auth"]["client_token"], "path": path});
        let allowed = &vault.write("sys/capabilities", &request).await?["data"]["capabilities"];
        ensure!(*allowed == json!([capability]), "{role} has {allowed} on {path}");
    }

    Ok(())
}

pub(super) async fn added(bed: &Testbed) -> Result<()> {
    let (vault, shell) = (bed.vault()?, shell(bed).await?);
    let role_ids = async || anyhow::Ok(serde_json::from_str::<Value>(&shell.one(ROLE_IDS).await?)?);
    shell.one(&format!("kubectl create namespace team-a && {INSTALL} --apply")).await?;
    let controller = vault.read("sys/policies/acl/kubernetes-vault-controller").await?["data"].clone();

    // Both find no ConfigMap. The second name is too long for a label.
    let long = "x".repeat(60);
    let both = format!("{ADD} --apply team-a api & {ADD} --apply team-a {long} && wait $!");
    let output = shell.one(&both).await?;
    ensure!(output.contains(&format!("annotations: {{pod.boostport.com/vault-approle: team-a.{long}}}")), "{output}");
    let first = role_ids().await?;
    ensure!(first.as_object().context("no keys")?.len() == 2, "{first}");
    let own = [
        ("secret/data/team-a/api", "read"),
        ("secret/data/team-a/api/tls", "read"),
        ("secret/data/team-a/api-admin", "deny"),
        ("secret/data/team-b/api", "deny"),
        ("database/creds/api", "deny"),
    ];
    may(bed, "kubernetes-vault", "team-a.api", &first["team-a.api"], &own).await?;

    let more =
        format!("{ADD} --read database/creds/api --apply team-a --issue pki/issue/api api --read 'secret/all/*'");
    shell.one(&format!("{ADD} --apply --read 'secret/old/*' team-a api && {more}")).await?;
    may(bed, "kubernetes-vault", "team-a.api", &first["team-a.api"], &[("secret/data/old/a", "read")]).await?;
    let output = shell.one(&format!("{more} --replace")).await?;
    ensure!(output.contains("- read secret/data/old/*"), "--replace does not name what it removes:\n{output}");
    let output = shell.one(&more).await?;
    ensure!(!output.contains("Not changed") && role_ids().await? == first, "a later run changes something:\n{output}");
    let paths = [
        own[0],
        ("secret/data/old/a", "deny"),
        ("database/creds/api", "read"),
        ("pki/issue/api", "update"),
        ("secret/data/all/a", "read"),
    ];
    may(bed, "kubernetes-vault", "team-a.api", &first["team-a.api"], &paths).await?;
    ensure!(vault.read("sys/policies/acl/kubernetes-vault-controller").await?["data"] == controller);

    vault.write("auth/kubernetes-vault/role/team-a.api/role-id", &json!({"role_id": "team-a.api"})).await?;
    fails(&shell, &more, "the role_id of team-a.api is its name").await?;
    ensure!(role_ids().await? == first, "the ConfigMap has the AppRole's name as its role_id");

    // Another installation has its own policy for the same application, here with KV version 1.
    vault.enable_approle().await?;
    vault.write("sys/mounts/pki", &json!({"type": "kv"})).await?;
    shell.one(&format!("INSTALLATION=approle KV_MOUNT=pki/ {ADD} --apply team-a api")).await?;
    let paths = [("pki/team-a/api", "read"), ("secret/data/team-a/api", "deny")];
    may(bed, "approle", "team-a.api", &role_ids().await?["team-a.api"], &paths).await
}

pub(super) async fn refused(bed: &Testbed) -> Result<()> {
    let (vault, shell) = (bed.vault()?, shell(bed).await?);
    let objects = async || {
        let mounts = [vault.read("sys/auth").await?["data"].clone(), vault.read("sys/mounts").await?["data"].clone()];
        let mut policies = vault.list("sys/policies/acl").await?;
        policies.retain(|name| name != "tests-administrator");
        anyhow::Ok((mounts, policies))
    };

    shell.one("kubectl create namespace team-a").await?;
    let before = objects().await?;

    let plan = shell.one(INSTALL).await?;
    ensure!(plan.contains("Would run: vault policy write kubernetes-vault-controller - <<'EOF'\n"), "{plan}");
    ensure!(!plan.contains("--jwks-url"), "{plan}");

    warns_of_rotating_keys(&shell).await?;
    fails(&shell, &format!("{ADD} --apply team-a web"), "Create it: sh deploy/vault/install.sh --apply").await?;
    fails(&shell, &format!("{INSTALL} --apply --jwks-url"), "--jwks-url needs an https:// URL").await?;
    fails(&shell, &format!("INSTALLATION='a\"' {INSTALL} --apply"), "INSTALLATION must be a Kubernetes name").await?;
    fails(&shell, &format!("KUBECONFIG=missing {INSTALL} --apply"), "Check the cluster in your kubeconfig").await?;
    ensure!(objects().await? == before, "install.sh has changed Vault");

    vault.enable_auth("kubernetes-vault", "approle").await?;
    fails(&shell, &format!("{ADD} --apply team-a web"), "Set KV_MOUNT").await?;
    vault.write("sys/mounts/secret", &json!({"type": "kv"})).await?;
    let before = objects().await?;
    fails(&shell, &format!("{INSTALL} --apply"), "this script did not create it").await?;
    for (arguments, part) in REFUSED {
        fails(&shell, &format!("{ADD} --apply {arguments}"), part).await?;
    }
    let plan = shell.one(&format!("{ADD} team-a web")).await?;
    ensure!(plan.contains("    path \"secret/team-a/web/*\" {"), "{plan}");
    ensure!(objects().await? == before, "add-application.sh has changed Vault");
    ensure!(vault.read("auth/kubernetes-vault/role/team-a.web").await.is_err(), "the AppRole exists");
    fails(&shell, ROLE_IDS, "not found").await
}

async fn warns_of_rotating_keys(shell: &Shell) -> Result<()> {
    const ISSUER: &str = "https://oidc.eks.eu-west-1.amazonaws.com/id/0";
    let kubectl = format!(r#"#!/bin/sh\n%s "$@" | sed "/issuer/s|https://[a-z.]*|{ISSUER}|"\n"#);
    let write = format!("mkdir eks && printf '{kubectl}' $(command -v kubectl) > eks/kubectl && chmod +x eks/kubectl");
    let plan = shell.one(&format!("{write} && PATH=$PWD/eks:$PATH {INSTALL}")).await?;
    ensure!(plan.contains("--jwks-url URL") && plan.contains(ISSUER), "{plan}");
    Ok(())
}
use crate::helpers::shell::Shell;
