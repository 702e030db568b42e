//! Runs three controllers on this machine, each on its own address.

use std::net::IpAddr;

use anyhow::{Context as _, Result};
use futures::future::{join_all, try_join_all};
use support::process::LIMIT;
use testbed::fake_pods::simulated_ip;
use testbed::poll_until;
use tokio::net::TcpStream;

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::rig::Rig;

/// The first of the replicas' addresses.
const REPLICAS: u16 = 51_201;
pub(crate) const COUNT: u16 = 3;
pub(crate) const RAFT_PORT: u16 = 45_679;

/// Three controllers in one cluster.
pub(crate) struct Replicas {
    pub(crate) controllers: Vec<Controller>,
}

impl Replicas {
    /// Starts them one after another: each takes the first free address.
    pub(crate) async fn start(rig: &Rig, user: &str, namespaces: &str) -> Result<Self> {
        Self::start_with(rig, user, namespaces, &Settings::default()).await
    }

    pub(crate) async fn start_with(rig: &Rig, user: &str, namespaces: &str, settings: &Settings) -> Result<Self> {
        let peers: Vec<String> = addresses().map(|ip| ip.to_string()).collect();
        let mut controllers = Vec::new();
        for (n, ip) in addresses().enumerate() {
            let settings = Settings {
                raft_dir: Some(rig.bed.directory().join(format!("{user}-{n}.raft"))),
                peers: peers.clone(),
                ..settings.clone()
            };
            controllers.push(Controller::start_with(rig, format!("{user}-{n}"), namespaces, settings).await?);

            let listens = || async { Ok(TcpStream::connect((ip, RAFT_PORT)).await.ok().map(drop)) };
            poll_until("a replica that listens", LIMIT, listens).await?;
        }

        Ok(Self { controllers })
    }

    /// Waits until all three are voters and one leads. Returns the leader.
    pub(crate) async fn settled(&mut self) -> Result<usize> {
        for controller in &mut self.controllers {
            controller.wait_until_ready().await?;
        }

        let controllers = &self.controllers;
        let settled = poll_until("three voters and one leader", LIMIT, || async move {
            let seen = join_all(controllers.iter().map(|controller| async {
                let voters = controller.metric("kubernetesvault_raft_voters", "").await.unwrap_or(0.0);
                (voters, controller.metric("kubernetesvault_raft_leader", "").await.unwrap_or(0.0))
            }));

            let seen = seen.await;
            let all_vote = seen.iter().all(|(voters, _)| *voters == f64::from(COUNT));
            let leaders: Vec<usize> =
                seen.iter().enumerate().filter(|(_, (_, leaders))| *leaders == 1.0).map(|(n, _)| n).collect();
            Ok((all_vote && leaders.len() == 1).then(|| leaders[0]))
        });
        settled.await.with_context(|| self.logs())
    }

    /// The address of the `n`th replica.
    pub(crate) fn address(n: usize) -> IpAddr {
        simulated_ip(REPLICAS + u16::try_from(n).unwrap_or_default())
    }

    pub(crate) fn logs(&self) -> String {
        self.controllers.iter().map(|one| one.local.process.output.printed()).collect()
    }

    pub(crate) async fn sum(&self, metric: &str, label: &str) -> Result<f64> {
        let all = try_join_all(self.controllers.iter().map(|controller| controller.metric(metric, label)));
        Ok(all.await?.into_iter().sum())
    }

    pub(crate) fn cpu_ms(&self) -> Result<f64> {
        self.controllers.iter().map(Controller::cpu_ms).sum()
    }

    pub(crate) async fn stop(self) -> Result<()> {
        for controller in self.controllers {
            controller.stop().await?;
        }
        Ok(())
    }
}

pub(crate) fn addresses() -> impl Iterator<Item = IpAddr> {
    (0..COUNT).map(|n| simulated_ip(REPLICAS + n))
}
