//! The manifests: `deploy/` matches the command's output, a real API server accepts it, the controller has exactly
//! the permissions that it needs, the documented commands install and remove it, and the Helm chart does the same.
//!
//! Each case declares which servers it needs: see `helpers/clusters.rs`.

mod apply;
mod chart;
mod chart_bindings;
mod chart_install;
mod chart_monitoring;
mod chart_objects;
mod chart_pods;
mod chart_values;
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
mod service_account;
mod setup;
mod tree;
mod upgrade;
mod vault_faults;

use std::process::ExitCode;

use helpers::clusters::{self, Case};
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
    let with_nodes = Pool::new(CLUSTERS, 1, clusters::start_cluster);
    let parts = [
        rotation::ALL,
        vault_faults::ALL,
        manual::ALL,
        install::ALL,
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
        pages::ALL,
        network_policy::ALL,
        chart::ALL,
        chart_bindings::ALL,
        chart_values::ALL,
        chart_objects::ALL,
        chart_monitoring::ALL,
        chart_install::ALL,
        component::ALL,
        injection::ALL,
        upgrade::ALL,
    ];
    for (name, case) in parts.concat() {
        match case {
            Case::NoServer(case) => runner.add_without_servers(name, case),
            Case::ApiServer(case) => runner.add(name, api_servers, Access::Exclusive, case),
            Case::Cluster(case) => runner.add(name, with_nodes, Access::Exclusive, async move |bed| {
                clusters::empty(bed).await?;
                case(bed).await
            }),
        }
    }
    let name = "service_account_uses_vault_namespaces";
    if std::env::var_os("KV_OPENBAO").is_some_and(|version| !version.is_empty()) {
        runner.add(name, with_nodes, Access::Exclusive, async |bed| {
            clusters::empty(bed).await?;
            Box::pin(service_account::several_vaults::namespaces(bed)).await
        });
    } else {
        runner.add_ignored(name, "KV_OPENBAO=default");
    }
    comparison::add_cases(&mut runner);
    runner.run()
}
