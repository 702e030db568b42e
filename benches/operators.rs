//! Three replicas with metrics over mutual TLS: the effect of rejected clients on deliveries, and the cost of a metrics
//! page with many pending pods.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use tokio_util::sync::CancellationToken;

use crate::delivery;
use crate::helpers::certificates::Certificates;
use crate::helpers::controller::{Controller, MetricsTls, Settings};
use crate::helpers::cpu::Cpu;
use crate::helpers::receivers::Receivers;
use crate::helpers::rejected_clients::{self, Handshakes, RejectedClients};
use crate::helpers::replicas::{RAFT_PORT, Replicas};
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

/// The namespace of both parts' pods.
const SECTION: &str = "operators";
/// Alternating rounds of each kind; the medians count, because the machine's speed changes within minutes.
const ROUNDS: u16 = 3;
/// The first block of addresses for pods that are served meanwhile, apart from all others.
const BLOCKS: u16 = 200;
/// The share of the planned rate that must be reached; otherwise the load was too small.
const LEAST: f64 = 0.9;
/// Connections per port that never start a handshake.
const HALF_OPEN: u16 = 5_000;
/// The first address of the pods that are pending while pages are read.
const ADDRESSES: u16 = 44_000;
/// Between the creation of the pods and the first page.
const REST: Duration = Duration::from_secs(8);
/// Pages per replica: ten of them are above the p99.
const SCRAPES: u32 = 1_000;
const LIMIT: Duration = Duration::from_secs(180);
const BYTES_PER_KIB: f64 = 1_024.0;
/// The counters for rejected clients at the metrics port and at the peers' ports.
const REFUSED: [(&str, &str); 2] = [
    ("kubernetesvault_metrics_connections_refused_total", r#"cause="bad_certificate""#),
    ("kubernetesvault_peers_refused_total", r#"cause="another_secret""#),
];

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("three replicas with metrics over mutual TLS: starting");

    let own = Certificates::new("the CA of scrapers")?;
    let tls = MetricsTls { section: own.write(rig.bed.directory())?, scraper: own.scraper()? };
    let settings = Settings { metrics_tls: Some(tls), ..Settings::default() };
    let mut replicas = Replicas::start_with(rig, "bench-operators", SECTION, &settings).await?;
    replicas.settled().await?;
    slowdown(rig, &mut replicas, sizes, report).await?;
    half_open(rig, &own, &mut replicas, sizes, report).await?;
    pages(rig, &mut replicas, sizes, report).await?;
    replicas.stop().await
}

/// Deliveries with and without rejected clients, in turn.
async fn slowdown(rig: &Rig, replicas: &mut Replicas, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let rejected_clients = RejectedClients::new()?;
    let (mut alone, mut visited, mut rates) = (Vec::new(), Vec::new(), Vec::new());
    for round in 0..ROUNDS {
        report.say("operators: deliveries without rejected clients");
        let block = BLOCKS + 2 * round;
        let (cores, since) = (Cpu::now()?, Instant::now());
        alone.push(delivery::latencies(rig, SECTION, block, sizes).await?.p50);

        let quiet = Cpu::now()?.cores_since(&cores, since.elapsed().as_secs_f64() * 1_000.0);
        report.say("operators: deliveries with rejected clients");

        let (cores, since) = (Cpu::now()?, Instant::now());
        let (p50, handshakes) = with_rejected_clients(rig, replicas, &rejected_clients, block + 1, sizes).await?;
        let busy = Cpu::now()?.cores_since(&cores, since.elapsed().as_secs_f64() * 1_000.0);
        report.note(format!(
            "rejected clients, round {}: p50 {:.1} ms without and {p50:.1} ms with {:.0} handshakes a second ({} at the metrics \
             port, {} at the Raft port); cores in use: without {quiet}; with {busy}",
            round + 1,
            alone[usize::from(round)],
            handshakes.rate,
            handshakes.refused[0],
            handshakes.refused[1],
        ));

        visited.push(p50);
        rates.push(handshakes.rate);
    }

    let (without, with) = (quantile(&mut alone, 0.5)?, quantile(&mut visited, 0.5)?);
    report.row("stranger_slowdown", with / without, "", Target::AtMost(1.2), "-");
    report.note(format!(
        "rejected clients: medians of {ROUNDS} rounds each, {without:.1} ms without and {with:.1} ms with them; at least {:.0} \
         handshakes a second",
        quantile(&mut rates, 0.0)?
    ));

    Ok(())
}

/// One round with rejected clients at the leader's ports.
async fn with_rejected_clients(
    rig: &Rig,
    replicas: &mut Replicas,
    rejected_clients: &RejectedClients,
    block: u16,
    sizes: &Sizes,
) -> Result<(f64, Handshakes)> {
    let leader = replicas.settled().await?;
    let before = refused(&replicas.controllers[leader]).await?;
    let stop = CancellationToken::new();
    let knocking = tokio::spawn(rejected_clients.clone().connect(ports(replicas, leader), stop.clone()));
    let latencies = delivery::latencies(rig, SECTION, block, sizes).await;
    stop.cancel();

    let (handshakes, p50) = (knocking.await?, latencies?.p50);
    let least = f64::from(rejected_clients::RATE) * LEAST;
    if handshakes.rate < least {
        let rate = format!("only {:.0} of {} handshakes a second were whole", handshakes.rate, rejected_clients::RATE);
        return Err(handshakes.odd.unwrap_or_else(|| anyhow::anyhow!("the machine is too busy for more")))
            .context(rate);
    }

    let after = refused(&replicas.controllers[leader]).await?;
    for port in 0..REFUSED.len() {
        let (seen, made) = (after[port] - before[port], f64::from(handshakes.refused[port]));
        ensure!(seen >= made, "{} counts {seen} of {made} rejected clients", REFUSED[port].0);
    }

    ensure!(replicas.settled().await? == leader, "the replica with the rejected clients has lost its leadership");
    Ok((p50, handshakes))
}

/// Ten thousand connections without a handshake at the leader's two ports: pods and a new scraper are still served.
async fn half_open(
    rig: &Rig,
    own: &Certificates,
    replicas: &mut Replicas,
    sizes: &Sizes,
    report: &mut Report,
) -> Result<()> {
    report.say("operators: deliveries with handshakes that never begin");
    let leader = replicas.settled().await?;
    let (ports, scraper) = (ports(replicas, leader), own.scraper()?);
    let visits = async {
        let open = try_join_all(ports.map(|to| rejected_clients::half_open(to, HALF_OPEN))).await?;
        let since = Instant::now();
        let page =
            scraper.get(format!("https://{}/metrics", ports[0])).send().await.context("a scraper is kept out")?;
        ensure!(page.error_for_status()?.text().await?.contains("kubernetesvault_"), "a scraper got no page");
        Ok((open.len(), since.elapsed()))
    };

    let deliveries = delivery::latencies(rig, SECTION, BLOCKS + 2 * ROUNDS, sizes);
    let ((ports, scraped), latencies) = tokio::try_join!(visits, deliveries)?;
    ensure!(replicas.settled().await? == leader, "half-open handshakes brought another leader");

    report.note(format!(
        "half-open handshakes: {HALF_OPEN} at each of {ports} ports of the leader; a new scraper had its page \
         after {:.0} ms, deliveries meanwhile took {:.1} ms (p50)",
        scraped.as_secs_f64() * 1_000.0,
        latencies.p50
    ));

    Ok(())
}

/// The metrics port and the Raft port of a replica.
fn ports(replicas: &Replicas, n: usize) -> [SocketAddr; 2] {
    [replicas.controllers[n].local.metrics_address, SocketAddr::new(Replicas::address(n), RAFT_PORT)]
}

/// The replica's own counters.
async fn refused(controller: &Controller) -> Result<[f64; 2]> {
    let [(scrapers, bad), (peers, unknown)] = REFUSED;
    Ok([controller.metric(scrapers, bad).await?, controller.metric(peers, unknown).await?])
}

/// The metrics page with many pending pods: half of them are served, half have an init container that has not started.
async fn pages(rig: &Rig, replicas: &mut Replicas, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("metrics: creating pending pods");
    let count = usize::from(sizes.pending);
    let pods = rig.create_pods(SECTION, "page", 2 * count).await?;
    report.say("metrics: the init containers of half of them start");
    Receivers::serve_all(rig, &pods[..count], ADDRESSES, LIMIT).await?;
    tokio::time::sleep(REST).await;

    let leader = replicas.settled().await?;
    report.say("metrics: reading pages");

    let (mut slowest, mut largest, mut each) = (0.0_f64, 0.0_f64, Vec::new());
    for (n, read) in read(&replicas.controllers).await?.into_iter().enumerate() {
        let role = if n == leader { "the leader" } else { "a follower" };
        each.push(format!("{role} p50 {:.2}, p99 {:.2}, CPU {:.2} ms a page", read.p50, read.p99, read.cpu));
        (slowest, largest) = (slowest.max(read.p99), largest.max(read.kib));
    }

    report.row("metrics_p99_ms", slowest, "ms", Target::AtMost(5.0), "-");
    report.row("metrics_kib", largest, "KiB", Target::AtMost(64.0), "-");
    report.note(format!(
        "metrics: {SCRAPES} pages of each replica in turn, one after another, {} pods pending, {count} of them served: {}",
        2 * count,
        each.join("; ")
    ));

    Ok(())
}

/// The cost of reading one replica's pages.
struct Pages {
    p50: f64,
    p99: f64,
    /// The replica's CPU time per page.
    cpu: f64,
    kib: f64,
}

/// Reads [`SCRAPES`] pages of each replica, in turn, so that other load affects all alike.
async fn read(replicas: &[Controller]) -> Result<Vec<Pages>> {
    let cpu = || replicas.iter().map(Controller::cpu_ms).collect::<Result<Vec<_>>>();
    let before = cpu()?;
    let (mut took, mut largest) = (vec![Vec::new(); replicas.len()], vec![0; replicas.len()]);
    for _ in 0..SCRAPES {
        for (n, controller) in replicas.iter().enumerate() {
            let start = Instant::now();
            largest[n] = controller.local.metrics().await?.len().max(largest[n]);
            took[n].push(start.elapsed().as_secs_f64() * 1_000.0);
        }
    }

    let used = cpu()?.into_iter().zip(before).map(|(after, before)| (after - before) / f64::from(SCRAPES));
    let page = |((took, largest), cpu): ((&mut Vec<f64>, usize), f64)| {
        let (p50, p99) = (quantile(took, 0.5)?, quantile(took, 0.99)?);
        Ok(Pages { p50, p99, cpu, kib: largest as f64 / BYTES_PER_KIB })
    };
    took.iter_mut().zip(largest).zip(used).map(page).collect()
}
