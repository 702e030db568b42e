//! The policy that refuses an update which removes our label from a workload.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::{Testbed, poll_until};

use super::{PREFIX, create_namespace, from_secret, pod, with_env, with_release};
use crate::helpers::LIMIT;

/// This rule also holds beside bank-vaults without annotations.
const ONLY_THIS_POLICY: &str = "--set=injection.missingLabel=ignore";
const IGNORE: (&str, &str) = ("unresolved-references", "ignore");
const RESOLVE: (&str, &str) = ("resolve", "configmap/other, Secret/db");

pub(super) async fn guarded(bed: &Testbed) -> Result<()> {
    with_release(bed, "removal", &[ONLY_THIS_POLICY], async |release| {
        let labelled = pod(&[], with_env(&[("A", "vault:secret/a#k")]));
        let removal = async |namespace, kind| update(bed, namespace, kind, &labelled, &unlabelled(&labelled)).await;
        let wait_for = async |start: &str| {
            let has_it = async || Ok(removal(&release.namespace, "Deployment").await?.starts_with(start).then_some(()));
            poll_until(start, LIMIT, has_it).await
        };
        wait_for("refused").await?;

        for kind in ["StatefulSet", "DaemonSet", "CronJob"] {
            let result = removal(&release.namespace, kind).await?;
            ensure!(result.contains(&format!("give the {kind} the annotation")), "{result}");
        }

        create_namespace(bed, "unwatched").await?;
        ensure!(removal("unwatched", "Deployment").await? == "passed");

        for (old, new, words) in updates(&labelled) {
            let result = update(bed, &release.namespace, "Deployment", &old, &new).await?;
            ensure!(result.contains(words), "from {old} to {new}: {result}");
        }

        Ok(())
    })
    .await
}

/// Returns the old template, the new one, and words of the result.
fn updates(labelled: &Value) -> Vec<(Value, Value, &'static str)> {
    let container = |field: &str, item: Value| json!({"containers": [{"name": "app", "image": "app", field: [item]}]});
    let env_from = container("envFrom", json!({"secretRef": {"name": "db"}}));
    let plain = |spec: &Value| unlabelled(&pod(&[], spec.clone()));

    let mut with_role = unlabelled(labelled);
    with_role["metadata"]["labels"][format!("{PREFIX}role")] = json!("a");

    let mut of_bank_vaults = unlabelled(labelled);
    of_bank_vaults["metadata"]["annotations"]["vault.security.banzaicloud.io/vault-role"] = json!("a");

    let ignoring = pod(&[IGNORE], labelled["spec"].clone());
    let mut on_purpose = unlabelled(labelled);
    on_purpose["workloadAnnotations"] = ignoring["metadata"]["annotations"].clone();

    let mut before_undo = labelled.clone();
    before_undo["workloadAnnotations"] = on_purpose["workloadAnnotations"].clone();

    // The search for so many objects exceeds the policy's budget.
    let names = format!("{}secret/db", "secret/a,".repeat(5_000));
    let mut huge = env_from.clone();
    huge["containers"][0]["env"] = (0..200).map(|number| from_secret(&format!("A{number}"), "db")).collect();

    let mut all = vec![
        (labelled.clone(), with_role, "that login is off"),
        (unlabelled(labelled), unlabelled(labelled), "passed"),
        (labelled.clone(), of_bank_vaults, "passed"),
        (labelled.clone(), plain(&with_env(&[("A", "vault:8200/ui"), ("B", "$${vault:a/b#k}")])), "passed"),
        (labelled.clone(), plain(&with_env(&[("A", "a${vault:a/b#k}")])), "has a vault: reference"),
        (labelled.clone(), unlabelled(&pod(&[("secret-files", "a=a/b#k")], json!({}))), "has annotations of"),
        (labelled.clone(), on_purpose, "passed"),
        (before_undo, unlabelled(labelled), "passed"),
        (labelled.clone(), unlabelled(&pod(&[("literal-env", "true")], labelled["spec"].clone())), "passed"),
        (labelled.clone(), unlabelled(&ignoring), "passed"),
        (ignoring.clone(), unlabelled(&ignoring), "refused"),
        (pod(&[("secret-env", "A=a/b#k")], env_from.clone()), plain(&env_from), "the same envFrom"),
        (pod(&[], env_from.clone()), plain(&env_from), "passed"),
        (pod(&[RESOLVE], env_from.clone()), plain(&container("env", from_secret("A", "real"))), "passed"),
        (pod(&[("resolve", &names)], huge.clone()), plain(&huge), "passed"),
    ];

    for spec in [
        container("env", from_secret("A", "db")),
        env_from,
        json!({"volumes": [{"name": "v", "secret": {"secretName": "db"}}]}),
        json!({"volumes": [{"name": "v", "projected": {"sources": [{"secret": {"name": "db"}}]}}]}),
    ] {
        all.push((pod(&[RESOLVE], spec.clone()), plain(&spec), "still reads secret/db"));
    }

    all
}

pub(super) fn unlabelled(pod: &Value) -> Value {
    let mut pod = pod.clone();
    pod["metadata"]["labels"] = json!({});
    pod
}

pub(super) fn workload(kind: &str, pod: &Value) -> Value {
    let mut template = json!({"metadata": pod["metadata"], "spec": pod["spec"]});
    template["metadata"]["labels"]["app"] = json!("web");

    let (version, spec) = if kind == "CronJob" {
        template["spec"]["restartPolicy"] = json!("Never");
        ("batch/v1", json!({"schedule": "@yearly", "jobTemplate": {"spec": {"template": template}}}))
    } else {
        ("apps/v1", json!({"selector": {"matchLabels": {"app": "web"}}, "template": template}))
    };

    let metadata = json!({"name": "web", "annotations": pod["workloadAnnotations"]});
    json!({"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec})
}

/// Returns `passed`, or `warned` or `refused` with the message.
async fn update(bed: &Testbed, namespace: &str, kind: &str, old: &Value, new: &Value) -> Result<String> {
    let group = if kind == "CronJob" { "batch" } else { "apps" };
    let list = format!("/apis/{group}/v1/namespaces/{namespace}/{}s", kind.to_lowercase());
    // Some of these templates have a fault, which a restore lets through.
    let mut restored = workload(kind, old);
    restored["metadata"]["labels"] = json!({"velero.io/restore-name": "a"});
    super::post(bed, &list, &restored).await?.map_err(anyhow::Error::msg)?;

    let request = http::Request::put(format!("{list}/web")).header("content-type", "application/json");
    let response = bed.client().send(request.body(serde_json::to_vec(&workload(kind, new))?.into())?).await?;
    bed.client().request_text(http::Request::delete(format!("{list}/web")).body(Vec::new())?).await?;
    outcome(response).await
}

pub(super) async fn outcome(response: http::Response<kube::client::Body>) -> Result<String> {
    if !response.status().is_success() {
        return Ok(format!("refused: {}", String::from_utf8_lossy(&response.into_body().collect_bytes().await?)));
    }

    // The API server itself warns of the further definitions of each reference.
    let mut warnings = response.headers().get_all("warning").iter().map(|warning| format!("{warning:?}"));
    let ours = warnings.find(|warning| !warning.contains("hides previous definition"));
    Ok(ours.map_or("passed".to_owned(), |warning| format!("warned: {warning}")))
}
