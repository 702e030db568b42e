use std::path::Path;

use super::*;
use crate::error::{TEMPLATES_MAX, TIME_MAX};
use crate::object::Manifests;
use crate::policy::{self, Request};
use crate::workload;
use crate::yaml::Input;

fn with_options(options: &[(&str, &str)]) -> Value {
    labelled(with_variable(REFERENCE), options)
}

/// Returns the completed pod, or the refusal.
fn admit(text: String) -> Result<Value, String> {
    let inputs = [Input::new("", text.into())];
    let manifests = Manifests::parse(&inputs, crate::yaml::Budget::default()).unwrap();
    let object = &manifests.objects(None).unwrap()[0];
    let template = &workload::pods(object)[0];
    let has_token = template.node.text_at(&["spec", "automountServiceAccountToken"]) != Some("false");
    let request = Request::new(object, template, None);
    let admit = |request: &Request| {
        let mut pod = request.pod(has_token).unwrap();
        policy::admit(&mut pod, &cel::Deadline::after(TIME_MAX)).unwrap().map_or(Ok(pod), Err)
    };

    policy::threads::map(&[request], admit).unwrap().remove(0)
}

/// The parts of an admitted pod that depend neither on the installation nor on the API server's defaults.
fn outline(pod: &Value) -> Value {
    let each = |list: &Value, part: &dyn Fn(&Value) -> Value| -> Value {
        list.as_array().into_iter().flatten().map(part).collect()
    };
    let container = |container: &Value| {
        let is_plan =
            |one: &&Value| ["SECRET_ENV", "POD_OBJECTS", "POD_MOUNTS"].iter().any(|name| one["name"] == *name);
        let plan: Vec<&Value> = container["env"].as_array().into_iter().flatten().filter(is_plan).collect();
        let mut mounts = each(&container["volumeMounts"], &|mount| mount["mountPath"].clone());
        mounts.as_array_mut().unwrap().retain(|path| !path.as_str().unwrap().ends_with("/serviceaccount"));
        json!([container["name"], container["securityContext"], plan, mounts])
    };

    let spec = &pod["spec"];
    let variables = each(&spec["containers"], &|container| each(&container["env"], &|one| one["name"].clone()));
    json!([
        pod["metadata"]["annotations"],
        each(&spec["initContainers"], &container),
        each(&spec["containers"], &container),
        variables
    ])
}

#[test]
fn golden_pods_get_the_api_servers_results() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/subjects/injection/golden");
    for entry in std::fs::read_dir(golden.join("pods")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let read = |directory: &str| std::fs::read_to_string(golden.join(directory).join(&name)).unwrap();
        let expected = &documents(&read("results"))[0];
        match name.as_str() {
            "no-label.yaml" => assert!(codes_with(&[], &read("pods")).iter().all(|code| code != "refused-pod")),
            "refused-namespace.yaml" => assert!(admit(read("pods")).is_ok()),
            _ => match admit(read("pods")) {
                Ok(pod) => assert_eq!(outline(&pod), outline(expected), "{name}"),
                Err(message) => assert_eq!(expected["refused"], message, "{name}"),
            },
        }
    }
}

#[test]
fn refusal_has_the_policys_words_after_fix() {
    for (option, words) in [(("kep", "true"), "vault-kep is unknown"), (("on-change", "reload"), "must be restart")] {
        assert_eq!(codes(&[with_options(&[option])]), ["refused-pod"]);
        for login in ["--approle=a", "--role=a"] {
            let output = run(&["--fix", login], stream(&[annotated(with_variable(REFERENCE), &[option])]));
            assert!(output.code == 1 && output.out.is_empty() && output.err.contains(words), "{}", output.err);
        }
    }
}

#[test]
fn several_errors_have_one_order() {
    let input = stream(&[with_options(&[("keep", "a"), ("cpu", "a"), ("memory", "a"), ("readiness", "a")])]);
    let text = run(&[], input).out;
    assert!(["cpu", "keep", "memory", "readiness"].map(|name| text.find(name).unwrap()).is_sorted(), "{}", *text);
}

#[test]
fn claims_of_a_stateful_set_are_volumes() {
    let mut set = with_options(&[]);
    set["kind"] = json!("StatefulSet");
    for (claim, expected) in [("data", &[][..]), ("vault-env", &["refused-pod"])] {
        set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": claim}}]);
        assert_eq!(codes(std::slice::from_ref(&set)), expected);
    }
}

#[test]
fn unknown_service_account_may_mount_no_token() {
    let pod = || with_options(&[("secret-files", "a=secret/a#k"), ("secrets-path", "/var/run/secrets")]);
    let account = |mounts: Value| json!({"kind": "ServiceAccount", "metadata": {"name": "default"}, "automountServiceAccountToken": mounts});
    assert_eq!(codes(&[pod()]), ["uncertain-pod"]);
    assert_eq!(codes(&[pod(), account(Value::Null)]), ["refused-pod"]);
    assert_eq!(codes(&[pod(), account(json!(false))]), NONE);
}

#[test]
fn path_that_most_images_cannot_use_is_advice() {
    let mut pod = with_options(&[("secret-files", "a=secret/a#k"), ("secrets-path", "/run/secrets")]);
    for (mounts_token, expected) in [(true, &["uncertain-pod"][..]), (false, &[])] {
        pod["spec"]["template"]["spec"]["automountServiceAccountToken"] = json!(mounts_token);
        assert_eq!(codes(std::slice::from_ref(&pod)), expected);
    }
}

#[test]
fn ciphertext_without_an_escape_is_advice() {
    for (prefix, expected) in [("vault:", &["ciphertext"][..]), ("vault::", &[])] {
        let value = format!("{prefix}v1:8SDd3WHDOjf7mq69CyCqYjBXAiQQAVZRkFM13ok4");
        assert_eq!(codes(&[labelled(with_variable(&value), &[])]), expected);
        let reader = labelled(with_key_of("a"), &[("resolve", "secret/a")]);
        assert_eq!(codes(&[secret("a", &[("password", &value)]), reader]), expected);
    }
}

#[test]
fn failure_of_the_evaluator_is_advice() {
    for spec in [json!({"containers": "CANARY"}), json!({"containers": [1], "volumes": ["CANARY"]})] {
        let mut pod = with_options(&[]);
        pod["spec"]["template"]["spec"] = spec;
        assert_eq!(codes(&[pod]), ["unchecked-pod"]);
    }
}

#[test]
fn huge_pod_gets_a_result_or_advice() {
    let with = |container| labelled(deployment(container, &json!([])), &[("kep", "true")]);
    let variables: Value = (0..1_000).map(|number| json!({"name": format!("A{number}"), "value": "a"})).collect();
    let nested = (0..110).fold(json!(1), |inner, _| json!([inner]));
    assert_eq!(codes(&[with(json!({"env": variables, "other": nested}))]), ["refused-pod"]);
    assert!(run(&[], with(json!({"image": "a".repeat(1_500_000)})).to_string()).out.contains("the pod is too large"));

    let lines = "\n".repeat(60_000);
    assert!(run(&[], with_options(&[("secret-env", &lines)]).to_string()).out.contains("the pod is too large"));
}

#[test]
fn only_different_templates_count_for_the_limit() {
    // The mutating policy skips these pods, which keeps the test short.
    let pod = |image: usize| {
        let mut pod = labelled(with_variable("a"), &[("init-container", "own"), ("approle", "a")]);
        pod["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "own", "image": format!("a{image}")}]);
        pod
    };
    assert_eq!(codes(&vec![pod(0); TEMPLATES_MAX + 1]), NONE);
    assert_eq!(codes(&(0..TEMPLATES_MAX + 2).map(pod).collect::<Vec<_>>()), ["unchecked-pod"]);
}

#[test]
fn token_that_lasts_too_long_is_refused() {
    for (audience, seconds, expected) in [
        ("kubernetes-vault-applications", 432_001, &["refused-pod"][..]),
        ("kubernetes-vault-applications", 432_000, &[]),
        ("kubernetes-vault-login", 86_401, &["refused-pod"]),
        ("other", 864_000, &[]),
    ] {
        let token = json!({"serviceAccountToken": {"audience": audience, "expirationSeconds": seconds}});
        let pod = json!({"kind": "Pod", "spec": {"volumes": [{"name": "token", "projected": {"sources": [token]}}]}});
        assert_eq!(codes(&[pod]), expected, "{audience} {seconds}");
    }
}
