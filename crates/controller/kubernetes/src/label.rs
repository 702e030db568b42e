//! Finds out what the admission policies do with pods that have the label, for `check` and `explain`.
//!
//! It needs no permission on policies: a dry run shows their effect, and stores nothing.

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::api::PostParams;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::access::{AccessError, answered, may};
use super::pod_secrets::init_container;
use super::unserved::{full_name, has_role_id, not_ended, visit_pods};
use diagnostics::check::label::{DryRun, DryRuns, LabelledPods};
use diagnostics::check::permissions::Permission;
use diagnostics::explain::Label;
use domain::label::{ACCOUNT_ROLE_LABEL, ERROR_ANNOTATION, ROLE_LABEL};

/// Listing the pods of a large cluster takes seconds.
const LIST_LIMIT: Duration = Duration::from_secs(30);

const AUDIENCE_SCHEME: &str = "kubernetes-vault://";

/// `None` if the pod does not have the label.
pub(super) fn of(pod: &Pod) -> Option<Label> {
    read(pod, ROLE_LABEL)
}

/// Whether the pod has the label `vault-role`, and no init container of ours.
pub(super) fn lacks_login_container(pod: &Pod) -> bool {
    read(pod, ACCOUNT_ROLE_LABEL).is_some_and(|label| !label.has_init_container)
}

fn read(pod: &Pod, label: &str) -> Option<Label> {
    let role = pod.labels().get(label)?.clone();
    let spec = pod.spec.as_ref()?;
    let sources = spec.volumes.iter().flatten().flat_map(|volume| &volume.projected).flat_map(|all| &all.sources);
    let tokens = sources.flatten().flat_map(|source| &source.service_account_token);
    Some(Label {
        role,
        // With the Kustomize component, the pod's author may have forgotten the annotations.
        has_init_container: init_container(pod).is_some() || spec.init_containers.iter().flatten().any(has_role_id),
        audience: tokens.flat_map(|token| &token.audience).find(|name| name.starts_with(AUDIENCE_SCHEME)).cloned(),
        error: pod.annotations().get(ERROR_ANNOTATION).cloned(),
    })
}

/// The labelled pods that have not ended, in `namespace` or in all watched namespaces.
/// `audience`: of this installation.
pub async fn pods(
    client: &kube::Client,
    namespace: Option<&str>,
    watched: impl Fn(&str) -> bool,
    audience: &str,
) -> LabelledPods {
    let mut found = LabelledPods::default();
    let visit = |pod: &Pod| {
        let namespace = pod.metadata.namespace.as_deref().filter(|namespace| watched(namespace));
        let Some((namespace, label)) = namespace.zip(of(pod)) else { return };
        found.namespace.get_or_insert_with(|| namespace.to_owned());

        if !label.has_init_container {
            found.unchanged.push(full_name(pod));
        } else if label.audience.is_some_and(|other| other != audience) {
            found.of_another_installation.push(full_name(pod));
        }
    };

    // `check` reports pods that cannot be listed.
    let _ = timeout(LIST_LIMIT, visit_pods(client, namespace, not_ended().labels(ROLE_LABEL), visit)).await;
    found
}

/// The names of the pods that have the label `vault-role`, and no init container of ours.
pub async fn pods_without_login(
    client: &kube::Client,
    namespace: Option<&str>,
    watched: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut found = Vec::new();
    let visit = |pod: &Pod| {
        if pod.metadata.namespace.as_deref().is_some_and(&watched) && lacks_login_container(pod) {
            found.push(full_name(pod));
        }
    };

    // With `--injection`, the user needs no permission to list pods.
    let _ = timeout(LIST_LIMIT, visit_pods(client, namespace, not_ended().labels(ACCOUNT_ROLE_LABEL), visit)).await;
    found
}

/// Whether the API server says that it serves no MutatingAdmissionPolicy. Every user may ask.
pub async fn lacks_api(client: &kube::Client) -> bool {
    for version in ["admissionregistration.k8s.io/v1", "admissionregistration.k8s.io/v1beta1"] {
        match answered(client.list_api_group_resources(version)).await {
            Ok(list) if list.resources.iter().all(|resource| resource.kind != "MutatingAdmissionPolicy") => {}
            Err(AccessError::Answered { code: 404, .. }) => {}
            Ok(_) | Err(_) => return false,
        }
    }

    true
}

/// Creates two labelled pods as dry runs: a valid one, and one that the validating policy must refuse.
pub async fn dry_runs(client: &kube::Client, namespace: &str) -> DryRuns {
    let create =
        Permission { group: "", resource: "pods", verb: "create", namespace: Some(namespace.to_owned()), name: None };
    if may(client, &create).await == Ok(false) {
        return DryRuns::NotAllowed(namespace.to_owned());
    }

    let (valid, misspelt) = tokio::join!(
        dry_run(client, namespace, ROLE_LABEL, json!({})),
        dry_run(client, namespace, ROLE_LABEL, json!({"pod.boostport.com/vault-no-such-annotation": "true"})),
    );
    DryRuns::Done { namespace: namespace.to_owned(), valid, misspelt }
}

/// Creates a valid pod with the label `vault-role` as a dry run.
pub async fn dry_run_of_login(client: &kube::Client, namespace: &str) -> DryRun {
    dry_run(client, namespace, ACCOUNT_ROLE_LABEL, json!({})).await
}

async fn dry_run(client: &kube::Client, namespace: &str, label: &str, annotations: Value) -> DryRun {
    // The pod must pass the Pod Security Standard `restricted`, and a quota that requires resources.
    let resources = json!({"cpu": "10m", "memory": "16Mi"});
    let pod = json!({
        "metadata": {
            "generateName": "kubernetes-vault-check-", "labels": {label: "check"}, "annotations": annotations,
        },
        "spec": {
            "securityContext": {"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": "app", "image": "registry.k8s.io/pause:3.10",
                "resources": {"requests": resources, "limits": resources},
                "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
            }],
        },
    });

    let pod: Pod = serde_json::from_value(pod).expect("the fields are those of a pod");
    let params = PostParams { dry_run: true, ..PostParams::default() };
    match answered(Api::<Pod>::namespaced(client.clone(), namespace).create(&params, &pod)).await {
        Ok(pod) => DryRun::Accepted(read(&pod, label).unwrap_or_default()),
        Err(error) => refusal(&error.to_string()).unwrap_or_else(|| DryRun::Failed(error.to_string())),
    }
}

/// `None` unless a validating policy of kubernetes-vault has refused the pod.
fn refusal(error: &str) -> Option<DryRun> {
    let (policy, rest) = error.split_once("ValidatingAdmissionPolicy '")?.1.split_once('\'')?;
    let (_, message) = rest.split_once("denied request: ")?;
    let is_ours = policy.ends_with("-validation") || policy.ends_with("-workloads");

    is_ours.then(|| DryRun::Refused { policy: policy.to_owned(), message: message.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, page, pod, status};

    #[tokio::test]
    async fn labelled_pods_that_cannot_be_served_are_found() {
        let labelled = |namespace: &str, name: &str, controller: &str| {
            let mut pod = pod(namespace, name, "1");
            pod["metadata"]["labels"] = json!({ROLE_LABEL: "web"});
            let token = json!({"audience": format!("{AUDIENCE_SCHEME}{controller}"), "path": "token"});
            pod["spec"]["volumes"] = json!([{"name": "v", "projected": {"sources": [{"serviceAccountToken": token}]}}]);
            pod
        };
        let mut old = labelled("a", "old", "home/kv");
        old["spec"]["initContainers"] = Value::Null;

        let all =
            [labelled("b", "far", "b/kv"), labelled("a", "ours", "home/kv"), labelled("a", "theirs", "b/kv"), old];
        let api = FakeApi::new([], Answer::Json(200, page("1", "", &all)));
        let found = pods(&api.client(), None, |namespace| namespace == "a", "kubernetes-vault://home/kv").await;

        let expected = LabelledPods {
            namespace: Some("a".into()),
            unchanged: vec!["a/old".into()],
            of_another_installation: vec!["a/theirs".into()],
        };
        assert_eq!(found, expected);
    }

    #[tokio::test]
    async fn only_an_answer_shows_that_the_api_is_missing() {
        let list = |kind: &str| {
            let resource = json!({"kind": kind, "name": "x", "singularName": "", "namespaced": false, "verbs": []});
            Answer::Json(200, json!({"kind": "APIResourceList", "groupVersion": "x", "resources": [resource]}))
        };

        let error = |code| Answer::Json(code, status(code, "", ""));
        let lacks = async |beta| lacks_api(&FakeApi::new([list("ValidatingAdmissionPolicy")], beta).client()).await;
        assert!(lacks(error(404)).await);
        assert!(!lacks(list("MutatingAdmissionPolicy")).await && !lacks(error(500)).await);
    }

    #[test]
    fn another_validating_policy_is_not_ours() {
        let by =
            |name| refusal(&format!("ValidatingAdmissionPolicy '{name}' with binding 'b' denied request: it's bad"));
        assert_eq!(
            by("a-validation"),
            Some(DryRun::Refused { policy: "a-validation".into(), message: "it's bad".into() })
        );
        assert_eq!(by("images"), None);
    }
}
