//! `--policy`, and the log of a pipeline that saves `--references`.

use super::*;

fn policy(more: &[&str], objects: &[Value]) -> Output {
    run(&[&["--fix", "--approle=shop.web", "--policy=shop.web"], more].concat(), stream(objects))
}

#[test]
fn each_reference_gets_its_least_rule() {
    let mounts = ["--mount=team/kv=kv2", "--mount=old=kv1", "--mount=team/pki=pki"];
    for (source, path, capability) in [
        ("secret/a?version=2", "secret/data/a", "read"),
        ("secret/data/a", "secret/data/a", "read"),
        ("secret/issue/a", "secret/data/issue/a", "read"),
        ("secret/a?namespace=t%C3%A9am", "téam/secret/data/a", "read"),
        ("secret/a%22%5C", r#"secret/data/a\"\\"#, "read"),
        ("team/kv/a", "team/kv/data/a", "read"),
        ("other/data/issue/a", "other/data/issue/a", "read"),
        ("old/issue/a", "old/issue/a", "read"),
        ("database/creds/a", "database/creds/a", "read"),
        ("pki/issue/a?common_name=*.a", "pki/issue/a", "update"),
        ("team/pki/issue/a", "team/pki/issue/a", "update"),
    ] {
        let output = policy(&mounts, &[with_variable(&format!("vault:{source}#k"))]);
        assert_eq!(*output.out, format!("path \"{path}\" {{ capabilities = [\"{capability}\"] }}\n"), "{}", output.err);
    }
}

#[test]
fn doubtful_policy_is_not_printed() {
    for (value, words) in [
        ("vault:secret/*#k", "as a pattern"),
        ("vault:secret/%2B/a#k", "as a pattern"),
        ("vault:secret/a?namespace=%2B#k", "as a pattern"),
        ("vault:secret/{{identity.entity.name}}#k", "or a template"),
        ("vault:kv/a#k", "Add --mount"),
        ("plain", "no pod with the role"),
    ] {
        let output = policy(&[], &[with_variable(value)]);
        assert!(output.code == 1 && output.out.is_empty() && output.err.contains(words), "{value}: {}", output.err);
    }
}

#[test]
fn unseen_object_stops_the_policy() {
    let mut other = with_variable("vault:secret/a#k");
    other["metadata"]["name"] = json!("other");
    let mut labelled = with_key_of("own");
    labelled["spec"]["template"]["metadata"]["labels"]["pod.boostport.com/vault-approle"] = json!("shop.web");
    let existing = file(stream(&[secret("own", &[("password", "vault:secret/b#k")])]));
    for reader in [with_key_of("own"), labelled] {
        let objects = [other.clone(), reader];
        let output = policy(&[], &objects);
        assert!(
            output.code == 1 && output.out.is_empty() && output.err.contains("--no-references-in"),
            "{}",
            output.err
        );
        assert_eq!(policy(&["--no-references-in=Secret/own"], &objects).out.lines().count(), 1);
        assert_eq!(policy(&["--existing", existing.path().to_str().unwrap()], &objects).out.lines().count(), 2);
    }
}

#[test]
fn saved_list_leaves_its_errors_in_the_log() {
    for (input, code) in [(stream(&[with_variable("vault:secret/a#k")]), 1), ("a: [".to_owned(), 2)] {
        let output = run(&["--references", "-o=json"], input);
        assert!(output.code == code && !output.err.is_empty() && serde_json::from_str::<Value>(&output.out).is_ok());
    }
}
