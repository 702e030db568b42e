use super::*;

const RELEASE: &str = "\
---
# Source: blog/templates/pod.yaml
kind: Pod
metadata: {name: web}
spec:
  containers:
  - {name: app, volumeMounts: [{name: v, mountPath: /v}]}
  volumes: [{name: v, secret: {secretName: db}}]
---
# Source: blog/templates/db.yaml
kind: Secret
metadata: {name: db}
stringData:
  file: |
    user=CANARY
    password=${vault:secret/a#k}
";

#[test]
fn finding_has_the_line_of_the_users_file() {
    let without_metadata = RELEASE.replace("metadata: {name: web}", "#");
    let with_anchor = RELEASE.replace("{name: web}", "&a {name: web}");
    for input in [RELEASE, &without_metadata, &with_anchor, &RELEASE.replace('\n', "\r\n")] {
        let fixed = run(&["-o=json", "--fix", "--approle=a"], input).err;
        for report in [run(&["-o=json"], input).out.to_string(), fixed] {
            let finding = &serde_json::from_str::<Value>(&report).unwrap()["findings"][0];
            let found = json!([finding["fileLine"], finding["line"], finding["template"]]);
            assert_eq!(found, json!([16, 2, "blog/templates/db.yaml"]), "{input}");
        }
    }
}

#[test]
fn strict_fails_on_advice() {
    assert_eq!(run(&["--fix", "--approle=a", "--no-values"], RELEASE).code, 0);
    let output = run(&["--fix", "--approle=a", "--no-values", "--strict"], RELEASE);
    assert!(output.code == 1 && output.out.is_empty() && output.err.starts_with("advice["), "{}", output.err);
}

#[test]
fn references_are_listed_for_each_workload() {
    let options =
        [("secret-files", "all/=kv/b?version=2"), ("secret-env", "B=kv/c?namespace=team#k"), ("approle", "a.b")];
    let mut web = labelled(with_variable(REFERENCE), &options);
    web["spec"]["template"]["spec"]["serviceAccountName"] = json!("web");

    let output = run(&["--references", "--fix", "--role=new"], format!("{RELEASE}{}", stream(&[web])));
    let expected = "\
NAMESPACE  WORKLOAD        SERVICE-ACCOUNT  ROLE  PATH            KEY
-          Deployment/web  web              a.b   kv/b?version=2  *
-          Deployment/web  web              a.b   secret/a        k
-          Deployment/web  web              a.b   team/kv/c       k
-          Pod/web         default          new   secret/a        k
";
    assert_eq!(*output.out, expected);
}

#[test]
fn references_of_an_admitted_pod_are_listed() {
    let list = |text: &str| documents(&run(&["--references", "-o=json"], text).out)[0]["references"].take();
    let before = list(include_str!("../../../../../tests/subjects/injection/golden/pods/variables.yaml"));
    assert_eq!(before[0]["login"], "approle");
    assert_eq!(list(include_str!("../../../../../tests/subjects/injection/golden/results/variables.yaml")), before);
}

#[test]
fn list_says_which_objects_it_lacks() {
    let input = stream(&[labelled(with_key_of("db"), &[("resolve", "secret/db")])]);
    assert_eq!(codes_with(&["--references"], &input), ["unseen-object"]);
}
