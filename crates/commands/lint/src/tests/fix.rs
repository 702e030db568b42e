use super::*;

/// `{}` stands for the `metadata` of the pod template.
const DEPLOYMENT: &str = "\
# Source: web.yaml
kind: Deployment
apiVersion: apps/v1
metadata: {name: web}
spec:
  template:
{}
    spec:
      hostNetwork: on # a comment
      containers:
      - name: app
        env: [{name: A, valueFrom: {secretKeyRef: {name: db, key: A}}}]
        envFrom: [{secretRef: {name: own}}]
      volumes:
      - {name: v, configMap: {name: other, defaultMode: 0644}}
---
kind: Secret # kept
apiVersion: v1
metadata:
  name: db
  labels: {pod.boostport.com/vault-references: allowed}
  annotations: {pod.boostport.com/vault-references: allowed}
stringData:   {A: 'vault:secret/a#k'}
";

fn db() -> Value {
    secret("db", &[("password", REFERENCE)])
}

#[test]
fn only_the_new_lines_differ() {
    let input = DEPLOYMENT.replace("{}\n", "    metadata:\n      labels:\n        # first\n        app: web\n");
    let expected = DEPLOYMENT.replace(
        "{}\n",
        "    metadata:
      annotations:
        pod.boostport.com/vault-resolve: secret/db
      labels:
        # first
        pod.boostport.com/vault-approle: shop.web
        app: web
",
    );
    assert_eq!(fixed_text(&input), expected);

    let windows = |text: &str| text.replace('\n', "\r\n");
    assert_eq!(fixed_text(&format!("\u{feff}{}", windows(&input))), windows(&expected));
}

#[test]
fn each_way_to_write_metadata_is_extended() {
    let resolve = "pod.boostport.com/vault-resolve";
    for (metadata, own) in [
        (String::new(), ""),
        ("    metadata:".to_owned(), ""),
        ("    metadata: {} # a".to_owned(), ""),
        ("    metadata:\n      labels: ~\n      annotations:\n        # a".to_owned(), ""),
        ("    metadata: {labels: , \"annotations\" : null}".to_owned(), ""),
        ("    metadata:\n      annotations: {a: b}\n      annotations: !!map {c: d}".to_owned(), ""),
        ("    ? metadata\n    : labels: {a: b}".to_owned(), ""),
        (format!("    metadata: {{annotations: {{{resolve}: 'secret/own'}}}}"), "secret/own,"),
        (format!("    metadata:\n      annotations:\n        {resolve}: \"secret/own\" # a"), "secret/own,"),
        (
            format!("    metadata:\n      annotations:\n        {resolve}: |+\n            secret/own\n\n"),
            "secret/own,",
        ),
    ] {
        let text = fixed_text(&DEPLOYMENT.replace("{}\n", &format!("{metadata}\n")));
        let template = &documents(&text.replace("      annotations: {a: b}\n", ""))[0]["spec"]["template"];
        assert_eq!(template["metadata"]["labels"][LABEL], "shop.web", "{text}");
        assert_eq!(*option(template, "resolve"), format!("{own}secret/db"), "{text}");
        assert!(text.contains("hostNetwork: on") && text.contains("defaultMode: 0644"), "{text}");
    }
}

#[test]
fn selector_with_an_anchor_stays() {
    for (template, selector) in [("&l {a: 'on'}", "*l"), ("{<<: &l {a: 'on'}}", "*l")] {
        let input = DEPLOYMENT.replace("{}\n", &format!("    metadata: {{labels: {template}}}\n"));
        let text = fixed_text(&input.replace("---\n", &format!("  selector: {{matchLabels: {selector}}}\n---\n")));
        assert_eq!(documents(&text)[0]["spec"]["selector"], json!({"matchLabels": {"a": "on"}}));
        assert!(text.starts_with("# Source") && text.ends_with(input.split_once("---").unwrap().1), "{text}");
        assert!(
            ["a: \"on\"", "hostNetwork: on\n", "defaultMode: 0644\n"].iter().all(|line| text.contains(line)),
            "{text}"
        );
    }
}

#[test]
fn json_stays_json() {
    let list =
        json!({"kind": "List", "items": [secret("db", &[("url", "a${vault:secret/a#k}")]), with_env_from("db")]});
    for input in [list.to_string(), format!("{list:#}")] {
        let output: Value = serde_json::from_str(&fixed_text(&input)).unwrap();
        assert_eq!(*option(&output["items"][1]["spec"]["template"], "resolve"), "secret/db");
    }
}

#[test]
fn own_settings_are_extended() {
    let mut pod = with_key_of("db");
    pod["spec"]["template"]["metadata"]["labels"]["pod.boostport.com/vault-role"] = json!("own");
    pod["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{"secretRef": {"name": "first"}}]);
    let template = fixed(&[db(), annotated(pod, &[("resolve", "secret/first")])]);
    assert_eq!(template["metadata"]["labels"], json!({"app": "web", "pod.boostport.com/vault-role": "own"}));
    assert_eq!(*option(&template, "resolve"), "secret/first,secret/db");
}

#[test]
fn labelled_pod_keeps_its_token() {
    assert_eq!(*option(&fixed(&[db(), labelled(with_key_of("db"), &[])]), "credentials"), "token");
    assert!(option(&fixed(&[db(), with_key_of("db")]), "credentials").is_null());
}

#[test]
fn long_role_goes_into_the_annotation() {
    let role = "a".repeat(64);
    let output = run(&["--fix", "--role", &role], stream(&[with_variable(REFERENCE)]));
    let template = &documents(&output.out)[0]["spec"]["template"];
    assert_eq!(template["metadata"]["labels"]["pod.boostport.com/vault-role"], "annotated");
    assert_eq!(*option(template, "role"), role);
}

#[test]
fn mounted_config_map_gets_the_sidecar() {
    let objects = |options: &[(&str, &str)]| {
        [config_map("a", "${vault:secret/a#k}"), annotated(with_volume(json!({"configMap": {"name": "a"}})), options)]
    };
    assert_eq!(*option(&fixed(&objects(&[])), "keep"), "true");
    assert_eq!(*option(&fixed(&objects(&[("keep", "false")])), "keep"), "false");
    assert!(option(&fixed(&[db(), with_volume(json!({"secret": {"secretName": "db"}}))]), "keep").is_null());
}

#[test]
fn text_of_a_secret_stays_out_of_the_pod() {
    let url = secret("db", &[("URL", "redis://CANARY:%24%7Bvault%3Asecret%2Fa%23k%7D@cache")]);
    let added = json!({"name": "URL", "valueFrom": {"secretKeyRef": {"name": "db", "key": "URL", "optional": true}}});
    let own = json!({"name": "B", "value": "$(URL)"});
    for (env, expected) in [(json!([]), json!([added])), (json!([own]), json!([added, own]))] {
        let mut pod = with_env_from("db");
        pod["spec"]["template"]["spec"]["containers"][0]["env"] = env;
        let template = fixed(&[url.clone(), pod]);
        assert_eq!(template["spec"]["containers"][0]["env"], expected);
        assert!(!template.to_string().contains("CANARY") && option(&template, "resolve") == "secret/db");
    }
}

#[test]
fn projected_volume_gets_all_its_sources() {
    let with =
        |other: Value| [db(), with_volume(json!({"projected": {"sources": [{"secret": {"name": "db"}}, other]}}))];
    assert_eq!(*option(&fixed(&with(json!({"configMap": {"name": "b"}}))), "resolve"), "configmap/b,secret/db");
    let output = run(&["--fix", "--approle=a"], stream(&with(json!({"serviceAccountToken": {"path": "a"}}))));
    assert!(output.code == 1 && output.err.contains("a volume of its own"), "{}", output.err);
}

#[test]
fn remaining_error_leaves_no_output() {
    let mut injected = annotated(with_key_of("db"), &[("init-container", "install")]);
    injected["spec"]["template"]["spec"]["initContainers"] = json!([{"name": "install"}]);

    let mut windows = with_key_of("db");
    windows["spec"]["template"]["spec"]["os"] = json!({"name": "windows"});

    for (pod, words) in [(injected, "its own init container"), (windows, "needs Linux"), (with_variable("a"), "No pod")]
    {
        let output = run(&["--fix", "--approle=a"], stream(&[db(), pod, with_variable(REFERENCE)]));
        assert!(output.code == 1 && output.out.is_empty() && output.err.contains(words), "{}", output.err);
    }
}

#[test]
fn patches_have_the_same_changes() {
    let mut pod = with_env_from("db");
    pod["metadata"]["name"] = json!("a.b");

    let output = run(&["--fix", "--approle=shop.web", "--patches"], stream(&[db(), pod.clone()]));
    let patches = &documents(&output.out)[0]["patches"];
    assert!(patches[0]["target"].is_null(), "Kustomize would accept a target that matches nothing");

    let mut expected = fixed(&[db(), pod])["metadata"].take();
    expected["labels"].as_object_mut().unwrap().remove("app");
    assert_eq!(documents(patches[0]["patch"].as_str().unwrap())[0]["spec"]["template"], json!({"metadata": expected}));
}

#[test]
fn env_from_stays_the_only_source() {
    let template = fixed(&[db(), with_env_from("db")]);
    let key = json!({"secretKeyRef": {"name": "db", "key": "password", "optional": true}});
    assert_eq!(template["spec"]["containers"][0]["env"], json!([{"name": "password", "valueFrom": key}]));
    assert!(option(&template, "secret-env").is_null());

    for (line, expected) in [("app/password=secret/old#k", &["env-from"][..]), ("app/password=secret/a#k", &[])] {
        assert_eq!(codes(&[db(), labelled(with_env_from("db"), &[("secret-env", line)])]), expected);
    }
}

/// `R` stands for a reference, and `E(NAME)` for one with this encoding.
fn with_references(text: &str) -> String {
    text.replace('R', "${vault:secret/a#k}").replace("E(", "${vault:secret/a#k encode=").replace(')', "}")
}

#[test]
fn encoding_is_added_where_the_place_tells_it() {
    for (key, text, expected) in [
        ("a.yaml", "a: R\nb: 'R' # R\nc: |\n  d=R\n", "a: E(yaml)\nb: 'E(yaml)' # R\nc: |\n  d=R\n"),
        ("run", "#!/bin/sh\nA=R\nB=\"E(none)\"", "#!/bin/sh\nA=E(shell)\nB=\"E(none)\""),
        ("a.json", r#"{"a": "R", "port": R}"#, r#"{"a": "E(json)", "port": R}"#),
        ("my.cnf", "[client]\na=R\nb=c:R", "[client]\na=E(mysql)\nb=c:R"),
        ("a.conf", "a=R\nurl=db://:R@db", "a=R\nurl=db://:R@db"),
    ] {
        let pod = with_volume(json!({"secret": {"secretName": "db"}}));
        let output = documents(&fixed_text(&stream(&[secret("db", &[(key, &with_references(text))]), pod])));

        let value = STANDARD.decode(output[0]["data"][key].as_str().unwrap()).unwrap();
        assert_eq!(String::from_utf8(value).unwrap(), with_references(expected));
    }
}

#[test]
fn encoding_needs_readers_that_agree() {
    let text = with_references("a: R\n");
    let with = |paths: &[&str], is_immutable: bool| {
        let items = Vec::from_iter(paths.iter().map(|path| json!({"key": "file", "path": path})));
        let mut object = config_map("a", &text);
        object["immutable"] = json!(is_immutable);

        let output = fixed_text(&stream(&[object, with_volume(json!({"configMap": {"name": "a", "items": items}}))]));
        documents(&output)[0]["data"]["file"] != text
    };

    assert!(with(&["a.yaml", "b.yml"], false));
    assert!(!with(&["a.yaml", "b.properties"], false) && !with(&["a.yaml"], true));
}

#[test]
fn added_encoding_hides_no_hash() {
    let reference = "${vault:secret/a#k}";
    let hash = STANDARD.encode(aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, reference.as_bytes()));
    let objects = [
        secret("db", &[("a.yaml", &format!("a: {reference}\nhash: {hash}"))]),
        with_volume(json!({"secret": {"secretName": "db"}})),
    ];

    assert!(run(&["--fix", "--approle=a"], stream(&objects)).err.contains("error[hashed]"));
}

#[test]
fn binary_data_of_bank_vaults_is_decoded() {
    let objects = |value: &str| {
        let data = json!({"keystore": STANDARD.encode(value)});
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "binaryData": data});
        let options = [("resolve", "configmap/a"), ("keep", "true")];
        [object, labelled(with_volume(json!({"configMap": {"name": "a"}})), &options)]
    };
    assert_eq!(codes(&objects(REFERENCE)), ["not-decoded"]);
    assert_eq!(codes(&objects("vault:secret/a#k encode=none")), NONE);

    let mut expected = objects("vault:secret/a#k decode=base64");
    expected[0]["metadata"]["annotations"] = json!({"pod.boostport.com/vault-references": "allowed"});
    assert_eq!(documents(&fixed_text(&stream(&objects(REFERENCE)))), expected);

    let output = run(&["--fix", "--approle=a", "--patches"], stream(&objects(REFERENCE)));
    let patch =
        |index: usize| documents(documents(&output.out)[0]["patches"][index]["patch"].as_str().unwrap()).remove(0);
    assert_eq!(patch(0)["binaryData"], expected[0]["binaryData"]);
    assert_eq!(patch(1)["metadata"], expected[0]["metadata"]);
}
