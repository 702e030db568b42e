//! What `explain` reads from a pod about its secrets: references and the kubelet's messages, never a value.

use k8s_openapi::api::core::v1::{Container, ContainerStatus, Pod};
use kube::ResourceExt;
use references::variable::is_reference;

use super::unserved::ROLE_ID_VARIABLE;
use domain::explain::ConfigError;
use domain::label::{ESCAPED_ANNOTATION, LITERAL_ENV_ANNOTATION};
use domain::pod::{CONTAINER_ANNOTATION, LOGIN_ANNOTATION};

/// Each of the kubelet's errors for a `fileKeyRef` contains one of these.
const FILE_KEY_REF_ERRORS: [&str; 3] = ["referenced by FileKeyRef", "parse env file", "not found in file"];

/// The variables whose value is a reference, as `CONTAINER/VARIABLE`.
pub(super) fn unreplaced(pod: &Pod) -> Vec<String> {
    if pod.annotations().get(LITERAL_ENV_ANNOTATION).is_some_and(|value| value == "true") {
        return Vec::new();
    }
    let escaped = pod.annotations().get(ESCAPED_ANNOTATION).map_or("", String::as_str);
    let escaped: std::collections::BTreeSet<&str> = escaped.lines().collect();
    let variables = containers(pod).flat_map(|container| {
        let references = container.env.iter().flatten().filter(|env| env.value.as_deref().is_some_and(is_reference));
        references.map(|env| format!("{}/{}", container.name, env.name))
    });
    variables.filter(|variable| !escaped.contains(variable.as_str())).collect()
}

pub(super) fn reads_secrets(pod: &Pod) -> bool {
    let variables = init_container(pod).into_iter().flat_map(|container| container.env.iter().flatten());
    variables
        .filter(|env| ["SECRET_FILES", "SECRET_ENV", "SECRET_RESOLVE"].contains(&env.name.as_str()))
        .any(|env| env.value_from.is_some() || env.value.as_deref().is_some_and(|lines| !lines.trim().is_empty()))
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

/// The container that an annotation names.
pub(super) fn init_container(pod: &Pod) -> Option<&Container> {
    let name = pod.annotations().get(CONTAINER_ANNOTATION).or(pod.annotations().get(LOGIN_ANNOTATION))?;
    containers(pod).find(|container| container.name == *name)
}

pub(super) fn status_of<'a>(pod: &'a Pod, container: &Container) -> Option<&'a ContainerStatus> {
    let statuses = pod.status.iter().flat_map(|status| [&status.init_container_statuses, &status.container_statuses]);
    statuses.flatten().flatten().find(|status| status.name == container.name)
}

#[cfg(test)]
mod tests {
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
            "environment variable key \"A\" not found in file \"/app.env\"",
        ] {
            let expected = ConfigError::FileKeyRef { container: "app".to_owned(), message: message.to_owned() };
            assert_eq!(error("app", message), Some(expected));
        }
    }
}
