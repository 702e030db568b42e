//! What `explain` reads from a pod about its secrets: references and the kubelet's messages, never a value.

use k8s_openapi::api::core::v1::{Container, ContainerStatus, EnvVar, Pod, VolumeMount};
use kube::ResourceExt;
use references::pod::{ContainerView, PodView, Value};

use super::unserved::ROLE_ID_VARIABLE;
use diagnostics::explain::ConfigError;

/// Each of the kubelet's errors for a `fileKeyRef` contains one of these.
const FILE_KEY_REF_ERRORS: [&str; 4] =
    ["referenced by FileKeyRef", "parse env file", "not found in file", "missing value for VAULT_NEEDS_KUBELET"];

/// The variables whose value is a reference, as `CONTAINER/VARIABLE`.
pub(super) fn unreplaced(pod: &Pod) -> Vec<String> {
    view(pod).unreplaced().iter().map(|variable| format!("{}/{}", variable.container, variable.name)).collect()
}

pub(super) fn reads_secrets(pod: &Pod) -> bool {
    view(pod).reads_secrets()
}

/// The last termination message of the init container.
pub(super) fn init_message(pod: &Pod) -> Option<String> {
    let status = status_of(pod, init_container(pod)?)?;
    let end = [&status.state, &status.last_state].into_iter().flatten().find_map(|state| state.terminated.as_ref());
    end?.message.clone()
}

pub(super) fn config_error(pod: &Pod) -> Option<ConfigError> {
    containers(pod).find_map(|container| {
        let waiting = status_of(pod, container)?.state.as_ref()?.waiting.as_ref()?;
        let message =
            waiting.message.as_ref().filter(|_| waiting.reason.as_deref() == Some("CreateContainerConfigError"))?;
        if FILE_KEY_REF_ERRORS.iter().any(|words| message.contains(words)) {
            return Some(ConfigError::FileKeyRef { container: container.name.clone(), message: message.clone() });
        }

        let role_id = container.env.iter().flatten().find(|env| env.name == ROLE_ID_VARIABLE)?;
        let source = role_id.value_from.as_ref()?.config_map_key_ref.as_ref()?;
        let config_map = source.name.clone();
        let key = source.key.clone();
        let errors = [format!("configmap \"{config_map}\" not found"), format!("couldn't find key {key} in ConfigMap")];
        errors.iter().any(|words| message.contains(words)).then_some(ConfigError::RoleId { config_map, key })
    })
}

fn containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers))
}

pub(super) fn init_container(pod: &Pod) -> Option<&Container> {
    let name = view(pod).our_init_container()?.name;
    containers(pod).find(|container| container.name == name)
}

fn view(pod: &Pod) -> PodView<'_> {
    let init_containers = pod.spec.iter().flat_map(|spec| &spec.init_containers).flatten();
    let containers = pod.spec.iter().flat_map(|spec| &spec.containers);

    PodView {
        annotations: pod.annotations(),
        init_containers: init_containers.map(|container| container_view(pod, container)).collect(),
        containers: containers.map(|container| container_view(pod, container)).collect(),
    }
}

fn container_view<'a>(pod: &'a Pod, container: &'a Container) -> ContainerView<'a> {
    let end = status_of(pod, container).and_then(|status| status.state.as_ref()?.terminated.as_ref());

    ContainerView {
        name: &container.name,
        image: container.image.as_deref().unwrap_or_default(),
        command: container.command.as_deref().unwrap_or_default(),
        arguments: container.args.as_deref().unwrap_or_default(),
        is_native_sidecar: container.restart_policy.as_deref() == Some("Always"),
        has_env_from: container.env_from.is_some(),
        volumes: container.volume_mounts.iter().flatten().map(volume).collect(),
        variables: container.env.iter().flatten().map(|variable| (variable.name.as_str(), value(variable))).collect(),
        termination_message: end.and_then(|end| end.message.as_deref()).unwrap_or_default(),
    }
}

fn volume(mount: &VolumeMount) -> [&str; 3] {
    let [path, expression] = [&mount.sub_path, &mount.sub_path_expr].map(|text| text.as_deref().unwrap_or_default());

    [&mount.name, path, expression]
}

fn value(variable: &EnvVar) -> Value<'_> {
    match &variable.value_from {
        None => Value::Text(variable.value.as_deref().unwrap_or_default()),
        Some(source) => source.field_ref.as_ref().map_or(Value::Hidden, |field| Value::Field(&field.field_path)),
    }
}

pub(super) fn status_of<'a>(pod: &'a Pod, container: &Container) -> Option<&'a ContainerStatus> {
    let statuses = pod.status.iter().flat_map(|status| [&status.init_container_statuses, &status.container_statuses]);
    statuses.flatten().flatten().find(|status| status.name == container.name)
}

#[cfg(test)]
mod tests {
    use domain::label::{ESCAPED_ANNOTATION, UNRESOLVED_ANNOTATION};
    use domain::pod::CONTAINER_ANNOTATION;
    use serde_json::{Value, json};

    use super::*;

    /// `env` belongs to the init container, and `state` to the container `name`.
    fn pod(env: &Value, name: &str, state: &Value) -> Pod {
        let values = ["vault:a/b#c", "vault:a/b#text", "vault:8200"];
        let of_app: Vec<Value> =
            values.iter().zip(["A", "B", "C"]).map(|(v, n)| json!({"name": n, "value": v})).collect();
        serde_json::from_value(json!({
            "metadata": {"annotations": {CONTAINER_ANNOTATION: "init", ESCAPED_ANNOTATION: "app/B\n"}},
            "spec": {"initContainers": [{"name": "init", "env": env}], "containers": [{"name": "app", "env": of_app}]},
            "status": {"containerStatuses": [{"name": name, "state": state}]},
        }))
        .unwrap()
    }

    #[test]
    fn an_escaped_value_is_not_a_reference() {
        assert_eq!(unreplaced(&pod(&Value::Null, "app", &Value::Null)), ["app/A"]);
    }

    #[test]
    fn ignored_references_are_not_reported() {
        let mut pod = pod(&Value::Null, "app", &Value::Null);
        pod.annotations_mut().insert(UNRESOLVED_ANNOTATION.to_owned(), "ignore".to_owned());

        assert!(unreplaced(&pod).is_empty());
    }

    #[test]
    fn service_account_login_needs_no_annotation() {
        let env = json!([{"name": "VAULT_AUTH_ROLE", "value": "a"}, {"name": "SECRET_FILES", "value": "a=a/b#c"}]);
        let mut pod = pod(&env, "app", &Value::Null);
        pod.annotations_mut().clear();

        assert!(reads_secrets(&pod));
    }

    #[test]
    fn an_init_container_with_references_reads_secrets() {
        let reads = |env: Value| reads_secrets(&pod(&json!([env]), "app", &Value::Null));
        assert!(reads(json!({"name": "SECRET_ENV", "value": "app/A=a/b#c"})));
        assert!(reads(json!({"name": "SECRET_FILES", "valueFrom": {"fieldRef": {"fieldPath": "x"}}})));
        assert!(!reads(json!({"name": "SECRET_FILES", "value": "\n"})) && !reads(json!({"name": "A", "value": "b"})));
    }

    #[test]
    fn the_kubelets_messages_are_recognised() {
        let env = json!([{"name": ROLE_ID_VARIABLE, "valueFrom": {"configMapKeyRef": {"name": "ids", "key": "web"}}}]);
        let error = |name, message: &str| {
            let state = json!({"waiting": {"reason": "CreateContainerConfigError", "message": message}});
            config_error(&pod(&env, name, &state))
        };

        let role_id = Some(ConfigError::RoleId { config_map: "ids".to_owned(), key: "web".to_owned() });
        assert_eq!(error("init", "configmap \"ids\" not found"), role_id);
        assert_eq!(error("init", "couldn't find key web in ConfigMap shop/ids"), role_id);
        assert_eq!(error("init", "configmap \"other\" not found"), None);

        for message in [
            "cannot find the volume \"vault-env\" referenced by FileKeyRef",
            "couldn't parse env file",
            "missing value for VAULT_NEEDS_KUBELET_1_35",
            "environment variable key \"A\" not found in file \"/app.env\"",
        ] {
            let expected = ConfigError::FileKeyRef { container: "app".to_owned(), message: message.to_owned() };
            assert_eq!(error("app", message), Some(expected));
        }
    }
}
