//! Clients that are not peers learn nothing from the peers' ports, and cannot stop the service.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{lone_pod, sample};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, controller_token};
use tls::Channel;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::helpers::unauthorized_peers::{CLOSE_LIMIT, UnauthorizedPeers};

const PORTS: [(u16, Channel); 2] = [(45_678, Channel::Gossip), (45_679, Channel::Raft)];
/// The client may receive a TLS alert of at most this size.
const ALERT: usize = 64;

testbed::cases! {
    #[slow] Testbed: the_peers_ports_reject_other_clients,
    #[slow] Testbed: a_replica_with_another_token_does_not_join,
}

async fn the_peers_ports_reject_other_clients(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("strangers")).await?;
    let leader = replicas.settled(3).await?;
    let address = replicas.network(&leader)?.ip;
    for (port, channel) in PORTS {
        // The gossip port opens once the replica knows its node ID.
        let opens = || async { Ok(TcpStream::connect((address, port)).await.ok().map(drop)) };
        eventually(&format!("open port {port}"), LIMIT, opens).await?;

        for words in [&b""[..], b"GET / HTTP/1.1\r\n\r\n", b"\x16\x03\x01\x02\x00garbage", &[0xff; 4096]] {
            let mut stream = TcpStream::connect((address, port)).await?;
            // The server may close the connection at the first bytes.
            let _ = stream.write_all(words).await;
            let mut answer = Vec::new();
            let ended = timeout(CLOSE_LIMIT, stream.read_to_end(&mut answer)).await;
            ended
                .with_context(|| {
                    format!("port {port} does not close a connection after {} unexpected bytes", words.len())
                })?
                .ok();
            ensure!(answer.len() <= ALERT, "port {port} answered {answer:?} to a client that is no peer");
        }

        let unauthorized_peers = UnauthorizedPeers::of(replicas.namespace(), &replicas.setup.token, channel)?;
        unauthorized_peers.are_refused(address, port).await?;
        unauthorized_peers.cannot_replay(address, port).await?;
    }

    replicas.serve_new_pods("web", 2).await?;
    ensure!(replicas.settled(3).await? == leader, "other clients caused a change of leader");
    replicas.served_once(2).await
}

/// A fourth replica behind the same service, with another Vault token.
async fn a_replica_with_another_token_does_not_join(cluster: Arc<Cluster>) -> Result<()> {
    let replicas = Replicas::up(&cluster, Plan::new("odd")).await?;
    let member = replicas.settled(3).await?;
    let token = controller_token(&cluster, "odd").await?;
    let meta = json!({"name": "odd", "namespace": replicas.namespace()});
    let data = json!({"addr": cluster.vault.for_pods, "token": token});
    cluster.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": meta, "stringData": data})).await?;

    let mut pod = lone_pod(replicas.namespace(), "odd")?;
    for variable in pod["spec"]["containers"][0]["env"].as_array_mut().context("no environment")? {
        if let Some(reference) = variable.pointer_mut("/valueFrom/secretKeyRef") {
            reference["name"] = json!("odd");
        }
    }

    cluster.apply(&pod).await?;

    let reason = eventually("reason in the new replica's log", LIMIT, || async {
        let log = cluster.logs(replicas.namespace(), "odd", "kubernetes-vault").await?;
        Ok(log.lines().find(|line| line.contains("waiting for peers")).map(str::to_owned))
    });
    let reason = replicas.with_logs(reason.await).await?;
    eprintln!("the new replica's reason: {reason}");
    ensure!(replicas.status("odd").await?["cluster"].is_null(), "it has joined a cluster");

    let odd = replicas.network("odd")?.ip;
    let series = format!("kubernetesvault_peers_with_another_secret_total{{node=\"{odd}\"}}");
    let named = eventually("its name in the metrics and the log of a member", LIMIT, || async {
        let metrics = replicas.setup.controller.metrics_of(&cluster, &member).await?;
        let log = cluster.logs(replicas.namespace(), &member, "kubernetes-vault").await?;
        let reason = log.lines().any(|line| line.contains("refused on the") && line.contains(&odd.to_string()));
        Ok((reason && sample::<f64>(&metrics, &series) > Some(0.0)).then_some(()))
    });

    replicas.with_logs(named.await).await?;
    replicas.serve_new_pods("web", 2).await?;
    replicas.served_once(2).await
}
