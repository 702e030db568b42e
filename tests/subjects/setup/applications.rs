//! `apply` and `remove`: what an application may do, and what stays as it is.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::helpers::{INIT, Site, is_valid, log_in};

const ROLE_IDS: &str = "kubectl -n shop get configmap kubernetes-vault-role-ids -o jsonpath='{.data}'";

async fn may(site: &Site, token: &str, paths: &[(&str, &str)]) -> Result<()> {
    for (path, capability) in paths {
        let allowed = site.bed.vault()?.write("sys/capabilities", &json!({"token": token, "path": path})).await?;
        ensure!(allowed["data"]["capabilities"] == json!([capability]), "it has {} on {path}", allowed["data"]);
    }
    Ok(())
}

async fn exit_code(site: &Site, command: &str) -> Result<Value> {
    let report: Value = serde_json::from_str(&site.run(&format!("kubernetes-vault {command} -o json; true")).await?)?;
    let code = site.run(&format!("kubernetes-vault {command} &> /dev/null; echo $?")).await?;

    ensure!(report["exitCode"] == code.trim().parse::<u8>()?, "it exits with {code}: {report}");
    Ok(report["exitCode"].clone())
}

pub(super) async fn get_their_paths(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    let vault = site.bed.vault()?;
    let plan = "kubernetes-vault init production --context testbed --store secret --application shop.web";
    site.run("kubectl create namespace shop && vault secrets enable -path='a b' kv-v2").await?;
    site.refuses(&format!("{plan} || {{ [ $? = 4 ] && [ ! -e production.yaml ] && false; }}"), "add --yes").await?;

    site.run(&format!("{plan} --yes && cp production.yaml old.yaml")).await?;
    let token = log_in(&site.bed, "production", "shop.web").await?;
    let own = [("secret/data/shop/web", "read"), ("secret/data/shop/web/tls", "read")];
    let others =
        [("secret/data/shop/web-admin", "deny"), ("secret/data/blog/web", "deny"), ("database/creds/web", "deny")];
    may(&site, &token, &[&own[..], &others].concat()).await?;

    site.edit("{applications: {shop: {api: {}, web: {read: [database/creds/web, 'secret/all/*', a/b], issue: [pki/issue/web]}}}}").await?;
    ensure!(exit_code(&site, "apply production.yaml").await? == 4);
    site.says("k apply production.yaml", "Vault has no mount for a/b").await?;
    ensure!(exit_code(&site, "apply production.yaml").await? == 0);
    may(
        &site,
        &token,
        &[("database/creds/web", "read"), ("secret/data/all/a", "read"), ("pki/issue/web", "update"), ("a/b", "read")],
    )
    .await?;

    // An old checkout takes its own application's paths back, and leaves a colleague's application.
    let role_ids = site.run(ROLE_IDS).await?;
    let printed = site.run("k apply old.yaml").await?;
    ensure!(
        printed.contains("    - read secret/data/all/*\n")
            && printed.contains("Only Vault has the application shop.api"),
        "{printed}"
    );
    may(&site, &token, &others).await?;

    site.run("kubectl -n shop delete configmap kubernetes-vault-role-ids && k apply production.yaml").await?;
    ensure!(site.run(ROLE_IDS).await? == role_ids, "it restores other role_ids");

    let removed = log_in(&site.bed, "production", "shop.api").await?;
    site.refuses("k remove production.yaml shop.api", "still lists shop.api").await?;
    site.says("k remove old.yaml shop.api", "Revoked tokens: 1.").await?;
    site.says("k remove old.yaml shop.api", "Vault has nothing of shop.api.").await?;
    ensure!(
        !is_valid(&site.bed, &removed).await? && is_valid(&site.bed, &token).await?,
        "it has revoked the wrong token"
    );
    ensure!(
        vault.read("sys/policies/acl/production_shop.api").await.is_err() && !site.run(ROLE_IDS).await?.contains("api")
    );

    // Git may bring a namespace later, and the other applications must not wait for it.
    site.edit("{applications: {later: {web: {}}}}").await?;
    site.fails("k apply production.yaml", "kubectl create namespace later").await?;
    ensure!(site.run(ROLE_IDS).await?.contains("shop.api"), "the missing namespace has held up the others");

    site.bed.stop().await;
    Ok(())
}

pub(super) async fn leave_what_others_own(_: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    for store in ["secret/team", "production-pki", "auth/a"] {
        site.refuses(&format!("k init production --context testbed --store {store}"), "Name a").await?;
    }
    site.run("kubectl create namespace shop && vault auth enable -path=production approle").await?;
    site.refuses(INIT, "auth/production belongs to others").await?;
    site.run("vault auth disable production && vault secrets enable -path=production-pki pki").await?;
    site.refuses(INIT, "production-pki/ belongs to others").await?;
    site.run(&format!("vault secrets disable production-pki && {INIT} --application shop.web")).await?;

    site.run(r#"echo 'path "a" { capabilities = ["read"] }' | vault policy write production_shop.api -"#).await?;
    site.run("vault write auth/production/role/shop.db token_policies=admin").await?;
    site.refuses_edit("{applications: {shop: {api: {}}}}", "production_shop.api exists with other rules").await?;
    site.refuses_edit("{applications: {shop: {db: {}}}}", "shop.db exists without the policy").await?;
    site.says("k remove production.yaml shop.api && vault policy read production_shop.api", "may belong to others")
        .await?;

    // What is ours is repaired.
    site.run("vault write auth/production/role/shop.web token_policies=production_shop.web,admin").await?;
    site.says("k apply production.yaml", r#"becomes ["production_shop.web"]"#).await?;
    site.run("vault auth tune -audit-non-hmac-request-keys=mine production/ && k apply production.yaml").await?;
    site.says("vault read sys/auth/production/tune", "[metadata mine]").await?;
    site.run("vault write auth/production/role/shop.web/role-id role_id=web").await?;
    site.refuses("k apply production.yaml", "the role_id of shop.web is its name").await?;
    site.run("vault write auth/production/role/shop.web/role-id role_id=8d1c && k apply production.yaml").await?;

    site.run("vault auth tune -description=ours production/ && vault auth disable production-jwt").await?;
    site.refuses("KUBECONFIG=missing k remove production.yaml --all", "--rebuilt").await?;
    site.says(&format!("{INIT} --rebuilt && k apply production.yaml"), "Nothing to do.").await?;
    site.refuses(
        &format!("sed 's/web: {{}}/& # ours/' production.yaml > a.yaml && {INIT} --file a.yaml --application shop.b"),
        "lose a comment",
    )
    .await?;

    reserved_names(&site).await?;
    renews_the_certificate(&site).await?;

    site.run(
        r#"kubectl -n shop patch configmap kubernetes-vault-role-ids -p '{"data": {"Theirs": "a b", "shop.db": "1"}}'"#,
    )
    .await?;
    site.run("echo '# of others' | vault policy write production-watcher - && kubectl -n kubernetes-vault create deployment kubernetes-vault --image=a").await?;
    site.refuses("k remove production.yaml --all", "a release is still installed").await?;
    site.run("kubectl -n kubernetes-vault delete deployment kubernetes-vault --cascade=foreground").await?;

    let token = log_in(&site.bed, "production", "shop.web").await?;
    site.says(
        "k remove production.yaml --all && vault policy read production-watcher",
        "delete the namespace kubernetes-vault",
    )
    .await?;
    ensure!(!is_valid(&site.bed, &token).await?, "the token outlives the installation");
    ensure!(site.run(ROLE_IDS).await? == r#"{"Theirs":"a b","shop.db":"1"}"#, "the keys of others have changed");

    site.bed.stop().await;
    Ok(())
}

async fn reserved_names(site: &Site) -> Result<()> {
    site.run("kubectl create namespace data && vault secrets enable -path=old kv").await?;

    site.refuses_edit("{applications: {shop: {web: {read: [secret/data/etl]}}}}", "is ambiguous").await?;
    site.refuses_edit("{store: old, applications: {data: {etl: {}}}}", "after an upgrade of old/ to KV version 2")
        .await?;
    site.refuses_edit("{store: old, serviceAccountLogin: true}", "needs KV version 2").await?;
    site.refuses_edit("{store: missing}", "Vault has no KV store at missing/").await?;

    site.run("add-application production.yaml data etl 'secret/data/data/*'").await?;
    let token = log_in(&site.bed, "production", "data.etl").await?;
    may(site, &token, &[("secret/data/data/other", "read"), ("secret/data/etl", "deny")]).await
}

async fn renews_the_certificate(site: &Site) -> Result<()> {
    let secret =
        "kubectl -n kubernetes-vault get secret kubernetes-vault-scraper -o jsonpath='{.data.tls\\.crt}' | base64 -d";
    site.run("add-values production.yaml <<< 'serviceMonitor: {tlsSecret: other}'").await?;
    site.says("k apply production.yaml", "set serviceMonitor.tlsSecret to kubernetes-vault-scraper").await?;
    site.run("add-values production.yaml <<< 'serviceMonitor: {tlsSecret: kubernetes-vault-scraper}'").await?;
    site.fails("k apply production.yaml", "needs the namespace kubernetes-vault").await?;

    site.says("kubectl create namespace kubernetes-vault && k apply production.yaml", "write a certificate").await?;
    site.says("k apply production.yaml", "Nothing to do.").await?;

    let short = "$(vault write -field=certificate production-pki/issue/prometheus common_name=prometheus ttl=700h | base64 -w0)";
    site.run(&format!(r#"kubectl -n kubernetes-vault patch secret kubernetes-vault-scraper -p "{{\"data\": {{\"tls.crt\": \"{short}\"}}}}""#)).await?;
    site.run(&format!("k apply production.yaml && {secret} | openssl x509 -noout -checkend $((89 * 86400))"))
        .await
        .map(drop)
}
