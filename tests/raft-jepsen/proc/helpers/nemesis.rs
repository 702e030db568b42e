//! Injects faults from a seed, one after another. After each, deliveries have to continue and all three replicas have
//! to be members again.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::NAME;
use support::installation::replicas::Replicas;
use testbed::{Direction, Signal};
use tokio::time::{Instant, sleep};

use crate::helpers::machine::{self, Fault};
use crate::helpers::pods::Served;

const KINDS: [&str; 15] = [
    "kill the leader",
    "kill another",
    "pause",
    "cut off the leader",
    "one way",
    "bridge",
    "lose storage",
    "rolling restart",
    "slow disks",
    "clock jump",
    "lose two pods in turn",
    "five voters",
    "403",
    "seal Vault",
    "crash the control plane",
];
/// From the end of a fault until a pod created after it is served. Generous, for debug builds on busy machines.
const SERVICE_GAP: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(crate) struct Faults {
    pub(crate) counted: BTreeMap<&'static str, Vec<Duration>>,
    trace: Vec<String>,
}

impl Faults {
    pub(crate) fn summary(&self) -> String {
        let mut text = format!("{}\n", self.trace.join("\n"));
        for (kind, gaps) in &self.counted {
            let mut gaps: Vec<u128> = gaps.iter().map(Duration::as_millis).collect();
            gaps.sort_unstable();
            text += &format!("{kind}: {} times, ms until a later pod was served: {gaps:?}\n", gaps.len());
        }

        text
    }

    pub(crate) fn count(&self) -> usize {
        self.counted.values().map(Vec::len).sum()
    }

    pub(crate) fn missing(&self) -> Vec<&'static str> {
        KINDS.into_iter().filter(|kind| !self.counted.contains_key(kind)).collect()
    }
}

pub(crate) struct Nemesis<'a> {
    replicas: &'a Replicas,
    cluster: &'a Cluster,
    random: StdRng,
    served: Served,
    faults: Faults,
    begun: Instant,
}

impl<'a> Nemesis<'a> {
    pub(crate) fn new(replicas: &'a Replicas, cluster: &'a Cluster, seed: u64, served: Served) -> Self {
        let (random, faults, begun) = (StdRng::seed_from_u64(seed), Faults::default(), Instant::now());
        Self { replicas, cluster, random, served, faults, begun }
    }

    /// Injects faults for at least this long, and until each kind has happened.
    pub(crate) async fn run(mut self, duration: Duration) -> Result<Faults> {
        let mut order: Vec<&'static str> = Vec::new();
        while self.begun.elapsed() < duration || !order.is_empty() || self.faults.counted.is_empty() {
            if order.is_empty() {
                order = KINDS.to_vec();
                order.shuffle(&mut self.random);
                // After the first round, stop when the time is over.
                if !self.faults.counted.is_empty() {
                    order.truncate(1);
                }
            }

            let Some(kind) = order.pop() else { break };
            let before = self.faults.summary();
            let fault = Box::pin(self.one(kind)).await;
            fault.with_context(|| {
                format!("{kind}, {} ms after the start; before:\n{before}", self.begun.elapsed().as_millis())
            })?;
        }

        Ok(self.faults)
    }

    async fn one(&mut self, kind: &'static str) -> Result<()> {
        let leader = self.replicas.settled(3).await?;
        let pods = self.replicas.pods().await?;
        let others: Vec<&String> = pods.iter().filter(|pod| **pod != leader).collect();
        let other = (*others[self.random.random_range(0..others.len())]).clone();
        let any = pods[self.random.random_range(0..pods.len())].clone();

        let hold = Duration::from_millis(self.random.random_range(200..3_000));
        self.faults.trace.push(format!("{:>7} ms {kind}: leader {leader}, {hold:?}", self.begun.elapsed().as_millis()));

        let bed = self.cluster.bed()?;
        let at = Instant::now();
        let network = |pod: &str| self.replicas.network(pod);
        match kind {
            "kill the leader" => self.replicas.signal(&leader, Signal::KILL)?,
            "kill another" => self.replicas.signal(&other, Signal::KILL)?,
            "pause" => {
                self.replicas.signal(&leader, Signal::STOP)?;
                sleep(hold).await;
                self.replicas.signal(&leader, Signal::CONT)?;
            }
            "cut off the leader" => {
                self.replicas.isolate(&leader).await?;
                sleep(hold).await;
                self.replicas.heal(&leader).await?;
            }
            "one way" => {
                for other in &others {
                    network(&any)?.drop_packets(Direction::In, Some(network(other)?.ip.into())).await?;
                }
                sleep(hold).await;
                network(&any)?.let_packets_through().await?;
            }
            // The two others cannot reach each other, but the third reaches both.
            "bridge" => {
                let [one, two] = others.as_slice() else { bail!("no two others") };
                self.replicas.cut(one, std::slice::from_ref(*two)).await?;
                sleep(hold).await;
                self.replicas.heal(one).await?;
            }
            // In the same pod, so that the old node is known to be gone and its successor joins at once.
            "lose storage" => {
                let was = self.replicas.nodes().await?;
                let script = "rm -rf /var/lib/kubernetes-vault/*";
                self.cluster.shell(self.replicas.namespace(), &any, NAME, script).await?;
                self.replicas.signal(&any, Signal::KILL)?;
                self.replicas.restarted(&[&any], &was).await?;
            }
            "rolling restart" => self.replicas.roll("StatefulSet").await?,
            "slow disks" => {
                let slow = Fault::SyncDelay { ms: self.random.random_range(100..600) };
                let two = || pods.iter().filter(|pod| **pod != any);
                two().try_for_each(|pod| machine::set(self.cluster, pod, slow))?;
                sleep(hold).await;
                two().try_for_each(|pod| machine::set(self.cluster, pod, Fault::None))?;
            }
            "clock jump" => {
                let seconds = 3_600 * [1, 24 * 30, 24 * 365][self.random.random_range(0..3)];
                machine::set(self.cluster, &leader, Fault::ClockAhead { seconds })?;
                sleep(hold).await;
                machine::set(self.cluster, &leader, Fault::None)?;
            }
            "lose two pods in turn" => self.lose_in_turn([&other, &leader]).await?,
            "five voters" => return self.five_voters(kind).await,
            // The killed leader lists its peers and pods again, and the next one writes Events.
            "403" => {
                self.bind_roles_to("another").await?;
                self.replicas.signal(&leader, Signal::KILL)?;
                sleep(hold).await;
                self.bind_roles_to(NAME).await?;
            }
            "seal Vault" => {
                bed.vault()?.seal().await?;
                sleep(hold).await;
                bed.vault()?.unseal().await?;
            }
            _ => {
                bed.control_plane().crash().await;
                bed.control_plane().recover().await?;
            }
        }

        self.service_goes_on(kind, at).await
    }

    /// Neither pod leaves in order. The successor of the first must vote long before `raft.deadServerGrace`.
    async fn lose_in_turn(&self, pods: [&str; 2]) -> Result<()> {
        for pod in pods {
            self.replicas.settled(3).await?;
            self.replicas.signal(pod, Signal::STOP)?;
            self.cluster.delete_pod(self.replicas.namespace(), pod).await?;
        }
        Ok(())
    }

    /// One of five voters stops, and the leader reaches only one of the others. Pods are served while that lasts.
    async fn five_voters(&mut self, kind: &'static str) -> Result<()> {
        let replicas = self.replicas;
        replicas.scale(5).await?;

        let leader = replicas.settled(5).await?;
        let followers: Vec<String> = replicas.pods().await?.into_iter().filter(|pod| *pod != leader).collect();
        let [stopped, _reached, cut @ ..] = followers.as_slice() else { bail!("too few followers") };
        let at = Instant::now();

        replicas.signal(stopped, Signal::STOP)?;
        replicas.cut(&leader, cut).await?;
        self.service_goes_on(kind, at).await?;
        replicas.heal(&leader).await?;
        replicas.signal(stopped, Signal::CONT)?;
        replicas.settled(5).await?;
        replicas.scale(3).await?;
        eventually("three pods", LIMIT, || async { Ok((replicas.uids().await?.len() == 3).then_some(())) }).await
    }

    /// Gives the controller's permissions to this service account.
    async fn bind_roles_to(&self, account: &str) -> Result<()> {
        let (bed, namespace) = (self.cluster.bed()?, self.replicas.namespace());
        let patch = json!([{"op": "replace", "path": "/subjects/0/name", "value": account}]).to_string();
        let local = bed.kubectl(&["get", "rolebindings", "-n", namespace, "-o", "name"]).await?;
        let global = format!("clusterrolebinding/{NAME}-{namespace}");
        for binding in local.lines().chain([global.as_str()]) {
            bed.kubectl(&["patch", binding, "-n", namespace, "--type=json", "-p", &patch]).await?;
        }

        Ok(())
    }

    /// Waits for a push to a pod that started after the fault: an earlier pod's push may have been under way.
    async fn service_goes_on(&mut self, kind: &'static str, at: Instant) -> Result<()> {
        let healed = Instant::now();
        while self.served.latest_start() <= Some(healed) {
            if healed.elapsed() > SERVICE_GAP {
                bail!("nothing was pushed for {SERVICE_GAP:?} after it was over");
            }
            sleep(Duration::from_millis(5)).await;
        }

        self.faults.counted.entry(kind).or_default().push(at.elapsed());
        Ok(())
    }
}
