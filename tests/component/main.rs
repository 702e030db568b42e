//! Component tests: the adapters and the whole controller with a real Vault and a real API server.
//!
//! One testbed without nodes serves all cases; pods and init containers are simulated. Proxies inject faults into Vault
//! and the network. Cases have their own roles, namespaces and addresses; those that stop a server run alone.

mod api_proxy;
mod bindings;
mod calls;
mod check_failures;
mod check_pods;
mod commands;
mod controller;
mod dashboard;
mod explain_answers;
mod explain_failures;
mod explain_outages;
mod fault_proxy;
mod kubernetes_ca;
mod kubernetes_events;
mod kubernetes_faults;
mod kubernetes_peers;
mod kubernetes_watch;
mod limits;
mod proofs;
mod push_answers;
mod push_life;
mod push_outages;
mod push_pods;
mod push_start;
mod push_unknown;
mod secret_id_limits;
mod secrets;
mod suite;
mod vault_adapter;
mod vault_faults;
mod vault_logins;
mod vault_outages;
mod vault_revoke;
mod vault_secret_ids;
mod vault_tls;
mod vault_tokens;

use std::process::ExitCode;
use std::sync::Arc;

use libtest_mimic::{Arguments, Failed, Trial};
use suite::{Case, Suite};
use testbed::Shared;

/// Cases mostly wait for timers and servers.
const CASES_AT_ONCE: usize = 12;

fn main() -> ExitCode {
    testbed::enter();
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(CASES_AT_ONCE);
    let shared = Arc::new(Shared::new(|| Box::pin(Suite::start())));
    // Slow cases start first; those that run alone come last.
    let parallel: [&[(&str, Case)]; _] = [
        secrets::ALL,
        limits::ALL,
        kubernetes_ca::ALL,
        push_unknown::ALL,
        push_answers::ALL,
        push_pods::ALL,
        push_life::ALL,
        explain_answers::ALL,
        explain_failures::ALL,
        commands::ALL,
        check_failures::ALL,
        check_pods::ALL,
        vault_faults::ALL,
        vault_logins::ALL,
        vault_revoke::ALL,
        vault_secret_ids::ALL,
        vault_tls::ALL,
        vault_tokens::ALL,
        kubernetes_watch::ALL,
        kubernetes_events::ALL,
        kubernetes_faults::ALL,
        kubernetes_peers::ALL,
        push_start::ALL,
        bindings::ALL,
        proofs::PARALLEL,
        calls::ALL,
        secret_id_limits::ALL,
        dashboard::ALL,
        push_outages::PARALLEL,
        explain_outages::PARALLEL,
    ];
    let alone =
        [vault_outages::ALONE, push_outages::ALONE, kubernetes_watch::ALONE, explain_outages::ALONE, proofs::ALONE];
    let mut trials = Vec::new();
    for (cases, is_alone) in parallel.into_iter().map(|c| (c, false)).chain(alone.into_iter().map(|c| (c, true))) {
        for &(name, case) in cases {
            let shared = shared.clone();
            let name = name.strip_prefix("component::").unwrap_or(name);
            trials.push(Trial::test(name, move || {
                controller::with_logs(shared.run(case, is_alone)).map_err(|error| Failed::from(format!("{error:#}")))
            }));
        }
    }
    let conclusion = libtest_mimic::run(&arguments, trials);
    shared.stop(|suite| &suite.bed);
    conclusion.exit_code()
}
