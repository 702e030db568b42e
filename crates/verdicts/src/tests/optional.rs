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

#[test]
fn second_deletion_gets_another_value() {
    let mut pod = refreshable();
    for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
        container["env"][0]["value"] = json!("app/A=secret/a#k optional\napp/B=secret/b#k optional\napp/C=secret/db#k");
    }
    let value = |a: Value, b: Content| {
        let mut all = answers("secret/db", present(9, 9, "k"));
        all.by_source.extend(answers("secret/a", gone()).by_source.into_iter().chain(answers("secret/b", b).by_source));
        let secrets = [with(a, "source", json!("secret/a")), with(kv(2), "source", json!("secret/b")), kv(9)];
        refresh(&pod, &secrets, &all).unwrap()
    };

    assert_ne!(value(kv(1), present(2, 2, "k")), value(absent(), gone()));
}
