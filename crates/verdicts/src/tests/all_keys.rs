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
        ("secret/db except=PORT except=new%20key", 1, (Current, "")),
    ] {
        let verdict = verdict(&wanting(lines), "", with_keys(version, keys()));
        assert_eq!((verdict.state, verdict.detail.as_str()), expected);
    }
}

#[test]
fn new_key_does_not_hide_an_old_value() {
    let answers = answers("secret/db", with_keys(2, Some(json!({"k": null, "user": null, "PORT": null}))));
    let found = verdicts(&wanting("secret/db"), "", &Selection::default(), &answers, None);

    let details = Vec::from_iter(found.iter().map(|verdict| verdict.detail.as_str()));
    assert!(details.len() == 2 && details.contains(&"the pod lacks the key PORT of version 2"), "{details:?}");
    assert!(details.iter().any(|detail| detail.ends_with("has version 1, and Vault has 2")), "{details:?}");
}

#[test]
fn key_is_not_lacking_if_each_of_its_readers_replaces_it() {
    let of = |secret, name, key| json!({"name": name, "valueFrom": {"secretKeyRef": {"name": secret, "key": key}}});
    let reader = |other: &Value| json!({"name": "reader", "env": [of("db", "DB_user", "user"), other]});
    let literal = json!({"name": "DB_PORT", "value": "80"});
    let field = json!({"name": "DB_PORT", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}});
    let unrelated = json!({"name": "OTHER", "value": "80"});

    for (list, containers, expected) in [
        ("containers", vec![reader(&literal)], Current),
        ("containers", vec![reader(&field)], Current),
        ("containers", vec![reader(&of("common", "DB_PORT", "PORT"))], Current),
        ("initContainers", vec![reader(&literal)], Current),
        ("containers", vec![reader(&of("db", "DB_PORT", "PORT"))], Outdated),
        ("containers", vec![reader(&literal), reader(&unrelated)], Outdated),
        ("containers", vec![reader(&unrelated), json!({"name": "proxy", "env": [literal]})], Outdated),
    ] {
        let mut pod = wanting("secret/db");
        for container in &containers {
            push(&mut pod["spec"][list], container.clone());
        }

        let keys = json!({"k": null, "user": null, "PORT": null});
        assert_eq!(verdict(&pod, "", with_keys(1, Some(keys))).state, expected, "{containers:?}");
    }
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
        !pod.unchecked_objects().is_empty()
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
