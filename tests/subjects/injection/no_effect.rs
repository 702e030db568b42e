//! The API server and `lint` name the same labels and annotations as having no effect.

use std::process::Command;

use anyhow::{Result, ensure};
use domain::label::{ACCOUNT_ROLE_LABEL, ERROR_ANNOTATION, ESCAPED_ANNOTATION, POLICY_ANNOTATIONS, ROLE_LABEL};
use serde_json::{Value, json};
use support::pages::block;
use support::programs;
use testbed::Testbed;

use super::label_removal::{outcome, unlabelled, workload};
use super::missing_label::{create, wait_for};
use super::{PREFIX, Release, container, create_namespace, pod, post, with_env, with_release};
use crate::helpers::clusters::file;
use crate::helpers::helm::done;
use crate::helpers::pages::is_excerpt;

const ON_CHANGE: &str = "pod.boostport.com/vault-on-change";
const RESTART: (&str, &str) = ("on-change", "restart");
const IGNORE: (&str, &str) = ("unresolved-references", "ignore");
const MARKER: (&str, &str) = ("init-container", "install");

const PASSED: &str = "passed";
const OUTSIDE: &str = "outside of its pod template";
const NO_PREFIX: &str = "without its prefix";
const OWN_CONTAINER: &str = "has its own init container";

const NO_CONTROLLER: [&str; 2] =
    ["--values=values/no-controller.yaml", "--set=vault.addr=https://vault:8200,serviceAccountLogin.method=kubernetes"];

pub(super) async fn refused(bed: &Testbed) -> Result<()> {
    with_release(bed, "effect", &["--set=restarts.enabled=true,installation.store=teams"], async |release| {
        let misplaced = on_workload("annotations", ON_CHANGE, "restart", &with_secret(&[]));
        wait_for(bed, &release.namespace, &misplaced, OUTSIDE).await?;
        is_as_in_the_manual(release, &misplaced).await?;

        let marked = on_workload("annotations", &format!("{PREFIX}references"), "allowed", &with_secret(&[]));
        let objects = [on_workloads(), without_prefix(), with_own_containers(), vec![(marked, PASSED)]].concat();
        let noted = noted_by_lint(bed, &objects)?;
        for ((object, words), is_noted) in objects.iter().zip(noted) {
            let result = create(bed, &release.namespace, object).await?;
            let is_ours = object.to_string().contains(PREFIX);
            let is_refused = *words != PASSED && object["kind"] != "Pod" && is_ours;
            ensure!(result.contains(words) && result.starts_with("refused") == is_refused, "{object}: {result}");
            ensure!(is_noted == (*words != PASSED), "lint disagrees about {object}");
        }

        for (mount, words) in [("teams", PASSED), ("other", "expire or rotate")] {
            let reader = pod(&[], with_env(&[("A", &format!("vault:{mount}/shop/creds/db#k"))]));
            let result = create(bed, &release.namespace, &workload("Deployment", &reader)).await?;
            ensure!(result.contains(words), "{mount}: {result}");
        }

        create_namespace(bed, "unwatched").await?;
        ensure!(create(bed, "unwatched", &misplaced).await? == PASSED);
        changes_of_a_running_pod(release).await
    })
    .await
}

pub(super) async fn login_is_off(bed: &Testbed) -> Result<()> {
    let approle = with_secret(&[]);
    let mut role = unlabelled(&approle);
    role["metadata"]["labels"][ACCOUNT_ROLE_LABEL] = json!("web");

    with_release(bed, "first", &[], async |first| {
        let namespace = &first.namespace;
        for object in [&role, &workload("Deployment", &role)] {
            wait_for(bed, namespace, object, "refused").await?;
            wait_for(bed, namespace, object, "serviceAccountLogin.enabled=true").await?;
        }

        // The second installation watches the same namespace, and has only the other login.
        let second = Release { bed, name: "second", namespace: namespace.clone() };
        let install = ["install", "second", ".", "--create-namespace", "-n=second", "--set=watchNamespace=first-apps"];
        done(bed, &[&install[..], &NO_CONTROLLER, &["--set=injection.loginsOfOthers={vault-approle}"]].concat())
            .await?;
        let result = async {
            wait_for(bed, namespace, &role, PASSED).await?;
            Release::apply(bed, "first", &["--set=injection.loginsOfOthers={vault-role}"]).await?;
            for object in [&workload("Deployment", &role), &approle, &workload("Deployment", &approle)] {
                wait_for(bed, namespace, object, PASSED).await?;
            }

            first.remove().await?;
            wait_for(bed, namespace, &approle, "controller.enabled=true").await
        };
        result.await.and(second.remove().await)
    })
    .await
}

async fn is_as_in_the_manual(release: &Release<'_>, deployment: &Value) -> Result<()> {
    let result = create(release.bed, &release.namespace, deployment).await?;
    let shown = block("docs/annotations.md", "refusal")?;

    ensure!(is_excerpt(&shown, &result), "{result}");
    Ok(())
}

/// Returns for each object whether `lint` gives it a note.
fn noted_by_lint(bed: &Testbed, objects: &[(Value, &str)]) -> Result<Vec<bool>> {
    let mut paths = Vec::new();
    for (index, (object, _)) in objects.iter().enumerate() {
        paths.push(file(bed, &format!("no-effect-{index}.json"), &object.to_string())?);
    }

    let output = Command::new(programs::controller()?).args(["lint", "-o=json"]).args(&paths).output()?;
    let report: Value = serde_json::from_slice(&output.stdout)?;
    let findings = report["findings"].as_array().into_iter().flatten();
    let noted: Vec<_> = findings.filter(|one| one["code"] == "no-effect").map(|one| one["file"].as_str()).collect();

    Ok(paths.iter().map(|path| noted.contains(&Some(path))).collect())
}

async fn changes_of_a_running_pod(release: &Release<'_>) -> Result<()> {
    let pods = format!("/api/v1/namespaces/{}/pods", release.namespace);
    post(release.bed, &pods, &with_secret(&[])).await?.map_err(anyhow::Error::msg)?;

    for (metadata, words) in [
        (json!({"annotations": {ON_CHANGE: "restart"}}), "already exists"),
        (json!({"labels": {ROLE_LABEL: "shop.other"}}), "already exists"),
        (json!({"annotations": {format!("{PREFIX}refresh"): "1"}}), PASSED),
        (json!({"labels": {"other": "1"}}), PASSED),
    ] {
        let request = http::Request::patch(format!("{pods}/pod?dryRun=All"));
        let request = request.header("content-type", "application/merge-patch+json");
        let body = serde_json::to_vec(&json!({"metadata": metadata}))?;

        let result = outcome(release.bed.client().send(request.body(body.into())?).await?).await?;
        ensure!(result.contains(words), "{metadata}: {result}");
    }
    release.bed.kubectl(&["delete", "pod", "pod", "-n", &release.namespace]).await.map(drop)
}

fn with_secret(options: &[(&str, &str)]) -> Value {
    pod(options, with_env(&[("A", "vault:secret/a#k")]))
}

/// Returns a Deployment of this pod, with one more entry in its own metadata.
fn on_workload(field: &str, key: &str, value: &str, pod: &Value) -> Value {
    let mut deployment = workload("Deployment", pod);
    deployment["metadata"][field][key] = json!(value);
    deployment
}

/// Each function below returns objects with words of their warnings.
fn on_workloads() -> Vec<(Value, &'static str)> {
    let plain = with_secret(&[]);
    let ignore = format!("{PREFIX}{}", IGNORE.0);

    let mut cron_job = workload("CronJob", &plain);
    cron_job["spec"]["jobTemplate"]["metadata"] = json!({"annotations": {ON_CHANGE: "restart"}});
    let mut label_on_jobs = workload("CronJob", &unlabelled(&pod(&[], json!({}))));
    label_on_jobs["spec"]["jobTemplate"]["metadata"] = json!({"labels": {ROLE_LABEL: "shop.db"}});
    let mut ignoring = on_workload("annotations", ON_CHANGE, "restart", &plain);
    ignoring["metadata"]["annotations"][&ignore] = json!("ignore");

    vec![
        (on_workload("annotations", ON_CHANGE, "restart", &plain), OUTSIDE),
        (on_workload("annotations", ON_CHANGE, "restart", &unlabelled(&pod(&[], json!({})))), OUTSIDE),
        (on_workload("annotations", ON_CHANGE, "restart-containers", &with_secret(&[RESTART])), OUTSIDE),
        (on_workload("annotations", "pod.boostport.com/vault-onchange", "restart", &plain), OUTSIDE),
        (on_workload("annotations", &ignore, "refuse", &plain), OUTSIDE),
        (on_workload("labels", ON_CHANGE, "restart", &plain), OUTSIDE),
        (on_workload("labels", ACCOUNT_ROLE_LABEL, "web", &plain), OUTSIDE),
        (cron_job, OUTSIDE),
        (label_on_jobs, OUTSIDE),
        (on_workload("annotations", ON_CHANGE, "restart", &with_secret(&[RESTART])), PASSED),
        (on_workload("annotations", ON_CHANGE, "restart", &with_secret(&[IGNORE])), PASSED),
        (on_workload("labels", ROLE_LABEL, "any", &plain), PASSED),
        (ignoring, PASSED),
        (with_secret(&[RESTART, ("readiness", "true"), ("secret-files", "a=secret/a#k"), ("cpu", "1")]), PASSED),
    ]
}

fn without_prefix() -> Vec<(Value, &'static str)> {
    let with = |field: &str, key: &str, mut pod: Value| {
        pod["metadata"][field][key] = json!("restart");
        pod
    };
    let other = unlabelled(&pod(&[], json!({})));

    let mut all = vec![
        (with("annotations", "vault-on-change", with_secret(&[])), NO_PREFIX),
        (with("labels", "vault-on-change", with_secret(&[])), NO_PREFIX),
        (on_workload("annotations", "vault-on-change", "restart", &with_secret(&[])), NO_PREFIX),
        (workload("Deployment", &with("annotations", "vault-secret-files", other.clone())), NO_PREFIX),
        (workload("Deployment", &with("labels", "vault-approle", other.clone())), NO_PREFIX),
        (workload("Deployment", &with("annotations", "vault-approle", with_secret(&[]))), NO_PREFIX),
        (workload("Deployment", &with("labels", "vault-approle", with_secret(&[]))), PASSED),
        (workload("Deployment", &with("labels", "vault-role", other.clone())), PASSED),
        (workload("Deployment", &with("annotations", "vault-credentials", other)), PASSED),
        (with("annotations", "vault-on-change", with_secret(&[RESTART])), PASSED),
    ];

    for name in POLICY_ANNOTATIONS {
        if ![ACCOUNT_ROLE_LABEL, ERROR_ANNOTATION, ESCAPED_ANNOTATION].contains(&name) {
            let template = with("annotations", &name.replace(PREFIX, "vault-"), with_secret(&[]));
            all.push((workload("Deployment", &template), NO_PREFIX));
        }
    }
    all
}

fn with_own_containers() -> Vec<(Value, &'static str)> {
    let mut keep = container("keep", &[("ON_CHANGE", "restart")]);
    keep["args"] = json!(["keep"]);
    keep["restartPolicy"] = json!("Always");
    let alone = json!({"initContainers": [container("install", &[])]});
    let with_sidecar = json!({"initContainers": [container("install", &[]), keep]});
    let template = |option, spec: &Value| unlabelled(&pod(&[MARKER, option], spec.clone()));

    let mut as_label = template(("approle", "a"), &alone);
    as_label["metadata"]["labels"][ON_CHANGE] = json!("restart");

    let templates = [
        (template(RESTART, &alone), OWN_CONTAINER),
        (template(("keep", "true"), &alone), OWN_CONTAINER),
        (template(("cpu", "1"), &alone), OWN_CONTAINER),
        (template(("readiness", "true"), &with_sidecar), OWN_CONTAINER),
        (template(("refresh-interval", "1m"), &with_sidecar), OWN_CONTAINER),
        (as_label, "as a label"),
        (template(RESTART, &with_sidecar), PASSED),
        (template(("keep", "true"), &with_sidecar), PASSED),
        (template(("refresh", "1"), &with_sidecar), PASSED),
    ];
    templates.into_iter().map(|(template, words)| (workload("Deployment", &template), words)).collect()
}
