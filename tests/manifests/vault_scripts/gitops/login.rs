//! The controller's login that `install.sh` sets up: who can use it, and how it follows the cluster's keys.

use anyhow::{Context as _, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use testbed::Testbed;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use super::keys::GENERATE;
use super::{INSTALL, fails, shell};
use crate::helpers::pages::{INSTALLATION, steps};

const AUDIENCE: &str = "kubernetes-vault-login";
/// With `PATH=published:$PATH`, the cluster seems to publish the keys in the file `jwks`.
const PUBLISH: &str = "mkdir published && printf '#!/bin/sh\\ncat jwks\\n' > published/kubectl && chmod +x published/*";

async fn log_in(bed: &Testbed, namespace: &str, account: &str, audience: &str) -> Result<Value> {
    let token = bed.kubectl(&["-n", namespace, "create", "token", account, "--audience", audience]).await?;
    let body = json!({"role": "kubernetes-vault", "jwt": token.trim()});
    bed.vault()?.call(Method::POST, "auth/kubernetes-vault-jwt/login", None, Some(&body)).await
}

async fn is_refused(login: impl Future<Output = Result<Value>>, cause: &str) -> Result<()> {
    let error = login.await.err().with_context(|| format!("Vault accepts a token with the wrong {cause}"))?;
    ensure!(format!("{error:#}").contains(cause), "{error:#}");
    Ok(())
}

pub(super) async fn bound(bed: &Testbed) -> Result<()> {
    let (vault, shell) = (bed.vault()?, shell(bed).await?);
    let controller = || log_in(bed, "team-a", "kubernetes-vault", AUDIENCE);
    let accounts = "kubectl create namespace team-a && kubectl -n team-a create serviceaccount kubernetes-vault &&
        kubectl -n team-a create serviceaccount other && NAMESPACE=team-a";
    shell.all(&[accounts, PUBLISH].map(str::to_owned)).await?;

    // The cluster rotates from another key to the one that it really signs with.
    shell.one(&format!(r#"({GENERATE} echo "{{\"keys\":[$(ec P-256 32)]}}" > jwks)"#)).await?;

    let install_published = format!("PATH=published:$PATH {INSTALL} --apply");
    shell.one(&install_published).await?;
    is_refused(controller(), "signature").await?;
    fails(&shell, &format!("{INSTALL} --apply"), "may belong to another cluster").await?;

    let ca = vault.read("kubernetes-vault-pki/cert/ca").await?["data"].clone();
    shell.one("kubectl get --raw /openid/v1/jwks | jq -s '{keys: map(.keys[])}' jwks - > both && mv both jwks").await?;
    shell.one(&install_published).await?;
    controller().await.context("Vault lacks the new key")?;

    let output = shell.all(&steps(INSTALLATION, "rotate-keys")?).await?;
    ensure!(!output.contains("Not changed"), "a later run finds differences:\n{output}");

    let keys = &vault.read("auth/kubernetes-vault-jwt/config").await?["data"]["jwt_validation_pubkeys"];
    ensure!(keys.as_array().is_some_and(|keys| keys.len() == 1), "Vault still has the old key: {keys}");
    ensure!(vault.read("kubernetes-vault-pki/cert/ca").await?["data"] == ca, "a later run replaces the CA");

    is_refused(log_in(bed, "team-a", "other", AUDIENCE), "subject").await?;
    is_refused(log_in(bed, "team-a", "kubernetes-vault", "https://kubernetes.default.svc"), "audience").await?;
    let login = controller().await?;
    for path in ["auth/kubernetes-vault/role/a.b/role-id", "auth/kubernetes-vault/role/a.b", "secret/data/a/b"] {
        let request = json!({"token": login["auth"]["client_token"], "path": path});
        let allowed = &vault.write("sys/capabilities", &request).await?["data"]["capabilities"];
        ensure!(*allowed == json!(["deny"]), "the controller has {allowed} on {path}");
    }

    let (url, _issuer) = publish(shell.one("cat jwks").await?).await?;
    shell.one(&format!("{INSTALL} --apply --jwks-url {url} --replace-keys")).await?;
    let config = &vault.read("auth/kubernetes-vault-jwt/config").await?["data"];
    ensure!(config["jwks_url"] == url.as_str() && config["jwt_validation_pubkeys"] == json!([]), "{config}");
    controller().await.map(drop)
}

/// Starts the public issuer of a managed cluster, and returns the URL of its keys.
pub(crate) async fn publish(jwks: String) -> Result<(String, AbortOnDropHandle<Result<()>>)> {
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
