//! The last release's policies upgrade to today's and roll back, while pods that each version has admitted stay valid.

use anyhow::{Result, anyhow, ensure};
use serde_json::{Value, json};
use support::releases;
use testbed::{Testbed, poll_until};

use super::{PREFIX, Release, create_namespace, dry_run, pod, post, with_env};
use crate::helpers::LIMIT;
use crate::helpers::helm::{BINDING, done};
use crate::helpers::upgrades::{ensure_rolled_back, ensure_upgraded, objects, released};

const NAME: &str = "upgraded";
const NAMESPACE: &str = "--namespace=upgraded";
/// Both labels, and the guard of restarts.
const VALUES: &str = "--set=watchNamespace=~^upgraded-,vault.addr=https://vault.example,injection.enabled=true,\
                      serviceAccountLogin.enabled=true,serviceAccountLogin.method=kubernetes,\
                      calls.enabled=true,restarts.enabled=true,priorityClass.create=false";
const POLICIES: [&str; 2] = [
    "mutatingadmissionpolicy,mutatingadmissionpolicybinding,validatingadmissionpolicy,validatingadmissionpolicybinding",
    "--selector=app.kubernetes.io/instance=upgraded",
];

pub(super) async fn policies(bed: &Testbed) -> Result<()> {
    let Some(released) = released()? else { return Ok(()) };
    let chart = released.path().join("charts/kubernetes-vault").display().to_string();

    let release = Release { bed, name: NAME, namespace: format!("{NAME}-pods") };
    create_namespace(bed, &release.namespace).await?;
    done(bed, &["install", NAME, &chart, NAMESPACE, "--create-namespace", VALUES, BINDING]).await?;

    let result = there_and_back(&release, releases::last().version).await;
    result.and(release.remove().await)
}

async fn there_and_back(release: &Release<'_>, tag: &str) -> Result<()> {
    let bed = release.bed;
    create_pods(release, "before", tag).await?;
    let before = objects(bed, &POLICIES).await?;

    done(bed, &["upgrade", NAME, ".", NAMESPACE, VALUES, BINDING]).await?;
    create_pods(release, "upgraded", env!("CARGO_PKG_VERSION")).await?;
    ensure_upgraded(&before, &objects(bed, &POLICIES).await?)?;
    update_pods(release, "upgraded").await?;

    done(bed, &["rollback", NAME, "1", NAMESPACE]).await?;
    create_pods(release, "rolled-back", tag).await?;
    ensure_rolled_back(&before, &objects(bed, &POLICIES).await?)?;
    update_pods(release, "rolled-back").await?;
    bed.kubectl(&["delete", "pods", "--all", "--namespace", &release.namespace]).await.map(drop)
}

/// Creates a pod with each label, once the policies add the init image with this tag.
async fn create_pods(release: &Release<'_>, step: &str, tag: &str) -> Result<()> {
    let image = format!("localhost/kubernetes-vault/init:{tag}");
    let has_image = |stored: &Value| stored["spec"]["initContainers"][0]["image"] == image.as_str();
    for label in ["approle", "role"] {
        let options = [("keep", "true"), ("secret-files", "password=secret/shop/db#password")];
        let mut pod = pod(&options, with_env(&[("PASSWORD", "vault:secret/shop/db#password")]));
        pod["metadata"]["name"] = json!(format!("{step}-{label}"));
        pod["metadata"]["labels"] = json!({format!("{PREFIX}{label}"): "shop.db"});
        poll_until(&format!("{image} in a pod with vault-{label}"), LIMIT, || async {
            Ok(dry_run(release.bed, &release.namespace, &pod).await?.ok().filter(has_image).map(drop))
        })
        .await?;

        let path = format!("/api/v1/namespaces/{}/pods", release.namespace);
        let stored = post(release.bed, &path, &pod).await?.map_err(|message| anyhow!("{pod} is refused: {message}"))?;
        let variable = &stored["spec"]["containers"][0]["env"][0];
        ensure!(variable["valueFrom"]["fileKeyRef"].is_object(), "the reference stays text: {stored}");
    }

    Ok(())
}

/// Controllers and users change running pods, whichever version has admitted them.
async fn update_pods(release: &Release<'_>, step: &str) -> Result<()> {
    let pods = ["pods", "--all", "--namespace", &release.namespace];
    release.bed.kubectl(&[&["label"], &pods[..], &[&format!("{step}=true")]].concat()).await?;
    release.bed.kubectl(&[&["set", "image"], &pods[..], &[&format!("app=app:{step}")]].concat()).await.map(drop)
}
