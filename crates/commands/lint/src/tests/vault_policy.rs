//! `--policy`, and the log of a pipeline that saves `--references`.

use super::*;

fn policy(more: &[&str], objects: &[Value]) -> Output {
    run(&[&["--fix", "--approle=shop.web", "--policy=shop.web"], more].concat(), stream(objects))
}

fn reading(source: &str) -> Value {
    annotated(with_variable(&format!("vault:{source}#k")), &[("keep", "true")])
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
        ("other/data", "other/data", "read"),
        ("old/issue/a", "old/issue/a", "read"),
        ("database/creds/a", "database/creds/a", "read"),
        ("pki/issue/a?common_name=*.a", "pki/issue/a", "update"),
        ("team/pki/issue/a", "team/pki/issue/a", "update"),
    ] {
        let output = policy(&mounts, &[reading(source)]);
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
        ("vault:~/a#k", "Add --store"),
        ("vault:~/data/a#k", "Add --store"),
        ("vault:~/creds/a#k", "Add --store"),
        ("plain", "no pod with the role"),
    ] {
        let output = policy(&[], &[with_variable(value)]);
        assert!(output.code == 1 && output.out.is_empty() && output.err.contains(words), "{value}: {}", output.err);
    }
}

#[test]
fn store_replaces_the_tilde() {
    let objects = [with_variable("vault:~/a?namespace=shop#k")];
    let listed = |more: &[&str]| run(&[&["--references"], more].concat(), stream(&objects)).out;

    assert!(listed(&[]).contains(" shop/~/a "));
    assert!(listed(&["--store=team/kv/"]).contains(" shop/team/kv/a "));

    let output = policy(&["--store=team/kv", "--mount=team/kv=kv2"], &objects);
    assert_eq!(*output.out, "path \"shop/team/kv/data/a\" { capabilities = [\"read\"] }\n", "{}", output.err);
}

#[test]
fn invalid_store_is_refused() {
    for store in ["--store=", "--store=a/..", "--store=sys"] {
        assert!(Cli::try_parse_from(["lint", "--references", store]).is_err(), "{store}");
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
            output.code == 3 && output.out.is_empty() && output.err.contains("--no-references-in"),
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

#[test]
fn guessed_engine_is_named_beside_the_policy() {
    let objects = [with_variable("vault:kv/creds/db#k")];

    let text = policy(&["--strict"], &objects);
    assert_eq!((text.code, text.out.as_str()), (0, "path \"kv/creds/db\" { capabilities = [\"read\"] }\n"));
    assert!(text.err.contains("kv/creds/db is a guess") && text.err.contains("--mount kv=kv2"), "{}", text.err);

    let json = policy(&["-o=json"], &objects);
    assert_eq!(json.out, text.out);
    assert_eq!(serde_json::from_str::<Value>(&json.err).unwrap()["guesses"], json!([text.err.trim()]));

    let corrected = policy(&["--mount=kv=kv2"], &objects);
    assert!(corrected.out.contains("kv/data/creds/db") && corrected.err.is_empty(), "{}", corrected.err);
}

#[test]
fn guess_names_the_option_that_confirms_it() {
    for (source, mount) in [("pki/issue/a", "pki=pki"), ("database/creds/a?namespace=shop", "database=other")] {
        let objects = [reading(source)];

        let guessed = policy(&[], &objects);
        assert!(guessed.err.contains(&format!("--mount {mount}")), "{source}: {}", guessed.err);

        let confirmed = policy(&["--mount", mount], &objects);
        assert_eq!((confirmed.out, confirmed.err.as_str()), (guessed.out, ""));
    }
}

#[test]
fn only_lease_in_child_namespace_adds_rules() {
    let mounts = ["--mount=gcp=other", "--mount=old=kv1"];
    let lease_rules = [
        r#"path "shop/sys/leases/lookup" { capabilities = ["update"] }"#,
        r#"path "shop/sys/leases/renew" { capabilities = ["update"] }"#,
    ];

    for (source, expected) in [
        ("database/creds/a?namespace=shop", &lease_rules[..]),
        ("gcp/roleset/a/key?namespace=shop", &lease_rules),
        ("database/creds/a", &[]),
        ("database/static-creds/a?namespace=shop", &[]),
        ("pki/issue/a?namespace=shop", &[]),
        ("secret/creds/a?namespace=shop", &[]),
        ("kv/data/creds/a?namespace=shop", &[]),
        ("old/creds/a?namespace=shop", &[]),
    ] {
        let output = policy(&mounts, &[reading(source)]);
        assert_eq!(output.code, 0, "{source}: {}", output.err);
        assert_eq!(output.out.lines().skip(1).collect::<Vec<_>>(), expected, "{source}");
    }
}
