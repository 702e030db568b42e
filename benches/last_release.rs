//! Fail-over, a replica's memory, a delivery's CPU time and the ledger's rate, each divided by that of the last release.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use support::releases;
use tokio::process::Command;

use crate::burst;
use crate::helpers::controller::Settings;
use crate::helpers::replicas::Replicas;
use crate::helpers::report::{Report, Target, median};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;
use crate::replicas::{self, Failure, Idle, SECTION};

/// How much worse than the release a figure may be.
const TOLERANCE: f64 = 0.05;
/// The versions take turns, because the machine's speed changes within minutes.
const PAIRS: u16 = 3;

struct Figures {
    idle: Idle,
    fail_over_ms: f64,
    handover_ms: f64,
}

/// Stops the servers of `rig`.
pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let released = releases::last().controller_of_image().context("the release is not built: run `make bench`")?;

    report.say("three replicas, and three of the last release");
    let ours = run_replicas(rig, sizes, &rig.controller, 0).await?;
    let theirs = run_replicas(rig, sizes, &released, 1).await?;

    let target = Target::AtMost(1.0 + TOLERANCE);
    report.row("failover_to_release_ratio", ours.fail_over_ms / theirs.fail_over_ms, "", target, "-");
    report.row("rss_to_release_ratio", ours.idle.rss_mib / theirs.idle.rss_mib, "", target, "-");
    report.row("handover_to_release_ratio", ours.handover_ms / theirs.handover_ms, "", Target::AtMost(1.1), "-");
    for (version, Figures { idle, fail_over_ms, handover_ms }) in [("this version", ours), ("the release", theirs)] {
        report.note(format!(
            "{version}: a fail-over takes {fail_over_ms:.0} ms, and a handover {handover_ms:.0} ms; \
             an idle replica has {:.1} MiB and {:.2} % of a core",
            idle.rss_mib, idle.cpu_percent
        ));
    }

    compare_bursts(rig, sizes, &released, report).await?;

    rig.bed.stop().await;
    compare_ledgers(&released.with_file_name("bench"), report).await
}

/// `turn` gives the replicas and the pods their own names.
async fn run_replicas(rig: &Rig, sizes: &Sizes, program: &Path, turn: u16) -> Result<Figures> {
    let settings = Settings { program: Some(program.to_owned()), ..Settings::default() };
    let mut replicas = Replicas::start_with(rig, &format!("bench-release-{turn}"), SECTION, &settings).await?;
    replicas.settled().await?;
    let idle = replicas::at_rest(&replicas).await?;

    let count = sizes.fail_overs;
    let first = turn * 2 * count;
    let fail_overs = replicas::gaps_ms(rig, &mut replicas, Failure::Kill, first..first + count).await?;
    let handovers = replicas::gaps_ms(rig, &mut replicas, Failure::Terminate, first + count..first + 2 * count).await?;

    replicas.stop().await?;
    Ok(Figures { idle, fail_over_ms: median(fail_overs)?, handover_ms: median(handovers)? })
}

async fn compare_bursts(rig: &Rig, sizes: &Sizes, released: &Path, report: &mut Report) -> Result<()> {
    let mut ratios = Vec::new();
    for pair in 0..PAIRS {
        let ours = burst::cpu_ms_of(rig, sizes, &rig.controller, 2 * pair).await?;
        let theirs = burst::cpu_ms_of(rig, sizes, released, 2 * pair + 1).await?;

        report.note(format!("a delivery in a burst: {ours:.2} ms of CPU, and {theirs:.2} ms with the release"));
        ratios.push(ours / theirs);
    }

    report.row("cpu_to_release_ratio", median(ratios)?, "", Target::AtMost(1.0 + TOLERANCE), "-");
    Ok(())
}

async fn compare_ledgers(released_benchmark: &Path, report: &mut Report) -> Result<()> {
    let mut ratios = Vec::new();
    for _ in 0..PAIRS {
        let ours = ledger_rate(&std::env::current_exe()?).await?;
        let theirs = ledger_rate(released_benchmark).await?;

        report.note(format!("the ledger alone: {ours:.0} deliveries a second, and {theirs:.0} with the release"));
        ratios.push(ours / theirs);
    }

    report.row("ledger_to_release_ratio", median(ratios)?, "", Target::AtLeast(1.0 - TOLERANCE), "-");
    Ok(())
}

/// The ledger runs inside the benchmark's process, so each version needs its own benchmark.
async fn ledger_rate(benchmark: &Path) -> Result<f64> {
    let results = tempfile::tempdir()?;
    let output = Command::new(benchmark).arg("--ledger").env("CARGO_TARGET_DIR", results.path()).output().await?;
    ensure!(output.status.success(), "{} failed: {}", benchmark.display(), String::from_utf8_lossy(&output.stderr));

    let rows: Vec<Value> = serde_json::from_slice(&std::fs::read(results.path().join("bench.json"))?)?;
    let row = rows.iter().find(|row| row["name"] == "ledger_deliveries_per_s");
    row.and_then(|row| row["value"].as_f64()).context("the benchmark has not measured the ledger's rate")
}
