//! The controller's CPU time over the whole life of pods, compared with that of the last release.
//!
//! Both run at the same time, each for its own namespace, because the machine's speed changes within minutes.

use std::time::Duration;

use anyhow::{Context as _, Result};
use support::releases;
use testbed::fake_pods::{self, FakePod, simulated_ip};

use crate::helpers::controller::{Controller, Settings};
use crate::helpers::receivers::Receivers;
use crate::helpers::report::{Report, Target, quantile};
use crate::helpers::rig::Rig;
use crate::helpers::sizes::Sizes;

/// Of this controller, and of the released one.
pub(crate) const NAMESPACES: [&str; 2] = ["life", "life-released"];
/// The median counts.
const ROUNDS: u16 = 3;
/// The first address of this section's pods.
const ADDRESSES: u16 = 40_000;
const LIMIT: Duration = Duration::from_secs(180);

pub(crate) async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let released = releases::last().controller_of_image().context("the release is not built: run `make bench`")?;
    let mut ratios = Vec::new();
    for round in 0..ROUNDS {
        let start = async |namespace: &str, program| {
            let settings = Settings { program, ..Settings::default() };
            let mut controller =
                Controller::start_with(rig, format!("{namespace}-{round}"), namespace, settings).await?;
            controller.wait_until_ready().await.map(|()| controller)
        };
        let ours = start(NAMESPACES[0], None).await?;
        let theirs = start(NAMESPACES[1], Some(released.clone())).await?;
        let before = (ours.cpu_ms()?, theirs.cpu_ms()?);

        live(rig, sizes.burst).await?;
        // A controller that serves a later pod has handled all deletions.
        live(rig, 1).await?;

        let pods = f64::from(sizes.burst);
        let (now, then) = ((ours.cpu_ms()? - before.0) / pods, (theirs.cpu_ms()? - before.1) / pods);
        report.note(format!("whole life of {pods} pods: {now:.2} ms of CPU a pod, {then:.2} ms with the release"));
        ratios.push(now / then);
        ours.stop().await?;
        theirs.stop().await?;
    }

    report.row("cpu_per_pod_life_ratio", quantile(&mut ratios, 0.5)?, "", Target::AtMost(1.1), "");
    Ok(())
}

/// Takes `count` pods in each namespace from creation to deletion, one step at a time.
async fn live(rig: &Rig, count: u16) -> Result<()> {
    let pair = |n| NAMESPACES.map(|namespace| FakePod::asking_for(namespace, &format!("pod-{n}"), namespace));
    let pods: Vec<FakePod> = (0..count).flat_map(pair).collect();
    let address = |n: usize| simulated_ip(ADDRESSES + u16::try_from(n).unwrap_or_default());
    let (client, id) = (&rig.client, "containerd://init");
    let mut receivers = Receivers::new()?;
    for n in 0..pods.len() {
        receivers.listen(address(n)).await?;
    }

    fake_pods::for_all(&pods, |_, pod| fake_pods::create_pending(client, pod)).await?;
    fake_pods::for_all(&pods, |n, pod| fake_pods::set_init_running(client, pod, address(n), id, 0)).await?;
    receivers.collect(pods.len(), LIMIT).await?;
    fake_pods::for_all(&pods, |_, pod| fake_pods::set_init_terminated(client, pod, id, 0, "")).await?;
    fake_pods::for_all(&pods, |n, pod| fake_pods::set_running(client, pod, address(n), id)).await?;
    fake_pods::for_all(&pods, |_, pod| fake_pods::delete(client, pod)).await.map(drop)
}
