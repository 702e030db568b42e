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

use anyhow::{Result, ensure};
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
        match Release::built(releases::last()) {
            Some(last) => runner.add(&name, pool, Access::Shared, async move |()| with_last(&last, profile).await),
            None => runner.add_ignored(&name, &releases::last().build_command()),
        }
    }

    let name = "comparison_finds_what_0_7_broke";
    runner.marked(updates);
    match Release::built(releases::named("0.6.0")).zip(Release::built(releases::named("0.7.0"))) {
        Some((old, new)) => runner.add(name, pool, Access::Shared, async move |()| known_break(&old, &new).await),
        None => runner.add_ignored(name, "scripts/released 0.6.0 && scripts/released 0.7.0"),
    }
}

fn workloads(profile: Profile, seed: u64) -> Vec<Workload> {
    let mut all = fixed::workloads(profile);
    all.extend(random::workloads(profile, seed));
    all
}

fn has_each_annotation() -> Result<()> {
    let all: Vec<Workload> = Profile::ALL.into_iter().flat_map(|profile| workloads(profile, SEED)).collect();
    let written_by_policy = [ESCAPED_ANNOTATION, ERROR_ANNOTATION];

    for name in POLICY_ANNOTATIONS.into_iter().filter(|name| !written_by_policy.contains(name)) {
        let is_used = all.iter().any(|workload| workload.pod["metadata"]["annotations"][name].is_string());
        ensure!(is_used, "no generated pod has {name}: add it to random.rs");
    }
    Ok(())
}

async fn with_last(last: &Release, profile: Profile) -> Result<()> {
    let seed = std::env::var("KV_COMPARISON_SEED").map_or(Ok(SEED), |seed| seed.parse())?;
    let workloads = workloads(profile, seed);
    let mut differences = Box::pin(compare(last, &Release::current()?, profile, &workloads)).await?;

    let mut unused = Vec::new();
    for row in ALLOWED.iter().filter(|row| row.profiles.contains(&profile)) {
        let allowed = differences.extract_if(.., |difference| row.covers(difference));
        let names: BTreeSet<&str> = allowed.map(|difference| difference.workload.name.as_str()).collect();

        println!("{profile:?}, {:?}: {}: {names:?}", row.reason, row.what);
        if names.is_empty() {
            unused.push(row.what);
        }
    }

    ensure!(differences.is_empty(), "with KV_COMPARISON_SEED={seed}, pods differ:\n{}", describe(&differences));
    ensure!(unused.is_empty() || seed != SEED, "no pod shows these rows of allowed.rs: {unused:?}");
    Ok(())
}

/// This tests the comparison itself. With the README's values, 0.7.0 keeps a StatefulSet with revoked credentials ready.
async fn known_break(old: &Release, new: &Release) -> Result<()> {
    let mut workloads = workloads(Profile::Readme, SEED);
    // 0.6.0 has no keystores.
    workloads.retain(|workload| !workload.name.starts_with("certificates-"));

    let differences = Box::pin(compare(old, new, Profile::Readme, &workloads)).await?;
    let (found, others): (Vec<_>, Vec<_>) = differences
        .into_iter()
        .partition(|one| one.is(view::READY, "False", "True") && waits_with_revoked_variable(one));

    ensure!(!found.is_empty(), "the comparison misses the StatefulSet that stays ready:\n{}", describe(&others));
    for difference in found {
        println!("0.7.0 has broken {difference}");
    }
    Ok(())
}

/// Whether the pod belongs to a StatefulSet that asks for restarts and readiness, and has a revoked user in a variable.
fn waits_with_revoked_variable(difference: &Difference<'_>) -> bool {
    let workload = difference.workload;

    difference.stage == Stage::Changed
        && workload.kind.is_stateful_set()
        && workload.option("on-change") == Some("restart")
        && workload.option("readiness") == Some("true")
        && difference.other_fact("app variable DATABASE_USER") == Some(view::REVOKED_USER)
}

async fn compare<'a>(
    old: &Release,
    new: &Release,
    profile: Profile,
    workloads: &'a [Workload],
) -> Result<Vec<Difference<'a>>> {
    let with_old = Box::pin(stages::run(old, profile, workloads));
    let with_new = Box::pin(stages::run(new, profile, workloads));

    // Each must stop its cluster, also if the other fails.
    let (old_views, new_views) = tokio::join!(with_old, with_new);
    Ok(difference::find(profile, workloads, &old_views?, &new_views?))
}
