//! metrics.txt: the names, types and labels of the metrics match the Go version. Help texts may differ.

use anyhow::{Context as _, Result, ensure};

use crate::helpers::case::Case;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::go_init::GoInit;
use crate::helpers::simulated_pod::{SimulatedPod, deliver};
use crate::helpers::tls::BOTH;
use crate::helpers::vectors::{Section, sections};
use crate::helpers::world::{ROLE, World};

/// The number of recorded pushes.
const PUSHES: usize = 4;

/// Metrics with labels appear with their first event, and the recorded run had none for these.
const WITHOUT_EVENT: [&str; 2] =
    ["kubernetesvault_vault_secret_id_requests_failures_total", "kubernetesvault_server_secret_push_failures_total"];

/// Labelled with addresses of nodes. The Go version counts itself; a single replica has no peer to count.
const GOSSIP: &str = "kubernetesvault_gossip_nodes_";

/// One case, because all metrics are on one page.
pub(crate) fn cases() -> Vec<Case> {
    vec![Case::new("metrics.txt: all of them after a few pushes", sections("metrics.txt"), check)]
}

/// The recorded metric of a section: its name with labels, and its value.
fn series(section: Section) -> Result<(&'static str, &'static str)> {
    let line = section.text.lines().nth(2).context("a recorded metric has no series")?;
    line.split_once(' ').context("a recorded series has no value")
}

async fn check(world: &World) -> Result<()> {
    let namespace = world.namespace().await?;
    let controller = Controller::logged_in(world, &Settings::good(world, &namespace)).await?;
    controller.metrics_with("kubernetesvault_raft_leader_changes_seen_total 1").await?;

    let page = controller.metrics_with("kubernetesvault_kubernetes_discovered_nodes_total 1").await?;
    before_any_push(&page)?;

    for _ in 0..PUSHES {
        deliver(world, &namespace, BOTH).await?;
    }

    let pushes = format!("kubernetesvault_server_secret_pushes_total{{approle=\"{ROLE}\"}} {PUSHES}");
    let page = controller.metrics_with(&pushes).await?;
    for section in sections("metrics.txt") {
        let (name, value) = series(section)?;
        if section.title.starts_with(GOSSIP) {
            continue;
        }

        ensure!(page.lines().any(|line| line == format!("{name} {value}")), "no {name} {value}:\n{page}");

        let recorded = section.text.lines().find(|line| line.starts_with("# TYPE ")).context("no recorded type")?;
        ensure!(page.lines().any(|line| line == recorded), "no {recorded}:\n{page}");
    }

    for name in WITHOUT_EVENT {
        ensure!(!page.contains(&format!("{name}{{")), "{name} has had no event:\n{page}");
    }

    // Dashboards use this one. Metrics of the Go runtime are gone.
    ensure!(page.contains("\nprocess_resident_memory_bytes "), "no process metrics:\n{page}");

    failures(world, &namespace, &controller).await?;
    controller.terminate().await?.expect(0, &[])
}

/// Metrics without labels start at 0; those with labels appear with their first event.
fn before_any_push(page: &str) -> Result<()> {
    for section in sections("metrics.txt") {
        let (name, recorded) = series(section)?;
        if name.contains('{') {
            ensure!(!page.contains(&format!("{}{{", section.title)), "{name} before its event:\n{page}");
            continue;
        }

        let value = if section.title.ends_with("renewal_requests_total") { "0" } else { recorded };
        ensure!(page.lines().any(|line| line == format!("{name} {value}")), "no {name} {value}:\n{page}");
    }

    Ok(())
}

/// Both counters of failures, with their labels.
async fn failures(world: &World, namespace: &str, controller: &Controller) -> Result<()> {
    // An unknown role must not create a new label value.
    let unknown = SimulatedPod::create(world, namespace, "made-up-role").await?;
    let _listening = GoInit::listen(unknown.ip, BOTH).await?;
    unknown.runs(world, "containerd://1", 0).await?;

    let failed = format!("{}{{approle=\"unknown\"}} ", WITHOUT_EVENT[0]);
    let page = controller.metrics_with(&failed).await?;
    ensure!(!page.contains("made-up-role"), "a label that a pod author made:\n{page}");

    let refusing = SimulatedPod::create(world, namespace, ROLE).await?;
    let mut init = GoInit::answering(refusing.ip, BOTH, "400 Bad Request").await?;
    refusing.runs(world, "containerd://1", 0).await?;
    init.pushed().await?;

    let failed = format!("{}{{approle=\"{ROLE}\"}} ", WITHOUT_EVENT[1]);
    let page = controller.metrics_with(&failed).await?;
    for name in WITHOUT_EVENT {
        ensure!(page.contains(&format!("# TYPE {name} counter\n")), "{name} is no counter:\n{page}");
    }

    Ok(())
}
