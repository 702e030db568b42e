//! Real sidecars with short leases through sealed Vaults, a change of Vault's CA, lost leaders and restarts, while a
//! client checks every token.
//!
//! `KV_SIDECARS` is their number. `KV_SIDECAR_SECONDS` is the least duration; each kind of fault happens at least once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually, image};
use support::installation::controller::NAME;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use support::installation::workload::KEEP;
use testbed::Signal;
use tokio::time::sleep;

use crate::helpers::applications::{Applications, Kind, LEASE, RULES};
use crate::helpers::number;

const CASE: &str = "sidecars";
const SIDECARS: u64 = 9;
/// Well below half of a lease, even on a busy machine.
const OUTAGE_MS_MAX: u64 = 4_000;
/// `keep` promises a valid token if Vault and the controller can be reached for this long.
const BETWEEN_FAULTS: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    SealVault,
    KillLeader,
    KillSidecars,
    RestartReplicas,
    ChangeCa,
}

struct Run<'a> {
    replicas: &'a Replicas,
    applications: &'a Applications<'a>,
    pods: Vec<&'a str>,
    random: StdRng,
    happened: BTreeMap<Fault, usize>,
}

pub(crate) async fn run(cluster: &Arc<Cluster>, seed: u64) -> Result<()> {
    let replicas = Replicas::up(cluster, Plan { calls: true, rules: RULES.into(), ..Plan::new(CASE) }).await?;
    replicas.settled(3).await?;

    let applications = Applications::new(&replicas.setup).await?;
    let init = image("init");

    let kinds = [Kind::Periodic, Kind::MaxTtl, Kind::Batch].into_iter().cycle();
    let pods = (0..number("KV_SIDECARS").unwrap_or(SIDECARS)).zip(kinds);
    let pods: Vec<_> = pods.map(|(index, kind)| (format!("{}-{index}", kind.name()), kind, [&*init; 2])).collect();
    let names = pods.iter().map(|(name, ..)| name.as_str()).collect();
    let mut run = Run {
        replicas: &replicas,
        applications: &applications,
        pods: names,
        random: StdRng::seed_from_u64(seed),
        happened: [].into(),
    };

    let started = Instant::now();
    let result = applications.checked_during(async {
        applications.start(&pods).await?;
        run.faults(Duration::from_secs(number("KV_SIDECAR_SECONDS").unwrap_or_default())).await?;
        applications.stop(&pods).await
    });
    let result = Box::pin(result).await.with_context(|| format!("after {:?}: {:?}", started.elapsed(), run.happened));
    replicas.with_logs(result).await?;

    let (seconds, secret_ids) = (started.elapsed().as_secs(), replicas.deliveries()?.len());
    let (sidecars, checks) = (pods.len(), applications.valid_checks());
    println!("{sidecars} sidecars, {seconds} s, {checks} checks, {secret_ids} secret_ids: {:?}", run.happened);

    // One for the start. A periodic token needs no other, and the others one a minute at most.
    let expiring = pods.iter().filter(|(_, kind, _)| *kind != Kind::Periodic).count();
    let allowed = sidecars + expiring * usize::try_from(seconds / 60)?;
    ensure!(secret_ids <= allowed, "the pods got {secret_ids} secret_ids, and {allowed} would do");
    Ok(())
}

impl Run<'_> {
    async fn faults(&mut self, duration: Duration) -> Result<()> {
        let started = Instant::now();
        // The pods have only the old CA. The controller and the kubelet get the new one first, as docs/vault.md says.
        self.add_next_ca().await?;
        self.inject(Fault::RestartReplicas).await?;
        self.wait_for_next_ca().await?;

        let mut round = vec![Fault::ChangeCa, Fault::SealVault, Fault::KillLeader, Fault::KillSidecars];
        // A sidecar that cannot verify Vault loses its token one lease after the change.
        let mut end = started + duration;
        loop {
            round.shuffle(&mut self.random);
            for &fault in &round {
                self.inject(fault).await?;
                if fault == Fault::ChangeCa {
                    end = end.max(Instant::now() + LEASE);
                }

                sleep(BETWEEN_FAULTS).await;
                if Instant::now() >= end && self.happened.len() > round.len() {
                    return Ok(());
                }
            }

            round = vec![Fault::RestartReplicas, Fault::SealVault, Fault::KillLeader, Fault::KillSidecars];
        }
    }

    async fn add_next_ca(&self) -> Result<()> {
        let bed = self.replicas.setup.cluster.bed()?;
        let both = bed.vault()?.ca().context("Vault serves no TLS")? + &bed.vault()?.next_ca();
        let patch = json!({"data": {"ca.crt": both}}).to_string();
        bed.kubectl(&["patch", "configmap", NAME, "-n", self.replicas.namespace(), "-p", &patch]).await.map(drop)
    }

    /// The kubelet updates a volume once a minute.
    async fn wait_for_next_ca(&self) -> Result<()> {
        let next_ca = self.replicas.setup.cluster.bed()?.vault()?.next_ca();
        for pod in &self.pods {
            let has_next_ca = || async { Ok(self.applications.cas(pod)?.contains(next_ca.trim()).then_some(())) };
            eventually("new CA in the application's ca.crt", LIMIT, has_next_ca).await?;
        }
        Ok(())
    }

    async fn inject(&mut self, fault: Fault) -> Result<()> {
        let (replicas, cluster) = (self.replicas, &self.replicas.setup.cluster);
        let vault = cluster.bed()?.vault()?;

        let times = self.happened.entry(fault).or_default();
        *times += 1;

        match fault {
            Fault::SealVault => {
                vault.seal().await?;
                sleep(Duration::from_millis(self.random.random_range(OUTAGE_MS_MAX / 4..OUTAGE_MS_MAX))).await;
                vault.unseal().await
            }
            Fault::KillLeader => replicas.signal(&replicas.settled(3).await?, Signal::KILL),
            // In turn, because the kubelet waits longer before each restart of the same container.
            Fault::KillSidecars => {
                for pod in self.pods.iter().skip(*times % 5).step_by(5) {
                    let starts = cluster.starts(CASE, pod, KEEP)?;
                    cluster.kill(CASE, pod, KEEP).await?;
                    let restarted = || async { Ok((cluster.starts(CASE, pod, KEEP)? > starts).then_some(())) };
                    eventually("restarted sidecar", LIMIT, restarted).await?;
                }

                Ok(())
            }
            Fault::RestartReplicas => {
                replicas.roll("StatefulSet").await?;
                replicas.settled(3).await.map(drop)
            }
            Fault::ChangeCa => vault.change_ca().await,
        }
    }
}
