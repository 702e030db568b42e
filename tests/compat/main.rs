//! Compatibility with the Go version in both directions, with the real programs, API server and Vault.
//!
//! `vectors/` has recordings of the Go version. Each section of them needs a case. If the behaviour differs on
//! purpose, the case gives the reason.

mod controller_config;
mod controller_metrics;
mod controller_push;
mod controller_start;
mod controller_vault;
mod helpers;
mod init_environment;
mod init_files;
mod init_http;
mod init_pushes;
mod users;

use std::collections::BTreeSet;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use helpers::case::check_coverage;
use helpers::world::World;
use libtest_mimic::{Arguments, Failed, Trial};
use testbed::Shared;

/// Cases mostly wait for processes, so more threads than cores are faster.
const THREADS: usize = 8;

fn main() -> ExitCode {
    testbed::enter();
    // This tmpfs is removed with the namespaces, even after a crash.
    if tempfile::env::override_temp_dir(Path::new(testbed::ROOT)).is_err() {
        eprintln!("the directory for temporary files is chosen already");
        return ExitCode::FAILURE;
    }
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(THREADS);
    let all = [
        init_http::cases(),
        init_pushes::cases(),
        init_files::cases(),
        init_environment::cases(),
        controller_start::cases(),
        controller_vault::cases(),
        controller_config::cases(),
        controller_push::cases(),
        controller_metrics::cases(),
        users::cases(),
    ];
    let shared = Arc::new(Shared::new(|| Box::pin(World::start())));
    let mut covered = BTreeSet::new();
    let mut trials = Vec::new();
    for case in all.into_iter().flatten() {
        covered.extend(case.covers.iter().map(|section| (section.file, section.title)));
        let shared = shared.clone();
        trials.push(Trial::test(case.name.clone(), move || to_failed(shared.run(|&world| (case.run)(world), false))));
    }
    trials.push(Trial::test("no recording is left out", move || to_failed(check_coverage(&covered))));
    let conclusion = libtest_mimic::run(&arguments, trials);
    shared.stop(|world| &world.bed);
    conclusion.exit_code()
}

fn to_failed(result: anyhow::Result<()>) -> Result<(), Failed> {
    result.map_err(|error| Failed::from(format!("{error:#}")))
}
