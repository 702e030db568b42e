//! Finds init containers that no annotation or watched namespace leads to, for `check`.
//!
//! The running controller ignores them.

use k8s_openapi::api::core::v1::{Container, Pod};
use kube::Api;
use kube::api::ListParams;

use super::NOT_ENDED;
use super::access::AccessError;
use super::annotations::is_ours_or_misspelt;
use super::pages;

/// Every init container of this project has it, whatever its image is called.
pub(super) const ROLE_ID_VARIABLE: &str = "VAULT_ROLE_ID";

/// Pods whose init container waits for a push that will never come, as `namespace/name`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Unserved {
    /// Without the controller's annotations.
    pub not_annotated: Vec<String>,
    /// In a namespace that is not watched.
    pub not_watched: Vec<String>,
}

/// Checks the pending pods of `namespace`, or of all namespaces.
pub async fn unserved(
    client: &kube::Client,
    namespace: Option<&str>,
    watched: impl Fn(&str) -> bool,
) -> Result<Unserved, AccessError> {
    let mut found = Unserved::default();
    let visit = |pod: &Pod| {
        if !waits_for_a_push(pod) {
            return;
        }

        let annotated = pod.metadata.annotations.iter().flatten().any(|(name, _)| is_ours_or_misspelt(name));
        if !watched(pod.metadata.namespace.as_deref().unwrap_or_default()) {
            found.not_watched.push(full_name(pod));
        } else if !annotated {
            found.not_annotated.push(full_name(pod));
        }
    };

    visit_pods(client, namespace, pending(), visit).await?;
    Ok(found)
}

pub(super) fn pending() -> ListParams {
    ListParams::default().fields("status.phase=Pending")
}

pub(super) fn not_ended() -> ListParams {
    ListParams::default().fields(NOT_ENDED)
}

/// Lists the pods that match the selectors. Keeps one page in memory.
pub(super) async fn visit_pods(
    client: &kube::Client,
    namespace: Option<&str>,
    selectors: ListParams,
    mut visit: impl FnMut(&Pod),
) -> Result<(), AccessError> {
    let api = &pod_api(client, namespace);
    let request = |params| async move { api.list(&params).await };
    pages::list(selectors, pages::MAX_ITEMS, request, |pod| visit(&pod)).await.map(drop)
}

pub(super) fn pod_api(client: &kube::Client, namespace: Option<&str>) -> Api<Pod> {
    namespace.map_or_else(|| Api::all(client.clone()), |one| Api::namespaced(client.clone(), one))
}

pub(super) fn full_name(pod: &Pod) -> String {
    let namespace = pod.metadata.namespace.as_deref();
    let name = pod.metadata.name.as_deref();
    format!("{}/{}", namespace.unwrap_or_default(), name.unwrap_or_default())
}

pub(super) fn has_role_id(container: &Container) -> bool {
    container.env.iter().flatten().any(|variable| variable.name == ROLE_ID_VARIABLE)
}

fn waits_for_a_push(pod: &Pod) -> bool {
    let containers = pod.spec.as_ref().and_then(|spec| spec.init_containers.as_ref());
    let statuses = pod.status.as_ref().and_then(|status| status.init_container_statuses.as_ref());
    containers.into_iter().flatten().filter(|container| has_role_id(container)).any(|container| {
        let status = statuses.into_iter().flatten().find(|status| status.name == container.name);
        status.and_then(|status| status.state.as_ref()).is_some_and(|state| state.running.is_some())
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::test_support::fake_api::{Answer, FakeApi, page, pod};

    #[tokio::test]
    async fn unserved_init_containers_are_found() {
        let waiting_pod = |namespace: &str, name: &str, annotated: bool| {
            let mut pod = pod(namespace, name, "1");
            let env = json!([{"name": ROLE_ID_VARIABLE, "value": "x"}]);
            pod["spec"]["initContainers"] = json!([{"name": "install", "env": env}]);
            pod["status"]["initContainerStatuses"] = json!([{
                "name": "install", "image": "", "imageID": "", "ready": false, "restartCount": 0,
                "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}},
            }]);

            if !annotated {
                pod["metadata"]["annotations"] = json!({"other": "x"});
            }

            pod
        };

        let mut started = waiting_pod("team-a", "started", false);
        started["status"]["initContainerStatuses"][0]["state"] = json!({"terminated": {"exitCode": 0}});

        let first = [waiting_pod("team-a", "served", true), waiting_pod("team-a", "bare", false), started];
        let mut stranger = waiting_pod("team-a", "stranger", false);
        stranger["spec"]["initContainers"][0]["env"] = json!(null);

        let last = [waiting_pod("team-b", "elsewhere", true), stranger];
        let api = FakeApi::new([Answer::Json(200, page("5", "next", &first))], Answer::Json(200, page("5", "", &last)));
        let found = unserved(&api.client(), None, |namespace| namespace == "team-a").await.unwrap();
        let expected =
            Unserved { not_annotated: vec!["team-a/bare".into()], not_watched: vec!["team-b/elsewhere".into()] };
        assert_eq!(found, expected);
    }
}
