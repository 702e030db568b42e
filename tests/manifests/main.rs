//! The manifests: `deploy/` matches the command's output, a real API server accepts it, the controller has exactly
//! the permissions that it needs, the documented commands install and remove it, and the Helm chart does the same.
//!
//! Each case declares which servers it needs: see `helpers/clusters.rs`.

mod apply;
mod argo;
mod certificates;
mod chart;
mod chart_bindings;
mod chart_install;
mod chart_mesh;
mod chart_monitoring;
mod chart_objects;
mod chart_pods;
mod chart_values;
mod clients;
mod command;
mod comparison;
mod component;
mod documented_commands;
mod documented_guides;
mod documented_pod;
mod gitops;
mod helpers;
mod injection;
mod install;
mod lint;
mod manual;
mod network_policy;
mod pages;
mod permissions;
mod rotation;
mod scrape;
mod service_account;
mod setup;
mod teams;
mod tree;
mod upgrade;
mod vault_faults;
mod watcher;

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
    if let Err(error) = gitops::terraform::tools() {
        eprintln!("The case of the Terraform modules will fail: {error:#}");
    }
    testbed::enter();
    let mut runner = Runner::from_args();
    let api_servers = Pool::new(API_SERVERS, 1, clusters::start_api_server);
    let with_nodes = Pool::new(CLUSTERS, 1, async || clusters::with_nodes()?.start().await);
    let with_java = Pool::new(1, 1, certificates::start_cluster);
    let with_argo = Pool::new(1, 1, argo::start_cluster);
    let parts = [
        rotation::ALL,
        watcher::ALL,
        vault_faults::ALL,
        manual::ALL,
        install::ALL,
        teams::ALL,
        lint::ALL,
        service_account::ALL,
        documented_commands::ALL,
        documented_guides::ALL,
        documented_pod::ALL,
        setup::ALL,
        gitops::ALL,
        apply::ALL,
        permissions::ALL,
        tree::ALL,
        command::ALL,
        clients::ALL,
        pages::ALL,
        network_policy::ALL,
        chart::ALL,
        chart_bindings::ALL,
        chart_values::ALL,
        chart_objects::ALL,
        chart_mesh::ALL,
        chart_monitoring::ALL,
        chart_install::ALL,
        component::ALL,
        injection::ALL,
        upgrade::ALL,
        certificates::ALL,
        argo::ALL,
    ];
    for case in parts.concat() {
        runner.add_case(case, |runner, needs, function| {
            if let Some(remedy) = needs.missing() {
                return runner.add_ignored(case.name, remedy);
            }
            let pool = match needs {
                Needs::ApiServer => return runner.add(case.name, api_servers, Access::Exclusive, function),
                Needs::Cluster | Needs::OpenBao => with_nodes,
                Needs::Java => with_java,
                Needs::Argo => with_argo,
            };
            runner.add(case.name, pool, Access::Exclusive, async move |bed| {
                clusters::empty(bed).await?;
                function(bed).await
            });
        });
    }
    comparison::add_cases(&mut runner);
    runner.run()
}
