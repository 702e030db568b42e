//! The controller's login: who can use it, and how it follows the cluster's keys.

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use super::helpers::{INIT, Site};
use crate::helpers::LIMIT;

const AUDIENCE: &str = "kubernetes-vault-login";
const CONFIG: &str = "auth/production-jwt/config";

async fn log_in(bed: &Testbed, account: &str, audience: &str) -> Result<Value> {
    let token = bed.kubectl(&["-n", "default", "create", "token", account, "--audience", audience]).await?;
    let body = json!({"role": "kubernetes-vault", "jwt": token.trim()});

    bed.vault()?.call(Method::POST, "auth/production-jwt/login", None, Some(&body)).await
}

pub(super) async fn are_followed(other: &Testbed) -> Result<()> {
    let site = Site::start(false).await?;
    let (bed, vault) = (&site.bed, site.bed.vault()?);
    let (url, _issuer) = publish(bed).await?;
    let (other_url, _other_issuer) = publish(other).await?;
    site.run(&format!("OTHER='{}'", other.kubeconfig().display())).await?;

    site.refuses(&format!("{INIT} --jwks-url {other_url}"), "has the keys of another cluster").await?;
    site.run(&format!("{INIT} -n default --jwks-url {url} && k trust production.yaml && {INIT}")).await?;
    ensure!(vault.read(CONFIG).await?["data"]["jwks_url"] == url, "a plain run has dropped the URL");
    is_bound(&site).await?;

    // Only Vault reads these keys.
    site.refuses("KUBECONFIG=$OTHER k apply production.yaml", "this is not the cluster").await?;
    site.refuses("KUBECONFIG=$OTHER k trust production.yaml --copy-keys", "this is not the cluster").await?;
    site.refuses(
        "KUBECONFIG=$OTHER k trust production.yaml --rebuilt --context testbed",
        "Pass --jwks-url with the new",
    )
    .await?;
    site.refuses(&format!("k trust production.yaml --jwks-url {other_url}"), "has the keys of another cluster").await?;

    site.run("k trust production.yaml --copy-keys").await?;
    let own = vault.read(CONFIG).await?["data"]["jwt_validation_pubkeys"][0].take();
    let old = site.run("KUBECONFIG=$OTHER kubernetes-vault keys --context testbed").await?;
    vault
        .write(CONFIG, &json!({"jwt_validation_pubkeys": [old, own], "jwt_supported_algs": ["RS256", "ES256"]}))
        .await?;
    site.says("k trust production.yaml", "new keys: 0, dropped keys: 1").await?;

    let config = vault.read(CONFIG).await?["data"].take();
    ensure!(
        config["jwt_validation_pubkeys"] == json!([own]) && config["jwt_supported_algs"] == json!(["RS256", "ES256"]),
        "{config}"
    );
    site.run(&format!("k trust production.yaml --jwks-url {url} && ! vault auth list | grep trial")).await?;
    log_in(bed, "own.name", AUDIENCE).await?;

    vault.write(CONFIG, &json!({"jwt_validation_pubkeys": [own], "bound_issuer": "https://old.example"})).await?;
    site.refuses("k apply production.yaml", "bound_issuer in auth/production-jwt/config").await?;

    site.run("vault auth disable production-jwt").await?;
    site.refuses("k trust production.yaml --rebuilt --context testbed", "run `init` with this file and --rebuilt")
        .await?;
    site.run(&format!("{INIT} -n default --rebuilt")).await?;
    log_in(bed, "own.name", AUDIENCE).await?;

    // A tool may restore the workloads of a rebuilt cluster before the chart.
    let early = "kubectl run early --image=app --labels=pod.boostport.com/vault-approle=shop.web --dry-run=server";
    let is_refused = async || Ok(site.refuses(early, "Install its chart").await.ok());
    poll_until("the guard", LIMIT, is_refused).await?;
    site.run("kubectl run other --image=app --dry-run=server").await?;

    bed.stop().await;
    Ok(())
}

async fn is_bound(site: &Site) -> Result<()> {
    let bed = &site.bed;
    site.run("kubectl create serviceaccount own.name && kubectl create serviceaccount kubernetes-vault").await?;
    site.run("add-values production.yaml <<< 'serviceAccount: {name: own.name}' && k apply production.yaml").await?;

    for (account, audience, cause) in [("kubernetes-vault", AUDIENCE, "subject"), ("own.name", "other", "audience")] {
        let error =
            log_in(bed, account, audience).await.err().with_context(|| format!("Vault accepts the wrong {cause}"))?;
        ensure!(format!("{error:#}").contains(cause), "{error:#}");
    }

    let token = log_in(bed, "own.name", AUDIENCE).await?["auth"]["client_token"].take();
    for path in ["auth/production/role/a.b/role-id", "auth/production/role/a.b", "secret/data/a/b"] {
        let allowed = bed.vault()?.write("sys/capabilities", &json!({"token": token, "path": path})).await?;
        ensure!(allowed["data"]["capabilities"] == json!(["deny"]), "the controller has {allowed} on {path}");
    }

    let proof = "vault write -format=json auth/production-jwt/login role=proof jwt=$(kubectl create token default --audience=kubernetes-vault-proof)";
    site.says(
        &format!("{proof} | jq -c '[.auth.policies // [], .auth.lease_duration, .auth.accessor]'"),
        r#"[[],1,""]"#,
    )
    .await
}

/// Starts the public issuer of a managed cluster, and returns the URL of its keys.
pub(super) async fn publish(bed: &Testbed) -> Result<(String, AbortOnDropHandle<Result<()>>)> {
    let jwks = bed.kubectl(&["get", "--raw", "/openid/v1/jwks"]).await?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let url = format!("http://{}/keys", listener.local_addr()?);

    Ok((url, AbortOnDropHandle::new(tokio::spawn(serve(listener, jwks)))))
}

async fn serve(listener: TcpListener, jwks: String) -> Result<()> {
    loop {
        let (mut stream, _) = listener.accept().await?;
        let mut request = BufReader::new(&mut stream).lines();
        while request.next_line().await?.is_some_and(|line| !line.is_empty()) {}

        let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\nConnection: close", jwks.len());
        stream.write_all(format!("{head}\r\n\r\n{jwks}").as_bytes()).await?;
    }
}
