//! Tests of the testbed: the order of pod states, the environment of containers, and the cleanup.

mod bed;
mod cases;
mod cleanup;
mod inside;
mod order;
mod replicas;
mod servers;

use std::process::ExitCode;

use testbed::runner::{Access, Pool, Runner};

/// Each case starts pods, which takes CPU time.
const CASES_AT_ONCE: usize = 4;

fn main() -> ExitCode {
    testbed::enter();
    let mut runner = Runner::from_args();
    let pool = Pool::new(1, CASES_AT_ONCE, bed::start);

    for (name, case) in cleanup::ALL {
        runner.add_without_servers(name, case);
    }

    for (name, case) in cases::ALL {
        let access = if name == "the_api_server_can_be_restarted" { Access::Exclusive } else { Access::Shared };
        runner.add(name, pool, access, case);
    }

    runner.run()
}
