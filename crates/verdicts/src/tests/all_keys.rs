//! A pod that wants each key of a secret, and one whose objects nothing has checked.

use super::*;
use crate::{Advice, PodObject};

fn wanting(lines: &str) -> Value {
    let mut pod = pod(&line(&with(kv(1), "keys", json!(["user"]))));
    pod["metadata"]["annotations"]["pod.boostport.com/vault-all-keys"] = json!(lines);
    pod
}

fn with_keys(number: i64, keys: Option<Value>) -> Content {
    Content::Present { version: Version { number, created_micros: number }, keys }
}

#[test]
fn key_that_the_pod_lacks_is_reported() {
    let keys = || Some(json!({"k": null, "user": null, "new key": null, "PORT": null}));

    for (lines, version, expected) in [
        ("", 1, (Current, "")),
        ("secret/db", 1, (Outdated, "the pod lacks the key PORT of version 1, and 1 more")),
        // A restart would bring the version, but not the key.
        ("secret/db except=PORT", 2, (Outdated, "the pod lacks the key new%20key of version 2")),
        ("secret/db except=PORT except=new%20key", 1, (Current, "")),
    ] {
        let verdict = verdict(&wanting(lines), "", with_keys(version, keys()));
        assert_eq!((verdict.state, verdict.detail.as_str()), expected);
    }

    let mut overriding = wanting("secret/db except=new%20key");
    push(&mut overriding["spec"]["containers"][0]["env"], json!({"name": "PORT", "value": "80"}));
    assert_eq!(verdict(&overriding, "", with_keys(1, keys())).state, Current);
}

#[test]
fn keys_that_cannot_be_compared_are_unknown() {
    let keys = || Some(json!({"k": null, "user": null}));

    for (lines, keys, advice) in [
        ("secret/db", None, Advice::SubkeysRule),
        ("secret/typo", keys(), Advice::CorrectAllKeys),
        ("secret/db#k", keys(), Advice::CorrectAllKeys),
    ] {
        let verdict = verdict(&wanting(lines), "", with_keys(1, keys));
        assert_eq!((verdict.state, verdict.advice), (Unknown, Some(advice)), "{lines}");
    }
}

#[test]
fn pod_without_the_label_may_read_a_reference() {
    let projected = |name: &str| json!({"volumes": [{"projected": {"sources": [{"configMap": {"name": name}}]}}]});
    let reads = |labels: Value, spec: &Value| {
        let pod: PodObject = serde_json::from_value(json!({"metadata": {"labels": labels}, "spec": spec})).unwrap();
        pod.reads_unchecked_object()
    };

    for spec in [
        json!({"containers": [{"envFrom": [{"secretRef": {"name": "a"}}]}]}),
        json!({"initContainers": [{"env": [{"valueFrom": {"secretKeyRef": {"name": "a"}}}]}]}),
        json!({"volumes": [{"secret": {"secretName": "a"}}]}),
        projected("a"),
    ] {
        assert!(reads(json!({}), &spec) && !reads(json!({"pod.boostport.com/vault-role": "a"}), &spec), "{spec}");
    }
    assert!(!reads(json!({}), &projected("kube-root-ca.crt")));
}
