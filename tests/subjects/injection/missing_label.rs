//! A workload that needs our label and lacks it is refused, and such a pod gets a warning.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::label_removal::{outcome, unlabelled, workload};
use super::{PREFIX, Release, container, create_namespace, pod, with_env};
use crate::helpers::LIMIT;

const REFERENCE: &str = "vault:secret/shop/web#password";
const HAS_REFERENCE: &str = "has a vault: reference in a variable";

pub(super) async fn refused(bed: &Testbed) -> Result<()> {
    let release = &Release::shared(bed, "missing").await?;

    let forgotten = plain(&[], REFERENCE);
    wait_for(bed, &release.namespace, &forgotten, "warned").await?;
    wait_for(bed, &release.namespace, &workload("Deployment", &forgotten), "refused").await?;

    for (object, words) in objects() {
        let result = create(bed, &release.namespace, &object).await?;
        let is_refused = words != "passed" && object["kind"] != "Pod";
        ensure!(result.contains(words) && result.starts_with("refused") == is_refused, "{object}: {result}");
        ensure!(!result.contains(REFERENCE), "a warning repeats a value: {result}");
    }

    create_namespace(bed, "unwatched").await?;
    ensure!(create(bed, "unwatched", &forgotten).await? == "passed");
    Ok(())
}

pub(super) async fn wait_for(bed: &Testbed, namespace: &str, object: &Value, words: &str) -> Result<()> {
    let has_words = async || Ok(create(bed, namespace, object).await?.contains(words).then_some(()));
    poll_until(&format!("{words:?} for {object}"), LIMIT, has_words).await
}

pub(super) fn plain(options: &[(&str, &str)], value: &str) -> Value {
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
    let mut of_pipeline = job.clone();
    of_pipeline["spec"]["template"]["spec"] = with_env(&[("MESSAGE", "Use ${vault:a/b#k} for the login")]);
    of_pipeline["spec"]["template"]["spec"]["restartPolicy"] = json!("Never");

    let mut migration = of_pipeline.clone();
    migration["spec"]["template"]["spec"]["containers"][0]["env"][0]["value"] =
        json!("host=db password=${vault:a/b#k}");

    let mut of_bank_vaults = forgotten.clone();
    of_bank_vaults["metadata"]["annotations"]["vault.security.banzaicloud.io/vault-role"] = json!("a");
    let mut of_vault = plain(&[], "vault:1.19");
    of_vault["spec"]["containers"][0]["image"] = json!("vault:1.19");
    of_vault["metadata"]["labels"]["app.kubernetes.io/name"] = json!("vault");

    let mut all = vec![
        (of_pipeline, "passed"),
        (workload("Deployment", &of_bank_vaults), "passed"),
        (workload("Deployment", &of_vault), "passed"),
        (workload("Deployment", &plain(&[], "vault:~/shop/web#password")), HAS_REFERENCE),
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

    all.push((migration, HAS_REFERENCE));
    let kinds = ["Deployment", "StatefulSet", "DaemonSet", "CronJob"];
    all.extend(kinds.map(|kind| (workload(kind, &forgotten), HAS_REFERENCE)));

    let texts = ["vault:8200/ui#a", "vault: fix auth/jwt (#412)", "$${vault:a/b#k}", "https://vault:8200/ui#a"];
    let of_others = ["vault://secret/app#a", "${vault:secret/a:key}#", "vault:a/b#k is wrong"];
    all.extend(texts.into_iter().chain(of_others).map(|text| (workload("Deployment", &plain(&[], text)), "passed")));

    all.push((
        workload("Deployment", &plain(&[("init-container", "install")], REFERENCE)),
        "has its own init container",
    ));
    all.push((workload("Deployment", &plain(&[("init-container", "app")], REFERENCE)), "passed"));

    let exemptions = [("unresolved-references", "ignore"), ("literal-env", "true")];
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
