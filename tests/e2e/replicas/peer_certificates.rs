//! Replicas renew their peer certificates while they deliver, and a real Prometheus scrapes all of them over mutual
//! TLS.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::sample;
use support::installation::replicas::{Replicas, read};
use support::installation::setup::Plan;
use testbed::Signal;
use tokio::process::{Child, Command};
use tokio::time::Instant;

use crate::helpers::scraper::{FileCa, LIFE, PORT, Pair, SecretVolume, VaultPki, scrape};

const ROTATIONS: usize = 3;
/// Vault's certificates are renewed after half of their lifetime. Allow twice that time.
const TIME_LIMIT: Duration = LIFE.saturating_mul(4);
/// Prometheus' address in the testbed's network.
const PROMETHEUS: &str = "127.0.0.1:19090";
/// A peer certificate from files may have this DNS name instead of the URI.
const SERVICE: &str = "kubernetes-vault.peers-files-system.svc";

testbed::cases! {
    #[slow] Testbed: peers_renew_certificates_from_vault,
    #[slow] Testbed: peers_reload_certificates_and_cas_from_files,
}

async fn peers_renew_certificates_from_vault(cluster: Arc<Cluster>) -> Result<()> {
    let vault = &cluster.vault;
    let pki = VaultPki::mount(vault, "peers-pki".to_owned()).await?;
    for role in ["metrics", "scraper"] {
        pki.role(vault, role).await?;
    }

    let uri = "kubernetes-vault://peers-vault-system/kubernetes-vault/peer";
    let peer = json!({"allowed_uri_sans": uri, "require_cn": false, "max_ttl": LIFE.as_secs()});
    vault.write(&format!("{}/roles/peer", pki.mount), &peer).await?;

    let mut plan = Plan::new("peers-vault");
    plan.raft = json!({"tls": {"vaultCertBackend": pki.mount, "vaultCertRole": "peer"}});
    plan.prometheus = json!({"address": format!(":{PORT}"), "tls": {
        "vaultCertBackend": pki.mount, "vaultCertRole": "metrics", "vaultCABackends": pki.mount,
    }});
    plan.rules = pki.rule("peer") + &pki.rule("metrics");

    let replicas = Replicas::up(&cluster, plan).await?;
    let leader = replicas.settled(3).await?;
    let ca = pki.ca(vault).await?;
    let scrapers = Scrapers { cluster: &cluster, replicas: &replicas, pki: &pki, ca: &ca };
    let prometheus = Prometheus::start(&cluster, &ca, &scrapers).await?;

    let before = refusals(&replicas)?.len();
    replicas.with_logs(rotates(&replicas, &scrapers).await).await?;
    let all = refusals(&replicas)?;
    ensure!(all.len() == before, "peers were refused:\n{}", all.join("\n"));
    ensure!(replicas.settled(3).await? == leader, "renewed certificates brought another leader");
    replicas.with_logs(prometheus.never_missed_one().await).await?;

    // A sealed Vault does not disconnect peers, not even one that restarts.
    let pods = replicas.pods().await?;
    let follower = pods.iter().find(|pod| **pod != leader).context("no follower")?;
    cluster.bed()?.vault()?.seal().await?;
    let killed = replicas.signal(follower, Signal::KILL);
    let together = replicas.settled(3).await;
    cluster.bed()?.vault()?.unseal().await?;
    killed.and(together)?;
    replicas.serve_new_pods("last", 2).await
}

async fn peers_reload_certificates_and_cas_from_files(cluster: Arc<Cluster>) -> Result<()> {
    let (old, new) = (FileCa::new("old CA")?, FileCa::new("new CA")?);
    let volume = SecretVolume::new(&cluster, "peers-files")?;
    let show = |ca: &FileCa, trusted: &str| {
        let pair = ca.issue(&[SERVICE])?;
        volume.swap(&[("tls.crt", &pair.certificate), ("tls.key", &pair.key), ("ca.crt", trusted)])
    };
    show(&old, &old.pem())?;
    let mut plan = Plan::new("peers-files");
    volume.mount(&mut plan, "/peer");
    plan.raft = json!({"tls": {"certFile": "/peer/tls.crt", "certKey": "/peer/tls.key", "caCert": "/peer/ca.crt"}});
    let replicas = Replicas::up(&cluster, plan).await?;
    let leader = replicas.settled(3).await?;

    let before = refusals(&replicas)?.len();

    // The usual CA rotation: trust the new CA, then use its certificates, then remove the old CA.
    let both = old.pem() + &new.pem();
    for (step, (ca, trusted)) in [(&old, both.clone()), (&new, both), (&new, new.pem())].into_iter().enumerate() {
        show(ca, &trusted)?;
        replicas.serve_new_pods(&format!("step-{step}"), 2).await?;
        let wanted = u64::try_from(step)? + 1;
        let followed = eventually("reload on all replicas", LIMIT, || async {
            for pod in replicas.pods().await? {
                let metrics = replicas.setup.controller.metrics_of(&cluster, &pod).await?;
                if reloads(&metrics)? < wanted {
                    return Ok(None);
                }
            }
            Ok(Some(()))
        });
        replicas.with_logs(followed.await).await?;
    }

    let all = refusals(&replicas)?;
    ensure!(all.len() == before, "peers were refused:\n{}", all.join("\n"));
    ensure!(replicas.settled(3).await? == leader, "replaced certificates brought another leader");

    // A certificate without its key is reported, and the old pair stays in use.
    volume.swap(&[("tls.crt", &new.issue(&[SERVICE])?.certificate), ("tls.key", "half"), ("ca.crt", &new.pem())])?;

    let failure = eventually("a reload that fails", LIMIT, || async {
        let metrics = replicas.setup.controller.metrics_of(&cluster, &leader).await?;
        let failing: Option<u8> = sample(&metrics, "kubernetesvault_tls_reload_failing{use=\"peers\"}");
        Ok((failing == Some(1)).then_some(()))
    });
    replicas.with_logs(failure.await).await?;
    replicas.serve_new_pods("last", 2).await
}

fn reloads(metrics: &str) -> Result<u64> {
    let series = "kubernetesvault_tls_reloads_total{result=\"ok\",use=\"peers\"}";
    sample(metrics, series).context("reloads are not counted")
}

/// Log lines about peers whose certificate was rejected. Timeouts are left out: a dial gives up after a second, which a
/// busy machine may exceed.
fn refusals(replicas: &Replicas) -> Result<Vec<String>> {
    const LATE: [&str; 2] = ["closed the connection without an answer", "no handshake in time"];

    let mut found = Vec::new();
    for file in replicas.log_files()? {
        let text = read(&file)?;
        let refused = text.lines().filter(|line| line.contains("refused on the "));
        found.extend(refused.filter(|line| !LATE.iter().any(|late| line.contains(late))).map(str::to_owned));
    }

    Ok(found)
}

/// The clients that may scrape the replicas.
struct Scrapers<'a> {
    cluster: &'a Cluster,
    replicas: &'a Replicas,
    pki: &'a VaultPki,
    ca: &'a str,
}

impl Scrapers<'_> {
    async fn own(&self) -> Result<Pair> {
        self.pki.issue(&self.cluster.vault, "scraper").await
    }

    fn address(&self, pod: &str) -> Result<IpAddr> {
        Ok(self.replicas.network(pod)?.ip.into())
    }

    async fn page(&self, pod: &str) -> Result<String> {
        Ok(scrape(self.address(pod)?, self.ca, Some(&self.own().await?)).await?.0)
    }
}

/// Each replica renews its peer certificate three times while pods are served.
async fn rotates(replicas: &Replicas, scrapers: &Scrapers<'_>) -> Result<()> {
    let begun = Instant::now();
    let mut seen: BTreeMap<String, BTreeSet<i64>> = BTreeMap::new();
    for round in 0_u32.. {
        ensure!(begun.elapsed() < TIME_LIMIT, "certificates were not renewed {ROTATIONS} times in {TIME_LIMIT:?}");
        replicas.serve_new_pods(&format!("round-{round}"), 2).await?;

        for pod in replicas.pods().await? {
            let metrics = scrapers.page(&pod).await?;
            let series = "kubernetesvault_certificate_expiry_timestamp_seconds{use=\"peers\"}";
            seen.entry(pod).or_default().insert(sample(&metrics, series).context("no expiry")?);
        }

        // The first certificate and its renewals.
        if seen.values().all(|expiries| expiries.len() > ROTATIONS) {
            return Ok(());
        }
    }

    unreachable!("the loop has an end")
}

/// A real Prometheus with its own client certificate; it scrapes every second.
struct Prometheus {
    _process: Child,
    http: reqwest::Client,
    targets: usize,
    /// When all replicas were first up.
    up: Instant,
}

impl Prometheus {
    async fn start(cluster: &Cluster, ca: &str, scrapers: &Scrapers<'_>) -> Result<Self> {
        // This certificate has to outlive the case: renewing it is not under test.
        let role = json!({"allow_any_name": true, "max_ttl": "1h"});
        cluster.vault.write(&format!("{}/roles/prometheus", scrapers.pki.mount), &role).await?;

        let own = scrapers.pki.issue(&cluster.vault, "prometheus").await?;
        let folder = cluster.bed()?.directory().join("prometheus");
        std::fs::create_dir_all(&folder)?;

        let file = |name: &str, content: &str| -> Result<String> {
            std::fs::write(folder.join(name), content)?;
            Ok(folder.join(name).display().to_string())
        };

        let mut targets = Vec::new();
        for pod in scrapers.replicas.pods().await? {
            targets.push(format!("{}:{PORT}", scrapers.address(&pod)?));
        }

        let count = targets.len();
        let config = json!({
            "global": {"scrape_interval": "5s", "scrape_timeout": "5s"},
            "scrape_configs": [{
                "job_name": "kubernetes-vault", "scheme": "https", "static_configs": [{"targets": targets}],
                "tls_config": {
                    "ca_file": file("ca.pem", ca)?, "cert_file": file("own.pem", &own.certificate)?,
                    "key_file": file("own.key", &own.key)?, "server_name": "kubernetes-vault",
                },
            }],
        });

        let config = file("prometheus.yml", &config.to_string())?;
        let log = std::fs::File::create(folder.join("log"))?;
        let process = Command::new("prometheus")
            .arg(format!("--config.file={config}"))
            .arg(format!("--storage.tsdb.path={}", folder.join("data").display()))
            .arg(format!("--web.listen-address={PROMETHEUS}"))
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .context("Prometheus does not start; scripts/prerequisites installs it")?;

        let http = reqwest::Client::builder().no_proxy().build()?;
        let mut started = Self { _process: process, http, targets: count, up: Instant::now() };
        let up = || async { Ok((started.value("sum(up)").await? == Some(count)).then_some(())) };
        eventually("all targets up in Prometheus", LIMIT, up).await?;
        started.up = Instant::now();
        Ok(started)
    }

    /// The current value of `query`, which has one series.
    async fn value(&self, query: &str) -> Result<Option<usize>> {
        let url = url::Url::parse_with_params(&format!("http://{PROMETHEUS}/api/v1/query"), [("query", query)])?;
        let Ok(answer) = self.http.get(url).send().await else { return Ok(None) };
        let answer: Value = answer.json().await?;
        let value = answer.pointer("/data/result/0/value/1").and_then(Value::as_str);
        Ok(value.and_then(|value| value.parse().ok()))
    }

    /// All replicas were up at each scrape since then.
    async fn never_missed_one(&self) -> Result<()> {
        let least = self.value(&format!("min(min_over_time(up[{}s]))", self.up.elapsed().as_secs())).await?;
        let seen = self.value("count(kubernetesvault_build_info)").await?;
        ensure!(seen == Some(self.targets), "Prometheus knows {seen:?} replicas");
        ensure!(least == Some(1), "Prometheus missed a scrape");
        Ok(())
    }
}
