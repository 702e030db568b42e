//! What the watcher needs beyond the verdicts: a pod's status, and the value of its refresh.

use super::*;
use crate::Status;

pub(super) fn refreshable() -> Value {
    let field = json!({"fieldPath": "metadata.annotations['pod.boostport.com/vault-refresh']"});
    let source = json!({"downwardAPI": {"items": [{"path": "refresh", "fieldRef": field}]}});

    let mut pod = with_sidecar(0, 101);
    pod["spec"]["volumes"] = json!([{"name": "login", "projected": {"sources": [{}, source]}}]);
    push(&mut pod["spec"]["initContainers"][1]["volumeMounts"], json!({"name": "login", "mountPath": "/login"}));
    pod
}

fn with_log(object: &Value, secrets: &[Value]) -> Pod {
    let mut pod = parse(object).unwrap();
    if pod.log_to_read(&Selection::default()).is_some() {
        pod.set_log(Ok(&format!("secrets={}", json!({"sources": secrets}))));
    }
    pod
}

pub(super) fn refresh(object: &Value, secrets: &[Value], answers: &Answers) -> Option<String> {
    with_log(object, secrets).wanted_refresh(&Selection::default(), answers)
}

pub(super) fn status(object: &Value, secrets: &[Value], answers: &Answers, earlier: Option<&Status>) -> Status {
    let times = Times { now_seconds: NOW, changed_seconds: None };

    with_log(object, secrets).status(&Selection::default(), answers, times, earlier).unwrap()
}

#[test]
fn only_a_later_version_needs_a_refresh() {
    let role = json!({"source": "secret/db", "kind": "staticRole", "mount": "kv_1", "rotatedMicros": 4});

    for (secret, content, is_wanted) in [
        (kv(4), present(5, 5, "k"), true),
        (kv(4), present(1, 5, "k"), true),
        (kv(4), present(4, 4, "k"), false),
        (kv(4), present(3, 3, "k"), false),
        (kv(4), Content::Gone(String::new()), false),
        (with(kv(4), "mount", json!("created-again")), present(1, 5, "k"), true),
        (role.clone(), Content::StaticRole { rotated_micros: 5 }, true),
        (role.clone(), Content::StaticRole { rotated_micros: 3 }, false),
        (with(role, "rotatedMicros", Value::Null), Content::StaticRole { rotated_micros: 5 }, false),
    ] {
        let value = refresh(&refreshable(), std::slice::from_ref(&secret), &answers("secret/db", content.clone()));
        assert_eq!(value.as_deref(), is_wanted.then_some("1970-01-01T00:00:00.000005Z"), "{secret} {content:?}");
    }
}

#[test]
fn pin_needs_no_refresh() {
    let source = "secret/db?version=4";
    let pinned = with(kv(4), "source", json!(source));

    assert_eq!(refresh(&refreshable(), &[pinned], &answers(source, present(4, 5, "k"))), None);
}

#[test]
fn refresh_needs_a_pod_that_follows_it() {
    let answers = answers("secret/db", present(5, 5, "k"));

    for (pointer, value) in [
        ("/spec/volumes/0/name", json!("not-mounted")),
        ("/spec/volumes/0/projected/sources/1/downwardAPI/items/0/path", json!("other")),
        ("/spec/volumes/0/projected/sources/1/downwardAPI/items/0/fieldRef/fieldPath", json!("metadata.name")),
        ("/metadata", with(refreshable()["metadata"].take(), "deletionTimestamp", json!(time(1)))),
    ] {
        let mut pod = refreshable();
        *pod.pointer_mut(pointer).unwrap() = value;

        assert_eq!(refresh(&pod, &[kv(4)], &answers), None, "{pointer}");
    }
}

#[test]
fn annotation_records_the_latest_change() {
    let other = |number| with(kv(number), "source", json!("secret/other"));
    let mut all = answers("secret/db", present(5, 5, "k"));
    let mut pod = refreshable();
    assert_eq!(refresh(&pod, &[kv(4), other(6)], &all), None);

    all.by_source.extend(answers("secret/other", present(7, 7, "k")).by_source);
    let value = refresh(&pod, &[kv(4), other(6)], &all).unwrap();
    pod["metadata"]["annotations"]["pod.boostport.com/vault-refresh"] = json!(value);

    // The sidecar has read only one of the two secrets, which is then deleted.
    assert_eq!(refresh(&pod, &[kv(4), other(7)], &all), None);
    all.by_source.extend(answers("secret/other", Content::Gone(String::new())).by_source);
    assert_eq!(refresh(&pod, &[kv(4), other(7)], &all), None);
}

#[test]
fn expiry_is_final_if_nothing_renews_it() {
    let lease = json!({"source": "secret/db", "kind": "lease", "expiresSeconds": NOW + 9});
    let changes = changed(&variable(), [true, false])["changes"].take();
    let replaced = with(with(lease.clone(), "changes", changes), "replacedExpiresSeconds", json!(NOW + 5));

    for (pod, secret, expected) in [
        (pod(&line(&lease)), &lease, Some(NOW + 9)),
        (pod(&format!("expires={}", NOW + 9)), &lease, None),
        (with_sidecar(0, 101), &lease, None),
        (with_sidecar(0, 101), &with(lease.clone(), "failure", json!("sealed")), Some(NOW + 9)),
        (with_sidecar(0, 101), &replaced, Some(NOW + 5)),
        (with_sidecar(201, 202), &replaced, None),
    ] {
        let status = status(&pod, std::slice::from_ref(secret), &Answers::default(), None);
        assert_eq!(status.final_expiry_seconds, expected, "{secret}");
    }
}

#[test]
fn fault_stays_while_its_evidence_is_lacking() {
    let pod = with_sidecar(0, 101);
    let failing = with(kv(1), "failure", json!("sealed"));
    let sealed = Content::Unavailable(String::new());
    let gone = Content::Gone(String::new());

    for (first, secret, second, expected) in [
        (present(1, 1, "k"), kv(1), sealed.clone(), Unknown),
        (present(2, 2, "k"), kv(1), sealed.clone(), Outdated),
        (present(2, 2, "k"), kv(1), Content::Denied, Outdated),
        (present(2, 2, "k"), kv(2), present(2, 2, "k"), Current),
        (gone.clone(), failing, sealed, Missing),
        (gone, kv(1), present(1, 1, "k"), Current),
    ] {
        let earlier = status(&pod, &[kv(1)], &answers("secret/db", first), None);
        let later = status(&pod, &[secret], &answers("secret/db", second.clone()), Some(&earlier));

        assert_eq!((later.state, later.is_unchecked), (expected, matches!(second, Content::Unavailable(_))));
    }
}

#[test]
fn denied_path_keeps_no_fault_of_another() {
    let pod = with_sidecar(0, 101);
    let other = with(kv(1), "source", json!("secret/other"));
    let mut all = answers("secret/db", present(2, 2, "k"));
    all.by_source.extend(answers("secret/other", Content::Denied).by_source);

    let earlier = status(&pod, &[kv(1), other.clone()], &all, None);
    assert_eq!((earlier.state, status(&pod, &[kv(2), other], &all, Some(&earlier)).state), (Outdated, Unknown));
}

#[test]
fn rotated_log_ends_no_fault_after_a_restart_in_place() {
    let answers = answers("secret/db", present(2, 2, "k"));
    let mut object = with_sidecar(0, 101);
    object["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"] = json!("");
    let mut pod = parse(&object).unwrap();
    pod.set_log(Ok(""));

    let later =
        |earlier: &Status| pod.status(&Selection::default(), &answers, Times::default(), Some(earlier)).unwrap();
    let outdated = status(&object, &[kv(1)], &answers, None);
    assert_eq!(later(&later(&outdated)).state, Outdated);

    // A sidecar without secrets never has a summary, so its fault ends when it runs again.
    object["status"]["containerStatuses"][1]["state"] = json!({"terminated": {"exitCode": 1}});
    let failing = status(&object, &[], &answers, None);
    assert_eq!((failing.state, later(&failing).state), (Failing, Unknown));
}

#[test]
fn evicted_pod_of_a_lost_node_is_not_unchecked() {
    for (deleted_at, is_unchecked) in [(Value::Null, true), (json!(time(1)), false)] {
        let mut object = with_sidecar(0, 101);
        object["metadata"]["deletionTimestamp"] = deleted_at;
        let mut pod = parse(&object).unwrap();
        pod.set_log(Err("no route to host"));

        let status = pod.status(&Selection::default(), &Answers::default(), Times::default(), None).unwrap();
        assert_eq!(status.is_unchecked, is_unchecked);
    }
}

#[test]
fn pod_of_another_vault_gets_no_refresh() {
    let mut pod = refreshable();
    push(&mut pod["spec"]["initContainers"][0]["env"], json!({"name": "VAULT_ADDR", "value": "https://other"}));

    for (mount, is_wanted) in [("kv_1", true), ("other", false)] {
        let value = refresh(&pod, &[with(kv(4), "mount", json!(mount))], &answers("secret/db", present(5, 5, "k")));
        assert_eq!(value.is_some(), is_wanted);
    }
}

#[test]
fn only_a_sidecar_knows_that_a_value_differs() {
    let answers = answers("secret/db", present(3, 3, "k"));
    let mut hourly = with_sidecar(0, 101);
    push(&mut hourly["spec"]["initContainers"][0]["env"], json!({"name": "SECRET_REFRESH_INTERVAL", "value": "1h"}));

    for (pod, secret, knows_only_version) in [
        (pod(&line(&kv(1))), kv(1), true),
        (with_sidecar(0, 101), kv(1), false),
        (hourly.clone(), kv(1), true),
        (hourly.clone(), with(kv(1), "isHeldBack", json!(true)), false),
        (hourly, changed(&variable(), [true, false]), false),
    ] {
        let status = status(&pod, std::slice::from_ref(&secret), &answers, None);
        assert_eq!((status.state, status.knows_only_version), (Outdated, knows_only_version), "{secret}");
    }
}

#[test]
fn stored_certificate_is_current_until_it_expires() {
    let answers = answers("secret/db", present(2, 2, "k"));

    for (expiry, state) in [(NOW + 1, Current), (NOW, Expired)] {
        let message = format!("{}\ncertificate-expires={expiry};", line(&kv(2)));
        let cut = pod(&message[..message.len() - 2]);

        for (pod, expected) in [
            (pod(&message), (state, Some(expiry))),
            (cut, (Current, None)),
            (with_sidecar(0, 101), (state, Some(expiry))),
        ] {
            let status = status(&pod, &[with(kv(2), "certificateExpiresSeconds", json!(expiry))], &answers, None);
            assert_eq!((status.state, status.certificate_expiry_seconds), expected);
        }
    }
}

#[test]
fn denied_mount_counts_if_the_pod_has_read_it() {
    for (message, expected) in [(line(&kv(1)), &["secret"][..]), (String::new(), &[])] {
        let status = status(&pod(&message), &[], &answers("secret/db", Content::Denied), None);
        assert_eq!(Vec::from_iter(status.denied_mounts), expected);
    }
}

#[test]
fn denied_mount_stays_until_vault_allows_it() {
    let pod = pod(&line(&kv(1)));
    let denied = status(&pod, &[], &answers("secret/db", Content::Denied), None);

    for (content, expected) in
        [(Content::NotAsked, 1), (Content::Unavailable("sealed".into()), 1), (Content::KvVersion1, 0)]
    {
        let status = status(&pod, &[], &answers("secret/db", content), Some(&denied));
        assert_eq!(status.denied_mounts.len(), expected);
    }
}
