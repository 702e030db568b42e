//! The rules after a run, checked on what receivers got, on Vault's list and on the logs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use serde_json::json;
use support::installation::replicas::logs::Delivery;
use support::installation::replicas::{Replicas, read};
use support::installation::vault::Vault;
use support::simulated_init_container::Push;

use crate::helpers::nemesis::Faults;
use crate::helpers::pods::{Instance, Kind};

/// A `secret_id` that Vault still lists.
pub(crate) struct Secret {
    attempt: String,
    uid: String,
}

/// The role's secret_ids.
pub(crate) async fn secrets(vault: &Vault, role: &str) -> Result<Vec<Secret>> {
    let mut found = Vec::new();
    for accessor in vault.secret_ids("approle", role).await? {
        let path = format!("auth/approle/role/{role}/secret-id-accessor/lookup");
        // It may be revoked at this moment.
        let Ok(answer) = vault.write(&path, &json!({"secret_id_accessor": accessor})).await else { continue };
        let text = |key: &str| answer["data"]["metadata"][key].as_str().unwrap_or_default().to_owned();
        found.push(Secret { attempt: text("attempt"), uid: text("podUID") });
    }

    Ok(found)
}

/// Attempts that a controller claimed and recorded as issued, according to its log. Each line is written before the
/// next step.
pub(crate) fn issued(replicas: &Replicas) -> Result<BTreeSet<String>> {
    let mut issued = BTreeSet::new();
    for file in replicas.log_files()? {
        let mut claimed = BTreeSet::new();
        for line in read(&file)?.lines() {
            let Some((message, rest)) = line.split_once(" attempt=") else { continue };
            let attempt = rest.split(' ').next().unwrap_or_default().to_owned();
            if message.contains(" claimed pod=") {
                claimed.insert(attempt);
            } else if message.contains(" issued pod=") && claimed.contains(&attempt) {
                issued.insert(attempt);
            }
        }
    }

    Ok(issued)
}

/// Without faults, a receiver that accepts any number of pushes gets one: only the ledger prevents a second push.
pub(crate) fn one_push_each(instances: &[Instance]) -> Result<()> {
    for instance in instances.iter().filter(|instance| instance.kind == Kind::Promiscuous) {
        let pushes = instance.pushes.len();
        ensure!(pushes == 1, "{} got {pushes} pushes, and nothing was in the way of the first", instance.name);
    }
    Ok(())
}

/// Without faults, the controller revokes refused secret_ids within this time, with one request to Vault.
const DESTROYED: Duration = Duration::from_secs(20);

/// Refused secret_ids of `instances` disappear from Vault's list, and accepted ones stay. Only valid without faults: if
/// Vault is sealed, one may be left, which a metric counts.
pub(crate) async fn refused_are_gone(vault: &Vault, role: &str, instances: &[Instance]) -> Result<()> {
    testbed::poll_until("what was refused gone from Vault's list", DESTROYED, || async {
        let made = secrets(vault, role).await?;
        let mut left = Vec::new();
        for instance in instances.iter().filter(|instance| instance.kind == Kind::Refusing) {
            let [refused, taken, ..] = instance.pushes.as_slice() else {
                bail!("{} got no second push", instance.name)
            };
            ensure!(refused.attempt() != taken.attempt(), "{}: one attempt was pushed twice", instance.name);

            let listed = |attempt: &str| made.iter().any(|one| one.attempt == attempt);
            ensure!(listed(taken.attempt()), "{}: what it took is gone", instance.name);

            if listed(refused.attempt()) {
                left.push(&instance.name);
            }
        }

        Ok(left.is_empty().then_some(()))
    })
    .await
}

/// A `secret_id` stays unused if the leader dies between Vault's answer and the ledger, or if Vault is sealed when it
/// is revoked. That window is milliseconds long, so few faults hit it, but one can hit several deliveries.
const UNUSED: usize = 5;
const FAULTS_PER_UNUSED: usize = 10;

pub(crate) fn check(
    instances: &[Instance],
    secrets: &[Secret],
    deliveries: &[Delivery],
    issued: &BTreeSet<String>,
    faults: &Faults,
) -> Result<()> {
    let mut broken: Vec<String> = Vec::new();
    let missing = faults.missing();
    if !missing.is_empty() {
        broken.push(format!("insufficient coverage: these never happened: {missing:?}"));
    }

    let made: BTreeMap<&str, &str> = secrets.iter().map(|one| (one.attempt.as_str(), one.uid.as_str())).collect();
    let mut attempts: BTreeSet<&str> = BTreeSet::new();
    let mut used: BTreeSet<&str> = BTreeSet::new();
    let mut twice = 0;
    for instance in instances {
        let name = &instance.name;
        let Some(first) = instance.pushes.first() else {
            broken.push(format!("{name} was never served"));
            continue;
        };

        for push in &instance.pushes {
            let attempt = push.attempt();
            if !attempts.insert(attempt) {
                broken.push(format!("{name}: attempt {attempt} was pushed twice"));
            }

            if !issued.contains(attempt) {
                broken.push(format!("{name}: attempt {attempt} was pushed without a claim and `Issued` of its sender"));
            }
            if push.message["podUID"] != instance.uid.as_str() {
                broken.push(format!("{name} got a push for {}", push.message["podUID"]));
            }
        }

        // The accepted secret_id is used and stays in the list, with this pod's UID. A promiscuous receiver accepts all
        // pushes; there the ledger keeps the one whose answer it records first. The sender of a later one may have died
        // before it recorded the answer.
        let kept = |push: &Push| made.get(push.attempt()) == Some(&instance.uid.as_str());
        let accepted = if instance.kind == Kind::Promiscuous { &instance.pushes[..] } else { &instance.pushes[..1] };
        if !accepted.iter().any(kept) {
            broken.push(format!("{name}: what it accepted ({}) is not in Vault as its own", first.attempt()));
        }

        // Only our init container refuses a later push. After a 200, the controller must keep the secret_id.
        let kept = if instance.kind == Kind::Rust { &instance.pushes[..1] } else { &instance.pushes[..] };
        used.extend(kept.iter().map(Push::attempt));
        twice += usize::from(instance.pushes.len() > 1);
    }

    let mut deliveries_per_pod: BTreeMap<&str, usize> = BTreeMap::new();
    deliveries.iter().for_each(|delivery| *deliveries_per_pod.entry(&delivery.uid).or_default() += 1);

    for instance in instances.iter().filter(|instance| instance.kind == Kind::Rust) {
        if deliveries_per_pod.get(instance.uid.as_str()).is_some_and(|count| *count > 1) {
            broken.push(format!("{} was delivered to twice, according to the controllers' logs", instance.name));
        }
    }

    let left = secrets.iter().filter(|one| !used.contains(one.attempt.as_str())).count();
    let allowed = UNUSED + faults.count() / FAULTS_PER_UNUSED;
    if left > allowed {
        broken.push(format!("{left} unused secret_ids are left in Vault, and the faults explain {allowed}"));
    }

    println!(
        "{} instances served; {twice} of them got a second push; {left} unused secret_ids are left",
        instances.len()
    );
    ensure!(broken.is_empty(), "{}\n{}", broken.join("\n"), faults.summary());
    Ok(())
}
