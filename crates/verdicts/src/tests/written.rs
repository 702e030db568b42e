//! A pod that writes the Kubernetes Secret `db`, which has had its values since second 500 and its references since
//! second 300, and pods that read it.

use super::*;
use crate::{KnownSecret, Reader, SecretPath, Trace, WrittenSecrets};

fn writer() -> Value {
    let mut pod = with_sidecar(0, 101);
    for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
        container["env"] = json!([{"name": "SECRET_FILES", "value": "db/from/=secret/db"}]);
    }

    pod["spec"]["containers"][0]["env"] = json!([{"name": "SECRETS_TO_WRITE", "value": r#"{"db": {}}"#}]);
    pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"] = json!(r#"secrets={"sources":[]}"#);
    pod
}

fn current() -> Value {
    json!({"name": "db", "sources": [0], "current": {"valuesSeconds": 500, "sourcesSeconds": 300}})
}

fn reader(created: i64, mut spec: Value) -> Reader {
    spec["nodeName"] = json!("node");
    let object = json!({"metadata": {"name": "app", "creationTimestamp": time(created)}, "spec": spec});

    Reader::of(&serde_json::from_value(object).unwrap()).unwrap()
}

fn with_env_from(created: i64) -> Reader {
    reader(created, json!({"containers": [{"envFrom": [{"secretRef": {"name": "db"}}]}]}))
}

/// Returns the worst verdicts of the writer and of the reader. Vault has version 2.
fn judged(writer: &Value, version: i64, written: &Value, path: &str, reader: &Reader) -> [Option<Verdict>; 2] {
    let selection = Selection::new(Some(SecretPath { namespace: String::new(), path: path.to_owned() }), "", true);
    let mut pod = parse(writer).unwrap();
    if pod.log_to_read(&selection).is_some() {
        pod.set_log(Ok(&format!("secrets={}", json!({"sources": [kv(version)], "written": [written]}))));
    }

    let times = Times { now_seconds: NOW, changed_seconds: None };
    let verdicts = pod.verdicts(&selection, &answers("secret/db", present(2, 2, "k")), times);
    let mut secrets = WrittenSecrets::default();
    secrets.add(&pod, &selection, &verdicts);

    [verdicts, secrets.of_reader(reader)].map(|verdicts| verdicts.into_iter().max())
}

#[test]
fn secret_that_may_be_old_is_named_with_its_readers() {
    let changed = |pointer, value| {
        let mut pod = writer();
        *pod.pointer_mut(pointer).unwrap() = value;
        pod
    };
    let mut without_node = changed("/spec/nodeName", json!(""));
    without_node["status"] = json!({});
    let mut ending = changed("/status/containerStatuses/0/state", json!({"terminated": {}}));
    ending["metadata"]["deletionTimestamp"] = json!(time(900));

    for (pod, version, written, state) in [
        (writer(), 1, current(), Outdated),
        (writer(), 2, json!({"name": "db", "sources": [0]}), Unknown),
        (writer(), 2, json!({"name": "db", "sources": [0], "failure": "It is not ours"}), Failing),
        (changed("/status/containerStatuses/0/state", json!({"waiting": {}})), 2, current(), Unknown),
        (ending, 2, current(), Unknown),
        (without_node, 2, current(), Unknown),
    ] {
        let [of_writer, of_reader] =
            judged(&pod, version, &written, "secret/db", &with_env_from(900)).map(Option::unwrap);

        assert_eq!([of_writer.state, of_reader.state], [state, Unproven], "{written}: {of_writer:?}");
        assert!(of_writer.detail.contains("the Secret db"), "{of_writer:?}");
    }
}

#[test]
fn reader_must_be_younger_than_the_values() {
    let key = json!({"name": "A", "valueFrom": {"secretKeyRef": {"name": "db", "key": "k"}}});

    for spec in [
        json!({"containers": [{"envFrom": [{"secretRef": {"name": "db"}}]}]}),
        json!({"initContainers": [{"env": [key]}]}),
        json!({"volumes": [{"secret": {"secretName": "db"}}]}),
        json!({"volumes": [{"projected": {"sources": [{"secret": {"name": "db"}}]}}]}),
    ] {
        for (created, state) in [(499, Unproven), (500, Unproven), (501, Current)] {
            let verdicts = judged(&writer(), 2, &current(), "secret/db", &reader(created, spec.clone()));

            assert_eq!(verdicts.map(|verdict| verdict.unwrap().state), [Current, state], "{created} {spec}");
        }
    }
}

#[test]
fn earlier_references_may_have_had_any_path() {
    let failing = json!({"name": "db", "sources": [0], "failure": "There is no such secret"});

    for (written, created, expected) in [
        (current(), 301, [None, None]),
        (current(), 300, [None, Some(Unproven)]),
        (failing, 900, [Some(Failing), Some(Unproven)]),
    ] {
        let verdicts = judged(&writer(), 2, &written, "secret/other", &with_env_from(created));

        assert_eq!(verdicts.map(|verdict| Some(verdict?.state)), expected, "{written} {created}");
    }
}

#[test]
fn failure_of_another_secret_leaves_the_reader_alone() {
    let mut pod = writer();
    pod["spec"]["containers"][0]["env"][0]["value"] = json!(r#"{"db": {}, "unwritten": {}}"#);
    let verdicts = judged(&pod, 2, &current(), "secret/db", &with_env_from(900));

    assert_eq!(verdicts.map(|verdict| verdict.unwrap().state), [Unknown, Current]);
}

#[test]
fn reader_of_a_secret_without_a_writer_is_never_proven() {
    let reader = with_env_from(900);

    for (trace, of_secret) in [(Trace::Owner, Some(Unknown)), (Trace::Kept, Some(Unknown)), (Trace::Removed, None)] {
        let mut secrets = WrittenSecrets::default();
        let name = crate::Name { name: "db".to_owned(), ..reader.name.clone() };
        let verdict = secrets.add_without_writer(&KnownSecret { name, trace });

        assert_eq!(verdict.map(|verdict| verdict.state), of_secret);
        assert_eq!(Vec::from_iter(secrets.of_reader(&reader).iter().map(|verdict| verdict.state)), [Unproven]);
    }
}
