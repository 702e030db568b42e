//! The same pods run with two releases, each in its own cluster. Their applications must see the same.
//!
//! `KV_COMPARISON_SEED` chooses other random pods. `allowed.rs` has the only differences that may remain.

mod allowed;
mod certificates;
mod difference;
mod fixed;
mod installation;
mod profile;
mod random;
mod stages;
mod view;
mod workload;

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use domain::label::{ERROR_ANNOTATION, ESCAPED_ANNOTATION, POLICY_ANNOTATIONS};
use support::releases;
use testbed::runner::{Access, Marks, Pool, Runner};

use self::allowed::ALLOWED;
use self::difference::{Difference, describe};
use self::installation::Release;
use self::profile::Profile;
use self::stages::Stage;
use self::workload::Workload;

const SEED: u64 = 1;

/// A comparison mostly waits, so two cores can run two of them, with four clusters.
const COMPARISONS_AT_ONCE: usize = 2;

pub(crate) fn add_cases(runner: &mut Runner) {
    runner.add_without_servers("comparison_has_each_annotation", has_each_annotation);
    runner.add_without_servers("comparison_tells_binary_files_apart", view::binary_files_differ);

    let updates = Marks::NONE.updates();
    let pool = Pool::new(1, COMPARISONS_AT_ONCE, async || Ok(()));
    for profile in Profile::ALL {
        let name = format!("comparison_with_the_last_release_{}", profile.name());
        runner.marked(updates);
        match Release::last() {
            Some(last) => runner.add(&name, pool, Access::Shared, async move |()| with_last(&last, profile).await),
            None => runner.add_ignored(&name, releases::BUILD_COMMAND),
        }
    }

    let name = "comparison_finds_a_planted_difference";
    runner.marked(updates).add(name, pool, Access::Shared, async |()| planted_difference().await);
}

fn workloads(profile: Profile, seed: u64) -> Vec<Workload> {
    let mut all = fixed::workloads(profile);
    all.extend(random::workloads(profile, seed));
    all
}

fn has_each_annotation() -> Result<()> {
    let all: Vec<Workload> = Profile::ALL.into_iter().flat_map(|profile| workloads(profile, SEED)).collect();
    // The policy writes the first two, and the others change nothing in a pod.
    let left_out = [
        ESCAPED_ANNOTATION,
        ERROR_ANNOTATION,
        "pod.boostport.com/vault-all-keys",
        "pod.boostport.com/vault-may-expire",
    ];

    for name in POLICY_ANNOTATIONS.into_iter().filter(|name| !left_out.contains(name)) {
        let is_used = all.iter().any(|workload| workload.pod["metadata"]["annotations"][name].is_string());
        ensure!(is_used, "no generated pod has {name}: add it to random.rs");
    }
    Ok(())
}

async fn with_last(last: &Release, profile: Profile) -> Result<()> {
    let seed = std::env::var("KV_COMPARISON_SEED").map_or(Ok(SEED), |seed| seed.parse())?;
    let workloads = workloads(profile, seed);
    let mut differences = Box::pin(compare(last, profile, &workloads, &workloads)).await?;

    let mut unused = Vec::new();
    for row in ALLOWED {
        let allowed = differences.extract_if(.., |difference| (row.covers)(difference));
        let names: BTreeSet<&str> = allowed.map(|difference| difference.workload.name.as_str()).collect();

        println!("{profile:?}: {}: {names:?}", row.what);
        if names.is_empty() && row.profiles.contains(&profile) {
            unused.push(row.what);
        }
    }

    ensure!(differences.is_empty(), "with KV_COMPARISON_SEED={seed}, pods differ:\n{}", describe(&differences));
    ensure!(unused.is_empty() || seed != SEED, "no pod shows these rows of allowed.rs: {unused:?}");
    Ok(())
}

/// This tests the comparison itself. Both clusters run this version, but in the second one a StatefulSet lacks
/// `vault-readiness`, so it stays ready with revoked credentials.
async fn planted_difference() -> Result<()> {
    const PLANTED: &str = "label-parallel-restart";

    let workloads = fixed::workloads(Profile::Readme);
    let mut changed = fixed::workloads(Profile::Readme);
    let planted = changed.iter_mut().find(|workload| workload.name == PLANTED).context("no such workload")?;
    planted.annotate("readiness", "false");

    let differences = Box::pin(compare(&Release::current()?, Profile::Readme, &workloads, &changed)).await?;
    let is_planted = |one: &Difference<'_>| {
        one.workload.name == PLANTED
            && one.stage == Stage::Changed
            && one.is(view::READY, "False", "True")
            && one.other_fact("app variable DATABASE_USER") == Some(view::REVOKED_USER)
    };

    ensure!(!differences.is_empty(), "the comparison misses the StatefulSet that stays ready");
    ensure!(differences.iter().all(is_planted), "the comparison finds other differences:\n{}", describe(&differences));
    Ok(())
}

/// Runs `workloads` with `old`, and `new_workloads` with this version. Both lists have the same names.
async fn compare<'a>(
    old: &Release,
    profile: Profile,
    workloads: &'a [Workload],
    new_workloads: &[Workload],
) -> Result<Vec<Difference<'a>>> {
    let new = Release::current()?;
    let with_old = Box::pin(stages::run(old, profile, workloads));
    let with_new = Box::pin(stages::run(&new, profile, new_workloads));

    // Each must stop its cluster, also if the other fails.
    let (old_views, new_views) = tokio::join!(with_old, with_new);
    Ok(difference::find(workloads, &old_views?, &new_views?))
}
