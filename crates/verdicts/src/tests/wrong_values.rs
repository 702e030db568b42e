//! A pod has started with a warning, or its sidecar cannot write a new value.

use super::selection::wanted;
use super::watcher::status;
use super::*;
use crate::Advice;

const NOT_WRITTEN: &str = "the sidecar cannot write the new value";

#[test]
fn warning_of_a_wrong_value_is_a_fault() {
    let answers = answers("secret/db", present(2, 2, "k"));

    for (word, expected) in [
        ("edit-not-applied", Unresolved),
        ("of-another-version", Unknown),
        ("ciphertext", Current),
        ("path-conflict", Current),
        ("no-token-file", Current),
        ("certificate-expired", Current),
    ] {
        for mut pod in [pod(""), with_sidecar(0, 101)] {
            let message = format!("attempt=a\nexpires=9999999999\n{word}=PLACE\n{}\ncertificate-exp", line(&kv(2)));
            pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"] = json!(message);

            let verdict = verdict(&pod, &line(&kv(2)), present(2, 2, "k"));
            assert_eq!((verdict.state, verdict.detail.contains("PLACE")), (expected, expected != Current), "{word}");
            assert_eq!(status(&pod, &[kv(2)], &answers, None).state, expected, "{word}");
        }
    }
}

#[test]
fn summary_with_an_unknown_field_is_not_current() {
    let in_secret = line(&with(kv(2), "ofAnotherVersion", json!(true)));
    let in_summary = format!("secrets={}", json!({"sources": [kv(2)], "ofAnotherVersion": true}));

    for summary in [in_secret, in_summary] {
        let in_message = verdict(&pod(&summary), "", present(2, 2, "k"));
        let in_log = verdict(&with_sidecar(0, 101), &summary, present(2, 2, "k"));

        for found in [in_message, in_log] {
            assert_eq!((found.state, found.advice), (Unknown, Some(Advice::OtherRelease)), "{summary}");
        }
    }
}

#[test]
fn warning_concerns_only_a_selected_pod() {
    let pod = pod(&format!("edit-not-applied=secret/db\n{}", line(&kv(2))));

    for (path, expected) in [("secret/db", Some(Unresolved)), ("secret/other", None)] {
        let found = verdicts(&pod, "", &Selection::new(wanted("", path), "", false), &Answers::default(), None);
        assert_eq!(found.iter().map(|verdict| verdict.state).max(), expected, "{path}");
    }
}

#[test]
fn warning_of_a_further_init_container_counts() {
    let mut pod = pod(&line(&kv(2)));
    let message = format!("edit-not-applied=PLACE\n{}", line(&kv(2)));
    let ended = json!({"name": "second", "state": {"terminated": {"message": message}}});
    push(&mut pod["spec"]["initContainers"], json!({"name": "second"}));
    push(&mut pod["status"]["initContainerStatuses"], ended);

    assert_eq!(state(&pod, ""), Unresolved);
}

#[test]
fn unwritten_value_raises_a_certain_alert() {
    let unversioned = json!({"source": "secret/db", "kind": "unversioned"});
    let mut pod = with_sidecar(0, 101);
    push(&mut pod["spec"]["initContainers"][0]["env"], json!({"name": "SECRET_REFRESH_INTERVAL", "value": "1h"}));

    for (secret, content, expected) in [
        (kv(1), present(2, 2, "k"), Outdated),
        (kv(1), Content::Denied, Failing),
        (unversioned, Content::KvVersion1, Failing),
    ] {
        let secret = with(secret, "failure", json!(NOT_WRITTEN));

        let status = status(&pod, std::slice::from_ref(&secret), &answers("secret/db", content.clone()), None);
        assert_eq!((status.state, status.knows_only_version), (expected, false), "{secret}");

        let verdict = verdict(&pod, &line(&secret), content);
        assert!(verdict.detail.contains(NOT_WRITTEN), "{verdict:?}");
    }
}

#[test]
fn unwritten_value_stops_the_advice_to_restart() {
    let unwritten = json!({"source": "old/db", "kind": "unversioned", "failure": NOT_WRITTEN});
    let log = format!("secrets={}", json!({"sources": [changed(&variable(), [true, false]), unwritten]}));

    let verdict = verdict(&with_sidecar(0, 101), &log, present(2, 2, "k"));
    assert_eq!((verdict.state, verdict.advice), (Outdated, Some(Advice::SidecarLog)));
}
