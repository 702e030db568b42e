use aws_lc_rs::digest::{SHA256, digest};

use super::*;

fn db() -> Value {
    secret("db", &[("password", REFERENCE), ("other", "CANARY")])
}

fn with_values(values: &[&str], objects: &[Value]) -> Vec<String> {
    let directory = tempfile::tempdir().unwrap();
    let mut arguments = Vec::new();
    for (index, text) in values.iter().enumerate() {
        let path = directory.path().join(index.to_string());
        std::fs::write(&path, text).unwrap();
        arguments.push(format!("--values={}", path.display()));
    }

    codes_with(&arguments.iter().map(String::as_str).collect::<Vec<_>>(), &stream(objects))
}

#[test]
fn finding_has_object_key_and_remedy() {
    let output = run(&[], stream(&[db(), labelled(with_key_of("db"), &[])]));
    let expected = "error[not-named]: Deployment web reads this reference as text.\n  \
                    --> standard input:5: Secret db, key password\n  help: In the pod template, add \
                    secret/db to its annotation pod.boostport.com/vault-resolve. lint --fix does that.\n\
                    Objects: 2. Errors: 1. Advice: 0.\n";
    assert_eq!((output.out.as_str(), output.code), (expected, 1));
}

#[test]
fn pod_needs_the_label_and_the_annotation() {
    let resolve = [("resolve", "Secret/db")];
    assert_eq!(codes(&[db(), with_key_of("db")]), ["no-label"]);
    assert_eq!(codes(&[db(), annotated(with_key_of("db"), &resolve)]), ["no-label"]);
    assert_eq!(codes(&[db(), labelled(with_key_of("db"), &resolve)]), NONE);
    assert_eq!(codes(&[db(), labelled(with_env_from("db"), &resolve)]), ["env-from"]);
    assert_eq!(codes(&[db(), labelled(with_env_from("db"), &[("secret-env", "password=secret/a#k")])]), NONE);
    assert_eq!(codes(&[db(), annotated(with_key_of("db"), &[("unresolved-references", "ignore")])]), NONE);
    assert_eq!(codes(&[ignored(db()), with_key_of("db")]), ["no-label"]);
}

#[test]
fn line_applies_only_to_the_selected_containers() {
    let options = [("secret-env", "password=secret/a#k"), ("containers", "other")];
    assert_eq!(codes(&[db(), labelled(with_env_from("db"), &options)]), ["env-from", "refused-pod"]);
}

#[test]
fn joined_lines_are_an_error() {
    for (separator, expected) in [(" ", &["joined-lines"][..]), ("\n", &[])] {
        let lines = ["A=secret/a#k", "B=b:${vault:secret/b#k encode=url}"].join(separator);
        assert_eq!(codes(&[labelled(with_variable("text"), &[("secret-env", &lines)])]), expected);
    }
}

#[test]
fn each_workload_is_known() {
    let template = with_variable(REFERENCE)["spec"]["template"].take();
    let spec = json!({"template": template});
    for (version, kind, mut object) in [
        ("v1", "Pod", template.clone()),
        ("v1", "PodTemplate", spec.clone()),
        ("v1", "ReplicationController", json!({"spec": spec})),
        ("apps/v1", "ReplicaSet", json!({"spec": spec})),
        ("apps/v1", "StatefulSet", json!({"spec": spec})),
        ("apps/v1", "DaemonSet", json!({"spec": spec})),
        ("batch/v1", "Job", json!({"spec": spec})),
        ("batch/v1", "CronJob", json!({"spec": {"jobTemplate": {"spec": spec}}})),
    ] {
        object["apiVersion"] = json!(version);
        let typed_list = json!({"apiVersion": version, "kind": format!("{kind}List"), "items": [object]});
        object["kind"] = json!(kind);

        for input in [json!({"kind": "List", "items": [object]}), typed_list, object.clone()] {
            assert!(fixed_text(&stream(std::slice::from_ref(&input))).contains(LABEL), "{kind}");
            assert_eq!(codes(&[input]), ["no-label"], "{kind}");
        }

        object["apiVersion"] = json!("other.example/v1");
        assert_eq!(codes(&[object.clone()]), [if kind == "Pod" { "unknown-kind" } else { "no-label" }]);
        assert_eq!(codes(&[ignored(object)]), NONE);
    }
}

#[test]
fn reference_that_no_pod_reads_is_reported() {
    assert_eq!(codes(&[db()]), ["unread-object"]);
    assert_eq!(codes(&[ignored(db())]), NONE);
    assert_eq!(codes(&[secret("db", &[("password", "a"), ("api", REFERENCE)]), with_key_of("db")]), ["unread-key"]);
    let unmounted = deployment(json!({}), &json!([{"name": "v", "secret": {"secretName": "db"}}]));
    assert_eq!(codes(&[db(), unmounted]), ["unread-object"]);
}

#[test]
fn pod_reads_only_its_namespace() {
    let in_namespace = |mut object: Value, namespace: &str| {
        object["metadata"]["namespace"] = json!(namespace);
        object
    };

    let pod = || in_namespace(with_key_of("db"), "a");
    let plain = in_namespace(secret("db", &[("password", "CANARY")]), "a");
    assert_eq!(codes(&[plain, in_namespace(db(), "b"), pod()]), ["unread-object"]);
    assert_eq!(codes(&[db(), pod()]), ["no-label"]);
    assert_eq!(codes(&[in_namespace(db(), "a"), with_key_of("db")]), ["no-label"]);
}

#[test]
fn string_data_overrides_data() {
    let mut object = db();
    object["stringData"] = json!({"password": "CANARY"});
    assert_eq!(codes(&[object.clone(), with_key_of("db")]), NONE);
    object["stringData"]["password"] = json!("vault:secret/b#k");
    assert_eq!(codes(&[object, with_key_of("db")]), ["no-label"]);
}

#[test]
fn malformed_reference_is_an_error_without_its_text() {
    let pod =
        || labelled(with_volume(json!({"configMap": {"name": "a"}})), &[("resolve", "configmap/a"), ("keep", "true")]);
    for text in [
        "vault:secret/CANARY",
        "a: ${vault:secret/CANARY/password}",
        "a: ${vault:secret/a#k CANARY}",
        "a: ${vault:secret/a#k\nb: CANARY",
        "postgres://app:vault:secret/a#k@CANARY",
        "vault:secret/a#k,vault:secret/b#k",
        "# ${vault:secret/a#k encode=shell}",
    ] {
        assert_eq!(codes(&[config_map("a", text), pod()]), ["malformed"], "{text}");
    }

    let unencoded =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "data": {"password": REFERENCE}});
    assert_eq!(codes(&[unencoded, labelled(with_key_of("db"), &[("resolve", "secret/db")])]), ["malformed"]);
}

#[test]
fn variables_and_objects_agree_with_the_table() {
    for row in include_str!("../../../../references/cases.tsv").lines().filter(|row| !row.starts_with('#')) {
        let [mutating, .., object, value] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
        let is_malformed = |objects: &[Value]| codes(objects).contains(&"malformed".to_owned());

        // What the policy leaves as text, and an object does not, reaches the application as text.
        let fails = mutating == "refused" || object == "refused" || mutating == "text" && object == "reference";
        assert_eq!(is_malformed(&[labelled(with_variable(value), &[])]), fails, "{value}");

        let pod = labelled(with_key_of("db"), &[("resolve", "secret/db")]);
        assert_eq!(is_malformed(&[secret("db", &[("password", value)]), pod]), object == "refused", "{value}");
    }
}

#[test]
fn lines_of_annotations_are_checked() {
    let with = |name, lines| codes(&[labelled(with_variable("a"), &[(name, lines)])]);
    for lines in
        ["A=CANARY", "other/A=secret/a#k", "A=secret/a#k\nA=secret/b#k", "A=a${vault:secret/a#k encode=url} # CANARY"]
    {
        assert_eq!(with("secret-env", lines), ["malformed"], "{lines}");
    }

    assert_eq!(with("secret-env", "# a\r\napp/A=secret/a#k # b\r\nB=\"${vault:secret/a#k encode=url} # c\""), NONE);
    assert_eq!(with("secret-files", "a=secret/CANARY"), ["malformed"]);
    assert_eq!(with("resolve", "secret/typo"), ["refused-pod"]);
}

#[test]
fn reference_in_an_argument_advises_a_variable() {
    let pod = labelled(deployment(json!({"args": ["--other=CANARY", "--key=${vault:secret/a#k}"]}), &json!([])), &[]);
    assert_eq!(codes(std::slice::from_ref(&pod)), ["unresolved-field"]);
    let text = run(&[], stream(&[pod])).out;
    assert!(text.contains("spec.template.spec.containers[0].args[1]") && text.contains("$(NAME)"), "{}", *text);
}

#[test]
fn hash_of_a_reference_is_an_error() {
    let sha256: String =
        digest(&SHA256, REFERENCE.as_bytes()).as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    let bcrypt = |text: &str| bcrypt::hash_with_salt(text, 4, [7; 16]).unwrap().to_string();
    let values = ["auth: {password: 'vault:secret/a#k'}"];
    for text in [format!("user app on #{sha256} ~*"), format!("app:{}", bcrypt(REFERENCE))] {
        assert_eq!(with_values(&values, &[config_map("acl", &text)]), ["hashed", "missing-value"]);
        assert_eq!(codes(&[config_map("acl", &text), ignored(db())]), ["hashed"]);
    }

    let mut pod = labelled(with_variable(REFERENCE), &[]);
    pod["spec"]["template"]["metadata"]["annotations"]["checksum/password"] = json!(sha256);
    assert_eq!(with_values(&values, &[secret("users", &[("a", &bcrypt("other"))]), pod]), ["unexplained-hash"]);

    let from_set = [config_map("acl", &bcrypt(REFERENCE)), ignored(db())];
    assert_eq!(with_values(&["other: vault:secret/b#k"], &from_set), ["hashed", "missing-value"]);
    assert_eq!(codes(&from_set[..1]), ["unexplained-hash"]);
}

#[test]
fn no_encoding_fits_a_url_and_a_variable() {
    let value = "${vault:secret/a#k encode=url}";
    let objects = |lines| {
        let url = labelled(with_variable(&format!("db://app:{value}@db")), &[]);
        [secret("db", &[("password", value)]), labelled(with_key_of("db"), lines), url]
    };

    let mixed = objects(&[("resolve", "secret/db")]);
    assert_eq!(codes(&mixed), ["wrong-encoding"]);
    assert_eq!(codes(&mixed[..2]), NONE);
    assert!(run(&[], stream(&mixed)).out.contains("`app/A=secret/a#k`"));
    assert_eq!(codes(&objects(&[("secret-env", "app/A=secret/a#k")])), NONE);
}

#[test]
fn variable_gets_advice_only_where_it_can_fail() {
    let with = |value: &str, options: &str| {
        let password = json!({"name": "P", "value": format!("{REFERENCE}{options}")});
        let text = json!({"name": "A", "value": value.replace('R', "${vault:secret/b#k}")});
        codes(&[labelled(deployment(json!({"env": [password, text]}), &json!([])), &[])])
    };

    for (value, options) in [("db://app:R@db", ""), ("Bearer R", ""), ("db://app:$(P)@db", " encode=url")] {
        assert_eq!(with(value, options), NONE, "{value}");
    }
    for value in ["Server=db;Password=R", "Server=db;Password=$(P)"] {
        assert_eq!(with(value, ""), ["no-encoding"], "{value}");
    }
}

#[test]
fn escapes_that_a_file_keeps_get_advice() {
    let with = |text: &str, encoding: &str| {
        let pod =
            labelled(with_volume(json!({"configMap": {"name": "a"}})), &[("resolve", "configmap/a"), ("keep", "true")]);
        codes(&[config_map("a", &text.replace('R', &format!("${{vault:secret/a#k encode={encoding}}}"))), pod])
    };

    for (text, encoding) in [("a: it's\nb: 'R'", "json"), ("- 'user:R'", "json"), ("password='R'", "mysql")] {
        assert_eq!(with(text, encoding), ["wrong-encoding"], "{text}");
    }

    for text in ["a: R", "a = R", "get(\"R\")"] {
        assert_eq!(with(&format!("url: db://:R@db\n{text}"), "url"), ["wrong-encoding"], "{text}");
    }

    assert_eq!(with("a: \"R:R@db\"\nb: db://db?password=R", "url"), NONE);
    for text in ["a: 'b'\nc: R", "a: \"R\"", "a: '{\"b\": \"R\"}'"] {
        assert_eq!(with(text, "json"), NONE, "{text}");
    }
}

#[test]
fn no_escapes_for_one_place_get_advice_where_another_needs_them() {
    let with = |text: &str, variable: &str| {
        let reference = "${vault:secret/a#k encode=none}";
        let container = json!({"env": [{"name": "A", "value": variable.replace('R', reference)}]});
        let other = labelled(deployment(container, &json!([])), &[]);
        let reader =
            labelled(with_volume(json!({"configMap": {"name": "a"}})), &[("resolve", "configmap/a"), ("keep", "true")]);

        codes(&[config_map("a", &text.replace('R', reference)), reader, other])
    };

    assert_eq!(with("password R", "redis://:R@db"), ["wrong-encoding"]);
    assert_eq!(with(r#"{"password": "R"}"#, "Server=db;Password=R"), ["wrong-encoding"]);
    assert_eq!(with(r#"{"password": "R"}"#, "redis://:R@db"), ["wrong-encoding"; 2]);
    assert_eq!(with("password R", "R"), NONE);
    assert_eq!(with(r#"{"password": "R"}"#, "R"), NONE);
}

#[test]
fn reference_inside_base64_is_an_error() {
    for user in ["a", "ab", "abc"] {
        let text = format!("auth: \"{}\"", STANDARD.encode(format!("{user}:{REFERENCE}")));
        assert_eq!(codes(&[secret("registry", &[("config", &text)])]), ["encoded"], "{user}");
    }
}

#[test]
fn values_show_what_the_chart_has_changed() {
    let first = "a: {b: 'vault:secret/a#k'}\nlist: ['vault:secret/b#k']";
    assert_eq!(with_values(&[first], &[with_variable("a")]), ["missing-value"; 2]);
    assert_eq!(with_values(&[first, "a: null\nlist: []"], &[with_variable("a")]), NONE);
    let joined = labelled(with_variable("vault:secret/a#k,CANARY"), &[]);
    assert_eq!(with_values(&["a: vault:secret/a#k"], &[joined]), ["malformed"]);
}

#[test]
fn advice_names_the_encoding_and_the_sidecar() {
    let pod = labelled(with_volume(json!({"configMap": {"name": "a"}})), &[("resolve", "configmap/a")]);
    assert_eq!(codes(&[config_map("a", "password=${vault:secret/a#k}"), pod]), ["no-encoding", "no-sidecar"]);
}

#[test]
fn what_the_cluster_adds_is_no_finding() {
    let mut pod = labelled(with_variable(REFERENCE), &[]);
    pod["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] = json!(pod.to_string());
    pod["status"] = json!({"message": REFERENCE});
    assert_eq!(codes(&[pod, json!({"apiVersion": "v1", "kind": "Event", "message": REFERENCE})]), NONE);
}

#[test]
fn name_cannot_forge_a_line() {
    let text = run(&[], stream(&[secret("a\nerror: b\u{1b}", &[("k", REFERENCE)])])).out;
    assert!(text.contains(": Secret a error: b , key k\n"), "{}", *text);
}

#[test]
fn certificate_options_are_checked_like_the_others() {
    let with_files = |lines| codes(&[labelled(with_variable("a"), &[("keep", "true"), ("secret-files", lines)])]);
    let valid = "a/=pki/issue/a format=tls mode=0444\nb=pki/issue/a format=pkcs12\nc=secret/a#k encode=pkcs12";
    assert_eq!(with_files(valid), NONE);

    for line in ["a=pki/issue/a format=tls", "a/=pki/issue/a format=pkcs12", "a=secret/a#k encode=pkcs12 encode=url"] {
        assert_eq!(with_files(line), ["malformed"], "{line}");
    }

    assert_eq!(with_files("a=pki/issue/a?alt_names=b#certificate\nb=pki/issue/a#private_key"), ["key-mismatch"]);
    assert_eq!(codes(&[labelled(with_variable("vault:secret/a#k encode=pkcs12"), &[])]), ["malformed"]);
}

#[test]
fn pod_is_refused_as_the_api_server_would() {
    let pod = |options| labelled(with_variable(REFERENCE), options);
    for (name, value) in [("keep", "true"), ("run-as-user", "1000"), ("cpu", "0.5")] {
        let quoted = stream(&[labelled(with_variable(REFERENCE), &[(name, value)])]);
        assert_eq!(codes_with(&[], &quoted), NONE);
        assert_eq!(codes_with(&[], &quoted.replace('\'', "")), ["refused-pod"], "{name}");
    }

    let path = ("secrets-path", "/var/run/secrets/boostport.com");
    let at_token = [("credentials", "token"), ("secret-files", "a=secret/a#k"), path];
    assert_eq!(codes(&[pod(&at_token)]), ["refused-pod"]);

    for (request, expected) in [("50m", &["refused-pod"][..]), ("0.1", &[])] {
        let mut object = pod(&[("cpu", "100m")]);
        object["spec"]["template"]["spec"]["resources"] = json!({"requests": {"cpu": request}});
        assert_eq!(codes(&[object]), expected);
    }

    let with_null = json!({"env": [{"name": "A", "value": REFERENCE, "valueFrom": null}]});
    assert_eq!(codes(&[labelled(deployment(with_null, &json!([])), &[])]), NONE);
}

#[test]
fn flag_accepts_one_unread_object() {
    let input = stream(&[db(), secret("other", &[("password", REFERENCE)])]);
    assert!(run(&[], &input).out.contains("--allow-unread secret/db."));
    assert_eq!(codes_with(&["--allow-unread=Secret/db"], &input), ["unread-object"]);
}

#[test]
fn pull_secret_must_be_a_real_secret() {
    let reference = "${vault:secret/a#k}";
    let login = json!({"auths": {"a": {"password": reference, "auth": STANDARD.encode(format!("user:{reference}"))}}});
    let mut object = secret("pull", &[(".dockerconfigjson", &login.to_string())]);
    object["type"] = json!("kubernetes.io/dockerconfigjson");
    let printed = run(&[], stream(&[object])).out;
    assert_eq!(printed.matches("help: A pull secret must be a real Secret").count(), 2, "{}", *printed);
}

#[test]
fn service_account_reads_only_its_pull_secrets() {
    for (field, expected) in [("secrets", &[][..]), ("imagePullSecrets", &["other-reader"])] {
        let account = json!({"kind": "ServiceAccount", "metadata": {"name": "db"}, field: [{"name": "db"}]});
        assert_eq!(codes(&[db(), account, labelled(with_key_of("db"), &[("resolve", "secret/db")])]), expected);
    }
}
