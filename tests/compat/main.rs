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

use helpers::case::check_coverage;
use helpers::world::World;
use testbed::runner::{Access, Pool, Runner};

/// Cases mostly wait for processes, so more of them than cores are faster.
const CASES_AT_ONCE: usize = 8;

fn main() -> ExitCode {
    testbed::enter();

    // This tmpfs is removed with the namespaces, even after a crash.
    if tempfile::env::override_temp_dir(Path::new(testbed::ROOT)).is_err() {
        eprintln!("the directory for temporary files is chosen already");
        return ExitCode::FAILURE;
    }

    let mut runner = Runner::from_args();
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

    let pool = Pool::new(1, CASES_AT_ONCE, World::start);
    let mut covered = BTreeSet::new();
    for case in all.into_iter().flatten() {
        covered.extend(case.covers.iter().map(|section| (section.file, section.title)));
        runner.add(&case.name, pool, Access::Shared, case.run);
    }

    runner.add_without_servers("no recording is left out", move || check_coverage(&covered));
    runner.run()
}
