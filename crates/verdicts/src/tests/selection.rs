//! A pod that a path leaves out would pass each proof.

use super::*;
use crate::SecretPath;

fn wanted(namespace: &str, path: &str) -> Option<SecretPath> {
    Some(SecretPath { namespace: namespace.to_owned(), path: path.to_owned() })
}

fn source(text: &str) -> references::Source {
    references::parse(text).unwrap().source
}

#[test]
fn path_matches_with_and_without_data() {
    for (path, expected) in
        [("kv/a/db", true), ("kv/data/a/db", true), ("kv/a/", true), ("kv/a", false), ("kv/a/d", false)]
    {
        for own in ["kv/a/db", "kv/data/a/db?version=1"] {
            assert_eq!(
                Selection::new(wanted("", path), "", false).includes(&source(own), ""),
                expected,
                "{own} {path}"
            );
        }
    }
}

#[test]
fn path_matches_from_another_vault_namespace() {
    for (of_user, of_path, of_pod, reference, expected) in [
        ("shop", "", "", "kv/db?namespace=shop", true),
        ("shop/", "", "", "shop/kv/db", true),
        ("company/shop", "", "", "kv/db?namespace=shop", true),
        ("company/shop", "", "other", "kv/db?namespace=shop", false),
        ("shop", "", "", "kv/db?namespace=blog", false),
        ("", "shop/", "shop", "kv/db", true),
        ("", "shop/", "", "kv/db", true),
        ("", "shop/", "blog", "kv/db", false),
        ("", "", "", "kv/db?namespace=shop", false),
    ] {
        let selection = Selection::new(wanted(of_path, "kv/db"), of_user, true);
        assert_eq!(
            selection.includes(&source(reference), of_pod),
            expected,
            "{of_user} {of_path} {of_pod} {reference}"
        );
    }
}

#[test]
fn pod_of_the_parent_namespace_is_outdated() {
    let mut pod = pod(&line(&with(kv(1), "source", json!("secret/db?namespace=shop"))));
    pod["spec"]["initContainers"][0]["env"][0]["value"] = json!("app/PASSWORD=secret/db?namespace=shop#k");
    let selection = Selection::new(wanted("", "secret/db"), "shop", false);

    assert_eq!(parse(&pod).unwrap().questions(&selection, Times::default()), [source("secret/db")]);
    assert_eq!(verdicts(&pod, "", &selection, &answers("secret/db", present(2, 2, "k")), None)[0].state, Outdated);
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
        assert_eq!((worst.state, worst.advice), (Unknown, Some(crate::Advice::Restart)), "{path}");
    }
}

#[test]
fn second_init_container_of_ours_counts() {
    for (message, expected) in [(line(&kv(2)), Current), (line(&kv(1)), Outdated), ("secrets={".to_owned(), Unknown)] {
        let mut pod = pod(&line(&kv(2)));
        let status = json!({"name": "second", "state": {"terminated": {"message": message}}});
        push(&mut pod["spec"]["initContainers"], json!({"name": "second"}));
        push(&mut pod["status"]["initContainerStatuses"], status);

        assert_eq!(state(&pod, ""), expected);
    }
}

#[test]
fn cut_list_of_a_second_init_container_has_a_remedy() {
    let mut pod = pod(&line(&kv(2)));
    let status = json!({"name": "second", "state": {"terminated": {"message": "secrets={"}}});
    push(&mut pod["spec"]["initContainers"], json!({"name": "second"}));
    push(&mut pod["status"]["initContainerStatuses"], status);

    let advice = verdict(&pod, "", present(2, 2, "k")).advice.unwrap().text();
    assert!(advice.contains("first init container"), "{advice}");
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
            pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["message"] =
                json!(line(&kv(first_version)));
            for (index, name) in [(0, "a"), (1, of_sidecar)] {
                let container = pod["spec"]["initContainers"][index].as_object_mut().unwrap();
                container.append(setting(name).as_object_mut().unwrap());
            }

            let verdict = verdict(&pod, &line(&kv(2)), present(2, 2, "k"));
            assert_eq!((verdict.state, verdict.is_proven()), (Current, is_proven), "{}", pod["spec"]);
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
    assert_eq!((verdict.state, verdict.advice), (Unknown, Some(crate::Advice::Restart)));
}

#[test]
fn unlabelled_pod_with_an_expansion_is_unresolved() {
    let annotations = json!({"pod.boostport.com/vault-secret-files": "a=secret/$(STAGE)#k"});

    assert_eq!(state(&json!({"metadata": {"annotations": annotations}}), ""), Unresolved);
}
