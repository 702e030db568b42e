//! Places where an ordinary value would arrive changed, or would stop the pod.

use super::*;

const RESOLVE: (&str, &str) = ("resolve", "secret/db");

fn with_arguments(reference: &str, arguments: &[&str]) -> Value {
    labelled(deployment(json!({"env": [{"name": "A", "value": reference}], "args": arguments}), &json!([])), &[])
}

#[test]
fn expansion_in_a_url_fails_without_an_encoding() {
    let url = ["--url=mongodb://app:$(A)@db"];
    let output = run(&[], stream(&[with_arguments(REFERENCE, &url)]));

    assert!(output.code == 1 && output.out.contains("error[not-encoded]"), "{}", *output.out);
    assert!(output.out.contains("${vault:secret/a#k}"), "{}", *output.out);
    assert_eq!(codes(&[with_arguments("vault:secret/a#k encode=url", &url)]), NONE);
}

#[test]
fn script_is_found_with_any_options() {
    assert_eq!(codes(&[with_arguments(REFERENCE, &["bash", "-ce", "run $(A)"])]), ["no-encoding"]);
    assert_eq!(codes(&[with_arguments(REFERENCE, &["sh", "-c", "run \"$1\"", "_", "$(A)"])]), NONE);
}

#[test]
fn optional_reference_is_listed_and_not_expanded() {
    let optional = "vault:secret/a#k optional";
    let listed = run(&["--references"], stream(&[with_arguments(optional, &[])]));

    assert!(listed.code == 0 && listed.out.contains("k optional"), "{}", *listed.out);
    assert_eq!(codes(&[with_arguments(optional, &["$(A)"])]), ["not-for-a-variable"]);
    assert_eq!(codes(&[with_arguments("${vault:secret/a#k optional}", &["$(A)"])]), NONE);
}

#[test]
fn text_that_no_variable_holds_fails() {
    for (text, expected) in [
        ("host=db password='${vault:secret/a#k}'", &["not-for-a-variable"][..]),
        ("vault:secret/a#k optional", &["not-for-a-variable"]),
        ("Bearer ${vault:secret/a#k optional}", &[]),
    ] {
        let objects = [secret("db", &[("password", text)]), labelled(with_key_of("db"), &[RESOLVE])];
        assert_eq!(codes(&objects), expected, "{text}");
    }
}

#[test]
fn optional_variable_must_not_hide_a_reference() {
    for (of_env_from, expected) in [(REFERENCE, &["not-for-a-variable"][..]), ("default", &[])] {
        let workload = labelled(with_env_from("db"), &[("secret-env", "A=secret/a#k optional")]);
        assert_eq!(codes(&[secret("db", &[("A", of_env_from)]), workload]), expected);
    }
}

#[test]
fn empty_override_of_env_from_fails() {
    let copy = json!({"name": "A", "valueFrom": {"secretKeyRef": {"name": "db", "key": "A", "optional": true}}});
    let sources = json!([{"secretRef": {"name": "db"}}, {"secretRef": {"name": "later"}}]);
    let workload = labelled(deployment(json!({"envFrom": sources, "env": [copy]}), &json!([])), &[RESOLVE]);

    for (later, has_error) in [("", true), ("a", false)] {
        let found = codes(&[secret("db", &[("A", REFERENCE)]), secret("later", &[("A", later)]), workload.clone()]);
        assert_eq!(found.contains(&"not-for-a-variable".to_owned()), has_error, "{found:?}");
    }
}

#[test]
fn provisioning_of_grafana_fails() {
    let with = |value: &str| {
        let text = format!("apiVersion: 1\ndatasources:\n  - secureJsonData:\n      password: {value}\n");
        let workload = labelled(with_volume(json!({"secret": {"secretName": "db"}})), &[RESOLVE]);
        run(&[], stream(&[secret("db", &[("datasources.yaml", &text)]), workload]))
    };

    let output = with("${vault:secret/a#k}");
    assert!(output.code == 1 && output.out.contains("NAME=secret/a#k"), "{}", *output.out);
    assert_eq!(with("${vault:secret/a#k encode=none}").code, 0);
    assert_eq!(with("https://app:${vault:secret/a#k}@hooks.example").code, 0);
    assert_eq!(with("https://hooks.example/?token=${vault:secret/a#k}").code, 1);
}

#[test]
fn directory_of_the_store_has_no_lease() {
    let input = stream(&[labelled(with_variable("vault:teams/shop/creds/db#k"), &[])]);

    assert_eq!(codes_with(&[], &input), ["refused-pod"]);
    assert_eq!(codes_with(&["--store=teams"], &input), NONE);
}
