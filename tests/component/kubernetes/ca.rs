//! The ConfigMap with the controller's CAs, on the real API server and with narrow roles.

use anyhow::{Context as _, Result, ensure};
use futures::future::try_join_all;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{DeleteParams, PostParams};
use serde_json::json;
use testbed::fake_pods::FakePod;
use testbed::poll_until;

use crate::helpers::accounts::kubeconfig;
use crate::helpers::controller::{Controller, Settings};
use crate::helpers::pods::{Pod, namespace};
use crate::helpers::suite::{LIMIT, Suite};

testbed::cases! {
    Shared: a_deleted_configmap_is_restored,
    Shared: a_role_without_watch_restores_it_and_warns,
    Shared: all_namespaces_get_it_after_a_late_permission,
    Shared: a_quota_is_reported_on_the_waiting_pod,
    Shared: added_labels_satisfy_an_admission_policy,
    Shared: another_owners_configmap_stays,
}

const NAME: &str = "kubernetes-ca";
const EVENT: &str = "CAConfigMapNotWritten";
const VERBS: &[&str] = &["create", "patch", "list", "watch"];

/// Gives the service account `account` the permissions for pods and Events, and `verbs` on the ConfigMap.
async fn grant(suite: &Suite, account: &str, verbs: &[&str]) -> Result<()> {
    let mut rules = vec![
        json!({"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "watch"]}),
        json!({"apiGroups": ["events.k8s.io"], "resources": ["events"], "verbs": ["create", "patch"]}),
    ];

    if !verbs.is_empty() {
        rules.push(json!({"apiGroups": [""], "resources": ["configmaps"], "resourceNames": [NAME], "verbs": verbs}));
    }

    let (rbac, metadata) = ("rbac.authorization.k8s.io/v1", json!({"name": account}));
    let objects = json!([
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": account, "namespace": "default"}},
        {"apiVersion": rbac, "kind": "ClusterRole", "metadata": metadata, "rules": rules},
        {"apiVersion": rbac, "kind": "ClusterRoleBinding", "metadata": metadata,
         "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": account},
         "subjects": [{"kind": "ServiceAccount", "name": account, "namespace": "default"}]},
    ]);
    suite.apply(objects).await
}

async fn settings(suite: &Suite, account: &str, verbs: &[&str]) -> Result<Settings> {
    grant(suite, account, verbs).await?;
    let token = suite.bed.kubectl(&["create", "token", account, "-n", "default"]).await?;
    let kubeconfig = kubeconfig(suite, &suite.bed.control_plane().url(), &token)?;
    Ok(Settings { kubeconfig: Some(kubeconfig), ..Settings::default() })
}

async fn start(suite: &Suite, namespace: &str, verbs: &[&str]) -> Result<Controller> {
    Controller::start_with(suite, namespace, settings(suite, namespace, verbs).await?).await
}

async fn waiting_pod(suite: &Suite, namespace: &str) -> Result<Pod> {
    Pod::of(suite, FakePod::asking_for(namespace, "web", "unused"), "unused").await
}

fn maps(suite: &Suite, namespace: &str) -> Api<ConfigMap> {
    Api::namespaced(suite.bed.client(), namespace)
}

async fn published(suite: &Suite, namespace: &str) -> Result<ConfigMap> {
    let what = format!("the ConfigMap in {namespace}");
    poll_until(&what, LIMIT, || async { Ok(maps(suite, namespace).get_opt(NAME).await?) }).await
}

async fn delete(suite: &Suite, namespace: &str) -> Result<()> {
    maps(suite, namespace).delete(NAME, &DeleteParams::default()).await?;
    Ok(())
}

/// Quotas and policies take effect a moment after their creation.
async fn wait_until_refused(suite: &Suite, namespace: &str, words: &str) -> Result<()> {
    let map = serde_json::from_value(json!({"metadata": {"name": NAME}}))?;
    let dry_run = PostParams { dry_run: true, ..PostParams::default() };
    poll_until(words, LIMIT, || async {
        let answer = maps(suite, namespace).create(&dry_run, &map).await;
        Ok(answer.is_err_and(|error| error.to_string().contains(words)).then_some(()))
    })
    .await
}

/// Returns the log of the first leader.
async fn restores(suite: &Suite, verbs: &[&str]) -> Result<String> {
    let namespace = namespace(suite, "restored").await?;
    let mut first = start(suite, &namespace, verbs).await?;
    let pod = waiting_pod(suite, &namespace).await?;
    let before = published(suite, &namespace).await?;
    let vault_json = before.data.as_ref().and_then(|data| data.get("vault.json")).context("no vault.json")?;
    ensure!(vault_json.contains(r#""addr":"http"#), "{vault_json}");

    pod.run_application(suite).await?;
    // A new leader has never seen this pod start.
    first.crash().await?;
    delete(suite, &namespace).await?;
    ensure!(published(suite, &namespace).await?.data == before.data);

    delete(suite, &namespace).await?;
    published(suite, &namespace).await.context("after the second deletion")?;

    first.local.process.kill().await?;
    delete(suite, &namespace).await?;
    let _next = start(suite, &namespace, verbs).await?;
    published(suite, &namespace).await.context("after a deletion while no replica led")?;
    Ok(first.log())
}

async fn a_deleted_configmap_is_restored(suite: &Suite) -> Result<()> {
    ensure!(!restores(suite, VERBS).await?.contains("ConfigMap"), "the log reports a problem");
    Ok(())
}

async fn a_role_without_watch_restores_it_and_warns(suite: &Suite) -> Result<()> {
    ensure!(restores(suite, &["create", "patch", "list"]).await?.contains("cannot watch the ConfigMap"));
    Ok(())
}

async fn all_namespaces_get_it_after_a_late_permission(suite: &Suite) -> Result<()> {
    let stem = suite.name("late-permission");
    let namespaces = try_join_all((0..20).map(|_| namespace(suite, &stem))).await?;
    try_join_all(namespaces.iter().map(|namespace| waiting_pod(suite, namespace))).await?;

    let controller = Controller::start_with(suite, &format!("~^{stem}-"), settings(suite, &stem, &[]).await?).await?;
    controller.wait_for_log("grant the permission").await?;
    grant(suite, &stem, VERBS).await?;
    try_join_all(namespaces.iter().map(|namespace| published(suite, namespace))).await?;
    ensure!(controller.log().matches("grant the permission").count() == 1);
    Ok(())
}

async fn a_quota_is_reported_on_the_waiting_pod(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "quota").await?;
    let quota = |maps: &str| {
        let (metadata, hard) = (json!({"name": "objects", "namespace": namespace}), json!({"configmaps": maps}));
        json!([{"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": hard}}])
    };
    suite.apply(quota("0")).await?;
    wait_until_refused(suite, &namespace, "exceeded quota").await?;

    let controller = start(suite, &namespace, VERBS).await?;
    let note = waiting_pod(suite, &namespace).await?.event(suite, EVENT).await?;
    ensure!(note.contains("exceeded quota: objects") && note.contains("Raise the namespace's quota"), "{note}");
    ensure!(controller.log().lines().any(|line| line.contains("WARN") && line.contains("exceeded quota: objects")));

    suite.apply(quota("10")).await?;
    published(suite, &namespace).await.map(drop)
}

async fn added_labels_satisfy_an_admission_policy(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "policy").await?;
    let (version, message) = ("admissionregistration.k8s.io/v1", "the label costcentre is missing");
    let policy = json!([
        {"apiVersion": version, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": namespace}, "spec": {
            "matchConstraints": {
                "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}},
                "resourceRules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                                   "resources": ["configmaps"], "resourceNames": [NAME]}],
            },
            "validations": [{"expression": "has(object.metadata.labels) && 'costcentre' in object.metadata.labels",
                             "message": message}],
        }},
        {"apiVersion": version, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": namespace},
         "spec": {"policyName": namespace, "validationActions": ["Deny"]}},
    ]);
    suite.apply(policy).await?;
    wait_until_refused(suite, &namespace, message).await?;
    let without_labels = start(suite, &namespace, VERBS).await?;
    let note = waiting_pod(suite, &namespace).await?.event(suite, EVENT).await?;
    ensure!(note.contains(message) && note.contains("kubernetes.caConfigMapLabels"), "{note}");
    drop(without_labels);

    let kubernetes_lines = "  caConfigMapLabels: [costcentre=42, app.kubernetes.io/name=other]\n";
    let settings = Settings { kubernetes_lines, ..settings(suite, &namespace, VERBS).await? };
    let _controller = Controller::start_with(suite, &namespace, settings).await?;
    let metadata = published(suite, &namespace).await?.metadata;
    let labels = json!({"costcentre": "42", "app.kubernetes.io/name": "kubernetes-vault-ca", "app.kubernetes.io/instance": "default"});
    let annotations = json!({"argocd.argoproj.io/compare-options": "IgnoreExtraneous", "argocd.argoproj.io/sync-options": "Prune=false"});
    ensure!(json!(metadata.labels) == labels && json!(metadata.annotations) == annotations, "{metadata:?}");
    Ok(())
}

async fn another_owners_configmap_stays(suite: &Suite) -> Result<()> {
    let namespace = namespace(suite, "owned").await?;
    let map = serde_json::from_value(json!({"metadata": {"name": NAME}, "data": {"ca.crt": "theirs"}}))?;
    let theirs = maps(suite, &namespace).create(&PostParams::default(), &map).await?;
    let _controller = start(suite, &namespace, VERBS).await?;

    let note = waiting_pod(suite, &namespace).await?.event(suite, EVENT).await?;
    ensure!(note.contains("conflict") && note.contains("another owner"), "{note}");
    ensure!(published(suite, &namespace).await? == theirs);

    delete(suite, &namespace).await?;
    ensure!(json!(published(suite, &namespace).await?.data).to_string().contains("BEGIN CERTIFICATE"));
    Ok(())
}
