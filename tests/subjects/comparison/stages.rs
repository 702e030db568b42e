//! Runs the workloads with one release, and takes a view of them after each stage.
//!
//! Must never happen: two releases count as equal because a stage has had no effect in either.

use std::time::Duration;

use anyhow::{Result, bail};
use tokio::time::{Instant, sleep};

use super::certificates::{CERTIFICATE, REVOKED_CERTIFICATE};
use super::installation::{FIRST_PASSWORD, Installation, Release, SECOND_PASSWORD};
use super::profile::Profile;
use super::view::{self, Facts, REVOKED_USER, VALID_USER, Views};
use super::workload::{STARTUP_SECONDS, Workload};

/// Pods that still change after this time are in a loop.
const SETTLE_LIMIT: Duration = Duration::from_secs(360);

/// A view lists all pods, and must leave the CPU to them.
const VIEW_INTERVAL: Duration = Duration::from_secs(5);

/// The issuers in a keystore are never revoked, so this names its own certificate.
const VALID_KEYSTORE: &str = "<certificate CN=keystore";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Started,
    /// The KV secrets have changed, and all leases and certificates were revoked.
    Changed,
}

/// A workload of `fixed.rs`, a fact of its first pod, and a text in that fact.
type Evidence = (&'static str, &'static str, &'static str);

impl Stage {
    pub(super) const ALL: [Self; 2] = [Self::Started, Self::Changed];

    /// Only time can show that a pod will not change any more.
    fn quiet_time(self) -> Duration {
        match self {
            // The slowest step of a start is a StatefulSet's probe.
            Self::Started => Duration::from_secs(STARTUP_SECONDS + 10),
            // A restart in place waits for up to a minute.
            Self::Changed => Duration::from_secs(75),
        }
    }

    /// Returns the facts that show that this stage has happened.
    fn evidence(self, profile: Profile) -> Vec<Evidence> {
        let mut all = match self {
            Self::Started => vec![
                ("label-deployment-none", "app variable PASSWORD", FIRST_PASSWORD),
                ("label-deployment-none", "app variable DATABASE_USER", VALID_USER),
                ("own-pod-files", "app variable DATABASE_USER", VALID_USER),
                ("finished-job-none", "app variable FILE", FIRST_PASSWORD),
            ],
            Self::Changed => vec![
                ("label-deployment-none", "app variable DATABASE_USER", REVOKED_USER),
                ("label-deployment-files", "app file /vault/secrets/password", SECOND_PASSWORD),
                ("label-deployment-files", "app file /vault/secrets/user", VALID_USER),
                ("own-pod-files", "app file /vault/secrets/password", SECOND_PASSWORD),
                ("label-deployment-inplace", "app variable PASSWORD", SECOND_PASSWORD),
            ],
        };

        if self == Self::Changed && profile == Profile::Restarts {
            all.push(("label-deployment-restart", "app variable PASSWORD", SECOND_PASSWORD));
        }
        if self == Self::Changed && profile.has_controller() {
            all.push(("label-pod-restart", "Event RestartBlocked", ""));
        }

        let state = if self == Self::Started { CERTIFICATE } else { REVOKED_CERTIFICATE };
        let newest_root = if self == Self::Started { "first.example" } else { "second.example" };
        all.push(("certificates-deployment-none", "app file /vault/secrets/keystore.p12", state));
        all.push(("certificates-deployment-files", "app file /vault/secrets/trust.p12", newest_root));
        all.push(("certificates-deployment-files", "app file /vault/secrets/keystore.p12", VALID_KEYSTORE));
        all
    }
}

/// Returns one view for each of [`Stage::ALL`].
pub(super) async fn run(release: &Release, profile: Profile, workloads: &[Workload]) -> Result<[Views; 2]> {
    let mut installation = Installation::start(release, profile, workloads).await?;

    let stages = async {
        let started = settled(&installation, profile, workloads, Stage::Started).await?;
        installation.change_secrets().await?;
        Ok([started, settled(&installation, profile, workloads, Stage::Changed).await?])
    };
    let views = stages.await;

    let stopped = installation.stop().await;
    views.and_then(|views| stopped.map(|()| views))
}

async fn settled(installation: &Installation, profile: Profile, workloads: &[Workload], stage: Stage) -> Result<Views> {
    let begin = Instant::now();
    let mut changed_at = begin;
    let mut last = Views::new();

    loop {
        let views = view::of_all(installation).await?;
        let changed: Vec<&String> = views.keys().filter(|name| last.get(*name) != views.get(*name)).collect();
        if !changed.is_empty() {
            changed_at = Instant::now();
        }

        let missing = missing_effects(stage, profile, workloads, &views);
        if missing.is_empty() && changed_at.elapsed() >= stage.quiet_time() {
            println!("{profile:?}, {stage:?}: the pods have settled after {} s.", (changed_at - begin).as_secs());
            return Ok(views);
        }
        if begin.elapsed() >= SETTLE_LIMIT && !(changed.is_empty() && missing.is_empty()) {
            bail!("{stage:?}: these workloads keep changing: {changed:?}. These effects are missing: {missing:#?}");
        }

        last = views;
        sleep(VIEW_INTERVAL).await;
    }
}

fn missing_effects(stage: Stage, profile: Profile, workloads: &[Workload], views: &Views) -> Vec<String> {
    let mut missing = Vec::new();

    for (workload, fact, text) in stage.evidence(profile) {
        let value = views[workload].get(&format!("pod 0 {fact}"));
        if !value.is_some_and(|value| value.contains(text)) {
            missing.push(format!("{workload}: {fact} is {value:?}, and lacks {text:?}"));
        }
    }
    if stage != Stage::Started {
        return missing;
    }

    for workload in workloads.iter().filter(|workload| workload.is_valid) {
        let facts = &views[&workload.name];
        let lacks_controller = workload.option("on-change") == Some("restart") && !profile.has_controller();
        if !lacks_controller && !works(facts) {
            missing.push(format!("{} does not run: {facts:?}", workload.name));
        }
    }
    if views.values().filter(|facts| works(facts)).count() * 2 <= workloads.len() {
        missing.push("most workloads must run, or equal results prove nothing".to_owned());
    }
    missing
}

fn works(facts: &Facts) -> bool {
    let has = |fact: &str, value: &str| facts.get(fact).is_some_and(|found| found == value);
    has("pod 0 ready", "True") || has("pod 0 phase", "Succeeded")
}
