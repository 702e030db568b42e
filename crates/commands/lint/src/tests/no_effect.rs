//! What only `lint` sees. The suite `manifests` compares its other notes with the warnings of the API server.

use super::*;

const ON_CHANGE: &str = "pod.boostport.com/vault-on-change";

fn with_annotation(mut object: Value) -> Value {
    object["metadata"]["annotations"][ON_CHANGE] = json!("restart");
    object
}

#[test]
fn annotation_on_the_deployment_is_an_error() {
    let workload = with_annotation(labelled(with_variable(REFERENCE), &[]));
    let output = run(&["--fix", "--approle=a"], stream(std::slice::from_ref(&workload)));
    assert!(output.code == 1 && output.out.is_empty() && output.err.starts_with("error[no-effect]"), "{}", output.err);

    assert_eq!(codes(&[ignored(workload)]), NONE);
}

#[test]
fn misspelled_domain_is_an_error() {
    let with = |key: &str| {
        let mut workload = labelled(with_variable(REFERENCE), &[]);
        workload["spec"]["template"]["metadata"]["annotations"][key] = json!("a=secret/a#k");
        run(&[], stream(&[workload]))
    };

    let output = with("pod.bostport.com/vault-secret-files");
    assert!(output.code == 1 && output.out.contains("pod.boostport.com/vault-secret-files"), "{}", *output.out);
    assert_eq!(with("example.com/vault-credentials").code, 0);
}

#[test]
fn note_changes_no_exit_code() {
    let output = run(&["--strict"], stream(&[with_annotation(config_map("a", "b"))]));

    assert_eq!(output.code, 0);
    assert!(output.out.starts_with("note[no-effect]") && output.out.ends_with("Advice: 0. Notes: 1.\n"));
}

#[test]
fn other_kinds_may_only_have_a_copy() {
    let without = labelled(with_variable(REFERENCE), &[]);
    let with = labelled(with_variable(REFERENCE), &[("on-change", "restart")]);

    for kind in ["ConfigMap", "Namespace", "Secret", "Service", "ServiceAccount"] {
        let object = with_annotation(json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}}));

        assert_eq!(codes(&[object.clone(), without.clone()]), ["no-effect"], "{kind}");
        assert_eq!(codes(&[object.clone(), with.clone()]), NONE, "{kind}");
        assert_eq!(codes(&[ignored(object), without.clone()]), NONE, "{kind}");
    }
}

#[test]
fn operator_may_pass_its_metadata_on() {
    let mut cluster = with_annotation(labelled(with_variable(REFERENCE), &[]));
    cluster["apiVersion"] = json!("db.example/v1");

    assert_eq!(codes(&[cluster]), NONE);
}

#[test]
fn remedy_for_a_missing_prefix_names_the_field() {
    for (name, field) in [("vault-on-change", "annotation"), ("vault-approle", "label")] {
        let mut object = labelled(with_variable(REFERENCE), &[]);
        object["metadata"]["annotations"][name] = json!("a");

        let output = run(&["-o=json"], stream(&[object]));
        assert!(output.out.contains(&format!("the {field} pod.boostport.com/{name}")), "{}", *output.out);
    }
}
