//! What `check` and `explain` read from the specs of pods, which the watch does not keep: the sidecar `keep`, and the
//! volume with the controller's CAs. `label` and `pod_secrets` read the rest.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod};
use kube::Api;
use kube::api::ListParams;
use tokio::time::timeout;

use super::access::AccessError;
use super::annotations::is_ours_or_misspelt;
use super::unserved::{full_name, has_role_id, not_ended, pending, visit_pods};
use super::{label, pod_secrets};
use diagnostics::explain::{Keep, Spec};
use domain::ids::Timestamp;
use domain::pod_name::PodName;

/// An operator waits for it at a terminal.
const READ_LIMIT: Duration = Duration::from_secs(5);

/// A readiness probe has passed by then, unless something is wrong.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// The annotated pods with `keep` that have not ended, in `namespace` or in all watched namespaces.
pub async fn pods_with_keep(
    client: &kube::Client,
    namespace: Option<&str>,
    watched: impl Fn(&str) -> bool,
) -> Result<Vec<String>, AccessError> {
    let mut found = Vec::new();
    let visit = |pod: &Pod| {
        let annotated = pod.metadata.annotations.iter().flatten().any(|(name, _)| is_ours_or_misspelt(name));
        if annotated && pod.metadata.namespace.as_deref().is_some_and(&watched) && container(pod).is_some() {
            found.push(full_name(pod));
        }
    };
    visit_pods(client, namespace, not_ended(), visit).await?;
    Ok(found)
}

/// Whether a pending pod in `namespace` mounts the ConfigMap.
pub async fn is_awaited(client: &kube::Client, namespace: &str, config_map: &str) -> bool {
    let mut found = false;
    let visit = |pod: &Pod| found |= mounts(pod, config_map);
    // `check` reports pods that cannot be listed.
    let _ = timeout(READ_LIMIT, visit_pods(client, Some(namespace), pending(), visit)).await;
    found
}

/// `None` if the pod cannot be read, which `explain` reports from its own read.
pub async fn read(client: &kube::Client, name: &PodName, config_map: &str, now: Timestamp) -> Option<Spec> {
    // The controller may list pods, but not get them.
    let by_name = ListParams::default().fields(&format!("metadata.name={}", name.name()));
    let pods: Api<Pod> = Api::namespaced(client.clone(), name.namespace());
    let pod = timeout(READ_LIMIT, pods.list(&by_name)).await.ok()?.ok()?.items.pop()?;
    Some(Spec {
        keep: keep(&pod, now),
        mounts_ca: mounts(&pod, config_map),
        label: label::of(&pod),
        lacks_login_container: label::lacks_login_container(&pod),
        unreplaced: pod_secrets::unreplaced(&pod),
        reads_secrets: pod_secrets::reads_secrets(&pod),
        init_message: pod_secrets::init_message(&pod),
        config_error: pod_secrets::config_error(&pod),
    })
}

/// Whether the pod cannot start without the ConfigMap.
fn mounts(pod: &Pod, config_map: &str) -> bool {
    let volumes = pod.spec.iter().flat_map(|spec| &spec.volumes).flatten();
    let mut maps = volumes.flat_map(|volume| {
        let sources = volume.projected.iter().flat_map(|projected| &projected.sources).flatten();
        let projected = sources.flat_map(|source| &source.config_map).map(|map| (&map.name, map.optional));
        projected.chain(volume.config_map.iter().map(|map| (&map.name, map.optional)))
    });
    maps.any(|(name, optional)| name == config_map && optional != Some(true))
}

fn keep(pod: &Pod, now: Timestamp) -> Option<Keep> {
    let container = container(pod)?;
    let status = pod_secrets::status_of(pod, container);
    Some(Keep { container: container.name.clone(), fails: status.is_some_and(|status| fails(status, now)) })
}

/// Before Kubernetes 1.29, `keep` is an ordinary container.
fn container(pod: &Pod) -> Option<&Container> {
    let spec = pod.spec.as_ref()?;
    let says_keep = |container: &Container| {
        container.command.iter().chain(&container.args).flatten().next_back().is_some_and(|word| word == "keep")
    };
    let mut all = spec.init_containers.iter().flatten().chain(&spec.containers);
    all.find(|container| says_keep(container) && (has_role_id(container) || container.env_from.is_some()))
}

fn fails(status: &ContainerStatus, now: Timestamp) -> bool {
    let Some(running) = status.state.as_ref().and_then(|state| state.running.as_ref()) else {
        let end = [&status.state, &status.last_state].into_iter().flatten().find_map(|state| state.terminated.as_ref());
        return end.is_some_and(|end| end.exit_code != 0);
    };
    let since = running.started_at.as_ref().and_then(|at| u64::try_from(at.0.as_millisecond()).ok());
    !status.ready && since.is_some_and(|since| now.since(Timestamp(since)) > READY_WITHIN)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn keep_fails_if_it_crashes_or_stays_unready() {
        let fails = |args: Value, ready: bool, state: &Value, seconds: u64| {
            let container = json!({"name": "k", "args": args, "env": [{"name": "VAULT_ROLE_ID"}]});
            let status =
                json!({"name": "k", "ready": ready, "state": state, "lastState": {"terminated": {"exitCode": 8}}});
            let pod = json!({"spec": {"containers": [container]}, "status": {"containerStatuses": [status]}});
            keep(&serde_json::from_value(pod).unwrap(), Timestamp(seconds * 1_000)).map(|keep| keep.fails)
        };

        let running = json!({"running": {"startedAt": "1970-01-01T00:00:00Z"}});
        assert_eq!(fails(json!([]), false, &running, 61), None);
        assert_eq!(fails(json!(["keep"]), true, &running, 61), Some(false));
        assert_eq!(fails(json!(["keep"]), false, &running, 60), Some(false));
        assert_eq!(fails(json!(["keep"]), false, &running, 61), Some(true));
        assert_eq!(fails(json!(["keep"]), false, &json!({"waiting": {}}), 0), Some(true));
    }
}
