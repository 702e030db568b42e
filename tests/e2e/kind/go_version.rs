//! The Go version's quick start with only its API versions updated, as in `deploy/reference`: three replicas of a
//! Deployment, started by the image's entry point, without volumes or a security context. Raft state is in the
//! container's layer, and metrics use TLS from Vault's PKI on port 443.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually};
use support::installation::controller::{NAME, Rbac, documents};
use support::installation::replicas::Replicas;
use support::installation::setup::{Plan, Policy};

use crate::helpers::scraper::VaultPki;

const RBAC: &str = include_str!("../../../deploy/reference/rbac.yaml");
const SERVICE: &str = include_str!("../../../deploy/reference/service.yaml");
const CONFIG_MAP: &str = include_str!("../../../deploy/reference/configmap.yaml");
const DEPLOYMENT: &str = include_str!("../../../deploy/reference/deployment.yaml");
/// Vault's address and its PKI mount: what each user has to change.
const USER_VALUES: [&str; 2] = ["http://vault:8200", "intermediate-ca"];
/// A user ID that no image knows.
const ARBITRARY_USER: u32 = 4711;
const REPLICAS: usize = 3;
const PODS: usize = 3;

testbed::cases! {
    Kind: the_go_versions_quick_start_runs_unchanged,
}

async fn the_go_versions_quick_start_runs_unchanged(cluster: Arc<Cluster>) -> Result<()> {
    let pki = VaultPki::mount(&cluster.vault, "quick-start-pki".to_owned()).await?;
    pki.role(&cluster.vault, "kubernetes-vault").await?;

    let mut config = CONFIG_MAP.to_owned();
    for (placeholder, value) in USER_VALUES.into_iter().zip([&cluster.vault.for_pods, &pki.mount]) {
        ensure!(config.contains(placeholder), "deploy/reference names no {placeholder}");
        config = config.replace(placeholder, value);
    }

    let plan = Plan {
        replicas: Some([documents(RBAC)?, documents(SERVICE)?, documents(&config)?, documents(DEPLOYMENT)?].concat()),
        // The controller serves its own namespace.
        rbac: Rbac::OneNamespace,
        policy: Policy::Reference,
        rules: pki.rule("kubernetes-vault"),
        ..Plan::new("quick-start")
    };

    let replicas = Replicas::up(&cluster, plan).await?;
    let leader = replicas.settled(REPLICAS).await?;
    replicas.serve_new_pods("first", PODS).await?;

    let path = format!("/api/v1/namespaces/{}/pods/https:{leader}:443/proxy/metrics", replicas.namespace());
    let scraped = eventually("metrics page on 443", LIMIT, || async {
        let request = http::Request::get(&path).body(Vec::new())?;
        let page = cluster.client.request_text(request).await?;
        Ok(page.contains("kubernetesvault_").then_some(()))
    });
    replicas.with_logs(scraped.await).await?;

    // Another user, on a node where only root may bind ports below 1024.
    let low_ports = json!([{"name": "net.ipv4.ip_unprivileged_port_start", "value": "1024"}]);
    let context = json!({"runAsUser": ARBITRARY_USER, "runAsGroup": ARBITRARY_USER, "sysctls": low_ports});
    let old = replicas.uids().await?;
    replicas.patch("Deployment", &json!({"spec": {"template": {"spec": {"securityContext": context}}}})).await?;
    replicas.replaced(&old).await.context("after a change of their security context")?;
    replicas.serve_new_pods("second", PODS).await?;
    for pod in replicas.pods().await? {
        let log = cluster.logs(replicas.namespace(), &pod, NAME).await?;
        let warnings = log.lines().filter(|line| line.contains("WARN") && line.contains("443")).count();
        ensure!(warnings == 1, "{warnings} warnings of a port that cannot be bound in the log of {pod}:\n{log}");
    }
    replicas.served_once(2 * PODS).await
}
