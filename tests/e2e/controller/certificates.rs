//! The metrics page over TLS, with each source of its certificate and of the scrapers' CA. Certificates live for one
//! minute and are replaced twice while the page is scraped and pods are served.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use futures::FutureExt as _;
use futures::future::try_join_all;
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use serde_json::{Value, json};
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{NAME, sample};
use support::installation::setup::{Plan, Setup};
use tokio::time::{Instant, sleep};

use crate::helpers::scraper::{FileCa, LIFE, PORT, Pair, SecretVolume, VaultPki, scrape};

const ROTATIONS: usize = 2;
/// Files are replaced this often, long before the old certificate expires.
const FILES_EVERY: Duration = Duration::from_secs(20);
/// The controller renews Vault's certificates after half of their lifetime. Allow twice that time.
const TIME_LIMIT: Duration = LIFE.saturating_mul(4);
/// Between two pods that have to be served during the rotations.
const PODS_EVERY: Duration = Duration::from_secs(5);
const SCRAPE_EVERY: Duration = Duration::from_millis(250);

testbed::cases! {
    #[slow] Testbed: metrics_certificates_rotate_without_scrape_errors,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Nowhere,
    Vault,
    Files,
}

struct Issuers {
    pki: VaultPki,
    files: FileCa,
    scraper_pki: VaultPki,
    scraper_files: FileCa,
}

async fn metrics_certificates_rotate_without_scrape_errors(cluster: Arc<Cluster>) -> Result<()> {
    let vault = &cluster.vault;
    let issuers = Issuers {
        pki: VaultPki::mount(vault, "tls-pki".to_owned()).await?,
        files: FileCa::new("the company's CA")?,
        scraper_pki: VaultPki::mount(vault, "tls-scrapers".to_owned()).await?,
        scraper_files: FileCa::new("the CA of scrapers")?,
    };
    issuers.pki.role(vault, "metrics").await?;
    issuers.scraper_pki.role(vault, "scraper").await?;

    let combinations = [
        ("tls-vault-open", Source::Vault, Source::Nowhere),
        ("tls-vault-vault", Source::Vault, Source::Vault),
        ("tls-vault-file", Source::Vault, Source::Files),
        ("tls-files-open", Source::Files, Source::Nowhere),
        ("tls-files-vault", Source::Files, Source::Vault),
        ("tls-files-file", Source::Files, Source::Files),
    ];

    let cases = combinations.map(|(name, page, scrapers)| {
        let (cluster, issuers) = (&cluster, &issuers);
        async move { combination(cluster, issuers, name, page, scrapers).await.context(name) }.boxed_local()
    });
    try_join_all(cases).await.map(drop)
}

async fn combination(
    cluster: &Arc<Cluster>,
    issuers: &Issuers,
    name: &'static str,
    page: Source,
    scrapers: Source,
) -> Result<()> {
    let volume = SecretVolume::new(cluster, name)?;
    renew(&volume, issuers)?;

    let mut plan = Plan::new(name);
    let tls = &mut plan.prometheus;
    *tls = json!({"address": format!(":{PORT}"), "tls": {}});

    let mut set = |key: &str, value: Value| tls["tls"][key] = value;
    match page {
        Source::Vault => {
            set("vaultCertBackend", json!(issuers.pki.mount));
            set("vaultCertRole", json!("metrics"));
        }
        _ => {
            set("certFile", json!("/tls/tls.crt"));
            set("certKey", json!("/tls/tls.key"));
        }
    }

    match scrapers {
        Source::Nowhere => {}
        Source::Vault => set("vaultCABackends", json!([issuers.scraper_pki.mount])),
        Source::Files => set("caCert", json!("/tls/ca.crt")),
    }

    plan.rules = issuers.pki.rule("metrics");
    volume.mount(&mut plan, "/tls");

    let setup = Setup::up(cluster, plan).await?;
    let rotated = rotates(&setup, issuers, &volume, page, scrapers).await;
    setup.with_logs(rotated).await
}

/// Writes new files for the page and for scrapers. Returns the page's certificate.
fn renew(volume: &SecretVolume, issuers: &Issuers) -> Result<CertificateDer<'static>> {
    let pair = issuers.files.issue(&[NAME])?;
    let files = [("tls.crt", &*pair.certificate), ("tls.key", &pair.key), ("ca.crt", &issuers.scraper_files.pem())];
    volume.swap(&files)?;
    Ok(CertificateDer::from_pem_slice(pair.certificate.as_bytes())?)
}

async fn rotates(
    setup: &Setup,
    issuers: &Issuers,
    volume: &SecretVolume,
    page: Source,
    scrapers: Source,
) -> Result<()> {
    let cluster = &setup.cluster;
    let (pod, ip) = address(setup).await?;
    let ca = match page {
        Source::Vault => issuers.pki.ca(&cluster.vault).await?,
        _ => issuers.files.pem(),
    };

    let own = RefCell::new(scraper(cluster, issuers, scrapers).await?);
    // On a busy machine the start may take as long as a certificate lives, so the first one may expire soon.
    let (written, renewed) = (RefCell::new(renew(volume, issuers)?), Cell::new(Instant::now()));
    let keep_fresh = || async {
        if renewed.get().elapsed() >= FILES_EVERY {
            *written.borrow_mut() = renew(volume, issuers)?;
            *own.borrow_mut() = scraper(cluster, issuers, scrapers).await?;
            renewed.set(Instant::now());
        }
        anyhow::Ok(())
    };

    let scraped = || {
        let own = own.borrow().clone();
        let ca = &ca;
        async move { scrape(ip, ca, own.as_ref()).await }
    };

    let served = || async {
        keep_fresh().await?;
        let is_fresh = |shown: &[u8]| page == Source::Vault || *shown == **written.borrow();
        Ok(scraped().await.ok().filter(|(_, shown)| is_fresh(shown)).map(drop))
    };
    eventually("metrics page over TLS", LIMIT, served).await?;

    let (mut shown, mut scrapes, mut pods) = (BTreeSet::new(), 0, Vec::new());
    let begun = Instant::now();
    let mut next_pod = begun;
    while shown.len() <= ROTATIONS {
        ensure!(begun.elapsed() < TIME_LIMIT, "only {} certificates were shown in {TIME_LIMIT:?}", shown.len());
        keep_fresh().await?;
        if Instant::now() >= next_pod {
            pods.push(setup.pod(&format!("r-{}", pods.len())).create().await?);
            next_pod += PODS_EVERY;
        }
        let (_, certificate) = scraped().await.with_context(|| format!("scrape {scrapes}"))?;
        shown.insert(certificate);
        scrapes += 1;
        sleep(SCRAPE_EVERY).await;
    }

    counted(&scraped().await?.0, page)?;
    if page == Source::Vault {
        shown.into_iter().try_for_each(|certificate| is_for(certificate, &[NAME, &pod, &ip.to_string()]))?;
    }
    other_clients(ip, &ca, scrapers).await?;
    if (page, scrapers) == (Source::Files, Source::Files) {
        replaced(issuers, volume, ip, &ca).await?;
    }
    for pod in &pods {
        pod.served().await?;
    }
    Ok(())
}

/// The metrics count the renewals.
fn counted(metrics: &str, page: Source) -> Result<()> {
    let reloads = "kubernetesvault_tls_reloads_total{result=\"ok\",use=\"metrics\"}";
    ensure!(sample::<u64>(metrics, reloads).is_some_and(|times| times >= 2), "not counted:\n{metrics}");

    let renewals = "kubernetesvault_vault_certificate_renewal_requests_total";
    let asked: u64 = sample(metrics, renewals).context("no renewals")?;
    ensure!((page == Source::Vault) == (asked > 0), "{asked} requests for certificates");

    let expiry = "kubernetesvault_certificate_expiry_timestamp_seconds{use=\"metrics\"}";
    ensure!(sample::<i64>(metrics, expiry).is_some_and(|at| at > 0), "no expiry:\n{metrics}");
    Ok(())
}

/// Scrapers may use any of these names for the page.
fn is_for(certificate: Vec<u8>, names: &[&str]) -> Result<()> {
    let certificate = CertificateDer::from(certificate);
    let certificate = ParsedCertificate::try_from(&certificate)?;
    for name in names {
        verify_server_name(&certificate, &ServerName::try_from(*name)?).with_context(|| format!("not for {name}"))?;
    }
    Ok(())
}

/// A new client CA is trusted once its file is there, and the old one no longer. A certificate without its key is
/// ignored.
async fn replaced(issuers: &Issuers, volume: &SecretVolume, ip: IpAddr, ca: &str) -> Result<()> {
    let (next, pair) = (FileCa::new("the next CA of scrapers")?, issuers.files.issue(&[NAME])?);
    let swap = |key: &str| volume.swap(&[("tls.crt", &pair.certificate), ("tls.key", key), ("ca.crt", &next.pem())]);
    let new = CertificateDer::from_pem_slice(pair.certificate.as_bytes())?;
    let own = next.issue(&["prometheus"])?;
    swap(&pair.key)?;
    eventually("page for scrapers of the next CA, with the new certificate", LIMIT, || async {
        let (_, shown) = scrape(ip, ca, Some(&own)).await?;
        Ok((*shown == *new).then_some(()))
    })
    .await?;
    let former = issuers.scraper_files.issue(&["prometheus"])?;
    ensure!(scrape(ip, ca, Some(&former)).await.is_err(), "a scraper of the former CA is served");

    swap(&pair.key[..pair.key.len() / 2])?;
    eventually("reload that fails", LIMIT, || async {
        let (metrics, _) = scrape(ip, ca, Some(&own)).await?;
        let failing: Option<u8> = sample(&metrics, "kubernetesvault_tls_reload_failing{use=\"metrics\"}");
        Ok((failing == Some(1)).then_some(()))
    })
    .await
}

/// A client certificate, if the page asks for one.
async fn scraper(cluster: &Cluster, issuers: &Issuers, from: Source) -> Result<Option<Pair>> {
    Ok(match from {
        Source::Nowhere => None,
        Source::Vault => Some(issuers.scraper_pki.issue(&cluster.vault, "scraper").await?),
        Source::Files => Some(issuers.scraper_files.issue(&["prometheus"])?),
    })
}

/// Clients without a certificate, or with one of another CA, are rejected where the page asks for one.
async fn other_clients(ip: IpAddr, ca: &str, scrapers: Source) -> Result<()> {
    let other = FileCa::new("another CA")?.issue(&["prometheus"])?;
    for own in [None, Some(&other)] {
        let served = scrape(ip, ca, own).await.is_ok();
        ensure!(served == (scrapers == Source::Nowhere), "with a certificate: {}, served: {served}", own.is_some());
    }
    Ok(())
}

async fn address(setup: &Setup) -> Result<(String, IpAddr)> {
    let pod = setup.controller.pod(&setup.cluster).await?;
    let ip = |pod: &Value| pod.pointer("/status/podIP").and_then(Value::as_str).map(str::to_owned);
    let namespace = &setup.controller.namespace;
    let seen = setup.cluster.pod_when(namespace, &pod, "address", |pod| ip(pod).is_some()).await?;
    let ip = ip(&seen).context("no address")?.parse()?;
    Ok((pod, ip))
}
