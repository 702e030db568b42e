//! The exit code for what lint cannot tell, and when that stops `--fix`.

use super::*;

const FIX: [&str; 2] = ["--fix", "--approle=a"];

/// The exit codes without `--fix`, with it, and with `--strict`.
fn exit_codes(more: &[&str], input: &str) -> [u8; 3] {
    [&[][..], &FIX, &["--strict"]].map(|flags| {
        let output = run(&[flags, more].concat(), input);
        assert!(flags != FIX || output.out.is_empty() == (output.code != 0), "{}", output.err);
        output.code
    })
}

fn with_reader(reader: Value, keys: &[(&str, &str)]) -> String {
    let pod = labelled(with_volume(json!({"secret": {"secretName": "db"}})), &[("resolve", "secret/db")]);

    stream(&[secret("db", keys), pod, reader])
}

#[test]
fn unseen_object_does_not_stop_fix() {
    let input = stream(&[with_key_of("own")]);

    assert_eq!(exit_codes(&[], &input), [3, 0, 1]);
    assert_eq!(exit_codes(&["--no-references-in=secret/own"], &input), [0, 0, 0]);
}

#[test]
fn ingress_needs_the_certificate_itself() {
    let ingress = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "web"},
        "spec": {"tls": [{"secretName": "db"}]}});

    assert_eq!(
        exit_codes(&["--allow-unchecked=Ingress/web"], &with_reader(ingress, &[("tls.key", REFERENCE)])),
        [1, 1, 1]
    );
}

#[test]
fn unknown_reader_of_a_reference_stops_fix() {
    let database = json!({"apiVersion": "a.example/v1", "kind": "Database", "metadata": {"name": "a"}, "spec": {"secretName": "db"}});
    let input = with_reader(database, &[("password", REFERENCE)]);

    assert_eq!(exit_codes(&[], &input), [3, 3, 1]);
    assert_eq!(exit_codes(&["--allow-unchecked=database/other"], &input), [3, 3, 1]);
    assert_eq!(exit_codes(&["--allow-unchecked=database/a"], &input), [0, 0, 1]);
}

#[test]
fn chart_needs_its_values_or_a_statement() {
    // The SHA-256 of the reference is all that the chart has kept.
    let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, REFERENCE.as_bytes());
    let input = stream(&[config_map("users", &STANDARD.encode(digest))]).replace("---\n", "---\n# Source: a/b.yaml\n");
    let values = file(format!("password: {REFERENCE}"));

    assert_eq!(exit_codes(&[], &input), [3, 3, 1]);
    assert_eq!(run(&["--fix", "--approle=a", "--patches"], &input).code, 3);
    assert_eq!(exit_codes(&["--values", values.path().to_str().unwrap()], &input), [1, 1, 1]);
    assert_eq!(exit_codes(&["--no-values"], &input), [0, 0, 0]);
}

#[test]
fn unread_values_stop_fix_only_with_a_reference() {
    for (text, expected) in [("a: [b", [3, 0, 1]), ("a: [vault:secret/a#k", [3, 3, 1])] {
        let values = file(text);

        assert_eq!(
            exit_codes(&["--values", values.path().to_str().unwrap()], &stream(&[config_map("a", "b")])),
            expected
        );
    }
}

#[test]
fn fix_copies_the_annotation_of_a_whole_secret() {
    let mut whole = secret("db", &[("password", REFERENCE)]);
    whole["metadata"]["annotations"]["pod.boostport.com/vault-all-keys"] = json!("secret/a except=b");

    let earlier = annotated(with_env_from("db"), &[("all-keys", "secret/a\nsecret/other")]);
    assert_eq!(option(&fixed(&[whole.clone(), earlier]), "all-keys"), "secret/other\nsecret/a except=b");

    // This pod takes one key, and so wants no other.
    assert!(option(&fixed(&[whole, with_key_of("db")]), "all-keys").is_null());
}
