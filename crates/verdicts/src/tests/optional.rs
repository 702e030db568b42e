//! A secret or a key that a pod can do without.

use super::watcher::{refresh, refreshable};
use super::*;

fn optional(mut pod: Value) -> Value {
    for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
        container["env"][0]["value"] = json!("app/PASSWORD=secret/db#k optional");
    }
    pod
}

fn absent() -> Value {
    json!({"source": "secret/db", "kind": "absent", "mount": "kv_1"})
}

fn gone() -> Content {
    Content::Gone("Vault has no such secret".to_owned())
}

#[test]
fn coming_and_going_are_changes() {
    for (secret, content, expected) in [
        (absent(), gone(), Current),
        (absent(), present(1, 1, "k"), Outdated),
        (absent(), Content::Denied, Unknown),
        (kv(1), present(1, 1, "other"), Current),
        (kv(1), present(2, 2, "other"), Outdated),
        (kv(1), gone(), Outdated),
    ] {
        let verdict = verdict(&optional(pod(&line(&secret))), "", content);
        assert_eq!(verdict.state, expected, "{secret}: {verdict:?}");
    }
}

#[test]
fn watcher_tells_the_sidecar_of_both() {
    for (secret, content, is_wanted) in
        [(absent(), present(1, 5, "k"), true), (kv(4), gone(), true), (absent(), gone(), false)]
    {
        let value = refresh(&optional(refreshable()), std::slice::from_ref(&secret), &answers("secret/db", content));
        assert_eq!(value.is_some(), is_wanted, "{secret}");
    }
}
