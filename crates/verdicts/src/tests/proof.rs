//! What is evidence for `--prove`, and what leaves a doubt.

use super::*;
use crate::{Advice, ReleaseCheck, Rows, of_release};

pub(super) const PROVEN: (State, Option<Advice>) = (Current, None);

pub(super) fn outcome(object: &Value, log: &str) -> (State, Option<Advice>) {
    let verdict = verdict(object, log, present(2, 2, "k"));
    (verdict.state, verdict.advice)
}

/// Vault's clock is `lead` ahead of the user's.
fn since(changed: i64, lead: Option<i64>, object: &Value, log: &str) -> (State, Option<Advice>) {
    let answers = Answers { clock_lead_seconds: lead, ..answers("secret/db", Content::Denied) };
    let verdict = verdicts(object, log, &Selection::default(), &answers, Some(changed)).remove(0);
    (verdict.state, verdict.advice)
}

fn read_at(kind: &str, second: Option<i64>) -> String {
    line(&json!({"source": "secret/db", "kind": kind, "readSeconds": second}))
}

fn new_file() -> String {
    line(&changed(&json!({"file": {"directory": "/vault/secrets", "path": "password"}}), [false; 2]))
}

#[test]
fn only_the_newest_pin_is_proven() {
    for (number, detail) in [(1, "version 1 is pinned, and Vault has 2"), (2, "")] {
        let source = format!("secret/db?version={number}");
        let pod = pod(&line(&with(kv(number), "source", json!(source))));
        let answers = answers(&source, present(number, number, "k"));

        let verdict = verdicts(&pod, "", &Selection::default(), &answers, None).remove(0);
        assert_eq!((verdict.state, verdict.detail.as_str()), (if number == 2 { Current } else { Unproven }, detail));
        assert_eq!((verdict.version, verdict.vault_version), (Some(number), Some(2)));

        let in_release = of_release(&references::parse(&source).unwrap().source, Some("k"), false, &answers);
        assert!(matches!(in_release, ReleaseCheck::Checked(same) if same == verdict));
    }
}

#[test]
fn access_time_is_no_proof() {
    let log = line(&changed(&variable(), [true, true]));

    assert_eq!(outcome(&with_sidecar(200, 200), &log), (Unproven, Some(Advice::UncertainStart)));
    assert_eq!(outcome(&with_sidecar(201, 202), &log), PROVEN);
}

#[test]
fn waiting_container_may_already_run() {
    let mut pod = with_sidecar(0, 101);
    pod["status"]["containerStatuses"][0]["state"] = json!({"waiting": {}});

    assert_eq!(outcome(&pod, &line(&changed(&variable(), [true, false]))), (Unproven, Some(Advice::UncertainStart)));
    assert_eq!(outcome(&pod, &line(&kv(2))), PROVEN);
}

#[test]
fn new_file_needs_a_reload_of_each_container() {
    let url = "http://127.0.0.1:9090/reload";
    let mounts = json!([{"name": "files"}]);

    for (on_change, port, mounts_of_second, expected) in [
        ("", 9090, None, Some(Advice::MaybeUnread)),
        ("restart", 9090, None, Some(Advice::MaybeUnread)),
        (url, 80, None, None),
        (url, 9090, Some(json!([])), None),
        (url, 80, Some(json!([])), Some(Advice::MaybeNotReloaded)),
        (url, 9090, Some(mounts.clone()), Some(Advice::MaybeNotReloaded)),
    ] {
        let mut pod = with_sidecar(0, 101);
        push(&mut pod["spec"]["initContainers"][1]["env"], json!({"name": "ON_CHANGE", "value": on_change}));
        pod["spec"]["containers"] =
            json!([{"name": "app", "volumeMounts": mounts, "ports": [{"containerPort": port}]}]);

        if let Some(mounts) = &mounts_of_second {
            let status = with(pod["status"]["containerStatuses"][0].clone(), "name", json!("second"));
            push(&mut pod["spec"]["containers"], json!({"name": "second", "volumeMounts": mounts}));
            push(&mut pod["status"]["containerStatuses"], status);
        }

        assert_eq!(
            outcome(&pod, &new_file()),
            (if expected.is_some() { Unproven } else { Current }, expected),
            "{on_change} {port} {mounts_of_second:?}"
        );
    }
}

#[test]
fn value_passes_through_a_chain_of_init_containers() {
    for (main, expected) in [
        (json!({"volumeMounts": [{"name": "b"}]}), Outdated),
        (json!({"env": [{"valueFrom": {"fileKeyRef": {"volumeName": "b"}}}]}), Outdated),
        (json!({"volumeMounts": [{"name": "c"}]}), Current),
    ] {
        let mut pod = pod(&line(&kv(1)));
        let first = with(pod["spec"]["containers"][0].take(), "volumeMounts", json!([{"name": "a"}]));
        let second = json!({"name": "second", "volumeMounts": [{"name": "a", "readOnly": true}, {"name": "b"}]});
        pod["spec"]["containers"][0] = with(main, "name", json!("main"));

        for container in [first, second] {
            let status = json!({"name": container["name"], "state": {"terminated": {"startedAt": time(101)}}});
            push(&mut pod["status"]["initContainerStatuses"], status);
            push(&mut pod["spec"]["initContainers"], container);
        }

        assert_eq!(state(&pod, ""), expected);
    }
}

#[test]
fn read_after_the_stated_change_is_evidence() {
    for (kind, unproven, of_sidecar) in [
        ("unversioned", Unknown, Advice::RefreshAfterTime),
        ("staticRole", Unknown, Advice::RefreshAfterTime),
        ("lease", Unproven, Advice::ReplaceLease),
        ("certificate", Unproven, Advice::RestartAfterTime),
        ("expiring", Unproven, Advice::RestartAfterTime),
    ] {
        let summary = read_at(kind, Some(500));

        for (pod, advice) in [(pod(&summary), Advice::RestartAfterTime), (with_sidecar(0, 101), of_sidecar)] {
            let unstated = verdict(&pod, &summary, Content::Denied);
            assert!(unstated.state == unproven && unstated.is_unprovable(), "{unstated:?}");

            assert_eq!(since(497, Some(0), &pod, &summary), PROVEN, "{kind}");
            assert_eq!(since(498, Some(0), &pod, &summary), (unproven, Some(advice)), "{kind}");
        }
    }
}

#[test]
fn wrong_clock_of_the_user_proves_nothing() {
    let pod = pod(&read_at("unversioned", Some(500)));

    for (lead, last_proven) in [(Some(200), 297), (Some(-200), 497), (None, 437)] {
        assert_eq!(since(last_proven, lead, &pod, ""), PROVEN);
        assert_eq!(since(last_proven + 1, lead, &pod, "").0, Unknown);
    }
}

#[test]
fn termination_message_has_one_time_for_all_reads() {
    let summary = json!({"sources": [{"source": "secret/db", "kind": "unversioned"}], "readSeconds": 500});

    assert_eq!(since(497, Some(0), &pod(&format!("secrets={summary}")), ""), PROVEN);
}

#[test]
fn read_without_a_time_follows_the_start() {
    let summary = read_at("unversioned", None);
    assert_eq!(since(39, Some(0), &pod(&summary), ""), PROVEN);
    assert_eq!(since(40, Some(0), &pod(&summary), "").0, Unknown);

    let mut restarted_in_place = with_sidecar(0, 101);
    restarted_in_place["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"] = json!("");
    assert_eq!(since(0, Some(0), &restarted_in_place, &summary), (Unknown, Some(Advice::RestartAfterTime)));
}

#[test]
fn static_role_is_compared_with_its_last_rotation() {
    let without_time = json!({"source": "secret/db", "kind": "staticRole"});
    let role = with(without_time.clone(), "rotatedMicros", json!(99_000_000));
    let elsewhere = with(role.clone(), "mount", json!("other"));

    for (secret, rotated, expected) in [
        (&role, 99, Current),
        (&role, 100, Outdated),
        (&role, 10, Outdated),
        (&elsewhere, 100, Unknown),
        (&without_time, 39, Current),
        (&without_time, 40, Unknown),
        (&without_time, 160, Unknown),
        (&without_time, 161, Outdated),
    ] {
        let verdict = verdict(&pod(&line(secret)), "", Content::StaticRole { rotated_micros: rotated * 1_000_000 });
        assert_eq!((verdict.state, verdict.is_proven()), (expected, expected == Current), "{secret} {rotated}");
    }
}

#[test]
fn pod_without_a_node_holds_nothing() {
    let mut pod = with(pod(""), "status", json!({}));
    assert_eq!(outcome(&pod, ""), (Unknown, Some(Advice::Starting)));

    pod["spec"]["nodeName"] = json!("");
    assert_eq!(outcome(&pod, ""), PROVEN);
    assert_eq!(verdict(&pod, "", present(2, 2, "other")).state, Missing);
}

#[test]
fn row_has_its_doubt_first_and_the_earliest_expiry() {
    let name = parse(&pod("")).unwrap().name;
    let mut rows = Rows::default();

    rows.add(&name, Some("a"), Verdict { detail: "z".to_owned(), ..Verdict::PROVEN });
    for (pod_name, expires) in [("b", 86_400), ("c", 90_000)] {
        let lease = json!({"source": "secret/db", "kind": "lease", "expiresSeconds": expires});
        rows.add(&name, Some(pod_name), verdict(&pod(&line(&lease)), "", Content::NotAsked));
    }

    let row = json!(rows.finish()[0]);
    assert_eq!(json!([row["state"], row["proven"], row["secrets"][1]["proven"]]), json!(["unproven", false, true]));
    assert_eq!(row["secrets"][0]["pods"], json!(["b", "c"]));
    assert_eq!(row["secrets"][0]["expiresAt"], "1970-01-02T00:00:00Z");
}

#[test]
fn doubt_is_worse_than_a_proof_and_is_not_called_current() {
    let doubt = Verdict::doubt("a doubt", Advice::Restart);
    assert!(Verdict::PROVEN.state < doubt.state && doubt.state < Unknown);

    assert_eq!((doubt.state.to_string().as_str(), &json!(doubt)["state"]), ("unproven", &json!("unproven")));
}
