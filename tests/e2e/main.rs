//! End-to-end tests: the released manifests, real pods, a real API server and a real Vault.
//!
//! Most cases only use a Kubernetes client and Vault's address. They run on the testbed or, with
//! `KV_E2E=attach`, on the cluster of `KUBECONFIG` and the Vault of `VAULT_ADDR` and `VAULT_TOKEN` (root). Cases that
//! stop servers or look into processes need the testbed. `KV_E2E=kind` runs the suite on a cluster of `kind/up`
//! (docs/contributing/kind.md), with cases that need a real kubelet; it refuses any other cluster.
//!
//! Each case has its own namespaces, AppRole, Vault policy and controller. Its directory is its subject, by which
//! `tests/changed-paths.tsv` selects slow cases.

mod controller;
mod foreign_cluster;
mod helpers;
mod kind;
mod replicas;
mod sidecar;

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
        replicas::failover::ALL,
        replicas::rollout::ALL,
        replicas::membership::ALL,
        replicas::other_clients::ALL,
        replicas::full_disk::ALL,
        replicas::damaged_storage::ALL,
        replicas::two_clusters::ALL,
        replicas::peer_certificates::ALL,
        replicas::last_release::ALL,
        controller::burst::ALL,
    ];
    parts.concat()
}

/// The longest first.
fn beside_each_other() -> Vec<Named> {
    let parts = [
        sidecar::secrets::database::ALL,
        controller::certificates::ALL,
        controller::login::ALL,
        sidecar::keep::ALL,
        sidecar::secrets::refresh::ALL,
        sidecar::secrets::requests::ALL,
        sidecar::secrets::failures::ALL,
        sidecar::secrets::kv::ALL,
        controller::authentication::ALL,
        controller::key_exchange::ALL,
        controller::crashes::ALL,
        controller::announcements::ALL,
        controller::canary::ALL,
        controller::identity::ALL,
        controller::commands::ALL,
        controller::scope::ALL,
        controller::modes::ALL,
        foreign_cluster::ALL,
        kind::go_version::ALL,
        kind::external_ca::ALL,
        kind::shapes::ALL,
        controller::outages::ALL,
        controller::secured::ALL,
    ];
    parts.concat()
}
