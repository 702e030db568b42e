//! How the controller starts: rejected by Vault, or waiting for it.

use anyhow::{Result, ensure};
use support::simulated_init_container::Reaction;
use testbed::{ControllerPolicy, ROOT_TOKEN, poll_until};
use tokio::net::TcpStream;

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::fault_proxy::{Fault, FaultProxy};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

const RAFT: u16 = 45_679;

testbed::cases! {
    Shared: a_refused_token_ends_the_controller_with_code_1,
    Shared: pods_wait_for_a_vault_that_is_down_at_the_start,
    Shared: a_failing_peer_pki_mount_is_named_and_counted,
    Shared: replicas_from_a_fixed_list_survive_their_leader,
}

async fn a_refused_token_ends_the_controller_with_code_1(suite: &Suite) -> Result<()> {
    for (token, words) in [(ROOT_TOKEN, "root token"), ("hvs.never-issued", "provide a valid token")] {
        let settings = Settings { token: Some(token.to_owned()), ..Settings::default() };
        let mut controller = Controller::spawn(suite, "default", settings).await?;
        let code = controller.exit_code().await?;
        let log = controller.log();
        ensure!(code == Some(1) && log.contains(words), "exit code {code:?}:\n{log}");
        ensure!(!log.contains(token), "the token was logged");
    }

    Ok(())
}

async fn pods_wait_for_a_vault_that_is_down_at_the_start(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "down").await?;
    let proxy = FaultProxy::start(suite).await?;
    proxy.inject("", Fault::Reset, usize::MAX);

    let controller = Controller::start_with(suite, &namespace, proxy.settings()).await?;
    let (pod, receiver) = Pod::running(suite, &namespace, "down", &[Reaction::Accepts]).await?;
    let note = pod.event(suite, "VaultUnavailable").await?;
    ensure!(note.contains("The controller tries again"), "{note}");

    controller.wait_for_log("cannot be reached").await?;
    ensure!(receiver.pushes().is_empty());

    proxy.heal();
    receiver.wait_for(1).await?;
    ensure!(proxy.seen("/secret-id").len() == 1);
    pod.event(suite, "SecretIdDelivered").await.map(drop)
}

async fn a_failing_peer_pki_mount_is_named_and_counted(suite: &Suite) -> Result<()> {
    let tls = "{vaultCertBackend: nowhere, vaultCertRole: peer}";
    let sections = format!("raft: {{peers: [{}], tls: {tls}}}\n", suite.address());
    let controller = Controller::spawn(suite, "default", Settings { sections, ..Settings::default() }).await?;
    let failures = "kubernetesvault_vault_certificate_renewal_request_failures_total";
    // The metrics page comes up a moment after the process.
    let counted = || async { Ok((controller.metric(failures).await.unwrap_or_default() > 0.0).then_some(())) };
    poll_until("failure in the metrics", LIMIT, counted).await?;

    let named = "raft.tls.vaultCABackends: Vault returns no CA certificate for the PKI mount";
    ensure!(controller.log().contains(named), "the log does not name it");

    let (status, body) = controller.local.health("readyz").await?;
    ensure!(
        status == 503 && body.contains("waits for a certificate for peers from Vault (nowhere/issue/peer)"),
        "{body}"
    );

    // A restart would not help, and would discard the log.
    let (status, body) = controller.local.health("startupz").await?;
    ensure!(status == 200, "{body}");
    Ok(())
}

// `raft.peers` is for controllers outside of Kubernetes. On one machine each takes the first free address of the list.
async fn replicas_from_a_fixed_list_survive_their_leader(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "listed").await?;
    let addresses = [suite.address(), suite.address(), suite.address()];
    let [first, second, third] = addresses;

    let token = suite.token(ControllerPolicy::Full).await?;
    let mut replicas = Vec::new();
    for address in addresses {
        let sections = format!("raft: {{peers: [\"{first}\", \"{second}\", \"{third}\"]}}\n");
        let settings = Settings { sections, token: Some(token.clone()), ..Settings::default() };
        replicas.push(Controller::spawn(suite, &namespace, settings).await?);
        let listens = || async { Ok(TcpStream::connect((address, RAFT)).await.ok().map(drop)) };
        poll_until("a replica that listens", LIMIT, listens).await?;
    }

    let leads = poll_until("three replicas that know three voters", LIMIT, || async {
        let mut leader = None;
        for (index, replica) in replicas.iter().enumerate() {
            let Ok(voters) = replica.metric("kubernetesvault_raft_voters").await else { return Ok(None) };
            if voters != 3.0 {
                return Ok(None);
            }
            if replica.metric("kubernetesvault_raft_leader").await? == 1.0 {
                leader = Some(index);
            }
        }

        Ok(leader)
    });

    let leader = leads.await?;
    drop(replicas.swap_remove(leader));

    let (_, receiver) = Pod::running(suite, &namespace, "listed", &[Reaction::Accepts]).await?;
    receiver.wait_for(1).await.map(drop)
}
