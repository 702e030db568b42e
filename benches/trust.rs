//! What bindings, proofs and `keep` cost. Each is compared with the same work without it, in turns.

use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use domain::binding::MAX_BINDINGS;
use domain::ids::RoleName;
use serde_json::json;
use tokio::process::Command;

use crate::helpers::controller::{Controller, Settings, rss_kib};
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::{PROVEN, Rig};
use crate::helpers::sizes::Sizes;
use crate::{burst, delivery};

const PLAIN: &str = "burst";
const ROUNDS: u16 = 4;
const PODS: u32 = 5_000;
/// How long `keep` is observed.
const REST: Duration = Duration::from_secs(5);

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say("bindings and proofs");
    // As many bindings as there can be. The last one matches.
    let teams = (1..MAX_BINDINGS).map(|n| format!("team-{n}")).chain([PROVEN.to_owned()]);
    let binding =
        |team| json!({"name": team, "approles": [format!("{team}*")], "namespaces": [team], "authenticated": true});
    let path = rig.bed.directory().join("bindings.yaml");
    std::fs::write(&path, json!({"bindings": teams.map(binding).collect::<Vec<_>>()}).to_string())?;
    let settings = |section| Settings { bindings: (section == PROVEN).then(|| path.clone()), ..Settings::default() };

    let (rules, role) = (config::BindingFiles { path: path.clone(), enforce: true }.load()?, RoleName::parse(PROVEN)?);
    let start = Instant::now();
    ensure!((0..PODS).all(|_| rules.terms(std::hint::black_box(PROVEN), "default", &role, &[]).is_some()));
    report.row("bindings_us_per_pod", (start.elapsed() / PODS).as_secs_f64() * 1e6, "µs", Target::AtMost(5.0), "-");

    let p50 = async |section| -> Result<f64> {
        let mut controller =
            Controller::start_with(rig, format!("bench-{section}"), section, settings(section)).await?;
        controller.wait_until_ready().await?;
        let latencies = delivery::latencies(rig, section, 0, sizes).await?;
        controller.stop().await.map(|()| latencies.p50)
    };
    let plain = p50(PLAIN).await?;
    report.row("delivery_p50_ms_proven", p50(PROVEN).await?, "ms", Target::AtMost(plain + 2.0), "-");

    let mut shares = Vec::new();
    for round in 1..=ROUNDS {
        let mut rate = async |section| -> Result<f64> {
            let (rate, cores) = burst::with_settings(rig, sizes, section, round, settings(section)).await?;
            report.note(format!("{section}: {rate:.0} pushes/s; cores in use: {cores}"));
            Ok(rate)
        };
        // Pods and secret_ids accumulate, and the speed of the machine drifts. So each kind goes first in turn.
        let (plain, proven) = if round % 2 == 0 {
            (rate(PLAIN).await?, rate(PROVEN).await?)
        } else {
            let proven = rate(PROVEN).await?;
            (rate(PLAIN).await?, proven)
        };
        shares.push(proven / plain);
    }
    report.row("burst_proven_share", quantile(&mut shares, 0.5)?, "", Target::AtLeast(0.9), "-");
    keep_at_rest(rig, report).await
}

async fn keep_at_rest(rig: &Rig, report: &mut Report) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let file = json!({"clientToken": rig.token, "leaseDuration": 3600, "renewable": true, "vaultAddr": rig.bed.vault()?.address()});
    std::fs::write(directory.path().join("vault-token"), file.to_string())?;

    let mut keep = Command::new(&rig.init);
    keep.arg("keep").env_clear().env("VAULT_ROLE_ID", "none").env("CREDENTIALS_PATH", directory.path());

    let keep = keep.stderr(Stdio::null()).kill_on_drop(true).spawn()?;
    let pid = keep.id().context("keep has exited")?;
    let cpu_ms_after_rest = async || -> Result<f64> {
        tokio::time::sleep(REST).await;
        let stat = std::fs::read_to_string(format!("/proc/{pid}/schedstat"))?;
        Ok(stat.split(' ').next().context("no CPU time")?.parse::<f64>()? / 1e6)
    };

    let before = cpu_ms_after_rest().await?;
    report.row("keep_idle_cpu_ms", cpu_ms_after_rest().await? - before, "ms", Target::AtMost(1.0), "-");
    report.row("keep_rss_mib", rss_kib(pid)? / 1_024.0, "MiB", Target::AtMost(4.0), "-");
    Ok(())
}
