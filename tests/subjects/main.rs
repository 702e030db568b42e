//! What users install: the chart, `deploy/`, the client and the guides, with real servers.
//!
//! Each directory is a subject, and `tests/changed-paths.tsv` says which change needs its slow cases. Each case declares
//! which servers it needs: see `helpers/clusters.rs`.

mod argo;
mod certificates;
mod chart;
mod comparison;
mod controller;
mod deploy;
mod guides;
mod helpers;
mod injection;
mod lint;
mod rotation;
mod secrets;
mod service_account;
mod setup;
mod teams;
mod watcher;
mod writer;

use std::process::ExitCode;

use helpers::clusters::{self, Function, Needs};
use testbed::runner::{Access, Pool, Runner};

/// One keeps a core busy with kubectl and Helm.
const API_SERVERS: usize = 1;
/// Their cases mostly wait for pods and namespaces. Each takes about 700 MiB.
const CLUSTERS: usize = 2;

fn main() -> ExitCode {
    // Nothing can be downloaded in the sandbox.
    if let Err(error) = testbed::helm() {
        eprintln!("The cases of the Helm chart will fail: {error:#}");
    }

    testbed::enter();
    let mut runner = Runner::from_args();
    let api_servers = Pool::new(API_SERVERS, 1, clusters::start_api_server);
    let with_nodes = Pool::new(CLUSTERS, 1, async || clusters::with_nodes()?.start().await);
    let with_java = Pool::new(1, 1, certificates::start_cluster);
    let with_argo = Pool::new(1, 1, argo::start_cluster);

    let parts = [
        rotation::ALL,
        secrets::ALL,
        watcher::ALL,
        writer::ALL,
        controller::vault_faults::ALL,
        guides::manual::ALL,
        guides::printed_manifests::ALL,
        teams::ALL,
        lint::ALL,
        service_account::ALL,
        guides::commands::ALL,
        guides::static_token::ALL,
        guides::pods::ALL,
        setup::ALL,
        setup::gitops::ALL,
        setup::terraform::ALL,
        deploy::apply::ALL,
        deploy::permissions::ALL,
        deploy::tree::ALL,
        deploy::command::ALL,
        secrets::clients::ALL,
        guides::pages::ALL,
        deploy::network_policy::ALL,
        chart::ALL,
        chart::bindings::ALL,
        chart::safety::ALL,
        chart::values::ALL,
        chart::objects::ALL,
        chart::mesh::ALL,
        chart::monitoring::ALL,
        chart::install::ALL,
        injection::component::ALL,
        injection::ALL,
        chart::upgrade::ALL,
        deploy::upgrade::ALL,
        certificates::ALL,
        argo::ALL,
    ];

    for case in parts.concat() {
        runner.add_case(case, |runner, needs, function| {
            if let Some(remedy) = needs.missing() {
                return runner.add_ignored(case.name, remedy);
            }

            let pool = match needs {
                Needs::ApiServer | Needs::Installed => api_servers,
                Needs::Cluster | Needs::OpenBao => with_nodes,
                Needs::Java => with_java,
                Needs::Argo => with_argo,
            };
            runner.add(case.name, pool, Access::Exclusive, async move |bed| {
                clusters::prepare(bed, needs).await?;
                function(bed).await
            });
        });
    }

    comparison::add_cases(&mut runner);
    runner.run()
}
