//! Names that are taken, rules that are missing, and a Vault that fails in the middle of a script.

use anyhow::{Result, ensure};
use reqwest::Method;
use serde_json::json;
use testbed::Testbed;

use super::{is_refused, log_in_as, run, start_cluster, token_with};
use crate::helpers::shell::Shell;
use crate::vault_scripts::gitops::lifecycle::{is_valid, log_in};
use crate::vault_scripts::gitops::vanishing::{WRAPPER, with_fault};
use crate::vault_scripts::gitops::{fails, login};

/// Like most public policies for administrators, it may not read `sys/auth/NAME`.
const USUAL: &str = r#"path "sys/auth" { capabilities = ["read"] }
    path "sys/auth/*" { capabilities = ["create", "update", "delete", "sudo"] }
    path "sys/mounts" { capabilities = ["read"] }
    path "sys/mounts/*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
    path "sys/policies/acl/*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
    path "auth/*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }
    path "identity/*" { capabilities = ["create", "read", "update", "delete", "list"] }"#;

const UNAVAILABLE: &str = r#"printf "Code: 503. Errors:\n* unavailable\n" >&2; exit 2"#;

pub(super) async fn install_keeps(other: &Testbed) -> Result<()> {
    let bed = start_cluster(false).await?;
    let shell = Shell::new(&bed, true)?;
    let (url, _issuer) = login::publish(bed.kubectl(&["get", "--raw", "/openid/v1/jwks"]).await?).await?;
    let url_in_vault = "vault read -field=jwks_url auth/kubernetes-vault-jwt/config";

    run(
        &shell,
        &format!("KUBECONFIG=missing run install --jwks-url {url} && run install && KUBECONFIG=missing run install"),
    )
    .await?;
    ensure!(shell.one(url_in_vault).await? == url, "a plain run has dropped the URL");

    let second_cluster = format!("KUBECONFIG='{}' run install", other.kubeconfig().display());
    is_refused(&shell, &[&bed], &second_cluster, "For a second cluster, set INSTALLATION").await?;

    run(&shell, "run install --replace-keys").await?;
    ensure!(shell.one(url_in_vault).await?.is_empty(), "--replace-keys has kept the URL");

    shell.one(WRAPPER).await?;
    let without_an_answer = with_fault("sh deploy/vault/install.sh --apply", "cert/ca", UNAVAILABLE);
    is_refused(&shell, &[&bed], &without_an_answer, "unavailable").await?;

    // The chart's serviceAccount.name is set later, and a new shell must not undo that.
    run(&shell, "run install --controller-account own.name && run install").await?;
    shell
        .one("kubectl create namespace kubernetes-vault && kubectl -n kubernetes-vault create serviceaccount own.name")
        .await?;
    let token = "$(kubectl -n kubernetes-vault create token own.name --audience=kubernetes-vault-login)";
    shell.one(&format!("vault write auth/kubernetes-vault-jwt/login role=kubernetes-vault jwt={token}")).await?;

    keeps_a_foreign_policy(&shell).await?;
    bed.stop().await;
    Ok(())
}

async fn keeps_a_foreign_policy(shell: &Shell) -> Result<()> {
    shell.one(r#"echo 'path "a" { capabilities = ["read"] }' | vault policy write default.web -"#).await?;
    fails(shell, "sh deploy/vault/add-application.sh --apply default web", "exists with other rules").await?;

    run(shell, "run remove-application default web && vault policy read default.web").await.map(drop)
}

pub(super) async fn team_is_checked(_: &Testbed) -> Result<()> {
    let bed = start_cluster(false).await?;
    let shell = Shell::new(&bed, true)?;
    run(
        &shell,
        "run install --service-account-login && kubectl apply -f charts/kubernetes-vault/examples/previews.yaml",
    )
    .await?;
    shell
        .one("kubectl create namespace taken && kubectl create namespace old--test && vault kv put secret/used/a b=c")
        .await?;

    for (name, words) in [
        ("taken", "--take-over"),
        ("old", "would become previews: old--test"),
        ("used", "secrets in secret/used/"),
        ("Red", "TEAM must be a Kubernetes name"),
        ("red--pr", "two hyphens"),
        ("data", "must not be data"),
        ("--take-over kubernetes-vault", "the controller's namespace"),
    ] {
        is_refused(&shell, &[&bed], &format!("run add-team --login approle {name}"), words).await?;
    }
    run(
        &shell,
        "run remove-team taken && kubectl get namespace taken && run add-team --login approle --take-over taken",
    )
    .await?;

    // The first run fails after it has created the namespace.
    shell.one(WRAPPER).await?;
    let add = "sh deploy/vault/add-team.sh --apply --login service-account red";
    fails(&shell, &with_fault(add, "rolebinding team --clusterrole", "echo refused >&2; exit 1"), "refused").await?;
    shell.one(add).await?;

    keeps_the_metadata(&bed, &shell).await?;
    removal_revokes(&bed, &shell).await?;
    bed.stop().await;
    Ok(())
}

/// One account logs in with both roles.
async fn keeps_the_metadata(bed: &Testbed, shell: &Shell) -> Result<()> {
    shell.one("kubectl create namespace red--1 && kubectl -n red--1 create serviceaccount web").await?;
    shell.one("vault kv put secret/red--1/web a=b").await?;

    let token = log_in_as(bed, "red--1", "web", "applications").await?;
    log_in_as(bed, "red--1", "web", "red--previews").await?;
    bed.vault()?.call(Method::GET, "secret/data/red--1/web", Some(&token), None).await.map(drop)
}

async fn removal_revokes(bed: &Testbed, shell: &Shell) -> Result<()> {
    run(shell, "kubectl -n red create serviceaccount web && run add-application red db").await?;
    let tokens = [
        log_in_as(bed, "red", "web", "applications").await?,
        log_in_as(bed, "red--1", "web", "red--previews").await?,
        log_in(bed, "kubernetes-vault", "red.db").await?,
    ];
    let of_another_team = log_in(bed, "kubernetes-vault", "taken.apps").await?;

    // Like a pasted team's, this namespace has only the RoleBinding as a sign of its owner. It outlives that RoleBinding.
    let patch = r#"{"metadata": {"managedFields": [{}], "finalizers": ["example.com/slow"]}}"#;
    shell.one(&format!("kubectl patch namespace red --type=merge -p '{patch}'")).await?;

    let remove = "sh deploy/vault/remove-team.sh --apply red";
    fails(shell, &with_fault(remove, "token revoke", UNAVAILABLE), "unavailable").await?;
    shell.one("kubectl -n red delete --ignore-not-found rolebinding team").await?;
    shell.one(&format!("{remove} && ! vault policy list | grep ^red")).await?;
    for token in tokens {
        ensure!(!is_valid(bed, &token).await?, "a token of the team stays");
    }
    ensure!(is_valid(bed, &of_another_team).await?, "another team's token is revoked");

    // The manual of 0.8.0 wrote this policy although the namespace belonged to others.
    shell.one("kubectl create namespace theirs && echo '#' | vault policy write theirs--developers -").await?;
    run(shell, "run remove-team theirs").await?;
    let phase = shell.one("kubectl get namespace theirs -o jsonpath='{.status.phase}'").await?;
    ensure!(phase == "Active", "the namespace of others is {phase}");
    Ok(())
}

pub(super) async fn usual_administrator(_: &Testbed) -> Result<()> {
    let bed = start_cluster(false).await?;
    let shell = Shell::new(&bed, true)?;
    let token = token_with(&bed, "usual", USUAL).await?;
    shell.one(&format!("{WRAPPER} && VAULT_TOKEN={token} && kubectl create namespace shop")).await?;

    is_refused(&shell, &[&bed], "run install", r#"path "kubernetes-vault-pki/roles/"#).await?;
    let pki = r#"path "kubernetes-vault-pki/*" { capabilities = ["read", "update"] }"#;
    bed.vault()?.write_policy("usual", &format!("{USUAL}\n{}", pki.replace(", \"update\"", ""))).await?;
    let rule = r#"path "kubernetes-vault-pki/root/generate/internal" { capabilities = ["update"] }"#;
    is_refused(&shell, &[&bed], "run install", rule).await?;

    bed.vault()?.write_policy("usual", &format!("{USUAL}\n{pki}")).await?;
    run(&shell, "run install --service-account-login && run add-application shop web").await?;
    locks_out(&bed, &shell).await?;
    locks_out_of_kubernetes_auth(&bed, &shell).await?;

    let token = log_in(&bed, "kubernetes-vault", "shop.web").await?;
    let uninstall = "sh deploy/vault/uninstall.sh --apply";
    fails(&shell, &with_fault(uninstall, "secrets disable", UNAVAILABLE), "unavailable").await?;
    ensure!(!is_valid(&bed, &token).await?, "the token outlives the installation");
    shell.one(&format!("{uninstall} && {uninstall}")).await?;
    shell.one("! { vault auth list && vault secrets list && vault policy list; } | grep ^kubernetes-vault").await?;

    bed.stop().await;
    Ok(())
}

async fn locks_out(bed: &Testbed, shell: &Shell) -> Result<()> {
    for account in ["known", "new", "innocent"] {
        bed.kubectl(&["-n", "shop", "create", "serviceaccount", account]).await?;
    }
    let token = log_in_as(bed, "shop", "known", "applications").await?;
    let innocent = log_in_as(bed, "shop", "innocent", "applications").await?;

    // The access must have stopped before the search starts.
    let lock_out = "sh deploy/vault/lock-out.sh --apply --account shop";
    fails(shell, &with_fault(&format!("{lock_out} known"), "token lookup", UNAVAILABLE), "unavailable").await?;
    ensure!(!is_valid(bed, &token).await?, "the token works during the search");

    let printed = shell.one(&format!("{lock_out} known && {lock_out} new")).await?;
    ensure!(printed.contains("Revoked tokens: 1.") && is_valid(bed, &innocent).await?, "{printed}");
    for account in ["known", "new"] {
        ensure!(log_in_as(bed, "shop", account, "applications").await.is_err(), "{account} can log in");
    }

    shell.one("vault auth enable -path=by/hand approle && vault write -f auth/by/hand/role/old").await?;
    let token = log_in(bed, "by/hand", "old").await?;
    let printed =
        run(shell, "INSTALLATION=kubernetes-vault run lock-out --approle --mount by/hand --force old").await?;
    shell.one("! vault list auth/by/hand/role/old/secret-id").await?;
    ensure!(log_in(bed, "by/hand", "old").await.is_err(), "the AppRole can log in");

    shell.all(&crate::helpers::pages::printed_commands(&printed)).await?;
    ensure!(!is_valid(bed, &token).await?, "the token works again with its entity");
    log_in(bed, "by/hand", "old").await?;

    for _ in 0..50 {
        bed.vault()?.write("auth/token/create", &json!({"policies": ["default"]})).await?;
    }
    let printed = shell.one("sh deploy/vault/lock-out.sh shop web").await?;
    ensure!(printed.contains("Looked at 50 of"), "the search shows no progress:\n{printed}");
    Ok(())
}

/// The account's own token lets Vault review it. By default, its alias is its UID, which only the cluster knows.
async fn locks_out_of_kubernetes_auth(bed: &Testbed, shell: &Shell) -> Result<()> {
    shell.one("vault auth enable kubernetes && kubectl -n shop create serviceaccount job").await?;
    shell
        .one("kubectl create clusterrolebinding job --clusterrole=system:auth-delegator --serviceaccount=shop:job")
        .await?;

    let vault = bed.vault()?;
    let api = bed.control_plane();
    let config = json!({"kubernetes_host": api.url(), "kubernetes_ca_cert": api.ca(), "disable_local_ca_jwt": true});
    vault.write("auth/kubernetes/config", &config).await?;
    let role = json!({"bound_service_account_names": "job", "bound_service_account_namespaces": "shop"});
    vault.write("auth/kubernetes/role/job", &role).await?;

    let log_in = "vault write -field=token auth/kubernetes/login role=job jwt=$(kubectl -n shop create token job)";
    let token = shell.one(log_in).await?;
    let lock_out = "sh deploy/vault/lock-out.sh --apply --account --mount kubernetes --force shop job";
    fails(shell, &format!("KUBECONFIG=missing {lock_out}"), "it may still log in").await?;
    ensure!(!is_valid(bed, &token).await?, "the token stays while the cluster is down");

    shell.one(&format!("{log_in} && {lock_out}")).await?;
    fails(shell, log_in, "permission denied").await?;
    shell.one(&format!("kubectl -n shop delete serviceaccount job && {lock_out}")).await.map(drop)
}
