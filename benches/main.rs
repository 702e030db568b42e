//! `make bench`: speed and memory of the images' programs with a real API server and a real Vault.
//!
//! Each file beside this one is a section. The run prints a table and writes `target/bench.json`.
//! docs/contributing/benchmarks.md has the options and the methods.

mod burst;
mod delivery;
mod helpers;
mod init_container;
mod kind;
mod label;
mod last_release;
mod lease;
mod ledger;
mod life;
mod lint;
mod memory;
mod missing_label;
mod operators;
mod replicas;
mod reports;
mod secrets;
mod trust;
mod vault_nodes;
mod verdicts;
mod watcher;

use anyhow::Result;

use crate::helpers::controller::Controller;
use crate::helpers::report::Report;
use crate::helpers::rig::Rig;
use crate::helpers::sizes::{Section, Sizes};

/// The namespaces that the shared controller serves, out of a watch on the whole cluster.
const SERVED: &str = "~^(tokens|random)$";

fn main() -> Result<()> {
    // Nothing can be downloaded in the sandbox.
    testbed::helm()?;
    testbed::enter();
    testbed::block_on(run())
}

async fn run() -> Result<()> {
    let sizes = Sizes::from_arguments()?;
    let mut report = Report::new();
    report.say("starting the control plane and Vault");
    let rig = Rig::start(matches!(sizes.only, Some(Section::Logins))).await?;
    let measured = measure(&rig, &sizes, &mut report).await;
    rig.bed.stop().await;
    measured?;
    report.finish()
}

async fn measure(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    match sizes.only {
        Some(Section::Burst) => {
            burst::measure(rig, sizes, report).await?;
            burst::measure_three(rig, sizes, report).await
        }
        Some(Section::Label) => Box::pin(label::measure(rig, sizes, report)).await,
        Some(Section::LastRelease) => last_release::measure(rig, sizes, report).await,
        Some(Section::Lease) => lease::measure(rig, sizes, report).await,
        Some(Section::Ledger) => ledger::measure(rig, sizes, report).await,
        Some(Section::Life) => life::measure(rig, sizes, report).await,
        Some(Section::Lint) => lint::measure(report),
        Some(Section::Logins) => Box::pin(secrets::logins::measure(rig, sizes, report)).await,
        Some(Section::Reports) => Box::pin(reports::measure(rig, sizes, report)).await,
        Some(Section::Restarts) => Box::pin(reports::measure_restarts(rig, sizes, report)).await,
        Some(Section::Memory) => memory::measure(rig, sizes, report).await,
        Some(Section::Operators) => operators::measure(rig, sizes, report).await,
        Some(Section::Replicas) => {
            replicas::measure(rig, sizes, report).await?;
            burst::measure_three(rig, sizes, report).await
        }
        Some(Section::Secrets) => secrets::measure(rig, sizes, report).await,
        Some(Section::SlowApi) => Box::pin(reports::slow_api::measure(rig, report)).await,
        Some(Section::Trust) => trust::measure(rig, sizes, report).await,
        Some(Section::VaultNodes) => Box::pin(vault_nodes::measure(rig, report)).await,
        Some(Section::Verdicts) => Box::pin(verdicts::measure(rig, report)).await,
        Some(Section::Watcher) => {
            rig.bed.stop().await;
            Box::pin(watcher::measure(report)).await
        }
        None => measure_all(rig, sizes, report).await,
    }
}

async fn measure_all(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    let mut quiet = memory::Quiet::start(rig).await?;
    init_container::at_rest(rig, sizes, report).await?;
    let mut controller = Controller::start(rig, "bench-main", SERVED).await?;
    controller.wait_until_ready().await?;
    init_container::start_to_token(rig, &controller, sizes, report).await?;
    init_container::vault_agent(rig, sizes, report).await?;
    delivery::measure(rig, &controller, sizes, report).await?;
    controller.stop().await?;
    burst::measure(rig, sizes, report).await?;
    ledger::measure(rig, sizes, report).await?;
    replicas::measure(rig, sizes, report).await?;
    burst::measure_three(rig, sizes, report).await?;
    operators::measure(rig, sizes, report).await?;
    quiet.finish(rig, sizes, report).await?;
    // Otherwise its servers would take CPU time from the next sections.
    rig.bed.stop().await;
    apart(false, async |rig| last_release::measure(rig, sizes, report).await).await?;
    apart(false, async |rig| memory::measure(rig, sizes, report).await).await?;
    apart(false, async |rig| trust::measure(rig, sizes, report).await).await?;
    apart(false, async |rig| life::measure(rig, sizes, report).await).await?;
    apart(false, async |rig| secrets::measure(rig, sizes, report).await).await?;
    apart(false, async |rig| Box::pin(label::measure(rig, sizes, report)).await).await?;
    apart(true, async |rig| Box::pin(secrets::logins::measure(rig, sizes, report)).await).await?;
    apart(false, async |rig| Box::pin(reports::measure(rig, sizes, report)).await).await?;
    apart(false, async |rig| Box::pin(reports::slow_api::measure(rig, report)).await).await?;
    apart(false, async |rig| Box::pin(vault_nodes::measure(rig, report)).await).await?;
    apart(false, async |rig| Box::pin(verdicts::measure(rig, report)).await).await?;
    Box::pin(watcher::measure(report)).await?;
    lint::measure(report)?;
    kind::images(report);
    kind::take_over(report)
}

/// In a cluster of its own, without the pods of other sections.
async fn apart(vault_tls: bool, measure: impl AsyncFnOnce(&Rig) -> Result<()>) -> Result<()> {
    let rig = Rig::start(vault_tls).await?;
    let measured = measure(&rig).await;
    rig.bed.stop().await;
    measured
}
