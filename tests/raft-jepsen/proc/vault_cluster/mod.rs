//! Operators work on a Vault with three nodes, while pods with both logins start, run and end.
//!
//! These properties hold while Vault has a quorum:
//! - Each new pod starts without a failed init container (`new_pods.rs`).
//! - A pod that ends while Vault has an active node leaves no token or database user that it received (also there).
//! - Without a change or an expiry, no application restarts or loses its credentials (`deployments.rs`).
//!
//! `KV_VAULT_SECONDS` is the least duration of `vault_operations`. Each operation happens at least once.

mod application;
mod deployments;
mod installation;
mod new_pods;
mod operations;
mod restore;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use testbed::runner::{Access, Marks, Pool, Runner};

use self::deployments::Deployments;
use self::installation::{Installation, Options};
use self::new_pods::NewPods;
use self::operations::{Operation, Operator, Role};
use crate::helpers::number;

/// One step of a case has this long, on two busy cores.
const LIMIT: Duration = Duration::from_secs(120);

#[derive(Clone, Copy)]
enum Case {
    /// It is short enough for the gate, and for each version of Vault.
    Election,
    Operations,
    Upgrade,
    Restore,
}

pub(crate) fn add_cases(runner: &mut Runner, previous_vault: Option<PathBuf>, seed: u64) {
    // Each case starts its own servers, and needs both cores.
    let machine = Pool::new(1, 1, async || Ok(()));
    let add = |runner: &mut Runner, name: &str, case: Case, options: Options| {
        runner.add(name, machine, Access::Exclusive, async move |()| {
            Box::pin(run(case, options, seed)).await.with_context(|| format!("KV_PROC_SEED={seed}"))
        });
    };

    let alone = Marks::NONE.alone();
    add(runner.marked(alone.gate()), "vault_election", Case::Election, Options::default());
    add(runner.marked(alone), "vault_operations", Case::Operations, Options::default());
    add(runner.marked(alone.pages(&["docs/recovery.md"])), "vault_restore", Case::Restore, Options::default());

    if previous_vault.is_some() {
        add(
            runner.marked(alone),
            "vault_upgrade",
            Case::Upgrade,
            Options { first_program: previous_vault, ..Options::default() },
        );
    } else {
        runner.add_ignored("vault_upgrade", "KV_PREVIOUS_VAULT=1.21");
    }

    if std::env::var_os("KV_OPENBAO").is_some_and(|version| !version.is_empty()) {
        add(
            runner.marked(alone),
            "vault_namespace",
            Case::Election,
            Options { vault_namespace: Some("team"), ..Options::default() },
        );
    } else {
        runner.add_ignored("vault_namespace", "KV_OPENBAO=default");
    }
}

async fn run(case: Case, options: Options, seed: u64) -> Result<()> {
    let installation = &Box::pin(Installation::start(options, seed)).await?;
    let result = match case {
        Case::Election => under_load(installation, election).await,
        Case::Operations => under_load(installation, async |operator| random_operations(operator, seed).await).await,
        Case::Upgrade => under_load(installation, rolling_upgrade).await,
        Case::Restore => restore::follow_the_manual(installation).await,
    };

    installation.bed.stop().await;
    result
}

/// Checks the properties during `work`. Afterwards a changed secret must still reach the applications.
async fn under_load(installation: &Installation, work: impl AsyncFnOnce(&Operator<'_>) -> Result<()>) -> Result<()> {
    let deployments = Deployments::start(installation).await?;
    let new_pods = NewPods::new(installation);
    let operator = Operator { installation, deployments: &deployments, new_pods: &new_pods };
    tokio::select! {
        result = Box::pin(new_pods.arrive_during(work(&operator))) => result?,
        failure = deployments.check_forever() => failure?,
    }

    deployments.check_renewals().await?;
    deployments.change_password("changed").await.map(drop)
}

async fn election(operator: &Operator<'_>) -> Result<()> {
    operator.perform(Operation::Restart(Role::Standby)).await?;
    operator.perform(Operation::Kill(Role::Active)).await
}

async fn random_operations(operator: &Operator<'_>, seed: u64) -> Result<()> {
    let end = Instant::now() + Duration::from_secs(number("KV_VAULT_SECONDS").unwrap_or_default());
    let mut random = StdRng::seed_from_u64(seed);
    let mut round = Operation::ALL.to_vec();
    loop {
        round.shuffle(&mut random);
        for operation in &round {
            operator.perform(*operation).await?;
        }

        if end <= Instant::now() {
            return Ok(());
        }

        round.retain(|operation| *operation != Operation::ChangeCa);
    }
}

/// As HashiCorp documents it, the standbys go first.
async fn rolling_upgrade(operator: &Operator<'_>) -> Result<()> {
    let vault = &operator.installation.vault;
    for node in vault.standbys().await?.into_iter().chain([vault.active().await?]) {
        let before = node.version().await?;
        operator.without_one_node(vault.restart(node), vault.unseal(node)).await?;
        let after = node.version().await?;
        ensure!(before != after, "KV_PREVIOUS_VAULT names the current version, {after}");
        println!("upgraded a node from {before} to {after}");
    }

    Ok(())
}
