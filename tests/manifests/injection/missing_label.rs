//! The policy that warns of a pod or workload which needs our label, and lacks it.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::label_removal::{outcome, unlabelled, workload};
use super::{PREFIX, container, create_namespace, pod, with_env, with_release};
use crate::helpers::LIMIT;
use crate::helpers::helm::rendered;

const REFERENCE: &str = "vault:secret/shop/web#password";
const HAS_REFERENCE: &str = "has a vault: reference in a variable";

pub(super) async fn warned(bed: &Testbed) -> Result<()> {
    with_release(bed, "missing", &[], async |release| {
        let forgotten = plain(&[], REFERENCE);
        let is_active = async || Ok((create(bed, &release.namespace, &forgotten).await? != "passed").then_some(()));
        poll_until("the warning", LIMIT, is_active).await?;

        for (object, words) in objects() {
            let result = create(bed, &release.namespace, &object).await?;
            ensure!(result.contains(words) && !result.starts_with("refused"), "{object}: {result}");
            ensure!(!result.contains(REFERENCE), "a warning repeats a value: {result}");
        }

        create_namespace(bed, "unwatched").await?;
        ensure!(create(bed, "unwatched", &forgotten).await? == "passed");
        Ok(())
    })
    .await
}

pub(super) fn rendering() -> Result<()> {
    for (values, has_policy, has_events) in [
        ("injection.enabled=false", false, true),
        ("injection.validation.enabled=true", true, true),
        ("injection.validation.enabled=true,injection.missingLabel=ignore", false, false),
    ] {
        let all = json!(rendered("vault", &["--set=watchNamespace=shop", "--set", values])?).to_string();
        ensure!(all.contains("vault-kubernetes-vault-missing-label") == has_policy, "{values}");
        ensure!(all.contains("vault-kubernetes-vault-no-effect") == has_policy, "{values}");
        ensure!(all.contains("ignoreMissingLabel: true") != has_events, "{values}");
    }

    Ok(())
}

fn plain(options: &[(&str, &str)], value: &str) -> Value {
    unlabelled(&pod(options, with_env(&[("A", value)])))
}

/// Returns each object with words of its result.
fn objects() -> Vec<(Value, &'static str)> {
    let forgotten = plain(&[], REFERENCE);
    let mut misspelt = plain(&[], "text");
    misspelt["metadata"]["labels"][format!("{PREFIX}app-role")] = json!("a");

    let mut outside = workload("Deployment", &plain(&[], "text"));
    outside["metadata"]["labels"] = json!({format!("{PREFIX}approle"): "a"});

    let in_init_container = json!({"initContainers": [container("init", &[("A", REFERENCE)])]});
    let mut job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"generateName": "web-"}});
    job["spec"] = workload("CronJob", &forgotten)["spec"]["jobTemplate"]["spec"].take();

    // The search in this value exceeds the policy's budget.
    let huge = plain(&[], &"vault:".repeat(200_000));
    let mut all = vec![
        (job, HAS_REFERENCE),
        (huge, "passed"),
        (misspelt, "has a misspelt label"),
        (outside, "has the label outside of its pod template"),
        (plain(&[("secret-files", "a=a/b#k")], "text"), "has annotations of kubernetes-vault"),
        (plain(&[], "postgres://${vault:a/b#k}@db"), HAS_REFERENCE),
        (unlabelled(&pod(&[], in_init_container)), HAS_REFERENCE),
        (workload("Deployment", &pod(&[], forgotten["spec"].clone())), "passed"),
        (plain(&[("refresh", "1")], "text"), "passed"),
    ];

    let kinds = ["Deployment", "StatefulSet", "DaemonSet", "CronJob"];
    all.extend(kinds.map(|kind| (workload(kind, &forgotten), HAS_REFERENCE)));

    let texts = ["vault:8200/ui#a", "vault: fix auth/jwt (#412)", "$${vault:a/b#k}", "https://vault:8200/ui#a"];
    all.extend(texts.map(|text| (plain(&[], text), "passed")));

    let exemptions = [("unresolved-references", "ignore"), ("literal-env", "true"), ("init-container", "install")];
    all.extend(exemptions.map(|option| (plain(&[option], REFERENCE), "passed")));
    all
}

pub(super) async fn create(bed: &Testbed, namespace: &str, object: &Value) -> Result<String> {
    let [version, kind] = ["apiVersion", "kind"].map(|field| object[field].as_str().unwrap_or_default().to_lowercase());
    let api = if version == "v1" { "api" } else { "apis" };
    let request = http::Request::post(format!("/{api}/{version}/namespaces/{namespace}/{kind}s?dryRun=All"));
    let request = request.header("content-type", "application/json").body(serde_json::to_vec(object)?.into())?;
    outcome(bed.client().send(request).await?).await
}
