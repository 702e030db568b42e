//! `make bench`: speed and memory of the images' programs with a real API server and a real Vault.
//!
//! Each file beside this one is a section. The run prints a table and writes `target/bench.json`.
//! docs/contributing/benchmarks.md has the options and the methods.

mod burst;
mod client;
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
mod operators;
mod others;
mod replicas;
mod reports;
mod secrets;
mod setup;
mod trust;
mod vault_nodes;
mod verdicts;
mod watcher;

use anyhow::{Result, ensure};

use crate::helpers::controller::Controller;
use crate::helpers::report::Report;
use crate::helpers::rig::Rig;
use crate::helpers::sizes::{Section, Sizes};

/// The namespaces that the shared controller serves, out of a watch on the whole cluster.
const SERVED: &str = "~^(tokens|random)$";

/// A run without the option of a section. The other sections are parts of these, apart from `Lease`.
const WHOLE_RUN: [Section; 15] = [
    Section::Deliveries,
    Section::LastRelease,
    Section::Memory,
    Section::Trust,
    Section::Life,
    Section::Secrets,
    Section::Label,
    Section::Logins,
    Section::Reports,
    Section::SlowApi,
    Section::VaultNodes,
    Section::Verdicts,
    Section::Watcher,
    Section::Lint,
    Section::Setup,
];

fn main() -> Result<()> {
    // Nothing can be downloaded in the sandbox.
    testbed::helm()?;
    testbed::enter();
    testbed::block_on(run())
}

async fn run() -> Result<()> {
    let sizes = Sizes::from_arguments()?;
    let sections = if sizes.only.is_some() { sizes.only.as_slice() } else { WHOLE_RUN.as_slice() };
    let mut report = Report::new();

    // A run takes over an hour, so an error must not cost the results of the other sections.
    let mut failed = Vec::new();
    for &section in sections {
        if let Err(error) = Box::pin(measure_in_new_cluster(section, &sizes, &mut report)).await {
            report.note(format!("the section {section:?} has failed: {error:#}"));
            failed.push(section);
        }
    }

    let mut figures_from_kind = Ok(());
    if sizes.only.is_none() {
        kind::images(&mut report);
        figures_from_kind = kind::take_over(&mut report);
    }
    report.finish()?;

    figures_from_kind?;
    ensure!(failed.is_empty(), "the sections {failed:?} have failed: their errors are under the table");
    Ok(())
}

/// The pods and servers of one section would take CPU time from the next.
async fn measure_in_new_cluster(section: Section, sizes: &Sizes, report: &mut Report) -> Result<()> {
    report.say(&format!("{section:?}: starting the control plane and Vault"));
    let rig = Rig::start(matches!(section, Section::Logins)).await?;

    let measured = measure(section, &rig, sizes, report).await;
    rig.bed.stop().await;
    measured
}

async fn measure(section: Section, rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
    match section {
        Section::Burst => {
            burst::measure(rig, sizes, report).await?;
            burst::measure_three(rig, sizes, report).await
        }
        Section::Deliveries => measure_deliveries(rig, sizes, report).await,
        Section::Label => Box::pin(label::measure(rig, sizes, report)).await,
        Section::LastRelease => last_release::measure(rig, sizes, report).await,
        Section::Lease => lease::measure(rig, sizes, report).await,
        Section::Ledger => ledger::measure(rig, sizes, report).await,
        Section::Life => life::measure(rig, sizes, report).await,
        Section::Lint => {
            client::measure(rig, report).await?;
            rig.bed.stop().await;
            lint::measure(report)
        }
        Section::Logins => Box::pin(secrets::logins::measure(rig, sizes, report)).await,
        Section::Reports => Box::pin(reports::measure(rig, sizes, report)).await,
        Section::Restarts => Box::pin(reports::measure_restarts(rig, sizes, report)).await,
        Section::Memory => memory::measure(rig, sizes, report).await,
        Section::Operators => operators::measure(rig, sizes, report).await,
        Section::Replicas => {
            replicas::measure(rig, sizes, report).await?;
            burst::measure_three(rig, sizes, report).await
        }
        Section::Secrets => secrets::measure(rig, sizes, report).await,
        Section::Setup => {
            rig.bed.stop().await;
            Box::pin(setup::measure(report)).await
        }
        Section::SlowApi => Box::pin(reports::slow_api::measure(rig, report)).await,
        Section::Trust => trust::measure(rig, sizes, report).await,
        Section::VaultNodes => Box::pin(vault_nodes::measure(rig, report)).await,
        Section::Verdicts => Box::pin(verdicts::measure(rig, report)).await,
        Section::Watcher => {
            rig.bed.stop().await;
            Box::pin(watcher::measure(report)).await
        }
    }
}

async fn measure_deliveries(rig: &Rig, sizes: &Sizes, report: &mut Report) -> Result<()> {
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
    quiet.finish(rig, sizes, report).await
}
