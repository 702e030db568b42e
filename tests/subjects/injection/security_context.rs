//! The `securityContext` of our containers in hardened clusters.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{Release, pod, with_release};
use crate::helpers::LIMIT;

const VALUES: &str = concat!(
    "--set-json=injection.securityContext=",
    r#"{"runAsUser": 1000660000, "runAsGroup": 7, "runAsNonRoot": true, "capabilities": {"drop": ["ALL", "NET_RAW"]},"#,
    r#""seLinuxOptions": {"level": "s0:c1,c2"}}"#
);

/// A pod that mounts a resolved Secret. `context` is that of its container.
fn with_copy(mode: u32, context: &Value) -> Value {
    let mounts = json!([{"name": "db", "mountPath": "/db"}]);
    let spec = json!({
        "containers": [{"name": "app", "image": "a", "securityContext": context, "volumeMounts": mounts}],
        "volumes": [{"name": "db", "secret": {"secretName": "db", "defaultMode": mode}}],
    });

    pod(&[("resolve", "secret/db")], spec)
}

fn ours(stored: &Value) -> Value {
    stored["spec"]["initContainers"][0]["securityContext"].clone()
}

pub(super) async fn on_openshift(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "openshift").await?;

    let not_root = with_copy(0o400, &json!({"runAsNonRoot": true}));
    ensure!(ours(&release.accepted(&not_root).await?)["runAsUser"] == 0, "other clusters have changed");

    bed.kubectl(&["annotate", "namespace", &release.namespace, "openshift.io/sa.scc.uid-range=1000/10"]).await?;
    let context = poll_until("the annotation", LIMIT, async || {
        let context = ours(&release.accepted(&not_root).await?);
        Ok(context["seccompProfile"].is_null().then_some(context))
    })
    .await?;
    ensure!(context["runAsUser"].is_null() && context["runAsNonRoot"] == true, "{context}");

    // With the SCC anyuid, this container may be root.
    ensure!(ours(&release.accepted(&with_copy(0o400, &json!({}))).await?)["runAsUser"] == 0);
    Ok(())
}

pub(super) async fn from_values(bed: &Testbed) -> Result<()> {
    with_release(bed, "hardened", &[VALUES], async |release| {
        let configured = Some(1_000_660_000);
        for (given, user, group) in [
            (pod(&[], json!({})), configured, Some(7)),
            (pod(&[("run-as-user", "5")], json!({})), Some(5), Some(7)),
            (pod(&[], json!({"securityContext": {"runAsUser": 5, "runAsGroup": 6}})), None, None),
            (pod(&[("secret-files", "a=a/b#k mode=0400")], json!({})), None, Some(7)),
            (pod(&[("secret-files", "a=a/b#k mode=0440")], json!({})), None, None),
            (with_copy(0o444, &json!({})), configured, Some(7)),
            (with_copy(0o440, &json!({})), None, Some(0)),
            (with_copy(0o400, &json!({})), Some(0), Some(0)),
        ] {
            let context = ours(&release.accepted(&given).await?);

            ensure!(context["runAsUser"] == json!(user) && context["runAsGroup"] == json!(group), "{given}: {context}");
            ensure!(context["runAsNonRoot"] == (user != Some(0)), "{given}: {context}");
            ensure!(context["capabilities"]["drop"] == json!(["ALL", "NET_RAW"]), "{context}");
            ensure!(context["seLinuxOptions"]["level"] == "s0:c1,c2", "{context}");
            ensure!(context["readOnlyRootFilesystem"] == true, "{context}");
        }
        Ok(())
    })
    .await
}
