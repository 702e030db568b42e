//! The same generated pods run with two releases, each in its own cluster. Their applications must see the same.
//!
//! `KV_COMPARISON_SEED` chooses other pods. `allowed.rs` has the only differences that may remain.

mod allowed;
mod generate;
mod installation;
mod view;

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use domain::label::{ERROR_ANNOTATION, ESCAPED_ANNOTATION, POLICY_ANNOTATIONS};
use testbed::runner::{Access, Marks, Pool, Runner};
use tokio::time::{Instant, sleep};

use self::allowed::{ALLOWED, is_restarted_stateful_set};
use self::generate::Workload;
use self::installation::{Installation, Release};
use self::view::{Facts, Views};

/// Each has at least one pod. Two cores run both clusters within ten minutes.
const WORKLOADS: usize = 200;
const SEED: u64 = 1;

/// Only time can show that a pod will not change any more. The slowest step of a start is a StatefulSet's probe.
const QUIET_AFTER_START: Duration = Duration::from_secs(generate::STARTUP_SECONDS + 10);
/// A restart in place waits for up to a minute.
const QUIET_AFTER_CHANGE: Duration = Duration::from_secs(75);
/// Pods that still change after this time are in a loop.
const SETTLE_LIMIT: Duration = Duration::from_secs(360);
/// A view lists all pods, and must leave the CPU to them.
const VIEW_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Started,
    /// A KV secret has changed, and all leases were revoked.
    Changed,
}

struct Difference<'a> {
    workload: &'a Workload,
    stage: Stage,
    fact: String,
    old: Option<String>,
    new: Option<String>,
}

impl fmt::Display for Difference<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { workload, stage, fact, old, new } = self;
        write!(f, "{}, {stage:?}, {fact}: {old:?} has become {new:?}", workload.name)
    }
}

pub(crate) fn add_cases(runner: &mut Runner) {
    let updates = Marks::NONE.updates();
    runner.marked(updates).add_without_servers("comparison_has_each_annotation", has_each_annotation);
    let pool = Pool::new(1, 1, async || Ok(()));
    let name = "comparison_with_the_last_release";
    runner.marked(updates);
    match Release::named_by("KV_0_6_BIN") {
        Some(last) => runner.add(name, pool, Access::Exclusive, async move |()| with_last_release(&last).await),
        None => runner.add_ignored(name, "KV_0_6_BIN=$(scripts/released 0.6.0)"),
    }
    let name = "comparison_finds_what_0_6_broke";
    runner.marked(updates);
    match Release::named_by("KV_0_5_BIN").zip(Release::named_by("KV_0_6_BIN")) {
        Some((old, new)) => runner.add(name, pool, Access::Exclusive, async move |()| known_breaks(&old, &new).await),
        None => runner.add_ignored(name, "KV_0_5_BIN=$(scripts/released 0.5.0) KV_0_6_BIN=$(scripts/released 0.6.0)"),
    }
}

fn has_each_annotation() -> Result<()> {
    let workloads = generate::workloads(SEED, WORKLOADS);
    let written_by_policy = [ESCAPED_ANNOTATION, ERROR_ANNOTATION];
    for name in POLICY_ANNOTATIONS.into_iter().filter(|name| !written_by_policy.contains(name)) {
        let is_used = workloads.iter().any(|workload| workload.pod["metadata"]["annotations"][name].is_string());
        ensure!(is_used, "no generated pod has {name}: add it to generate.rs");
    }
    Ok(())
}

async fn with_last_release(last: &Release) -> Result<()> {
    let seed = std::env::var("KV_COMPARISON_SEED").map_or(Ok(SEED), |seed| seed.parse())?;
    let workloads = generate::workloads(seed, WORKLOADS);
    let mut differences = Box::pin(compare(last, &Release::current()?, &workloads)).await?;
    let mut unused = Vec::new();
    for row in ALLOWED {
        let allowed = differences.extract_if(.., |difference| (row.covers)(difference));
        let names: BTreeSet<&str> = allowed.map(|difference| difference.workload.name.as_str()).collect();
        println!("{:?} in {} workloads: {}", row.kind, names.len(), row.what);
        unused.extend(names.is_empty().then_some(row.what));
    }
    ensure!(differences.is_empty(), "with KV_COMPARISON_SEED={seed}, pods differ:\n{}", describe(&differences));
    ensure!(unused.is_empty() || seed != SEED, "no pod shows these rows of allowed.rs: {unused:?}");
    Ok(())
}

/// This tests the comparison itself. It runs only the workloads that can show either break, which saves minutes.
async fn known_breaks(old: &Release, new: &Release) -> Result<()> {
    let mut workloads = generate::workloads(SEED, WORKLOADS);
    workloads.retain(|workload| is_restarted_stateful_set(workload) || workload.has_writable_credentials());
    let mut differences = Box::pin(compare(old, new, &workloads)).await?;
    differences.retain(|difference| !ALLOWED.iter().any(|row| (row.covers)(difference)));
    let stays_unready = differences.iter().find(|one| {
        one.workload.kind == "StatefulSet" && one.fact.ends_with(" ready") && one.old.as_deref() == Some("True")
    });
    let loses_token = differences.iter().find(|one| one.fact.ends_with("/token") && one.new.is_none());
    for (what, found) in [("a StatefulSet that stays unready", stays_unready), ("a lost file `token`", loses_token)] {
        let Some(found) = found else { bail!("the comparison misses {what}:\n{}", describe(&differences)) };
        println!("{what}: {found}");
    }
    Ok(())
}

async fn compare<'a>(old: &Release, new: &Release, workloads: &'a [Workload]) -> Result<Vec<Difference<'a>>> {
    let (old, new) = tokio::try_join!(Box::pin(run(old, workloads)), Box::pin(run(new, workloads)))?;
    let mut differences = Vec::new();
    for (stage, (old, new)) in [Stage::Started, Stage::Changed].into_iter().zip(old.iter().zip(&new)) {
        for workload in workloads {
            differences.extend(differences_of(workload, stage, &old[&workload.name], &new[&workload.name]));
        }
    }
    Ok(differences)
}

fn differences_of<'a>(workload: &'a Workload, stage: Stage, old: &Facts, new: &Facts) -> Vec<Difference<'a>> {
    let mut facts: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    facts.retain(|fact| old.get(*fact) != new.get(*fact));
    // All other facts follow from this one.
    if old[view::ADMITTED] != new[view::ADMITTED] {
        facts.retain(|fact| *fact == view::ADMITTED);
    }
    let difference = |fact: &String| Difference {
        workload,
        stage,
        fact: fact.clone(),
        old: old.get(fact).cloned(),
        new: new.get(fact).cloned(),
    };
    facts.into_iter().map(difference).collect()
}

/// Returns the views of both stages.
async fn run(release: &Release, workloads: &[Workload]) -> Result<[Views; 2]> {
    let installation = Installation::start(release, workloads).await?;
    let stages = async {
        let started = settled(&installation, QUIET_AFTER_START).await?;
        let ready = started.values().filter(|facts| facts.get("pod 0 ready").is_some_and(|is| is == "True")).count();
        println!("{}: {ready} of {} workloads are ready", release.controller.display(), workloads.len());
        ensure!(ready * 2 > workloads.len(), "most workloads must run, or equal results prove nothing");
        installation.change_secrets().await?;
        Ok([started, settled(&installation, QUIET_AFTER_CHANGE).await?])
    };
    let views = stages.await;
    let stopped = installation.stop().await;
    views.and_then(|views| stopped.map(|()| views))
}

async fn settled(installation: &Installation, quiet: Duration) -> Result<Views> {
    let begin = Instant::now();
    let mut changed_at = begin;
    let mut last = Views::new();
    loop {
        let views = view::of_all(installation).await?;
        let changed: Vec<&String> = views.keys().filter(|name| last.get(*name) != views.get(*name)).collect();
        if changed.is_empty() && changed_at.elapsed() >= quiet {
            println!("The pods have settled after {} s.", (changed_at - begin).as_secs());
            return Ok(views);
        }
        if !changed.is_empty() {
            ensure!(begin.elapsed() < SETTLE_LIMIT, "these workloads keep changing: {changed:?}");
            changed_at = Instant::now();
        }
        last = views;
        sleep(VIEW_INTERVAL).await;
    }
}

fn describe(differences: &[Difference<'_>]) -> String {
    let mut lines: Vec<String> = differences.iter().map(ToString::to_string).collect();
    lines.extend(differences.iter().map(|one| one.workload.object().to_string()).collect::<BTreeSet<_>>());
    lines.join("\n")
}
