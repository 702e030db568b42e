//! Pod templates in other kinds, other readers of a Secret, and objects outside of the release.

use super::*;

fn db() -> Value {
    secret("db", &[("password", REFERENCE), ("user", "CANARY")])
}

fn template(mut workload: Value) -> Value {
    workload["spec"]["template"].take()
}

fn custom(version: &str, kind: &str, spec: &Value) -> Value {
    json!({"apiVersion": version, "kind": kind, "metadata": {"name": "db"}, "spec": spec})
}

/// The findings for `other`, beside a Deployment that resolves the Secret.
fn beside_a_reader(other: Value) -> Vec<String> {
    codes(&[db(), labelled(with_key_of("db"), &[("resolve", "secret/db")]), other])
}

#[test]
fn templates_are_found_by_their_shape() {
    let spec = json!({"template": template(with_key_of("db"))});
    let unnamed = json!({"template": {"spec": {"containers": [{"envFrom": [{"secretRef": {"name": "db"}}]}]}}});
    for (object, count) in [
        (custom("argoproj.io/v1alpha1", "Rollout", &spec), 1),
        (custom("serving.knative.dev/v1", "Service", &unnamed), 1),
        (custom("keda.sh/v1alpha1", "ScaledJob", &json!({"jobTargetRef": spec})), 1),
        (custom("ray.io/v1", "RayCluster", &json!({"head": spec, "workers": [spec, spec]})), 3),
    ] {
        assert_eq!(beside_a_reader(object.clone()), ["no-label"]);
        let text = fixed_text(&stream(&[db(), object]));
        assert_eq!(text.matches(LABEL).count(), count, "{text}");
        assert_eq!(codes_with(&[], &text), NONE);
    }
}

#[test]
fn operator_may_complete_its_template() {
    for option in [("containers", "added"), ("resolve", "secret/added"), ("secret-env", "added/A=secret/a#k")] {
        let spec = json!({"template": template(labelled(with_variable("a"), &[option]))});
        assert_eq!(codes(&[custom("other.example/v1", "Cluster", &spec)]), ["uncertain-pod"]);
        assert_eq!(run(&[], stream(&[custom("argoproj.io/v1alpha1", "Rollout", &spec)])).code, 1);
    }
}

#[test]
fn ignored_secret_of_a_custom_workload_passes() {
    let rollout = custom("argoproj.io/v1alpha1", "Rollout", &json!({"template": template(with_key_of("db"))}));
    assert_eq!(codes(&[ignored(db()), rollout]), NONE);
}

#[test]
fn one_reader_does_not_hide_another() {
    for spec in [
        json!({"bootstrap": {"initdb": {"secret": {"name": "db"}}}}),
        json!({"remoteWrite": [{"basicAuth": {"password": {"name": "db", "key": "password"}}}]}),
        json!({"secrets": ["db"]}),
        json!({"secretTargetRef": [{"name": "db", "key": "password"}]}),
        json!({"valuesFrom": [{"kind": "Secret", "name": "db"}]}),
        json!({"triggers": [{"metadata": {"passwordFromEnv": "A"}}]}),
    ] {
        let object = custom("other.example/v1", "Other", &spec);
        assert_eq!(beside_a_reader(object.clone()), ["other-reader"], "{spec}");
        assert_eq!(beside_a_reader(ignored(object)), NONE);
    }
}

#[test]
fn kubelet_is_another_reader() {
    let mut pod = with_variable("a");
    pod["spec"]["template"]["spec"]["imagePullSecrets"] = json!([{"name": "db"}]);
    assert_eq!(beside_a_reader(pod), ["other-reader"]);
}

#[test]
fn same_name_is_no_reader() {
    for spec in [
        json!({"selector": {"app": "db"}, "ports": [{"name": "db"}], "backend": {"service": {"name": "db"}}}),
        json!({"secretRef": {"name": "db", "key": "user"}}),
        json!({"configMapRef": {"name": "db"}, "secretStoreRef": {"name": "db"}}),
    ] {
        assert_eq!(beside_a_reader(custom("v1", "Service", &spec)), NONE, "{spec}");
    }
}

#[test]
fn template_in_a_config_map_is_a_reader() {
    let plain = stream(&[template(with_key_of("db"))]);
    for text in [&plain, &format!("{plain}image: {{{{ image }}}}")] {
        assert_eq!(beside_a_reader(config_map("workers", text)), ["other-reader"], "{text}");
    }
    let resolving = stream(&[template(labelled(with_key_of("db"), &[("resolve", "secret/db")]))]);
    assert_eq!(beside_a_reader(config_map("workers", &resolving)), NONE);
}

#[test]
fn one_finding_names_all_unseen_objects() {
    let pods = [with_key_of("a"), with_env_from("b"), labelled(with_key_of("c"), &[])];
    assert_eq!(codes(&pods), ["unseen-object"]);
    assert!(run(&[], stream(&pods)).out.contains("has not seen: secret/a, secret/b.\n"));
    assert_eq!(codes(&[with_volume(json!({"configMap": {"name": "kube-root-ca.crt"}}))]), NONE);
}

#[test]
fn existing_objects_count_and_are_not_printed() {
    let file = file(stream(&[db(), secret("unrelated", &[("a", "vault:secret/a")]), with_variable(REFERENCE)]));
    let existing = format!("--existing={}", file.path().display());
    for pod in [with_key_of("db"), with_env_from("db")] {
        let input = stream(&[pod]);
        assert_eq!(codes_with(&[&existing], &input), ["no-label"]);
        let output = run(&["--fix", "--approle=a", "--strict", &existing], &input);
        let [fixed] = &documents(&output.out)[..] else { panic!("{}{}", *output.out, output.err) };
        assert_eq!(*option(&fixed["spec"]["template"], "resolve"), "secret/db");
        assert!(!output.out.contains("secret/a#k"));
    }

    let replacement = secret("db", &[("password", "CANARY")]);
    assert_eq!(codes_with(&[&existing], &stream(&[replacement, with_key_of("db")])), NONE);
}

#[test]
fn ingress_is_named_even_if_no_pod_reads_its_secret() {
    let ingress = custom("networking.k8s.io/v1", "Ingress", &json!({"tls": [{"secretName": "tls"}]}));
    let input = stream(&[secret("tls", &[("tls.key", REFERENCE)]), ingress]);

    assert_eq!(codes_with(&["--allow-unread=secret/tls"], &input), ["other-reader"]);
}

#[test]
fn our_example_with_manual_injection_passes() {
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../deploy/sample-app/token/deployment.yaml");

    assert_eq!(codes_with(&[example], ""), NONE);
}
