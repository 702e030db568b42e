//! A replica of the last release and one of this version are a quorum, with each kind of identity. The new one
//! also leads the old ones.

use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use support::installation::cluster::{Cluster, LIMIT, eventually, image};
use support::installation::controller::NAME;
use support::installation::replicas::Replicas;
use support::installation::setup::Plan;
use support::programs::controller_image;
use support::releases;

use crate::helpers::scraper::{FileCa, SecretVolume, VaultPki};

testbed::cases! {
    #[updates] Released: mixed_replicas_derive_their_ca_from_the_token,
    #[updates] Released: mixed_replicas_derive_their_ca_from_a_secret,
    #[updates] Released: mixed_replicas_have_certificates_from_vault,
    #[updates] Released: mixed_replicas_have_certificates_from_files,
}

const OLD_IMAGE: &str = "last-release";

/// The StatefulSet updates this replica first.
const NEW: &str = "kubernetes-vault-2";
const OLD: [&str; 2] = ["kubernetes-vault-0", "kubernetes-vault-1"];

async fn mixed_replicas_derive_their_ca_from_the_token(cluster: Arc<Cluster>) -> Result<()> {
    keep_their_quorum(&cluster, Plan::new("mixed-token")).await
}

async fn mixed_replicas_derive_their_ca_from_a_secret(cluster: Arc<Cluster>) -> Result<()> {
    let raft = json!({"secrets": ["0123456789abcdef".repeat(3)]});

    keep_their_quorum(&cluster, Plan { raft, ..Plan::new("mixed-secret") }).await
}

async fn mixed_replicas_have_certificates_from_vault(cluster: Arc<Cluster>) -> Result<()> {
    let pki = VaultPki::mount(&cluster.vault, "mixed-pki".to_owned()).await?;
    let uri = "kubernetes-vault://mixed-vault-system/kubernetes-vault/peer";
    let role = json!({"allowed_uri_sans": uri, "require_cn": false, "max_ttl": "1h"});
    cluster.vault.write(&format!("{}/roles/peer", pki.mount), &role).await?;

    let raft = json!({"tls": {"vaultCertBackend": pki.mount, "vaultCertRole": "peer"}});
    keep_their_quorum(&cluster, Plan { raft, rules: pki.rule("peer"), ..Plan::new("mixed-vault") }).await
}

async fn mixed_replicas_have_certificates_from_files(cluster: Arc<Cluster>) -> Result<()> {
    let ca = FileCa::new("mixed")?;
    let pair = ca.issue_for(&["kubernetes-vault.mixed-files-system.svc"], std::time::Duration::from_hours(1))?;
    let volume = SecretVolume::new(&cluster, "mixed-files")?;
    volume.swap(&[("tls.crt", &pair.certificate), ("tls.key", &pair.key), ("ca.crt", &ca.pem())])?;

    let mut plan = Plan::new("mixed-files");
    volume.mount(&mut plan, "/peer");
    plan.raft = json!({"tls": {"certFile": "/peer/tls.crt", "certKey": "/peer/tls.key", "caCert": "/peer/ca.crt"}});
    keep_their_quorum(&cluster, plan).await
}

async fn keep_their_quorum(cluster: &Arc<Cluster>, plan: Plan) -> Result<()> {
    let release = releases::last();
    let program = release.controller().context("the release is not built")?;
    cluster.bed()?.nodes().first().context("no node")?.add_image(OLD_IMAGE, controller_image(program))?;

    let replicas = Replicas::up(cluster, Plan { image: OLD_IMAGE.to_owned(), ..plan }).await?;
    replicas.settled(3).await?;
    update_one(&replicas).await?;

    replicas.isolate(OLD[0]).await?;
    replicas.led_without(&[OLD[0]]).await?;
    replicas.serve_new_pods("first", 1).await?;

    // The replica that returns lacks that delivery, so it cannot win the election.
    replicas.isolate(OLD[1]).await?;
    replicas.heal(OLD[0]).await?;
    ensure!(replicas.led_without(&[OLD[1]]).await? == NEW, "a replica leads without the whole log");
    replicas.serve_new_pods("second", 1).await?;

    replicas.heal(OLD[1]).await?;
    replicas.settled(3).await?;

    for pod in replicas.pods().await? {
        let version = replicas.run(&pod, &["--version"]).await?.stdout;
        let is_old = String::from_utf8(version)?.contains(release.version);
        ensure!(is_old == (pod != NEW), "{pod} has the wrong version");
    }
    replicas.served_once(OLD.len()).await
}

async fn update_one(replicas: &Replicas) -> Result<()> {
    let before = replicas.uids().await?;
    let containers = json!([{"name": NAME, "image": image("controller")}]);
    let spec = json!({"updateStrategy": {"rollingUpdate": {"partition": 2}}, "template": {"spec": {"containers": containers}}});
    replicas.patch_strategic("StatefulSet", &json!({"spec": spec})).await?;

    eventually("new replica", LIMIT, || async { Ok((!replicas.uids().await?.is_subset(&before)).then_some(())) })
        .await?;
    replicas.settled(3).await.map(drop)
}
