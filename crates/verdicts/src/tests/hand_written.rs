//! Pods that the policy has not written, or that a user has edited.

use super::proof::{PROVEN, outcome};
use super::selection::wanted;
use super::*;
use crate::Advice;

fn set_message(pod: &mut Value, message: &str) {
    pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"] = json!(message);
}

fn add_finished(pod: &mut Value, container: Value, message: &str) {
    let status = json!({"name": container["name"], "state": {"terminated": {"message": message}}});

    push(&mut pod["spec"]["initContainers"], container);
    push(&mut pod["status"]["initContainerStatuses"], status);
}

fn second_init(line: &str) -> Value {
    json!({"name": "second", "env": [{"name": "VAULT_AUTH_ROLE"}, {"name": "SECRET_ENV", "value": line}]})
}

/// The annotation is `files`.
fn files_of_annotation() -> Value {
    json!({"name": "SECRET_FILES", "valueFrom": {"fieldRef": {"fieldPath": "metadata.annotations['files']"}}})
}

/// Both of our containers have only `envFrom`.
fn with_env_from() -> Value {
    let mut pod = with_sidecar(0, 101);
    pod["spec"]["initContainers"][1]["restartPolicy"] = json!("Always");

    for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
        container["image"] = json!("registry:5000/init:1.2.3");
        container["env"] = json!([]);
        container["envFrom"] = json!([{}]);
    }
    pod
}

fn outcomes(object: &Value, log: Result<&str, &str>, selection: &Selection) -> Vec<(State, Option<Advice>)> {
    let mut pod = parse(object).unwrap();
    if pod.log_to_read(selection).is_some() {
        pod.set_log(log);
    }

    let verdicts = pod.verdicts(selection, &Answers::default(), Times::default());
    verdicts.iter().map(|verdict| (verdict.state, verdict.advice)).collect()
}

#[test]
fn summary_decides_for_a_hand_written_pod() {
    let selection = Selection::new(wanted("", "secret/"), "", false);
    let answers = answers("secret/db", present(2, 2, "k"));

    for env in [
        json!([{"name": "SECRET_ENV", "value": "app/PASSWORD=secret/$(STAGE)#k"}]),
        json!([{"name": "SECRET_ENV", "value": "app/PASSWORD=secret/db#$(KEY)"}]),
        json!([{"name": "SECRET_ENV", "value": "$(LINES)"}]),
        json!([{"name": "SECRET_ENV", "valueFrom": {"configMapKeyRef": {}}}]),
        json!([]),
    ] {
        let mut pod = with_sidecar(0, 101);
        pod["metadata"]["annotations"] = json!({});
        for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
            container["env"] = env.clone();
            container["envFrom"] = json!([{}]);
        }

        let verdicts = verdicts(&pod, &line(&kv(2)), &selection, &answers, None);
        assert!(verdicts.len() == 1 && verdicts[0].is_proven(), "{env}: {verdicts:?}");
    }
}

#[test]
fn empty_list_of_files_names_no_secret() {
    for (variable, message) in [
        (json!({"value": "\n# none\n"}), ""),
        (json!({"valueFrom": {"fieldRef": {"fieldPath": "metadata.annotations['absent']"}}}), ""),
        (json!({"valueFrom": {"configMapKeyRef": {}}}), r#"secrets={"sources":[]}"#),
    ] {
        let mut pod = pod(message);
        pod["spec"]["initContainers"][0]["env"] = json!([with(variable, "name", json!("SECRET_FILES"))]);

        assert_eq!(verdicts(&pod, "", &Selection::default(), &Answers::default(), None), []);
    }
}

#[test]
fn application_with_the_word_keep_is_no_sidecar() {
    let mut pod = pod(&line(&kv(1)));
    let app = &mut pod["spec"]["containers"][0];
    app["image"] = json!("app");
    app["args"] = json!(["--on-conflict", "keep"]);
    app["envFrom"] = json!([{}]);

    assert_eq!(state(&pod, ""), Outdated);

    let app = pod["spec"]["containers"][0].clone();
    let migration = json!({"name": "migrate", "image": "app", "envFrom": [{}]});
    let sidecar = with(app, "restartPolicy", json!("Always"));
    assert!(parse(&json!({"spec": {"initContainers": [migration, sidecar]}})).is_none());
}

#[test]
fn variable_that_the_sidecar_lacks_stays_old() {
    for path in ["secret/db", "secret/other"] {
        let mut pod = with_sidecar(0, 101);
        pod["spec"]["initContainers"][1]["env"] = json!([{"name": "SECRET_FILES", "value": format!("a={path}#k")}]);

        let log = line(&with(kv(2), "source", json!(path)));
        let selection = Selection::new(wanted("", "secret/db"), "", true);
        let verdicts = verdicts(&pod, &log, &selection, &answers("secret/db", present(2, 2, "k")), None);

        let worst = verdicts.into_iter().max().unwrap();
        assert_eq!((worst.state, worst.advice), (Unknown, Some(Advice::Restart)), "{path}");
    }
}

#[test]
fn second_init_container_of_ours_counts() {
    let plain = json!({"name": "second"});
    let unlisted = (Unproven, Some(Advice::OtherInitList));

    for (container, message, expected) in [
        (&plain, line(&kv(2)).as_str(), PROVEN),
        (&plain, &line(&kv(1)), (Outdated, Some(Advice::Restart))),
        (&plain, "secrets={", unlisted),
        (&plain, "secrets=3 checked", PROVEN),
        (&plain, "secrets={'db': 'ok'}", PROVEN),
        (&second_init("app/B=secret/db#k"), "", unlisted),
    ] {
        let mut pod = pod(&line(&kv(2)));
        add_finished(&mut pod, container.clone(), message);

        assert_eq!(outcome(&pod, ""), expected, "{message}");
    }
}

#[test]
fn lease_of_a_second_init_container_may_expire() {
    let lease = line(&json!({"source": "db/creds/a", "kind": "lease", "expiresSeconds": 200}));
    let variable = json!({"valueFrom": {"fileKeyRef": {"path": "migrate.env", "key": "B"}}});

    for (mut pod, reader, expected) in [
        (pod(&line(&kv(2))), "app", (Expired, Some(Advice::Restart))),
        (pod(&line(&kv(2))), "migrate", PROVEN),
        // The sidecar has no line for this lease, so nothing renews it.
        (with_sidecar(0, 101), "app", (Expired, Some(Advice::Restart))),
    ] {
        add_finished(&mut pod, second_init(&format!("{reader}/B=db/creds/a#k")), &lease);
        add_finished(&mut pod, json!({"name": "migrate", "env": [variable]}), "");

        assert_eq!(outcome(&pod, &line(&kv(2))), expected);
    }
}

#[test]
fn log_counts_if_nothing_else_shows_a_secret() {
    for message in ["", "secrets={"] {
        let mut pod = with_sidecar(0, 101);
        set_message(&mut pod, message);
        for container in pod["spec"]["initContainers"].as_array_mut().unwrap() {
            container["env"] = json!([]);
            container["envFrom"] = json!([{}]);
        }

        assert_eq!(state(&pod, &line(&kv(1))), Outdated);

        pod["metadata"]["annotations"] = json!({});
        pod["spec"]["initContainers"][1]["restartPolicy"] = json!("Always");
        assert_eq!(state(&pod, &line(&kv(1))), Outdated);
    }
}

#[test]
fn hidden_lines_without_a_summary_are_a_doubt() {
    let of_token = json!([{"name": "SECRET_ENV"}, {"name": "SECRET_FILES"}]);
    let hidden = [(Unproven, Some(Advice::HiddenReferences))];

    for mut object in [pod(""), with_sidecar(0, 101)] {
        for (env, message, expected) in
            [(&json!([]), "", &hidden[..]), (&of_token, "", &[]), (&json!([]), r#"secrets={"sources":[]}"#, &[])]
        {
            set_message(&mut object, message);
            for container in object["spec"]["initContainers"].as_array_mut().unwrap() {
                container["env"] = env.clone();
                container["envFrom"] = json!([{}]);
            }

            assert_eq!(outcomes(&object, Ok(""), &Selection::default()), expected, "{env} {message}");
        }
    }
}

#[test]
fn doubt_about_hidden_lines_names_the_cause() {
    let mut pod = with_env_from();
    set_message(&mut pod, "");
    let all = Selection::default();

    assert_eq!(outcomes(&pod, Err("403"), &all), [(Unproven, Some(Advice::LogAccess))]);
    assert_eq!(outcomes(&pod, Ok("secrets={"), &all), [(Unproven, Some(Advice::RotatedLog))]);

    pod["status"]["initContainerStatuses"][0]["state"] = json!({"terminated": {"exitCode": 1}});
    assert_eq!(outcomes(&pod, Ok(""), &all), [(Unproven, Some(Advice::InitLog))]);
}

#[test]
fn sidecar_belongs_to_the_container_with_its_volumes() {
    let mut pod = with_env_from();
    pod["metadata"]["annotations"] = json!({});
    pod["spec"]["initContainers"][0]["volumeMounts"] = json!([{"name": "files"}]);
    pod["spec"]["initContainers"][1]["image"] = json!("registry:5000/init:0.8.1@sha256:1");

    let token = json!({"name": "token", "image": "registry:5000/init:1.2.3", "envFrom": [{"prefix": "A"}]});
    pod["spec"]["initContainers"].as_array_mut().unwrap().insert(0, token);
    let status = json!({"name": "token", "state": {"terminated": {"message": r#"secrets={"sources":[]}"#}}});
    push(&mut pod["status"]["initContainerStatuses"], status);

    for message in [line(&kv(1)).as_str(), ""] {
        set_message(&mut pod, message);
        assert_eq!(outcome(&pod, &line(&kv(2))), PROVEN);
    }
}

#[test]
fn second_pair_that_has_restarted_in_place_counts() {
    let mut pod = with_env_from();
    let second = with(pod["spec"]["initContainers"][0].clone(), "name", json!("second"));
    add_finished(&mut pod, second, "");

    let all = outcomes(&pod, Ok(&line(&kv(2))), &Selection::default());
    assert_eq!(all, [(Unknown, Some(Advice::NoVault)), (Unproven, Some(Advice::OtherInitList))]);
}

#[test]
fn second_pair_does_not_replace_the_first() {
    let mut pod = with_sidecar(0, 101);
    pod["metadata"]["annotations"] = json!({});
    push(&mut pod["spec"]["initContainers"][0]["env"], json!({"name": "VAULT_AUTH_ROLE"}));
    pod["spec"]["initContainers"][1]["env"] = pod["spec"]["initContainers"][0]["env"].clone();

    for (index, name) in ["second", "second-keep"].into_iter().enumerate() {
        let container = with(with_env_from()["spec"]["initContainers"][index].take(), "name", json!(name));
        add_finished(&mut pod, container, ["secrets={", ""][index]);
    }
    assert_eq!(outcome(&pod, &line(&kv(2))), (Unproven, Some(Advice::OtherInitList)));

    pod["status"]["initContainerStatuses"][0]["state"] = json!({"terminated": {"exitCode": 1}});
    assert_eq!(state(&pod, ""), Failing);
}

#[test]
fn removed_annotation_may_have_left_its_files() {
    for (restarts, expected) in [(0, PROVEN), (1, (Unproven, Some(Advice::UncertainStart)))] {
        let mut pod = pod(&line(&kv(2)));
        push(&mut pod["spec"]["initContainers"][0]["env"], files_of_annotation());
        pod["status"]["initContainerStatuses"][0]["restartCount"] = json!(restarts);

        assert_eq!(outcome(&pod, ""), expected);
    }
}

#[test]
fn path_of_a_removed_line_needs_a_summary() {
    let selection = Selection::new(wanted("", "secret/removed"), "", true);
    let mut pod = pod("secrets={");
    pod["metadata"]["annotations"]["files"] = json!("a=secret/db#k");
    push(&mut pod["spec"]["initContainers"][0]["env"], files_of_annotation());
    assert_eq!(outcomes(&pod, Ok(""), &selection), [(Unproven, Some(Advice::CutList))]);

    pod["status"]["initContainerStatuses"][0]["state"] = json!({"running": {}});
    assert_eq!(outcomes(&pod, Ok(""), &selection), []);
}

#[test]
fn sidecar_may_have_a_secret_of_its_own() {
    let mut pod = with_sidecar(0, 101);
    set_message(&mut pod, r#"secrets={"sources":[]}"#);
    pod["spec"]["initContainers"][0]["env"] = json!([{"name": "SECRET_ENV"}]);

    assert_eq!(state(&pod, &line(&kv(1))), Outdated);
    assert_eq!(outcome(&pod, ""), (Unproven, Some(Advice::HiddenReferences)));
}

#[test]
fn removed_line_may_have_left_a_file() {
    let field = json!({"fieldRef": {"fieldPath": "metadata.annotations['files']"}});
    let lease = json!({"source": "secret/db", "kind": "lease", "expiresSeconds": 200, "readSeconds": 100});

    for (secret, changed, of_annotation) in [
        (kv(1), None, Some(Advice::Restart)),
        (kv(2), None, None),
        (lease.clone(), None, Some(Advice::UnseenRevocation)),
        (lease, Some(50), None),
    ] {
        for (files, expected) in [
            (json!({"value": ""}), None),
            (json!({"valueFrom": field}), of_annotation),
            (json!({"valueFrom": {"configMapKeyRef": {}}}), of_annotation),
        ] {
            let mut pod = pod(&line(&secret));
            let migration = pod["spec"]["containers"][0].clone();
            pod["spec"]["containers"] = json!([{"name": "main"}]);
            pod["status"]["containerStatuses"][0]["name"] = json!("main");
            add_finished(&mut pod, migration, "");
            push(&mut pod["spec"]["initContainers"][0]["env"], with(files, "name", json!("SECRET_FILES")));

            let answers = answers("secret/db", present(2, 2, "k"));
            let verdict = verdicts(&pod, "", &Selection::default(), &answers, changed).remove(0);
            assert_eq!((verdict.state <= Unproven, verdict.advice), (true, expected), "{secret}");
        }
    }
}

#[test]
fn variable_that_the_sidecar_lacks_needs_a_summary() {
    let mut pod = with_sidecar(0, 101);
    set_message(&mut pod, "");
    pod["spec"]["initContainers"][1]["env"] = json!([{"name": "SECRET_FILES", "value": "a=secret/db#k"}]);

    assert_eq!(outcome(&pod, &line(&kv(2))), (Unproven, Some(Advice::SameSettings)));
}

#[test]
fn restart_does_not_help_a_sidecar_with_other_lines() {
    let mut pod = with_env_from();
    pod["spec"]["initContainers"][1]["envFrom"] = json!([{"prefix": "A"}]);

    let log = line(&changed(&variable(), [true, false]));
    assert_eq!(outcome(&pod, &log), (Outdated, Some(Advice::SameSettings)));
}

#[test]
fn hidden_lines_must_be_the_same_in_the_sidecar() {
    let settings: [fn(&str) -> Value; 4] = [
        |name| json!({"envFrom": [{"configMapRef": {"name": name}}], "env": []}),
        |name| json!({"env": [{"name": "SECRET_ENV", "valueFrom": {"configMapKeyRef": {"name": name}}}]}),
        |name| json!({"env": [{"name": "LINES", "value": name}, {"name": "SECRET_ENV", "value": "$(LINES)"}]}),
        |name| json!({"env": [{"name": "SECRET_RESOLVE", "value": name}]}),
    ];

    for setting in settings {
        for (of_sidecar, first_version, is_proven) in [("a", 1, true), ("b", 1, false), ("b", 2, true)] {
            let mut pod = with_sidecar(0, 101);
            set_message(&mut pod, &line(&kv(first_version)));
            for (index, name) in [(0, "a"), (1, of_sidecar)] {
                let container = pod["spec"]["initContainers"][index].as_object_mut().unwrap();
                container.append(setting(name).as_object_mut().unwrap());
            }

            let verdict = verdict(&pod, &line(&kv(2)), present(2, 2, "k"));
            assert_eq!(verdict.state, if is_proven { Current } else { Unproven }, "{}", pod["spec"]);
        }
    }
}

#[test]
fn line_that_was_added_to_a_running_pod_is_unknown() {
    let field = json!({"fieldRef": {"fieldPath": "metadata.annotations['files']"}});
    let mut pod = pod(&line(&kv(2)));
    pod["metadata"]["annotations"]["files"] = json!("a=secret/new#k");
    push(&mut pod["spec"]["initContainers"][0]["env"], json!({"name": "SECRET_FILES", "valueFrom": field}));

    let verdict = verdict(&pod, "", present(2, 2, "k"));
    assert_eq!((verdict.state, verdict.advice), (Unknown, Some(Advice::Restart)));
}

#[test]
fn unlabelled_pod_with_an_expansion_is_unresolved() {
    let annotations = json!({"pod.boostport.com/vault-secret-files": "a=secret/$(STAGE)#k"});

    assert_eq!(state(&json!({"metadata": {"annotations": annotations}}), ""), Unresolved);
}
