//! What a shorter lease gains in a fail-over, and what it costs replicas with a CPU limit. The limit needs root.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

use crate::helpers::controller::Settings;
use crate::helpers::replicas::Replicas;
use crate::helpers::report::{Report, median};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;
use crate::replicas::{Failure, SECTION, gaps_ms};
use crate::{burst, delivery};

/// The default, and the longest lease with a fail-over within 200 ms.
const LEASES_MS: [u16; 2] = [300, 180];
/// `limits.cpu: 100m`: the microseconds in each period of 100 ms.
const QUOTA: &str = "10000";

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    for (round, lease) in (0..).zip(LEASES_MS) {
        report.say(&format!("a lease of {lease} ms"));

        // Created first, because it can be removed only after the replicas.
        let limits = (0..3).map(CpuLimit::new).collect::<Result<Vec<_>>>()?;
        let settings = Settings { lease_ms: Some(lease), ..Settings::default() };
        let mut replicas = Replicas::start_with(rig, &format!("bench-lease-{lease}"), SECTION, &settings).await?;
        let first = round * sizes.fail_overs;
        let gaps = gaps_ms(rig, &mut replicas, Failure::Kill, first..first + sizes.fail_overs).await?;
        report.note(format!("lease of {lease} ms: fail-over in {:.0} ms", median(gaps)?));
        replicas.settled().await?;

        for (limit, controller) in limits.iter().zip(&replicas.controllers) {
            fs::write(limit.0.join("cgroup.procs"), controller.local.process.id()?.to_string())?;
        }

        let steady = async { delivery::latencies(rig, SECTION, 2 + round, sizes).await.map(drop) };
        report.note(format!("  with 100m, 10 pods a second: {}", losses(&replicas, steady).await?));

        let burst = burst::serve(rig, sizes, SECTION, round);
        report.note(format!("  with 100m, {} pods at once: {}", sizes.burst, losses(&replicas, burst).await?));
        replicas.stop().await?;
    }

    Ok(())
}

/// Counts the elections during `work`, and the secret_ids that were revoked because the lease had ended.
async fn losses(replicas: &Replicas, work: impl Future<Output = Result<()>>) -> Result<String> {
    let counters = async || -> Result<(f64, f64)> {
        let term = replicas.controllers[0].metric("kubernetesvault_raft_term", "").await?;
        Ok((term, replicas.sum("kubernetesvault_incidents_total", "never_sent").await?))
    };
    let before = counters().await?;
    work.await?;

    let after = counters().await?;
    Ok(format!("{:.0} elections, {:.0} secret_ids never sent", after.0 - before.0, after.1 - before.1))
}

/// A cgroup, as the kubelet creates it for a container.
struct CpuLimit(PathBuf);

impl CpuLimit {
    fn new(replica: u8) -> Result<Self> {
        let (root, quota) = match Path::new("/sys/fs/cgroup/cpu").exists() {
            true => ("/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"),
            false => ("/sys/fs/cgroup", "cpu.max"),
        };
        let limit = Self(format!("{root}/kubernetes-vault-bench-{replica}").into());
        let created = fs::create_dir_all(&limit.0).and_then(|()| fs::write(limit.0.join(quota), QUOTA));
        created.with_context(|| format!("cannot set a CPU limit in {root}: run this as root"))?;
        Ok(limit)
    }
}

impl Drop for CpuLimit {
    fn drop(&mut self) {
        // If a replica still runs after an error, the next run uses the cgroup again.
        let _ = fs::remove_dir(&self.0);
    }
}
