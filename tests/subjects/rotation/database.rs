//! Clients call three Deployments, whose credentials expire and whose variable changes, while the leader is killed.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use jiff::Timestamp;
use serde_json::{Value, json};
use support::postgres::Postgres;
use testbed::network::BRIDGE_IP;
use testbed::{Signal, Testbed, poll_until};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::cache::Cache;
use super::{SECRET, apply, list, template, with_installation, workload};
use crate::helpers::LIMIT;
use crate::helpers::shell::Shell;

/// Name, login and replicas.
const DEPLOYMENTS: [(&str, &str, usize); 3] = [("three", "approle", 3), ("one", "approle", 1), ("account", "role", 3)];
const CALL_INTERVAL: Duration = Duration::from_millis(200);
const CALL_LIMIT: Duration = Duration::from_secs(10);
/// A slow call must not delay the next ones.
const PARALLEL_CALLS: usize = 50;
/// In seconds. `keep` replaces credentials when two thirds of it are left.
pub(crate) const TTL: u64 = 60;
pub(crate) const SHORTEST_MAX_TTL: u64 = 85;

/// For each Deployment, the answer to its latest call.
pub(crate) type Answers = RefCell<BTreeMap<&'static str, String>>;

/// With `KV_ROTATION_SECONDS`, it runs for that long, and the maximum TTL is a quarter of it.
pub(super) async fn no_call_fails(bed: &Testbed) -> Result<()> {
    let seconds: u64 = std::env::var("KV_ROTATION_SECONDS").map_or(Ok(0), |text| text.parse())?;
    let max_ttl = SHORTEST_MAX_TTL.max(seconds / 4);
    let postgres = Postgres::start().await?;
    postgres.mount(bed.vault()?, "database", TTL, max_ttl).await?;

    let result = with_installation(bed, async |shell| {
        let cache = &Cache::start(bed).await?;
        start(bed, shell, cache, &postgres).await?;

        let (answers, end) = (Answers::default(), Instant::now() + Duration::from_secs(seconds));
        let clients = futures::future::try_join_all(DEPLOYMENTS.map(|(name, ..)| call_forever(cache, name, &answers)));
        let scenario = pin!(change_secrets(bed, shell, cache, &answers, max_ttl, end));
        let changes = tokio::select! {
            changes = scenario => changes?,
            failed = clients => return failed.map(drop),
        };

        for (name, ..) in DEPLOYMENTS {
            each_rollout_has_a_cause(bed, name, &changes, max_ttl).await?;
        }

        Ok(())
    });
    result.await.and(bed.vault()?.delete("sys/mounts/database").await)
}

async fn start(bed: &Testbed, shell: &Shell, cache: &Cache, postgres: &Postgres) -> Result<()> {
    let policies = "token_policies=kubernetes-vault-applications,rotation.default";
    shell.one(&format!("vault write auth/kubernetes-vault-jwt/role/applications role_type=jwt {policies}")).await?;

    for (name, login, replicas) in DEPLOYMENTS {
        let (template, service) = application(name, login, postgres)?;
        apply(bed, &[workload("Deployment", &template, json!({"replicas": replicas})), service]).await?;
    }

    for (name, _, replicas) in DEPLOYMENTS {
        poll_until(name, LIMIT, || async { Ok((cache.endpoints(name).len() == replicas).then_some(())) }).await?;
    }

    Ok(())
}

/// Returns the pod template and its Service.
pub(crate) fn application(name: &str, login: &str, postgres: &Postgres) -> Result<(Value, Value)> {
    let variables = [
        ("PGUSER", "vault:database/creds/app#username".to_owned()),
        ("PGPASSWORD", "vault:database/creds/app#password".to_owned()),
        ("PGHOST", BRIDGE_IP.to_string()),
        ("PGPORT", postgres.port.to_string()),
        ("PGDATABASE", "postgres".to_owned()),
        ("PSQL", postgres.programs.join("psql").display().to_string()),
    ];

    // The kubelet would expand "$(" and "$$".
    let program = include_str!("server.pl").replace('$', "$$");
    let mut template = template(name, login, &["perl", "-e", &program]);
    let app = &mut template["spec"]["containers"][0];
    app["readinessProbe"] = json!({"tcpSocket": {"port": 8080}, "periodSeconds": 1});

    let env = app["env"].as_array_mut().context("no variables")?;
    env.extend(variables.iter().map(|(name, value)| json!({"name": name, "value": value})));

    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "spec": {"selector": {"app": name}, "ports": [{"port": 8080}]}});
    Ok((template, service))
}

/// Returns at the first call that fails.
pub(crate) async fn call_forever(cache: &Cache, name: &'static str, answers: &Answers) -> Result<()> {
    let start = Instant::now();
    let due = stream::iter(0_u32..).then(async |n| {
        sleep_until(start + CALL_INTERVAL * n).await;
        Ok(n)
    });

    due.try_for_each_concurrent(PARALLEL_CALLS, async |n| {
        let answer = call(cache, name, n as usize).await;
        let answer = answer.with_context(|| format!("call {n} of {name}, after {:?}", start.elapsed()))?;
        answers.borrow_mut().insert(name, answer);
        Ok(())
    })
    .await
}

async fn call(cache: &Cache, name: &str, n: usize) -> Result<String> {
    let endpoints = cache.endpoints(name);
    ensure!(!endpoints.is_empty(), "no pod is ready");
    let address = &endpoints[n % endpoints.len()];
    call_pod(address).await.with_context(|| format!("the pod at {address}"))
}

async fn call_pod(address: &str) -> Result<String> {
    let deadline = Instant::now() + CALL_LIMIT;
    let mut connection = timeout_at(deadline, TcpStream::connect((address, 8080))).await.context("no connection")??;
    connection.write_all(b"\n").await?;

    let mut answer = String::new();
    timeout_at(deadline, connection.read_to_string(&mut answer)).await.context("no answer")??;
    ensure!(answer.contains(" v-") && !answer.starts_with("failed"), "the application answers {answer:?}");
    Ok(answer)
}

/// Returns the times at which the KV secret has changed.
async fn change_secrets(
    bed: &Testbed,
    shell: &Shell,
    cache: &Cache,
    answers: &Answers,
    max_ttl: u64,
    end: Instant,
) -> Result<Vec<Timestamp>> {
    let mut changes = Vec::new();
    for colour in ["green", "blue"] {
        wait_for_new_credentials(cache, Duration::from_secs(max_ttl) + LIMIT).await?;
        changes.push(Timestamp::now());
        shell.one(&format!("vault kv put {SECRET} colour={colour}")).await?;

        if colour == "green" {
            kill_leader(bed, shell).await?;
        }

        poll_until(colour, LIMIT, || async {
            let has_arrived = answers.borrow().values().all(|answer| answer.starts_with(colour));
            Ok((has_arrived && generations(cache).is_some()).then_some(()))
        })
        .await?;
    }

    sleep_until(end).await;
    Ok(changes)
}

/// Of the Deployments, unless one is rolling out.
fn generations(cache: &Cache) -> Option<Vec<i64>> {
    DEPLOYMENTS.iter().map(|(name, ..)| cache.generation(name)).collect()
}

async fn wait_for_new_credentials(cache: &Cache, limit: Duration) -> Result<()> {
    let before = poll_until("the end of all rollouts", LIMIT, || async { Ok(generations(cache)) }).await?;
    poll_until("a rollout of each Deployment before the maximum TTL", limit, || async {
        Ok(generations(cache).filter(|now| now.iter().zip(&before).all(|(now, before)| now > before)).map(drop))
    })
    .await
}

pub(crate) async fn kill_leader(bed: &Testbed, shell: &Shell) -> Result<()> {
    const NAME: &str = "kubernetes-vault";
    let newest =
        "--field-selector=reason=SecretIdDelivered --sort-by=.eventTime -o jsonpath='{.items[-1].reportingInstance}'";
    let leader = shell.one(&format!("kubectl get events --all-namespaces {newest}")).await?;
    bed.node_of(NAME, &leader)?.signal(NAME, &leader, NAME, Signal::KILL)
}

/// A rollout follows a change of the KV secret, or replaces credentials that are near their maximum TTL.
async fn each_rollout_has_a_cause(bed: &Testbed, name: &str, changes: &[Timestamp], max_ttl: u64) -> Result<()> {
    let mut starts = Vec::new();
    for set in list(bed, &format!("/apis/apps/v1/{{}}/replicasets?labelSelector=app={name}")).await? {
        let restarted =
            set["spec"]["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"].as_str();
        let time = restarted.or(set["metadata"]["creationTimestamp"].as_str()).context("no time")?;
        starts.push(time.parse::<Timestamp>()?);
    }

    starts.sort();
    let mut for_credentials = 0;
    for pair in starts.windows(2).filter(|pair| !changes.iter().any(|change| (pair[0]..pair[1]).contains(change))) {
        let age = pair[1].duration_since(pair[0]).unsigned_abs();
        ensure!(age.as_secs() >= max_ttl - TTL, "{name} has restarted after {age:?}: {starts:?}, changes {changes:?}");
        for_credentials += 1;
    }

    ensure!(for_credentials >= 2, "{name} has restarted at {starts:?}, changes {changes:?}");
    Ok(())
}
