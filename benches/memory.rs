//! The controller's resident memory, and its requests to the API server while it is idle.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use serde_json::Value;
use testbed::fake_pods;
use testbed::poll_until;

use crate::helpers::controller::Controller;
use crate::helpers::etcd;
use crate::helpers::receivers::Receivers;
use crate::helpers::report::{Report, Target};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

const CROWD: &str = "crowd";
const PENDING: &str = "pending";
/// The first address of the pending pods.
const ADDRESSES: u16 = 10_000;
/// Between a start or a burst and the measurement.
const REST: Duration = Duration::from_secs(8);
const LIMIT: Duration = Duration::from_secs(180);
const QUIET_USER: &str = "bench-quiet";
const AGENT: &str = "kubernetes-vault/";
const TEN_MINUTES: f64 = 600.0;
const KIB_PER_MIB: f64 = 1_024.0;

/// A controller that is idle for the whole run.
pub(crate) struct Quiet {
    controller: Controller,
    since: Instant,
    lists: usize,
}

impl Quiet {
    pub(crate) async fn start(rig: &Rig) -> Result<Self> {
        fake_pods::create_namespace(&rig.client, "quiet").await?;
        let mut controller = Controller::start(rig, QUIET_USER, "quiet").await?;
        controller.wait_until_ready().await?;

        let log = rig.bed.control_plane().audit_log();
        poll_until("first list in the audit log", LIMIT, || async { Ok((lists_in(&log)? > 0).then_some(())) }).await?;

        // A new leader also lists its ConfigMaps and the running pods. From then on it is idle.
        tokio::time::sleep(Duration::from_secs(3)).await;

        let lists = lists_in(&log)?;
        Ok(Self { controller, since: Instant::now(), lists })
    }

    /// Counts its list requests, over at least ten minutes with `--full`.
    pub(crate) async fn finish(&mut self, rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
        let missing = sizes.idle.saturating_sub(self.since.elapsed());
        report.say(&format!("idle controller: {:.0} s more", missing.as_secs_f64()));
        tokio::time::sleep(missing).await;
        self.controller.wait_until_ready().await?;

        let lists = lists_in(&rig.bed.control_plane().audit_log())?.saturating_sub(self.lists);
        let observed = self.since.elapsed().as_secs_f64();
        let scaled = if observed >= TEN_MINUTES { lists as f64 } else { lists as f64 * TEN_MINUTES / observed };
        report.row("api_lists_idle_10min", scaled, "", Target::AtMost(0.0), "30");
        report.note(format!(
            "idle controller: {lists} lists in {observed:.0} s after its start ({}), {:.0} ms of CPU, {:.1} MiB resident",
            if observed >= TEN_MINUTES { "ten minutes observed" } else { "scaled to ten minutes; --full observes them" },
            self.controller.cpu_ms()?,
            self.controller.rss_kib()? / KIB_PER_MIB
        ));

        Ok(())
    }
}

/// The same controller three times: in an empty cluster, with 20,000 running pods that it does not serve, and with
/// 5,000 pending pods that it does.
pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let alone = idle(rig, report).await?;
    report.say("memory: creating running pods");

    let start = Instant::now();
    fake_pods::create_namespace(&rig.client, CROWD).await?;
    etcd::create_running_pods(rig, CROWD, sizes.running).await?;
    report.note(format!("{}; made in {:.0} s", etcd::describe(rig).await?, start.elapsed().as_secs_f64()));

    let mut controller = Controller::start(rig, "bench-crowd", "~.").await?;
    controller.wait_until_ready().await?;
    tokio::time::sleep(REST).await;

    let crowded = controller.rss_kib()?;
    report.row("rss_mib_20k_running", crowded / KIB_PER_MIB, "MiB", Target::AtMost(alone + 1.0), "625");
    pending(rig, sizes, report, &controller, crowded).await?;
    controller.stop().await
}

/// MiB of a controller in a cluster without pods.
async fn idle(rig: &Rig, report: &mut Report) -> Result<f64> {
    let mut controller = Controller::start(rig, "bench-idle", "~.").await?;
    controller.wait_until_ready().await?;
    tokio::time::sleep(REST).await;

    let resident = controller.rss_kib()? / KIB_PER_MIB;
    report.note(format!("a controller alone, in a cluster without pods: {resident:.1} MiB resident"));
    controller.stop().await?;
    Ok(resident)
}

async fn pending(rig: &Rig, sizes: &Sizes, report: &mut Report, controller: &Controller, before: f64) -> Result<()> {
    report.say("memory: creating pending pods");
    let count = usize::from(sizes.pending);
    let pods = rig.create_pods(PENDING, "pod", count).await?;
    tokio::time::sleep(REST).await;

    let waiting = controller.rss_kib()?;
    report.say("memory: their init containers start");
    Receivers::serve_all(rig, &pods, ADDRESSES, LIMIT).await?;
    tokio::time::sleep(REST).await;

    let delivered = controller.rss_kib()?;
    let each = |kib: f64| (kib - before) / count as f64;
    report.row("rss_kib_per_pending", each(delivered), "KiB", Target::AtMost(4.0), "-");
    report.note(format!(
        "memory per pending pod: {count} annotated pods whose init container is reported running and has been served \
         (the most that a pending pod can cost), buffers that the allocator kept included; before their init containers \
         started it was {:.2} KiB",
        each(waiting)
    ));

    Ok(())
}

/// How often the idle controller asked for all pods: by a list, or by a watch that starts with one.
fn lists_in(log: &Path) -> Result<usize> {
    let text = std::fs::read_to_string(log).with_context(|| format!("cannot read {}", log.display()))?;
    let is_list = |line: &&str| {
        let Ok(line) = serde_json::from_str::<Value>(line) else { return false };
        let streamed = line["requestURI"].as_str().is_some_and(|uri| uri.contains("sendInitialEvents=true"));
        let is_of_labelled = line["requestURI"].as_str().is_some_and(|uri| uri.contains("labelSelector=pod.boostport"));
        line["user"]["username"] == QUIET_USER
            && !is_of_labelled
            && line["userAgent"].as_str().is_some_and(|agent| agent.starts_with(AGENT))
            // A watch is logged when it starts and when it ends.
            && (line["verb"] == "list" || (streamed && line["stage"] == "ResponseStarted"))
    };
    Ok(text.lines().filter(is_list).count())
}
