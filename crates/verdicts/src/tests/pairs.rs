//! Hand-written pods in which it is not obvious which sidecar belongs to which init container.

use super::proof::{PROVEN, outcome};
use super::*;
use crate::Advice;

const DB: &str = "f=secret/db#k";
const NO_SECRETS: &str = r#"secrets={"sources":[]}"#;

fn init(volume: &str, files: &str, message: &str) -> (Value, Value) {
    let env = json!([{"name": "VAULT_AUTH_ROLE"}, {"name": "SECRET_FILES", "value": files}]);
    let spec = json!({"name": volume, "image": "init", "env": env, "volumeMounts": [{"name": volume}]});

    (spec, json!({"name": volume, "state": {"terminated": {"message": message}}}))
}

fn sidecar(volume: &str, files: &str) -> (Value, Value) {
    let (mut spec, _) = init(volume, files, "");
    spec["name"] = json!(format!("keep-{volume}"));
    spec["args"] = json!(["keep"]);
    spec["restartPolicy"] = json!("Always");

    let status = json!({"name": spec["name"], "state": {"running": {}}});
    (spec, status)
}

fn pod_with<const N: usize>(containers: [(Value, Value); N]) -> Value {
    let (specs, statuses): (Vec<_>, Vec<_>) = containers.into_iter().unzip();

    json!({"spec": {"nodeName": "node", "initContainers": specs}, "status": {"initContainerStatuses": statuses}})
}

#[test]
fn sidecar_of_another_init_container_proves_nothing() {
    let pod = pod_with([init("a", DB, &line(&kv(1))), init("b", DB, &line(&kv(2))), sidecar("b", DB)]);

    assert_eq!(state(&pod, &line(&kv(2))), Outdated);
}

#[test]
fn further_sidecar_may_have_a_secret_of_its_own() {
    let current = line(&kv(2));

    for (files, expected) in [(DB, PROVEN), ("", PROVEN), ("g=secret/x#k", (Unproven, Some(Advice::SameSettings)))] {
        let pod = pod_with([init("a", DB, &current), sidecar("a", DB), init("b", DB, &current), sidecar("b", files)]);

        assert_eq!(outcome(&pod, &current), expected, "{files}");
    }

    let pod = pod_with([init("a", "", NO_SECRETS), sidecar("a", ""), init("b", "", NO_SECRETS), sidecar("b", DB)]);
    assert_eq!(outcome(&pod, ""), (Unproven, Some(Advice::SameSettings)));
}

#[test]
fn sidecar_is_not_taken_for_the_init_container() {
    let pod = pod_with([init("a", "", NO_SECRETS), sidecar("a", DB)]);
    assert_eq!(state(&pod, &line(&kv(1))), Outdated);

    let pod = pod_with([init("a", "", NO_SECRETS), sidecar("a", ""), init("b", DB, &line(&kv(1))), sidecar("b", DB)]);
    assert_eq!(outcome(&pod, &line(&kv(2))), PROVEN);
}

#[test]
fn sidecar_of_the_second_init_container_may_have_updated_its_file() {
    let pod = pod_with([init("a", DB, &line(&kv(2))), init("b", DB, &line(&kv(1))), sidecar("b", DB)]);

    assert_eq!(outcome(&pod, ""), (Unproven, Some(Advice::UncertainStart)));
}

#[test]
fn sub_paths_of_one_volume_differ() {
    let mut pod = pod_with([init("a", DB, &line(&kv(1))), init("b", DB, &line(&kv(2))), sidecar("b", DB)]);
    for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
        let mount = &mut container["volumeMounts"][0];
        *mount = json!({"name": "files", "subPath": mount["name"]});
    }

    assert!(!verdict(&pod, &line(&kv(2)), present(2, 2, "k")).is_proven());
}

#[test]
fn sidecar_that_cannot_update_the_file_excuses_nothing() {
    let a = || init("a", DB, &line(&kv(2)));
    let b = || init("b", DB, &line(&kv(1)));

    for files in ["", "g=secret/x#k"] {
        assert_eq!(state(&pod_with([a(), b(), sidecar("b", files)]), ""), Outdated, "{files}");
    }

    let pod = pod_with([init("a", DB, &line(&kv(2))), sidecar("a", DB), b()]);
    assert_eq!(state(&pod, &line(&kv(2))), Outdated);
}

#[test]
fn old_value_is_unknown_behind_a_stopped_sidecar_or_in_a_variable() {
    let pod = || pod_with([init("a", DB, &line(&kv(2))), init("b", DB, &line(&kv(1))), sidecar("b", DB)]);

    let mut stopped = pod();
    stopped["status"]["initContainerStatuses"][2]["state"] = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    assert_eq!(state(&stopped, ""), Unknown);

    let mut with_variable = pod();
    for index in [1, 2] {
        let lines = json!({"name": "SECRET_ENV", "value": "app/PASSWORD=secret/db#k"});
        with_variable["spec"]["initContainers"][index]["env"][1] = lines;
    }
    assert_eq!(state(&with_variable, ""), Unknown);
}

#[test]
fn sidecar_that_fits_two_init_containers_proves_nothing() {
    for (first, expected) in [(1, (Unproven, Some(Advice::UncertainStart))), (2, PROVEN)] {
        let mut pod = pod_with([init("a", DB, &line(&kv(first))), init("b", DB, &line(&kv(2))), sidecar("b", DB)]);
        for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
            container["volumeMounts"] = json!([{"name": "files"}]);
        }

        assert_eq!(outcome(&pod, &line(&kv(2))), expected);
    }
}
