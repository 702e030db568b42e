//! Tests of the testbed: the order of pod states, the environment of containers, and the cleanup.

mod bed;
mod cases;
mod cleanup;
mod inside;
mod order;
mod replicas;
mod servers;

use std::process::ExitCode;
use std::sync::Arc;

use libtest_mimic::{Arguments, Failed, Trial};
use testbed::Shared;

fn main() -> ExitCode {
    testbed::enter();
    let arguments = Arguments::from_args();
    // The first case starts the cluster for all of them.
    let bed = Arc::new(Shared::new(|| Box::pin(bed::start())));
    let mut trials = Vec::new();
    for (name, case) in cleanup::ALL {
        trials.push(Trial::test(name, move || to_failed(case())));
    }
    for (name, case) in cases::ALL {
        let bed = bed.clone();
        let alone = name == "the_api_server_can_be_restarted";
        trials.push(Trial::test(name, move || to_failed(bed.run(case, alone))));
    }
    let conclusion = libtest_mimic::run(&arguments, trials);
    bed.stop(|bed| bed);
    conclusion.exit_code()
}

fn to_failed(result: anyhow::Result<()>) -> Result<(), Failed> {
    result.map_err(|error| Failed::from(format!("{error:#}")))
}
