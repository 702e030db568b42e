//! The init container finishes at second 100, and the clock shows 10,000. The summaries are JSON, which fixes their format.

mod all_keys;
mod hand_written;
mod optional;
mod pairs;
mod proof;
mod selection;
mod store;
mod watcher;
mod written;
mod wrong_values;

use references::summary::Version;
use serde_json::{Value, json};

use crate::State::{Current, Expired, Failing, Missing, Outdated, Unknown, Unproven, Unresolved};
use crate::{Answer, Answers, Content, Pod, Selection, State, Times, Verdict};

const NOW: i64 = 10_000;

fn time(second: i64) -> String {
    jiff::Timestamp::from_second(second).unwrap().to_string()
}

fn kv(number: i64) -> Value {
    json!({"source": "secret/db", "kind": "versioned", "mount": "kv_1", "version": {"number": number, "createdMicros": number}})
}

fn with(mut object: Value, field: &str, value: Value) -> Value {
    object[field] = value;
    object
}

fn push(list: &mut Value, item: Value) {
    list.as_array_mut().unwrap().push(item);
}

fn line(secret: &Value) -> String {
    format!("secrets={}", json!({"sources": [secret]}))
}

fn present(number: i64, created_micros: i64, key: &str) -> Content {
    Content::Present { version: Version { number, created_micros }, keys: Some(json!({key: null})) }
}

fn pod(message: &str) -> Value {
    let variable = json!({"name": "PASSWORD", "valueFrom": {"fileKeyRef": {"path": "app.env", "key": "PASSWORD"}}});
    json!({
        "metadata": {"name": "web", "annotations": {"pod.boostport.com/vault-init-container": "vault-init"}},
        "spec": {
            "nodeName": "node",
            "initContainers": [{"name": "vault-init", "env": [{"name": "SECRET_ENV", "value": "app/PASSWORD=secret/db#k"}]}],
            "containers": [{"name": "app", "env": [variable]}],
        },
        "status": {
            "initContainerStatuses": [{"name": "vault-init", "state": {"terminated": {"message": message, "startedAt": time(99), "finishedAt": time(100)}}}],
            "containerStatuses": [{"name": "app", "state": {"running": {"startedAt": time(101)}}}],
        },
    })
}

/// The application has restarted between these two seconds.
fn with_sidecar(exited: i64, started: i64) -> Value {
    let mut pod = pod(&line(&kv(1)));
    let init = pod["spec"]["initContainers"][0].clone();

    let mounts = json!([{"name": "files", "mountPath": "/vault/secrets"}]);
    pod["spec"]["initContainers"] =
        json!([init, {"name": "keep", "args": ["keep"], "env": init["env"], "volumeMounts": mounts}]);
    pod["status"]["containerStatuses"] = json!([
        {"name": "app", "state": {"running": {"startedAt": time(started)}}, "lastState": {"terminated": {"finishedAt": time(exited)}}},
        {"name": "keep", "state": {"running": {}}},
    ]);

    pod
}

/// The place has changed from version 1 to 2 at second 200.5.
fn changed(place: &Value, [first_was_read, second_was_read]: [bool; 2]) -> Value {
    let periods = json!([
        {"sinceMillis": 0, "version": 1, "isLatest": false, "wasRead": first_was_read},
        {"sinceMillis": 200_500, "version": 2, "isLatest": true, "wasRead": second_was_read},
    ]);
    with(kv(2), "changes", json!([{"place": place, "periods": periods}]))
}

fn variable() -> Value {
    json!({"variable": {"container": "app", "name": "PASSWORD"}})
}

fn parse(object: &Value) -> Option<Pod> {
    Pod::of(&serde_json::from_value(object.clone()).unwrap())
}

fn answers(source: &str, content: Content) -> Answers {
    let answer = Answer { mount: Some("kv_1".to_owned()), content, newest_version: Some(2) };

    Answers { by_source: [(source.to_owned(), answer)].into(), clock_lead_seconds: Some(0), ..Answers::default() }
}

fn verdicts(
    object: &Value,
    log: &str,
    selection: &Selection,
    answers: &Answers,
    changed_seconds: Option<i64>,
) -> Vec<Verdict> {
    let mut pod = parse(object).unwrap();
    if pod.log_to_read(selection).is_some() {
        pod.set_log(Ok(log));
    }

    pod.verdicts(selection, answers, Times { now_seconds: NOW, changed_seconds })
}

fn verdict(object: &Value, log: &str, content: Content) -> Verdict {
    verdicts(object, log, &Selection::default(), &answers("secret/db", content), None).into_iter().max().unwrap()
}

fn state(object: &Value, log: &str) -> State {
    verdict(object, log, present(2, 2, "k")).state
}

#[test]
fn pod_without_sidecar_is_compared_with_vault() {
    for (content, state, detail) in [
        (present(4, 4, "k"), Current, ""),
        (present(5, 5, "k"), Outdated, "PASSWORD has version 4, and Vault has 5"),
        (present(3, 3, "k"), Outdated, "PASSWORD has version 4, and Vault has 3"),
        (present(4, 9, "k"), Outdated, "PASSWORD has version 4, which Vault has deleted and written again"),
        (present(5, 5, "other"), Missing, "version 5 has no key k"),
        (Content::Gone("gone".into()), Missing, "gone"),
        (Content::Denied, Unknown, "PASSWORD has version 4, but Vault denies your token (403), or the mount is gone"),
        (Content::NotAsked, Unknown, "PASSWORD has version 4, but you have no token for Vault"),
    ] {
        let verdict = verdict(&pod(&line(&kv(4))), "", content);
        assert_eq!((verdict.state, verdict.detail.as_str()), (state, detail));
    }
}

#[test]
fn another_vault_proves_nothing() {
    let pod = pod(&line(&with(kv(1), "mount", json!("kv_2"))));
    for content in [present(1, 9, "k"), present(2, 2, "k"), Content::Gone(String::new())] {
        assert!(verdict(&pod, "", content).is_unprovable());
    }
}

#[test]
fn kind_and_expiry_decide_without_versions() {
    for (kind, expires, expected) in [
        ("lease", NOW + 1, Unproven),
        ("lease", NOW, Expired),
        ("expiring", NOW + 1, Unproven),
        ("staticRole", NOW + 1, Unknown),
        ("staticRole", 200, Expired),
        ("unversioned", NOW + 1, Unknown),
        ("ofALaterRelease", NOW + 1, Unknown),
    ] {
        let secret = json!({"source": "secret/db", "kind": kind, "expiresSeconds": expires});
        assert_eq!(state(&pod(&line(&secret)), ""), expected, "{kind}");
    }
}

#[test]
fn no_cut_summary_is_current() {
    let whole = line(&kv(2));
    for length in 0..whole.len() {
        assert_eq!(state(&pod(&whole[..length]), ""), Unknown);
        assert_eq!(state(&with_sidecar(0, 101), &whole[..length]), Unknown);
    }
    assert_eq!(state(&with_sidecar(0, 101), &format!("{whole}\n{}", &whole[..20])), Unknown);
}

#[test]
fn pod_without_a_summary_is_unknown() {
    assert_eq!(state(&pod("attempt=a"), ""), Unknown);
    assert_eq!(verdict(&pod("expires=2000"), "", Content::Denied).state, Unknown);
    assert_eq!(verdict(&pod(""), "", present(2, 101_000_000, "k")).state, Unknown);
}

#[test]
fn variable_has_the_value_of_its_containers_start() {
    for (exited, started, reads, expected) in [
        (0, 101, [true, false], Outdated),
        // A backup has read the file.
        (0, 101, [true, true], Outdated),
        (201, 202, [false, false], Current),
        (200, 200, [true, false], Outdated),
        (200, 200, [true, true], Unproven),
        (150, 300, [false, false], Unknown),
    ] {
        let state = state(&with_sidecar(exited, started), &line(&changed(&variable(), reads)));
        assert_eq!(state, expected, "{exited} {started} {reads:?}");
    }
}

#[test]
fn only_a_mounted_file_keeps_its_old_value() {
    let secret = changed(&json!({"file": {"directory": "/vault/secrets", "path": "db/password"}}), [false; 2]);
    for (field, sub_path, expected, words) in [
        ("subPath", "", Unproven, "may not have read it"),
        ("subPath", "db/", Unproven, "may not have read it"),
        ("subPath", "./db/password", Outdated, "db/password has version 1, and Vault has 2"),
        ("subPath", "db/pass", Current, ""),
        ("subPathExpr", "$(A)", Unknown, "has changed"),
    ] {
        let mut pod = with_sidecar(0, 101);
        pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "files", field: sub_path}]);

        let verdict = verdict(&pod, &line(&secret), present(2, 2, "k"));
        assert!(verdict.state == expected && verdict.detail.contains(words), "{sub_path}: {verdict:?}");

        if sub_path.is_empty() {
            assert_eq!(
                state(&pod, &format!("secrets={}", json!({"sources": [secret], "awaitsReaction": true}))),
                Outdated
            );
        }
    }
}

#[test]
fn exit_in_the_second_of_a_change_is_unknown() {
    let secret = changed(&json!({"file": {"directory": "/vault/secrets", "path": "db/password"}}), [false; 2]);

    for (exited, expected) in [(200, Unknown), (201, Current)] {
        let mut pod = with_sidecar(exited, 202);
        pod["spec"]["containers"][0]["volumeMounts"] = json!([{"name": "files", "subPath": "db/password"}]);

        assert_eq!(state(&pod, &line(&secret)), expected, "{exited}");
    }
}

#[test]
fn finished_init_container_counts_if_it_could_write() {
    for (is_read_only, expected) in [(true, Current), (false, Unknown)] {
        let mut pod = with_sidecar(0, 101);
        let migration =
            with(pod["spec"]["containers"][0].take(), "volumeMounts", json!([{"name": "a", "readOnly": is_read_only}]));
        pod["spec"]["initContainers"].as_array_mut().unwrap().push(migration);
        pod["spec"]["containers"] = json!([{"name": "main", "volumeMounts": [{"name": "a"}]}]);
        pod["status"]["containerStatuses"][0]["state"] = json!({"terminated": {"startedAt": time(101)}});
        assert_eq!(state(&pod, &line(&changed(&variable(), [true, false]))), expected);
    }
}

#[test]
fn lease_is_unknown_until_the_refresh_is_done() {
    let mut pod = with_sidecar(0, 101);
    pod["metadata"]["annotations"]["pod.boostport.com/vault-refresh"] = json!("a");
    for (done, expected) in [(None, Unknown), (Some(1), Unknown), (Some(0xe40c_292c_u32), Unproven)] {
        let summary = json!({"sources": [{"source": "secret/db", "kind": "lease"}], "refresh": done});
        assert_eq!(state(&pod, &format!("secrets={summary}")), expected);
    }
}

#[test]
fn failures_of_both_containers_are_reported() {
    assert_eq!(state(&with_sidecar(0, 101), &line(&with(kv(2), "failure", json!("sealed")))), Failing);
    for (list, index) in [("initContainerStatuses", 0), ("containerStatuses", 1)] {
        let mut pod = with_sidecar(0, 101);
        pod["status"][list][index]["state"] = json!({"terminated": {"exitCode": 10}});
        assert_eq!(state(&pod, &line(&kv(2))), Failing);
    }
}

#[test]
fn failed_start_shows_each_cause() {
    let mut pod = pod("secret: Cannot write A: no key. Add it. Cannot write B: too long. Change it.");
    pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["exitCode"] = json!(10);

    let detail = verdict(&pod, "", present(2, 2, "k")).detail;
    assert!(detail.ends_with("exited with 10: Cannot write A: no key. Cannot write B: too long"), "{detail}");
}

#[test]
fn unlabelled_pod_with_a_reference_is_unresolved() {
    let plain = |value| json!({"spec": {"containers": [{"name": "app", "env": [{"name": "A", "value": value}]}]}});
    assert_eq!(state(&plain("a${vault:secret/db#k}"), ""), Unresolved);
    assert!(parse(&plain("vault:8200/ui")).is_none());
    let ignoring = json!({"annotations": {"pod.boostport.com/vault-unresolved-references": "ignore"}});
    assert!(parse(&with(plain("vault:secret/db#k"), "metadata", ignoring)).is_none());
}

#[test]
fn nested_key_is_found_as_the_pod_finds_it() {
    let keys = json!({"db": {"password": null, "ca.crt": null}, "a.b": null});
    let content = Content::Present { version: Version { number: 1, created_micros: 1 }, keys: Some(keys) };
    for (key, exists) in [("db.password", true), ("db.ca.crt", true), ("a.b", true), ("db.user", false), ("a", false)] {
        assert_eq!(content.version_with([key].into_iter()).is_ok(), exists, "{key}");
    }
}

#[test]
fn pod_of_bank_vaults_is_known_but_gets_no_proof() {
    let spec = json!({"containers": [{"name": "app", "env": [{"name": "A", "value": "vault:secret/db#k"}]}]});
    let annotated = |name: &str, value: &str| json!({format!("vault.security.banzaicloud.io/{name}"): value});

    for (metadata, is_ours) in [
        (json!({"annotations": annotated("vault-role", "web")}), false),
        (json!({"annotations": {"secrets-webhook.security.bank-vaults.io/provider": "bao"}}), false),
        (json!({"annotations": annotated("mutate", "skip")}), true),
        (
            json!({"annotations": annotated("vault-role", "web"), "labels": {"pod.boostport.com/vault-role": "web"}}),
            true,
        ),
    ] {
        let pod = json!({"metadata": metadata, "spec": spec});
        let object: crate::PodObject = serde_json::from_value(pod.clone()).unwrap();
        assert_eq!((object.is_only_for_bank_vaults(), state(&pod, "")), (!is_ours, Unresolved), "{metadata}");
    }
}

#[test]
fn container_that_cannot_start_has_no_log() {
    let mut pod = pod("");
    pod["metadata"]["labels"] = json!({"pod.boostport.com/vault-approle": "shop.wbe"});
    let role_id =
        json!({"name": "VAULT_ROLE_ID", "valueFrom": {"configMapKeyRef": {"name": "role-ids", "key": "shop.wbe"}}});
    push(&mut pod["spec"]["initContainers"][0]["env"], role_id);

    for (message, words, advice) in [
        (
            "couldn't find key shop.wbe in ConfigMap shop/role-ids",
            "vault-approle asks for shop.wbe",
            crate::Advice::AddApplication,
        ),
        ("container has runAsNonRoot and image will run as root", "cannot start", crate::Advice::DescribePod),
    ] {
        let waiting = json!({"reason": "CreateContainerConfigError", "message": message});
        pod["status"]["initContainerStatuses"][0]["state"] = json!({"waiting": waiting});

        let verdict = verdict(&pod, "", present(2, 2, "k"));
        assert!(
            verdict.state == Failing && verdict.detail.contains(words) && verdict.advice == Some(advice),
            "{verdict:?}"
        );
    }
}

#[test]
fn answer_from_a_cache_proves_nothing() {
    let role = json!({"source": "secret/db", "kind": "staticRole", "mount": "kv_1", "rotatedMicros": 4});

    for (secret, content) in [(kv(2), present(2, 2, "k")), (role, Content::StaticRole { rotated_micros: 4 })] {
        for (is_from_cache, expected) in [(false, Current), (true, Unproven)] {
            let answers = Answers { is_from_cache, ..answers("secret/db", content.clone()) };
            let found = verdicts(&pod(&line(&secret)), "", &Selection::default(), &answers, None);

            assert_eq!((found[0].state, found[0].is_unprovable()), (expected, is_from_cache), "{secret}");
        }
    }
}

#[test]
fn read_in_vaults_future_proves_nothing() {
    for (kind, ahead, expected) in [("unversioned", 60, Current), ("unversioned", 61, Unknown), ("lease", 61, Unproven)]
    {
        let secret = json!({"source": "secret/db", "kind": kind, "readSeconds": NOW + ahead});
        let answers = answers("secret/db", Content::KvVersion1);

        assert_eq!(verdicts(&pod(&line(&secret)), "", &Selection::default(), &answers, Some(NOW))[0].state, expected);
    }
}

#[test]
fn lease_that_the_sidecar_is_replacing_needs_only_a_wait() {
    let lease = json!({"source": "secret/db", "kind": "lease", "expiresSeconds": 1});
    let failing = with(lease.clone(), "failure", json!("sealed"));

    for (secret, advice) in [(lease, crate::Advice::AwaitRenewal), (failing, crate::Advice::SidecarLog)] {
        let verdict = verdict(&with_sidecar(0, 101), &line(&secret), Content::OtherEngine);
        assert_eq!((verdict.state, verdict.advice), (Expired, Some(advice)));
    }
}
