//! Dynamic credentials for a real PostgreSQL server.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, stream};
use serde_json::json;
use support::installation::cluster::Cluster;
use support::installation::replicas::{Replicas, read};
use support::installation::setup::{Plan, Setup};
use support::installation::workload::{INIT, KEEP};
use support::postgres::Postgres;
use testbed::Signal;
use tokio::time::{Instant, sleep, sleep_until};

use crate::helpers::secret_pod::{SecretPod, allow};

testbed::cases! {
    #[gate] Testbed: database_client_survives_faults,
    #[slow] Testbed: database_users_end_with_a_failed_pod,
}

// All times are in seconds.
/// The TTL of the lease and of the token.
const TTL: u64 = 40;
const LEASE_MAX_TTL: u64 = 70;
/// A pod may call once a minute, and `keep` calls when two thirds of the TTL are left.
const TOKEN_MAX_TTL: u64 = 100;
/// `keep` replaces a lease or token at most this long before its maximum TTL.
const REPLACED_EARLY: u64 = TTL * 2 / 3 + 3;
/// Less than half of the TTL, even if a busy machine needs some seconds to unseal.
const SEALED: u64 = 16;
/// The faults repeat after this time. It is also the default of `KV_DATABASE_SECONDS`, and longer than the first token
/// is valid.
const ROUND: u64 = 110;
/// In the first round, Vault is sealed when the lease must be replaced, and the leader dies just before the first call.
const FAULTS: [(u64, Fault); 4] =
    [(5, Fault::KillKeep), (38, Fault::Seal), (72, Fault::KillLeader), (85, Fault::KillKeep)];
const CONNECTIONS_PER_SECOND: u32 = 5;
/// A slow connection must not delay the next ones.
const PARALLEL_CONNECTIONS: usize = 20;

#[derive(Clone, Copy, Debug)]
enum Fault {
    KillKeep,
    KillLeader,
    Seal,
}

async fn database_client_survives_faults(cluster: Arc<Cluster>) -> Result<()> {
    let seconds = std::env::var("KV_DATABASE_SECONDS").map_or(Ok(ROUND), |text| text.parse());
    let seconds = seconds.ok().filter(|seconds| *seconds >= ROUND);
    let seconds = seconds.with_context(|| format!("KV_DATABASE_SECONDS must be a number of {ROUND} or more"))?;
    let (cluster, postgres) = tokio::try_join!(cluster.with_own_vault(), Postgres::start())?;
    let replicas = Replicas::up(&cluster, Plan { calls: true, ..Plan::new("database") }).await?;
    let setup = &replicas.setup;

    postgres.mount(&cluster.vault, "database", TTL, LEASE_MAX_TTL).await?;
    allow(setup, &[("read", "database/creds/app")]).await?;

    let role = json!({"token_period": 0, "token_ttl": TTL, "token_max_ttl": TOKEN_MAX_TTL});
    cluster.vault.write("auth/approle/role/database", &role).await?;
    replicas.settled(3).await?;

    let pod = SecretPod::new(setup, "web", "db.json=database/creds/app format=json")?.create_with_keep().await?;
    pod.running().await?;

    let first_token = setup.logins().await?;

    let (start, file) = (Instant::now(), pod.path("secrets/db.json")?);
    let connections = stream::iter(0..u32::try_from(seconds)? * CONNECTIONS_PER_SECOND).map(async |index| {
        sleep_until(start + Duration::from_secs(1) * index / CONNECTIONS_PER_SECOND).await;
        postgres.log_in_with(&file).await.map_err(|error| format!("after {:.1?}: {error:#}", start.elapsed()))
    });
    let connections = connections.buffered(PARALLEL_CONNECTIONS).collect::<Vec<_>>();
    let (results, faults) = tokio::join!(connections, inject_faults(&replicas, start, seconds));
    let faults = faults?;

    let checked = async {
        let failed: Vec<&String> = results.iter().filter_map(|result| result.as_ref().err()).collect();
        ensure!(failed.is_empty(), "{} connections failed, the first {}", failed.len(), failed[0]);
        let used: BTreeSet<&String> = results.iter().flatten().collect();
        let (created, left) = (postgres.created_users().await?.len(), postgres.users().await?.len());
        let tokens = setup.secret_ids().await?.len();
        eprintln!(
            "{seconds} s, {faults} faults: {} connections, none failed; {tokens} tokens; {created} users created, \
             {} used, {left} left",
            results.len(),
            used.len()
        );
        check_users(start.elapsed().as_secs(), used.len(), created, left)?;
        let logins = setup.logins().await?;
        ensure!(!first_token.iter().any(|token| logins.contains(token)), "the first token has not expired");
        Ok(())
    };
    checked.await.with_context(|| logs_of_keep(setup).unwrap_or_default())?;
    pod.delete().await?;
    pod.wait_for("database without users", async || Ok(postgres.users().await?.is_empty())).await
}

/// Returns the number of faults.
async fn inject_faults(replicas: &Replicas, start: Instant, seconds: u64) -> Result<usize> {
    let (cluster, mut count) = (&replicas.setup.cluster, 0);
    let all = (0..).flat_map(|round| FAULTS.map(|(at, fault)| (round * ROUND + at, fault)));
    for (at, fault) in all.take_while(|(at, _)| at + SEALED < seconds) {
        sleep_until(start + Duration::from_secs(at)).await;
        eprintln!("database: {fault:?} after {:.0?}", start.elapsed());

        match fault {
            Fault::KillKeep => cluster.kill(replicas.setup.name, "web", KEEP).await?,
            Fault::KillLeader => replicas.signal(&replicas.settled(3).await?, Signal::KILL)?,
            Fault::Seal => {
                let (vault, unseal) = (cluster.own_vault()?, sleep(Duration::from_secs(SEALED)));
                vault.seal().await?;
                unseal.await;
                vault.unseal().await?;
            }
        }

        count += 1;
    }

    Ok(count)
}

/// Only a lease or a token near its maximum TTL explains a new user.
fn check_users(seconds: u64, used: usize, created: usize, left: usize) -> Result<()> {
    let rotations = seconds / (LEASE_MAX_TTL - REPLACED_EARLY) + seconds / (TOKEN_MAX_TTL - REPLACED_EARLY);
    ensure!(created as u64 <= 1 + rotations, "{created} users for at most {rotations} rotations");
    ensure!(used as u64 > seconds / LEASE_MAX_TTL, "the client used only {used} users: leases did not expire");
    // The last user may be newer than the last connection.
    ensure!(created <= used + 1, "{created} users were created, and only {used} were used");
    ensure!(left < created && left <= 3, "{left} of {created} users still exist");
    Ok(())
}

/// The logs of all starts.
fn logs_of_keep(setup: &Setup) -> Result<String> {
    let files = setup.cluster.bed()?.node_of(setup.name, "web")?.log_files(setup.name, "web", KEEP)?;
    files.iter().map(|file| Ok(format!("--- a start of keep\n{}", read(file)?))).collect()
}

async fn database_users_end_with_a_failed_pod(cluster: Arc<Cluster>) -> Result<()> {
    const CREDENTIALS: &str = "leases-db/creds/app";
    let (setup, postgres) = tokio::try_join!(Setup::up(&cluster, Plan::new("leases")), Postgres::start())?;
    postgres.mount(&cluster.vault, "leases-db", 3600, 7200).await?;
    allow(&setup, &[("read", CREDENTIALS)]).await?;
    let pod = |name: &str, key: &str| SecretPod::new(&setup, name, &format!("password={CREDENTIALS}#{key}"));

    // Both pods find their error only after Vault has created a user.
    pod("missing-key", "pasword")?.without_restarts().create().await?.failed(10).await?;
    let discarding = pod("discard", "password")?.env("DISCARD_TOKEN", "true").without_restarts().create().await?;
    let message = discarding.failed(10).await?;
    ensure!(message.contains("DISCARD_TOKEN") && message.contains(CREDENTIALS), "{message}");
    discarding.wait_for("database without users", async || Ok(postgres.users().await?.is_empty())).await?;
    ensure!(postgres.created_users().await?.len() == 2 && setup.logins().await?.is_empty());

    // The variable and the file come from one request, so they belong together.
    let job = pod("job", "password")?.variable("USER", &format!("{CREDENTIALS}#username")).create().await?;
    job.running().await?;
    let variables = std::fs::read_to_string(job.path("env/app.env")?)?;
    let user = variables.split('\'').nth(1).context("no variable")?;
    postgres.log_in(user, &String::from_utf8(job.file("password").await?)?).await?;
    ensure!(postgres.log_in(user, "wrong").await.is_err(), "PostgreSQL does not check passwords");
    ensure!(postgres.users().await? == [user], "one pod has several users");
    let log = job.log(INIT).await?;
    ensure!(log.lines().any(|line| line.contains(CREDENTIALS) && line.contains("expire")), "no expiry in:\n{log}");
    Ok(())
}
