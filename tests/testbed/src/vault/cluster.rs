//! Three real nodes of Vault with Raft storage and TLS, behind one address, as HashiCorp's chart installs them.
//!
//! There is no auto-unseal, so each restart leaves a node sealed. The nodes are killed when the cluster is dropped.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use futures::future::{join_all, try_join_all};
use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;
use vaultrs::sys;

use super::api::typed;
use super::service::Service;
use super::{ROOT_TOKEN, START_LIMIT, VAULT_PORT, VaultNode, write_certificate};
use crate::pki::Authority;
use crate::{network, poll_until, sandbox};

/// Each node also takes the next port, for the other nodes.
const NODE_PORTS: [u16; 3] = [8300, 8310, 8320];
const BOTH_CAS: &str = "both-cas.crt";

pub struct VaultCluster {
    nodes: Vec<VaultNode>,
    program: PathBuf,
    directory: PathBuf,
    ip: Ipv4Addr,
    address: String,
    authority: Authority,
    next_authority: Authority,
    unseal_key: String,
    _service: Service,
}

impl VaultCluster {
    /// The nodes start with `first_program`, or else with the testbed's Vault. The Service's choices follow from `seed`.
    pub async fn start(first_program: Option<&Path>, seed: u64) -> Result<Self> {
        let (number, directory) = sandbox::claim_directory()?;
        let ip = network::server_ip(number);
        network::add_address(ip).await?;

        let authority = Authority::new("testbed-vault")?;
        let next_authority = Authority::new("testbed-vault-next")?;
        let cas = authority.pem() + &next_authority.pem();
        fs::write(directory.join(BOTH_CAS), &cas)?;

        let tls = write_certificate(&authority, &directory, ip)?;
        let addresses = NODE_PORTS.map(|port| SocketAddr::from((ip, port)));
        let node =
            |address: SocketAddr| VaultNode::new(directory.join(address.port().to_string()), address, &tls, &cas);
        let nodes = addresses.into_iter().map(node).collect::<Result<Vec<_>>>()?;
        let program = sandbox::servers()?.vault;
        try_join_all(nodes.iter().map(|node| node.start(first_program.unwrap_or(&program)))).await?;

        let mut created = typed(sys::start_initialization(&nodes[0].api.client, 1, 1, None)).await?;
        let cluster = Self {
            nodes,
            program,
            directory,
            ip,
            address: format!("https://{ip}:{VAULT_PORT}"),
            authority,
            next_authority,
            unseal_key: created.keys.remove(0),
            _service: Service::start((ip, VAULT_PORT).into(), addresses.into(), seed).await?,
        };

        cluster.join_nodes(&created.root_token).await?;
        Ok(cluster)
    }

    async fn join_nodes(&self, first_token: &str) -> Result<()> {
        self.unseal(&self.nodes[0]).await?;
        let first = &self.active().await?.api;
        first.finish_initialization(first_token).await?;
        first.write("sys/storage/raft/autopilot/configuration", &json!({"server_stabilization_time": "1s"})).await?;

        let join = json!({"leader_api_addr": first.address(), "leader_ca_cert": self.ca()});
        for node in &self.nodes[1..] {
            node.api.call(Method::PUT, "sys/storage/raft/join", None, Some(&join)).await?;
            self.unseal(node).await?;
        }

        self.wait_until_healthy().await
    }

    /// The address of the Service.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The testbed's Vault, which is also the command-line client.
    #[must_use]
    pub fn program(&self) -> &Path {
        &self.program
    }

    /// The CA of the nodes' first certificate, as PEM.
    #[must_use]
    pub fn ca(&self) -> String {
        self.authority.pem()
    }

    /// The CA after [`change_ca`](Self::change_ca), as PEM.
    #[must_use]
    pub fn next_ca(&self) -> String {
        self.next_authority.pem()
    }

    #[must_use]
    pub fn both_cas_file(&self) -> PathBuf {
        self.directory.join(BOTH_CAS)
    }

    /// Waits for an active node.
    pub async fn active(&self) -> Result<&VaultNode> {
        poll_until("active node of Vault", START_LIMIT, || async {
            let states = join_all(self.nodes.iter().map(VaultNode::is_active)).await;
            Ok(self.nodes.iter().zip(states).find_map(|(node, is_active)| is_active.then_some(node)))
        })
        .await
    }

    pub async fn standbys(&self) -> Result<Vec<&VaultNode>> {
        let active = self.active().await?;
        Ok(self.nodes.iter().filter(|node| !std::ptr::eq(*node, active)).collect())
    }

    /// Waits until this many nodes serve requests.
    pub async fn wait_until_serving(&self, count: usize) -> Result<()> {
        poll_until(&format!("{count} nodes of Vault that serve"), START_LIMIT, || async {
            let states = join_all(self.nodes.iter().map(VaultNode::serves)).await;
            Ok((states.into_iter().filter(|serves| *serves).count() >= count).then_some(()))
        })
        .await
    }

    /// Waits until the cluster can lose a node.
    pub async fn wait_until_healthy(&self) -> Result<()> {
        self.wait_until_serving(self.nodes.len()).await?;
        poll_until("three healthy voters in Vault", START_LIMIT, || async {
            let state = self.active().await?.api.read("sys/storage/raft/autopilot/state").await;
            Ok(state.ok().filter(|state| state["data"]["failure_tolerance"] == 1).map(drop))
        })
        .await
    }

    /// Only the active node can be sealed by a request. A standby is restarted.
    pub async fn seal(&self, node: &VaultNode) -> Result<()> {
        if node.is_active().await {
            return typed(sys::seal(&node.api.client)).await;
        }
        self.restart(node).await
    }

    /// The node then runs the testbed's Vault, and is sealed.
    pub async fn restart(&self, node: &VaultNode) -> Result<()> {
        node.stop().await;
        node.start(&self.program).await
    }

    pub async fn unseal(&self, node: &VaultNode) -> Result<()> {
        node.api.call(Method::PUT, "sys/unseal", None, Some(&json!({"key": self.unseal_key}))).await.map(drop)
    }

    /// Returns when the active node has given up its role.
    pub async fn step_down(&self) -> Result<()> {
        let node = self.active().await?;
        node.api.write("sys/step-down", &json!({})).await?;
        poll_until("step-down", START_LIMIT, || async { Ok((!node.is_active().await).then_some(())) }).await
    }

    /// The nodes show a certificate of [`next_ca`](Self::next_ca) on new connections.
    pub async fn change_ca(&self) -> Result<()> {
        write_certificate(&self.next_authority, &self.directory, self.ip)?;
        try_join_all(self.nodes.iter().map(|node| node.signal(Signal::HUP))).await.map(drop)
    }

    pub async fn snapshot(&self) -> Result<Vec<u8>> {
        self.snapshot_request(Method::GET, Vec::new()).await
    }

    /// Vault applies the snapshot after its response, so this waits until a later write is gone.
    pub async fn restore(&self, snapshot: Vec<u8>) -> Result<()> {
        self.active().await?.api.write("cubbyhole/after/snapshot", &json!({"a": "b"})).await?;
        self.snapshot_request(Method::POST, snapshot).await?;
        poll_until("restored snapshot", START_LIMIT, || async {
            Ok(self.active().await?.api.list("cubbyhole/after").await.ok().filter(Vec::is_empty))
        })
        .await?;

        self.wait_until_healthy().await
    }

    async fn snapshot_request(&self, method: Method, body: Vec<u8>) -> Result<Vec<u8>> {
        let api = &self.active().await?.api;
        let request = api.client.http.http.request(method, format!("{}/v1/sys/storage/raft/snapshot", api.address()));
        let response = request.header("X-Vault-Token", ROOT_TOKEN).body(body).send().await?;
        Ok(response.error_for_status().context("Vault refuses the snapshot")?.bytes().await?.into())
    }
}
