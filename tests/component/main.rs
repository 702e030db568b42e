//! Component tests: the adapters and the whole controller with a real Vault and a real API server.
//!
//! One testbed without nodes serves all cases; pods and init containers are simulated. Proxies inject faults into Vault
//! and the network. Cases have their own roles, namespaces and addresses; those that stop a server run alone.
//!
//! A case is named after its file and its function: `push_answers::NAME` is in `push/answers.rs`.

mod bindings;
mod calls;
mod commands;
mod dashboard;
mod helpers;
mod limits;
mod proofs;
mod secret_id_limits;
mod secrets;
mod check {
    pub(crate) mod failures;
    pub(crate) mod label;
    pub(crate) mod pods;
}
mod explain {
    pub(crate) mod answers;
    pub(crate) mod failures;
    pub(crate) mod outages;
}
mod kubernetes {
    pub(crate) mod ca;
    pub(crate) mod events;
    pub(crate) mod faults;
    pub(crate) mod peers;
    pub(crate) mod watch;
}
mod push {
    pub(crate) mod answers;
    pub(crate) mod life;
    pub(crate) mod outages;
    pub(crate) mod pods;
    pub(crate) mod start;
    pub(crate) mod unknown;
}
mod vault {
    pub(crate) mod faults;
    pub(crate) mod logins;
    pub(crate) mod outages;
    pub(crate) mod revoke;
    pub(crate) mod secret_ids;
    pub(crate) mod tls;
    pub(crate) mod tokens;
}

use std::process::ExitCode;

use helpers::controller::with_logs;
use helpers::suite::{Function, Suite};
use testbed::runner::{Access as Needs, Body, Pool, Runner};

/// Cases mostly wait for timers and servers.
const CASES_AT_ONCE: usize = 12;

fn main() -> ExitCode {
    testbed::enter();
    let mut runner = Runner::from_args();
    let pool = Pool::new(1, CASES_AT_ONCE, Suite::start);

    // Slow cases start first; those that run alone come last.
    let parts = [
        secrets::ALL,
        limits::ALL,
        kubernetes::ca::ALL,
        push::unknown::ALL,
        push::answers::ALL,
        push::pods::ALL,
        push::life::ALL,
        explain::answers::ALL,
        explain::failures::ALL,
        commands::ALL,
        check::failures::ALL,
        check::label::ALL,
        check::pods::ALL,
        vault::faults::ALL,
        vault::logins::ALL,
        vault::revoke::ALL,
        vault::secret_ids::ALL,
        vault::tls::ALL,
        vault::tokens::ALL,
        vault::outages::ALL,
        kubernetes::watch::ALL,
        kubernetes::events::ALL,
        kubernetes::faults::ALL,
        kubernetes::peers::ALL,
        push::start::ALL,
        bindings::ALL,
        proofs::ALL,
        calls::ALL,
        secret_id_limits::ALL,
        dashboard::ALL,
        push::outages::ALL,
        explain::outages::ALL,
    ];

    let mut cases = parts.concat();
    cases.sort_by_key(|case| matches!(case.body, Body::On(Needs::Exclusive, _)));

    for case in cases {
        let name = format!("{}::{}", case.module.trim_start_matches("component::").replace("::", "_"), case.name);
        runner.add_case(case, |runner, access, function| {
            runner.add(&name, pool, access, async move |suite| with_logs(function(suite).await));
        });
    }

    runner.run()
}
