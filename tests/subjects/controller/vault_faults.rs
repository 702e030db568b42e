//! What the chart's controller does and says while Vault's nodes are sealed or issue no certificate, or it can verify no token.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::{Testbed, poll_until};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, copy_bidirectional, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::task::AbortOnDropHandle;

use crate::helpers::LIMIT;
use crate::helpers::helm::remove_release;
use crate::helpers::shell::Shell;

testbed::cases! {
    #[slow] Cluster: controller_explains_and_avoids_sealed_nodes = sealed_nodes,
    #[slow] Cluster: check_finds_an_expired_certificate = expired_certificate,
    #[slow] Cluster: controller_is_unready_while_it_can_verify_no_token = unverifiable_tokens,
}

const PEER_ROLE: &str = "kubernetes-vault-pki/roles/kubernetes-vault-peer";
const SET_UP: &str =
    r#"kubernetes-vault init kubernetes-vault --context "$CONTEXT" --store secret --file values.yaml --yes --trial"#;
const INSTALL: &str =
    "helm install kubernetes-vault charts/kubernetes-vault -n kubernetes-vault --create-namespace --values values.yaml";
const ROLLOUT: &str = "kubectl -n kubernetes-vault rollout status statefulset/kubernetes-vault";
const SEALED: &str = "HTTP/1.1 503 Service Unavailable\r\ncontent-type: application/json\r\ncontent-length: 30\r\n\
                      connection: close\r\n\r\n{\"errors\":[\"Vault is sealed\"]}";

async fn sealed_nodes(bed: &Testbed) -> Result<()> {
    let listener = TcpListener::bind("0.0.0.0:0").await?;
    let port = listener.local_addr()?.port();
    let vault = bed.vault()?.plain_address().trim_start_matches("http://").parse()?;
    let are_all_sealed = Arc::new(AtomicBool::new(true));
    let _nodes = AbortOnDropHandle::new(tokio::spawn(serve_nodes(listener, vault, Arc::clone(&are_all_sealed))));
    let aliases: Vec<_> = bed.nodes().iter().map(|node| json!({"ip": node.ip(), "hostnames": ["nodes"]})).collect();
    let patch = json!({"spec": {"template": {"spec": {"hostAliases": aliases}}}});

    let shell = Shell::new(bed, false)?;
    let result = async {
        shell.one(&format!("{SET_UP} --pod-vault-addr http://nodes:{port} && {INSTALL}")).await?;
        bed.kubectl(&["-n=kubernetes-vault", "patch", "statefulset/kubernetes-vault", "-p", &patch.to_string()])
            .await?;
        bed.kubectl(&["-n=kubernetes-vault", "delete", "pods", "--all"]).await?;

        let printed = wait_for_failure(&shell, "explain pod shop/web", "sealed").await?;
        ensure!(printed.contains("waits for Vault, which issues the first certificate"), "{printed}");

        are_all_sealed.store(false, Ordering::Relaxed);
        shell.one(ROLLOUT).await.map(drop)
    };
    result.await.and(remove_release(bed).await)
}

/// Each local address is a node. The one that is tried first stays sealed.
async fn serve_nodes(listener: TcpListener, vault: SocketAddr, are_all_sealed: Arc<AtomicBool>) -> Result<()> {
    let mut first = None;
    loop {
        let (mut client, _) = listener.accept().await?;
        let node = client.local_addr()?;
        let is_sealed = *first.get_or_insert(node) == node || are_all_sealed.load(Ordering::Relaxed);
        tokio::spawn(async move {
            if !is_sealed {
                return copy_bidirectional(&mut client, &mut TcpStream::connect(vault).await?).await.map(drop);
            }
            client.read_u8().await?;
            client.write_all(SEALED.as_bytes()).await?;
            copy(&mut client, &mut sink()).await.map(drop)
        });
    }
}

async fn expired_certificate(bed: &Testbed) -> Result<()> {
    let shell = Shell::new(bed, false)?;
    let result = async {
        shell.one(&format!("{SET_UP} && vault patch {PEER_ROLE} ttl=15s max_ttl=15s")).await?;
        shell.one(&format!("{INSTALL} && {ROLLOUT} && vault delete {PEER_ROLE}")).await?;
        for command in ["status", "check"] {
            wait_for_failure(&shell, command, "refuse the certificate of this replica: it expired").await?;
        }
        Ok(())
    };
    result.await.and(remove_release(bed).await)
}

async fn unverifiable_tokens(bed: &Testbed) -> Result<()> {
    const KEYS: &str = "system:service-account-issuer-discovery";
    let shell = Shell::new(bed, false)?;
    let grant_keys =
        format!("kubectl create clusterrolebinding {KEYS} --clusterrole={KEYS} --group=system:serviceaccounts");

    shell.one(&format!("{SET_UP} && kubectl delete clusterrolebinding {KEYS}")).await?;
    let is_unready = async {
        shell.one(&format!("{INSTALL} --set rbac.tokenReview=false")).await?;
        poll_until("the cause in the log", LIMIT, || async {
            let log = shell.one("kubectl -n kubernetes-vault logs kubernetes-vault-0").await.unwrap_or_default();
            Ok(log.contains("no pod could authenticate").then_some(()))
        })
        .await?;
        shell.one(&format!("! {ROLLOUT} --timeout=8s")).await
    };

    let result = is_unready.await.and(shell.one(&format!("{grant_keys} && {ROLLOUT}")).await);
    result.and(remove_release(bed).await)
}

/// Repeats a command of the controller until it fails with these words. Returns its output as one line.
async fn wait_for_failure(shell: &Shell, command: &str, words: &str) -> Result<String> {
    let command = format!("kubectl -n kubernetes-vault exec kubernetes-vault-0 -- kubernetes-vault {command}");
    poll_until(words, LIMIT, || async {
        let printed = shell.one(&command).await.err().map_or_default(|error| error.to_string());
        Ok(Some(printed.split_whitespace().collect::<Vec<_>>().join(" ")).filter(|line| line.contains(words)))
    })
    .await
}
