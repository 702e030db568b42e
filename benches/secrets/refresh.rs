//! The CPU time of a sidecar that reads its KV secrets again, and finds them unchanged.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::runs::{MOST, NOTHING, Runs, Wanted};
use crate::helpers::report::{Report, Target, quantile};

const FEWER: usize = MOST / 10;

/// Ten times the paths may take a fifth more for each.
const RATIO_MAX: f64 = 12.0;

/// The two sizes take turns, because the machine's speed changes.
const PAIRS: usize = 5;

/// The start and the first round are not measured.
const WARM_UP: Duration = Duration::from_secs(2);

/// With an interval of one second, this has about six rounds.
const WINDOW: Duration = Duration::from_secs(6);

/// The sidecar logs this for each request.
const REQUEST: &str = "Asking Vault at";

pub(super) async fn measure(runs: &mut Runs<'_>, report: &mut Report) -> Result<()> {
    let mut fewer = Vec::new();
    let mut most = Vec::new();
    for _ in 0..PAIRS {
        fewer.push(round_ms(runs, FEWER).await?);
        most.push(round_ms(runs, MOST).await?);
    }

    let fewer = quantile(&mut fewer, 0.5)?;
    let most = quantile(&mut most, 0.5)?;
    report.row("secrets_refresh_250_to_25_ratio", most / fewer, "", Target::AtMost(RATIO_MAX), "-");
    report.note(format!("secrets: a refresh takes {fewer:.1} ms of CPU for {FEWER} paths, {most:.1} ms for {MOST}"));

    Ok(())
}

/// Returns the CPU time for one read of each path.
async fn round_ms(runs: &mut Runs<'_>, paths: usize) -> Result<f64> {
    let wanted = Wanted { kv: paths, ..NOTHING };
    let directory = runs.init_container(wanted).await?.directory;
    let log = directory.join("keep.log");

    let mut command = runs.our_command(wanted, &directory);
    command.arg("keep").env("SECRET_REFRESH_INTERVAL", "1s").stderr(File::create(&log)?);
    let mut keep = command.spawn()?;
    let pid = keep.id().context("keep has exited")?;

    tokio::time::sleep(WARM_UP).await;
    let cpu_before = cpu_ms(pid)?;
    let reads_before = requests(&log)?;

    tokio::time::sleep(WINDOW).await;
    let cpu = cpu_ms(pid)? - cpu_before;
    let reads = requests(&log)? - reads_before;
    keep.kill().await?;

    ensure!(reads >= paths, "keep has read only {reads} of {paths} paths");
    ensure!(!std::fs::read_to_string(&log)?.contains("level=error"), "keep has logged an error");

    // Each path has its own jitter, so the rounds overlap.
    Ok(cpu / reads as f64 * paths as f64)
}

/// `keep` has one thread. This file counts nanoseconds, and `stat` only hundredths of a second.
fn cpu_ms(pid: u32) -> Result<f64> {
    let schedstat = std::fs::read_to_string(format!("/proc/{pid}/schedstat"))?;
    let nanoseconds: f64 = schedstat.split(' ').next().unwrap_or_default().parse()?;

    Ok(nanoseconds / 1e6)
}

fn requests(log: &Path) -> Result<usize> {
    Ok(std::fs::read_to_string(log)?.matches(REQUEST).count())
}
