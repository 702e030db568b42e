//! What the reports of sidecars, and restarts, cost the controller.

mod keep;
mod many;
mod plain_patches;
mod restart;
mod sidecars;
pub(crate) mod slow_api;

use std::net::IpAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;
use testbed::fake_pods::{self, simulated_ip};
use wire::proof::CALL_PORT;
use wire::report::REPEAT_INTERVAL;

use self::restart::{ADDRESSES, USER};
use self::sidecars::report_forever;
use crate::delivery;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::cpu::Cpu;
use crate::helpers::receivers::container_id;
use crate::helpers::report::{Report, Target};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

const SECTION: &str = "pending";
const DELIVERIES: &str = "random";

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("reports of sidecars");
    let controller = start(rig).await?;
    let sidecars = running_pods(rig, sizes.pending).await?;
    let healthy = delivery::latencies(rig, DELIVERIES, 0, sizes).await?.p50;
    Box::pin(restart::measure(rig, &controller, report)).await?;

    let before = controller.rss_kib()?;
    let measured = async {
        // Each pod has then been read once.
        tokio::time::sleep(REPEAT_INTERVAL + Duration::from_secs(5)).await;
        let counted = controller.metric("kubernetesvault_reporting_pods", "failing").await?;
        ensure!(counted >= f64::from(sizes.pending), "only {counted} pods report");
        Ok((delivery::latencies(rig, DELIVERIES, 1, sizes).await?.p50, controller.rss_kib()?))
    };
    let (failing, after) = tokio::select! {
        measured = measured => measured?,
        failed = report_forever(&sidecars, "failure=refused") => return failed,
    };
    report.row("reports_rss_mib", (after - before) / 1_024.0, "MiB", Target::AtMost(20.0), "-");
    report.row("reports_slowdown", failing / healthy, "", Target::AtMost(1.2), "-");
    report.note(format!("reports: a delivery takes {healthy:.1} ms without them, and {failing:.1} ms with them"));

    // The restarts get a new leader, which has no Events of the failing sidecars to write.
    controller.stop().await?;
    Box::pin(measure_restarts(rig, sizes, report)).await
}

/// Compares deliveries at rest, during the controller's restarts, and during the same patches from a plain client.
pub(crate) async fn measure_restarts(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("restarts of many workloads");
    restart::add_guard(rig).await?;
    let controller = start(rig).await?;
    let at_rest = deliver(rig, sizes, 2..3).await?;

    let deliveries = deliver(rig, sizes, 3..6);
    let with_restarts = Box::pin(many::measure(rig, &controller, sizes.workloads, deliveries, report)).await?;
    controller.stop().await?;

    // A new leader has no reports, so it only delivers.
    report.say("the same patches from a plain client");
    let controller = start(rig).await?;
    let with_patches = Box::pin(plain_patches::during(rig, deliver(rig, sizes, 6..9))).await?;

    report.row("restarts_slowdown", with_restarts.p50_ms / at_rest.p50_ms, "", Target::AtMost(1.2), "-");
    report.row("restarts_to_plain_ratio", with_restarts.p50_ms / with_patches.p50_ms, "", Target::AtMost(1.2), "-");
    for (when, measured) in
        [("at rest", at_rest), ("with restarts", with_restarts), ("with plain patches", with_patches)]
    {
        report.note(format!("a delivery {when}: {:.1} ms; cores in use: {}", measured.p50_ms, measured.cores));
    }

    controller.stop().await
}

struct Deliveries {
    /// The mean of the blocks' medians, so that the slowest block counts.
    p50_ms: f64,
    /// The cores that each program has used meanwhile.
    cores: String,
}

/// Three blocks of pods take most of the time of the restarts.
async fn deliver(rig: &Rig, sizes: &Sizes, blocks: Range<u16>) -> Result<Deliveries> {
    let cpu = Cpu::now()?;
    let start = Instant::now();

    let mut medians = Vec::new();
    for block in blocks {
        medians.push(delivery::latencies(rig, DELIVERIES, block, sizes).await?.p50);
    }

    let cores = Cpu::now()?.cores_since(&cpu, start.elapsed().as_secs_f64() * 1_000.0);
    Ok(Deliveries { p50_ms: medians.iter().sum::<f64>() / medians.len() as f64, cores })
}

async fn start(rig: &Rig) -> Result<Controller> {
    let sections = vec![("calls", json!({"address": format!(":{CALL_PORT}")})), ("restarts", json!({"enabled": true}))];
    let settings = Settings { sections, ..Settings::default() };
    let mut controller = Controller::start_with(rig, USER.to_owned(), "~.*", settings).await?;
    controller.wait_until_ready().await?;
    Ok(controller)
}

/// Returns the address and the token of each.
async fn running_pods(rig: &Rig, count: u16) -> Result<Vec<(IpAddr, String)>> {
    let (pods, (_, audience)) = (rig.create_pods(SECTION, "failing", count.into()).await?, rig.controller_identity()?);
    fake_pods::for_all(&pods, async |n, pod| {
        let ip = simulated_ip(ADDRESSES + u16::try_from(n)?);
        fake_pods::set_running(&rig.client, pod, ip, &container_id(pod)).await?;
        Ok((ip, fake_pods::token(&rig.client, pod, &audience).await?))
    })
    .await
}
