//! End-to-end tests: the released manifests, real pods, a real API server and a real Vault.
//!
//! Most cases only use a Kubernetes client and Vault's address. They run on the testbed or, with
//! `KV_E2E=attach`, on the cluster of `KUBECONFIG` and the Vault of `VAULT_ADDR` and `VAULT_TOKEN` (root). Cases that
//! stop servers or look into processes need the testbed. `KV_E2E=kind` runs the suite on a cluster of `kind/up`
//! (docs/contributing/kind.md), with cases that need a real kubelet; it refuses any other cluster.
//!
//! Each case has its own namespaces, AppRole, Vault policy and controller.

mod announcements;
mod authentication;
mod burst;
mod canary;
mod certificates;
mod commands;
mod crashes;
mod damaged_storage;
mod failover;
mod foreign_cluster;
mod full_disk;
mod helpers;
mod identity;
mod keep;
mod kind;
mod login;
mod membership;
mod modes;
mod other_clients;
mod outages;
mod peer_certificates;
mod rollout;
mod scope;
mod secrets;
mod secured;
mod two_clusters;

use std::process::ExitCode;

use helpers::clusters::{Function, Named, On as Needs, Pools};
use support::installation::cluster::Place;
use testbed::runner::{Access, Runner};

fn main() -> ExitCode {
    let place = match Place::chosen() {
        Ok(place) => place,
        Err(error) => {
            eprintln!("e2e: {error:#}");
            return ExitCode::FAILURE;
        }
    };
    if place == Place::Testbed {
        testbed::enter();
    }
    let (mut runner, pools) = (Runner::from_args(), Pools::new(place));
    let (shared, exclusive) = (beside_each_other(), one_by_one());
    let known = |name: &&str| shared.iter().chain(&exclusive).any(|case| case.name == *name);
    assert!(kind::SMOKE.iter().all(known), "kind::SMOKE names a case that does not exist");
    for (cases, access) in [(shared, Access::Shared), (exclusive, Access::Exclusive)] {
        for case in cases {
            runner.add_case(case, |runner, on, function| {
                if place != Place::Kind || kind::is_for_shape(case.name, on) {
                    pools.add(runner, case.name, on, function, access);
                }
            });
        }
    }
    if place == Place::Kind && !runner.has_cases() {
        eprintln!("e2e: no case for this cluster has such a name");
        return ExitCode::FAILURE;
    }
    runner.run()
}

/// Cases that lose a replica measure times, and hundreds of pods would starve other cases, so each has its cluster to
/// itself.
fn one_by_one() -> Vec<Named> {
    let parts = [
        kind::figures::ALL,
        kind::dual_stack::ALL,
        kind::lost_nodes::ALL,
        kind::upgrade::ALL,
        failover::ALL,
        rollout::ALL,
        membership::ALL,
        other_clients::ALL,
        full_disk::ALL,
        damaged_storage::ALL,
        two_clusters::ALL,
        peer_certificates::ALL,
        burst::ALL,
    ];
    parts.concat()
}

/// The longest first.
fn beside_each_other() -> Vec<Named> {
    let parts = [
        secrets::database::ALL,
        certificates::ALL,
        login::ALL,
        keep::ALL,
        secrets::refresh::ALL,
        secrets::requests::ALL,
        secrets::failures::ALL,
        secrets::kv::ALL,
        authentication::ALL,
        crashes::ALL,
        announcements::ALL,
        canary::ALL,
        identity::ALL,
        commands::ALL,
        scope::ALL,
        modes::ALL,
        foreign_cluster::ALL,
        kind::go_version::ALL,
        kind::external_ca::ALL,
        kind::shapes::ALL,
        outages::ALL,
        secured::ALL,
    ];
    parts.concat()
}
