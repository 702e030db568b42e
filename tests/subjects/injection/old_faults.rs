//! A fault is refused where a user brings it, and never where a workload had it before.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testbed::Testbed;

use super::label_removal::{outcome, workload};
use super::missing_label::{create, plain, wait_for};
use super::{PREFIX, create_namespace, dry_run, pod, post, with_env, with_release};

const NAMESPACE: &str = "faults-apps";
const REFERENCE: &str = "vault:secret/a#k";
const LEASED: &str = "vault:database/creds/web#password";

pub(super) async fn go_on(bed: &Testbed) -> Result<()> {
    let deployments = format!("/apis/apps/v1/namespaces/{NAMESPACE}/deployments");
    create_namespace(bed, NAMESPACE).await?;
    for (index, (mut deployment, _)) in faults().into_iter().enumerate() {
        deployment["metadata"]["name"] = json!(format!("old-{index}"));
        post(bed, &deployments, &deployment).await?.map_err(anyhow::Error::msg)?;
    }
    let right = workload("Deployment", &pod(&[], with_env(&[("A", REFERENCE)])));
    post(bed, &deployments, &right).await?.map_err(anyhow::Error::msg)?;

    let result = with_release(bed, "faults", &[], async |_| {
        wait_for(bed, NAMESPACE, &renamed(faults().remove(0).0), "refused").await?;

        for (index, (deployment, words)) in faults().into_iter().enumerate() {
            let created = create(bed, NAMESPACE, &renamed(deployment.clone())).await?;
            let changed = patch(bed, &format!("{deployments}/web"), http::Method::PUT, &deployment).await?;
            for result in [created, changed] {
                ensure!(result.starts_with("refused") && result.contains(words), "{deployment}: {result}");
            }

            keeps_running(bed, &format!("{deployments}/old-{index}"), &deployment, words).await?;
        }

        let further_key = json!({"metadata": {"annotations": {format!("{PREFIX}keep"): "true"}}});
        let result = patch(bed, &format!("{deployments}/old-2"), http::Method::PATCH, &further_key).await?;
        ensure!(result.starts_with("refused"), "{result}");

        let mut restored = renamed(faults().remove(0).0);
        restored["metadata"]["labels"] = json!({"velero.io/restore-name": "a"});
        ensure!(create(bed, NAMESPACE, &restored).await?.starts_with("warned"), "a restore is refused");

        let marked_pod = pod(&[("references", "allowed")], json!({}));
        dry_run(bed, NAMESPACE, &marked_pod).await?.map_err(anyhow::Error::msg)?;

        for object in without_a_fault() {
            let result = create(bed, NAMESPACE, &renamed(object.clone())).await?;
            ensure!(result == "passed", "{object}: {result}");
        }
        Ok(())
    });
    result.await.and(bed.kubectl(&["delete", "deployments", "--all", "-n", NAMESPACE]).await.map(drop))
}

async fn keeps_running(bed: &Testbed, path: &str, deployment: &Value, words: &str) -> Result<()> {
    for spec in [
        json!({"replicas": 2}),
        json!({"template": {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}}}),
        json!({"template": {"spec": {"containers": [{"name": "app", "image": "app:2"}]}}}),
    ] {
        let result = patch(bed, path, http::Method::PATCH, &json!({"spec": spec})).await?;
        ensure!(result.starts_with("warned") && result.contains(words), "{path} with {spec}: {result}");
    }

    let template = &deployment["spec"]["template"];
    let mut replica_set = deployment.clone();
    replica_set["kind"] = json!("ReplicaSet");
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"], "spec": template["spec"]});

    for mut owned in [replica_set, pod] {
        owned["metadata"]["ownerReferences"] = json!([{"apiVersion": "a/v1", "kind": "A", "name": "a", "uid": "a"}]);
        let result = create(bed, NAMESPACE, &owned).await?;
        ensure!(!result.starts_with("refused"), "{owned}: {result}");
    }
    Ok(())
}

/// Returns Deployments without replicas, with words of their refusal.
pub(super) fn faults() -> Vec<(Value, &'static str)> {
    let labelled = |options, value| workload("Deployment", &pod(options, with_env(&[("A", value)])));

    let mut other_login = workload("Deployment", &plain(&[], REFERENCE));
    other_login["spec"]["template"]["metadata"]["labels"][format!("{PREFIX}role")] = json!("a");
    let mut misplaced = labelled(&[], REFERENCE);
    misplaced["metadata"]["annotations"] = json!({format!("{PREFIX}containers"): "app"});

    let mut all = vec![
        (workload("Deployment", &plain(&[], REFERENCE)), "has a vault: reference"),
        (other_login, "that login is off"),
        (misplaced, "outside of its pod template"),
        (labelled(&[("on-change", "restart")], REFERENCE), "restarts are off"),
        (labelled(&[], LEASED), "expire or rotate"),
        (labelled(&[("secret-files", "db=database/creds/web format=json")], "a"), "expire or rotate"),
        (labelled(&[("keep", "true")], LEASED), "expire or rotate"),
        (labelled(&[("keep", "true"), ("secret-env", "B=database/creds/web#password")], "a"), "expire or rotate"),
        (labelled(&[], "vault:database/static-creds/web#password"), "expire or rotate"),
        (labelled(&[("secret-files", "tls/=pki/issue/web?common_name=a format=tls")], "a"), "expire or rotate"),
        (labelled(&[("secret-files", "tls/=pki/issue/web format=tls")], "a"), "expire or rotate"),
    ];
    all.iter_mut().for_each(|(deployment, _)| deployment["spec"]["replicas"] = json!(0));
    all
}

fn without_a_fault() -> Vec<Value> {
    let labelled = |kind, options: &[_], value| workload(kind, &pod(options, with_env(&[("A", value)])));

    let only_for_migration = [
        ("containers", "migrate"),
        ("secret-env", "migrate/B=database/creds/web#username\nC=database/creds/web#username"),
        ("secret-files", "db=database/creds/web format=json"),
    ];
    let mut with_migration = labelled("Deployment", &only_for_migration, "a");
    with_migration["spec"]["template"]["spec"]["initContainers"] =
        json!([{"name": "migrate", "image": "a", "env": [{"name": "A", "value": LEASED}]}]);

    // As `commonAnnotations` of a chart give it.
    let marked = |mut object: Value| {
        object["metadata"]["annotations"] = json!({format!("{PREFIX}references"): "allowed"});
        object
    };

    vec![
        marked(labelled("StatefulSet", &[], REFERENCE)),
        marked(workload("Deployment", &plain(&[("references", "allowed")], "a"))),
        labelled("CronJob", &[], LEASED),
        labelled("Deployment", &[("keep", "false")], LEASED),
        labelled("Deployment", &[("keep", "true"), ("may-expire", "true")], LEASED),
        labelled("Deployment", &[("keep", "true"), ("secret-files", "db=database/creds/web format=json")], "a"),
        with_migration,
        labelled("Deployment", &[], "vault:apps/issue/tracker#token"),
        labelled("Deployment", &[], "vault:apps/issue/tracker?namespace=team#token"),
        labelled("Deployment", &[("secret-files", "# db=database/creds/web\na=secret/a#k")], "a"),
        labelled("Deployment", &[], "vault:secret/shop/creds/db#password"),
    ]
}

fn renamed(mut object: Value) -> Value {
    object["metadata"]["name"] = json!("new");
    object
}

async fn patch(bed: &Testbed, path: &str, method: http::Method, body: &Value) -> Result<String> {
    let kind = if method == http::Method::PUT { "json" } else { "strategic-merge-patch+json" };
    let request = http::Request::builder().method(method).uri(format!("{path}?dryRun=All"));
    let request = request.header("content-type", format!("application/{kind}"));

    outcome(bed.client().send(request.body(serde_json::to_vec(body)?.into())?).await?).await
}
