//! Three replicas: their cost, and the gap in deliveries when the leader fails.
//!
//! Each failure is injected while a pod waits whose init container starts to listen at that moment. All three run on
//! this machine, on their own addresses, with RocksDB, fsync and mutual TLS.

use std::net::IpAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use testbed::fake_pods::{self, FakePod, simulated_ip};
use testbed::{Signal, network, poll_until};

use crate::delivery;
use crate::helpers::controller::Controller;
use crate::helpers::receivers::{Receivers, container_id};
use crate::helpers::replicas::{COUNT, Replicas, addresses};
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

pub(crate) const SECTION: &str = "failover";
/// The first address of this section's pods.
const ADDRESSES: u16 = 40_000;
/// Between a start and the memory measurement, and the length of the CPU measurement.
const REST: Duration = Duration::from_secs(10);
const LIMIT: Duration = Duration::from_secs(60);
/// How long a partitioned leader is observed.
const CUT_OFF: Duration = Duration::from_secs(3);
const KIB_PER_MIB: f64 = 1_024.0;

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("three replicas: starting");
    let mut replicas = Replicas::start(rig, "bench-trio", &format!("~^({SECTION}|random3)$")).await?;
    replicas.settled().await?;

    let idle = at_rest(&replicas).await?;
    report.row("rss_mib_replica", idle.rss_mib, "MiB", Target::AtMost(40.0), "23");
    report.row("cpu_percent_idle", idle.cpu_percent, "%", Target::AtMost(1.0), "0.1");

    report.say("three replicas: deliveries at random moments");
    let latencies = delivery::latencies(rig, "random3", 3, sizes).await?;
    let one = report.value("delivery_p50_ms").unwrap_or(15.0);
    report.row("delivery_p50_ms_3", latencies.p50, "ms", Target::AtMost(one + 10.0), "9500");
    fail_over(rig, &mut replicas, sizes, report).await?;
    replicas.stop().await
}

pub(crate) struct Idle {
    /// Of the largest replica.
    pub(crate) rss_mib: f64,
    /// The mean of all replicas.
    pub(crate) cpu_percent: f64,
}

pub(crate) async fn at_rest(replicas: &Replicas) -> Result<Idle> {
    tokio::time::sleep(REST).await;
    let (before, since) = (replicas.cpu_ms()?, Instant::now());
    tokio::time::sleep(REST).await;

    let busy = replicas.cpu_ms()? - before;
    let share = busy / (since.elapsed().as_secs_f64() * 1_000.0) / f64::from(COUNT) * 100.0;
    let resident: Result<Vec<f64>> = replicas.controllers.iter().map(Controller::rss_kib).collect();
    let most = resident?.into_iter().fold(0.0, f64::max) / KIB_PER_MIB;
    Ok(Idle { rss_mib: most, cpu_percent: share })
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    Kill,
    Terminate,
    Cut,
}

async fn fail_over(rig: &Rig, replicas: &mut Replicas, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let mut first = 0;
    for failure in [Failure::Kill, Failure::Terminate, Failure::Cut] {
        let measured = gaps_ms(rig, replicas, failure, first..first + sizes.fail_overs).await;
        // Also after an error, because later sections use the same addresses.
        restore_network().await?;

        let mut took = measured?;
        first += sizes.fail_overs;

        let p50 = quantile(&mut took, 0.5)?;
        let most = quantile(&mut took, 1.0)?;
        match failure {
            Failure::Kill => {
                report.row("failover_kill_p50_ms", p50, "ms", Target::AtMost(500.0), "3320");
                report.row("failover_kill_max_ms", most, "ms", Target::AtMost(1_200.0), "4090");
            }
            Failure::Terminate => report.row("failover_term_max_ms", most, "ms", Target::AtMost(300.0), "3590"),
            Failure::Cut => report.row("failover_cut_max_ms", most, "ms", Target::AtMost(2_000.0), "both push"),
        }
        let all: Vec<String> = took.iter().map(|gap| format!("{gap:.0}")).collect();
        report.note(format!("fail-over, {}: {} ms", failure.name(), all.join(" ")));
    }
    Ok(())
}

impl Failure {
    fn name(self) -> &'static str {
        match self {
            Self::Kill => "SIGKILL",
            Self::Terminate => "SIGTERM",
            Self::Cut => "cut off from its peers",
        }
    }
}

/// One failure for each of these pods.
pub(crate) async fn gaps_ms(
    rig: &Rig,
    replicas: &mut Replicas,
    failure: Failure,
    pods: Range<u16>,
) -> Result<Vec<f64>> {
    let mut gaps = Vec::new();
    for number in pods {
        let gap = gap_ms(rig, replicas, failure, number).await;
        gaps.push(gap.with_context(|| replicas.logs())?);
    }

    Ok(gaps)
}

/// From the failure to the push at an init container that listens from that moment on.
async fn gap_ms(rig: &Rig, replicas: &mut Replicas, failure: Failure, number: u16) -> Result<f64> {
    let leader = replicas.settled().await?;
    let (pod, ip) = (FakePod::asking_for(SECTION, &format!("pod-{number}"), SECTION), simulated_ip(ADDRESSES + number));
    let id = container_id(&pod);
    fake_pods::create_pending(&rig.client, &pod).await?;
    fake_pods::set_init_running(&rig.client, &pod, ip, &id, 0).await?;

    // The pod waits: a replica has tried to reach it.
    let dialled = replicas.sum("kubernetesvault_incidents_total", "unreached").await?;
    let (watching, before) = (&replicas.controllers[leader], dialled);
    poll_until("a dial in vain", LIMIT, || async move {
        let now = watching.metric("kubernetesvault_incidents_total", "unreached").await?;
        Ok((now > 0.0 || now > before).then_some(()))
    })
    .await?;

    let mut receivers = Receivers::new()?;
    let pushed = "kubernetesvault_server_secret_pushes_total";
    let pushes = replicas.controllers[leader].metric(pushed, SECTION).await?;
    let failed_at = Instant::now();

    match failure {
        Failure::Kill => replicas.controllers[leader].local.process.signal(Signal::KILL)?,
        Failure::Terminate => replicas.controllers[leader].local.process.signal(Signal::TERM)?,
        Failure::Cut => cut(leader).await?,
    }

    receivers.listen(ip).await?;
    let arrived = receivers.collect(1, LIMIT).await?;
    let gap = arrived[&ip].saturating_duration_since(failed_at).as_secs_f64() * 1_000.0;

    if failure == Failure::Cut {
        // Its lease is over by now, so a later push would mean two leaders.
        let later = replicas.controllers[leader].metric(pushed, SECTION).await?;
        tokio::time::sleep(CUT_OFF).await;

        let last = replicas.controllers[leader].metric(pushed, SECTION).await?;
        ensure!(
            last <= later.max(pushes + 1.0),
            "a leader that was cut off went on pushing: {pushes}, {later}, {last}"
        );

        restore_network().await?;
    } else {
        replicas.controllers[leader].local.process.restart().await.context("cannot start a replica again")?;
    }

    fake_pods::set_running(&rig.client, &pod, ip, &id).await?;
    Ok(gap)
}

/// Drops all packets between the leader and the others.
async fn cut(leader: usize) -> Result<()> {
    let all: Vec<IpAddr> = addresses().collect();
    let mut rules =
        "add table inet peers\nadd chain inet peers output { type filter hook output priority 0; }\n".to_owned();
    for other in all.iter().enumerate().filter(|(n, _)| *n != leader).map(|(_, ip)| ip) {
        for (from, to) in [(all[leader], *other), (*other, all[leader])] {
            rules.push_str(&format!("add rule inet peers output ip saddr {from} ip daddr {to} drop\n"));
        }
    }

    network::run_nft(None, &rules).await
}

async fn restore_network() -> Result<()> {
    // nft refuses to delete a table that does not exist.
    network::run_nft(None, "add table inet peers\ndelete table inet peers\n").await
}
