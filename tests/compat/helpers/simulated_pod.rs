//! Simulated pods with an init container of the Go version.

use std::net::IpAddr;

use anyhow::Result;
use testbed::fake_pods::{self, FakePod};

use crate::helpers::go_init::{GoInit, Received};
use crate::helpers::tls::Versions;
use crate::helpers::world::{ROLE, World};

pub(crate) struct SimulatedPod {
    pub(crate) pod: FakePod,
    pub(crate) ip: IpAddr,
}

impl SimulatedPod {
    /// Creates the pod. Its init container does not run yet.
    pub(crate) async fn create(world: &World, namespace: &str, role: &str) -> Result<Self> {
        let pod = FakePod::asking_for(namespace, &format!("pod-{}", world.next_number()), role);
        fake_pods::create_pending(&world.bed.client(), &pod).await?;
        Ok(Self { pod, ip: world.next_ip() })
    }

    /// Reports this init container as running, as the kubelet does.
    pub(crate) async fn runs(&self, world: &World, id: &str, restarts: u32) -> Result<()> {
        fake_pods::set_init_running(&world.bed.client(), &self.pod, self.ip, id, restarts).await
    }

    /// Reports this init container as terminated, as the kubelet does.
    pub(crate) async fn ended(&self, world: &World, id: &str, code: i32) -> Result<()> {
        fake_pods::set_init_terminated(&world.bed.client(), &self.pod, id, code, "").await
    }
}

/// Runs one pod until its init container has ended.
pub(crate) async fn deliver(world: &World, namespace: &str, versions: Versions) -> Result<(SimulatedPod, Received)> {
    let simulated = SimulatedPod::create(world, namespace, ROLE).await?;
    let mut init = GoInit::listen(simulated.ip, versions).await?;
    simulated.runs(world, "containerd://1", 0).await?;

    let received = init.pushed().await?;
    drop(init);
    simulated.ended(world, "containerd://1", 0).await?;
    Ok((simulated, received))
}
