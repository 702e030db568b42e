//! Many pods at once, and late statuses.

use std::collections::HashMap;
use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use reqwest::Client as Http;
use testbed::fake_pods::{self, FakePod, simulated_ip};

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::cpu::Cpu;
use crate::helpers::receivers::{Receivers, container_id};
use crate::helpers::replicas::Replicas;
use crate::helpers::report::{Report, Target, median};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

const SECTION: &str = "burst";
const SECTION_OF_THREE: &str = "burst3";
/// Bursts of each kind; the median counts.
const ROUNDS: u16 = 3;
const BARE: &str = "pending";
/// First addresses of this section's pods.
const ADDRESSES: u16 = 2_000;
const ADDRESSES_OF_THREE: u16 = 22_000;
/// Parallel requests of the bare client: as many as the controller's.
const IN_FLIGHT: usize = 64;
const LIMIT: Duration = Duration::from_secs(180);
/// How late statuses arrive.
const LAG: Duration = Duration::from_secs(25);
const TOKEN_HEADER: &str = "X-Vault-Token";

/// 2,000 pods wait when a controller starts, and their statuses arrive late. Several rounds, because the machine's
/// speed varies.
pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let mut rounds = Vec::new();
    for round in 0..ROUNDS {
        rounds.push(one(rig, sizes, round, report).await?);
    }

    let rate_share = median(rounds.iter().map(|round| round.rate_share))?;
    let cpu_ms = median(rounds.iter().map(|round| round.cpu_ms))?;
    let cpu_share = median(rounds.iter().map(|round| round.cpu_share))?;
    let surplus = rounds.iter().map(|round| round.surplus).sum();

    report.row("burst_share_of_vault", rate_share, "", Target::AtLeast(0.5), "0.2 to 0.5");
    report.row("cpu_ms_per_delivery", cpu_ms, "ms", Target::None, "1.2 to 2.2");
    report.row("cpu_share_of_vault", cpu_share, "", Target::AtMost(0.4), "-");
    report.row("surplus_secret_ids", surplus, "", Target::AtMost(0.0), "1 or more per pod");
    Ok(())
}

struct Round {
    /// Pushes a second, divided by the rate that Vault gives a bare client.
    rate_share: f64,
    /// The controller's CPU time for a delivery.
    cpu_ms: f64,
    /// The same, divided by Vault's.
    cpu_share: f64,
    /// secret_ids beyond one for each pod.
    surplus: f64,
}

async fn one(rig: &Rig, sizes: &Sizes, round: u16, report: &mut Report) -> Result<Round> {
    report.say("burst: creating the pods");
    let count = usize::from(sizes.burst);
    let mut pods = Waiting::all(rig, sizes, SECTION, ADDRESSES, round).await?;
    let kept_before = kept(rig).await?;
    // Measured before and after, because other load on the machine affects both rates.
    let before = bare_rate(rig, count).await?;
    report.say("burst: all wait, the controller starts");
    let at_start = Cpu::now()?;
    let controller = Controller::start(rig, &format!("bench-burst-{round}"), SECTION).await?;
    let arrived = pods.receivers.collect(count, LIMIT).await?;
    let cpu = controller.cpu_ms()? / count as f64;

    let at_end = Cpu::now()?;
    let vault_cpu = (at_end.ms_since(&at_start, "vault") + at_end.ms_since(&at_start, "bao")) / count as f64;
    let cores = at_end.cores_since(&at_start, controller.started.elapsed().as_secs_f64() * 1_000.0);

    let started = controller.started;
    let unreached = controller.metric("kubernetesvault_incidents_total", "unreached").await?;
    let (rate, last) = rate(&arrived)?;
    let surplus = surplus(rig, &controller, &pods, kept_before, last).await?;
    let cpu_later = controller.cpu_ms()?;
    controller.stop().await?;
    let after = bare_rate(rig, count).await?;
    let bare = f64::midpoint(before, after);
    report.note(format!(
        "burst: {count} pods; {rate:.0} pushes/s between the first and the last, {bare:.0} secret_ids/s by a bare client \
         ({before:.0} before, {after:.0} after); {:.2} s from the controller's exec to the last push; CPU per delivery \
         from exec to last push {cpu:.2} ms, with Events and statuses after it {:.2} ms, in Vault {vault_cpu:.2} ms; \
         {unreached} dials failed; cores in use: {cores}",
        (last - started).as_secs_f64(),
        cpu_later / count as f64
    ));
    Ok(Round { rate_share: rate / bare, cpu_ms: cpu, cpu_share: cpu / vault_cpu, surplus })
}

/// The same for three replicas, which form their cluster while all pods wait.
pub(crate) async fn measure_three(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let mut shares = Vec::new();
    for round in 0..ROUNDS {
        shares.push(one_of_three(rig, sizes, round, report).await?);
    }
    report.row("burst_share_of_vault_3", median(shares)?, "", Target::AtLeast(0.4), "0.2 to 0.5");
    Ok(())
}

async fn one_of_three(rig: &Rig, sizes: &Sizes, round: u16, report: &mut Report) -> Result<f64> {
    report.say("burst of three replicas: creating the pods");
    let count = usize::from(sizes.burst);
    let mut pods = Waiting::all(rig, sizes, SECTION_OF_THREE, ADDRESSES_OF_THREE, round).await?;
    let before = bare_rate(rig, count).await?;
    report.say("burst: all wait, three controllers start");

    let (cores, started) = (Cpu::now()?, Instant::now());
    let replicas = Replicas::start(rig, &format!("bench-burst3-{round}"), SECTION_OF_THREE).await?;
    let arrived = pods.receivers.collect(count, LIMIT).await?;
    let (rate, _) = rate(&arrived)?;
    let cpu = replicas.cpu_ms()? / count as f64;
    let cores = Cpu::now()?.cores_since(&cores, started.elapsed().as_secs_f64() * 1_000.0);
    let changes = replicas.sum("kubernetesvault_raft_leader_changes_seen_total", "").await?;

    replicas.stop().await?;
    // Pending pods would be served again by the next controller that watches them.
    pods.run(rig).await?;

    let after = bare_rate(rig, count).await?;
    let bare = f64::midpoint(before, after);
    report.note(format!(
        "burst of three replicas: {count} pods, {rate:.0} pushes/s, {bare:.0} secret_ids/s by a bare client \
         ({before:.0} before, {after:.0} after); {cpu:.2} ms of CPU per delivery in all three; {changes} changes of \
         leader, the first one included; cores in use from the first exec to the last push: {cores}"
    ));

    Ok(rate / bare)
}

/// One burst in `section`, for a comparison: pushes per second, and the cores in use meanwhile.
pub(crate) async fn with_settings(
    rig: &Rig,
    sizes: &Sizes,
    section: &str,
    round: u16,
    settings: Settings,
) -> Result<(f64, String)> {
    let mut pods = Waiting::all(rig, sizes, section, ADDRESSES, round).await?;
    let controller = Controller::start_with(rig, format!("bench-{section}-{round}"), section, settings).await?;
    let mut arrived = pods.receivers.collect(1, LIMIT).await?;
    let (cores, first) = (Cpu::now()?, Instant::now());
    arrived.extend(pods.receivers.collect(pods.pods.len() - 1, LIMIT).await?);

    let cores = Cpu::now()?.cores_since(&cores, first.elapsed().as_secs_f64() * 1_000.0);
    controller.stop().await?;
    pods.run(rig).await?;
    Ok((rate(&arrived)?.0, cores))
}

/// One burst for this program: its CPU time for a delivery, as in [`measure`].
pub(crate) async fn cpu_ms_of(rig: &Rig, sizes: &Sizes, program: &Path, round: u16) -> Result<f64> {
    let mut pods = Waiting::all(rig, sizes, SECTION, ADDRESSES, round).await?;
    let settings = Settings { program: Some(program.to_owned()), ..Settings::default() };
    let controller = Controller::start_with(rig, format!("bench-cpu-{round}"), SECTION, settings).await?;

    pods.receivers.collect(sizes.burst.into(), LIMIT).await?;
    let cpu_ms = controller.cpu_ms()? / f64::from(sizes.burst);

    controller.stop().await?;
    pods.run(rig).await?;
    Ok(cpu_ms)
}

/// One burst for controllers that run already.
pub(crate) async fn serve(rig: &Rig, sizes: &Sizes, section: &str, round: u16) -> Result<()> {
    let mut pods = Waiting::all(rig, sizes, section, ADDRESSES, round).await?;
    pods.receivers.collect(sizes.burst.into(), LIMIT).await?;
    pods.run(rig).await
}

/// Pushes per second between the first and the last, and the time of the last.
fn rate(arrived: &HashMap<IpAddr, Instant>) -> Result<(f64, Instant)> {
    let first = *arrived.values().min().context("no push")?;
    let last = *arrived.values().max().context("no push")?;
    Ok(((arrived.len() - 1) as f64 / (last - first).as_secs_f64(), last))
}

/// Pods whose init containers listen and are reported as running.
struct Waiting {
    receivers: Receivers,
    pods: Vec<FakePod>,
    /// The first address; the others follow it.
    first: u16,
}

impl Waiting {
    async fn all(rig: &Rig, sizes: &Sizes, section: &str, addresses: u16, round: u16) -> Result<Self> {
        let pods = rig.create_pods(section, &format!("pod-{round}"), sizes.burst.into()).await?;
        let first = addresses + sizes.burst * round;
        let waiting = Self { receivers: Receivers::of(rig, &pods, first).await?, pods, first };
        for n in 0..waiting.pods.len() {
            let address = waiting.address(n);
            waiting.receivers.listen(address).await?;
        }

        waiting.say_running(rig).await?;
        Ok(waiting)
    }

    /// Reports the init containers as running.
    async fn say_running(&self, rig: &Rig) -> Result<()> {
        let reported = fake_pods::for_all(&self.pods, |n, pod| async move {
            fake_pods::set_init_running(&rig.client, pod, self.address(n), &container_id(pod), 0).await
        });
        reported.await.map(drop)
    }

    /// Reports the applications as running.
    async fn run(&self, rig: &Rig) -> Result<()> {
        let reported = fake_pods::for_all(&self.pods, |n, pod| async move {
            fake_pods::set_running(&rig.client, pod, self.address(n), &container_id(pod)).await
        });
        reported.await.map(drop)
    }

    fn address(&self, number: usize) -> IpAddr {
        simulated_ip(self.first + u16::try_from(number).unwrap_or_default())
    }
}

/// secret_ids beyond one per pod, while the statuses of finished init containers still say "running".
async fn surplus(rig: &Rig, controller: &Controller, pods: &Waiting, kept_before: usize, last: Instant) -> Result<f64> {
    // An update without a change must not count as a new start.
    tokio::time::sleep_until((last + LAG / 3).into()).await;
    pods.say_running(rig).await?;
    tokio::time::sleep_until((last + LAG).into()).await;
    pods.run(rig).await?;
    tokio::time::sleep(Duration::from_secs(2)).await;

    let asked = controller.metric("kubernetesvault_vault_secret_id_requests_total", SECTION).await?;
    let (kept, count) = (kept(rig).await? - kept_before, pods.pods.len());
    ensure!(kept >= count, "Vault has {kept} secret_ids for {count} pods");
    Ok(asked.max(kept as f64) - count as f64)
}

/// The number of this section's secret_ids in Vault.
async fn kept(rig: &Rig) -> Result<usize> {
    Ok(rig.bed.vault()?.list(&format!("auth/approle/role/{SECTION}/secret-id")).await?.len())
}

/// Wrapped `secret_id`s per second that a bare client gets from Vault.
async fn bare_rate(rig: &Rig, count: usize) -> Result<f64> {
    let http = Http::builder().no_proxy().tls_certs_only(Vec::new()).pool_max_idle_per_host(IN_FLIGHT).build()?;
    let url = format!("{}/v1/auth/approle/role/{BARE}/secret-id", rig.bed.vault()?.address());
    let ask = async || -> Result<()> {
        let request = http.post(&url).header(TOKEN_HEADER, &rig.token).header("X-Vault-Wrap-TTL", "60s").body("{}");
        let answer = request.send().await?.error_for_status()?;
        answer.bytes().await?;
        Ok(())
    };

    let all = async |count: usize| -> Result<()> {
        stream::iter(0..count).map(|_| ask()).buffer_unordered(IN_FLIGHT).try_collect().await
    };
    all(IN_FLIGHT * 4).await?;

    let start = Instant::now();
    all(count).await?;
    Ok(count as f64 / start.elapsed().as_secs_f64())
}
