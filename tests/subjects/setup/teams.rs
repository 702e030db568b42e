//! Names that are taken, and the removal of a team.

use anyhow::{Result, ensure};
use reqwest::Method;
use testbed::Testbed;

use super::helpers::{INIT, Site, is_valid, log_in, log_in_as};
use super::proxy::{Fault, Proxy};

const JWT: &str = "production-jwt";

pub(super) async fn get_nothing_of_others(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    site.run(&format!(
        "{INIT} --service-account-login && kubectl create clusterrole previews --verb=get --resource=pods"
    ))
    .await?;
    site.run("kubectl create namespace taken && kubectl create namespace old--test && vault kv put secret/used/a b=c")
        .await?;
    site.run("vault write -f auth/production/role/apps.web").await?;

    for (name, words) in [
        ("taken", "takeOver"),
        ("old", "would become previews: old--test"),
        ("used", "secrets in secret/used/"),
        ("apps", "could use these AppRoles: apps.web"),
        ("kubernetes-vault", "the controller's namespace"),
        ("free", "its admission policy is missing"),
    ] {
        site.refuses_edit(&format!("{{teams: {{{name}: {{login: approle}}}}}}"), words).await?;
    }

    site.run("kubectl delete clusterrole previews && kubectl apply -f charts/kubernetes-vault/examples/previews.yaml")
        .await?;
    site.says("k remove production.yaml taken && kubectl get namespace taken", "Vault has no team taken").await?;
    site.edit("{teams: {taken: {login: approle, takeOver: true, groupPrefix: 'oidc:'}}}").await?;
    site.run("cp production.yaml without-red.yaml").await?;
    site.edit("{teams: {red: {login: service-account}}, applications: {red: {db: {}}}}").await?;
    site.run("k apply production.yaml && kubectl get clusterrolebinding red--previews").await?;
    site.says("kubectl -n taken get rolebinding team -o jsonpath='{.subjects[0].name}'", "oidc:team:taken").await?;

    removal_revokes(&site).await?;

    site.run("cp without-red.yaml production.yaml").await?;
    site.refuses("k remove production.yaml taken.apps", "serves the team taken").await?;
    site.edit("{teams: {taken: {login: service-account}}}").await?;
    site.run("k apply production.yaml && k remove production.yaml taken.apps && vault policy read production_taken--previews").await?;
    site.run("! vault list auth/production/role | grep taken").await?;

    // The policy exists although the namespace belongs to others.
    site.run("kubectl create namespace theirs && echo '#' | vault policy write production_theirs--developers -")
        .await?;
    site.says("k remove production.yaml theirs && kubectl get namespace theirs", "Active").await?;
    site.refuses("k remove production.yaml --all", "Remove each team first").await?;

    site.bed.stop().await;
    Ok(())
}

async fn removal_revokes(site: &Site) -> Result<()> {
    let bed = &site.bed;
    site.run("kubectl create namespace red--1 && vault kv put secret/red--1/web a=b").await?;
    site.run("kubectl -n red--1 create serviceaccount web && kubectl -n red create serviceaccount web").await?;
    let tokens = [
        log_in_as(bed, JWT, "red--1/web", "applications").await?,
        log_in_as(bed, JWT, "red--1/web", "red--previews").await?,
        log_in_as(bed, JWT, "red/web", "applications").await?,
        log_in(bed, "production", "red.db").await?,
    ];
    let of_another_team = log_in(bed, "production", "taken.apps").await?;
    // A login with the second role must leave the first token its secrets.
    bed.vault()?.call(Method::GET, "secret/data/red--1/web", Some(&tokens[0]), None).await?;

    // This namespace has only the RoleBinding as a sign of its owner, and outlives that RoleBinding.
    site.run(r#"kubectl patch namespace red --type=merge -p '{"metadata": {"managedFields": [{}], "finalizers": ["example.com/slow"]}}'"#).await?;
    site.refuses("k remove production.yaml red", "still lists the team red").await?;

    let proxy =
        Proxy::start(bed, |line| if line.contains("revoke-accessor") { Fault::Refusal } else { Fault::None }).await?;
    site.fails(&format!("{} k remove without-red.yaml red", proxy.variables), "interrupted").await?;
    site.run("kubectl -n red delete --ignore-not-found rolebinding team && k remove without-red.yaml red").await?;
    site.run("! vault policy list | grep red && ! kubectl get clusterrolebinding red--previews").await?;

    for token in tokens {
        ensure!(!is_valid(bed, &token).await?, "a token of the team stays");
    }
    ensure!(is_valid(bed, &of_another_team).await?, "another team's token is revoked");
    Ok(())
}
