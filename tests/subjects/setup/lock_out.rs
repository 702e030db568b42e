//! `lock-out` and `let-in`.

use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use reqwest::Method;
use serde_json::json;
use testbed::Testbed;

use super::helpers::{INIT, Site, is_valid, log_in, log_in_as};
use super::proxy::{Fault, Proxy};

const JWT: &str = "production-jwt";

async fn is_revoked(site: &Site, token: &str) -> Result<bool> {
    Ok(site.bed.vault()?.write("auth/token/lookup", &json!({"token": token})).await.is_err())
}

pub(super) async fn revives_no_token(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    let (bed, vault) = (&site.bed, site.bed.vault()?);
    site.run(&format!("kubectl create namespace shop && {INIT} --application shop.web --application shop.db")).await?;
    let (stolen, innocent) =
        (log_in(bed, "production", "shop.web").await?, log_in(bed, "production", "shop.db").await?);
    let role_id = vault.read("auth/production/role/shop.web/role-id").await?["data"]["role_id"].take();
    let secret_id =
        vault.write("auth/production/role/shop.web/secret-id", &json!({})).await?["data"]["secret_id"].take();

    // The access stops before the search starts, and without a cluster.
    let proxy =
        Proxy::start(bed, |line| if line.contains("lookup-accessor") { Fault::Refusal } else { Fault::None }).await?;
    site.fails(
        &format!("{} KUBECONFIG=missing k lock-out production.yaml shop.web", proxy.variables),
        "Stopped after 1 of 2",
    )
    .await?;
    ensure!(!is_valid(bed, &stolen).await? && !is_revoked(&site, &stolen).await?, "the token works during the search");

    site.says("k apply production.yaml", "shop.web is locked out").await?;
    ensure!(
        !is_valid(bed, &stolen).await? && log_in(bed, "production", "shop.web").await.is_err(),
        "apply has ended the lock-out"
    );

    site.says("k let-in production.yaml shop.web", "shop.web can log in again.").await?;
    ensure!(is_revoked(&site, &stolen).await?, "let-in has not finished the revocation");
    let new_role_id = vault.read("auth/production/role/shop.web/role-id").await?["data"]["role_id"].take();
    for role_id in [role_id, new_role_id] {
        let body = json!({"role_id": role_id, "secret_id": secret_id});
        ensure!(
            vault.call(Method::POST, "auth/production/login", None, Some(&body)).await.is_err(),
            "an old secret_id works"
        );
    }
    site.says("kubernetes-vault apply production.yaml", "\n\nNothing to do.").await?;

    // A broken connection does not end the search.
    let again = log_in(bed, "production", "shop.web").await?;
    let lookups = AtomicUsize::new(0);
    let is_first_lookup =
        move |line: &str| line.contains("lookup-accessor") && lookups.fetch_add(1, Ordering::SeqCst) == 0;
    let proxy =
        Proxy::start(bed, move |line| if is_first_lookup(line) { Fault::BrokenConnection } else { Fault::None })
            .await?;
    site.says(
        &format!("{} k lock-out production.yaml shop.web", proxy.variables),
        "It is locked out. Revoked tokens: 1.",
    )
    .await?;
    ensure!(is_revoked(&site, &again).await? && is_valid(bed, &innocent).await?, "it has revoked the wrong token");

    site.refuses("k lock-out production.yaml shop.wbe", "has no login of its own").await?;
    after_a_deletion_by_hand(&site, &innocent).await?;
    bed.stop().await;
    Ok(())
}

async fn after_a_deletion_by_hand(site: &Site, token: &str) -> Result<()> {
    let delete = "vault delete auth/production/role/shop.db && vault policy delete production_shop.db";
    site.run(&format!("{delete} && k apply production.yaml")).await?;
    ensure!(!is_valid(&site.bed, token).await?, "apply has given an old token its policy again");

    let token = log_in(&site.bed, "production", "shop.db").await?;
    site.says(&format!("{delete} && k lock-out production.yaml shop.db"), "Revoked tokens: 2.").await?;
    ensure!(is_revoked(site, &token).await?, "the token of a deleted AppRole stays");
    Ok(())
}

pub(super) async fn each_login(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    site.run(&format!("kubectl create namespace shop && {INIT} --application shop.web --service-account-login"))
        .await?;
    site.edit("{teams: {red: {login: approle}}}").await?;
    site.run("k apply production.yaml && for name in web known new innocent; do kubectl -n shop create serviceaccount $name; done").await?;

    site.run("kubectl -n red create serviceaccount web").await?;
    log_in_as(&site.bed, JWT, "red/web", "applications").await?;
    site.refuses("k lock-out production.yaml shop/web", "To stop both logins, name shop.web").await?;
    for name in ["red.web", "red/web", "red--pr-1.web"] {
        site.refuses(&format!("k lock-out production.yaml {name}"), "Only all of them can be locked out: name red")
            .await?;
    }
    let of_team = log_in(&site.bed, "production", "red.apps").await?;
    site.run("k lock-out production.yaml red.apps").await?;
    ensure!(is_revoked(&site, &of_team).await?, "the team's token stays");

    service_accounts(&site).await?;
    other_approle(&site).await?;
    kubernetes_auth(&site).await?;

    let (vault, request) = (site.bed.vault()?, json!({"policies": ["default"]}));
    let create = stream::iter(0..1_000).map(|_| vault.write("auth/token/create", &request));
    create.buffer_unordered(8).try_for_each(async |_| Ok(())).await?;
    site.says("k lock-out production.yaml shop.web", "Looked at 1000 of").await?;

    site.bed.stop().await;
    Ok(())
}

async fn service_accounts(site: &Site) -> Result<()> {
    let bed = &site.bed;
    let log_in = async |account: &str| log_in_as(bed, JWT, &format!("shop/{account}"), "applications").await;
    let (web, known, innocent) = (log_in("web").await?, log_in("known").await?, log_in("innocent").await?);

    let role = "auth/production-jwt/role/by-name";
    site.run(&format!("vault write {role} role_type=jwt bound_audiences=a user_claim=/kubernetes.io/serviceaccount/name user_claim_json_pointer=true")).await?;
    site.refuses("k lock-out production.yaml shop/known", "cannot be told from those of other accounts").await?;
    site.run(&format!("vault write {role} role_type=jwt bound_audiences=kubernetes-vault-applications")).await?;
    let by_name = log_in_as(bed, JWT, "shop/known", "by-name").await?;
    site.fails(&format!("vault delete {role} && k lock-out production.yaml shop/known"), "does not say whose it is")
        .await?;
    site.run(&format!("vault token revoke {by_name} && vault write {role} role_type=jwt user_claim=iss bound_subject=system:serviceaccount:a:b")).await?;

    site.run("k lock-out production.yaml shop.web && k lock-out production.yaml shop/known").await?;
    for _ in 0..2 {
        site.fails("k lock-out production.yaml shop/new", "it has never logged in").await?;
    }
    ensure!(is_revoked(site, &web).await? && is_revoked(site, &known).await? && is_valid(bed, &innocent).await?);
    for account in ["web", "known", "new"] {
        ensure!(log_in(account).await.is_err(), "{account} can log in");
    }
    site.refuses("k let-in production.yaml shop/known", "a service account with a new name").await
}

async fn other_approle(site: &Site) -> Result<()> {
    let bed = &site.bed;
    site.run("vault auth enable -path=by/hand approle && vault write auth/by/hand/role/old token_type=batch && vault auth enable userpass").await?;
    let token = log_in(bed, "by/hand", "old").await?;
    site.run("export VAULT_TOKEN=$(vault token create -type=service -field=token)").await?;

    let entity =
        bed.vault()?.call(Method::GET, "auth/token/lookup-self", Some(&token), None).await?["data"]["entity_id"].take();
    let accessor = bed.vault()?.read("sys/auth/userpass").await?["data"]["accessor"].take();
    let alias = bed
        .vault()?
        .write("identity/entity-alias", &json!({"name": "a", "mount_accessor": accessor, "canonical_id": entity}))
        .await?;
    site.refuses("k lock-out production.yaml old --mount by/hand", "with clients of other auth methods").await?;
    site.run(&format!("vault delete identity/entity-alias/id/{}", alias["data"]["id"])).await?;

    site.run("k lock-out production.yaml Old --mount by/hand/").await?;
    ensure!(!is_valid(bed, &token).await? && log_in(bed, "by/hand", "old").await.is_err(), "the AppRole has access");
    site.says("k let-in production.yaml old --mount by/hand", "Give its pods the new role_id").await?;
    ensure!(!is_valid(bed, &token).await?, "a batch token works again");
    log_in(bed, "by/hand", "old").await.map(drop)
}

/// The account's own token lets Vault review it. By default, its alias is its UID, which only the cluster knows.
async fn kubernetes_auth(site: &Site) -> Result<()> {
    site.run("vault auth enable kubernetes && kubectl -n shop create serviceaccount job").await?;
    site.run("kubectl create clusterrolebinding job --clusterrole=system:auth-delegator --serviceaccount=shop:job")
        .await?;

    let (vault, api) = (site.bed.vault()?, site.bed.control_plane());
    let config = json!({"kubernetes_host": api.url(), "kubernetes_ca_cert": api.ca(), "disable_local_ca_jwt": true});
    vault.write("auth/kubernetes/config", &config).await?;
    site.run(
        "vault write auth/kubernetes/role/job bound_service_account_names=job bound_service_account_namespaces=shop",
    )
    .await?;
    site.says("k apply production.yaml", "have no audience").await?;

    let log_in = "vault write -field=token auth/kubernetes/login role=job jwt=$(kubectl -n shop create token job)";
    let token = site.run(log_in).await?;
    let arguments = "production.yaml shop/job --mount kubernetes";
    site.fails(&format!("KUBECONFIG=missing k lock-out {arguments}"), "it may still log in").await?;
    ensure!(!is_valid(&site.bed, &token).await?, "the token stays while the cluster is down");

    site.run(&format!("{log_in} && k lock-out {arguments}")).await?;
    site.fails(log_in, "permission denied").await?;
    site.refuses(&format!("k let-in {arguments}"), "create it again").await?;
    site.run(&format!("kubectl -n shop delete serviceaccount job && kubectl -n shop create serviceaccount job && k let-in {arguments} && {log_in}"))
        .await
        .map(drop)
}
